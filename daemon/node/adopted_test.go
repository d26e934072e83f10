package node

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

func (f *accessFixture) setFolder(key, value string) {
	f.t.Helper()
	_, err := api.OpFolderSet.Call(f.ctx, f.n.api(), api.FolderSetRequest{Name: "docs", Set: map[string]string{key: value}})
	f.must(err)
}

func (f *accessFixture) pauseFolder(paused bool) {
	f.t.Helper()
	_, err := api.OpFolderPause.Call(f.ctx, f.n.api(), api.FolderPauseRequest{Name: "docs", Paused: paused})
	f.must(err)
}

// readd removes the folder from the machine, calls meanwhile, and joins the folder again.
func (f *accessFixture) readd(meanwhile func()) {
	f.t.Helper()
	_, err := api.OpFolderRemove.Call(f.ctx, f.n.api(), api.FolderRemoveRequest{Name: "docs"})
	f.must(err)
	meanwhile()
	_, err = api.OpFolderAdd.Call(f.ctx, f.n.api(), api.FolderAddRequest{Path: api.RawPath(f.root), Name: "docs"})
	f.must(err)
}

// swapIn replaces pub/sub with a directory that has one file.
func (f *accessFixture) swapIn(name, text string) {
	f.t.Helper()
	shared := filepath.Join(f.root, "pub", "sub")
	f.must(os.Rename(shared, filepath.Join(f.t.TempDir(), "archive")))
	f.must(os.Mkdir(shared, 0o755))
	f.must(os.WriteFile(filepath.Join(shared, name), []byte(text), 0o644))
}

// unwatched lists the ways in which a directory gets its record without a comparison by the planner.
// Each calls change while the machine cannot send it.
var unwatched = map[string]func(f *accessFixture, change func()){
	"added again": (*accessFixture).readd,
	"only widened": func(f *accessFixture, change func()) {
		f.setFolder("only", "/secret")
		f.settle()
		change()
		f.setFolder("only", "")
	},
	"joined with the directory but not its files, then widened": func(f *accessFixture, change func()) {
		_, err := api.OpFolderRemove.Call(f.ctx, f.n.api(), api.FolderRemoveRequest{Name: "docs"})
		f.must(err)
		change()
		_, err = api.OpFolderAdd.Call(f.ctx, f.n.api(), api.FolderAddRequest{Path: api.RawPath(f.root), Name: "docs", Only: "secret"})
		f.must(err)
		_, _ = f.n.waiter.Wait(f.ctx, api.WaitRequest{}) // It may report the excluded files.
		f.setFolder("only", "")
	},
	"receive only": func(f *accessFixture, change func()) {
		f.setFolder("mode", "receive")
		change()
		_, _ = f.n.waiter.Wait(f.ctx, api.WaitRequest{}) // It may report the local changes.
		f.setFolder("mode", "both")
	},
	"index lost": func(f *accessFixture, change func()) {
		f.pauseFolder(true)
		change()
		b := f.n.local.NewBatch()
		b.DropFolder(f.docs())
		b.SetFolder(local.Folder{ID: f.docs(), Root: f.root, NeedsReindex: true})
		f.must(b.Commit(true))
		f.pauseFolder(false)
	},
	"moved by a copy that loses times": func(f *accessFixture, change func()) {
		f.pauseFolder(true)
		to := f.root + "-new"
		if err := exec.Command("cp", "-R", f.root, to).Run(); err != nil {
			f.t.Skip("cannot copy:", err)
		}
		f.must(os.Rename(f.root, f.root+"-old")) // Deleting it would race with the last writes of the paused folder.
		f.root = to
		change()
		_, err := api.OpFolderMove.Call(f.ctx, f.n.api(), api.FolderMoveRequest{Name: "docs", Path: api.RawPath(to)})
		f.must(err)
		f.pauseFolder(false)
	},
}

