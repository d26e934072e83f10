package recovery_test

import (
	"context"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/ingest"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/recovery"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/foldertest"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// folder is a folder with a Guard. Its stores lose nothing in a crash.
type folder struct {
	*foldertest.Folder
	t      *testing.T
	guard  *recovery.Guard
	booted time.Time // after the last crash
}

// withFolder runs a test on a running folder that has committed and fsynced the given tree.
func withFolder(t *testing.T, tree string, test func(*testing.T, *folder)) {
	withFolderOn(t, memfs.Options{}, tree, test)
}

// withFolderOn is like withFolder on a disk with the given options.
func withFolderOn(t *testing.T, disk memfs.Options, tree string, test func(*testing.T, *folder)) {
	foldertest.Run(t, func(t *testing.T, base *foldertest.Folder) {
		base.DiskOptions = disk
		base.Disk = base.NewDisk()
		f := &folder{Folder: base, t: t}
		f.Must(recovery.AdoptFilesystem(t.Context(), f.Workspace))
		f.start("first boot")
		f.Given("write " + tree)
		f.flush()
		test(t, f)
	})
}

// start starts the folder on the given boot of the system, and commits what it finds.
func (f *folder) start(boot string) {
	f.t.Helper()
	f.Stop()
	f.guard = recovery.NewGuard(f.Workspace, f.booted)
	f.Must(f.guard.Start(f.t.Context(), boot))
	f.Start(ingest.Options{Hold: f.guard.Hold})
	f.Sync()
}

// flush runs the guard until it has fsynced what has been recorded.
func (f *folder) flush() {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), 5*time.Second)
	defer cancel()
	f.Must(f.guard.Run(ctx, func(_ context.Context, fn func() error) error { return fn() }))
}

// crash stops the folder without telling the guard. The seed is used by memfs.PartialPowerLoss.
func (f *folder) crash(mode memfs.CrashMode, seed uint64) {
	f.Stop()
	f.Disk = f.Disk.Crash(mode, seed)
	time.Sleep(time.Second)
	f.booted = time.Now()
}

// setMapping stores the flags with which the daemon asks for a repair.
func (f *folder) setMapping(m local.Folder) {
	f.t.Helper()
	m.ID = f.Workspace.ID
	b := f.Workspace.Local.NewBatch()
	b.SetFolder(m)
	f.Must(b.Commit(true))
}

// checkRestored pulls, and checks that both the head and the disk then have the given tree.
func (f *folder) checkRestored(want string) {
	f.t.Helper()
	f.pull()
	if head, disk := f.Head(), f.Files(""); head != want || disk != want {
		f.t.Fatalf("the head has %q and the disk %q, want %q", head, disk, want)
	}
}

// pull installs the head from the chunk store.
func (f *folder) pull() {
	f.t.Helper()
	puller := pull.New(pull.Options{
		Workspace:      f.Workspace,
		Peers:          noPeers{},
		HasOnlyIgnored: func(vfs.FS, id.Path) bool { return false },
	})
	f.Must(puller.Recover(f.t.Context()))
	view := f.Workspace.Machine.View()
	defer view.Close()
	var entries []entry.ID
	for record := range view.In(f.Workspace.ID).Entries().All() {
		entries = append(entries, record.ID)
	}
	const rounds = 5 // An operation may have to wait for others.
	for range rounds {
		state, treeErr := f.State(view)
		plan := reconcile.PlanRemote(state, entries, func(entry.ID) bool { return false })
		f.Must(treeErr())
		f.Must(f.NewOutbox().Record(plan.Updates, nil, ""))
		for _, ops := range [][]reconcile.Op{plan.Moves, plan.Ops} {
			job := puller.Stage(f.t.Context(), ops, 0)
			_, err := job.Commit(f.t.Context(), reconcile.Check(state.Synced, state.Queued, ops))
			f.Must(err)
		}
	}
}

type noPeers struct{}

func (noPeers) Pull(_ context.Context, _ id.Folder, _ []id.Node, want []fetch.Want, _ func(int, []byte) error) (missing []int, err error) {
	for i := range want {
		missing = append(missing, i)
	}
	return missing, nil
}
