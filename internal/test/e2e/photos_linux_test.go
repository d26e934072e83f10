package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// Ransomware overwrites every file in place, on both machines. Each can still restore the originals alone.
func TestOverwriteEveryFileEverywhere(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	t.Run("copies", func(t *testing.T) { testOverwriteEverywhere(t, false) })
	t.Run("reflinks", func(t *testing.T) { testOverwriteEverywhere(t, true) })
}

func testOverwriteEverywhere(t *testing.T, reflinks bool) {
	disks := func(*harness.Options) {}
	if reflinks {
		disks = onXFS(t, "600M", "a", "b")
	}
	ctx := testContext(t, 5*time.Minute)
	c := startCluster(t, ctx, 2, disks)
	a := c.Nodes[0]
	const photo = 2 << 20
	sizes := []int{20_000, photo, photo, photo}
	for i, size := range sizes {
		moveIn(t, a, fmt.Sprint(i), map[string][]byte{"file": randomBytes(byte(i), size)})
	}
	lockstep(t, ctx, a, 0, "wait", folderName, "--all", "--copies", "2")
	lockstep(t, ctx, a, 0, "history", "tag", "before", folderName)
	waitSynced(t, ctx, c, a)
	before := snapshot(t, a)
	for _, n := range c.Nodes {
		packs := home.Dir(n.Home).PacksDir()
		atFirst := bytesBelow(packs)
		runGC(t, ctx, n)
		if packed := max(atFirst, bytesBelow(packs)); reflinks && packed >= photo {
			t.Errorf("%s has copied %d bytes", n.Name, packed)
		}
		lockstep(t, ctx, n, 0, "history", "verify")
	}
	for _, n := range c.Nodes { // Neither daemon gets a chance to rescue anything.
		must(t, n.Stop(ctx))
		for i, size := range sizes {
			writeAt(t, n, fmt.Sprint(i, "/file"), 0, randomBytes(byte(100+i), size))
		}
	}
	for _, n := range c.Nodes {
		must(t, n.Start(ctx))
		checkRestore(t, ctx, n, "before", before)
		must(t, n.Stop(ctx))
	}
	must(t, a.Start(ctx))
	lockstep(t, ctx, a, 0, "wait", folderName)
	runGC(t, ctx, a) // It moves the originals from the clones to the packs.
	checkRestore(t, ctx, a, "before", before)
	checkBackupIsComplete(t, ctx, a)
}

// A purge erases a clone at once on the machine that asks for it. Elsewhere, a checkpoint holds its content.
func TestPurgeOfAReflink(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	disks := onXFS(t, "600M", "a", "b")
	ctx := testContext(t, 5*time.Minute)
	c := startCluster(t, ctx, 2, disks)
	a, b := c.Nodes[0], c.Nodes[1]
	const size = 2 << 20
	moveIn(t, a, "secret", map[string][]byte{"file": randomBytes(1, size)})
	lockstep(t, ctx, a, 0, "wait", folderName, "--all", "--copies", "2")
	must(t, os.RemoveAll(treePath(a, "secret")))
	waitSynced(t, ctx, c, a)
	lockstep(t, ctx, a, 0, "history", "purge", folderName+":secret", "--yes")
	stored := func(n *harness.Node) int64 {
		return bytesBelow(home.Dir(n.Home).PacksDir(), home.Dir(n.Home).ClonesDir())
	}
	must(t, harness.Until(ctx, "the erasure", func() error {
		if left := stored(a); left > size/100 {
			return fmt.Errorf("%d bytes remain", left)
		}
		return nil
	}))
	lockstep(t, ctx, b, 0, "status", "--linearizable") // It has now applied the purge.
	space := decode[api.Space](t, lockstep(t, ctx, b, 0, "status", "--space", "--json").Stdout)
	if space.HeldBack == nil || space.HeldBack.Bytes < size*9/10 {
		t.Errorf("held back: %+v", space.HeldBack)
	}
	runGC(t, ctx, b)
	if held := stored(b); held < size {
		t.Errorf("the checkpoint holds only %d bytes", held)
	}
}

