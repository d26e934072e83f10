package e2e

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// Ignored files survive rule changes, deletion of their directory by a peer, a kill and `folder
// forget`. `status --ignored` lists them with the matching rule.
func TestIgnoreRules(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 90*time.Second)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, ignore.Name, []byte("*.o\nmodules/\n"))
	writeFile(t, a, "src/main.c", []byte("int main;"))
	writeFile(t, a, "src/main.o", []byte("a's object"))
	writeFile(t, a, "src/modules/m", []byte("a's module"))
	lockstep(t, ctx, a, 0, "wait", folderName, "--all")
	writeFile(t, b, "src/b.o", []byte("b's object"))
	writeFile(t, b, "b.c", []byte("int b;"))
	lockstep(t, ctx, b, 0, "wait", folderName, "--all")
	checkExists := func(n string, want bool) {
		t.Helper()
		if _, err := os.Lstat(n); os.IsNotExist(err) == want {
			t.Errorf("lstat %s: %v; want exists = %v", n, err, want)
		}
	}
	checkExists(treePath(a, "b.c"), true)
	checkExists(treePath(a, "src/b.o"), false)
	checkExists(treePath(b, "src/main.o"), false)
	checkExists(treePath(b, "src/modules"), false)
	if r := lockstep(t, ctx, a, 0, "status", "--ignored"); strings.Join(strings.Fields(r.Stdout), " ") !=
		"IGNORED RULE "+folderName+":src/main.o .lockstepignore:1:*.o "+folderName+":src/modules/ .lockstepignore:2:modules/" {
		t.Errorf("status --ignored: %q", r.Stdout)
	}

	must(t, b.Kill())
	must(t, os.RemoveAll(treePath(a, "src")))
	lockstep(t, ctx, a, 0, "wait", folderName)
	must(t, b.Start(ctx))
	lockstep(t, ctx, b, 0, "wait", folderName, "--all")
	checkExists(treePath(b, "src/main.c"), false)
	checkExists(treePath(b, "src/b.o"), true)
	checkExists(treePath(a, "src"), false) // An ignored file must not resurrect its directory.
	// A tracked file keeps syncing under a new rule until it is forgotten. After that each node
	// has an independent copy.
	writeFile(t, a, ignore.Name, []byte("*.o\nmodules/\n/b.c\n"))
	writeFile(t, a, "b.c", []byte("still synced"))
	lockstep(t, ctx, a, 0, "wait", folderName, "--all")
	lockstep(t, ctx, b, 1, "folder", "forget", folderName+":"+ignore.Name)
	lockstep(t, ctx, b, 0, "folder", "forget", treePath(b, "b.c"))
	lockstep(t, ctx, b, 0, "wait", folderName, "--all")
	writeFile(t, b, "b.c", []byte("b's own"))
	lockstep(t, ctx, b, 0, "wait", folderName, "--all")
	if got, err := os.ReadFile(treePath(a, "b.c")); string(got) != "still synced" {
		t.Errorf("a's copy is %q (%v)", got, err)
	}
	if r := lockstep(t, ctx, a, 0, "log", folderName, "-n", "1"); !strings.Contains(r.Stdout, "forget") {
		t.Errorf("log: %q", r.Stdout)
	}

	must(t, os.Remove(treePath(a, "b.c"))) // Otherwise a would hold its copy, which would be in the way of b's.
	must(t, os.Remove(treePath(b, ignore.Name)))
	lockstep(t, ctx, b, 0, "wait", folderName, "--all")
	checkExists(treePath(a, "src/b.o"), true)
	if r := lockstep(t, ctx, b, 0, "status", "--ignored"); r.Stdout != "nothing is ignored\n" {
		t.Errorf("status --ignored: %q", r.Stdout)
	}
}

