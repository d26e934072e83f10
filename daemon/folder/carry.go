package folder

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/folder/tentative"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// Errors of Carry, after which the folder keeps syncing.
var (
	// ErrQueueFull means that the queue has reached Options.QueueLimit.
	ErrQueueFull = tentative.ErrQueueFull
	// ErrRefused means that the cluster would refuse a commit.
	ErrRefused = tentative.ErrRefused
)

// Tentative describes the saves that are queued and not in history yet.
type Tentative = tentative.Status

// carryBatch is the number of commits that the loop takes at a time, so that it also does other work.
const carryBatch = 256

// Carry queues verified commits of other nodes in order, durably, and skips those that are applied or
// queued. It returns how many it has dealt with, and stops at one that causes ErrQueueFull or ErrRefused.
// This node must have applied all that their sender had. A paused folder returns ErrPaused.
func (e *Engine) Carry(ctx context.Context, commits []command.CommitCmd) (int, error) {
	if err := e.board.running(ctx); err != nil {
		return 0, err
	}
	count := 0
	var stop error
	for part := range slices.Chunk(commits, carryBatch) {
		stop = e.inbox.do(ctx, func(l *loop) error {
			n, err := l.carry(part)
			count += n
			return err
		})
		if stop != nil {
			break
		}
	}
	if count == 0 {
		return 0, stop
	}
	if err := e.ws.Local.Sync(); err != nil {
		return 0, fmt.Errorf("sync the queue of carried saves: %w", err)
	}
	return count, stop
}

func (l *loop) carry(commits []command.CommitCmd) (int, error) {
	view := l.ws.Machine.View()
	defer view.Close()
	count, err := l.tentative.Carry(view, commits)
	for _, c := range commits[:count] {
		l.noteAuthor(c.Author)
	}
	if err != nil && !errors.Is(err, ErrQueueFull) && !errors.Is(err, ErrRefused) {
		l.requestErr = err
	}
	return count, err
}

// NoteSource makes a peer one of the first to be asked for content, as the authors of carried saves are.
func (e *Engine) NoteSource(ctx context.Context, peer id.Node) error {
	return e.inbox.tell(ctx, func(l *loop) { l.noteAuthor(peer) })
}