// The files stay when a machine stops syncing a folder, so a copy of their clones would double its size.
func TestRemovedFolderKeepsItsReflinks(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	disks := onXFS(t, "600M", "a")
	ctx := testContext(t, 5*time.Minute)
	a := startCluster(t, ctx, 1, disks).Nodes[0]
	photo := randomBytes(1, 2<<20)
	moveIn(t, a, "d", map[string][]byte{"photo": photo})
	lockstep(t, ctx, a, 0, "wait", folderName, "--copies", "1")
	lockstep(t, ctx, a, 0, "folder", "rm", folderName)
	runGC(t, ctx, a)
	if packed := bytesBelow(home.Dir(a.Home).PacksDir()); packed >= int64(len(photo)) {
		t.Errorf("%d bytes were copied", packed)
	}
	if cloned := bytesBelow(home.Dir(a.Home).ClonesDir()); cloned < int64(len(photo)) {
		t.Errorf("the clones have only %d bytes", cloned)
	}
}

func TestDeadReflinksAreNotCopied(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	disks := onXFS(t, "600M", "a")
	ctx := testContext(t, 5*time.Minute)
	c := startCluster(t, ctx, 2, disks, withoutCheckpoints)
	laptop, keeper := c.Nodes[0], c.Nodes[1]
	const size = 2 << 20
	moveIn(t, laptop, "d", map[string][]byte{"deleted": randomBytes(1, size), "current": randomBytes(2, size)})
	lockstep(t, ctx, laptop, 0, "wait", folderName, "--all", "--copies", "2")
	must(t, os.Remove(treePath(laptop, "d/deleted")))
	lockstep(t, ctx, laptop, 0, "wait", folderName, "--all", "--copies", "2")
	lockstep(t, ctx, keeper, 0, "folder", "set", folderName, "history=full")
	lockstep(t, ctx, keeper, 0, "folder", "set", folderName, "copies=1")
	waitKeepers(t, ctx, laptop, keeper.Name)
	lockstep(t, ctx, laptop, 0, "folder", "rm", folderName)
	if freed := runGC(t, ctx, laptop).Freed; freed >= size {
		t.Errorf("%d bytes went through the packs", freed)
	}
	if left := bytesBelow(home.Dir(laptop.Home).PacksDir(), home.Dir(laptop.Home).ClonesDir()); left >= size {
		t.Errorf("%d bytes remain", left)
	}
}

// moveIn makes a directory of complete files appear in n's folder at once.
func moveIn(t *testing.T, n *harness.Node, dir string, files map[string][]byte) {
	t.Helper()
	stage := n.Tree + "-new"
	must(t, os.Mkdir(stage, 0o755))
	for name, content := range files {
		must(t, os.WriteFile(filepath.Join(stage, name), content, 0o644))
	}
	must(t, os.Rename(stage, treePath(n, dir)))
}

// halfADiskOfPhotos fits on a smallDisk once, but not twice.
func halfADiskOfPhotos() map[string][]byte {
	photos := map[string][]byte{}
	for i := range 28 {
		photos[fmt.Sprint(i)] = randomBytes(byte(i), 2<<20)
	}
	return photos
}

func TestPhotosArriveOnASmallDisk(t *testing.T) {
	ctx, c := startOnSmallDisk(t, func(n *harness.Node) string { return filepath.Dir(n.Home) })
	laptop, nas := c.Nodes[0], c.Nodes[1]
	moveIn(t, nas, "photos", halfADiskOfPhotos())
	addFolder(t, ctx, nas)
	lockstep(t, ctx, nas, 0, "wait", folderName, "--copies", "1")
	addFolder(t, ctx, laptop)
	must(t, c.WaitEqual(ctx))
	waitReplication(t, ctx, nas, func(r api.Replication) bool {
		return r.CompleteCopies == 1 && strings.Contains(r.Summary, `"a" has no room`)
	})
	if packed := bytesBelow(home.Dir(laptop.Home).PacksDir()); packed > smallDisk/50 {
		t.Errorf("history takes %d bytes", packed)
	}
}

// A keeper has stored the first part of an import, and must not give that up because another machine adds more (G11).
// Its own user can, by following the advice.
func TestHistoryInTheWayOfFiles(t *testing.T) {
	ctx, c := startOnSmallDisk(t, func(n *harness.Node) string { return filepath.Dir(n.Home) })
	laptop, nas := c.Nodes[0], c.Nodes[1]
	must(t, c.Share(ctx, folderName))
	moveIn(t, nas, "first", map[string][]byte{"film": randomBytes(1, 26<<20)})
	lockstep(t, ctx, nas, 0, "wait", folderName, "--all", "--copies", "2")
	moveIn(t, nas, "second", map[string][]byte{"film": randomBytes(2, 62<<20)})
	lockstep(t, ctx, nas, 0, "wait", folderName, "--copies", "1")
	var status string
	must(t, harness.Until(ctx, "the disk to be full", func() error {
		status = lockstep(t, ctx, laptop, 0, "status").Stdout
		if !strings.Contains(status, "a disk is full") {
			return errors.New(status)
		}
		return nil
	}))
	status = lockstep(t, ctx, laptop, 0, "status", "--json").Stdout
	if !strings.Contains(status, "history_blocks_files") {
		t.Fatalf("status does not blame history: %s", status)
	}
	remedy := "folder set " + folderName + " history=thin copies=1"
	if advice := lockstep(t, ctx, laptop, 0, "status", "--space", "--json").Stdout; !strings.Contains(advice, remedy) {
		t.Fatalf("no remedy in %s", advice)
	}
	lockstep(t, ctx, laptop, 0, strings.Fields(remedy)...)
	waitKeepers(t, ctx, laptop, nas.Name)
	lockstep(t, ctx, laptop, 0, "history", "gc", "--now", "--yes")
	must(t, c.WaitEqual(ctx))
}

