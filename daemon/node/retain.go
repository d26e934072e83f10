package node

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/retention"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	retainKey = "retain" // a note in the local store: map[id.Folder]seenPolicy
	// retainFirst is how long after its start a node first looks whether history is to be
	// thinned out: the others have been heard by then. It looks again every retainEvery, for
	// a look reads the header of each revision.
	retainFirst = 5 * time.Minute
	retainEvery = 6 * time.Hour
	// retainDoubt is for when it looks again while it doubts its clock: a machine that is on
	// for an hour at a time and ends by its switch must come to an end with that too.
	retainDoubt = 30 * time.Minute
	// retainGrace is for how long a policy is known before it is applied by itself: a person
	// who was wrong has a day to see it.
	retainGrace = 24 * time.Hour
)

// seenPolicy is since when this node has known a folder's policy.
type seenPolicy struct {
	Policy string    `json:"policy"`
	Since  time.Time `json:"since"`
}

// retain applies the folders' retention policies now and then, until ctx ends.
func (n *Node) retain(ctx context.Context) error {
	next := time.NewTimer(retainFirst)
	defer next.Stop()
	var collections sync.WaitGroup
	defer collections.Wait()
	var collecting atomic.Bool
	told := false
	for {
		select {
		case <-ctx.Done():
			n.keepTime(time.Now())
			return nil
		case <-next.C:
		}
		if err := n.retainAll(ctx, time.Now()); err != nil && ctx.Err() == nil {
			n.log.Warn("apply the folders' retention policies", "error", err)
		}
		if collecting.CompareAndSwap(false, true) {
			collections.Go(func() { // it waits for restores, and the policies of other folders do not
				defer collecting.Store(false)
				if err := n.collectDropped(ctx); err != nil && ctx.Err() == nil {
					n.log.Warn("free what nothing needs", "error", err)
				}
			})
		}
		next.Reset(retainEvery)
		notice := n.keepTime(time.Now())
		if notice != "" {
			next.Reset(retainDoubt)
			if !told {
				n.log.Warn("the clock may be wrong", "notice", notice)
			}
		}
		told = notice != ""
	}
}

// retainAll applies the policies that have been known for long enough, of the folders that
// it is this node's turn for.
func (n *Node) retainAll(ctx context.Context, now time.Time) error {
	due, err := n.duePolicies(now)
	if err != nil {
		return err
	}
	for _, f := range due {
		if !n.prunes(f.ID) {
			continue
		}
		res, err := n.applyRetention(ctx, f.ID, false)
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			n.log.Warn("apply a folder's retention policy", "folder", f.Name, "policy", policyOf(f), "error", err)
			continue
		}
		if res.Dropped > 0 {
			n.log.Info("old revisions were dropped", "folder", f.Name, "policy", res.Policy, "dropped", res.Dropped, "kept", res.Kept)
		}
	}
	return nil
}

// duePolicies returns the folders whose policy may be applied, also where that is to keep all and a prune under the one before
// was cut short, and keeps in mind since when
// each is known. A clock that has leapt ahead makes none due.
func (n *Node) duePolicies(now time.Time) (due []meta.Folder, err error) {
	old := make(map[id.Folder]seenPolicy)
	if _, err := home.ReadNote(n.local, retainKey, &old); err != nil {
		return nil, fmt.Errorf("read since when policies are known: %w", err)
	}
	v := n.machine.View()
	defer v.Close()
	all, err := v.Folders()
	if err != nil {
		return nil, err
	}
	sure, _ := n.earliest(now)
	seen := make(map[id.Folder]seenPolicy)
	for _, f := range all {
		p := f.Options[retention.Option]
		if f.Removed {
			continue
		}
		if p == "" {
			if t, err := thinningOf(v, f.ID); err != nil {
				return nil, err
			} else if t.unswept() {
				due = append(due, f)
			}
			continue
		}
		s := old[f.ID]
		if s.Policy != p || s.Since.After(now) { // another one, or a clock that was set back
			s = seenPolicy{p, now}
		}
		seen[f.ID] = s
		if sure.Sub(s.Since) >= retainGrace {
			due = append(due, f)
		}
	}
	if maps.EqualFunc(seen, old, func(a, b seenPolicy) bool { return a.Policy == b.Policy && a.Since.Equal(b.Since) }) {
		return due, nil
	}
	note, err := json.Marshal(seen)
	if err != nil {
		return due, err
	}
	return due, n.local.SetNote(retainKey, note, false)
}

// prunes reports whether it is this node's turn to drop a folder's old revisions: the
// leader's if it keeps the folder, else that of the first member that is online and does.
// Where two think that it is theirs, one finds nothing to drop.
func (n *Node) prunes(f id.Folder) bool {
	e := n.folders.Engine(f)
	if e == nil || e.Paused() || e.Halted() {
		return false
	}
	leader := n.raft.Leader()
	if leader == n.self {
		return true
	}
	for _, m := range n.members.Nodes() {
		if (m == leader || bytes.Compare(m[:], n.self[:]) < 0) && n.peers.Online(m) && n.keeps(m, f) {
			return false
		}
	}
	return true
}

// keeps reports whether another member syncs a folder, as it last said.
func (n *Node) keeps(m id.Node, f id.Folder) bool {
	h, _ := n.peers.Last(m)
	for _, s := range h.Folders {
		if s.Folder == f {
			return !s.Paused && !s.Halted
		}
	}
	return false
}
