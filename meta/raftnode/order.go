package raftnode

import (
	"context"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/meta"
)

// The proposals of a lane overlap, so one can reach the leader before its predecessor. The state machine
// would refuse it and all that follow, and their sender would repeat them one at a time. This file makes
// that rare. Correctness does not depend on it.

// orderPatience limits how long a proposal waits for its predecessor, which may never come.
const orderPatience = 250 * time.Millisecond

// appending has the proposals that are in line for the log, or have yet to be applied. It is safe for concurrent use, and
// its zero value is ready.
type appending struct {
	mu     sync.Mutex
	inLine map[meta.Envelope]bool
	added  chan struct{} // closed by add; nil if nobody has asked for it
}

func (a *appending) add(env meta.Envelope) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.inLine == nil {
		a.inLine = map[meta.Envelope]bool{}
	}
	a.inLine[env] = true
	if a.added != nil {
		close(a.added)
		a.added = nil
	}
}

func (a *appending) remove(env meta.Envelope) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.inLine, env)
}

// find reports whether a proposal is in line, and returns a channel that the next call of add closes.
func (a *appending) find(env meta.Envelope) (inLine bool, added <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.added == nil {
		a.added = make(chan struct{})
	}
	return a.inLine[env], a.added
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
		inLine, added := p.appending.find(previous) // first, because it is removed after it has been applied
		if inLine {
			return nil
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
