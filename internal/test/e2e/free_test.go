package e2e

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

const videoSize = 1 << 20

// startWithVideos returns a cluster in which two nodes hold two versions of videos/film, and a few other files.
func startWithVideos(t *testing.T, ctx context.Context, nodes int) *harness.Cluster {
	c := startCluster(t, ctx, nodes)
	a := c.Nodes[0]
	writeFile(t, a, ".lockstepignore", []byte("*.private\n"))
	writeFile(t, a, "note", []byte("note"))
	writeFile(t, a, "videos/2026/clip", []byte("clip"))
	for seed := range byte(2) {
		writeFile(t, a, "videos/film", randomBytes(seed, videoSize))
		lockstep(t, ctx, a, 0, "wait", "--all", "--copies", "2")
	}
	return c
}

func checkOnDisk(t *testing.T, n *harness.Node, want bool, paths ...string) {
	t.Helper()
	for _, p := range paths {
		if _, err := os.Lstat(treePath(n, p)); (err == nil) != want {
			t.Errorf("%s on %s: got %v, want it to exist: %v", p, n.Name, err, want)
		}
	}
}

func TestFreeAndKeep(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startWithVideos(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	videos := folderName + ":videos"
	checkFails(t, ctx, b, 1, []string{"1 of 2 copies", "--yes"}, "folder", "free", videos)
	checkFails(t, ctx, b, 1, []string{"no synced file"}, "folder", "free", folderName+":Videos", "--yes")
	checkOnDisk(t, b, true, "videos/film")

	writeFile(t, b, "videos/new", []byte("not sent yet"))
	writeFile(t, b, "videos/key.private", []byte("ignored"))
	res := decode[api.FolderFreeResult](t, lockstep(t, ctx, b, 0, "folder", "free", videos, "--yes", "--json").Stdout)
	if res.Files != 3 || res.StayedCount != 1 || res.HistoryBytes < 2*videoSize*9/10 {
		t.Errorf("got %+v, want three files and both versions freed, and one file left", res)
	}
	checkOnDisk(t, b, false, "videos/film", "videos/new", "videos/2026")
	checkOnDisk(t, b, true, "note", "videos/key.private")
	lockstep(t, ctx, b, 0, "wait", "--all")
	checkOnDisk(t, a, true, "videos/film", "videos/new", "videos/2026/clip")
	if out := lockstep(t, ctx, b, 0, "status").Stdout; !strings.Contains(out, "copies=1") {
		t.Errorf("status does not say how to accept one copy:\n%s", out)
	}
	checkFails(t, ctx, a, 1, []string{"no other machine", "history=full"}, "folder", "free", videos, "--yes")

	lockstep(t, ctx, b, 0, "folder", "keep", treePath(b, "videos/2026"))
	lockstep(t, ctx, b, 0, "wait")
	checkOnDisk(t, b, true, "videos/2026/clip")
	checkOnDisk(t, b, false, "videos/film")
	lockstep(t, ctx, b, 0, "folder", "keep", videos)
	lockstep(t, ctx, b, 0, "wait", "--all", "--copies", "2")
	checkOnDisk(t, b, true, "videos/film", "videos/new")
	checkOnDisk(t, a, false, "videos/key.private")

	set := decode[api.FolderSettings](t, lockstep(t, ctx, b, 0, "folder", "set", folderName, "only=/note,/Videos", "--json").Stdout)
	if !slices.Equal(set.Unmatched, []string{"/Videos"}) {
		t.Errorf("unmatched patterns: got %q", set.Unmatched)
	}
}

func TestUpJoinWithOnly(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 1)
	a := c.Nodes[0]
	writeFile(t, a, "letters/bank", []byte("letter"))
	writeFile(t, a, "videos/film", []byte("film"))
	lockstep(t, ctx, a, 0, "wait")
	b, err := c.Add(ctx, "b")
	must(t, err)
	token := decode[api.Invite](t, lockstep(t, ctx, a, 0, "invite", "--json").Stdout).Token
	out := lockstep(t, ctx, b, 0, "up", "--join", token, "--name", folderName, "--only", "/letters,/Typo", b.Tree).Stdout
	if !strings.Contains(out, "/Typo matches nothing") {
		t.Errorf("no warning in:\n%s", out)
	}
	lockstep(t, ctx, b, 0, "wait")
	checkOnDisk(t, b, true, "letters/bank")
	checkOnDisk(t, b, false, "videos")
}