// The cache is far from its limit, and the disk from its reserve, but a large file needs the room.
func TestCacheMakesWayForFiles(t *testing.T) {
	ctx, c := startOnSmallDisk(t, func(n *harness.Node) string { return filepath.Dir(n.Home) })
	laptop, nas := c.Nodes[0], c.Nodes[1]
	addFolder(t, ctx, nas)
	lockstep(t, ctx, nas, 0, "folder", "set", folderName, "history=full", "copies=1")
	waitKeepers(t, ctx, nas, nas.Name)
	addFolder(t, ctx, laptop)
	const cached = 26 << 20
	moveIn(t, laptop, "first", map[string][]byte{"film": randomBytes(1, cached)})
	lockstep(t, ctx, laptop, 0, "wait", folderName, "--all", "--copies", "1")
	if packed := bytesBelow(home.Dir(laptop.Home).PacksDir()); packed < cached {
		t.Fatalf("only %d bytes are cached", packed)
	}
	moveIn(t, nas, "second", map[string][]byte{"film": randomBytes(2, 62<<20)})
	must(t, harness.Until(ctx, "the film to arrive", func() error {
		writeFile(t, nas, "note", []byte(time.Now().String())) // Without commits, the cache is rarely examined.
		lockstep(t, ctx, nas, 0, "wait", folderName)
		_, err := os.Stat(treePath(laptop, "second/film"))
		return err
	}))
	must(t, c.WaitEqual(ctx))
}

// A keeper that learns of an import and of a later save at once refuses only the import.
func TestSaveAfterARefusedImport(t *testing.T) {
	ctx, c := startOnSmallDisk(t, func(n *harness.Node) string { return filepath.Dir(n.Home) })
	laptop, nas := c.Nodes[0], c.Nodes[1]
	moveIn(t, nas, "photos", halfADiskOfPhotos())
	addFolder(t, ctx, nas)
	lockstep(t, ctx, nas, 0, "wait", folderName, "--copies", "1")
	time.Sleep(chunks.ImportPause + time.Second)
	const size = 500_000
	moveIn(t, nas, "later", map[string][]byte{"document": randomBytes(100, size)})
	lockstep(t, ctx, nas, 0, "wait", folderName)
	must(t, os.RemoveAll(treePath(nas, "later"))) // Now only a keeper has a reason to fetch it.
	lockstep(t, ctx, nas, 0, "wait", folderName)
	addFolder(t, ctx, laptop)
	must(t, c.WaitEqual(ctx))
	must(t, harness.Until(ctx, "only the document to be stored", func() error {
		if packed := bytesBelow(home.Dir(laptop.Home).PacksDir()); packed < size || packed > smallDisk/50 {
			return fmt.Errorf("history takes %d bytes", packed)
		}
		return nil
	}))
}

