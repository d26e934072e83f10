package e2e

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// Three offline edits of a file that also changed in the cluster produce one conflict and one
// conflict copy. All versions end up in history. The connections stall instead of breaking.
func TestOfflineVersionsMakeOneConflict(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 3)
	a, offline := c.Nodes[0], c.Nodes[2]
	writeFile(t, a, "plan.txt", []byte("base\n"))
	waitSynced(t, ctx, c, a)

	partition(t, offline, harness.Stall)
	var offlineEdits []string
	for i := range 3 {
		v := fmt.Sprintf("offline version %d\n", i+1)
		t0 := time.Now()
		writeFile(t, offline, "plan.txt", []byte(v))
		waitQueued(t, offline, "plan.txt", t0)
		offlineEdits = append(offlineEdits, v)
	}
	writeFile(t, a, "plan.txt", []byte("the head moved on\n"))
	must(t, harness.WaitTree(ctx, snapshot(t, a), a, c.Nodes[1]))
	offline.Heal()

	copyPath := waitOneConflict(t, ctx, c, "plan.txt", "the head moved on\n", offlineEdits[2])
	all := map[string]bool{}
	for _, v := range append(versions(t, ctx, a, "plan.txt"), versions(t, ctx, a, copyPath)...) {
		all[v.Content] = true
	}
	for _, want := range append(offlineEdits, "base\n", "the head moved on\n") {
		if !all[hexSum([]byte(want))] {
			t.Errorf("%q is not in the history of the path or of its copy", want)
		}
	}
	// A third node can read every version.
	for _, v := range versions(t, ctx, a, copyPath) {
		if v.Action == "delete" {
			continue
		}
		got := lockstep(t, ctx, c.Nodes[1], 0, "history", "cat", fmt.Sprintf("%s:%s@%d", folderName, v.Path, v.Revision)).Stdout
		if hexSum([]byte(got)) != v.Content {
			t.Errorf("revision %d has wrong content %q", v.Revision, got)
		}
	}
}

// waitOneConflict waits until every node has the winner at path and the loser in a single
// conflict copy. It checks the conflict record and returns the path of the copy.
func waitOneConflict(t *testing.T, ctx context.Context, c *harness.Cluster, path, winner, loser string) string {
	t.Helper()
	var copies []string
	must(t, harness.Until(ctx, "both versions on all nodes", func() error {
		want := snapshot(t, c.Nodes[0])
		if want[path].Sum != harness.Sum([]byte(winner)) {
			return fmt.Errorf("%s does not have the winning content", path)
		}
		copies = want.Find(func(p string, e harness.Entry) bool { return strings.Contains(p, "(conflict ") })
		if len(copies) != 1 || want[copies[0]].Sum != harness.Sum([]byte(loser)) {
			return fmt.Errorf("copies %q", copies)
		}
		for _, n := range c.Nodes[1:] {
			if d := harness.Diff(want, snapshot(t, n)); len(d) > 0 {
				return fmt.Errorf("%s: %s", n.Name, harness.Summary(d))
			}
		}
		return nil
	}))
	waitIdle(t, ctx, c)
	for _, n := range c.Nodes {
		list := conflicts(t, ctx, n, "--all")
		if len(list) != 1 || list[0].Path != path || list[0].CopyPath != copies[0] || list[0].State != "open" {
			t.Fatalf("%s lists conflicts %+v, want exactly one open conflict", n.Name, list)
		}
		if k := list[0]; k.WinnerNode == k.LoserNode || k.WinnerRevision >= k.LoserRevision {
			t.Errorf("winner %s r%d, loser %s r%d", k.WinnerNode, k.WinnerRevision, k.LoserNode, k.LoserRevision)
		}
	}
	return copies[0]
}