func TestDirectoryReplacedUnwatchedSuspendsItsShares(t *testing.T) {
	for how, around := range unwatched {
		for _, file := range []string{"pay", "b"} {
			t.Run(how+"/"+file, func(t *testing.T) {
				f := newAccessFixture(t)
				anna := f.login(api.ShareAddRequest{Name: "anna", Path: "pub/sub"})
				other := f.login(api.ShareAddRequest{Name: "other", Path: "pub-private"})
				around(f, func() { f.swapIn(file, "the wages") }) // It has the size of the old b.
				f.settle()
				f.wantSuspended(anna)
				f.wantText(other, "c", "pub-private/c")
			})
		}
	}
}

// Until the folder's ignore file has arrived, no new file syncs. That must not pass for "nothing is new".
func TestDirectoryThatJoinsWithoutTheIgnoreFileSuspendsItsShares(t *testing.T) {
	f := newAccessFixture(t)
	f.must(os.WriteFile(filepath.Join(f.root, "pub", "sub", ignore.Name), []byte("*.bak\n"), 0o644))
	f.settle()
	anna := f.login(api.ShareAddRequest{Name: "anna", Path: "pub/sub"})
	f.readd(func() { f.swapIn("pay", "the wages") })
	f.settle()
	f.wantSuspended(anna)
}

func TestMoveThatSelectsAnotherDirectorySuspendsItsShares(t *testing.T) {
	f := newAccessFixture(t)
	anna := f.login(api.ShareAddRequest{Name: "anna", Path: "pub/sub"})
	_, err := api.OpFolderRemove.Call(f.ctx, f.n.api(), api.FolderRemoveRequest{Name: "docs"})
	f.must(err)
	f.swapIn("pay", "the wages")
	_, err = api.OpFolderAdd.Call(f.ctx, f.n.api(), api.FolderAddRequest{
		Path: api.RawPath(f.root), Name: "docs", Only: "/pub-private,*.jpg",
	})
	f.must(err)
	_, _ = f.n.waiter.Wait(f.ctx, api.WaitRequest{}) // It may report the excluded files.
	f.must(os.Rename(filepath.Join(f.root, "pub", "sub"), filepath.Join(f.root, "pub-private", "sub")))
	_, _ = f.n.waiter.Wait(f.ctx, api.WaitRequest{})
	f.wantSuspended(anna)
}

func TestWideningKeepsTheSharesOfOtherDirectories(t *testing.T) {
	f := newAccessFixture(t)
	anna := f.login(api.ShareAddRequest{Name: "anna", Path: "pub/sub"})
	f.setFolder("only", "*,!/pub-private")
	_, _ = f.n.waiter.Wait(f.ctx, api.WaitRequest{}) // It may report the excluded files.
	f.pauseFolder(true)
	f.must(os.WriteFile(filepath.Join(f.root, "pub", "sub", "later"), nil, 0o644))
	f.setFolder("only", "")
	f.pauseFolder(false)
	f.settle()
	f.wantPaths(anna, "b, later")
}

func TestUnchangedDirectoryKeepsItsShares(t *testing.T) {
	for how, around := range unwatched {
		t.Run(how, func(t *testing.T) {
			f := newAccessFixture(t)
			anna := f.login(api.ShareAddRequest{Name: "anna", Path: "pub/sub"})
			before := f.lastCommit().Revision
			around(f, func() {})
			f.settle()
			if after := f.lastCommit().Revision; after != before {
				t.Errorf("the revision went from %d to %d", before, after)
			}
			f.save(filepath.Join(f.root, "pub", "sub"), "later")
			f.wantPaths(anna, "b, later")
		})
	}
}

func TestJoiningWithOlderFilesKeepsShares(t *testing.T) {
	f := newAccessFixture(t)
	anna := f.login(api.ShareAddRequest{Name: "anna", Path: "pub/sub"})
	shared := filepath.Join(f.root, "pub", "sub")
	f.save(shared, "b")
	f.save(shared, "later")
	before := f.lastCommit().Revision
	f.readd(func() {
		f.swapIn("b", "pub/sub/b")
		f.must(os.Chtimes(filepath.Join(shared, "b"), time.Time{}, time.Unix(1e9, 0)))
	})
	f.settle()
	f.wantText(anna, "b", "content of b")
	if after := f.lastCommit().Revision; after != before {
		t.Errorf("the revision went from %d to %d", before, after)
	}
}
