package manager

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
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/guestgate"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/content"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/fileops"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/retention"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// Options holds the dependencies of a Manager. Most are passed on to the engines.
type Options struct {
	Self      id.Node
	Home      home.Dir
	Machine   *meta.StateMachine
	MetaStore *store.Store
	Local     *local.DB
	Chunks    *chunks.Store
	Share     *fetch.ForwardCache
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

// Manager adds, reconfigures, moves and removes the folders in a Registry, one change at a time.
// It is safe for concurrent use.
type Manager struct {
	self      id.Node
	home      home.Dir
	machine   *meta.StateMachine
	metaStore *store.Store
	local     *local.DB
	chunks    *chunks.Store
	proposer  *propose.Proposer
	heldBack  func(id.Folder) bool // may be nil
	log       *slog.Logger
	folders   *Registry
	engines   *supervisor
	pauses    *pauser
	pending   *pendingList // shared by the Services

	// changeMu serializes adding, removing and restarting folders, from the final validation
	// until the engine is running. It guards claimed and joining, the roots and IDs reserved by
	// commands in progress. Lock it after pendingList.mu and before Registry.mu.
	changeMu sync.Mutex
	claimed  map[string]struct{}
	joining  map[id.Folder]struct{}
}

// NewManager returns the Manager of an empty Registry. Call Load before Run.
func NewManager(folders *Registry, o Options) *Manager {
	m := &Manager{
		self: o.Self, home: o.Home, machine: o.Machine, metaStore: o.MetaStore, local: o.Local, chunks: o.Chunks,
		proposer: o.Proposer, heldBack: o.HeldBack, log: o.Log,
		folders: folders,
		engines: newSupervisor(folders, o),
		pending: &pendingList{
			home: o.Home, changed: o.Changed, announce: o.Peers.Kick, postponed: make(chan struct{}, 1),
		},
		claimed: make(map[string]struct{}),
		joining: make(map[id.Folder]struct{}),
	}
	m.pauses = &pauser{manager: m, machine: folders.pause, rescheduled: make(chan struct{}, 1)}
	return m
}

// Load creates the engines of the folders in the local store. Call it before serving commands
// or peers, so that a folder never appears to be missing.
func (m *Manager) Load() error {
	m.engines.opts.Pauses.SetMachinePaused(m.folders.pause.State().Paused())
	mappings, err := m.local.Folders()
	if err != nil {
		return fmt.Errorf("read the list of synced folders: %w", err)
	}
	for _, mapping := range mappings {
		if err := m.engines.preload(mapping.ID, mapping.Root); err != nil {
			return err
		}
	}
	if len(mappings) > 0 {
		m.folders.saveMappings() // Earlier versions did not save the names.
	}
	return nil
}

// Run runs the engines, and applies the cluster's changes of folders, until ctx is done.
func (m *Manager) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return m.followLog(ctx) })
	g.Go(func() error { return m.engines.run(ctx) })
	g.Go(func() error { return m.pauses.run(ctx) })
	return g.Wait()
}

