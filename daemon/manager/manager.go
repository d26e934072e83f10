package manager

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/guestgate"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/content"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/diskguard"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/retention"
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
	Peers     *peers.Presence
	Objects   *peers.Objects
	Pauses    *peers.Pauses
	Proposer  *propose.Proposer
	Log       *slog.Logger
	// Raft, if set, lets the engines sync tentatively while there is no leader.
	Raft Raft
	// Guest is set on the node of an accepted share.
	Guest *guestgate.Policy
	// ScanInterval is the time between full scans of a folder.
	ScanInterval time.Duration
	// Reserve is the free space that incoming files leave on each disk.
	Reserve vfs.Reserve
	// CacheRoom returns how many more bytes fit in the node's cache. It is not called before Run.
	CacheRoom func() int64
	// HeldBack, if set, reports whether a checkpoint keeps a folder's history.
	HeldBack func(id.Folder) bool
	// AskKeepers is keeper.Service.Ask. It is not called before Run.
	AskKeepers func(context.Context, id.Folder)
	// CheckDatabase is SQLite's integrity check.
	CheckDatabase sqlite.Checker
	// Changed is called when an engine is added, halted, replaced or removed. It must not block.
	Changed func()
}

// Manager runs an engine for each folder synced on this node. It is safe for concurrent use.
type Manager struct {
	opts      Options
	recreated chan struct{} // closed by RecreateMissing
	start     chan *runner
	stopped   chan struct{} // closed when Run stops receiving from start
	initial   []*runner     // registered by Load, started by Run

	// pendingMu serializes updates of pending folders. Lock it before changeMu.
	pendingMu sync.Mutex
	// postponed tells AddPending that there is a new pending folder.
	postponed chan struct{}

	// changeMu serializes adding, removing and restarting folders, from the final validation
	// until the engine is running. It guards claimed and joining, the roots and IDs reserved by
	// commands in progress. Lock it before mu.
	changeMu sync.Mutex
	claimed  map[string]struct{}
	joining  map[id.Folder]struct{}

	mu   sync.Mutex // guards live
	live map[id.Folder]*runner
}

// runner holds a folder's current engine and controls the goroutine that runs it.
type runner struct {
	id      id.Folder
	options folder.Options
	engine  *folder.Engine // guarded by Manager.mu
	root    string
	cancel  context.CancelFunc
	ctx     context.Context
	done    chan struct{}
	retry   chan struct{} // ends the backoff of a halted engine
}

// NewManager returns a Manager without folders. Call Load before Run.
func NewManager(opts Options) *Manager {
	return &Manager{
		opts:      opts,
		recreated: make(chan struct{}),
		start:     make(chan *runner),
		stopped:   make(chan struct{}),
		postponed: make(chan struct{}, 1),
		claimed:   make(map[string]struct{}),
		joining:   make(map[id.Folder]struct{}),
		live:      make(map[id.Folder]*runner),
	}
}

// Load creates the engines of the folders in the local store. Call it before serving commands
// or peers, so that a folder never appears to be missing.
func (m *Manager) Load() error {
	mappings, err := m.opts.Local.Folders()
	if err != nil {
		return err
	}
	for _, mapping := range mappings {
		r, err := m.register(mapping.ID, mapping.Root)
		if err != nil {
			return err
		}
		m.initial = append(m.initial, r)
	}
	if len(mappings) > 0 {
		m.saveMappings() // Earlier versions did not save the names.
	}
	return nil
}

// Run runs the engines until ctx is done. A halted folder does not affect the others.
func (m *Manager) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return m.followLog(ctx) })
	g.Go(func() error { return m.followLeader(ctx) })
	spawn := func(r *runner) {
		g.Go(func() error {
			defer close(r.done)
			ectx, cancel := context.WithCancel(ctx)
			defer cancel()
			defer context.AfterFunc(r.ctx, cancel)()
			m.supervise(ectx, r)
			return nil
		})
	}
	for _, r := range m.initial {
		spawn(r)
	}
	g.Go(func() error {
		defer close(m.stopped)
		for {
			select {
			case <-ctx.Done():
				return nil
			case r := <-m.start:
				spawn(r)
			}
		}
	})
	return g.Wait()
}

