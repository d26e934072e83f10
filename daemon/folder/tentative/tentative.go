// Package tentative gives the planner its remote tree while there is no leader.
//
// That tree is a fork: the head plus the outbox, replayed by the ordinary rules. Without a fork, the
// remote tree is the head and every entry in the outbox waits until its commit is decided. That is
// always safe, because the planner installs from the fork only what a queued commit names (hold.go). So
// the fork can be discarded at any moment, and nothing about it is stored.
package tentative

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/merge/gitrepo"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/schedule"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// DefaultLimit is the number of queued changes beyond which nothing more is carried or replayed.
const DefaultLimit = 200_000

// restFactor makes the pause before a fork is rebuilt this many times as long as building it took, so
// that catching up spends a fixed share of its time on that.
const restFactor = 4

var (
	// ErrQueueFull means that a commit would take the queue past its limit.
	ErrQueueFull = errors.New("too many saves are waiting to be added to history")
	// ErrRefused means that the cluster would refuse a commit.
	ErrRefused = errors.New("a save from another machine is invalid")
)

// Options configures a Tree. All fields are required.
type Options struct {
	Workspace *workspace.Workspace
	Outbox    *outbox.Outbox
	// Pulls is told which entries to compare again.
	Pulls     *schedule.Queue
	HasLeader func() bool
	// Limit is the maximum number of queued changes.
	Limit int
}

// Tree is the tentative state of one folder. It belongs to the folder's loop.
type Tree struct {
	opts   Options
	ws     *workspace.Workspace
	outbox *outbox.Outbox

	// needed is true from when the queue meets another node's changes until there is a leader or the
	// queue is empty. fork is nil unless it is true, and also while it waits to be rebuilt.
	needed bool
	fork   *fork
	// rebuildAt is the earliest time for the next fork, and due is the result of Deadline.
	rebuildAt, due time.Time
	// waiting is described at Status. It outlasts a fork that is to be rebuilt.
	waiting []Waiting
	// full is true if a commit did not fit while the queue had fullAt changes.
	full   bool
	fullAt int
}

// fork is a meta.Fork with what has been replayed on it.
type fork struct {
	*meta.Fork
	// index is the applied index of its head.
	index uint64
	// replayed is the last sequence number that has been dealt with, and changes counts what they added.
	replayed id.Sequence
	changes  int
	// saturated is true once the next save has not fitted the limit.
	saturated bool
	// entries is nil until it is asked for.
	entries *history.Tree
	holds   holds
	sources sources
}

// New returns a Tree without a fork. The caller must close it.
func New(o Options) *Tree { return &Tree{opts: o, ws: o.Workspace, outbox: o.Outbox} }

// Close discards the fork.
func (t *Tree) Close() error { return t.discard() }

func (t *Tree) discard() error {
	f := t.fork
	if f == nil {
		return nil
	}
	t.fork = nil
	for e := range f.holds.entries { // The outbox does not name all of them, so nothing else would.
		t.opts.Pulls.Changed(e)
	}
	return f.Close()
}

// Update discards, builds or extends the fork, so that it is either absent or based on head. It
// invalidates the result of Remote.
func (t *Tree) Update(head *meta.View) error {
	if err := t.Schedule(head); err != nil {
		return err
	}
	if t.due.IsZero() || time.Now().Before(t.due) {
		return nil
	}
	t.due = time.Time{}
	return t.advance(head)
}

// Schedule sets the Deadline, and discards a fork that is obsolete. Call it after the outbox or the
// scheduler has changed. It invalidates the result of Remote.
func (t *Tree) Schedule(head *meta.View) error {
	t.due = time.Time{}
	if t.outbox.Backlog().Changes < t.fullAt {
		t.full = false
	}
	if t.outbox.Newest() == 0 || t.opts.HasLeader() {
		t.needed = false
		t.waiting = nil
		return t.discard()
	}
	if err := t.discardOutdated(head); err != nil {
		return err
	}
	if t.fork != nil {
		if t.hasUnreplayed() {
			t.due = time.Now()
		}
		return nil
	}
	if !t.needed {
		met, err := t.hasMetOthers(head)
		if err != nil || !met {
			return err
		}
		t.needed = true
	}
	// A fork would take a refused commit for one that has been applied.
	decided, err := t.outbox.HasDecided(head)
	if err != nil || decided {
		return err
	}
	t.due = time.Now()
	if t.rebuildAt.After(t.due) {
		t.due = t.rebuildAt
	}
	return nil
}

// Deadline returns when Update is due even if nothing changes, or zero.
func (t *Tree) Deadline() time.Time { return t.due }

func (t *Tree) hasUnreplayed() bool {
	return !t.fork.saturated && t.fork.replayed < t.outbox.Newest()
}

func (t *Tree) discardOutdated(head *meta.View) error {
	if t.fork == nil {
		return nil
	}
	index, err := head.AppliedIndex()
	if err != nil || index == t.fork.index {
		return err
	}
	return t.discard()
}