func TestConflictRules(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 3)
	a, offline := c.Nodes[0], c.Nodes[2]
	for _, name := range []string{"same", "edit-delete", "delete-edit", "both-deleted", "attributes"} {
		writeFile(t, a, name, []byte("base of "+name))
	}
	waitSynced(t, ctx, c, a)
	partition(t, offline, harness.Reset)

	put := func(n *harness.Node, name, s string) { writeFile(t, n, name, []byte(s)) }
	put(a, "same", "equal on both sides")
	put(offline, "same", "equal on both sides")
	put(a, "edit-delete", "edited on a")
	must(t, os.Remove(treePath(offline, "edit-delete")))
	must(t, os.Remove(treePath(a, "delete-edit")))
	put(offline, "delete-edit", "edited offline")
	must(t, os.Remove(treePath(a, "both-deleted")))
	must(t, os.Remove(treePath(offline, "both-deleted")))
	put(a, "attributes", "content changed on a")
	must(t, os.Chmod(treePath(offline, "attributes"), 0o600))
	put(a, "created", "a's")
	put(offline, "created", "off's")
	put(a, "only-a", "1")
	put(offline, "only-off", "2")
	must(t, harness.WaitTree(ctx, snapshot(t, a), a, c.Nodes[1]))
	must(t, harness.Until(ctx, "all changes to be seen", func() error {
		f, err := offline.Folder(ctx, folderName)
		if err == nil && f.LocalChanges < 7 {
			err = fmt.Errorf("%d local changes", f.LocalChanges)
		}
		return err
	}))
	offline.Heal()

	content := map[string]string{
		"same": "equal on both sides", "edit-delete": "edited on a", "delete-edit": "edited offline",
		"attributes": "content changed on a", "created": "a's", "only-a": "1", "only-off": "2",
	}
	must(t, harness.Until(ctx, "the expected files on all nodes", func() error {
		for _, n := range c.Nodes {
			tree := snapshot(t, n)
			for p, want := range content {
				if tree[p].Sum != harness.Sum([]byte(want)) {
					return fmt.Errorf("%s: %s is not %q", n.Name, p, want)
				}
			}
			if m := tree["attributes"].Mode; m != 0o600 {
				return fmt.Errorf("%s: mode of attributes is %v", n.Name, m)
			}
			if _, ok := tree["both-deleted"]; ok {
				return fmt.Errorf("%s: both-deleted still exists", n.Name)
			}
			copies := tree.Find(func(p string, _ harness.Entry) bool { return strings.Contains(p, "(conflict ") })
			if len(copies) != 1 || !strings.HasPrefix(copies[0], "created (conflict ") || tree[copies[0]].Sum != harness.Sum([]byte("off's")) {
				return fmt.Errorf("%s: copies %q", n.Name, copies)
			}
		}
		return nil
	}))
	waitIdle(t, ctx, c)
	open := conflicts(t, ctx, a)
	if len(open) != 1 || open[0].Path != "created" || open[0].Kind != "create/create" {
		t.Errorf("open conflicts: %+v", open)
	}
	for _, k := range conflicts(t, ctx, a, "--all") {
		if k.Path == "same" || k.Path == "both-deleted" || k.Path == "attributes" || strings.HasPrefix(k.Path, "only") {
			t.Errorf("compatible changes were recorded as a conflict: %+v", k)
		}
		if (k.Path == "edit-delete" || k.Path == "delete-edit") && k.State != "automatic" {
			t.Errorf("edit/delete conflict was not resolved automatically: %+v", k)
		}
	}
}

