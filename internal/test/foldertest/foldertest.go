// Package foldertest runs the sending half of one folder for tests: a real watcher, ingester, outbox,
// chunk store and state machine, on in-memory disks and in virtual time.
//
// Trees are written as words: FILE=TEXT, LINK->TARGET or DIR/.
package foldertest

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/ingest"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher"
)

// Marker is the path of the file that identifies the folder's root.
const Marker id.Path = id.ReservedName + "/folder"

const (
	// scanInterval is how often the watcher looks for changes. It gets no file events.
	scanInterval = 500 * time.Millisecond
	// syncTime is the virtual time that Sync takes.
	syncTime = 3 * time.Second
)

// Folder is one folder on one node. Its methods fail the test unless they return an error.
type Folder struct {
	// Disk holds the user's files. Replace it only while the folder is stopped.
	Disk *memfs.FS
	// DiskOptions are those of the disks that NewDisk returns, except for the clock.
	DiskOptions memfs.Options
	// Packs holds the chunk store.
	Packs     *memfs.FS
	Workspace *workspace.Workspace
	// Watcher and Ingester are nil while the folder is stopped.
	Watcher  *watcher.Watcher
	Ingester *ingest.Ingester
	// BeforeRead, if set, is called once, when the watcher has reported the next batch.
	BeforeRead func()
	// BeforePlan, if set, is called once, when the next round of files has been read.
	BeforePlan func()
	// ClockSkew is how far the disk's clock is ahead. Set it only while the folder is stopped.
	ClockSkew time.Duration
	// Commits lists what the folder has committed, oldest first.
	Commits []command.CommitCmd

	t       *testing.T
	history *historytest.Fixture
	lane    *propose.Lane
	newID   func() [16]byte
	// unchecked describes the commits since the last call of Expect.
	unchecked []string

	stopWatcher func() error
	policy      reconcile.Policy
	started     time.Time

	clockMu sync.Mutex
	clock   int64
}

// Run calls test with an empty, stopped folder, inside a synctest bubble.
func Run(t *testing.T, test func(*testing.T, *Folder)) {
	if err := initCodecs(); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		h := historytest.New(t)
		f := &Folder{t: t, history: h, Packs: memfs.New(memfs.Options{}), newID: workspace.NewIDs()}
		f.Disk = f.NewDisk()
		store, err := chunks.Open(chunks.Options{FS: f.Packs, KV: h.Local.KV(), Files: locations{f}})
		f.Must(err)
		defer store.Close()
		f.Workspace = &workspace.Workspace{
			ID:       h.Folder,
			Root:     "/docs",
			Self:     h.Self,
			Machine:  h.Machine,
			Local:    h.Local,
			Chunks:   store,
			Log:      slog.New(slog.DiscardHandler),
			OpenRoot: func(string) (vfs.FS, error) { return f.Disk, nil },
			Room:     func() error { return nil },
		}
		f.Workspace.Probe()
		f.lane, err = propose.New(propose.Options{Self: h.Self, Local: h.Local, Machine: h.Machine}).Lane(h.Folder)
		f.Must(err)
		defer f.Stop()
		test(t, f)
	})
}

// initCodecs uses the shared compressors once, because channels that are created in one synctest bubble
// cannot be used in another.
var initCodecs = sync.OnceValue(func() error {
	text := []byte(strings.Repeat("a text that shrinks, ", 100))
	packed, _ := chunks.Compress(text)
	if _, err := chunks.Decode(chunks.Chunk, chunks.Sum(chunks.Chunk, text), packed, true, len(text), nil); err != nil {
		return err
	}
	body, err := command.Encode(command.FolderCmd{Op: command.FolderCreate, Name: string(text)})
	if err != nil {
		return err
	}
	_, err = body.Command()
	return err
})

// Must fails the test if err is not nil.
func (f *Folder) Must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// NewDisk returns a disk that durably holds the folder's marker and nothing else.
func (f *Folder) NewDisk() *memfs.FS {
	options := f.DiskOptions
	options.Now = f.now
	disk := memfs.New(options)
	f.Must(writeFile(disk, Marker, f.history.Folder.String()))
	f.Must(disk.SyncAll())
	return disk
}

// now returns the virtual time, but never the same value twice.
func (f *Folder) now() int64 {
	f.clockMu.Lock()
	defer f.clockMu.Unlock()
	f.clock = max(f.clock+1, time.Now().Add(f.ClockSkew).UnixNano())
	return f.clock
}

// NewOutbox returns an outbox for the folder's queue.
func (f *Folder) NewOutbox() *outbox.Outbox { return outbox.New(f.Workspace, f.lane) }

