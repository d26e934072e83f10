package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// A mass deletion stays held across kills until the user reverts or allows it. A pause also
// survives a kill, and a paused folder can be moved.
func TestMassDeletePauseAndMove(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	for i := range 300 {
		writeFile(t, a, fmt.Sprintf("all/d%d/f%d", i%9, i), []byte(fmt.Sprint("file ", i)))
	}
	waitSynced(t, ctx, c, a)
	waitIdle(t, ctx, c) // Otherwise b could be killed before it indexes the files, and would pull them again.
	original := snapshot(t, a)

	checkHeld := func(files int) {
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
	must(t, os.Rename(treePath(b, "all"), away)) // Remove everything atomically, since a partial deletion could stay below the threshold.
	must(t, b.Kill())                            // b may or may not have noticed yet.
	must(t, b.Start(ctx))
	checkHeld(300)
	must(t, b.Kill())
	must(t, b.Start(ctx))
	checkHeld(300)
	if d := harness.Diff(original, snapshot(t, a)); len(d) > 0 {
		t.Errorf("held deletions reached another node:\n%s", harness.Summary(d))
	}
	lockstep(t, ctx, b, 0, "folder", "revert", folderName)
	must(t, harness.WaitTree(ctx, original, b))
	must(t, os.RemoveAll(away))

	lockstep(t, ctx, b, 0, "folder", "pause", folderName)
	writeFile(t, a, "while", []byte("a"))
	writeFile(t, b, "mine", []byte("b"))
	lockstep(t, ctx, a, 0, "wait", folderName)
	must(t, b.Kill())
	must(t, b.Start(ctx))
	lockstep(t, ctx, b, 1, "wait", folderName, "--timeout", "20s")
	checkPausedOn(t, ctx, a, b.Name)
	f, err := b.Folder(ctx, folderName)
	must(t, err)
	if _, err := os.Stat(treePath(b, "while")); f.State != api.StatePaused || !errors.Is(err, os.ErrNotExist) {
		t.Errorf("state = %s, stat of a's new file = %v; want paused and not pulled", f.State, err)
	}
	must(t, harness.Until(ctx, "the new revision to reach "+b.Name, func() error {
		f, err := b.Folder(ctx, folderName)
		if err == nil && f.HeadRevision == f.AppliedRevision {
			err = fmt.Errorf("head is still %d", f.HeadRevision)
		}
		return err
	}))
	if out := lockstep(t, ctx, b, 0, "history", "verify", folderName).Stdout; !strings.Contains(out, " not synced yet") {
		t.Errorf("verify does not report the pending file:\n%s", out)
	}
	moved := b.Tree + "-moved"
	must(t, os.Rename(b.Tree, moved))
	lockstep(t, ctx, b, 0, "folder", "move", folderName, moved)
	b.Tree = moved
	lockstep(t, ctx, b, 0, "folder", "resume", folderName)
	lockstep(t, ctx, b, 0, "wait", folderName)
	waitIdle(t, ctx, c)
	must(t, c.WaitEqual(ctx))
	if got := snapshot(t, a); len(got) != len(original)+2 {
		t.Errorf("got %d paths, want %d+2", len(got), len(original))
	}

	must(t, os.RemoveAll(treePath(b, "all")))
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
func checkPausedOn(t *testing.T, ctx context.Context, n *harness.Node, other string) {
	t.Helper()
	must(t, harness.Until(ctx, "the peer's pause to be reported", func() error {
		f, err := n.Folder(ctx, folderName)
		if err == nil && !strings.Contains(f.Summary, fmt.Sprintf("paused on %q", other)) {
			err = fmt.Errorf("%s reports %q", n.Name, f.Summary)
		}
		return err
	}))
	if r := lockstep(t, ctx, n, 1, "wait", folderName, "--all"); !strings.Contains(r.Stderr, fmt.Sprintf("paused on %q", other)) {
		t.Errorf("wait --all does not report the pause: %s", r.Stderr)
	}
}

// `folder rm` first stores the contents of pulled files, so history stays readable after the
// files and their author are gone. If the folder's disk is missing, it reports what it could
// not store.
func TestFolderRemoveKeepsHistory(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 90*time.Second)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	lockstep(t, ctx, b, 0, "folder", "set", folderName, "history=thin") // A keeper would have stored them already.
	content := bytes.Repeat([]byte("many chunks, "), 200_000)
	writeFile(t, a, "f", content)
	writeFile(t, a, "sub/g", []byte("small"))
	lockstep(t, ctx, a, 0, "wait", folderName, "--all")

	away := b.Tree + ".away"
	must(t, os.Rename(b.Tree, away))
	must(t, harness.Until(ctx, "the folder to halt", func() error {
		st, err := b.Folder(ctx, folderName)
		if err == nil && st.State != api.StateHalted {
			err = os.ErrDeadlineExceeded
		}
		return err
	}))
	lockstep(t, ctx, b, 5, "status", "--check")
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
	if res := lockstep(t, ctx, b, 0, "history", "cat", folderName+":f@head"); res.Stdout != string(content) {
		t.Errorf("cat of f: %d bytes, %s", len(res.Stdout), res.Stderr)
	}
	if res := lockstep(t, ctx, b, 0, "history", "cat", folderName+":sub/g@head"); res.Stdout != "small" {
		t.Errorf("cat of g: %q, %s", res.Stdout, res.Stderr)
	}
}

// A folder is removed and another is created with the same name while a member is offline. That
// member does not sync its files into the new folder until the user adds it.
func TestFolderRecreatedWhileOffline(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 90*time.Second)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "f", []byte("of the first folder"))
	lockstep(t, ctx, a, 0, "wait", "--all")
	must(t, b.Stop(ctx))
	writeFile(t, b, "away", []byte("created offline"))
	lockstep(t, ctx, a, 0, "folder", "rm", folderName, "--everywhere")
	must(t, os.Remove(treePath(a, "f")))
	writeFile(t, a, "g", []byte("of the second folder"))
	lockstep(t, ctx, a, 0, "folder", "add", a.Tree, "--name", folderName)
	lockstep(t, ctx, a, 0, "wait")
	was := snapshot(t, b)
	must(t, b.Start(ctx))
	waitStorageNotice(t, ctx, b, "its files remain at "+b.Tree)
	if d := harness.Diff(was, snapshot(t, b)); len(d) > 0 {
		t.Errorf("b's files have changed: %s", harness.Summary(d))
	}
	if got := contents(t, a); len(got) != 1 || len(got["g"]) != 1 {
		t.Errorf("a has %q, want only g", got)
	}
	lockstep(t, ctx, b, 0, "folder", "add", b.Tree, "--name", folderName)
	lockstep(t, ctx, b, 0, "wait", "--all")
	must(t, c.WaitEqual(ctx))
	if got := contents(t, a); len(got) != 3 {
		t.Errorf("merged folder has %q, want 3 files", got)
	}
}

