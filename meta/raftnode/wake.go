package raftnode

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/slowclock"
)

// recheckTimeouts is the interval, in heartbeat timeouts, at which whatever waits for a change looks
// for one anyway. It covers Options.Uptime, whose changes are not announced, and limits the harm
// of a missing call of PeersChanged.
const recheckTimeouts = 6

// observeRoles makes changed announce changes of this node's state, its leader and its followers.
func observeRoles(r *raft.Raft, changed *broadcast) {
	r.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.RaftState, raft.LeaderObservation, raft.PeerObservation:
			changed.notify()
		}
		return false
	}))
}

func untilRecheck(heartbeat time.Duration) time.Duration {
	return time.Until(slowclock.Next(time.Now(), recheckTimeouts*heartbeat))
}

// broadcast wakes any number of goroutines. The zero value is ready for concurrent use.
type broadcast struct {
	mu sync.Mutex
	ch chan struct{} // nil if nobody has called next since the last notify
}

// next returns a channel that the next call of notify closes. Call it before reading the state.
func (b *broadcast) next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch == nil {
		b.ch = make(chan struct{})
	}
	return b.ch
}

func (b *broadcast) notify() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch != nil {
		close(b.ch)
		b.ch = nil
	}
}