// Backoff limits for restarting a halted folder, whose disk may be remounted or have space
// again.
const (
	minRetry = 2 * time.Second
	maxRetry = time.Minute
)

// supervise runs a folder's engine. If the engine halts, supervise starts a new one as soon as
// the root and disk space are available.
func (m *Manager) supervise(ctx context.Context, r *runner) {
	for backoff := minRetry; ; backoff = min(2*backoff, maxRetry) {
		e := m.Engine(r.id)
		if e == nil {
			return // it was removed
		}
		started := time.Now()
		if err := hideFromGit(m.dir(r.root).Own(), r.id); err != nil {
			m.opts.Log.Warn("cannot write .lockstep/.gitignore", "folder", r.id, "root", r.root, "error", err)
		}
		_ = e.Run(ctx) // the engine logs the error and reports it in the status
		m.opts.Changed()
		if time.Since(started) > maxRetry {
			backoff = minRetry // reset the backoff after a healthy run
		}
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(backoff):
			case <-r.retry:
			}
			if err := e.CheckRoot(); err != nil {
				e.StillHalted(err)
			} else if !e.RestoreGuard().AwaitsChoice() && diskguard.CheckSpace(m.opts.Home) == nil {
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

// ResumeRemounted replaces the halted engines whose roots are back, without waiting for their backoff.
// It returns early if ctx is done.
func (m *Manager) ResumeRemounted(ctx context.Context) {
	m.mu.Lock()
	live := maps.Clone(m.live)
	m.mu.Unlock()
	for f, e := range m.Engines() {
		for live[f] != nil && m.Engine(f) == e && e.RootReturned() && diskguard.CheckSpace(m.opts.Home) == nil {
			select {
			case live[f].retry <- struct{}{}:
			case <-time.After(10 * time.Millisecond): // The engine is being replaced.
			case <-ctx.Done():
				return
			}
		}
	}
}

// newRunner creates an engine with the folder's current local settings.
func (m *Manager) newRunner(f id.Folder, root string) (*runner, error) {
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
		return nil, fmt.Errorf("parse the \"only\" setting of the folder at %q: %w", root, err)
	}
	shared, err := m.sharedAttrs(f)
	if err != nil {
		return nil, err
	}
	m.opts.Pauses.SetPaused(f, set.Paused)
	wake, unwatch := m.opts.Peers.Watch()
	ctx, stop := context.WithCancel(context.Background())
	cancel := func() {
		unwatch()
		stop()
	}
	dir := m.dir(root)
	o := folder.Options{
		FS: dir.Opener(m.opts.Local, f), ReadOnly: dir.IsReadOnly(),
		ID: f, Root: root, Self: m.opts.Self, Machine: m.opts.Machine, Local: m.opts.Local, Chunks: m.opts.Chunks,
		Lane: lane, Peers: m.opts.Objects, Share: m.opts.Share, Wake: wake, Caught: m.WaitReady, Moved: m.opts.Peers.Kick,
		Room: func() error { return diskguard.CheckSpace(m.opts.Home) }, Reserve: m.opts.Reserve, ScanEvery: m.opts.ScanInterval, Log: m.opts.Log,
		Mode: folder.Mode(set.Mode), Only: only, Paused: set.Paused, OnDisk: set.OnDisk, Thin: set.History == HistoryThin,
		SharedAttrs: shared, Privileged: set.Privileged == "true" && os.Geteuid() == 0,
		CacheRoom: m.opts.CacheRoom, Online: m.opts.Peers.Online, HeldBack: func() bool { return m.heldBack(f) },
		HasLeader: m.hasLeader, CheckDatabase: m.opts.CheckDatabase,
		Lacking:    func() { m.opts.Peers.AwaitProgress(f) }, // Not every peer reports unasked that it has got further.
		Guest:      m.opts.Guest,
		AskKeepers: func(ctx context.Context) { m.opts.AskKeepers(ctx, f) },
		IsKeeper: func() bool {
			v := m.opts.Machine.View()
			defer v.Close()
			r, err := v.Replication(f)
			k := r.Keeper(m.opts.Self)
			return err == nil && k.Active && k.Willing()
		},
		Upload: func() content.Upload {
			return content.Upload{Sent: m.opts.Objects.Traffic(f).Sent, Behind: m.opts.Peers.Behind(f)}
		},
	}
	if failpoint.Hit("manager/short-queue") != nil {
		o.QueueLimit = 5 // Tests cannot afford to fill a real one.
	}
	return &runner{
		id: f, options: o, engine: folder.New(o), root: root,
		cancel: cancel, ctx: ctx, done: make(chan struct{}), retry: make(chan struct{}),
	}, nil
}

// register creates a folder's engine and makes it visible without starting it.
func (m *Manager) register(f id.Folder, root string) (*runner, error) {
	r, err := m.newRunner(f, root)
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.live[f] != nil {
		r.cancel()
		return nil, fmt.Errorf("folder %s is already synced at %s", f, m.live[f].root)
	}
	m.live[f] = r
	return r, nil
}

// errStopping is returned for a folder that is added or restarted during shutdown.
var errStopping = errors.New("the machine is stopping; the folder will sync after the next start")

// open registers and starts a folder's engine. The caller must hold changeMu.
func (m *Manager) open(f id.Folder, root string) error {
	r, err := m.register(f, root)
	if err != nil {
		return err
	}
	return m.launch(r)
}

// launch passes a registered folder to Run. The caller must hold changeMu.
func (m *Manager) launch(r *runner) error {
	m.opts.Peers.Kick() // announce the folder to peers
	m.opts.Changed()
	select {
	case m.start <- r:
		return nil
	case <-m.stopped:
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.live, r.id)
		r.cancel()
		return errStopping
	}
}