// Start starts a new watcher and ingester, in place of any that are running.
func (f *Folder) Start(opts ingest.Options) {
	f.Stop()
	ws := f.Workspace
	watch := watcher.New(watcher.Options{
		FS:        ws.Open,
		Root:      ws.Root,
		Folder:    ws.ID,
		Index:     index{ws},
		Injector:  &watcher.Injector{Root: ws.Root},
		ScanEvery: scanInterval,
	})
	ctx, cancel := context.WithCancel(f.t.Context())
	done := make(chan error, 1)
	go func() { done <- watch.Run(ctx) }()
	f.stopWatcher = sync.OnceValue(func() error {
		cancel()
		return <-done
	})
	f.Watcher = watch
	f.policy = reconcile.Policy{ReceiveOnly: opts.ReceiveOnly}
	f.started = time.Now()
	f.Ingester = ingest.New(ws, watch, f.NewOutbox(), opts)
	synctest.Wait()
}

// Stop stops the folder if it is running.
func (f *Folder) Stop() {
	if f.Ingester == nil {
		return
	}
	_ = f.stopWatcher() // RunFor reports the errors that matter.
	f.Ingester.Close()
	f.Watcher = nil
	f.Ingester = nil
}

// Sync runs the folder for long enough to commit any ordinary change.
func (f *Folder) Sync() {
	f.t.Helper()
	f.Must(f.RunFor(syncTime))
}

// RunFor drives the ingester as a folder's loop does, and commits what it queues. It returns early with
// an error that would halt the folder.
func (f *Folder) RunFor(d time.Duration) error {
	f.t.Helper()
	in := f.Ingester
	end := time.After(d)
	for {
		var due <-chan time.Time
		if deadline := in.Deadline(); !deadline.IsZero() {
			due = time.After(time.Until(deadline))
		}
		var err error
		select {
		case <-end:
			synctest.Wait()
			return nil
		case batch, ok := <-f.Watcher.Batches():
			if !ok {
				return f.stopWatcher()
			}
			callOnce(&f.BeforeRead)
			in.Add(batch)
			in.StartReading(f.t.Context())
		case round := <-in.Rounds():
			callOnce(&f.BeforePlan)
			err = in.Finish(round)
		case <-due:
		}
		if err != nil {
			return err
		}
		if err := f.planIfDue(); err != nil {
			return err
		}
		f.CommitQueue()
		in.StartReading(f.t.Context())
		in.Acknowledge()
	}
}

func callOnce(hook *func()) {
	if fn := *hook; fn != nil {
		*hook = nil
		fn()
	}
}

func (f *Folder) planIfDue() error {
	if deadline := f.Ingester.Deadline(); deadline.IsZero() || time.Now().Before(deadline) {
		return nil
	}
	view := f.Workspace.Machine.View()
	defer view.Close()
	state, treeErr := f.State(view)
	_, _, err := f.Ingester.Plan(state, treeErr, nil)
	return err
}

// State returns the planner's input, and a function that reports failed reads of its trees.
func (f *Folder) State(view *meta.View) (state reconcile.State, treeErr func() error) {
	ws := f.Workspace
	synced := ws.Local.Tree(ws.ID)
	remote := view.In(ws.ID).Entries()
	state = reconcile.State{
		Synced:       synced,
		Remote:       remote,
		Queued:       func(entry.ID) reconcile.Queued { return reconcile.QueuedNothing }, // Commits are immediate.
		NewID:        f.newID,
		Now:          time.Now().UnixNano(),
		Started:      f.started.UnixNano(),
		Limit:        command.MaxChanges,
		Capabilities: ws.Capabilities(),
		Policy:       f.policy,
	}
	return state, func() error { return errors.Join(synced.Err(), remote.Err()) }
}

// index implements watcher.Index.
type index struct{ ws *workspace.Workspace }

func (x index) Children(dir id.Path, after string, limit int) (map[string]vfs.Stat, error) {
	stats := map[string]vfs.Stat{}
	parent, ok, err := x.ws.Local.Dir(x.ws.ID, dir)
	if !ok {
		return stats, err
	}
	tree := x.ws.Local.Tree(x.ws.ID)
	for r := range tree.ChildrenAfter(parent, after) {
		stats[r.Name] = r.Stat
		if len(stats) == limit {
			break
		}
	}
	return stats, tree.Err()
}

func (x index) Lookup(p id.Path) (vfs.Stat, bool, error) {
	r, ok, err := x.ws.Local.Get(x.ws.ID, p)
	return r.Stat, ok, err
}

// locations lets the chunk store read from the folder's files.
type locations struct{ f *Folder }

func (l locations) OpenLocation(file uint64) (chunks.LocationFile, error) {
	_, p, ok, err := l.f.Workspace.Local.FilePath(file)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, fs.ErrNotExist
	}
	return l.f.Disk.Root().Open(p)
}
