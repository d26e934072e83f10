package folders

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/daemon/propose"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// Options holds the dependencies of a Manager. Most are passed on to the engines.
type Options struct {
	Self      id.Node
	Home      home.Dir
	Machine   *meta.Machine
	MetaStore *store.Store
	Local     *local.DB
	Chunks    *chunks.Store
	Share     *fetch.Share
	Peers     *peers.Peers
	Proposer  *propose.Proposer
	Log       *slog.Logger
	// ScanInterval is the time between full scans of a folder.
	ScanInterval time.Duration
	// Changed is called when an engine is added, replaced or removed. It must not block.
	Changed func()
}

// folders runs an engine for each folder of this node. Lock order: change, then mu.
type Manager struct {
	opts   Options
	remade chan struct{} // closed by lackedFolders
	start  chan *running
	ended  chan struct{} // closed when Run takes no more
	first  []*running    // those that were mapped at the start, for Run

	// change is held while this node begins or ends to keep a folder, from the last
	// look at what it keeps to the mapping and the engine. It guards claimed: the
	// roots that an add is under way for.
	change  sync.Mutex
	claimed map[string]struct{}
	joining map[id.Folder]struct{} // guarded by change: see claimID

	mu   sync.Mutex // guards live
	live map[id.Folder]*running
}

// running is one engine and how to end it.
type running struct {
	id      id.Folder
	options folder.Options
	engine  *folder.Engine // guarded by folders.mu
	root    string
	cancel  context.CancelFunc
	ctx     context.Context
	done    chan struct{}
}

// NewManager returns a Manager without folders. Call Load before Run.
func NewManager(opts Options) *Manager {
	return &Manager{
		opts:    opts,
		remade:  make(chan struct{}),
		start:   make(chan *running),
		ended:   make(chan struct{}),
		claimed: make(map[string]struct{}),
		joining: make(map[id.Folder]struct{}),
		live:    make(map[id.Folder]*running),
	}
}

// load registers the mapped folders; Run then runs them. It is called before
// anybody can ask: a folder that this node keeps must never seem not to be here,
// neither to a command nor to another node that waits for it.
func (m *Manager) Load() error {
	maps, err := m.opts.Local.Folders()
	if err != nil {
		return err
	}
	for _, mapping := range maps {
		r, err := m.register(mapping.ID, mapping.Root)
		if err != nil {
			return err
		}
		m.first = append(m.first, r)
	}
	return nil
}

// Run keeps the mapped folders until ctx ends. A folder that halts does not end
// the others.
func (m *Manager) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return m.noteCommitted(ctx) })
	begin := func(r *running) {
		g.Go(func() error {
			defer close(r.done)
			ectx, cancel := context.WithCancel(ctx)
			defer cancel()
			defer context.AfterFunc(r.ctx, cancel)()
			m.keep(ectx, r)
			return nil
		})
	}
	for _, r := range m.first {
		begin(r)
	}
	g.Go(func() error {
		defer close(m.ended)
		for {
			select {
			case <-ctx.Done():
				return nil
			case r := <-m.start:
				begin(r)
			}
		}
	})
	return g.Wait()
}

// How often a folder that has halted is tried again: a disk may be mounted again,
// or have space again. Its status says why it halted until it runs.
const (
	minRetry = 2 * time.Second
	maxRetry = time.Minute
)

// keep runs a folder's engine; when it halts, a new one once the root is there.
func (m *Manager) keep(ctx context.Context, r *running) {
	for pause := minRetry; ; pause = min(2*pause, maxRetry) {
		e := m.Engine(r.id)
		if e == nil {
			return // it was removed
		}
		began := time.Now()
		if err := hideFromGit(r.root, r.id); err != nil {
			m.opts.Log.Warn("keep git out of the daemon's directory", "folder", r.id, "root", r.root, "error", err)
		}
		_ = e.Run(ctx) // it has logged why it ended, and status says it
		if time.Since(began) > maxRetry {
			pause = minRetry // a disk that is unplugged once a day is no failing one
		}
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(pause):
			}
			if err := folder.CheckRoot(r.root, r.id); err != nil {
				e.StillHalted(err)
			} else if m.opts.Home.CheckSpace() == nil {
				break
			}
		}
		m.mu.Lock()
		if m.live[r.id] == r {
			r.engine = folder.New(r.options)
		}
		m.mu.Unlock()
		m.opts.Changed()
	}
}