// hasMetOthers reports whether this node needs a fork to have the same files as its peers or its mounts.
// It never does while only its directory changes.
func (t *Tree) hasMetOthers(head *meta.View) (bool, error) {
	if t.outbox.Backlog().Carried > 0 || t.outbox.HasAppendedAfter(0) {
		return true, nil
	}
	overtaken, err := t.outbox.WasOvertaken(head)
	if err != nil || overtaken {
		return overtaken, err
	}
	// The disk may have lost the changes of an earlier run, as by a power loss. Those entries match the
	// head again, so the scheduler does not know of them.
	mayDiffer := t.opts.Pulls.HasUndecided() || t.outbox.HasInherited()
	if !mayDiffer {
		return false, nil
	}
	if t.ws.Online == nil {
		return true, nil
	}
	members, err := head.Members().All()
	isOnlinePeer := func(n command.NodeRecord) bool { return n.ID != t.ws.Self && t.ws.Online(n.ID) }
	return slices.ContainsFunc(members, isOnlinePeer), err
}

// advance replays the rest of the queue, on a new fork if there is none. It leaves none if the state
// machine has moved past head.
func (t *Tree) advance(head *meta.View) error {
	if t.fork != nil {
		return t.replayQueue()
	}
	started := time.Now()
	if err := t.openFork(); err != nil {
		return err
	}
	if err := t.discardOutdated(head); err != nil || t.fork == nil {
		return err
	}
	t.waiting = nil
	err := t.replayQueue()
	t.rebuildAt = time.Now().Add(restFactor * time.Since(started))
	return err
}

func (t *Tree) openFork() error {
	f, err := t.ws.Machine.Fork(t.ws.Self, t.ws.ID)
	if err != nil {
		return err
	}
	index, err := f.View().AppliedIndex()
	if err != nil {
		return errors.Join(err, f.Close())
	}
	t.fork = &fork{Fork: f, index: index, holds: newHolds(), sources: sources{}}
	return nil
}

// replayQueue replays the queued saves that the fork lacks, as far as the limit allows.
func (t *Tree) replayQueue() error {
	f := t.fork
	var batch batch
	err := t.outbox.Saves(f.replayed, func(q meta.QueuedCommit) error {
		if f.changes+len(q.Changes) > t.opts.Limit {
			return ErrQueueFull
		}
		result, err := t.replay(q)
		if err != nil {
			return err
		}
		if result.Known {
			t.outbox.MarkInHistory(q.Sequence)
		}
		return t.accept(&batch, q, result)
	})
	switch {
	case errors.Is(err, ErrQueueFull):
		f.saturated = true
	case err != nil:
		return fmt.Errorf("replay the queue: %w", err)
	default:
		f.replayed = t.outbox.Newest()
	}
	return t.release(batch)
}

func (t *Tree) replay(q meta.QueuedCommit) (meta.Replayed, error) {
	t.fork.entries = nil
	return t.fork.Replay(q)
}

// accept notes that a queued commit has been replayed.
func (t *Tree) accept(b *batch, q meta.QueuedCommit, result meta.Replayed) error {
	t.fork.replayed = q.Sequence
	t.outbox.MarkReplayed(q.Sequence)
	if !result.Known {
		t.fork.changes += len(q.Changes)
		t.fork.sources.afterReplay(t.Remote(), q.CommitCmd)
	}
	b.add(q.CommitCmd, result)
	return t.fork.holds.afterReplay(t.Remote(), q.CommitCmd, result)
}

// release has the scheduler compare the entries of a batch, apart from those that wait.
func (t *Tree) release(b batch) error {
	holds, remote := &t.fork.holds, t.Remote()
	holds.inRepositories(remote, b)
	if len(holds.checkedOut) > 0 {
		f, err := t.ws.Open()
		if err != nil {
			return err
		}
		defer f.Close()
		holds.inWorkTrees(remote, b, gitrepo.NewWorkTrees(f))
	}
	for _, x := range b {
		if !holds.has(x.id) {
			t.opts.Pulls.RecheckAhead(x.id)
		}
	}
	synced := t.ws.Local.Tree(t.ws.ID)
	t.waiting = holds.report(synced, remote)
	return errors.Join(synced.Err(), remote.Err())
}

// Carry queues verified commits of other nodes in order, and skips those that are applied or queued.
// It returns how many it has dealt with. ErrQueueFull and ErrRefused stop it at a commit, and after any
// other error the folder must halt. It invalidates the result of Remote.
//
// If there can be no fork, as with a leader, the commits are queued without being replayed.
func (t *Tree) Carry(head *meta.View, commits []command.CommitCmd) (int, error) {
	if err := t.prepareToCarry(head); err != nil {
		return 0, err
	}
	var batch batch
	var stop error
	count := 0
	for _, c := range commits {
		stop = t.carry(head, &batch, c)
		if stop != nil {
			break
		}
		count++
	}
	if t.fork == nil || len(batch) == 0 {
		return count, stop
	}
	if err := t.release(batch); err != nil {
		return count, err
	}
	return count, stop
}

