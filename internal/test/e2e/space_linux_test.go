package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

const smallDisk = 128 << 20

// startOnSmallDisk starts two nodes. The first has dir on a disk of smallDisk bytes.
func startOnSmallDisk(t *testing.T, dir func(*harness.Node) string) (context.Context, *harness.Cluster) {
	testutil.SkipUnlessExtended(t)
	requireRoot(t)
	t.Parallel()
	ctx, c := testContext(t, 5*time.Minute), newCluster(t)
	a, err := c.NewNode("a")
	must(t, err)
	must(t, os.MkdirAll(dir(a), 0o700))
	must(t, syscall.Mount("tmpfs", dir(a), "tmpfs", 0, fmt.Sprint("mode=0700,size=", smallDisk)))
	t.Cleanup(func() { syscall.Unmount(dir(a), syscall.MNT_DETACH) })
	must(t, errors.Join(os.MkdirAll(a.Tree, 0o755), a.Init(ctx, "init"), a.Start(ctx)))
	_, err = c.Add(ctx, "b")
	must(t, err)
	return ctx, c
}

func freeBytes(t *testing.T, dir string) int64 {
	var st syscall.Statfs_t
	must(t, syscall.Statfs(dir, &st))
	return int64(st.Bavail) * int64(st.Bsize)
}

// A folder that is larger than the home's disk syncs, and its node is a keeper for as long as the
// packs on the folder's disk are there.
func TestSmallSystemDisk(t *testing.T) {
	ctx, c := startOnSmallDisk(t, func(n *harness.Node) string { return n.Home })
	a, b := c.Nodes[0], c.Nodes[1]
	data := newDisk(t, c, "data", "500M")
	data.mount(a.Tree)
	for i := range 45 {
		writeFile(t, a, fmt.Sprint("photos/", i), randomBytes(byte(i), 3<<20))
	}
	must(t, c.Share(ctx, folderName))
	twoCopies := func() { lockstep(t, ctx, a, 0, "wait", folderName, "--copies", "2", "--timeout", "2m") }
	waitSynced(t, ctx, c, a)
	twoCopies()
	lockstep(t, ctx, a, 0, "history", "tag", "first", folderName)
	first := snapshot(t, a)

	must(t, harness.Until(ctx, "the disk to be idle", func() error { return syscall.Unmount(a.Tree, 0) }))
	waitStorageNotice(t, ctx, a, "is not available")
	waitReplication(t, ctx, b, func(r api.Replication) bool { return r.CompleteCopies == 1 })
	must(t, errors.Join(a.Kill(), a.Start(ctx)))
	data.mount(a.Tree)
	twoCopies()

	must(t, os.RemoveAll(treePath(a, string(chunks.FolderPacks))))
	for i := range 45 {
		writeFile(t, a, fmt.Sprint("photos/", i), []byte("overwritten"))
	}
	twoCopies()

	// The packs do not fit in the home directory, so they wait for the folder to be added again.
	lockstep(t, ctx, a, 0, "folder", "rm", folderName)
	waitStorageNotice(t, ctx, a, "was left in")
	addFolder(t, ctx, a)
	twoCopies()
	must(t, b.Stop(ctx))
	checkRestore(t, ctx, a, "first", first)
	if free := freeBytes(t, a.Home); free < smallDisk/5 {
		t.Errorf("only %d bytes of the system disk are free", free)
	}
}

// The archive of a machine that has left can read the history that was in the folder.
func TestLeaveWithPacksInFolder(t *testing.T) {
	for name, homeHasRoom := range map[string]bool{"moved": true, "left behind": false} {
		t.Run(name, func(t *testing.T) {
			ctx, c := startOnSmallDisk(t, func(n *harness.Node) string { return n.Home })
			a, b := c.Nodes[0], c.Nodes[1]
			fill := filepath.Join(a.Home, "fill")
			must(t, writeRandom(fill, zeros{}, freeBytes(t, a.Home)-smallDisk/5-12<<20))
			must(t, c.Share(ctx, folderName))
			old := randomBytes(1, 16<<20)
			for _, content := range [][]byte{old, []byte("new")} {
				writeFile(t, a, "photo", content)
				lockstep(t, ctx, a, 0, "wait", folderName, "--copies", "2", "--timeout", "2m")
			}
			packs := treePath(a, string(chunks.FolderPacks))
			if found, _ := os.ReadDir(packs); len(found) == 0 {
				t.Fatal("the history is not in the folder")
			}
			if homeHasRoom {
				must(t, os.Remove(fill))
			}
			out := lockstep(t, ctx, a, 0, "machine", "leave", "--yes", "--force").Stdout
			if strings.Contains(out, "could not be archived") == homeHasRoom {
				t.Errorf("leave printed %q", out)
			}
			must(t, b.Stop(ctx))
			if homeHasRoom {
				must(t, os.RemoveAll(packs))
			}
			archives, _ := filepath.Glob(filepath.Join(a.Home, "previous-left-*"))
			if len(archives) != 1 {
				t.Fatalf("the archives are %q, want one", archives)
			}
			lockstep(t, ctx, a, 0, "--home", archives[0], "up", "--detach")
			defer lockstep(t, ctx, a, 0, "--home", archives[0], "stop")
			if got := lockstep(t, ctx, a, 0, "--home", archives[0], "history", "cat", folderName+":photo@1").Stdout; got != string(old) {
				t.Error("the first version has changed")
			}
		})
	}
}

