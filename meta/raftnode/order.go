package raftnode

import (
	"context"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/meta"
)

// The proposals of a lane overlap, so one can reach the leader before its predecessor. The state machine
// would refuse it and all that follow, and their sender would repeat them one at a time. This file makes
// that rare. Correctness does not depend on it.

const (
	// orderPatience limits how long a proposal waits for its predecessor, which may never come.
	orderPatience = 250 * time.Millisecond
	// orderLead is how long an entry is given to get in line for Raft's next write. Waiting until Raft has
	// taken it would leave the line empty, and each entry would need a write of its own.
	orderLead = time.Millisecond
)

// appending has the proposals that are on their way into the log. It is safe for concurrent use, and
// its zero value is ready.
type appending struct {
	mu    sync.Mutex
	since map[meta.Envelope]time.Time
	added chan struct{} // closed by add; nil if nobody has asked for it
}

func (a *appending) add(env meta.Envelope) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.since == nil {
		a.since = map[meta.Envelope]time.Time{}
	}
	a.since[env] = time.Now()
	if a.added != nil {
		close(a.added)
		a.added = nil
	}
}

func (a *appending) remove(env meta.Envelope) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.since, env)
}

// find returns when a proposal was added, or zero, and a channel that the next call of add closes.
func (a *appending) find(env meta.Envelope) (since time.Time, added <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.added == nil {
		a.added = make(chan struct{})
	}
	return a.since[env], a.added
}

// awaitPredecessor waits until the previous proposal of a lane is ahead of env, for at most orderPatience.
func (p *proposer) awaitPredecessor(ctx context.Context, env meta.Envelope) error {
	if env.Sequence <= 1 {
		return nil
	}
	previous := env
	previous.Sequence--
	patience := time.NewTimer(orderPatience)
	defer patience.Stop()
	for {
		since, added := p.appending.find(previous) // first, because it is removed after it has been applied
		if !since.IsZero() {
			return ctxutil.Sleep(ctx, orderLead-time.Since(since))
		}
		_, applied, err := p.m.Outcome(previous)
		if err != nil || applied {
			return err
		}
		select {
		case <-added:
		case <-patience.C:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-p.life.stop:
			return ErrStopped
		}
	}
}
