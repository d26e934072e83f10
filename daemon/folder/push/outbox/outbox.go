// Package outbox tracks a folder's proposals from when they are queued until this node's state
// machine has applied them. Package propose delivers them.
//
// A commit stays queued until it is accepted, because it may hold the only reference to a version.
// If one is refused, it is queued again with all later commits, in their original order.
//
// The queue also carries the commits of other nodes (carried.go). One of those is dropped if it is
// refused, because its author still has it. A guest withdraws what the owner refuses (withdraw.go).
// Saves made through a mount join the queue from outside (appended.go).
package outbox

import (
	"errors"
	"fmt"
	"hash/maphash"
	"iter"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Outbox is the queue of one folder. It is not safe for concurrent use.
type Outbox struct {
	ws        *workspace.Workspace
	lane      *propose.Lane
	proposals []*proposal // oldest first
	tracked   id.Sequence // the newest proposal that the outbox has seen
	entries   map[entry.ID]queued
	// dirTimes has the newest proposal that sets only a directory's time. Nothing waits for those.
	dirTimes map[entry.ID]*proposal
	// commits has the saves by their IDs.
	commits map[command.CommitID]*proposal

	// The totals leave out what is known to be in history. authors counts the carried saves by author.
	backlog                  Backlog
	authors                  map[id.Node]int
	ownProposals, ownEntries int

	// refusals counts successive refusals. The last one gave the reason refusal. retryAt is when
	// the oldest proposal is queued again, and is zero unless it was refused.
	refusals int
	refusal  string
	retryAt  time.Time

	// refused and withdrawn are the results of TakeRefusals.
	refused   []Refusal
	withdrawn bool
}

type proposal struct {
	sequence id.Sequence
	hash     id.Digest
	queuedAt time.Time
	changes  []Change
	waiters  []chan<- meta.Outcome
	// commit is zero unless other nodes can carry it, and author is zero unless this node does.
	commit command.CommitID
	author id.Node
	// inHistory is described at MarkInHistory.
	inHistory bool
	// cost is the sum of CostOf for its changes.
	cost int64
}

// queued holds the newest proposals that change an entry at all, that change its location, and that
// are a local change to it.
type queued struct{ any, location, own *proposal }

// Change is what the outbox remembers of a queued change.
type Change struct {
	ID entry.ID
	// Path is where the change was made, or "" if that is unknown.
	Path id.Path
	// Relocates is true for a create, move or delete.
	Relocates bool
	// Carried is true if another node made the change.
	Carried bool
	// Refused is true if its commit was dropped. Path is then set if the file has lost its record.
	Refused bool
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
	return &Outbox{
		ws: ws, lane: lane, entries: map[entry.ID]queued{}, dirTimes: map[entry.ID]*proposal{},
		commits: map[command.CommitID]*proposal{}, authors: map[id.Node]int{},
	}
}

// Load reads the proposals that an earlier run left in the queue.
func (o *Outbox) Load() error { return o.trackRest(time.Time{}) }

func (o *Outbox) stored(from id.Sequence, fn func(id.Sequence, id.Digest, command.Command) error) error {
	return o.ws.Local.Queue(o.ws.ID, from, func(it local.Item) error {
		var cmd command.Command
		body, err := command.UnmarshalBody(it.Body)
		if err == nil {
			cmd, err = body.Command()
		}
		if err != nil {
			return fmt.Errorf("read the queue at sequence %d: %w", it.Sequence, err)
		}
		return fn(it.Sequence, body.Hash, cmd)
	})
}

// errFound stops an iteration over the queue.
var errFound = errors.New("found")

// reloadHash reads the hash of a proposal again, because the lane replaces a save that has overtaken a refused one.
func (o *Outbox) reloadHash(p *proposal) error {
	err := o.stored(p.sequence, func(sequence id.Sequence, hash id.Digest, _ command.Command) error {
		if sequence == p.sequence {
			p.hash = hash
		}
		return errFound
	})
	if errors.Is(err, errFound) {
		return nil
	}
	return err
}

// read returns the command of a proposal.
func (o *Outbox) read(p *proposal) (cmd command.Command, err error) {
	err = o.stored(p.sequence, func(_ id.Sequence, _ id.Digest, first command.Command) error {
		cmd = first
		return errFound
	})
	if errors.Is(err, errFound) {
		return cmd, nil
	}
	return nil, err
}

func (o *Outbox) track(p *proposal, cmd command.Command) {
	if commit, ok := cmd.(command.CommitCmd); ok && commit.Portable {
		p.commit = commit.ID()
		p.author = commit.Author
		o.commits[p.commit] = p
	}
	edits := command.Edits(cmd)
	p.changes = make([]Change, len(edits))
	for i, c := range edits {
		p.changes[i] = Change{ID: c.ID, Carried: p.isCarried()}
		p.cost += CostOf(c.Old, c.New)
		if entry.OnlyDirTime(c.Old, c.New) {
			o.dirTimes[c.ID] = p
			p.changes[i].dirTime = true
			continue
		}
		q := o.entries[c.ID]
		q.any = p
		if c.Old.Location != c.New.Location {
			q.location = p
			p.changes[i].Relocates = true
		}
		if !p.isCarried() {
			if q.own == nil {
				o.ownEntries++
			}
			q.own = p
		}
		o.entries[c.ID] = q
	}
	o.proposals = append(o.proposals, p)
	o.tracked = p.sequence
	o.count(p, 1)
}

// Add commits b and queues cmd atomically. Both are durable before cmd is sent.
func (o *Outbox) Add(b *local.Batch, cmd command.Command) (id.Sequence, error) {
	tx := o.lane.Begin()
	defer tx.Abort()
	return o.addIn(tx, b, cmd)
}

func (o *Outbox) addIn(tx *propose.Tx, b *local.Batch, cmd command.Command) (id.Sequence, error) {
	if err := o.TrackAppended(); err != nil {
		b.Discard()
		return 0, err
	}
	if commit, ok := cmd.(command.CommitCmd); ok {
		commit.Portable = len(command.Edits(commit)) > 0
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
	cmd := command.CommitCmd{
		Folder: o.ws.ID, Origin: command.OriginEdit, Message: message, Changes: changes, KeepLastEdit: true,
	}
	if _, err := o.Add(b, cmd); err != nil {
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
		if outcome.Reason == meta.ReasonOwnerRefused {
			if err := o.withdraw(); err != nil {
				return nil, err
			}
		}
		if outcome.Kind == meta.Refused && len(p.changes) > 0 && !p.wasRefusedAsCarried(outcome) {
			return decided, o.retry(outcome.Reason)
		}
		if err := o.dequeue(v, p, outcome); err != nil {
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
	if err == nil && ok && outcome.Entry != p.hash {
		err = o.reloadHash(p)
	}
	if !ok || outcome.Entry != p.hash {
		outcome = meta.Outcome{Kind: meta.Refused, Reason: "this machine already used the sequence number for another proposal, so its home directory is an outdated copy"}
	}
	return outcome, true, err
}

func (o *Outbox) dequeue(v *meta.View, p *proposal, outcome meta.Outcome) error {
	index, err := v.AppliedIndex()
	if err != nil {
		return err
	}
	o.proposals[0] = nil
	o.proposals = o.proposals[1:]
	o.count(p, -1)
	o.disown(p)
	if o.commits[p.commit] == p {
		delete(o.commits, p.commit)
	}
	for _, c := range p.changes {
		if o.dirTimes[c.ID] == p {
			delete(o.dirTimes, c.ID)
		}
		if q := o.entries[c.ID]; q.any == p {
			delete(o.entries, c.ID)
		} else if q.location == p {
			q.location = nil
			o.entries[c.ID] = q
		}
	}
	b := o.ws.Local.NewBatch()
	if len(p.changes) > 0 && p.wasRefusedAsCarried(outcome) {
		o.ws.Log.Warn("a save from another machine was refused and is no longer carried", "author", p.author, "reason", outcome.Reason)
		if err := o.untrackInstalled(b, p); err != nil {
			b.Discard()
			return err
		}
	}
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
	defer o.lane.HoldAppends()()
	o.lane.InvalidateQueued()
	lastAppended := o.lane.Appended()
	// The originals stay until all have their copies, so that a crash cannot change their order.
	originals := o.ws.Local.NewBatch()
	err := o.stored(1, func(sequence id.Sequence, _ id.Digest, cmd command.Command) error {
		old := o.find(sequence)
		if old == nil || len(old.changes) == 0 {
			return nil
		}
		// The lane may not have sent it yet, and must not skip a number.
		if err := o.lane.Blank(originals, sequence); err != nil {
			return err
		}
		return o.addCopy(old, cmd, lastAppended)
	})
	if err != nil {
		originals.Discard()
		return err
	}
	refused := o.proposals[0]
	o.proposals = o.proposals[1:]
	o.count(refused, -1)
	originals.Dequeue(o.ws.ID, refused.sequence)
	return originals.Commit(false)
}

// addCopy queues the command of old again, and hands its changes and waiters over to the copy.
func (o *Outbox) addCopy(old *proposal, cmd command.Command, lastAppended id.Sequence) error {
	tx := o.lane.Begin()
	defer tx.Abort()
	b := o.ws.Local.NewBatch()
	if old.sequence <= lastAppended {
		tx.MarkAppended(b)
	}
	if _, err := o.addIn(tx, b, cmd); err != nil {
		return err
	}
	again := o.proposals[len(o.proposals)-1]
	again.changes = old.changes
	again.waiters = old.waiters
	o.count(old, -1)
	old.changes = nil
	old.cost = 0
	old.waiters = nil
	o.count(old, 1)
	return nil
}

// Deadline returns when Collect is due even if the state machine has not changed, or zero.
func (o *Outbox) Deadline() time.Time { return o.retryAt }

// Rejection returns why the queue is stuck, once the cluster has refused it five times, or else nil.
func (o *Outbox) Rejection() *reason.Reason {
	if o.refusals < 5 {
		return nil
	}
	return reason.Rejected(o.refusal)
}

// Queued reports how much of an entry has a queued change.
func (o *Outbox) Queued(e entry.ID) reconcile.Queued { return o.QueuedAfter(e, 0) }

// QueuedAfter is like Queued for the proposals after a sequence number.
func (o *Outbox) QueuedAfter(e entry.ID, s id.Sequence) reconcile.Queued {
	switch q := o.entries[e]; {
	case q.location.isAfter(s):
		return reconcile.QueuedAll
	case q.any.isAfter(s):
		return reconcile.QueuedUpdate
	}
	return reconcile.QueuedNothing
}

// isAfter reports whether p is not nil and follows a sequence number.
func (p *proposal) isAfter(s id.Sequence) bool { return p != nil && p.sequence > s }

// PendingAfter reports whether a proposal after a sequence number changes an entry. Unlike Queued, Len
// and Changes, it includes changes to only the time of a directory.
func (o *Outbox) PendingAfter(e entry.ID, s id.Sequence) bool {
	return o.dirTimes[e].isAfter(s) || o.entries[e].any.isAfter(s)
}

// Len returns the number of entries that have queued local changes.
func (o *Outbox) Len() int { return o.ownEntries }

// Proposals returns the number of this node's own proposals that are not known to be in history.
func (o *Outbox) Proposals() int { return o.ownProposals }

// Changes yields the queued changes with the times at which they were queued. The time is zero for
// the changes of an earlier run. It omits those that are known to be in history.
func (o *Outbox) Changes() iter.Seq2[Change, time.Time] {
	return func(yield func(Change, time.Time) bool) {
		for _, p := range o.proposals {
			if p.inHistory {
				continue
			}
			for _, c := range p.changes {
				if !c.dirTime && !yield(c, p.queuedAt) {
					return
				}
			}
		}
	}
}

// CarriedBy returns the author of the newest queued change to e, or zero if that is not another node.
func (o *Outbox) CarriedBy(e entry.ID) id.Node {
	if p := o.entries[e].any; p != nil {
		return p.author
	}
	return id.Node{}
}