// errRemoved is returned to callers that were waiting on a removed folder.
var errRemoved = errors.New("the folder was removed from this machine")

// close stops a folder's engine and waits for it. The caller must hold changeMu.
func (m *Manager) close(f id.Folder) {
	m.mu.Lock()
	r := m.live[f]
	delete(m.live, f)
	m.mu.Unlock()
	if r != nil {
		r.cancel()
		<-r.done
		r.engine.End(errRemoved)
		m.opts.Pauses.SetPaused(f, false) // Nothing could resume it any more.
		m.opts.Changed()
	}
}

// Engine returns a folder's current engine, or nil if it is not synced on this node.
func (m *Manager) Engine(f id.Folder) *folder.Engine {
	m.mu.Lock()
	defer m.mu.Unlock()
	if r := m.live[f]; r != nil {
		return r.engine
	}
	return nil
}

// Engines returns a snapshot of the current engines.
func (m *Manager) Engines() map[id.Folder]*folder.Engine {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := make(map[id.Folder]*folder.Engine, len(m.live))
	for f, r := range m.live {
		out[f] = r.engine
	}
	return out
}

// States returns each folder's progress for heartbeats. Unknown progress is reported as
// revision 0, because peers do not wait for a folder that is omitted.
func (m *Manager) States() []peers.FolderState {
	out := m.pendingStates()
	engines := m.Engines()
	out = slices.DeleteFunc(out, func(st peers.FolderState) bool { return engines[st.Folder] != nil })
	for f, e := range engines {
		head, onDisk, err := e.Inspect().Progress()
		if err != nil {
			m.opts.Log.Warn("cannot read folder head for heartbeat", "folder", f, "error", err)
		}
		st := peers.FolderState{Folder: f, Revision: head.Revision, Hash: head.Hash, Applied: onDisk}
		st.Blocked, st.NoSpace = e.Inspect().Lacking()
		st.Halted = e.Halted()
		st.Paused = e.Paused()
		st.Partial = e.Inspect().Part()
		st.Subset = !e.Whole()
		st.Problems = reportProblems(e.Inspect().Problems(peers.SampleSize))
		out = append(out, st)
	}
	return out
}