// A node that applies the log late must never overwrite the user's latest write with an earlier
// one.
func TestLaggingNodePreservesLocalWrites(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2) // b is a learner
	b := c.Nodes[1]
	writeFile(t, b, "f", []byte("000"))
	waitSynced(t, ctx, c, b)
	if err := b.Limit(16 << 10); err != nil { // Delay log replication to b.
		t.Skipf("cannot control the network: %v", err)
	}
	for i := 1; i <= 40; i++ {
		want := fmt.Sprintf("%03d", i)
		must(t, os.WriteFile(treePath(b, "f"), []byte(want), 0o644))
		// Earlier versions are being applied during this interval. The content must be correct
		// throughout, so poll for its whole length.
		for until := time.Now().Add(time.Duration(i%5) * 30 * time.Millisecond); ; time.Sleep(time.Millisecond) {
			got, err := os.ReadFile(treePath(b, "f"))
			must(t, err)
			if string(got) != want {
				t.Fatalf("wrote %s, then read %s", want, got)
			}
			if time.Now().After(until) {
				break
			}
		}
	}
	must(t, b.Limit(0))
	waitSynced(t, ctx, c, b)
	if got := snapshot(t, b)["f"].Sum; got != harness.Sum([]byte("040")) {
		t.Error("the file does not contain the last write")
	}
	waitIdle(t, ctx, c)
	if got := conflicts(t, ctx, b, "--all"); len(got) > 0 {
		t.Errorf("a single writer caused conflicts: %+v", got)
	}
}

// Conflicts can be resolved on either node, with each command option or by changing the
// conflict copy. Both nodes end up with the same files, conflict records and history hash.
func TestResolveConflicts(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	names := []string{"current", "other", "both", "with", "deleted", "moved", "renamed"}
	for _, p := range names {
		writeFile(t, a, p, []byte("base of "+p+"\n"))
	}
	waitSynced(t, ctx, c, a)
	partition(t, b, harness.Reset)
	t0 := time.Now()
	for _, p := range names {
		writeFile(t, a, p, []byte(p+" by a\n"))
		writeFile(t, b, p, []byte(p+" by b\n"))
	}
	for _, p := range names {
		waitQueued(t, b, p, t0)
	}
	lockstep(t, ctx, a, 0, "wait")
	b.Heal()
	lockstep(t, ctx, b, 0, "wait", "--all")
	waitIdle(t, ctx, c)

	ids, copies := map[string]string{}, map[string]string{}
	for _, x := range conflicts(t, ctx, a) {
		ids[x.Path], copies[x.Path] = x.ID, x.CopyPath
	}
	if len(ids) != len(names) {
		t.Fatalf("open conflicts: %v", ids)
	}
	shown := lockstep(t, ctx, b, 0, "conflicts", "show", ids["other"]).Stdout
	for _, want := range []string{"-base of other\n+other by a", "-base of other\n+other by b", "What a changed:", "What this machine changed:"} {
		if !strings.Contains(shown, want) {
			t.Errorf("conflicts show does not contain %q:\n%s", want, shown)
		}
	}
	if got := lockstep(t, ctx, b, 0, "conflicts", "show", ids["other"], "--side", "base").Stdout; got != "base of other\n" {
		t.Errorf("the base is %q", got)
	}

	given := t.TempDir() + "/merged"
	must(t, os.WriteFile(given, []byte("merged\n"), 0o600))
	lockstep(t, ctx, a, 0, "conflicts", "resolve", ids["current"], "--keep", "current")
	lockstep(t, ctx, b, 0, "conflicts", "resolve", ids["other"], "--keep", "other")
	lockstep(t, ctx, a, 0, "conflicts", "resolve", ids["both"], "--keep", "both")
	res := decode[api.ResolveResult](t, lockstep(t, ctx, b, 0, "conflicts", "resolve", ids["with"], "--with", given, "--json").Stdout)
	if res.State != "resolved" || res.Resolution != "with" || res.ResolvedBy != "b" || res.Revision == 0 {
		t.Errorf("%+v", res)
	}
	lockstep(t, ctx, a, 1, "conflicts", "resolve", ids["with"], "--keep", "other")
	must(t, os.Remove(treePath(a, copies["deleted"])))
	must(t, os.Rename(treePath(b, copies["moved"]), treePath(b, "moved")))
	must(t, os.Rename(treePath(a, copies["renamed"]), treePath(a, "renamed by hand")))
	lockstep(t, ctx, a, 0, "wait", "--all")
	lockstep(t, ctx, b, 0, "wait", "--all")
	waitIdle(t, ctx, c)

	want := map[string]string{
		"current": "current by a\n", "other": "other by b\n", "both": "both by a\n", copies["both"]: "both by b\n", "with": "merged\n",
		"deleted": "deleted by a\n", "moved": "moved by b\n", "renamed": "renamed by a\n", "renamed by hand": "renamed by b\n",
	}
	resolution := map[string]string{
		"current": "current by a", "other": "other by b", "both": "both by a", "with": "with by b",
		"deleted": "current by a", "moved": "other by b", "renamed": "both by a",
	}
	for _, n := range c.Nodes {
		tree := snapshot(t, n)
		if len(tree) != len(want) {
			t.Errorf("%s has %d paths: %v", n.Name, len(tree), tree.Find(func(string, harness.Entry) bool { return true }))
		}
		for p, text := range want {
			if tree[p].Sum != harness.Sum([]byte(text)) {
				t.Errorf("%s: %s is not %q", n.Name, p, text)
			}
		}
		if m := tree["with"].Mode.Perm(); m != 0o644 {
			t.Errorf("%s: resolved file has mode %o, want 644", n.Name, m)
		}
		if open := conflicts(t, ctx, n); len(open) != 0 {
			t.Errorf("%s: open: %+v", n.Name, open)
		}
		for _, x := range conflicts(t, ctx, n, "--all") {
			if got := x.Resolution + " by " + x.ResolvedBy; got != resolution[x.Path] {
				t.Errorf("%s: %s is %s, want %s", n.Name, x.Path, got, resolution[x.Path])
			}
		}
	}
	checkStaleResolveFails(t, ctx, a, b)
}

