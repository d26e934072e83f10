package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// A mass deletion stays held across kills until the user reverts or allows it. A pause also
// survives a kill, and a paused folder can be moved.
func TestFolderDeletedPausedMoved(t *testing.T) {
	t.Parallel()
	ctx := within(t, 4*time.Minute)
	c := shared(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	for i := range 300 {
		writeFile(t, a, fmt.Sprintf("all/d%d/f%d", i%9, i), []byte(fmt.Sprint("file ", i)))
	}
	everywhere(t, ctx, c, a)
	settled(t, ctx, c) // Otherwise b could be killed before it indexes the files, and would pull them again.
	whole := snapshot(t, a)

	held := func(files int) {
		t.Helper()
		r := lockstep(t, ctx, b, 1, "wait", folderName, "--timeout", "60s")
		if !strings.Contains(r.Stderr, "lockstep folder allow docs") {
			t.Errorf("wait does not suggest folder allow: %s", r.Stderr)
		}
		f, err := b.Folder(ctx, folderName)
		must(t, err)
		if len(f.Held) != 1 || f.Held[0].Deletes != files {
			t.Fatalf("held: %+v, want %d deletions", f.Held, files)
		}
	}
	away := b.Tree + "-away"
	must(t, os.Rename(at(b, "all"), away)) // Remove everything atomically, since a partial deletion could stay below the threshold.
	must(t, b.Kill())                      // b may or may not have noticed yet.
	must(t, b.Start(ctx))
	held(300)
	must(t, b.Kill())
	must(t, b.Start(ctx))
	held(300)
	if d := harness.Diff(whole, snapshot(t, a)); len(d) > 0 {
		t.Errorf("held deletions reached another node:\n%s", harness.Summary(d))
	}
	lockstep(t, ctx, b, 0, "folder", "revert", folderName)
	must(t, harness.WaitTree(ctx, whole, b))
	must(t, os.RemoveAll(away))

	lockstep(t, ctx, b, 0, "folder", "pause", folderName)
	writeFile(t, a, "while", []byte("a"))
	writeFile(t, b, "mine", []byte("b"))
	lockstep(t, ctx, a, 0, "wait", folderName)
	must(t, b.Kill())
	must(t, b.Start(ctx))
	lockstep(t, ctx, b, 1, "wait", folderName, "--timeout", "20s")
	pausedOn(t, ctx, a, b.Name)
	f, err := b.Folder(ctx, folderName)
	must(t, err)
	if _, err := os.Stat(at(b, "while")); f.State != control.StatePaused || !errors.Is(err, os.ErrNotExist) {
		t.Errorf("state = %s, stat of a's new file = %v; want paused and not pulled", f.State, err)
	}
	must(t, harness.Until(ctx, "the new revision to reach "+b.Name, func() error {
		f, err := b.Folder(ctx, folderName)
		if err == nil && f.HeadRevision == f.AppliedRevision {
			err = fmt.Errorf("head is still %d", f.HeadRevision)
		}
		return err
	}))
	if out := lockstep(t, ctx, b, 0, "verify", folderName).Stdout; !strings.Contains(out, " is not on this disk yet") {
		t.Errorf("verify does not report the pending file:\n%s", out)
	}
	moved := b.Tree + "-moved"
	must(t, os.Rename(b.Tree, moved))
	lockstep(t, ctx, b, 0, "folder", "move", folderName, moved)
	b.Tree = moved
	lockstep(t, ctx, b, 0, "folder", "resume", folderName)
	lockstep(t, ctx, b, 0, "wait", folderName)
	settled(t, ctx, c)
	must(t, c.WaitEqual(ctx))
	if got := snapshot(t, a); len(got) != len(whole)+2 {
		t.Errorf("got %d paths, want %d+2", len(got), len(whole))
	}

	must(t, os.RemoveAll(at(b, "all")))
	lockstep(t, ctx, b, 1, "wait", folderName, "--timeout", "60s")
	lockstep(t, ctx, b, 0, "folder", "allow", folderName)
	must(t, harness.Until(ctx, "the deletion to sync", func() error {
		if n := len(snapshot(t, a)); n != 2 {
			return fmt.Errorf("%d paths are left", n)
		}
		return nil
	}))
	if got := conflicts(t, ctx, a, "--all"); len(got) != 0 {
		t.Errorf("unexpected conflicts: %+v", got)
	}
}

// checkPausedOn waits until n reports the folder as paused on other, and checks that `wait
// --all` reports it too.
func pausedOn(t *testing.T, ctx context.Context, n *harness.Node, other string) {
	t.Helper()
	must(t, harness.Until(ctx, "the peer's pause to be reported", func() error {
		f, err := n.Folder(ctx, folderName)
		if err == nil && !strings.Contains(f.Summary, "(paused on "+other+")") {
			err = fmt.Errorf("%s reports %q", n.Name, f.Summary)
		}
		return err
	}))
	if r := lockstep(t, ctx, n, 1, "wait", folderName, "--all"); !strings.Contains(r.Stderr, "paused on node "+other) {
		t.Errorf("wait --all does not report the pause: %s", r.Stderr)
	}
}
