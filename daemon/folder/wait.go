package folder

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/schedule"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/content"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/deleteguard"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// ErrPaused is returned by commands and waits on a paused folder.
var ErrPaused = errors.New("the folder is paused on this machine")

var errStopped = errors.New("the folder has stopped")

// BlockedError lists the paths that keep a wait from succeeding until the user acts.
type BlockedError struct{ Paths []Blocked }

// Error implements error.
func (e *BlockedError) Error() string {
	path, cause := string(e.Paths[0].Path), e.Unwrap()
	if len(e.Paths) == 1 {
		return fmt.Sprintf("%q is blocked: %s", path, cause)
	}
	return fmt.Sprintf("%d paths are blocked, including %q: %s", len(e.Paths), path, cause)
}

// Unwrap returns the reason why the first path is blocked.
func (e *BlockedError) Unwrap() error { return reason.Mention(e.Paths[0].Reason) }

// End makes current and later waits and commands fail with why. Call it before replacing the engine.
func (e *Engine) End(why error) { e.board.update(func(s *snapshot) { s.ended = why }) }

// Compared waits until the synced tree reflects the "only" setting. Excluded files can then be deleted.
func (e *Engine) Compared(ctx context.Context) error { return e.board.running(ctx) }

// Stopped returns why waiting for the folder is pointless, or nil.
func (e *Engine) Stopped() error {
	if e.opts.Paused {
		return ErrPaused
	}
	if err := e.board.get().ended; err != nil {
		return err
	}
	if err := e.deletes.Refresh(); err != nil {
		return err
	}
	return heldError(e.deletes)
}

func heldError(deletes *deleteguard.Guard) error {
	if h := deletes.Held(); h != nil {
		return &HeldError{*h}
	}
	return nil
}

// Submit queues a command, such as a rollback, and returns its outcome on this node.
func (e *Engine) Submit(ctx context.Context, cmd command.Command) (meta.Outcome, error) {
	if err := e.board.running(ctx); err != nil {
		return meta.Outcome{}, err
	}
	return e.inbox.drain(ctx, func(l *loop) error {
		_, err := l.outbox.Add(e.ws.Local.NewBatch(), cmd)
		return err
	})
}

// Capture waits until the changes that are on disk now are in the outbox or wait for the user. It
// needs no quorum, and skips files that are open for writing or change whenever they are read.
func (e *Engine) Capture(ctx context.Context) error {
	_, err := e.CaptureSettled(ctx)
	return err
}

// CaptureSettled is like Capture, and returns the paths that it skipped. Of several that keep
// changing without being open, it returns only one.
func (e *Engine) CaptureSettled(ctx context.Context) (unsettled []Blocked, err error) {
	if err := e.board.running(ctx); err != nil {
		return nil, err
	}
	// The contents of a moved directory are compared only after its move is queued, and a file that
	// changes while it is read has to be read again. The limit keeps a constant writer from holding the wait.
	skipped := map[id.Path]*reason.Reason{}
	for range 4 {
		restarts := e.board.get().local.Restarts
		open, err := e.captureOnce(ctx)
		if err != nil {
			return nil, err
		}
		clear(skipped)
		for _, p := range open {
			skipped[p] = reason.PathOpen()
		}
		local := e.board.get().local
		if local.Restarts == restarts {
			break
		}
		skipped[local.LastRestart] = reason.PathSettling()
	}
	return sorted(skipped), nil
}

// captureOnce scans the folder, and waits until the ingester has handled the result. It returns the
// changed files that are open for writing.
func (e *Engine) captureOnce(ctx context.Context) (open []id.Path, err error) {
	// Events may be late or lost, so only a scan finds all that is on disk now.
	open, err = e.watch.Flush(ctx)
	if err != nil {
		return nil, err
	}
	// Paths that were delayed or parked get another chance. The loop also publishes before it answers,
	// so the snapshot below counts the last batch of the flush.
	if err := e.inbox.tell(ctx, func(l *loop) { l.ingester.Retry() }); err != nil {
		return nil, err
	}
	batch := e.board.get().local.Received
	return open, e.board.until(ctx, func(s snapshot) (bool, error) {
		return s.local.Handled >= batch && !s.local.Rechecking, nil
	})
}

// Flush is like Capture, and then waits until the changes are in this node's history.
func (e *Engine) Flush(ctx context.Context) error {
	_, err := e.flushSettled(ctx)
	return err
}

func (e *Engine) flushSettled(ctx context.Context) ([]Blocked, error) {
	for {
		withdrawals := e.board.get().withdrawals
		unsettled, err := e.CaptureSettled(ctx)
		if err != nil {
			return nil, err
		}
		e.RecordSetAside(ctx)
		if _, err := e.inbox.drain(ctx, func(*loop) error { return nil }); err != nil || e.opts.Guest == nil {
			return unsettled, err
		}
		if err := e.inbox.tell(ctx, func(*loop) {}); err != nil { // The loop publishes what it has collected.
			return nil, err
		}
		// The changes of a withdrawn save are local again, and have yet to be queued or reported.
		if e.board.get().withdrawals == withdrawals {
			return unsettled, nil
		}
	}
}

// WaitResult is what a successful Wait has reached.
type WaitResult struct {
	// Revision is the head that is on disk.
	Revision id.Revision
	// Unsettled lists paths whose local changes Revision may lack; see CaptureSettled.
	Unsettled []Blocked
}

