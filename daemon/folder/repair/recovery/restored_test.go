package recovery_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/recovery"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/test/foldertest"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
)

func TestPowerLossIsNotMistakenForRestore(t *testing.T) {
	withFolder(t, "f=1", func(t *testing.T, f *folder) {
		ws := f.Workspace
		for seed := range uint64(20) {
			before, err := ws.Local.Generation(ws.ID)
			f.Must(err)
			f.Must(ws.AdvanceGeneration(1))
			if seed%2 == 1 { // The local store loses the write.
				b := ws.Local.NewBatch()
				b.SetGeneration(ws.ID, before)
				f.Must(b.Commit(true))
			}
			f.crash(memfs.PartialPowerLoss, seed)
			f.Must(ws.CheckGeneration(f.Disk))
		}
	})
}

func TestRestoredGenerationIsNotOverwritten(t *testing.T) {
	withFolder(t, "f=1", func(t *testing.T, f *folder) {
		ws := f.Workspace
		f.Must(ws.AdvanceGeneration(1))
		f.Stop()
		f.Disk = f.NewDisk()
		for range 2 {
			if _, ok := errors.AsType[*workspace.RestoredError](ws.AdvanceGeneration(2)); !ok {
				t.Fatal("the restored directory got a new generation")
			}
		}
		f.Must(ws.ResetGeneration(2))
		f.Must(ws.CheckGeneration(f.Disk))
	})
}

func TestMarkerThatIsWrittenAnewIsNotMistakenForRestore(t *testing.T) {
	withFolder(t, "f=1", func(t *testing.T, f *folder) {
		ws := f.Workspace
		for range 2 {
			time.Sleep(time.Minute)
			f.Must(f.Disk.Unlink(foldertest.Marker))
			h, err := f.Disk.Create(foldertest.Marker, 0o600)
			f.Must(err)
			_, err = h.WriteAt([]byte(ws.ID.String()+"\n"), 0)
			f.Must(errors.Join(err, h.Close()))
			f.Must(ws.AdvanceGeneration(1))
			f.Must(ws.CheckGeneration(f.Disk))
		}
	})
}

// The whole machine is from a backup, and has since committed one version that the cluster never got.
func TestPrunedVersionsAreNotMistakenForDivergedOnes(t *testing.T) {
	withFolder(t, "behind=old deleted=old forked=old", func(t *testing.T, f *folder) {
		shared := f.Commits
		f.Given("write forked=mine")
		f.Stop()
		f.Must(recovery.NoteOrigins(f.mapped(), f.Workspace.Machine))

		theirs, err := f.Workspace.Store(t.Context(), strings.NewReader("theirs"), int64(len("theirs")))
		f.Must(err)
		cluster := f.ReplaceHistory(shared)
		cluster.Write("behind", theirs)
		cluster.Write("forked", theirs)
		cluster.Commit("del deleted")
		cluster.Prune(1, uint64(len(shared))+2)

		f.adoptHistory(local.Folder{Diverged: true}, false)
		head := f.Head()
		if !strings.HasPrefix(head, "behind=theirs forked (conflict ") || !strings.HasSuffix(head, ")=mine forked=theirs") {
			t.Fatalf("the head has %q, want a conflict copy of only the forked file", head)
		}
		f.checkRestored(head)
	})
}

// mapped returns the local store, once that lists the folder.
func (f *folder) mapped() *local.DB {
	f.setMapping(local.Folder{})
	return f.Workspace.Local
}
