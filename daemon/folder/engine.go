// Package folder syncs one folder.
//
//	watcher -> ingest ---> reconcile.PlanLocal --> outbox -> Raft
//	                              ^     |
//	                            synced tree
//	                              |     ^
//	Raft ----> schedule -> reconcile.PlanRemote -> pull ---> disk
//
// One goroutine, the loop (loop.go), owns the synced tree, the outbox and both queues, and calls the
// planner. Workers hash, download and install (jobs.go), and report back to it. Other goroutines read
// the snapshots that it publishes (board.go), or send it a function to run (inbox.go).
//
// Engine starts and stops the loop, and takes requests. It hands out an Inspector, an Editor and the other
// parts, which assemble.go connects.
//
// Content that is not in history is never overwritten. An operation runs only if its entry has no
// queued change and the file still matches its record. Without a leader, package tentative lets the
// remote tree include the queue, which then keeps the versions that are replaced.
package folder

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"runtime"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/guestgate"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/merge/textmerge"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/content"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/deleteguard"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/ingest"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/adopt"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/aside"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/integrity"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/recovery"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/restoreguard"
	"github.com/lockstep-sync/lockstep/daemon/folder/trace"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/attrs"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/watcher"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
	"github.com/lockstep-sync/lockstep/watcher/settle"
)

// Mode is the direction in which a node syncs a folder.
type Mode string

// Modes.
const (
	ModeBoth    Mode = "both"
	ModeSend    Mode = "send"
	ModeReceive Mode = "receive"
)

// Options configures an Engine. To change a setting, replace the engine. The fields up to Caught are required.
type Options struct {
	ID      id.Folder
	Root    string // absolute path
	Self    id.Node
	Machine *meta.StateMachine
	Local   *local.DB
	Chunks  *chunks.Store
	Lane    *propose.Lane
	Peers   fetch.Puller
	// Caught blocks until the state machine has applied all that it had before the last stop.
	Caught func(ctx context.Context) error

	// Claim, if set, is called before the engine touches the directory. If another daemon syncs the directory, Claim
	// returns the reason with which the engine halts.
	Claim func() *reason.Reason
	// HasLeader reports whether this node knows a leader. If it is nil, there always is one. Call
	// Engine.LeaderChanged when the result changes.
	HasLeader func() bool
	// QueueLimit is the number of queued changes beyond which Carry fails, or 0 for 200,000.
	QueueLimit int
	// Share serves files to peers while they are being downloaded.
	Share *fetch.ForwardCache
	// Wake receives when a peer may have content that was missing.
	Wake <-chan struct{}
	// Lacking is called when more content has turned out to be missing. It must not block.
	Lacking func()
	// Upload lets large files wait to be packed while peers pull them.
	Upload func() content.Upload
	// AskKeepers is described at content.Receipt.Await.
	AskKeepers func(context.Context)
	// Moved is called when the applied revision changes.
	Moved func()
	// Room, Reserve, CacheRoom, Online, IsKeeper and HeldBack are described at workspace.Workspace.
	Room      func() error
	Reserve   vfs.Reserve
	CacheRoom func() int64
	Online    func(id.Node) bool
	IsKeeper  func() bool
	HeldBack  func() bool
	Log       *slog.Logger
	// CheckDatabase examines snapshots of SQLite databases. It is required if the folder can contain one.
	CheckDatabase sqlite.Checker

	Mode Mode
	// Guest is nil unless the folder is another person's.
	Guest *guestgate.Policy
	// ReadOnly is true if FS opens a read-only directory; see package rootdir. It requires ModeSend.
	ReadOnly bool
	// Only selects the paths that this node syncs.
	Only *ignore.Only
	// Paused stops syncing. OnDisk is then the revision that was applied before.
	Paused bool
	OnDisk id.Revision
	// Thin is true for history=thin.
	Thin bool
	// SharedAttrs, Privileged and LocalPermissions are described at workspace.Workspace.
	SharedAttrs      attrs.Scope
	Privileged       bool
	LocalPermissions bool
	// ScanEvery and Settle are passed to the watcher.
	ScanEvery time.Duration
	Settle    settle.Config

	// FS, Signals and Boot replace vfs.OpenReal, file events and vfs.BootID.
	FS      func(root string) (vfs.FS, error)
	Signals *watcher.Injector
	Boot    func(root string) string
}

