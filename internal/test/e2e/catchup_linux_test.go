package e2e

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// waitHistoryWithoutQuorum waits until n's history has a file with the given content, and checks that n
// has neither a quorum nor a problem with its state.
func waitHistoryWithoutQuorum(t *testing.T, ctx context.Context, n *harness.Node, path, content string) {
	t.Helper()
	must(t, harness.Until(ctx, n.Name+" to catch up", func() error {
		r, err := n.Run(ctx, "history", "cat", folderName+":"+path+"@head")
		if err == nil && r.Stdout != content {
			err = errors.New(r.Stdout + r.Stderr)
		}
		return err
	}))
	st, err := api.OpStatus.Call(ctx, n.Client(), api.StatusRequest{})
	must(t, err)
	if st.Cluster.HasQuorum || st.Cluster.Halted {
		t.Errorf("%s reports %+v", n.Name, st.Cluster)
	}
}

// Commits pass from b to c, and from c to d, while the only voter is off.
func TestCatchUpWithoutLeader(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	all := startCluster(t, ctx, 3)
	a, b, c := all.Nodes[0], all.Nodes[1], all.Nodes[2]
	lockstep(t, ctx, a, 0, "machine", "set", a.Name, "vote=always")
	lockstep(t, ctx, a, 0, "machine", "set", b.Name, "vote=never")
	lockstep(t, ctx, a, 0, "machine", "set", c.Name, "vote=never")
	d, err := all.Add(ctx, "d")
	must(t, err)
	lockstep(t, ctx, a, 0, "machine", "set", d.Name, "vote=never")
	lockstep(t, ctx, d, 0, "folder", "add", d.Tree, "--name", folderName)
	waitRoles(t, ctx, a, map[string]string{"a": "voter", "b": "learner", "c": "learner", "d": "learner"})
	writeFile(t, a, "f", []byte("old"))
	waitSynced(t, ctx, all, a)
	must(t, c.Stop(ctx))
	must(t, d.Stop(ctx))
	writeFile(t, a, "f", []byte("missed"))
	waitContent(t, ctx, treePath(b, "f"), "missed")
	must(t, a.Kill())

	must(t, c.Start(ctx))
	waitContent(t, ctx, treePath(c, "f"), "missed")
	must(t, b.Stop(ctx))
	must(t, d.Start(ctx))
	waitContent(t, ctx, treePath(d, "f"), "missed")
	waitHistoryWithoutQuorum(t, ctx, d, "f", "missed")

	// Its peers have seen d's progress, and do not take it for a restored copy.
	must(t, d.Kill())
	for _, n := range []*harness.Node{d, b, a} {
		must(t, n.Start(ctx))
	}
	writeFile(t, d, "f", []byte("healed"))
	waitSynced(t, ctx, all, d)
	if log := d.Tail(1000); strings.Contains(log, "restored from an old copy") {
		t.Errorf("d was taken for a restored copy:\n%s", log)
	}
}

// A new member gets a snapshot from a learner, because the only voter is off.
func TestCatchUpFromSnapshotWithoutLeader(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	all := startCluster(t, ctx, 1)
	a := all.Nodes[0]
	writeFile(t, a, "before", []byte("in the snapshot"))
	waitSynced(t, ctx, all, a)
	must(t, createFirstSnapshot(ctx, a))
	b, err := all.Add(ctx, "b")
	must(t, err)
	lockstep(t, ctx, b, 0, "folder", "add", b.Tree, "--name", folderName)
	c, err := all.NewNode("c")
	must(t, err)
	must(t, c.Init(ctx, "join", strings.TrimSpace(lockstep(t, ctx, a, 0, "invite").Stdout)))
	writeFile(t, a, "after", []byte("in the log"))
	waitContent(t, ctx, treePath(b, "before"), "in the snapshot")
	waitContent(t, ctx, treePath(b, "after"), "in the log")
	must(t, a.Kill())

	must(t, c.Start(ctx))
	waitHistoryWithoutQuorum(t, ctx, c, "after", "in the log")
	waitHistoryWithoutQuorum(t, ctx, c, "before", "in the snapshot")
	if found, _ := filepath.Glob(filepath.Join(c.Home, "raft/snapshots/snap-*")); len(found) == 0 {
		t.Error("c caught up without a snapshot")
	}
}
