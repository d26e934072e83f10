package transfer

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// maxGroup is the most saves in one group. Raft writes no more entries at once.
	maxGroup = 32
	// gatherPatience is how long a group waits for the next of the saves that it expects.
	gatherPatience = 4 * time.Millisecond
)

// A committer commits the saves of all shares, in groups that share their flushes: one of the content, one of the queue
// of proposals, and those of Raft's log. It is safe for concurrent use.
//
// Only one group is under way at a time. Clients that hang up and retry therefore cannot fill the queue, and a save
// never waits behind all the parallel uploads of another share. There is no goroutine: one of the saves that wait
// does the work for its group.
type committer struct {
	chunks     *chunks.Store
	proposer   *propose.Proposer
	waitLeader func(context.Context) error

	// turn has an element while a group is being formed and queued. It guards last, the end of the previous group.
	turn chan struct{}
	last id.Sequence
	// arrived wakes gather; capacity 1.
	arrived chan struct{}

	mu      sync.Mutex     // guards the fields below
	waiting []*pendingSave // oldest first
	// underWay counts the saves that are waiting or lack their outcome. peak is its highest value since the previous
	// group was formed.
	underWay, peak int
}

// pendingSave is one save in a committer.
type pendingSave struct {
	share command.ShareID
	body  command.Body
	// done is closed once sequence or err is set.
	done     chan struct{}
	sequence id.Sequence
	err      error
}

func newCommitter(o ReceiverOptions) *committer {
	return &committer{
		chunks: o.Chunks, proposer: o.Proposer, waitLeader: o.WaitLeader,
		turn: make(chan struct{}, 1), arrived: make(chan struct{}, 1),
	}
}

// submit makes the content of a save durable, and queues its command. The caller must hold a lease on the content. After
// an error the save is never committed. Otherwise the queue protects the content, and outcome must follow at once.
func (c *committer) submit(ctx context.Context, share command.ShareID, body command.Body) (id.Sequence, error) {
	save := &pendingSave{share: share, body: body, done: make(chan struct{})}
	c.join(save)
	for !save.isDone() {
		var err error
		select {
		case <-save.done:
		case <-ctx.Done():
			err = context.Cause(ctx)
		case c.turn <- struct{}{}:
			if !save.isDone() {
				err = c.queueGroup(ctx)
			}
			<-c.turn
		}
		if err != nil {
			c.withdraw(save, err)
		}
	}
	if save.err != nil {
		c.leave()
	}
	return save.sequence, save.err
}

// outcome waits until this member has applied a save.
func (c *committer) outcome(ctx context.Context, sequence id.Sequence) (meta.Outcome, error) {
	defer c.leave()
	return c.proposer.Outcome(ctx, sequence)
}

func (s *pendingSave) isDone() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

func (c *committer) join(save *pendingSave) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting = append(c.waiting, save)
	c.underWay++
	c.peak = max(c.peak, c.underWay)
	select {
	case c.arrived <- struct{}{}:
	default:
	}
}

func (c *committer) leave() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.underWay--
}

// withdraw fails a save. If that is in a group already, it waits instead, because the content still needs its lease.
func (c *committer) withdraw(save *pendingSave, err error) {
	c.mu.Lock()
	if i := slices.Index(c.waiting, save); i >= 0 {
		c.waiting = slices.Delete(c.waiting, i, i+1)
		save.err = err
		close(save.done)
	}
	c.mu.Unlock()
	<-save.done
}

// queueGroup forms and queues the next group. If it fails, all saves are still waiting. The caller must have the turn.
func (c *committer) queueGroup(ctx context.Context) error {
	if err := c.proposer.WaitApplied(ctx, c.last); err != nil {
		return err
	}
	if err := c.waitLeader(ctx); err != nil {
		return err
	}
	c.gather()
	group := c.takeGroup()
	first, err := c.queue(ctx, group)
	for i, save := range group {
		save.err = err
		if err == nil {
			save.sequence = first + id.Sequence(i)
			c.last = save.sequence
		}
		close(save.done)
	}
	return nil
}

// gather waits for as many saves as were under way together lately. Clients send their next file as soon as they have an
// answer. Without the wait, the first to return would get a group to itself. A client that is alone never waits.
func (c *committer) gather() {
	for !c.isComplete() {
		select {
		case <-c.arrived:
		case <-time.After(gatherPatience):
			return
		}
	}
}

func (c *committer) isComplete() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.waiting) >= min(c.peak, maxGroup)
}

func (c *committer) takeGroup() (group []*pendingSave) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peak = c.underWay
	group, c.waiting = splitFairly(c.waiting, maxGroup)
	return group
}

// splitFairly chooses at most size saves: the oldest of each share, then the second of each, and so on. The rest keep
// their order.
func splitFairly(waiting []*pendingSave, size int) (group, rest []*pendingSave) {
	for len(waiting) > 0 && len(group) < size {
		served := make(map[command.ShareID]bool)
		waiting = slices.DeleteFunc(waiting, func(save *pendingSave) bool {
			if served[save.share] || len(group) == size {
				return false
			}
			served[save.share] = true
			group = append(group, save)
			return true
		})
	}
	return group, waiting
}

// queue returns the sequence number of the first save. The others follow it.
func (c *committer) queue(ctx context.Context, group []*pendingSave) (id.Sequence, error) {
	// The other saves must not fail because the client of this one has hung up.
	if err := c.chunks.Sync(context.WithoutCancel(ctx)); err != nil {
		return 0, err
	}
	if err := failpoint.Hit("share/stored"); err != nil {
		return 0, err
	}
	bodies := make([]command.Body, len(group))
	for i, save := range group {
		bodies[i] = save.body
	}
	return c.proposer.SubmitAll(ctx, bodies)
}