func (o Options) workspace() *workspace.Workspace {
	ws := &workspace.Workspace{
		ID: o.ID, Root: o.Root, Self: o.Self, Machine: o.Machine, Local: o.Local, Chunks: o.Chunks.For(o.ID),
		Log:   cmp.Or(o.Log, slog.New(slog.DiscardHandler)).With("component", "folder", "folder", o.ID),
		Trace: trace.New(), OpenRoot: o.FS, Room: o.Room, Reserve: o.Reserve, CacheRoom: o.CacheRoom, Online: o.Online,
		IsKeeper: o.IsKeeper, HeldBack: o.HeldBack, SharedAttrs: o.SharedAttrs, Privileged: o.Privileged,
		CheckDatabase: o.CheckDatabase, LocalPermissions: o.LocalPermissions,
		AsideNoted: make(chan struct{}, 1),
	}
	if o.Guest != nil {
		ws.Guest = true
		ws.Trusted = o.Guest.Trusted
	}
	if o.FS == nil {
		ws.OpenRoot = vfs.OpenReal
	}
	if o.Room == nil {
		ws.Room = func() error { return nil }
	}
	return ws
}

// merges reports whether the node merges text files and Git repositories.
func (o Options) merges() bool { return o.Mode == ModeBoth && o.Guest == nil }

// Engine syncs one folder. Run it once. Its other methods are safe for concurrent use.
//
// It has only what all goroutines may use. The state of syncing is in the loop, which it cannot reach
// except through the inbox.
type Engine struct {
	opts  Options
	ws    *workspace.Workspace
	scope *scope
	board *board
	inbox *inbox

	watch    *watcher.Watcher
	puller   *pull.Puller
	packer   *content.Packer
	checker  *integrity.Checker
	recovery *recovery.Guard
	deletes  *deleteguard.Guard
	restore  *restoreguard.Guard
	census   *census
	aside    *aside.Recorder
	// unignored is only handed on, to the puller and the loop.
	unignored *unignored
	// ingest configures the loop's ingester.
	ingest ingest.Options

	inspector    *Inspector
	editor       *Editor
	forgetter    *Forgetter
	stranded     *StrandedSearch
	transactions *Transactions
}

// windowsQuiet keeps the watcher from opening a file between quick saves. On Windows, the next save could
// fail because of that.
const windowsQuiet = 200 * time.Millisecond

// New returns an engine. It does no I/O.
func New(o Options) *Engine {
	o.Mode = cmp.Or(o.Mode, ModeBoth)
	if o.Guest != nil { // The owner does not choose who owns a file here, or its extended attributes.
		o.SharedAttrs = 0
		o.Privileged = false
	}
	if o.ReadOnly { // What a power loss or a remount has done to the directory cannot be repaired.
		o.Boot = func(string) string { return "read-only" }
	}
	if runtime.GOOS == "windows" {
		o.Settle.Quiet = cmp.Or(o.Settle.Quiet, windowsQuiet)
	}
	if o.Boot == nil {
		o.Boot = vfs.BootID
	}
	if o.AskKeepers == nil {
		o.AskKeepers = func(context.Context) {}
	}
	if o.HasLeader == nil {
		o.HasLeader = func() bool { return true }
	}
	e := &Engine{opts: o, ws: o.workspace(), board: newBoard(o)}
	e.inbox = newInbox(e.ws, e.board)
	e.assemble()
	return e
}

// Run syncs the folder until ctx is done, and then returns nil. An error means that the folder has
// halted, which never deletes anything on other nodes.
func (e *Engine) Run(ctx context.Context) error {
	defer close(e.board.stopped)
	err := e.run(ctx)
	if err == nil || ctx.Err() != nil {
		return nil
	}
	err = explain(e.ws.Root, e.ws.ID, err)
	e.board.update(func(s *snapshot) {
		s.phase = StateHalted
		s.err = err
	})
	e.ws.Log.Error("folder halted", "root", e.ws.Root, "error", err)
	return err
}

