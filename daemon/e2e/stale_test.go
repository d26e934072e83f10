package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// noBeats holds back the heartbeats that a node sends of itself.
const noBeats = "LOCKSTEP_FAILPOINTS=peers/heartbeat=error"

// again starts the nodes anew with something in their environment.
func again(t *testing.T, ctx context.Context, c *harness.Cluster, env ...string) {
	t.Helper()
	for _, n := range c.Nodes {
		must(t, n.Stop(ctx))
	}
	for _, n := range c.Nodes {
		must(t, n.Start(ctx, env...))
	}
}

// only asks a node of which folders another is the only one that has all.
func only(t *testing.T, ctx context.Context, n *harness.Node, other string) control.NodeRemoveResult {
	t.Helper()
	return decode[control.NodeRemoveResult](t, lockstep(t, ctx, n, 0, "node", "rm", other, "--dry-run", "--json").Stdout)
}

// Who has just begun to keep a folder is waited for, though no heartbeat has said so.
func TestWaitForWhoHasJustAdded(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	c := newCluster(t)
	for _, name := range []string{"a", "b"} {
		_, err := c.Add(ctx, name)
		must(t, err)
	}
	again(t, ctx, c, noBeats)
	must(t, c.Share(ctx, folderName))
	a, b := c.Nodes[0], c.Nodes[1]
	big := make([]byte, 8<<20)
	_, _ = rand.Read(big)
	writeFile(t, a, "x", big)
	lockstep(t, ctx, a, 0, "wait", folderName, "--all")
	if got := snapshot(t, b); len(got) != 1 {
		t.Errorf("b has %v", got)
	}
}

// What a machine has committed since it was last heard of is on its disk alone.
func TestRemoveOfWhoHasCommittedSince(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	c := shared(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "x", []byte("1"))
	lockstep(t, ctx, a, 0, "wait", folderName, "--all")
	again(t, ctx, c, noBeats)
	lockstep(t, ctx, b, 0, "folder", "pause", folderName)
	writeFile(t, a, "y", []byte("2"))
	lockstep(t, ctx, a, 0, "wait", folderName)
	if got := only(t, ctx, b, "a"); len(got.Only) != 1 {
		t.Errorf("y is on a alone: %+v", got)
	}
	refused(t, ctx, b, 1, []string{folderName, "--force"}, "node", "rm", "a")
	lockstep(t, ctx, b, 0, "folder", "resume", folderName)
	lockstep(t, ctx, b, 0, "wait", folderName)
	lockstep(t, ctx, b, 0, "node", "rm", "a")
	if got := snapshot(t, b); len(got) != 2 {
		t.Errorf("b has %v", got)
	}
}

// Who was off while a file was written several times has its newest version alone: the others
// are brought before the one that made them is removed, or it stays.
func TestRemoveKeepsOldVersions(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	c := shared(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "x", []byte("0"))
	everywhere(t, ctx, c, a)
	must(t, b.Stop(ctx))
	for _, text := range []string{"1", "2", "3"} {
		writeFile(t, a, "x", []byte(text))
		lockstep(t, ctx, a, 0, "wait", folderName)
	}
	must(t, b.Start(ctx))
	everywhere(t, ctx, c, a)
	if got := only(t, ctx, b, "a"); len(got.History) != 1 || len(got.Only) != 0 {
		t.Errorf("before: %+v", got)
	}
	if got := only(t, ctx, a, "b"); len(got.History)+len(got.Only) != 0 {
		t.Errorf("of b, which has nothing that a lacks: %+v", got)
	}
	got := decode[control.NodeRemoveResult](t, lockstep(t, ctx, b, 0, "node", "rm", "a", "--json").Stdout)
	if len(got.History)+len(got.Only) != 0 {
		t.Errorf("removed: %+v", got)
	}
	must(t, a.Kill())
	for i, v := range versions(t, ctx, b, "x") {
		if got := lockstep(t, ctx, b, 0, "cat", fmt.Sprintf("%s:x@%d", folderName, v.Revision)).Stdout; got != strconv.Itoa(3-i) {
			t.Errorf("revision %d is %q", v.Revision, got)
		}
	}
}

// TestWrittenOverAfterItsAuthorLeft: what a removed machine had made is in history also when the machine that has
// removed it writes over it, and had given it another name before, of which history does not tell any more.
func TestWrittenOverAfterItsAuthorLeft(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	c := shared(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	files := map[string]string{"small": string(noise(2, 20_000)), "moved": string(noise(1, 1_000_000))}
	for name, text := range files {
		writeFile(t, a, name, []byte(text))
	}
	everywhere(t, ctx, c, a)
	must(t, os.Rename(at(b, "moved"), at(b, "large")))
	everywhere(t, ctx, c, b)
	lockstep(t, ctx, b, 0, "tag", "then", folderName)
	lockstep(t, ctx, b, 0, "folder", "set", folderName, "retention=last=1")
	lockstep(t, ctx, b, 0, "folder", "retention", folderName, "--apply")
	lockstep(t, ctx, b, 0, "node", "rm", "a")
	must(t, a.Kill())
	hasPacked(t, ctx, b, 1_020_000)
	for _, name := range []string{"small", "large"} {
		writeFile(t, b, name, []byte("2"))
	}
	lockstep(t, ctx, b, 0, "wait", folderName)
	for now, then := range map[string]string{"small": "small", "large": "moved"} {
		if got := lockstep(t, ctx, b, 0, "cat", folderName+":"+now+"@then").Stdout; got != files[then] {
			t.Errorf("%s was another file, of %d bytes", now, len(got))
		}
	}
}