// An import that nobody stores is reported and not acknowledged. It does not hold up later saves, and is
// stored once there is room.
func TestImportThatNobodyStores(t *testing.T) {
	ctx, c := startOnSmallDisk(t, func(n *harness.Node) string { return filepath.Dir(n.Home) })
	a := c.Nodes[0]
	moveIn(t, a, "photos", halfADiskOfPhotos())
	lockstep(t, ctx, a, 0, "folder", "add", a.Tree, "--name", folderName)
	waitReplication(t, ctx, a, func(r api.Replication) bool { return strings.Contains(r.Summary, "28 versions") })
	for _, args := range [][]string{{"wait", folderName}, {"history", "tag", "import", folderName}} {
		if r := lockstep(t, ctx, a, 1, args...); !strings.Contains(r.Stderr, "no room") {
			t.Errorf("%s says %q", args, r.Stderr)
		}
	}
	if r := lockstep(t, ctx, a, 5, "status", "--check"); !strings.Contains(r.Stdout+r.Stderr, "photos/") {
		t.Errorf("status does not say what is unprotected: %s%s", r.Stdout, r.Stderr)
	}
	if packed := bytesBelow(home.Dir(a.Home).PacksDir()); packed > smallDisk/50 {
		t.Errorf("history takes %d bytes", packed)
	}
	for _, text := range []string{"first", "second"} {
		writeFile(t, a, "note", []byte(text))
		lockstep(t, ctx, a, 1, "wait", folderName)
	}
	first := fmt.Sprintf("%s:note@%d", folderName, versions(t, ctx, a, "note")[1].Revision)
	if got := lockstep(t, ctx, a, 0, "history", "cat", first).Stdout; got != "first" {
		t.Errorf("a later save reads %q", got)
	}

	mustRun(t, "mount", "-o", fmt.Sprint("remount,size=", 4*smallDisk), filepath.Dir(a.Home))
	lockstep(t, ctx, a, 0, "wait", folderName, "--copies", "1")
	waitUnprotected(t, ctx, a, false)
}

// A machine that is not a keeper can undo its own mistakes while it is alone, even after an eviction.
func TestUndoWithoutKeepers(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 5*time.Minute)
	c := startCluster(t, ctx, 2, withoutCheckpoints)
	keeper, laptop := c.Nodes[0], c.Nodes[1]
	lockstep(t, ctx, keeper, 0, "folder", "set", folderName, "history=full")
	lockstep(t, ctx, keeper, 0, "folder", "set", folderName, "copies=1")
	waitKeepers(t, ctx, laptop, keeper.Name)
	const small, large = 200_000, 2 << 20
	moveIn(t, keeper, "d", map[string][]byte{"photo": randomBytes(1, large), "edited": []byte("draft")})
	waitSynced(t, ctx, c, keeper)
	documents := map[string][]byte{"d/small": randomBytes(2, small), "d/edited": randomBytes(3, large)}
	for name, content := range documents {
		writeFile(t, keeper, name, content)
	}
	lockstep(t, ctx, keeper, 0, "wait", folderName, "--all", "--copies", "1")
	must(t, harness.Until(ctx, "the documents to be stored", func() error {
		if bytesBelow(home.Dir(laptop.Home).PacksDir()) < small+large {
			return errors.New("the packs are too small")
		}
		return nil
	}))
	if needed := runGC(t, ctx, laptop).Needed; needed >= 2*large {
		t.Errorf("the laptop stores %d bytes, which includes the photo", needed)
	}
	must(t, errors.Join(keeper.Stop(ctx), laptop.Stop(ctx), laptop.Start(ctx)))
	for name, content := range documents {
		writeFile(t, laptop, name, []byte("oops"))
		lockstep(t, ctx, laptop, 0, "undo", folderName+":"+name)
		got, err := os.ReadFile(treePath(laptop, name))
		if err != nil || !bytes.Equal(got, content) {
			t.Errorf("%s has %d bytes after undo: %v", name, len(got), err)
		}
	}
	writeFile(t, laptop, "d/photo", []byte("oops"))
	checkFails(t, ctx, laptop, 1, []string{`history is stored on "a"`}, "undo", folderName+":d/photo")
}

// A copy for undo needs room only for itself, not for the whole cache.
func TestUndoCopiesOnASmallDisk(t *testing.T) {
	ctx, c := startOnSmallDisk(t, func(n *harness.Node) string { return filepath.Dir(n.Home) })
	laptop, keeper := c.Nodes[0], c.Nodes[1]
	mustRun(t, "mount", "-o", fmt.Sprint("remount,size=", 2*smallDisk), filepath.Dir(laptop.Home))
	must(t, c.Share(ctx, folderName))
	lockstep(t, ctx, keeper, 0, "folder", "set", folderName, "history=full")
	lockstep(t, ctx, keeper, 0, "folder", "set", folderName, "copies=1")
	waitKeepers(t, ctx, laptop, keeper.Name)
	const size = 200_000
	moveIn(t, keeper, "d", map[string][]byte{"letter": randomBytes(1, size)})
	lockstep(t, ctx, keeper, 0, "wait", folderName, "--all", "--copies", "1")
	must(t, harness.Until(ctx, "the letter to be stored", func() error {
		if bytesBelow(home.Dir(laptop.Home).PacksDir()) < size {
			return errors.New("the packs are too small")
		}
		return nil
	}))
}