// checkStaleResolveFails checks that a conflict cannot be resolved if a peer has changed it
// since it was shown.
func checkStaleResolveFails(t *testing.T, ctx context.Context, a, b *harness.Node) {
	t.Helper()
	partition(t, b, harness.Reset)
	t0 := time.Now()
	writeFile(t, a, "current", []byte("again by a\n"))
	writeFile(t, b, "current", []byte("again by b\n"))
	waitQueued(t, b, "current", t0)
	lockstep(t, ctx, a, 0, "wait")
	b.Heal()
	lockstep(t, ctx, b, 0, "wait", "--all")
	x := conflicts(t, ctx, a)
	if len(x) != 1 {
		t.Fatalf("%+v", x)
	}
	lockstep(t, ctx, a, 0, "conflicts", "show", x[0].ID)
	writeFile(t, b, x[0].CopyPath, []byte("one word more by b\n"))
	lockstep(t, ctx, b, 0, "wait", "--all")
	r := lockstep(t, ctx, a, 1, "conflicts", "resolve", x[0].ID, "--keep", "current")
	if !strings.Contains(r.Stderr, "was changed by b at revision") {
		t.Errorf("stderr %q", r.Stderr)
	}
	lockstep(t, ctx, a, 0, "conflicts", "show", x[0].ID)
	writeFile(t, a, "current", []byte("fixed by hand\n")) // A local edit does not block the resolution.
	lockstep(t, ctx, a, 0, "conflicts", "resolve", fmt.Sprint(strings.TrimPrefix(x[0].ID, folderName+"#")), "--keep", "current")
	if got, err := os.ReadFile(treePath(a, "current")); err != nil || string(got) != "fixed by hand\n" {
		t.Errorf("%q %v", got, err)
	}
}

const letter = "Dear all,\n\nthe ship is late.\n\nWe wait for news.\n\nYours\n"

// editedLetter returns letter with the given old, new string pairs replaced.
func editedLetter(words ...string) string { return strings.NewReplacer(words...).Replace(letter) }