// followLog stops folders that are removed from the cluster. It also saves the applied log
// index, so that the next start can replay the log without a leader.
func (m *Manager) followLog(ctx context.Context) error {
	changed, stop := m.machine.Watch()
	defer stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
		if err := m.local.SetCommitted(m.machine.AppliedIndex()); err != nil {
			return fmt.Errorf("save the applied log index: %w", err)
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
	v := m.machine.View()
	defer v.Close()
	for f, e := range m.folders.Engines() {
		rec, ok, err := v.Folder(f)
		if err != nil {
			return err
		}
		if !ok || !rec.Removed {
			continue
		}
		m.log.Info("folder was removed from the cluster; leaving its files in place",
			"folder", rec.Name, "root", e.Root())
		if _, err := m.remove(ctx, f, true, false); err != nil && ctx.Err() == nil {
			m.log.Error("cannot stop removed folder", "folder", rec.Name, "error", err)
		}
	}
	return nil
}

// add starts syncing a folder at root with the given local settings. The caller must have
// claimed root.
func (m *Manager) add(f id.Folder, name, root string, set local.Settings) error {
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	if e := m.folders.Engine(f); e != nil {
		return alreadyAddedError(name, e.Root())
	}
	if err := m.checkRoot(root); err != nil { // it may have moved since it was claimed
		return fmt.Errorf("add folder: %w", err)
	}
	if err := writeMarker(m.dir(root).Own(), f); err != nil {
		return fmt.Errorf("add folder: %w", err)
	}
	b := m.local.NewBatch()
	b.SetFolder(local.Folder{ID: f, Root: root})
	if set != (local.Settings{}) {
		b.SetSettings(f, set)
	}
	// Ensure that replay after a crash reaches the folder's creation.
	b.SetCommitted(f, m.machine.AppliedIndex())
	if err := b.Commit(true); err != nil {
		return fmt.Errorf("add folder: save the directory of %q: %w", name, err)
	}
	m.folders.saveMappings()
	return withCleanup(m.engines.open(f, root), m.forgetRemoved(f, root))
}

// CreateFolder creates an empty folder in the cluster and returns its ID. It does not make this machine sync it.
// directory is as in command.OptionDirectory, and may be empty.
func (m *Manager) CreateFolder(ctx context.Context, name, directory string) (id.Folder, error) {
	f := id.NewFolder()
	options := map[string]string{retention.Option: retention.Default, meta.OptionCopies: meta.CopiesAuto}
	if directory != "" {
		options[command.OptionDirectory] = directory
	}
	out, err := m.proposer.Do(ctx, command.FolderCmd{Op: command.FolderCreate, ID: f, Name: name, Options: options})
	if err != nil {
		return f, err
	}
	if out.Kind == meta.Refused {
		return f, errors.New(out.Reason)
	}
	return f, m.metaStore.Flush() // so that the folder survives losing the log
}

// remove stops syncing a folder on this node. It leaves the files and deletes the marker, so
// the directory can be added again.
//
// File contents that history needs are packed first, and unreadable counts the files that could
// not be read. If packing fails, the folder keeps syncing, unless it was removed everywhere.
// durable means that enough keepers hold the head, so that only newer changes need packing.
func (m *Manager) remove(ctx context.Context, f id.Folder, everywhere, durable bool) (unreadable int, err error) {
	if engine := m.folders.Engine(f); engine != nil && !everywhere {
		engine.RecordSetAside(ctx)
	}
	// History may have content that is stored nowhere but in the synced files, which the user is about to get
	// back and may delete.
	clusterNeedsFiles := !everywhere && !durable
	keeperNeedsFiles := everywhere && m.protects(f) // Another node may be erasing the folder.
	rescue := clusterNeedsFiles || keeperNeedsFiles || m.needsRescue(f)
	if engine := m.folders.Engine(f); engine != nil && rescue { // slow, so do most of it without the lock
		_, err := engine.Content().Rescue(ctx)
		// A folder that the cluster has removed cannot go on syncing, so only a cancellation stops the removal.
		mustProceed := everywhere && ctx.Err() == nil
		if err != nil && !mustProceed {
			return 0, err
		}
	}
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	engine := m.folders.Engine(f)
	if engine == nil {
		return 0, nil
	}
	m.engines.close(f)
	// The keepers had the head when the caller asked. Only now that the engine has stopped is it certain
	// whether there is anything newer.
	if !rescue && durable {
		info, err := engine.Inspect().Info()
		uncommitted := info.LocalChanges + info.Tentative.CarriedSaves
		scanned := info.Phase == folder.StateRunning && !info.Incomplete
		rescue = err != nil || !scanned || uncommitted > 0 || m.needsRescue(f)
	}
	if m.engines.opts.Guest == nil { // An owner's refusal of a guest's save is final.
		if err := m.proposer.KeepQueued(f); err != nil {
			return 0, errors.Join(err, m.engines.open(f, engine.Root()))
		}
	}
	if everywhere && !rescue { // Queued saves wait for the folder to be restored, and need their content then.
		queued, err := m.local.UnsentSaves(f)
		rescue = err != nil || queued > 0
	}
	if rescue {
		if unreadable, err = engine.Content().Rescue(ctx); err == nil { // changes since the first pass
			err = engine.Content().RescueDisplaced(ctx)
		}
	}
	if everywhere {
		if err != nil {
			m.log.Warn("cannot store the files of a removed folder; keep them if you may want to restore it",
				"root", engine.Root(), "error", err)
		}
		// The record lets a restored folder get its directory and settings back.
		set, readErr := m.local.Settings(f)
		err = errors.Join(readErr, m.recordRemoved(f, engine.Root(), set))
	}
	if err == nil {
		err = m.vacate(ctx, f, engine.Root(), everywhere)
	}
	if err != nil {
		// Nothing has been forgotten yet, so the folder can simply run again.
		return 0, errors.Join(err, m.engines.open(f, engine.Root()))
	}
	m.proposer.Release(f) // queued proposals are still sent
	if err := content.Forget(m.local, m.chunks, f); err != nil {
		return unreadable, err
	}
	m.folders.saveMappings()
	if engine.ReadOnly() {
		return unreadable, m.dir(engine.Root()).RemoveAnnex()
	}
	if err := checkMarker(engine.Root(), f); errors.Is(err, errMarked) {
		return unreadable, nil // the marker now belongs to another folder
	}
	if mappings.InUse(m.home, engine.Root()) != nil {
		return unreadable, nil // another daemon needs the marker
	}
	if err := fileops.Remove(folder.MarkerPath(engine.Root())); err != nil && !errors.Is(err, os.ErrNotExist) {
		return unreadable, fmt.Errorf("remove folder marker: %w", err)
	}
	return unreadable, nil
}

var errOnlyHistory = errors.New("no other keeper has all of its history")

// vacate moves the packs in a folder to the home, or records where they stay. It fails rather than leave
// the only history of a folder that the cluster still has in a directory that the user may delete.
func (m *Manager) vacate(ctx context.Context, f id.Folder, root string, everywhere bool) error {
	if err := m.chunks.Vacate(ctx, f); err != nil {
		if !everywhere && chunks.HasFolderPacks(root, f) && !m.keptElsewhere(f) {
			return fmt.Errorf("%w, and %s cannot be moved to the home directory: %w",
				errOnlyHistory, packsDir(root), err)
		}
		m.log.Warn("history remains in a directory that is no longer synced", "path", packsDir(root), "error", err)
	}
	if err := m.local.SetNote(mappings.FormerRootNote(f), []byte(root), true); err != nil {
		return fmt.Errorf("record %s as the former directory of the folder: %w", root, err)
	}
	return nil
}

func (m *Manager) keptElsewhere(f id.Folder) bool {
	v := m.machine.View()
	defer v.Close()
	r, err := v.Keepers(f).Replication()
	isOtherAndComplete := func(k command.Keeper) bool { return k.ID != m.self && k.Complete() >= r.Head }
	return err == nil && slices.ContainsFunc(r.Keepers, isOtherAndComplete)
}
