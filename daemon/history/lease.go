package history

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// leaseWait is how long ReadsPruned waits for reads to finish. Most take less.
const leaseWait = 3 * time.Second

// Leases tracks reads of history on this node and protects their content from garbage
// collection. A collection needs to care only about reads of pruned history, because it keeps all other content, or
// evicts what a keeper can supply again. Local collections call AwaitPrunedReads. Collections on peers, which may store
// the content, ask through ReadsPruned. It is safe for concurrent use.
type Leases struct {
	machine *meta.StateMachine
	raft    *raftnode.Node
	// chunks is set only by localLeases.
	chunks *chunks.Store

	mu     sync.Mutex // guards active
	active map[*Lease]struct{}
}

// NewLeases returns an empty set of leases.
func NewLeases(m *meta.StateMachine, r *raftnode.Node) *Leases {
	return &Leases{machine: m, raft: r, active: make(map[*Lease]struct{})}
}

// localLeases returns leases that hold up every garbage collection of c. They serve histories that the
// cluster knows nothing about, so ReadsPruned and AwaitPrunedReads must not be called.
func localLeases(c *chunks.Store) *Leases {
	return &Leases{chunks: c, active: make(map[*Lease]struct{})}
}

// A Lease covers one cat, restore or bisect step.
type Lease struct {
	scopes   []readScope   // valid once declared is closed
	declared chan struct{} // closed by declare
	done     chan struct{} // closed by Release
	release  func()
}

// readScope is one revision of a folder.
type readScope struct{ peers.Read }

// Acquire starts a lease. The caller must open its view afterwards, promptly declare what it
// reads, and eventually call Release.
func (ls *Leases) Acquire() *Lease {
	lease := &Lease{declared: make(chan struct{}), done: make(chan struct{})}
	releaseChunks := func() {}
	if ls.chunks != nil {
		releaseChunks = ls.chunks.Lease()
	}
	lease.release = func() {
		releaseChunks()
		ls.mu.Lock()
		defer ls.mu.Unlock()
		delete(ls.active, lease)
		close(lease.done)
	}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.active[lease] = struct{}{}
	return lease
}

// Release ends the lease. It must be called exactly once.
func (lease *Lease) Release() { lease.release() }

// declare records what the lease covers. It may be called only once.
func (lease *Lease) declare(scopes ...readScope) {
	lease.scopes = scopes
	close(lease.declared)
}

func revisionScope(f id.Folder, rev id.Revision) readScope {
	return readScope{Read: peers.Read{Folder: f, Revision: rev}}
}

// pruned reports whether any part of x is no longer in history.
func (x readScope) pruned(v *meta.View) (bool, error) {
	f, ok, err := v.Folder(x.Folder)
	if err != nil {
		return true, err
	}
	if !ok || f.Removed {
		return true, nil
	}
	retained, _, _, err := v.In(x.Folder).Retained(x.Revision)
	return !retained, err
}

// ReadsPruned reports a read in progress whose history has been pruned, if there is one. It
// first waits for the Raft log to be applied up to index, so later reads cannot start on
// revisions pruned by then. If that times out, it reports any read in progress as Unsure.
func (ls *Leases) ReadsPruned(ctx context.Context, index uint64) (peers.Read, bool, error) {
	wait, cancel := context.WithTimeout(ctx, leaseWait)
	defer cancel()
	behind := ls.raft.WaitApplied(wait, index) != nil
	reads, err := ls.reads(ctx)
	if err != nil {
		return peers.Read{}, false, err
	}
	for _, read := range reads {
		mayBePruned := read.isPruned || behind
		if mayBePruned && !read.lease.waitReleased(wait) {
			read.Unsure = !read.isPruned
			return read.Read, true, nil
		}
	}
	return peers.Read{}, false, nil
}

// AwaitPrunedReads waits for the end of the reads in progress whose history has been pruned. It fails if ctx is done
// first. Other reads can last for hours, as a paused download does, and must not keep a full disk from being freed.
func (ls *Leases) AwaitPrunedReads(ctx context.Context) error {
	reads, err := ls.reads(ctx)
	if err != nil {
		return err
	}
	for _, read := range reads {
		if read.isPruned && !read.lease.waitReleased(ctx) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// leasedRead is one scope of a lease.
type leasedRead struct {
	peers.Read
	lease    *Lease
	isPruned bool
}

// reads returns the reads that are in progress.
func (ls *Leases) reads(ctx context.Context) (reads []leasedRead, err error) {
	ls.mu.Lock()
	all := slices.Collect(maps.Keys(ls.active))
	ls.mu.Unlock()
	v := ls.machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	for _, lease := range all {
		select {
		case <-lease.done:
			continue
		case <-lease.declared: // does not depend on a client, so this wait is short
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
		for _, scope := range lease.scopes {
			isPruned, err := scope.pruned(v)
			if err != nil {
				return nil, err
			}
			reads = append(reads, leasedRead{Read: scope.Read, lease: lease, isPruned: isPruned})
		}
	}
	return reads, nil
}

// waitReleased waits until the lease is released or ctx is done, and reports whether it was
// released.
func (lease *Lease) waitReleased(ctx context.Context) bool {
	select {
	case <-lease.done:
	case <-ctx.Done():
	}
	select {
	case <-lease.done:
		return true
	default:
		return false
	}
}