// prepareToCarry brings the fork up to date at once, if there can be one.
func (t *Tree) prepareToCarry(head *meta.View) error {
	if t.opts.HasLeader() {
		return t.discard()
	}
	if err := t.discardOutdated(head); err != nil {
		return err
	}
	decided, err := t.outbox.HasDecided(head)
	if err != nil || decided {
		return err
	}
	t.needed = true
	return t.advance(head)
}

func (t *Tree) carry(head *meta.View, b *batch, c command.CommitCmd) error {
	if !c.IsCarried() || c.Folder != t.ws.ID || len(command.Edits(c)) == 0 {
		return fmt.Errorf("%w: it is not a signed save to this folder", ErrRefused)
	}
	commit := c.ID()
	applied, err := head.In(t.ws.ID).HasCommit(commit)
	if err != nil || applied || t.outbox.Has(commit) {
		return err
	}
	queued := t.outbox.Backlog().Changes
	saturated := t.fork != nil && t.fork.saturated
	if saturated || queued+len(c.Changes) > t.opts.Limit {
		t.full = true
		t.fullAt = queued
		return ErrQueueFull
	}
	if t.fork == nil {
		_, err := t.enqueue(head, c)
		return err
	}
	q := meta.QueuedCommit{CommitCmd: c}
	result, err := t.replay(q)
	if err != nil {
		return err
	}
	if result.Refusal != "" {
		return fmt.Errorf("%w: %s", ErrRefused, result.Refusal)
	}
	q.Sequence, err = t.enqueue(head, c)
	if err != nil {
		return err
	}
	if t.outbox.HasAppendedAfter(t.fork.replayed) { // It may precede the commit, and the fork lacks it.
		return t.discard()
	}
	return t.accept(b, q, result)
}

// enqueue adds a commit to the outbox. The install journal is in the same store and is written durably,
// so the commit is durable before any of its files is installed.
func (t *Tree) enqueue(head *meta.View, c command.CommitCmd) (id.Sequence, error) {
	index, err := head.AppliedIndex()
	if err != nil {
		return 0, err
	}
	b := t.ws.Local.NewBatch()
	b.SetCommitted(t.ws.ID, index) // After a restart, the head must have what the commit builds on.
	return t.outbox.Add(b, c)
}

// Remote returns the fork's tree, or nil if there is no fork. The caller must check its Err.
func (t *Tree) Remote() *history.Tree {
	f := t.fork
	if f == nil {
		return nil
	}
	if f.entries == nil {
		f.entries = f.View().In(t.ws.ID).Entries()
	}
	return f.entries
}

// Queued implements reconcile.State.Queued, for the fork if there is one and else for the head.
func (t *Tree) Queued(e entry.ID) reconcile.Queued {
	switch {
	case t.fork == nil:
		return t.outbox.Queued(e)
	case t.fork.holds.has(e):
		return reconcile.QueuedAll
	}
	return t.outbox.QueuedAfter(e, t.fork.replayed)
}

// Pending reports whether an entry has to wait, even if only the time of a directory is queued.
func (t *Tree) Pending(e entry.ID) bool {
	if t.fork == nil {
		return t.outbox.PendingAfter(e, 0)
	}
	return t.fork.holds.has(e) || t.outbox.PendingAfter(e, t.fork.replayed)
}

// Status describes the saves that are not in history yet. What it refers to is never modified.
type Status struct {
	// OwnSaves and CarriedSaves count the queued saves of this node and of others.
	OwnSaves, CarriedSaves int
	// Authors has the authors of the carried saves, sorted.
	Authors []id.Node
	// Waiting lists, by path, what stays as it is until there is a leader.
	Waiting []Waiting
	// Full is true from ErrQueueFull until the queue shrinks.
	Full bool
	// Installed is true if nothing remains to be downloaded or installed, apart from Waiting and from
	// what needs the user.
	Installed bool
}

// Status returns the current state, given that of the scheduler. It does no I/O.
func (t *Tree) Status(pulls schedule.Status) Status {
	backlog := t.outbox.Backlog()
	remaining := pulls.Counts[schedule.InProgress] + pulls.Counts[schedule.Missing] + pulls.Counts[schedule.NoSpace]
	needsFork := t.needed || backlog.Carried > 0
	lacksFork := needsFork && t.fork == nil
	return Status{
		OwnSaves: backlog.Own, CarriedSaves: backlog.Carried, Authors: t.outbox.Authors(),
		Waiting: t.waiting, Full: t.full, Installed: remaining == 0 && !pulls.Working && !lacksFork,
	}
}
