// Package restoreguard keeps a directory that was restored from a backup from undoing newer work.
//
// Such a directory looks as if the user had undone all later changes. Its generation gives it away. The
// engine then halts until the user calls CatchUp or Publish, or the newer directory returns. A receive-only
// folder sends nothing, so it never halts for this.
package restoreguard

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/push/deleteguard"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/recovery"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/revert"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/watcher"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// Options configures a Guard. All fields are required, and the functions must be safe for concurrent use.
type Options struct {
	Workspace *workspace.Workspace
	Lane      *propose.Lane
	// ReceiveOnly reports whether local changes stay local.
	ReceiveOnly func() bool
	// Selection returns the paths that this node syncs.
	Selection func() *ignore.Only
	// Applied returns the newest revision that is on disk.
	Applied func() id.Revision
	// HaltCause returns why the engine has halted, or nil. Stopped is closed once it has stopped.
	HaltCause func() error
	Stopped   <-chan struct{}
	// Caught blocks until the state machine has applied all that it had before the last stop.
	Caught func(context.Context) error
	// Recover finishes the changes to the disk that were interrupted.
	Recover func(context.Context) error
	// BeforeAside is called with the outdated paths, which may include ignore files, before they are set aside.
	BeforeAside func([]id.Path) error
}

// Guard protects one folder. The engine calls Check, Begin, CatchUpMoved, Run and Stop in that order.
// The other methods are safe for concurrent use.
type Guard struct {
	opts Options
	ws   *workspace.Workspace
	// treeChanged has a value while a new generation is due.
	treeChanged chan struct{}
}

// New returns a Guard. It does no I/O.
func New(o Options) *Guard {
	return &Guard{opts: o, ws: o.Workspace, treeChanged: make(chan struct{}, 1)}
}

// generationDelay is the time from a change to the next generation. It keeps that write out of the way
// of the change, and lets one write cover many.
const generationDelay = 2 * time.Second

// NoteChange has a new generation started soon, because the synced tree has changed. It does not block.
func (g *Guard) NoteChange() {
	select {
	case g.treeChanged <- struct{}{}:
	default:
	}
}

// Begin starts the first generation of a folder that has none, so that even its earliest backup has one.
func (g *Guard) Begin() error {
	g.NoteChange()
	return g.advance()
}

// Run starts a generation after changes, until ctx is done or the directory was restored.
func (g *Guard) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-g.treeChanged:
			g.NoteChange() // It stays due until advance takes it.
		}
		if ctxutil.Sleep(ctx, generationDelay) != nil {
			return nil
		}
		if err := g.advance(); err != nil {
			return err
		}
	}
}

// advance starts a generation if one is due. It fails only if the directory was restored.
func (g *Guard) advance() error {
	select {
	case <-g.treeChanged:
	default:
		return nil
	}
	start := g.ws.AdvanceGeneration
	if g.opts.ReceiveOnly() {
		start = g.ws.ResetGeneration
	}
	err := start(g.opts.Applied())
	if isRestored(err) {
		return err
	}
	if err != nil {
		g.ws.Log.Warn("cannot mark the folder's directory as up to date", "error", err)
	}
	return nil
}

// Stop records the last changes of a run that ended with runErr, or else that a restore may
// have interrupted it. A lost marker counts too, because a restore empties or removes it for a moment.
func (g *Guard) Stop(runErr error) {
	lostMarker := errors.Is(runErr, watcher.ErrRootMissing)
	if !lostMarker && g.compareGenerations() == nil {
		_ = g.advance() // The next start notices a restore.
		return
	}
	generation, err := g.ws.Local.Generation(g.ws.ID)
	if err == nil {
		generation.Interrupted = time.Now()
		b := g.ws.Local.NewBatch()
		b.SetGeneration(g.ws.ID, generation)
		err = b.Commit(true)
	}
	if err != nil {
		g.ws.Log.Warn("cannot record when the folder was restored", "error", err)
	}
}

func isRestored(err error) bool {
	_, ok := errors.AsType[*workspace.RestoredError](err)
	return ok
}

// compareGenerations returns a *workspace.RestoredError if the folder must not sync.
func (g *Guard) compareGenerations() error {
	if g.opts.ReceiveOnly() {
		return nil
	}
	f, err := g.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	return g.ws.CheckGeneration(f)
}

// Check returns a *workspace.RestoredError if the folder must not start. A directory that the user has just
// moved the folder to is expected to lack the latest changes, so it passes, and is left to CatchUpMoved.
func (g *Guard) Check() error {
	mapping, _, err := g.ws.Local.Folder(g.ws.ID)
	if err != nil {
		return fmt.Errorf("read whether the folder was moved: %w", err)
	}
	if mapping.Moved {
		return nil
	}
	return g.compareGenerations()
}