// build makes the engine of a folder as this node's settings say.
func (m *Manager) build(f id.Folder, root string) (*running, error) {
	lane, err := m.opts.Proposer.Lane(f)
	if err != nil {
		return nil, err
	}
	set, err := m.opts.Local.Settings(f)
	if err != nil {
		return nil, err
	}
	only, err := ignore.ParseOnly(set.Only)
	if err != nil {
		return nil, fmt.Errorf("read what is kept here of the folder at %q: %w", root, err)
	}
	wake, unwatch := m.opts.Peers.Watch()
	ctx, stop := context.WithCancel(context.Background())
	o := folder.Options{
		ID: f, Root: root, Self: m.opts.Self, Machine: m.opts.Machine, Local: m.opts.Local, Chunks: m.opts.Chunks,
		Lane: lane, Peers: m.opts.Peers, Share: m.opts.Share, Wake: wake, Caught: m.WaitReady, Moved: m.opts.Peers.Kick, Room: m.opts.Home.CheckSpace, RoomToPack: m.opts.Home.CheckSpaceToPack, ScanEvery: m.opts.ScanInterval, Log: m.opts.Log,
		Mode: folder.Mode(set.Mode), Only: only, Paused: set.Paused, OnDisk: set.OnDisk, Thin: set.History == HistoryThin, Lossy: set.Lossy,
		Taking: func() folder.Taking {
			return folder.Taking{Sent: m.opts.Peers.Traffic(f).Sent, Behind: m.opts.Peers.Behind(f)}
		},
	}
	return &running{
		id: f, options: o, engine: folder.New(o), root: root,
		cancel: func() { unwatch(); stop() }, ctx: ctx, done: make(chan struct{}),
	}, nil
}

// register makes the engine of a folder, which Run has to run.
func (m *Manager) register(f id.Folder, root string) (*running, error) {
	r, err := m.build(f, root)
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.live[f] != nil {
		r.cancel()
		return nil, fmt.Errorf("folder %s is kept at %s already", f, m.live[f].root)
	}
	m.live[f] = r
	return r, nil
}

// errEnding is for a folder that is added while the node ends: it is mapped, and
// runs from the next start on.
var errEnding = errors.New("the node is stopping; the folder is synced from its next start on")

// open starts the engine of a folder. change is held.
func (m *Manager) open(f id.Folder, root string) error {
	r, err := m.register(f, root)
	if err != nil {
		return err
	}
	return m.run(r)
}

// run hands a registered folder to Run. change is held.
func (m *Manager) run(r *running) error {
	m.opts.Peers.Kick() // the others learn that this node keeps it
	m.opts.Changed()
	select {
	case m.start <- r:
		return nil
	case <-m.ended:
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.live, r.id)
		r.cancel()
		return errEnding
	}
}

// errRemoved ends what waits for a folder that is removed from this node.
var errRemoved = errors.New("the folder was removed from this node meanwhile")

// close ends the engine of a folder and waits for it. change is held.
func (m *Manager) close(f id.Folder) {
	m.mu.Lock()
	r := m.live[f]
	delete(m.live, f)
	m.mu.Unlock()
	if r != nil {
		r.cancel()
		<-r.done
		r.engine.Retire(errRemoved)
		m.opts.Changed()
	}
}

func (m *Manager) Engine(f id.Folder) *folder.Engine {
	m.mu.Lock()
	defer m.mu.Unlock()
	if r := m.live[f]; r != nil {
		return r.engine
	}
	return nil
}

// all returns the engines by folder.
func (m *Manager) Engines() map[id.Folder]*folder.Engine {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := make(map[id.Folder]*folder.Engine, len(m.live))
	for f, r := range m.live {
		out[f] = r.engine
	}
	return out
}

// states is how far each folder is, for the heartbeat. None is left out, for
// nobody waits for a node that does not list it: what is not known yet is 0.
func (m *Manager) States() []peers.FolderState {
	var out []peers.FolderState
	for f, e := range m.Engines() {
		head, onDisk, err := e.Progress()
		if err != nil {
			m.opts.Log.Warn("read a folder's head for the heartbeat", "folder", f, "error", err)
		}
		st := peers.FolderState{Folder: f, Revision: head.Revision, Hash: head.Hash, Applied: onDisk}
		st.Blocked, st.Lacking = e.Lacking()
		st.Halted, st.Paused, st.Part = e.Halted(), e.Paused(), e.Part()
		out = append(out, st)
	}
	return out
}

// noteCommitted remembers how far the log was applied, so that a start replays it
// without waiting for a leader. What was brought to a disk is remembered durably by
// the folder's engine.
func (m *Manager) noteCommitted(ctx context.Context) error {
	changed, stop := m.opts.Machine.Watch()
	defer stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
		if err := m.opts.Local.SetCommitted(m.opts.Machine.AppliedIndex()); err != nil {
			return err
		}
		if err := m.dropRemoved(); err != nil {
			return err
		}
	}
}

// dropRemoved ends the folders that were removed from the whole cluster. The user's
// files stay.
func (m *Manager) dropRemoved() error {
	v := m.opts.Machine.View()
	defer v.Close()
	for f, e := range m.Engines() {
		rec, ok, err := v.Folder(f)
		if err != nil {
			return err
		}
		if !ok || !rec.Removed {
			continue
		}
		m.opts.Log.Info("the folder was removed from the cluster; its files stay", "folder", rec.Name, "root", e.Root())
		if _, err := m.remove(context.Background(), f, true); err != nil {
			m.opts.Log.Error("end a removed folder", "folder", rec.Name, "error", err)
		} else if err := m.noteEnded(rec.Name, e.Root()); err != nil {
			return err
		}
	}
	return nil
}

