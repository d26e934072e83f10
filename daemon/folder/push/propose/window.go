package propose

import (
	"context"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// maxInFlight is the number of an owner's proposals that may await a response.
	maxInFlight = 8
	// maxUnsettled is the number of saves that may be under way in a lane without an owner. It is larger, because
	// each has only one file, and takes a second round trip to be applied here. It must stay below the number of
	// outcomes that the state machine keeps for the cluster lane.
	maxUnsettled = 128
	// maxRequests is how many of those may await a response, in all lanes together. The leader limits the requests
	// of each member, and heartbeats and reads need their share.
	maxRequests = 32
	// pipelineBytes is the size up to which a proposal may overlap with others.
	pipelineBytes = 16 << 10
	// headStart makes it unlikely that a proposal overtakes its predecessor. If it does, the leader
	// holds it back for a while. After that the state machine refuses it, and it is sent again.
	headStart = 2 * time.Millisecond
)

// reserveRequest waits for one of maxRequests. release may be called more than once.
func (p *Proposer) reserveRequest(ctx context.Context) (release func()) {
	if p.requests.Acquire(ctx, 1) != nil {
		return func() {}
	}
	return sync.OnceFunc(func() { p.requests.Release(1) })
}

// window has a lane's proposals that are under way, and decides whether another may join them.
type window struct {
	// finished has a channel for each, oldest first, and they are closed in that order. It belongs to sendLoop.
	finished []chan struct{}

	mu        sync.Mutex  // guards the fields below
	doubtful  id.Sequence // the highest proposal that was refused, or may have been
	confirmed id.Sequence // the last proposal to finish, or 0 if that says nothing about the next
}

// add returns the channel of a new proposal, and that of its predecessor.
func (w *window) add() (finished, earlier chan struct{}) {
	if len(w.finished) > 0 {
		earlier = w.finished[len(w.finished)-1]
	} else {
		earlier = make(chan struct{})
		close(earlier)
	}
	finished = make(chan struct{})
	w.finished = append(w.finished, finished)
	return finished, earlier
}

// shrink waits until at most size proposals are under way.
func (w *window) shrink(ctx context.Context, size int) {
	for len(w.finished) > size {
		await(ctx, w.finished[0], nil)
		w.finished = w.finished[1:]
	}
}

// isFlowing reports whether all doubtful proposals have finished, and a later one was accepted at once. It compares
// numbers because responses come in any order.
func (w *window) isFlowing() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.confirmed > w.doubtful
}

func (w *window) doubt(s id.Sequence) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.doubtful = max(w.doubtful, s)
}

func (w *window) confirm(s id.Sequence) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.confirmed = s
}

func (w *window) lastConfirmed() id.Sequence {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.confirmed
}