// Wait lets open transactions end, and calls Flush and then WaitFor with the head.
func (e *Engine) Wait(ctx context.Context) (WaitResult, error) {
	if err := e.board.running(ctx); err != nil {
		return WaitResult{}, err
	}
	before := e.board.get()
	reached, err := e.waitOnce(ctx)
	_, isBlocked := errors.AsType[*BlockedError](err)
	hasPulled := e.board.get().pulls.Applied != before.pulls.Applied
	if isBlocked && hasPulled {
		// The scan may have blocked a path that the pull has removed since. Another scan finds out.
		reached, err = e.waitOnce(ctx)
	}
	if err != nil {
		return WaitResult{}, err
	}
	// Catching up can reveal local changes. New files are not sent until the ignore files above them
	// have arrived, and a file that is no longer tracked may count as new.
	if len(before.pulls.AwaitedRules) > 0 || e.board.get().untracked != before.untracked {
		return e.waitOnce(ctx)
	}
	return reached, nil
}

func (e *Engine) waitOnce(ctx context.Context) (WaitResult, error) {
	transactionsEnded := func(s snapshot) (bool, error) { return len(s.reserved) == 0, blockedError(s.undiscarded) }
	if err := e.board.until(ctx, transactionsEnded); err != nil {
		return WaitResult{}, err
	}
	unsettled, err := e.flushSettled(ctx)
	if err != nil {
		return WaitResult{}, err
	}
	head, before, err := e.inspector.Progress()
	if err != nil {
		return WaitResult{}, err
	}
	if err := e.WaitFor(ctx, head.Revision); err != nil {
		return WaitResult{}, err
	}
	if before != head.Revision || e.watch.Status().Dirty > 0 {
		// Let the watcher dismiss the events of installed files, which count as local changes.
		ctx, cancel := context.WithTimeout(ctx, 250*time.Millisecond)
		defer cancel()
		_, _ = e.watch.Flush(ctx)
	}
	return WaitResult{Revision: head.Revision, Unsettled: unsettled}, nil
}

// WaitFor waits until a revision is on disk. It retries blocked paths, and returns a *BlockedError
// if any remain.
func (e *Engine) WaitFor(ctx context.Context, revision id.Revision) error {
	err := e.retryAndWait(ctx, revision)
	if _, blocked := errors.AsType[*BlockedError](err); blocked {
		// The retry may have come before a change that has since removed the obstacle.
		return e.retryAndWait(ctx, revision)
	}
	return err
}

func (e *Engine) retryAndWait(ctx context.Context, revision id.Revision) error {
	if err := e.Stopped(); err != nil {
		return err
	}
	err := e.inbox.tell(ctx, func(l *loop) {
		l.pulls.Retry(materialize.Raced, materialize.Busy, materialize.Missing, materialize.Blocked, materialize.NoSpace)
		l.unignored.hurry()
	})
	if err != nil {
		return err
	}
	return e.board.until(ctx, func(s snapshot) (bool, error) {
		if err := heldError(e.deletes); err != nil {
			return false, err
		}
		if s.pulls.Attempted < int64(revision) || s.reviewsUnignored {
			return false, nil
		}
		blocked := slices.DeleteFunc(s.blocked(e.watch), func(b Blocked) bool {
			return slices.Contains([]reason.Code{reason.NeverSynced.Code(), reason.IgnoreFileUnavailable.Code()}, b.Reason.Code)
		})
		return s.pulls.Applied >= int64(revision), blockedError(append(blocked, sorted(s.local.LocalOnly)...))
	})
}

// WaitAttempted waits until every entry of the head is on disk or has been tried. Unlike WaitFor, it
// does not wait for content that is unavailable.
func (e *Engine) WaitAttempted(ctx context.Context) error {
	if err := e.board.running(ctx); err != nil {
		return err
	}
	head, _, err := e.inspector.Progress()
	if err != nil {
		return err
	}
	return e.board.until(ctx, func(s snapshot) (bool, error) {
		if s.pulls.Attempted < int64(head.Revision) {
			return false, nil
		}
		var blocked []Blocked
		for _, p := range s.pulls.Blocked {
			if p.Class != schedule.Missing {
				blocked = append(blocked, Blocked{Path: p.Path, Reason: p.Reason})
			}
		}
		return true, blockedError(blocked)
	})
}

func blockedError(paths []Blocked) error {
	if len(paths) == 0 {
		return nil
	}
	return &BlockedError{paths}
}

// Unsent returns an error if the disk has changes that Capture does not queue, because they need the user
// or belong to an open transaction.
func (e *Engine) Unsent() error {
	if err := e.Stopped(); err != nil {
		return err
	}
	s := e.board.get()
	s.pulls.Blocked = nil // Those are the changes of other machines.
	s.unignored = nil     // Those count as ignored until the user sends them.
	unsent := slices.DeleteFunc(s.blocked(e.watch), func(b Blocked) bool { return b.Reason.Code == reason.NeverSynced.Code() })
	unsent = append(unsent, sorted(s.local.LocalOnly)...)
	for _, p := range s.reserved {
		unsent = append(unsent, Blocked{p, schedule.InTransaction})
	}
	return blockedError(unsent)
}

// NewReceipt starts to follow the local files that are committed before they are stored. Call it
// before Flush or Wait, pass the result to AwaitStored, and close it.
func (e *Engine) NewReceipt() *content.Receipt { return e.packer.NewReceipt() }

// AwaitStored waits until what this node has saved at or below dir can be restored from revision rev,
// even if the files are then overwritten. It returns a *content.UnstoredError if that fails.
func (e *Engine) AwaitStored(ctx context.Context, r *content.Receipt, rev id.Revision, dir id.Path) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() { // The packer stops with the engine.
		cancel(e.board.until(ctx, func(snapshot) (bool, error) { return false, nil }))
	}()
	return r.Await(ctx, rev, dir, e.opts.AskKeepers)
}