// followLog stops folders that are removed from the cluster. It also saves the applied log
// index, so that the next start can replay the log without a leader.
func (m *Manager) followLog(ctx context.Context) error {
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
		if err := m.dropRemoved(ctx); err != nil {
			return err
		}
		if err := m.followOptions(); err != nil && ctx.Err() == nil {
			return err
		}
	}
}

// dropRemoved stops syncing the folders that were removed from the cluster.
func (m *Manager) dropRemoved(ctx context.Context) error {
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
		m.opts.Log.Info("folder was removed from the cluster; leaving its files in place", "folder", rec.Name, "root", e.Root())
		if _, err := m.remove(ctx, f, true, false); err != nil && ctx.Err() == nil {
			m.opts.Log.Error("cannot stop removed folder", "folder", rec.Name, "error", err)
		}
	}
	return nil
}

// WaitReplayed waits until the log is applied up to the highest index this node has known to be
// committed.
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

// add starts syncing a folder at root with the given local settings. The caller must have
// claimed root.
func (m *Manager) add(f id.Folder, name, root string, set local.Settings) error {
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	if e := m.Engine(f); e != nil {
		return alreadyAddedError(name, e.Root())
	}
	if err := m.checkRoot(root); err != nil { // it may have moved since it was claimed
		return fmt.Errorf("add folder: %w", err)
	}
	if err := writeMarker(m.dir(root).Own(), f); err != nil {
		return fmt.Errorf("add folder: %w", err)
	}
	b := m.opts.Local.NewBatch()
	b.SetFolder(local.Folder{ID: f, Root: root})
	if set != (local.Settings{}) {
		b.SetSettings(f, set)
	}
	// Ensure that replay after a crash reaches the folder's creation.
	b.SetCommitted(f, m.opts.Machine.AppliedIndex())
	if err := b.Commit(true); err != nil {
		return err
	}
	m.saveMappings()
	return withCleanup(m.open(f, root), m.forgetRemoved(f, root))
}

// mapped reports whether the folder is in the local store. It assumes so on error.
func (m *Manager) mapped(f id.Folder) bool {
	mappings, err := m.opts.Local.Folders()
	return err != nil || slices.ContainsFunc(mappings, func(mapping local.Folder) bool { return mapping.ID == f })
}

// create creates a folder in the cluster and returns its ID.
func (m *Manager) create(ctx context.Context, name string) (id.Folder, error) {
	f := id.NewFolder()
	options := map[string]string{retention.Option: retention.Default}
	out, err := m.opts.Proposer.Do(ctx, meta.FolderCmd{Op: meta.FolderCreate, ID: f, Name: name, Options: options})
	if err != nil {
		return f, err
	}
	if out.Kind == meta.Refused {
		return f, errors.New(out.Reason)
	}
	return f, m.opts.MetaStore.Flush() // so that the folder survives losing the log
}