func (e *Engine) run(ctx context.Context) error {
	if e.opts.Claim != nil {
		if inUse := e.opts.Claim(); inUse != nil {
			return &HaltError{Reason: inUse, cause: errRootInUse}
		}
	}
	capabilities, err := e.ws.Local.Capabilities(e.ws.ID)
	if err != nil {
		return fmt.Errorf("read what the filesystem of %q supports: %w", e.ws.Root, err)
	}
	e.ws.SetCapabilities(capabilities)
	l := e.newLoop()
	l.readRights()
	if e.opts.Mode != ModeReceive {
		if err := e.deletes.Load(); err != nil {
			return err
		}
	}
	if err := e.checker.Load(); err != nil {
		return err
	}
	if e.opts.Paused {
		return runAll(ctx, e.packer.Run, l.serveWhilePaused)
	}
	return e.runUnpaused(ctx, l)
}

func (e *Engine) runUnpaused(ctx context.Context, l *loop) error {
	open, err := e.transactions.load(l.reserved)
	if err != nil {
		return err
	}
	if err := e.prepare(ctx, l); err != nil {
		return err
	}
	defer e.recovery.Stop()
	e.ws.Chunks.Imports().Expect(e.incomingBytes)
	defer e.ws.Chunks.Imports().Expect(nil)
	components := []func(context.Context) error{
		e.packer.Run,
		func(ctx context.Context) error { return e.transactions.run(ctx, open) },
		func(ctx context.Context) error { return e.recovery.Run(ctx, e.inbox.exclusively) },
		l.run, e.watch.Run, e.puller.Run, e.checker.Run, e.deletes.Run, e.restore.Run, e.census.run, e.aside.Run,
	}
	if e.opts.Only != nil {
		components = append(components, e.stranded.run)
	}
	if e.opts.merges() {
		merger := textmerge.Merger{Workspace: e.ws, Peers: e.opts.Peers, Submit: e.Submit}
		components = append(components, merger.Run, l.git.Run)
	}
	err = runAll(ctx, components...)
	e.restore.Stop(err)
	return err
}

// runAll runs components concurrently. The first error stops them all.
func runAll(ctx context.Context, components ...func(context.Context) error) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, run := range components {
		g.Go(func() error { return run(ctx) })
	}
	return g.Wait()
}

// prepare makes the synced tree describe the disk again. Until then, a difference between the two may be the
// work of a crash, a restore or a new setting, and would be sent as if the user had made it.
func (e *Engine) prepare(ctx context.Context, l *loop) error {
	if err := e.ws.CheckRoot(); err != nil {
		return err
	}
	if err := e.scope.loadLocalRules(); err != nil {
		return err
	}
	if err := l.unignored.load(); err != nil {
		return err
	}
	l.policy = e.scope.policy()
	if err := e.aside.Begin(ctx); err != nil {
		return err
	}

	// A restored directory halts the folder before anything is written to it.
	if err := e.restore.Check(); err != nil {
		return err
	}
	generation, err := e.ws.Local.Generation(e.ws.ID)
	if err != nil {
		return fmt.Errorf("read the generation of %q: %w", e.ws.Root, err)
	}
	l.notedRevision = generation.Revision
	e.ws.Probe()
	if generation.Time == 0 {
		if err := e.restore.Begin(); err != nil {
			return err
		}
	}

	// An interrupted job may have changed files and not yet their records.
	if err := e.puller.Recover(ctx); err != nil {
		return fmt.Errorf("finish interrupted changes in %q: %w", e.ws.Root, err)
	}
	if err := l.outbox.Load(); err != nil {
		return err
	}
	if err := l.git.Load(); err != nil {
		return err
	}

	// The remaining steps read history, so it must be as complete as it was when the records were written.
	// That can take a while, and the status shows the queue meanwhile.
	e.board.update(func(s *snapshot) {
		s.phase = StateWaitingForLog
		s.queued = l.outbox.Len()
		s.tentative = l.tentative.Status(s.pulls)
	})
	if err := e.opts.Caught(ctx); err != nil {
		return err
	}

	// Correct the records for what has happened since the last run: another filesystem, a move of the
	// folder, a power loss, or a history that has lost versions. Each step needs to be the only writer of
	// records, so they precede the loop.
	if err := recovery.AdoptFilesystem(ctx, e.ws); err != nil {
		return err
	}
	if err := e.restore.CatchUpMoved(ctx, l.outbox); err != nil {
		return err
	}
	if err := recovery.AdoptMovedRoot(ctx, e.ws); err != nil {
		return err
	}
	if err := e.recovery.Start(ctx, e.opts.Boot(e.ws.Root)); err != nil {
		return err
	}
	if err := recovery.AdoptHistory(e.ws, l.outbox, e.scope.receiveOnly()); err != nil {
		return err
	}
	if err := adopt.Locate(ctx, e.ws); err != nil {
		return err
	}

	// Follow the settings: untrack what is now excluded, and adopt the files that no longer are.
	if err := adopt.Exclude(ctx, e.ws, e.Selection()); err != nil {
		return err
	}
	if err := adopt.Reindex(ctx, e.ws, e.opts.Only); err != nil {
		return err
	}
	// This machine may have the only copy of content that the owner has lost, and syncing could replace it.
	if guest := e.opts.Guest; guest != nil && guest.OfferFiles != nil {
		if err := guest.OfferFiles(ctx); err != nil {
			return err
		}
	}
	if err := adopt.Attributes(ctx, e.ws, e.opts.Mode != ModeReceive, e.opts.Mode != ModeSend); err != nil {
		return err
	}

	// The watcher must know which ignore files are still to come before its first scan, or it would report
	// the files that they ignore.
	view := e.ws.Machine.View()
	defer view.Close()
	if err := l.withTrees(view, l.compareAtStart); err != nil {
		return err
	}
	l.publish()
	return nil
}