// caught waits until the log is applied as far as this node ever knew.
func (m *Manager) WaitReplayed(ctx context.Context) error {
	want, err := m.opts.Local.Committed()
	if err != nil {
		return err
	}
	changed, stop := m.opts.Machine.Watch()
	defer stop()
	for m.opts.Machine.AppliedIndex() < want {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		}
	}
	return nil
}

// add makes this node keep a folder, or what only says of it, at root, which the caller
// has claimed.
func (m *Manager) add(f id.Folder, name, root, only string) error {
	m.change.Lock()
	defer m.change.Unlock()
	if e := m.Engine(f); e != nil {
		return addedAlready(name, e.Root())
	}
	if err := m.checkMapped(root); err != nil { // the directory may have been moved meanwhile
		return control.Errorf(control.CodeFailed, "add folder: %w", err)
	}
	if err := mark(root, f); err != nil {
		return control.Errorf(control.CodeFailed, "add folder: %w", err)
	}
	b := m.opts.Local.NewBatch()
	b.SetFolder(local.Folder{ID: f, Root: root})
	if only != "" {
		b.SetSettings(f, local.Settings{Only: only})
	}
	// After a crash the log is applied at least to where the folder was made.
	b.Committed(f, m.opts.Machine.AppliedIndex())
	if err := b.Commit(true); err != nil {
		return err
	}
	m.noteMappings()
	return m.open(f, root)
}

// mapped reports whether this node keeps a folder, from its next start on at least.
func (m *Manager) mapped(f id.Folder) bool {
	maps, err := m.opts.Local.Folders()
	return err != nil || slices.ContainsFunc(maps, func(mapping local.Folder) bool { return mapping.ID == f })
}

// create makes a folder in the cluster, and returns its ID.
func (m *Manager) create(ctx context.Context, name string) (id.Folder, error) {
	f := id.NewFolder()
	out, err := m.opts.Proposer.Do(ctx, meta.FolderCmd{Op: meta.FolderCreate, ID: f, Name: name})
	if err != nil {
		return f, err
	}
	if out.Kind == meta.Refused {
		return f, errors.New(out.Reason)
	}
	return f, m.opts.MetaStore.Flush() // or the log alone would know the folder, and its loss end it
}

// remove ends a folder on this node, if it is kept here: the user's files stay, the
// marker goes, so that the directory can be added again. What history may need of the
// files is packed before, unless the folder has ended everywhere; lost is how many could
// not be read for that. With an error before that is done the folder goes on.
func (m *Manager) remove(ctx context.Context, f id.Folder, ended bool) (lost int, err error) {
	if e := m.Engine(f); e != nil && !ended { // it may take long: others need not wait
		if _, err := e.Rescue(ctx); err != nil {
			return 0, err
		}
	}
	m.change.Lock()
	defer m.change.Unlock()
	e := m.Engine(f)
	if e == nil {
		return 0, nil
	}
	m.close(f)
	if !ended {
		if lost, err = e.Rescue(ctx); err == nil { // what has changed meanwhile
			err = e.RescueKept(ctx)
		}
		if err != nil {
			return 0, errors.Join(err, m.open(f, e.Root()))
		}
	}
	m.opts.Proposer.Release(f) // what is under way is still sent
	if err := folder.Forget(m.opts.Local, m.opts.Chunks, f); err != nil {
		return lost, err
	}
	m.noteMappings()
	if err := checkMark(e.Root(), f); errors.Is(err, errMarked) {
		return lost, nil // another folder's disk is there now, which goes on needing its marker
	}
	if err := os.Remove(folder.MarkerPath(e.Root())); err != nil && !errors.Is(err, os.ErrNotExist) {
		return lost, fmt.Errorf("remove the folder's marker: %w", err)
	}
	return lost, nil
}

// noteMappings is saveMappings after a change: a start does it again.
func (m *Manager) noteMappings() {
	if err := m.opts.Home.SaveMappings(m.opts.Local); err != nil {
		m.opts.Log.Warn("keep a second note of where the folders are", "error", err)
	}
}

// anyThin reports whether this node keeps a folder thin.
func (m *Manager) AnyThin() bool {
	for _, e := range m.Engines() {
		if e.Thin() {
			return true
		}
	}
	return false
}

func (m *Manager) OpenLocation(file uint64) (chunks.LocationFile, error) {
	f, p, ok, err := m.opts.Local.FilePath(file)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, fmt.Errorf("file number %d: %w", file, errUnknownFile)
	}
	e := m.Engine(f)
	if e == nil {
		return nil, fmt.Errorf("file number %d: %w", file, errUnknownFile)
	}
	return e.OpenLocation(p)
}

// errUnknownFile is for a location whose folder is not running: it may come back.
var errUnknownFile = errors.New("the folder of this location is not open")
