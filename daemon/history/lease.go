package history

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// leaseWait is how long ReadsDropped waits for reads to finish. Most take less.
const readersTime = 3 * time.Second

// Leases tracks reads of history on this node and protects their content from garbage
// collection. Local collections wait for all leases. Collections on peers, which may store the
// content, ask through ReadsDropped. It is safe for concurrent use.
type Leases struct {
	machine *meta.Machine
	chunks  *chunks.Store
	raft    *raftnode.Node

	mu  sync.Mutex // guards active
	all map[*Lease]struct{}
}

// NewLeases returns an empty set of leases.
func NewLeases(m *meta.Machine, c *chunks.Store, r *raftnode.Node) *Leases {
	return &Leases{machine: m, chunks: c, raft: r, all: make(map[*Lease]struct{})}
}

// A Lease covers one cat, restore, bisect step or backup.
type Lease struct {
	needs []need        // valid once declared is closed
	known chan struct{} // closed by declare
	done  chan struct{} // closed by Release
	end   func()
}

// readScope is one revision of a folder or, if Revision is 0, its whole history as of the given
// prune state.
type need struct {
	peers.Read
	thinned PruneState
}

// Acquire starts a lease. The caller must open its view afterwards, promptly declare what it
// reads, and eventually call Release.
func (ls *Leases) Acquire() *Lease {
	r := &Lease{known: make(chan struct{}), done: make(chan struct{})}
	release := ls.chunks.Hold()
	r.end = func() {
		release()
		ls.mu.Lock()
		defer ls.mu.Unlock()
		delete(ls.all, r)
		close(r.done)
	}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.all[r] = struct{}{}
	return r
}

// Release ends the lease. It must be called exactly once.
func (r *Lease) Release() { r.end() }

// AcquireAll leases the current history of every folder. The caller must open its
// view afterwards.
func (ls *Leases) AcquireAll() (*Lease, error) {
	r := ls.Acquire()
	scopes, err := ls.allHistory()
	if err != nil {
		r.Release()
		return nil, err
	}
	r.reads(scopes...)
	return r, nil
}

// declare records what the lease covers. It may be called only once.
func (r *Lease) reads(needs ...need) {
	r.needs = needs
	close(r.known)
}

func revisionOf(f id.Folder, r id.Revision) need {
	return need{Read: peers.Read{Folder: f, Revision: r}}
}

// allHistory returns scopes that cover the current history of every folder.
func (ls *Leases) allHistory() (needs []need, err error) {
	v := ls.machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	all, err := v.Folders()
	if err != nil {
		return nil, err
	}
	for _, f := range all {
		if f.Removed {
			continue
		}
		state, err := PruneStateOf(v, f.ID)
		if err != nil {
			return nil, err
		}
		needs = append(needs, need{peers.Read{Folder: f.ID}, state})
	}
	return needs, nil
}

// pruned reports whether any part of x is no longer in history.
func (x need) dropped(v *meta.View) (bool, error) {
	if f, ok, err := v.Folder(x.Folder); err != nil || !ok || f.Removed {
		return true, err
	}
	if x.Revision != 0 {
		kept, _, _, err := v.Kept(x.Folder, x.Revision)
		return !kept, err
	}
	now, err := PruneStateOf(v, x.Folder)
	return now != x.thinned, err
}

// ReadsDropped reports a read in progress whose history has been pruned, if there is one. It
// first waits for the Raft log to be applied up to index, so later reads cannot start on
// revisions pruned by then. If that times out, it reports any read in progress as Unsure.
func (ls *Leases) ReadsDropped(ctx context.Context, index uint64) (_ peers.Read, _ bool, err error) {
	wait, cancel := context.WithTimeout(ctx, readersTime)
	defer cancel()
	behind := ls.raft.AppliedReached(wait, index) != nil
	ls.mu.Lock()
	all := slices.Collect(maps.Keys(ls.all))
	ls.mu.Unlock()
	v := ls.machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	for _, r := range all {
		select {
		case <-r.done:
			continue
		case <-r.known: // does not depend on a client, so this wait is short
		case <-ctx.Done():
			return peers.Read{}, false, context.Cause(ctx)
		}
		for _, x := range r.needs {
			gone, err := x.dropped(v)
			if err != nil {
				return x.Read, false, err
			}
			if (gone || behind) && !r.ends(wait) {
				x.Unsure = !gone
				return x.Read, true, nil
			}
		}
	}
	return peers.Read{}, false, nil
}

// waitReleased waits until the lease is released or ctx is done, and reports whether it was
// released.
func (r *Lease) ends(ctx context.Context) bool {
	select {
	case <-r.done:
	case <-ctx.Done():
	}
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}
