package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// `folder rm` first stores the contents of pulled files, so history stays readable after the
// files and their author are gone. If the folder's disk is missing, it reports what it could
// not store.
func TestFolderRemoveKeepsHistory(t *testing.T) {
	t.Parallel()
	ctx := within(t, 90*time.Second)
	c := shared(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	content := bytes.Repeat([]byte("many chunks, "), 200_000)
	writeFile(t, a, "f", content)
	writeFile(t, a, "sub/g", []byte("small"))
	lockstep(t, ctx, a, 0, "wait", folderName, "--all")

	away := b.Tree + ".away"
	must(t, os.Rename(b.Tree, away))
	must(t, harness.Until(ctx, "the folder to halt", func() error {
		st, err := b.Folder(ctx, folderName)
		if err == nil && st.State != control.StateHalted {
			err = os.ErrDeadlineExceeded
		}
		return err
	}))
	res := lockstep(t, ctx, b, 0, "folder", "rm", folderName)
	if !strings.Contains(res.Stderr, "2 files") || !strings.Contains(res.Stderr, b.Tree) {
		t.Errorf("folder rm does not report the missing files: %q", res.Stderr)
	}
	must(t, os.Rename(away, b.Tree))
	must(t, os.Remove(filepath.Join(b.Tree, ".lockstep", "folder")))
	lockstep(t, ctx, b, 0, "folder", "add", b.Tree, "--name", folderName)
	lockstep(t, ctx, b, 0, "wait", folderName, "--all")

	res = lockstep(t, ctx, b, 0, "folder", "rm", folderName)
	if res.Stderr != "" {
		t.Errorf("folder rm printed an unexpected warning: %q", res.Stderr)
	}
	must(t, a.Kill())
	must(t, os.RemoveAll(filepath.Join(b.Tree, "f")))
	must(t, os.RemoveAll(filepath.Join(b.Tree, "sub")))
	if res := lockstep(t, ctx, b, 0, "cat", folderName+":f@head"); res.Stdout != string(content) {
		t.Errorf("cat of f: %d bytes, %s", len(res.Stdout), res.Stderr)
	}
	if res := lockstep(t, ctx, b, 0, "cat", folderName+":sub/g@head"); res.Stdout != "small" {
		t.Errorf("cat of g: %q, %s", res.Stdout, res.Stderr)
	}
}

// The daemon running `node rm` is killed after demoting the target, either before or after
// re-replicating its versions. The target remains a working member. Running the command again
// completes the removal and loses no version.
func TestKilledWhileANodeIsRemoved(t *testing.T) {
	t.Parallel()
	for _, point := range []string{"node/remove", "node/removing"} {
		t.Run(path.Base(point), func(t *testing.T) {
			t.Parallel()
			killedWhileRemoving(t, point)
		})
	}
}

func killedWhileRemoving(t *testing.T, point string) {
	ctx := within(t, 3*time.Minute)
	c := shared(t, ctx, 3)
	a, b, gone := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	writeFile(t, gone, "x", []byte("0"))
	everywhere(t, ctx, c, gone)
	write := func(versions ...string) {
		for _, text := range versions {
			writeFile(t, gone, "x", []byte(text))
			lockstep(t, ctx, gone, 0, "wait", folderName)
		}
	}
	must(t, a.Stop(ctx))
	write("1", "2", "3")
	must(t, a.Start(ctx, failpoint.Env+"="+point+"=kill@1"))
	everywhere(t, ctx, c, gone)
	if r, err := a.Run(ctx, "node", "rm", gone.Name); err != nil || r.Code == 0 {
		t.Fatalf("node rm: exit %d, %v; want failure because the daemon is killed\n%s%s", r.Code, err, r.Stdout, r.Stderr)
	}
	must(t, harness.Until(ctx, "the daemon's end", func() error {
		if a.Running() {
			return errors.New("it was not killed")
		}
		return nil
	}))
	must(t, a.Kill()) // Kill reaps the exited process.
	st, err := b.Client().Status(ctx, control.StatusRequest{})
	if err != nil || len(st.Cluster.Nodes) != 3 {
		t.Errorf("members after the kill: %+v, %v", st.Cluster.Nodes, err)
	}
	write("4", "5")

	must(t, a.Start(ctx))
	everywhere(t, ctx, c, gone)
	lockstep(t, ctx, a, 0, "node", "rm", gone.Name)
	must(t, gone.Kill())
	st, err = a.Client().Status(ctx, control.StatusRequest{})
	if err != nil || len(st.Cluster.Nodes) != 2 {
		t.Errorf("members at the end: %+v, %v", st.Cluster.Nodes, err)
	}
	for _, n := range []*harness.Node{a, b} {
		all := versions(t, ctx, n, "x")
		if len(all) != 6 {
			t.Errorf("%s has %d versions, want 6", n.Name, len(all))
		}
		for i, v := range all {
			if got := lockstep(t, ctx, n, 0, "cat", fmt.Sprintf("%s:x@%d", folderName, v.Revision)).Stdout; got != strconv.Itoa(len(all)-1-i) {
				t.Errorf("revision %d on %s is %q", v.Revision, n.Name, got)
			}
		}
	}
}
