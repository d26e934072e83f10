// Package outbox tracks a folder's proposals from when they are queued until this node's state
// machine has applied them. Package propose delivers them.
//
// A commit stays queued until it is accepted, because it may hold the only reference to a version.
// If one is refused, it is queued again with all later commits, in their original order.
package outbox

import (
	"fmt"
	"hash/maphash"
	"iter"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Outbox is the queue of one folder. It is not safe for concurrent use.
type Outbox struct {
	ws        *workspace.Workspace
	lane      *propose.Lane
	proposals []*proposal // oldest first
	entries   map[entry.ID]queued
	// dirTimes has the newest proposal that sets only a directory's time. Nothing waits for those.
	dirTimes map[entry.ID]*proposal
	// refusals counts successive refusals. The last one gave the reason refusal. retryAt is when
	// the oldest proposal is queued again, and is zero unless it was refused.
	refusals int
	refusal  string
	retryAt  time.Time
}

type proposal struct {
	sequence id.Sequence
	hash     id.Digest
	queuedAt time.Time
	changes  []Change
	waiters  []chan<- meta.Outcome
}

// queued holds the newest proposals that change an entry at all, and that change its location.
type queued struct{ any, location *proposal }

// Change is what the outbox remembers of a queued change.
type Change struct {
	ID entry.ID
	// Path is where the change was made, or "" if that is unknown.
	Path id.Path
	// Relocates is true for a create, move or delete.
	Relocates bool
	// recorded is the fingerprint of what the synced tree got, or 0 if that is unknown.
	recorded uint64
	dirTime  bool
}

var seed = maphash.MakeSeed()

func fingerprint(v entry.Version) uint64 {
	if !v.IsLive() {
		v.Entry = entry.Entry{}
	}
	return maphash.Comparable(seed, entry.Version{Version: v.Version, Entry: v.Entry})
}

// Became reports whether head is exactly what was recorded with c, so that nothing needs installing.
func (c Change) Became(head entry.Version) bool { return c.recorded == fingerprint(head) }

// New returns an outbox. Call Load before using it.
func New(ws *workspace.Workspace, lane *propose.Lane) *Outbox {
	return &Outbox{ws: ws, lane: lane, entries: map[entry.ID]queued{}, dirTimes: map[entry.ID]*proposal{}}
}

// Load reads the proposals that an earlier run left in the queue.
func (o *Outbox) Load() error {
	return o.stored(func(sequence id.Sequence, hash id.Digest, cmd meta.Command) error {
		o.track(&proposal{sequence: sequence, hash: hash}, cmd)
		return nil
	})
}

func (o *Outbox) stored(fn func(id.Sequence, id.Digest, meta.Command) error) error {
	return o.ws.Local.Queue(o.ws.ID, 1, func(it local.Item) error {
		var cmd meta.Command
		body, err := meta.UnmarshalBody(it.Body)
		if err == nil {
			cmd, err = body.Command()
		}
		if err != nil {
			return fmt.Errorf("read the queue at sequence %d: %w", it.Sequence, err)
		}
		return fn(it.Sequence, body.Hash, cmd)
	})
}

func (o *Outbox) track(p *proposal, cmd meta.Command) {
	edits := meta.Edits(cmd)
	p.changes = make([]Change, len(edits))
	for i, c := range edits {
		if entry.OnlyDirTime(c.Old, c.New) {
			o.dirTimes[c.ID] = p
			p.changes[i] = Change{ID: c.ID, dirTime: true}
			continue
		}
		q := o.entries[c.ID]
		q.any = p
		if c.Old.Location != c.New.Location {
			q.location = p
			p.changes[i].Relocates = true
		}
		o.entries[c.ID] = q
		p.changes[i].ID = c.ID
	}
	o.proposals = append(o.proposals, p)
}

// Add commits b and queues cmd atomically. Both are durable before cmd is sent.
func (o *Outbox) Add(b *local.Batch, cmd meta.Command) (id.Sequence, error) {
	tx := o.lane.Begin()
	defer tx.Abort()
	if commit, ok := cmd.(meta.CommitCmd); ok {
		commit.Acked = tx.Sequence() - 1
		if len(o.proposals) > 0 {
			commit.Acked = o.proposals[0].sequence - 1
		}
		cmd = commit
	}
	if err := tx.Commit(b, cmd); err != nil {
		return 0, fmt.Errorf("queue a proposal: %w", err)
	}
	o.track(&proposal{sequence: tx.Sequence(), hash: tx.Hash(), queuedAt: time.Now()}, cmd)
	return tx.Sequence(), nil
}

// Record updates the synced tree and queues the changes, if there are any, in one write. The changes
// must be in the order of their updates.
func (o *Outbox) Record(updates []reconcile.Update, changes []entry.Change, message string) error {
	if len(updates) == 0 {
		return nil
	}
	b := o.ws.Local.NewBatch()
	for _, u := range updates {
		b.Update(o.ws.ID, u)
		if u.Old.File != u.New.File {
			o.ws.DropFile(b, u.Old.File)
		}
	}
	if len(changes) == 0 {
		return b.Commit(false)
	}
	if err := failpoint.Hit("folder/queueing"); err != nil {
		b.Discard()
		return err
	}
	if _, err := o.Add(b, meta.CommitCmd{Folder: o.ws.ID, Origin: meta.OriginEdit, Message: message, Changes: changes}); err != nil {
		return err
	}
	tracked := o.proposals[len(o.proposals)-1].changes
	i := 0
	for _, u := range updates {
		if i == len(changes) {
			break
		}
		if changes[i].ID == u.New.ID || changes[i].ID == u.Old.ID {
			tracked[i].Path = u.Path
			tracked[i].recorded = fingerprint(entry.Version{Version: changes[i].Version, State: entry.Live, Entry: u.New.Entry})
			i++
		}
	}
	return nil
}

// Done returns a channel that receives the outcome of the newest proposal, once it and all earlier
// ones have left the queue. If the queue is empty, the channel receives a zero Outcome.
func (o *Outbox) Done() <-chan meta.Outcome {
	done := make(chan meta.Outcome, 1)
	if len(o.proposals) == 0 {
		done <- meta.Outcome{}
	} else {
		last := o.proposals[len(o.proposals)-1]
		last.waiters = append(last.waiters, done)
	}
	return done
}

// Collect removes the proposals that v has applied, and returns their changes in order.
func (o *Outbox) Collect(v *meta.View) (decided []Change, err error) {
	for len(o.proposals) > 0 {
		p := o.proposals[0]
		outcome, ok, err := o.outcome(v, p)
		if err != nil {
			return decided, err
		}
		if !ok {
			break
		}
		if outcome.Kind == meta.Refused && len(p.changes) > 0 {
			return decided, o.retry(outcome.Reason)
		}
		if err := o.dequeue(v, p); err != nil {
			return nil, err
		}
		for _, done := range p.waiters {
			done <- outcome
		}
		if len(p.changes) > 0 {
			decided = append(decided, p.changes...)
			o.refusals = 0
		}
	}
	return decided, nil
}

func (o *Outbox) outcome(v *meta.View, p *proposal) (meta.Outcome, bool, error) {
	lane, err := v.Lane(o.ws.Self, o.ws.ID)
	if err != nil {
		return meta.Outcome{}, false, err
	}
	if lane.Last < p.sequence {
		return meta.Outcome{}, false, nil
	}
	outcome, ok, err := v.Outcome(o.ws.Self, o.ws.ID, p.sequence)
	if !ok || outcome.Entry != p.hash {
		outcome = meta.Outcome{Kind: meta.Refused, Reason: "this machine already used the sequence number for another proposal, so its home directory is an outdated copy"}
	}
	return outcome, true, err
}

func (o *Outbox) dequeue(v *meta.View, p *proposal) error {
	index, err := v.AppliedIndex()
	if err != nil {
		return err
	}
	o.proposals[0] = nil
	o.proposals = o.proposals[1:]
	for _, c := range p.changes {
		if o.dirTimes[c.ID] == p {
			delete(o.dirTimes, c.ID)
		}
		if q := o.entries[c.ID]; q.any == p {
			delete(o.entries, c.ID)
		} else if q.location == p {
			o.entries[c.ID] = queued{any: q.any}
		}
	}
	b := o.ws.Local.NewBatch()
	b.Dequeue(o.ws.ID, p.sequence)
	b.SetCommitted(o.ws.ID, index) // After a restart, the head must not be older than the synced tree.
	return b.Commit(false)
}

// retry moves all commits to the end of the queue, after a pause that doubles with each refusal.
func (o *Outbox) retry(refusal string) error {
	if o.retryAt.IsZero() {
		o.ws.Log.Warn("a commit was refused and will be proposed again", "reason", refusal)
		o.retryAt = time.Now().Add(min(50*time.Millisecond<<min(o.refusals, 16), 10*time.Minute))
		o.refusals++
		o.refusal = refusal
	}
	if time.Now().Before(o.retryAt) {
		return nil
	}
	o.retryAt = time.Time{}
	o.lane.InvalidateQueued()
	refused := o.proposals[0]
	return o.stored(func(sequence id.Sequence, _ id.Digest, cmd meta.Command) error {
		i := slices.IndexFunc(o.proposals, func(p *proposal) bool { return p.sequence == sequence })
		if i < 0 || len(o.proposals[i].changes) == 0 {
			return nil
		}
		old := o.proposals[i]
		b := o.ws.Local.NewBatch()
		if old == refused { // The lane may not have sent the others yet, and it must not skip a number.
			b.Dequeue(o.ws.ID, sequence)
			o.proposals = o.proposals[1:]
		}
		if _, err := o.Add(b, cmd); err != nil {
			return err
		}
		again := o.proposals[len(o.proposals)-1]
		again.changes = old.changes
		again.waiters = old.waiters
		old.changes = nil
		old.waiters = nil
		return nil
	})
}

// Deadline returns when Collect is due even if the state machine has not changed, or zero.
func (o *Outbox) Deadline() time.Time { return o.retryAt }

// Rejection returns why the queue is stuck, once the cluster has refused it five times, or else nil.
func (o *Outbox) Rejection() *reason.Reason {
	if o.refusals < 5 {
		return nil
	}
	return &reason.Reason{Code: reason.Rejected, Detail: o.refusal}
}

// Queued reports how much of an entry has a queued change.
func (o *Outbox) Queued(e entry.ID) reconcile.Queued {
	switch q := o.entries[e]; {
	case q.location != nil:
		return reconcile.QueuedAll
	case q.any != nil:
		return reconcile.QueuedUpdate
	}
	return reconcile.QueuedNothing
}

// Pending reports whether an entry has any queued change. Unlike Queued, Len and Changes, it
// includes changes to only the time of a directory.
func (o *Outbox) Pending(e entry.ID) bool { return o.dirTimes[e] != nil || o.entries[e].any != nil }

// Len returns the number of entries that have queued changes.
func (o *Outbox) Len() int { return len(o.entries) }

// Proposals returns the length of the queue.
func (o *Outbox) Proposals() int { return len(o.proposals) }

// Changes yields the queued changes with the times at which they were queued. The time is zero for
// the changes of an earlier run.
func (o *Outbox) Changes() iter.Seq2[Change, time.Time] {
	return func(yield func(Change, time.Time) bool) {
		for _, p := range o.proposals {
			for _, c := range p.changes {
				if !c.dirTime && !yield(c, p.queuedAt) {
					return
				}
			}
		}
	}
}
