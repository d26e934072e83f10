package outbox_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/foldertest"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// fixture is the outbox of a stopped folder, in virtual time. The test decides when its proposals are applied.
type fixture struct {
	*foldertest.Folder
	t        *testing.T
	history  *historytest.Fixture
	proposer *propose.Proposer
	box      *outbox.Outbox
}

func run(t *testing.T, test func(*fixture)) {
	foldertest.Run(t, func(t *testing.T, folder *foldertest.Folder) {
		f := &fixture{Folder: folder, t: t, history: folder.History()}
		f.restart()
		test(f)
	})
}

// restart replaces the outbox with one that knows only what is stored.
func (f *fixture) restart() {
	ws := f.Workspace
	f.proposer = propose.New(propose.Options{Self: ws.Self, Local: ws.Local, Machine: ws.Machine})
	lane, err := f.proposer.Lane(ws.ID)
	f.Must(err)
	f.box = outbox.New(ws, lane)
	f.Must(f.box.Load())
}

// becomeGuest switches to an empty folder that somebody else owns.
func (f *fixture) becomeGuest() {
	mirror := id.Folder{0xf1}
	f.history.DoInCluster(command.FolderCmd{
		Op: command.FolderCreate, ID: mirror, Name: "shared", Options: map[string]string{meta.OptionMirror: "yes"},
	})
	f.history.Folder = mirror
	f.Workspace.ID = mirror
	f.Disk = f.NewDisk()
	f.restart()
}

// create returns a change that creates a file, whose content it puts into the chunk store.
func (f *fixture) create(name, text string) entry.Change {
	file, err := f.Workspace.Chunks.Ingest(f.t.Context(), strings.NewReader(text), int64(len(text)), chunks.Pack)
	f.Must(err)
	return historytest.Put(name, file)
}

// edit returns a change that follows previous, and gives its file new content.
func (f *fixture) edit(previous entry.Change, text string) entry.Change {
	c := f.create(previous.New.Name, text)
	c.ID = previous.ID
	c.Base = previous.Version
	c.Old = previous.New
	return c
}

func (f *fixture) commitOf(c entry.Change) command.CommitCmd {
	return command.CommitCmd{Folder: f.Workspace.ID, Origin: command.OriginEdit, Changes: []entry.Change{c}}
}

func (f *fixture) add(cmd command.CommitCmd) id.Sequence {
	sequence, err := f.box.Add(f.Workspace.Local.NewBatch(), cmd)
	f.Must(err)
	return sequence
}

// record queues a change to a file in the root directory, and updates the synced tree.
func (f *fixture) record(c entry.Change) {
	update := reconcile.Update{
		Path: id.Path(c.New.Name), Old: f.synced(c.ID), New: reconcile.Record{ID: c.ID, Version: c.Version, Entry: c.New},
	}
	f.Must(f.box.Record([]reconcile.Update{update}, []entry.Change{c}, ""))
}

func (f *fixture) synced(e entry.ID) reconcile.Record {
	return f.Workspace.Local.Tree(f.Workspace.ID).Get(e)
}

// collect calls Collect with the current state.
func (f *fixture) collect() []outbox.Change {
	v := f.Workspace.Machine.View()
	defer v.Close()
	decided, err := f.box.Collect(v)
	f.Must(err)
	return decided
}

// saves returns the stored saves, in order.
func (f *fixture) saves() (saves []meta.QueuedCommit) {
	f.Must(f.box.Saves(0, func(q meta.QueuedCommit) error {
		saves = append(saves, q)
		return nil
	}))
	return saves
}

// wantSaves checks the names of the files that the stored saves change, in order.
func (f *fixture) wantSaves(want ...string) {
	f.t.Helper()
	var got []string
	for _, save := range f.saves() {
		got = append(got, save.Changes[0].New.Name)
	}
	if !slices.Equal(got, want) {
		f.t.Fatalf("the queue has saves of %q, want %q", got, want)
	}
}

// wantEmpty checks that nothing is queued or counted, both now and after a restart.
func (f *fixture) wantEmpty() {
	f.t.Helper()
	for range 2 {
		equal(f.t, "the newest proposal", f.box.Newest(), 0)
		equal(f.t, "the backlog", f.box.Backlog(), outbox.Backlog{})
		equal(f.t, "the number of changed entries", f.box.Len(), 0)
		equal(f.t, "the number of own proposals", f.box.Proposals(), 0)
		equal(f.t, "the number of authors", len(f.box.Authors()), 0)
		f.restart()
	}
}

func equal[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s is %+v, want %+v", what, got, want)
	}
}