// Narrowing the only setting untracks paths without deleting them on other nodes, even if the
// user removes them immediately or the daemon is killed partway. Widening it updates stale
// files without conflicts. A node can also join with a subset.
func TestSelectiveSync(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 120*time.Second)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	has := func(n string, want string) {
		t.Helper()
		if got, err := os.ReadFile(n); want == "" && !os.IsNotExist(err) || string(got) != want {
			t.Errorf("%s is %q (%v), want %q", n, got, err, want)
		}
	}
	for _, p := range []string{"docs/x", "big/1", "big/sub/2", "huge/3", "old/4", "old/5"} {
		writeFile(t, a, p, []byte("a's "+p))
	}
	lockstep(t, ctx, a, 0, "wait", folderName, "--all")
	lockstep(t, ctx, a, 0, "history", "tag", "initial", folderName) // Use a tag, because the number of commits varies.
	writeFile(t, b, "big/mine", []byte("b's own"))
	lockstep(t, ctx, b, 0, "folder", "set", folderName, "only=*,!/big")
	must(t, os.RemoveAll(treePath(b, "big")))
	writeFile(t, b, "docs/y", []byte("b's y"))
	lockstep(t, ctx, b, 0, "wait", folderName, "--all")
	has(treePath(a, "big/1"), "a's big/1")
	has(treePath(a, "big/sub/2"), "a's big/sub/2")
	has(treePath(a, "big/mine"), "b's own")
	has(treePath(a, "docs/y"), "b's y")

	// Kill b while it is untracking paths.
	must(t, b.Kill())
	must(t, b.Start(ctx, failpoint.Env+"=folder/leaving=kill"))
	lockstep(t, ctx, b, 0, "wait", folderName)
	if _, err := b.Run(ctx, "folder", "set", folderName, "only=/docs"); err != nil {
		t.Fatal(err)
	}
	must(t, waitExit(ctx, b))
	must(t, os.RemoveAll(treePath(b, "huge")))
	must(t, b.Kill())
	must(t, b.Start(ctx))
	lockstep(t, ctx, b, 0, "wait", folderName, "--all")
	has(treePath(a, "huge/3"), "a's huge/3")
	has(treePath(b, "old/4"), "a's old/4") // The untracked file stays on disk.

	writeFile(t, a, "old/4", []byte("a's newer"))
	must(t, os.Remove(treePath(a, "old/5")))
	lockstep(t, ctx, a, 0, "wait", folderName, "--all")
	has(treePath(b, "old/4"), "a's old/4")
	if r := lockstep(t, ctx, b, 0, "status", "--ignored"); strings.Join(strings.Fields(r.Stdout), " ") != "IGNORED RULE "+folderName+":old/ only=/docs" {
		t.Errorf("status --ignored: %q", r.Stdout)
	}
	if r := lockstep(t, ctx, b, 0, "status"); !strings.Contains(r.Stdout, "this machine syncs only=/docs\n") {
		t.Errorf("status: %q", r.Stdout)
	}
	if r := lockstep(t, ctx, b, 0, "why", folderName+":huge/3"); !strings.Contains(r.Stdout, "excluded on this machine by only=/docs") {
		t.Errorf("why: %q", r.Stdout)
	}
	if r := lockstep(t, ctx, b, 0, "history", "cat", folderName+":huge/3@head"); r.Stdout != "a's huge/3" {
		t.Errorf("cat: %q", r.Stdout)
	}
	lockstep(t, ctx, b, 0, "rollback", folderName+":huge@initial")
	lockstep(t, ctx, b, 2, "folder", "set", folderName, "only=!/big")
	lockstep(t, ctx, b, 0, "folder", "pause", folderName)
	lockstep(t, ctx, b, 1, "folder", "set", folderName, "only=/big")
	lockstep(t, ctx, b, 0, "folder", "resume", folderName)

	d, err := c.Add(ctx, "c")
	must(t, err)
	must(t, os.MkdirAll(d.Tree, 0o755))
	writeFile(t, d, "old/4", []byte("a's old/4")) // outside the subset, so it must be left alone
	lockstep(t, ctx, d, 0, "folder", "add", d.Tree, "--name", folderName, "--only", "/docs,huge")
	lockstep(t, ctx, d, 0, "wait", folderName, "--all")
	has(treePath(d, "docs/y"), "b's y")
	has(treePath(d, "huge/3"), "a's huge/3")
	has(treePath(d, "old/4"), "a's old/4")
	has(treePath(d, "big/1"), "")

	for _, n := range c.Nodes[1:] {
		lockstep(t, ctx, n, 0, "folder", "set", folderName, "only=")
	}
	lockstep(t, ctx, b, 0, "wait", folderName, "--all")
	lockstep(t, ctx, a, 0, "wait", folderName, "--all")
	waitSynced(t, ctx, c, a)
	has(treePath(b, "old/4"), "a's newer")
	has(treePath(b, "old/5"), "")
	if open := conflicts(t, ctx, b); len(open) != 0 {
		t.Errorf("unexpected conflicts: %+v", open)
	}
}