// waitMerged waits until path contains text on every node and has no conflict copy.
func waitMerged(t *testing.T, ctx context.Context, c *harness.Cluster, path, text string) {
	t.Helper()
	must(t, harness.Until(ctx, path+" to be merged", func() error {
		for _, n := range c.Nodes {
			tree := snapshot(t, n)
			if b, err := os.ReadFile(treePath(n, path)); err != nil || string(b) != text {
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
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 3)
	a, b, offline := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "merge=text")
	for _, p := range []string{"letter.txt", "clash.txt", "three.txt", "killed.txt"} {
		writeFile(t, a, p, []byte(letter))
	}
	waitSynced(t, ctx, c, a)
	waitIdle(t, ctx, c)

	edit := func(n *harness.Node, path, text string) {
		t0 := time.Now()
		writeFile(t, n, path, []byte(text))
		waitQueued(t, n, path, t0)
	}
	partition(t, offline, harness.Reset)
	edit(offline, "letter.txt", editedLetter("Yours", "Love"))
	edit(offline, "clash.txt", editedLetter("late", "lost"))
	writeFile(t, a, "letter.txt", []byte(editedLetter("Dear all", "Dear Ann")))
	writeFile(t, a, "clash.txt", []byte(editedLetter("late", "here")))
	must(t, harness.WaitTree(ctx, snapshot(t, a), a, b))
	offline.Heal()
	waitMerged(t, ctx, c, "letter.txt", editedLetter("Dear all", "Dear Ann", "Yours", "Love"))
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
		if x.State != "resolved" || x.Resolution != "merge" || x.ResolvedBy != offline.Name {
			t.Errorf("%+v", x)
		}
		for rev, want := range map[string]string{fmt.Sprint(x.WinnerRevision): editedLetter("Dear all", "Dear Ann"), "1": letter} {
			if got := lockstep(t, ctx, b, 0, "history", "cat", folderName+":letter.txt@"+rev).Stdout; got != want {
				t.Errorf("letter.txt@%s is %q", rev, got)
			}
		}
		if got := lockstep(t, ctx, a, 0, "history", "cat", fmt.Sprintf("%s:%s@%d", folderName, x.CopyPath, x.LoserRevision)).Stdout; got != editedLetter("Yours", "Love") {
			t.Errorf("the losing version in history is %q", got)
		}
	}
	origins := 0
	for _, x := range decode[[]api.LogCommit](t, lockstep(t, ctx, a, 0, "log", folderName, "--json").Stdout) {
		if x.Origin == "merge" {
			origins++
		}
	}
	if origins != 1 {
		t.Errorf("got %d merge commits, want 1", origins)
	}

	partition(t, b, harness.Reset)
	partition(t, offline, harness.Reset)
	edit(a, "three.txt", editedLetter("Dear all", "Dear Ann"))
	edit(b, "three.txt", editedLetter("late", "here"))
	edit(offline, "three.txt", editedLetter("Yours", "Love"))
	b.Heal()
	offline.Heal()
	waitMerged(t, ctx, c, "three.txt", editedLetter("Dear all", "Dear Ann", "late", "here", "Yours", "Love"))

	must(t, offline.Kill())
	writeFile(t, a, "killed.txt", []byte(editedLetter("Dear all", "Dear Ann")))
	must(t, harness.WaitTree(ctx, snapshot(t, a), a, b))
	writeFile(t, offline, "killed.txt", []byte(editedLetter("Yours", "Love")))
	if err := offline.Start(ctx, failpoint.Env+"=folder/merging=kill"); err != nil && !strings.Contains(err.Error(), "the daemon exited") {
		t.Fatal(err) // Being killed during startup is the only acceptable error.
	}
	must(t, waitExit(ctx, offline))
	must(t, offline.Kill())
	must(t, offline.Start(ctx))
	waitMerged(t, ctx, c, "killed.txt", editedLetter("Dear all", "Dear Ann", "Yours", "Love"))
	waitIdle(t, ctx, c)
}
