package folder

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/recovery"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/watcher"
)

// A directory that was restored from a backup looks as if the user had undone all later changes. Its
// generation gives it away. The engine then halts until the user calls CatchUp or Publish, or the newer
// directory returns. A receive-only folder sends nothing, so it never halts for this.

// generationDelay is the time from a change to the next generation. It keeps that write out of the way
// of the change, and lets one write cover many.
const generationDelay = 2 * time.Second

// noteChange has a new generation started soon, because the synced tree has changed. It does not block.
func (e *Engine) noteChange() {
	select {
	case e.treeChanged <- struct{}{}:
	default:
	}
}

// runGenerations starts a generation after changes, until ctx is done or the directory was restored.
func (e *Engine) runGenerations(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-e.treeChanged:
			e.noteChange() // It stays due until advanceGeneration takes it.
		}
		if ctxutil.Sleep(ctx, generationDelay) != nil {
			return nil
		}
		if err := e.advanceGeneration(); err != nil {
			return err
		}
	}
}

// advanceGeneration starts a generation if one is due. It fails only if the directory was restored.
func (e *Engine) advanceGeneration() error {
	select {
	case <-e.treeChanged:
	default:
		return nil
	}
	advance := e.ws.AdvanceGeneration
	if e.receiveOnly() {
		advance = e.ws.ResetGeneration
	}
	err := advance(e.board.get().applied)
	if isRestored(err) {
		return err
	}
	if err != nil {
		e.ws.Log.Warn("cannot mark the folder's directory as up to date", "error", err)
	}
	return nil
}

// endGeneration records the last changes of a run that ended with runErr, or else that a restore may
// have interrupted it. A lost marker counts too, because a restore empties or removes it for a moment.
func (e *Engine) endGeneration(runErr error) {
	lostMarker := errors.Is(runErr, watcher.ErrRootMissing)
	if !lostMarker && e.checkGeneration() == nil {
		_ = e.advanceGeneration() // The next start notices a restore.
		return
	}
	generation, err := e.ws.Local.Generation(e.ws.ID)
	if err == nil {
		generation.Interrupted = time.Now()
		b := e.ws.Local.NewBatch()
		b.SetGeneration(e.ws.ID, generation)
		err = b.Commit(true)
	}
	if err != nil {
		e.ws.Log.Warn("cannot record when the folder was restored", "error", err)
	}
}

func isRestored(err error) bool {
	_, ok := errors.AsType[*workspace.RestoredError](err)
	return ok
}

func restoredReason(root string, restored *workspace.RestoredError) *reason.Reason {
	r := &reason.Reason{Code: reason.RootRestored, Path: root}
	if restored.Found.Time != 0 {
		r.Time = time.Unix(0, restored.Found.Time)
	}
	return r
}

// checkGeneration returns a *workspace.RestoredError if the folder must not sync.
func (e *Engine) checkGeneration() error {
	if e.receiveOnly() {
		return nil
	}
	f, err := e.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	return e.ws.CheckGeneration(f)
}

// checkRestored is checkGeneration for a folder that is starting. A directory that the user has just moved
// the folder to is expected to lack the latest changes, so it passes, and is left to catchUpMoved.
func (e *Engine) checkRestored() error {
	mapping, _, err := e.ws.Local.Folder(e.ws.ID)
	if err != nil {
		return err
	}
	if mapping.Moved {
		return nil
	}
	return e.checkGeneration()
}

// catchUpMoved catches up without asking if checkRestored has let an older directory pass.
func (e *Engine) catchUpMoved(ctx context.Context) error {
	if err := e.checkRestored(); err != nil {
		return err
	}
	backup, err := e.backup(ctx)
	if errors.Is(err, ErrNothingHeld) {
		return nil
	}
	if err != nil {
		return err
	}
	_, err = e.catchUp(ctx, backup, e.outbox)
	return err
}

// backup describes the directory. It returns ErrNothingHeld unless that was restored.
func (e *Engine) backup(ctx context.Context) (recovery.Backup, error) {
	err := e.checkGeneration()
	if err == nil {
		return recovery.Backup{}, ErrNothingHeld
	}
	restored, ok := errors.AsType[*workspace.RestoredError](err)
	if !ok {
		return recovery.Backup{}, err
	}
	backup := recovery.Backup{Generation: restored.Found, Only: e.selection.Load()}
	if backup.Generation.Revision != 0 {
		return backup, nil
	}
	backup.Generation.Revision, err = recovery.EstimateRevision(ctx, e.ws)
	return backup, err
}