// A keeper whose packs are restored with the folder stops counting as a copy until it has them again.
func TestPacksRestoredWithFolder(t *testing.T) {
	ctx, c := startOnSmallDisk(t, func(n *harness.Node) string { return n.Home })
	a, b := c.Nodes[0], c.Nodes[1]
	twoCopies := func() { lockstep(t, ctx, a, 0, "wait", folderName, "--copies", "2", "--timeout", "2m") }
	fill := filepath.Join(a.Home, "fill")
	must(t, writeRandom(fill, zeros{}, freeBytes(t, a.Home)-smallDisk/5-12<<20))
	must(t, c.Share(ctx, folderName))
	writeFile(t, a, "photo", randomBytes(1, 1<<20))
	twoCopies()
	if packs, _ := os.ReadDir(treePath(a, string(chunks.FolderPacks))); len(packs) == 0 {
		t.Fatal("the history is not in the folder")
	}
	restore := saveDirs(t, ctx, a, a.Tree)
	writeFile(t, a, "photo", randomBytes(2, 1<<20))
	twoCopies()
	lockstep(t, ctx, a, 0, "history", "tag", "second", folderName)
	second := snapshot(t, a)
	writeFile(t, a, "photo", randomBytes(3, 1<<20))
	twoCopies()

	restore()
	must(t, a.Start(ctx))
	waitReplication(t, ctx, b, func(r api.Replication) bool { return r.CompleteCopies == 1 })
	lockstep(t, ctx, a, 0, "folder", "revert", folderName)
	twoCopies()
	must(t, b.Stop(ctx))
	checkRestore(t, ctx, a, "second", second)
}

// At the reserve, local changes are still committed, and incoming files wait. Everything catches up
// by itself once there is space.
func TestSyncAtTheReserve(t *testing.T) {
	ctx, c := startOnSmallDisk(t, func(n *harness.Node) string { return filepath.Dir(n.Home) })
	a, b := c.Nodes[0], c.Nodes[1]
	must(t, c.Share(ctx, folderName))
	fill := filepath.Join(filepath.Dir(a.Home), "fill")
	must(t, writeRandom(fill, zeros{}, freeBytes(t, a.Home)-smallDisk/5-4<<20))
	waitStorageNotice(t, ctx, a, "no room for the history")
	first := randomBytes(1, 1<<20)
	writeFile(t, a, "replaced", first)
	writeFile(t, a, "kept", randomBytes(2, 1<<20))
	waitSynced(t, ctx, c, a)
	waitUnprotected(t, ctx, a, true)

	writeFile(t, b, "replaced", []byte("small enough"))
	waitSynced(t, ctx, c, b)
	writeFile(t, b, "large", randomBytes(3, 8<<20))
	must(t, harness.Until(ctx, "the large file to be refused", func() error {
		f, err := a.Folder(ctx, folderName)
		if err == nil && (len(f.Blocked) != 1 || !strings.Contains(f.Blocked[0].Reason, "free_space_reserve")) {
			err = fmt.Errorf("blocked: %+v", f.Blocked)
		}
		return err
	}))
	if free := freeBytes(t, a.Home); free < smallDisk/5 {
		t.Errorf("only %d bytes are free", free)
	}

	must(t, os.Remove(fill))
	must(t, c.WaitEqual(ctx))
	waitUnprotected(t, ctx, a, false)
	must(t, b.Stop(ctx))
	old := fmt.Sprintf("%s:replaced@%d", folderName, versions(t, ctx, a, "replaced")[1].Revision)
	if lockstep(t, ctx, a, 0, "history", "cat", old).Stdout != string(first) {
		t.Error("the replaced version has wrong content")
	}
}
