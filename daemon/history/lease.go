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
// collection. Local collections wait for all leases. Collections on peers, which may store the
// content, ask through ReadsPruned. It is safe for concurrent use.
type Leases struct {
	machine *meta.StateMachine
	chunks  *chunks.Store
	raft    *raftnode.Node

	mu     sync.Mutex // guards active
	active map[*Lease]struct{}
}

// NewLeases returns an empty set of leases.
func NewLeases(m *meta.StateMachine, c *chunks.Store, r *raftnode.Node) *Leases {
	return &Leases{machine: m, chunks: c, raft: r, active: make(map[*Lease]struct{})}
}

// localLeases returns leases that hold up only this node's garbage collection. They serve histories that
// peers know nothing about, so ReadsPruned must not be called.
func localLeases(c *chunks.Store) *Leases { return NewLeases(nil, c, nil) }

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
	release := ls.chunks.Lease()
	lease.release = func() {
		release()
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
func (ls *Leases) ReadsPruned(ctx context.Context, index uint64) (_ peers.Read, _ bool, err error) {
	wait, cancel := context.WithTimeout(ctx, leaseWait)
	defer cancel()
	behind := ls.raft.WaitApplied(wait, index) != nil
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
			return peers.Read{}, false, context.Cause(ctx)
		}
		for _, x := range lease.scopes {
			pruned, err := x.pruned(v)
			if err != nil {
				return x.Read, false, err
			}
			mayBePruned := pruned || behind
			if mayBePruned && !lease.waitReleased(wait) {
				x.Unsure = !pruned
				return x.Read, true, nil
			}
		}
	}
	return peers.Read{}, false, nil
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
