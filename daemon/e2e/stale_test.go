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

// noHeartbeats is an environment setting that suppresses a node's periodic heartbeats.
const noBeats = "LOCKSTEP_FAILPOINTS=peers/heartbeat=error"

// restartAll restarts all nodes with additional environment variables.
func again(t *testing.T, ctx context.Context, c *harness.Cluster, env ...string) {
	t.Helper()
	for _, n := range c.Nodes {
		must(t, n.Stop(ctx))
	}
	for _, n := range c.Nodes {
		must(t, n.Start(ctx, env...))
	}
}

// dryRunRemove runs `node rm --dry-run` on n to find the data that only other has.
func only(t *testing.T, ctx context.Context, n *harness.Node, other string) control.NodeRemoveResult {
	t.Helper()
	return decode[control.NodeRemoveResult](t, lockstep(t, ctx, n, 0, "node", "rm", other, "--dry-run", "--json").Stdout)
}

// `wait --all` includes a peer that has just added the folder, even before a heartbeat
// announces it.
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

// `node rm` accounts for commits that the target made after its last heartbeat.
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
		t.Errorf("dry run does not report that only a has y: %+v", got)
	}
	refused(t, ctx, b, 1, []string{folderName, "--force"}, "node", "rm", "a")
	lockstep(t, ctx, b, 0, "folder", "resume", folderName)
	lockstep(t, ctx, b, 0, "wait", folderName)
	lockstep(t, ctx, b, 0, "node", "rm", "a")
	if got := snapshot(t, b); len(got) != 2 {
		t.Errorf("b has %v", got)
	}
}

// A node that was offline during several edits pulls only the latest version. Removing the
// author first re-replicates the others.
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
		t.Errorf("dry run for b = %+v, want nothing at risk", got)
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

// A removed node's versions stay readable after the remaining node overwrites them. This
// includes a renamed file whose original revision has been pruned.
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
			t.Errorf("%s has wrong content (%d bytes)", now, len(got))
		}
	}
}
