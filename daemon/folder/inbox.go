package folder

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// inbox is the only way to the loop from other goroutines. It is safe for concurrent use.
type inbox struct {
	ws       *workspace.Workspace
	board    *board
	requests chan request
	// leaderChanged has a value while the loop has yet to see a change of leader.
	leaderChanged chan struct{}
	// rightsChanged does the same for a guest's rights.
	rightsChanged chan struct{}
}

func newInbox(ws *workspace.Workspace, board *board) *inbox {
	return &inbox{
		ws: ws, board: board, requests: make(chan request),
		leaderChanged: make(chan struct{}, 1), rightsChanged: make(chan struct{}, 1),
	}
}

// request is a function for the loop to run.
type request struct {
	fn   func(*loop) error
	done chan error
}

func (r request) run(l *loop) error {
	if err := l.board.get().ended; err != nil {
		return err
	}
	return r.fn(l)
}

// do runs fn on the loop, and returns its error. Syncing stops meanwhile, so fn must be brief. It must
// neither call do nor keep the loop.
func (in *inbox) do(ctx context.Context, fn func(*loop) error) error {
	r := request{fn, make(chan error, 1)}
	select {
	case in.requests <- r:
		return <-r.done
	case <-in.board.stopped:
		return in.board.stopCause()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// tell is like do, for a function that cannot fail.
func (in *inbox) tell(ctx context.Context, fn func(*loop)) error {
	return in.do(ctx, func(l *loop) error {
		fn(l)
		return nil
	})
}

// exclusively implements workspace.Do.
func (in *inbox) exclusively(ctx context.Context, fn func() error) error {
	return in.do(ctx, func(*loop) error { return fn() })
}

// drain runs fn on the loop, waits for all that is queued by then, and returns the last outcome.
func (in *inbox) drain(ctx context.Context, fn func(*loop) error) (outcome meta.Outcome, err error) {
	var done <-chan meta.Outcome
	err = in.do(ctx, func(l *loop) error {
		defer func() { done = l.outbox.Done() }()
		return fn(l)
	})
	if err != nil {
		return outcome, err
	}
	err = in.board.until(ctx, func(s snapshot) (bool, error) {
		select {
		case outcome = <-done:
			return true, nil
		default:
			return false, blockedError(s.rejected)
		}
	})
	return outcome, err
}

// proposeLateWrite queues what a program wrote to a file after it was replaced.
func (in *inbox) proposeLateWrite(ctx context.Context, b *local.Batch, c entry.Change) error {
	err := in.do(ctx, func(l *loop) error {
		commit := command.CommitCmd{Folder: l.ws.ID, Origin: command.OriginEdit, Changes: []entry.Change{c}}
		_, err := l.outbox.Add(b, commit)
		return err
	})
	if err != nil {
		return err
	}
	if err := in.ws.Local.Sync(); err != nil {
		return fmt.Errorf("sync the queue after a late write: %w", err)
	}
	return nil
}

// reinstall pulls an entry that is off disk, and waits until it is on disk or cannot be installed for now.
func (in *inbox) reinstall(ctx context.Context, target entry.ID) error {
	if err := in.tell(ctx, func(l *loop) { l.pulls.Recheck(target) }); err != nil {
		return err
	}
	const minRate = 1 << 20 // bytes per second
	tree := in.ws.Local.Tree(in.ws.ID)
	limit := time.Minute + time.Duration(tree.Get(target).Size/minRate)*time.Second
	ctx, cancel := context.WithTimeoutCause(ctx, limit, errors.New("its committed version has not been installed yet"))
	defer cancel()
	return in.board.until(ctx, func(snapshot) (bool, error) {
		row := tree.Get(target)
		return !row.OffDisk(), tree.Err()
	})
}

// raise puts a value in a channel unless it is full.
func raise(flag chan<- struct{}) {
	select {
	case flag <- struct{}{}:
	default:
	}
}