// AwaitsChoice reports whether the engine has halted because its directory was restored from a backup,
// and that is still so. Another engine would halt too.
func (e *Engine) AwaitsChoice() bool {
	return isRestored(e.board.get().err) && isRestored(e.checkGeneration())
}

// Restored describes a directory that was restored from a backup.
type Restored struct {
	recovery.Difference
	// Sent counts the files that the restore had changed on all nodes before it was noticed.
	Sent int
	// Where is the directory to which the outdated paths were moved, relative to the root, or "".
	Where string
}

// CompareRestored returns what CatchUp or Publish would, and changes nothing. These three methods
// are for an engine that AwaitsChoice. They return ErrNothingHeld if the newer directory is back.
func (e *Engine) CompareRestored(ctx context.Context) (Restored, error) {
	backup, err := e.haltedBackup(ctx)
	if err != nil {
		return Restored{}, err
	}
	retraction, err := backup.Retraction(e.ws)
	if err != nil {
		return Restored{}, err
	}
	diff, err := backup.Compare(ctx, e.ws)
	return Restored{Difference: diff, Sent: retraction.Files}, err
}

// haltedBackup is like backup, and waits until the directory can be compared with history.
func (e *Engine) haltedBackup(ctx context.Context) (recovery.Backup, error) {
	select {
	case <-e.board.stopped:
	case <-ctx.Done():
		return recovery.Backup{}, context.Cause(ctx)
	}
	if err := e.opts.Caught(ctx); err != nil {
		return recovery.Backup{}, err
	}
	return e.backup(ctx)
}

// CatchUp undoes what the restore has sent and moves the outdated files aside, so that the next engine
// installs the head and proposes only what was edited since the restore. No other engine may run
// meanwhile. It can be repeated after an error.
func (e *Engine) CatchUp(ctx context.Context) (Restored, error) {
	backup, err := e.haltedBackup(ctx)
	if err != nil {
		return Restored{}, err
	}
	e.ws.Probe() // It may be another disk.
	if err := e.puller.Recover(ctx); err != nil {
		return Restored{}, fmt.Errorf("finish interrupted changes in %q: %w", e.ws.Root, err)
	}
	if err := recovery.AdoptFilesystem(ctx, e.ws); err != nil {
		return Restored{}, err
	}
	queue := outbox.New(e.ws, e.opts.Lane) // The engine may have halted before it loaded its own.
	if err := queue.Load(); err != nil {
		return Restored{}, err
	}
	return e.catchUp(ctx, backup, queue)
}

func (e *Engine) catchUp(ctx context.Context, backup recovery.Backup, queue *outbox.Outbox) (out Restored, err error) {
	retraction, err := backup.Retraction(e.ws)
	if err != nil {
		return out, err
	}
	for _, commit := range retraction.Commits {
		if _, err := queue.Add(e.ws.Local.NewBatch(), commit); err != nil {
			return out, err
		}
	}
	out.Sent = retraction.Files
	if out.Difference, err = backup.Adopt(ctx, e.ws); err != nil {
		return out, err
	}
	if out.Where, err = e.setAside(out.Outdated.Roots); err != nil {
		return out, err
	}
	e.ws.Log.Warn("catching up after a restore", "outdated", out.Outdated.Files, "missing", out.Missing.Files, "edited", out.Edited, "moved_to", out.Where)
	return out, e.ws.ResetGeneration(backup.Generation.Revision)
}

// setAside durably moves paths to a new directory below vfs.RevertedDir, and returns that.
func (e *Engine) setAside(paths []id.Path) (where string, err error) {
	f, err := e.ws.Open()
	if err != nil {
		return "", err
	}
	defer f.Close()
	var r Reverted
	if err := r.chooseDir(f, paths); err != nil {
		return "", err
	}
	for _, p := range paths {
		if st, _ := f.Lstat(p); isOpenDatabase(f, p, st) {
			return r.Where, fmt.Errorf("move %q aside: %w", string(p), sqlite.ErrBusy)
		}
		if err := moveAside(f, p, id.Path(r.Where)+"/"+p); err != nil {
			return r.Where, fmt.Errorf("move %q aside: %w", string(p), err)
		}
	}
	return r.Where, f.SyncAll()
}

// Publish accepts the directory as it is, so that the next engine proposes all differences as changes.
// No other engine may run meanwhile.
func (e *Engine) Publish(ctx context.Context) (Restored, error) {
	out, err := e.CompareRestored(ctx)
	if err != nil {
		return out, err
	}
	e.ws.Log.Warn("sending the state of a restored folder", "outdated", out.Outdated.Files, "missing", out.Missing.Files)
	return out, e.ws.ResetGeneration(0)
}