// Inspect returns the reports on the folder's state.
func (e *Engine) Inspect() *Inspector { return e.inspector }

// Editor returns what changes the folder's disk on the user's behalf.
func (e *Engine) Editor() *Editor { return e.editor }

// Forgetter returns what stops ignored paths from syncing.
func (e *Engine) Forgetter() *Forgetter { return e.forgetter }

// Stranded returns the search for files in the places that the "only" setting excludes.
func (e *Engine) Stranded() *StrandedSearch { return e.stranded }

// Transactions returns the folder's transactions.
func (e *Engine) Transactions() *Transactions { return e.transactions }

// RestoreGuard returns the choices for a directory that was restored from a backup.
func (e *Engine) RestoreGuard() *restoreguard.Guard { return e.restore }

// LeaderChanged has the folder call Options.HasLeader again. It does not block.
func (e *Engine) LeaderChanged() { raise(e.inbox.leaderChanged) }

// RightsChanged has the folder call guestgate.Policy.Rights again. It does not block.
func (e *Engine) RightsChanged() { raise(e.inbox.rightsChanged) }

// Store is workspace.Workspace.Store.
func (e *Engine) Store(ctx context.Context, r io.ReaderAt, size int64) (chunks.File, error) {
	return e.ws.Store(ctx, r, size)
}

// Root returns the folder's absolute path.
func (e *Engine) Root() string { return e.ws.Root }

// SharedAttrs returns Options.SharedAttrs.
func (e *Engine) SharedAttrs() attrs.Scope { return e.opts.SharedAttrs }

// ReadOnly returns Options.ReadOnly.
func (e *Engine) ReadOnly() bool { return e.opts.ReadOnly }

// Recheck has the folder look at a path that may have changed without an event.
func (e *Engine) Recheck(p id.Path) { e.watch.Recheck(p) }

// Paused reports whether the folder is paused.
func (e *Engine) Paused() bool { return e.opts.Paused }

// MarkerPath returns the path of the file that holds a folder's ID.
func MarkerPath(root string) string { return filepath.Join(root, id.ReservedName, "folder") }

// CheckRoot returns an error unless root exists and has the marker of folder f.
func CheckRoot(root string, f id.Folder) error { return watcher.CheckMarker(root, f) }

// SaveBases calls adopt.SaveBases. The engine must have stopped.
func (e *Engine) SaveBases() error { return adopt.SaveBases(e.ws) }