func TestFreeNeedsAnotherMachine(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startWithVideos(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	must(t, b.Kill())
	checkFails(t, ctx, a, 1, []string{"nothing was removed"}, "folder", "free", folderName+":videos", "--yes")
	checkOnDisk(t, a, true, "videos/film")
	status, err := a.Folder(ctx, folderName)
	must(t, err)
	if status.Only != "" {
		t.Errorf("the selection has changed to %q", status.Only)
	}
}

func TestFreeOnBothMachinesAtOnce(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startWithVideos(t, ctx, 2)
	var commands sync.WaitGroup
	for _, n := range c.Nodes {
		commands.Go(func() {
			res, err := n.Run(ctx, "folder", "free", folderName+":videos", "--yes")
			t.Logf("%s: %s%s %v", n.Name, res.Stdout, res.Stderr, err)
		})
	}
	commands.Wait()
	hasFilm := func(n *harness.Node) bool {
		_, err := os.Stat(treePath(n, "videos/film"))
		return err == nil
	}
	if !slices.ContainsFunc(c.Nodes, hasFilm) {
		t.Error("both machines have freed the directory")
	}
	checkVersions(t, ctx, c.Nodes[0], "videos/film", string(randomBytes(1, videoSize)), string(randomBytes(0, videoSize)))
}

func TestFreeLeavesConflicts(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startWithVideos(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	must(t, b.Stop(ctx))
	writeFile(t, b, "videos/2026/clip", []byte("mine"))
	writeFile(t, a, "videos/2026/clip", []byte("theirs"))
	lockstep(t, ctx, a, 0, "wait")
	must(t, b.Start(ctx))
	lockstep(t, ctx, b, 0, "wait", "--all", "--copies", "2")
	res := decode[api.FolderFreeResult](t, lockstep(t, ctx, b, 0, "folder", "free", folderName+":videos", "--yes", "--json").Stdout)
	if len(res.Stayed) != 2 {
		t.Fatalf("got %+v, want both sides of the conflict to stay", res.Stayed)
	}
	checkOnDisk(t, b, true, res.Stayed[0].Path, res.Stayed[1].Path)
	checkOnDisk(t, b, false, "videos/film")
}

// A keeper's successor is off, so it cannot resign in the usual way.
func TestFreeWithSuccessorOffline(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startWithVideos(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	third, err := c.Add(ctx, "c")
	must(t, err)
	addFolder(t, ctx, third)
	lockstep(t, ctx, a, 0, "wait", "--all")
	must(t, third.Stop(ctx))
	res := decode[api.FolderFreeResult](t, lockstep(t, ctx, b, 0, "folder", "free", folderName+":videos", "--yes", "--json").Stdout)
	if res.HistoryBytes < 2*videoSize*9/10 {
		t.Errorf("got %+v, want both versions freed", res)
	}
}

func TestFreeAgainAfterCrash(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startWithVideos(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	must(t, b.Stop(ctx))
	must(t, b.Start(ctx, "LOCKSTEP_FAILPOINTS=vacate/checked=kill"))
	lockstep(t, ctx, b, 0, "wait", "--all", "--copies", "2")
	if res, _ := b.Run(ctx, "folder", "free", folderName+":videos", "--yes"); res.Code == 0 {
		t.Fatal("the daemon did not crash")
	}
	_ = b.Kill() // It has exited already.
	must(t, b.Start(ctx))
	lockstep(t, ctx, b, 0, "wait", "--all")
	res := decode[api.FolderFreeResult](t, lockstep(t, ctx, b, 0, "folder", "free", folderName+":videos", "--yes", "--json").Stdout)
	if res.HistoryBytes < 2*videoSize*9/10 {
		t.Errorf("got %+v, want both versions freed", res)
	}
	lockstep(t, ctx, b, 0, "wait", "--all")
	checkOnDisk(t, b, false, "videos")
	checkOnDisk(t, a, true, "videos/film", "videos/2026/clip")
}

func TestWorkInFreedDirectoryIsNotInSync(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startWithVideos(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	awaitInSync := func(want bool) {
		t.Helper()
		for _, n := range []*harness.Node{a, b} {
			must(t, harness.Until(ctx, "the state on "+n.Name, func() error {
				f, err := n.Folder(ctx, folderName)
				if err != nil {
					return err
				}
				isOutOfSync := f.Reasons[0].Is(reason.OutOfSync)
				if f.InSync != want || isOutOfSync == want {
					return errors.New(f.Summary)
				}
				return nil
			}))
		}
	}
	lockstep(t, ctx, b, 0, "folder", "free", folderName+":videos", "--yes")
	lockstep(t, ctx, b, 0, "wait", "--all")
	lockstep(t, ctx, b, 0, "status", "--check")

	writeFile(t, b, "videos/script", []byte("work"))
	advice := "lockstep folder keep " + folderName + ":videos`"
	checkFails(t, ctx, b, 1, []string{advice}, "wait")
	checkFails(t, ctx, b, 1, []string{advice}, "wait", "--peers")
	awaitInSync(false)
	for _, n := range c.Nodes {
		res := lockstep(t, ctx, n, 5, "status", "--check")
		t.Log(res.Stdout, res.Stderr)
	}

	// The other machine sees the remedy without a command on this one.
	must(t, os.Rename(treePath(b, "videos/script"), treePath(b, "script")))
	awaitInSync(true)
	lockstep(t, ctx, b, 0, "wait", "--all")
	lockstep(t, ctx, b, 0, "status", "--check")
}

func TestFreeLeavesLocallyIgnoredFiles(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	b := startWithVideos(t, ctx, 2).Nodes[1]
	videos := folderName + ":videos"
	lockstep(t, ctx, b, 0, "folder", "pause", folderName)
	writeFile(t, b, ignore.LocalFile, []byte("clip\n"))
	lockstep(t, ctx, b, 0, "folder", "resume", folderName)
	lockstep(t, ctx, b, 0, "wait", "--all", "--copies", "2")
	lockstep(t, ctx, b, 0, "folder", "free", videos, "--yes")
	checkOnDisk(t, b, true, "note", "videos/2026/clip")
	checkOnDisk(t, b, false, "videos/film")
	res := decode[api.FolderKeepResult](t, lockstep(t, ctx, b, 0, "folder", "keep", videos, "--json").Stdout)
	if res.Files != 1 || res.Ignored != 1 || res.Only != "*" {
		t.Errorf("got %+v, want one file back and one ignored", res)
	}
}
