package e2e

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

const letter = "Dear all,\n\nthe ship is late.\n\nWe wait for news.\n\nYours\n"

// editedLetter returns letter with the given old, new string pairs replaced.
func written(words ...string) string { return strings.NewReplacer(words...).Replace(letter) }

// waitMerged waits until path contains text on every node and has no conflict copy.
func mergedTo(t *testing.T, ctx context.Context, c *harness.Cluster, path, text string) {
	t.Helper()
	must(t, harness.Until(ctx, path+" to be merged", func() error {
		for _, n := range c.Nodes {
			tree := snapshot(t, n)
			if b, err := os.ReadFile(at(n, path)); err != nil || string(b) != text {
				return fmt.Errorf("%s: %q (%v)", n.Name, b, err)
			}
			stem := strings.TrimSuffix(path, ".txt") + " (conflict "
			if copies := tree.Find(func(p string, _ harness.Entry) bool { return strings.HasPrefix(p, stem) }); len(copies) > 0 {
				return fmt.Errorf("%s: %q", n.Name, copies)
			}
		}
		return nil
	}))
}

// Concurrent edits to different paragraphs are merged on every node, even if the merging node
// is killed. Overlapping edits remain a conflict.
func TestMergeText(t *testing.T) {
	t.Parallel()
	ctx := within(t, 3*time.Minute)
	c := shared(t, ctx, 3)
	a, b, off := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "merge=text")
	for _, p := range []string{"letter.txt", "clash.txt", "three.txt", "killed.txt"} {
		writeFile(t, a, p, []byte(letter))
	}
	everywhere(t, ctx, c, a)
	settled(t, ctx, c)

	edit := func(n *harness.Node, path, text string) {
		t0 := time.Now()
		writeFile(t, n, path, []byte(text))
		queuedAfter(t, n, path, t0)
	}
	cut(t, off, harness.Reset)
	edit(off, "letter.txt", written("Yours", "Love"))
	edit(off, "clash.txt", written("late", "lost"))
	writeFile(t, a, "letter.txt", []byte(written("Dear all", "Dear Ann")))
	writeFile(t, a, "clash.txt", []byte(written("late", "here")))
	must(t, harness.WaitTree(ctx, snapshot(t, a), a, b))
	off.Heal()
	mergedTo(t, ctx, c, "letter.txt", written("Dear all", "Dear Ann", "Yours", "Love"))
	must(t, harness.Until(ctx, "clash.txt to be the only open conflict", func() error {
		if open := conflicts(t, ctx, b); len(open) != 1 || open[0].Path != "clash.txt" {
			return fmt.Errorf("%+v", open)
		}
		return nil
	}))
	for _, x := range conflicts(t, ctx, b, "--all") {
		if x.Path != "letter.txt" {
			continue
		}
		if x.State != "resolved" || x.Resolution != "merge" || x.ResolvedBy != off.Name {
			t.Errorf("%+v", x)
		}
		for rev, want := range map[string]string{fmt.Sprint(x.WinnerRevision): written("Dear all", "Dear Ann"), "1": letter} {
			if got := lockstep(t, ctx, b, 0, "cat", folderName+":letter.txt@"+rev).Stdout; got != want {
				t.Errorf("letter.txt@%s is %q", rev, got)
			}
		}
		if got := lockstep(t, ctx, a, 0, "cat", fmt.Sprintf("%s:%s@%d", folderName, x.CopyPath, x.LoserRevision)).Stdout; got != written("Yours", "Love") {
			t.Errorf("the losing version in history is %q", got)
		}
	}
	origins := 0
	for _, x := range decode[[]control.LogCommit](t, lockstep(t, ctx, a, 0, "log", folderName, "--json").Stdout) {
		if x.Origin == "merge" {
			origins++
		}
	}
	if origins != 1 {
		t.Errorf("got %d merge commits, want 1", origins)
	}

	cut(t, b, harness.Reset)
	cut(t, off, harness.Reset)
	edit(a, "three.txt", written("Dear all", "Dear Ann"))
	edit(b, "three.txt", written("late", "here"))
	edit(off, "three.txt", written("Yours", "Love"))
	b.Heal()
	off.Heal()
	mergedTo(t, ctx, c, "three.txt", written("Dear all", "Dear Ann", "late", "here", "Yours", "Love"))

	must(t, off.Kill())
	writeFile(t, a, "killed.txt", []byte(written("Dear all", "Dear Ann")))
	must(t, harness.WaitTree(ctx, snapshot(t, a), a, b))
	writeFile(t, off, "killed.txt", []byte(written("Yours", "Love")))
	if err := off.Start(ctx, failpoint.Env+"=folder/merging=kill"); err != nil && !strings.Contains(err.Error(), "the daemon exited") {
		t.Fatal(err) // Being killed during startup is the only acceptable error.
	}
	must(t, harness.Until(ctx, "the author to be killed", func() error {
		if off.Running() {
			return fmt.Errorf("still running")
		}
		return nil
	}))
	must(t, off.Kill())
	must(t, off.Start(ctx))
	mergedTo(t, ctx, c, "killed.txt", written("Dear all", "Dear Ann", "Yours", "Love"))
	settled(t, ctx, c)
}