// remove stops syncing a folder on this node. It leaves the files and deletes the marker, so
// the directory can be added again.
//
// File contents that history needs are packed first, and unreadable counts the files that could
// not be read. If packing fails, the folder keeps syncing, unless it was removed everywhere.
// durable means that enough keepers hold the head, so that only newer changes need packing.
func (m *Manager) remove(ctx context.Context, f id.Folder, everywhere, durable bool) (unreadable int, err error) {
	clusterNeedsFiles := !everywhere && !durable
	keeperNeedsFiles := everywhere && m.protects(f) // Another node may be erasing the folder.
	rescue := clusterNeedsFiles || keeperNeedsFiles || m.needsRescue(f)
	if e := m.Engine(f); e != nil && rescue { // slow, so do most of it without the lock
		_, err := e.Content().Rescue(ctx)
		mustProceed := everywhere && ctx.Err() == nil
		if err != nil && !mustProceed {
			return 0, err
		}
	}
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	e := m.Engine(f)
	if e == nil {
		return 0, nil
	}
	m.close(f)
	if !rescue && durable {
		info, err := e.Inspect().Info()
		uncommitted := info.LocalChanges + info.Tentative.CarriedSaves
		rescue = err != nil || info.Phase != folder.StateRunning || uncommitted > 0 || m.needsRescue(f)
	}
	if rescue {
		if unreadable, err = e.Content().Rescue(ctx); err == nil { // changes since the first pass
			err = e.Content().RescueDisplaced(ctx)
		}
	}
	if everywhere {
		if err != nil {
			m.opts.Log.Warn("cannot store the files of a removed folder; keep them if you may want to restore it", "root", e.Root(), "error", err)
		}
		set, readErr := m.opts.Local.Settings(f)
		err = errors.Join(readErr, m.recordRemoved(f, e.Root(), set))
	}
	if err == nil {
		err = m.vacate(ctx, f, e.Root(), everywhere)
	}
	if err != nil {
		return 0, errors.Join(err, m.open(f, e.Root()))
	}
	m.opts.Proposer.Release(f) // queued proposals are still sent
	if err := content.Forget(m.opts.Local, m.opts.Chunks, f); err != nil {
		return unreadable, err
	}
	m.saveMappings()
	if e.ReadOnly() {
		return unreadable, m.dir(e.Root()).RemoveAnnex()
	}
	if err := checkMarker(e.Root(), f); errors.Is(err, errMarked) {
		return unreadable, nil // the marker now belongs to another folder
	}
	if err := os.Remove(folder.MarkerPath(e.Root())); err != nil && !errors.Is(err, os.ErrNotExist) {
		return unreadable, fmt.Errorf("remove folder marker: %w", err)
	}
	return unreadable, nil
}

var errOnlyHistory = errors.New("no other keeper has all of its history")

// vacate moves the packs in a folder to the home, or records where they stay. It fails rather than leave
// the only history of a folder that the cluster still has in a directory that the user may delete.
func (m *Manager) vacate(ctx context.Context, f id.Folder, root string, everywhere bool) error {
	if err := m.opts.Chunks.Vacate(ctx, f); err != nil {
		if !everywhere && chunks.HasFolderPacks(root, f) && !m.keptElsewhere(f) {
			return fmt.Errorf("%w, and %s cannot be moved to the home directory: %w", errOnlyHistory, packsDir(root), err)
		}
		m.opts.Log.Warn("history remains in a directory that is no longer synced", "path", packsDir(root), "error", err)
	}
	return m.opts.Local.SetNote(mappings.FormerRootNote(f), []byte(root), true)
}

func (m *Manager) keptElsewhere(f id.Folder) bool {
	v := m.opts.Machine.View()
	defer v.Close()
	r, err := v.Replication(f)
	return err == nil && slices.ContainsFunc(r.Keepers, func(k meta.Keeper) bool { return k.ID != m.opts.Self && k.Complete() >= r.Head })
}

// saveMappings updates folders.json. A failure is only logged, because the next start writes it
// again.
func (m *Manager) saveMappings() {
	v := m.opts.Machine.View()
	defer v.Close()
	all, _ := v.Folders() // The saved names remain.
	names := make(map[id.Folder]string)
	for _, f := range all {
		names[f.ID] = f.Name
	}
	if err := mappings.Save(m.opts.Home, m.opts.Local, names); err != nil {
		m.opts.Log.Warn("cannot update folders.json", "error", err)
	}
}