// CatchUpMoved takes back the deletions that a move of the folder has caused, and catches up without asking
// if Check has let an older directory pass. It adds commits to queue, which nothing else may use meanwhile.
func (g *Guard) CatchUpMoved(ctx context.Context, queue *outbox.Outbox) error {
	mapping, _, err := g.ws.Local.Folder(g.ws.ID)
	if err != nil {
		return fmt.Errorf("read whether the folder was moved: %w", err)
	}
	if !mapping.Moved {
		return g.compareGenerations()
	}
	// Otherwise the files that the move has deleted would look outdated, and be set aside.
	if err := deleteguard.TakeBackMoved(g.ws, queue); err != nil {
		return err
	}
	backup, err := g.backup(ctx)
	if errors.Is(err, revert.ErrNothingHeld) {
		return nil
	}
	if err != nil {
		return err
	}
	_, err = g.catchUp(ctx, backup, queue)
	return err
}

// backup describes the directory. It returns revert.ErrNothingHeld unless that was restored.
func (g *Guard) backup(ctx context.Context) (recovery.Backup, error) {
	err := g.compareGenerations()
	if err == nil {
		return recovery.Backup{}, revert.ErrNothingHeld
	}
	restored, ok := errors.AsType[*workspace.RestoredError](err)
	if !ok {
		return recovery.Backup{}, err
	}
	backup := recovery.Backup{Generation: restored.Found, Only: g.opts.Selection()}
	if backup.Generation.Revision != 0 {
		return backup, nil
	}
	backup.Generation.Revision, err = recovery.EstimateRevision(ctx, g.ws)
	return backup, err
}

// AwaitsChoice reports whether the engine has halted because its directory was restored from a backup,
// and that is still so. Another engine would halt too.
func (g *Guard) AwaitsChoice() bool {
	return isRestored(g.opts.HaltCause()) && isRestored(g.compareGenerations())
}

// Result describes a directory that was restored from a backup.
type Result struct {
	recovery.Difference
	// Sent counts the files that the restore had changed on all nodes before it was noticed.
	Sent int
	// Where is the directory to which the outdated paths were moved, relative to the root, or "".
	Where string
}

// Compare returns what CatchUp or Publish would, and changes nothing. These three methods
// are for an engine that AwaitsChoice. They return revert.ErrNothingHeld if the newer directory is back.
func (g *Guard) Compare(ctx context.Context) (Result, error) {
	backup, err := g.haltedBackup(ctx)
	if err != nil {
		return Result{}, err
	}
	retraction, err := backup.Retraction(g.ws)
	if err != nil {
		return Result{}, err
	}
	diff, err := backup.Compare(ctx, g.ws)
	return Result{Difference: diff, Sent: retraction.Files}, err
}

// haltedBackup is like backup, and waits until the directory can be compared with history.
func (g *Guard) haltedBackup(ctx context.Context) (recovery.Backup, error) {
	select {
	case <-g.opts.Stopped:
	case <-ctx.Done():
		return recovery.Backup{}, context.Cause(ctx)
	}
	if err := g.opts.Caught(ctx); err != nil {
		return recovery.Backup{}, err
	}
	return g.backup(ctx)
}

// CatchUp undoes what the restore has sent and moves the outdated files aside, so that the next engine
// installs the head and proposes only what was edited since the restore. No other engine may run
// meanwhile. It can be repeated after an error.
func (g *Guard) CatchUp(ctx context.Context) (Result, error) {
	backup, err := g.haltedBackup(ctx)
	if err != nil {
		return Result{}, err
	}
	g.ws.Probe() // It may be another disk.
	if err := g.opts.Recover(ctx); err != nil {
		return Result{}, fmt.Errorf("finish interrupted changes in %q: %w", g.ws.Root, err)
	}
	if err := recovery.AdoptFilesystem(ctx, g.ws); err != nil {
		return Result{}, err
	}
	queue := outbox.New(g.ws, g.opts.Lane) // The engine may have halted before it loaded its own.
	if err := queue.Load(); err != nil {
		return Result{}, err
	}
	return g.catchUp(ctx, backup, queue)
}

func (g *Guard) catchUp(ctx context.Context, backup recovery.Backup, queue *outbox.Outbox) (Result, error) {
	var out Result
	retraction, err := backup.Retraction(g.ws)
	if err != nil {
		return out, err
	}
	for _, commit := range retraction.Commits {
		if _, err := queue.Add(g.ws.Local.NewBatch(), commit); err != nil {
			return out, fmt.Errorf("queue the undoing of what the restore has sent: %w", err)
		}
	}
	out.Sent = retraction.Files
	if out.Difference, err = backup.Adopt(ctx, g.ws); err != nil {
		return out, err
	}
	if err := g.opts.BeforeAside(out.Outdated.Roots); err != nil {
		return out, err
	}
	if out.Where, err = revert.SetAside(g.ws, out.Outdated.Roots); err != nil {
		return out, err
	}
	g.ws.Log.Warn("catching up after a restore",
		"outdated", out.Outdated.Files, "missing", out.Missing.Files, "edited", out.Edited, "moved_to", out.Where)
	return out, g.ws.ResetGeneration(backup.Generation.Revision)
}

// Publish accepts the directory as it is, so that the next engine proposes all differences as changes.
// No other engine may run meanwhile.
func (g *Guard) Publish(ctx context.Context) (Result, error) {
	out, err := g.Compare(ctx)
	if err != nil {
		return out, err
	}
	g.ws.Log.Warn("sending the state of a restored folder",
		"outdated", out.Outdated.Files, "missing", out.Missing.Files)
	return out, g.ws.ResetGeneration(0)
}