// A node adds a folder that contains many stale files. Files that match a version in history
// cause no conflict or commit, and current files are not pulled. If many others differ, the
// command prints a plan and changes nothing.
func TestAddFolderWithStaleFiles(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	n := 1000
	if os.Getenv("LOCKSTEP_LONG") != "" {
		n = envInt(t, "LOCKSTEP_STALE", 10000)
	}
	const differ = 101
	ctx := testContext(t, 5*time.Minute)
	c := newCluster(t)
	for _, name := range []string{"a", "b"} {
		_, err := c.Add(ctx, name)
		must(t, err)
	}
	a, b := c.Nodes[0], c.Nodes[1]
	name := func(i int) string { return fmt.Sprintf("d%02d/f%05d", i%50, i) }
	// Each version is 4 KiB, so that unnecessary pulls show in the byte count.
	text := func(i, version int) []byte {
		return bytes.Repeat(fmt.Appendf(nil, "%d of %d;", version, i), 4096)[:4096]
	}
	_, err := api.OpFolderAdd.Call(ctx, a.Client(), api.FolderAddRequest{Path: api.RawPath(a.Tree), Name: folderName})
	must(t, err)
	start := time.Now()
	for i := range n {
		writeFile(t, a, name(i), text(i, 1))
		writeFile(t, b, name(i), text(i, 1))
	}
	lockstep(t, ctx, a, 0, "wait", folderName, "--timeout", "2m")
	// Delete a tenth of the files, leave a tenth unchanged and edit the rest twice.
	var equal, deleted int
	var stale []int
	for v := 2; v <= 3; v++ {
		equal, deleted, stale = 0, 0, nil
		for i := range n {
			switch {
			case i%10 == 0:
				equal++
			case i%10 == 1:
				if deleted++; v == 2 {
					must(t, os.Remove(treePath(a, name(i))))
				}
			default:
				stale = append(stale, i)
				writeFile(t, a, name(i), text(i, v))
			}
		}
		lockstep(t, ctx, a, 0, "wait", folderName, "--timeout", "2m")
	}
	for _, i := range stale[:differ] { // offline edits on b
		writeFile(t, b, name(i), text(i, 99))
	}
	t.Logf("%d files of three versions: %.1f s", n, time.Since(start).Seconds())
	want, original := snapshot(t, a), snapshot(t, b)
	before, err := a.Folder(ctx, folderName)
	must(t, err)

	start = time.Now()
	dry := decode[api.FolderAddResult](t, lockstep(t, ctx, b, 0, "folder", "add", b.Tree, "--name", folderName, "--dry-run", "--json").Stdout)
	t.Logf("dry run: %.2f s", time.Since(start).Seconds())
	if p := dry.Plan; !p.NeedsPreference || p.Different.Count != differ || p.Outdated.Count != len(stale)-differ || p.DeletedRemotely.Count != deleted {
		t.Errorf("dry run: %+v", p)
	}
	start = time.Now()
	r := lockstep(t, ctx, b, 1, "folder", "add", b.Tree, "--name", folderName)
	t.Logf("stopped after %.2f s: %s", time.Since(start).Seconds(), r.Stderr)
	for _, wantText := range []string{"101 paths", fmt.Sprintf("%d equal", equal), fmt.Sprintf("%d older", len(stale)-differ), fmt.Sprintf("%d deleted in the cluster", deleted), "--prefer"} {
		if !strings.Contains(r.Stderr, wantText) {
			t.Errorf("the plan does not contain %q: %s", wantText, r.Stderr)
		}
	}
	if _, err := os.Lstat(treePath(b, ".lockstep")); err == nil {
		t.Error("the plan left a marker behind")
	}
	if d := harness.Diff(original, snapshot(t, b)); len(d) > 0 {
		t.Errorf("the plan changed the disk: %s", harness.Summary(d))
	}

	start = time.Now()
	r = lockstep(t, ctx, b, 0, "folder", "add", b.Tree, "--name", folderName, "--prefer", "cluster", "--json")
	res := decode[api.FolderAddResult](t, r.Stdout)
	added := time.Since(start)
	must(t, harness.WaitTree(ctx, want, b))
	t.Logf("added after %.2f s, equal after %.2f s", added.Seconds(), time.Since(start).Seconds())
	lockstep(t, ctx, b, 0, "wait", folderName, "--all", "--timeout", "1m")
	must(t, harness.WaitTree(ctx, want, a, b))
	fb, err := b.Folder(ctx, folderName)
	must(t, err)
	if fb.ConflictsOpen != 0 {
		t.Errorf("got %d conflicts, want none", fb.ConflictsOpen)
	}
	// Saving the differing files takes one commit. The stale files add none.
	if fb.HeadRevision != before.HeadRevision+1 || res.Saved == nil || res.Saved.Files != differ {
		t.Errorf("head %d, was %d; kept %+v", fb.HeadRevision, before.HeadRevision, res.Saved)
	}
	if limit := int64(len(stale)) * 4096 * 5 / 4; fb.WireBytesReceived > limit {
		t.Errorf("received %d bytes, want at most %d: identical files must not be pulled", fb.WireBytesReceived, limit)
	}
	kept := fmt.Sprintf("%s:%s/%s@%d", folderName, res.Saved.Path, name(stale[0]), res.Saved.Revision)
	if got := lockstep(t, ctx, a, 0, "history", "cat", kept).Stdout; got != string(text(stale[0], 99)) {
		t.Errorf("%s has wrong content (%d bytes)", kept, len(got))
	}
}
