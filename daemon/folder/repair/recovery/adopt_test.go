package recovery_test

import (
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/recovery"
)

// The folder now points to a copy that is incomplete and partly out of date.
func TestMovedRootCommitsOnlyRealEdits(t *testing.T) {
	withFolder(t, "same=1 stale=2 edited=3 missing=4 d/missing=5", func(t *testing.T, f *folder) {
		f.Given("write stale=newer")
		f.Stop()
		f.Disk = f.NewDisk()
		f.Edit(strings.Repeat("write tmp=; rm tmp;", 100)) // The copy must not reuse the old inode numbers.
		f.Edit("write same=1 stale=2 edited=mine created=mine")
		f.setMapping(local.Folder{Moved: true})
		f.Must(recovery.AdoptMovedRoot(t.Context(), f.Workspace))
		f.start("first boot")
		f.Expect("create created=mine, edit edited=mine")
		f.checkRestored("created=mine d/ d/missing=5 edited=mine missing=4 same=1 stale=newer")

		// From now on, a missing file is a deletion again.
		f.Stop()
		f.Edit("rm same")
		f.Must(recovery.AdoptMovedRoot(t.Context(), f.Workspace))
		f.start("first boot")
		f.Expect("delete same")
	})
}

func TestSymlinkIsNotDeletedByFilesystemThatCannotStoreIt(t *testing.T) {
	withFolder(t, "f=1 g=2 link->f", func(t *testing.T, f *folder) {
		f.Stop()
		f.Edit("rm link g")
		limited := f.Workspace.Capabilities()
		limited.NoSymlinks = true
		f.Workspace.SetCapabilities(limited)
		f.Must(recovery.AdoptFilesystem(t.Context(), f.Workspace))
		f.start("first boot")
		f.Expect("delete g")
	})
}

// adoptHistory runs the repair that follows a replaced history, and commits what it proposes.
func (f *folder) adoptHistory(m local.Folder, receiveOnly bool) {
	f.t.Helper()
	f.setMapping(m)
	for range 2 { // The second call must do nothing.
		f.Must(recovery.AdoptHistory(f.Workspace, f.NewOutbox(), receiveOnly))
		f.CommitQueue()
	}
}

func TestVersionsThatHistoryLostBecomeEdits(t *testing.T) {
	withFolder(t, "edited=1 moved=2 same=3", func(t *testing.T, f *folder) {
		kept := f.Commits
		f.Given("write edited=new d/created=4; mv moved d/moved")
		want := f.Files("")
		f.Stop()
		f.ReplaceHistory(kept)
		f.adoptHistory(local.Folder{Diverged: true, Ahead: true}, false)
		f.Expect("create d/, create d/created=4, edit edited=new, move moved d/moved=2")
		f.checkRestored(want)
	})
}

// forkHistory commits f=mine, and then replaces the history with one that has f=theirs instead.
func (f *folder) forkHistory() {
	kept := f.Commits
	f.Given("write f=mine")
	f.Stop()
	theirs, err := f.Workspace.Store(f.t.Context(), strings.NewReader("theirs"), int64(len("theirs")))
	f.Must(err)
	f.ReplaceHistory(kept).Write("f", theirs)
}

func TestVersionFromForkedHistoryBecomesConflictCopy(t *testing.T) {
	withFolder(t, "f=old", func(t *testing.T, f *folder) {
		f.forkHistory()
		f.adoptHistory(local.Folder{Diverged: true}, false)
		if head := f.Head(); !strings.HasPrefix(head, "f (conflict ") || !strings.HasSuffix(head, ")=mine f=theirs") {
			t.Fatalf("the head has %q, want both versions", head)
		}
	})
}

func TestReceiveOnlyKeepsVersionFromForkedHistory(t *testing.T) {
	withFolder(t, "f=old", func(t *testing.T, f *folder) {
		f.forkHistory()
		f.adoptHistory(local.Folder{Diverged: true}, true)
		f.Expect()
		f.pull()
		if head, disk := f.Head(), f.Files(""); head != "f=theirs" || disk != "f=mine" {
			t.Fatalf("the head has %q and the disk %q", head, disk)
		}
	})
}
