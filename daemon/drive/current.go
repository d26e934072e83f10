package drive

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// forkLifetime limits how long a fork outlasts the state that it is based on, whose files it keeps on disk.
const forkLifetime = 30 * time.Second

var errTreesClosed = errors.New("the daemon is stopping")

// Current calls fn with the head of folder f plus this machine's queued saves, including every save that
// was queued before the call. fn must not keep or close the view, wait for anything, or use the Trees.
//
// Only saves that are new since the last call are replayed, unless something other than their commit has
// changed the folder meanwhile. So the view may list saves as queued that are already committed.
func (t *Trees) Current(f id.Folder, fn func(*meta.View) error) error {
	last, err := t.opts.Local.LastSequence(f)
	if err != nil {
		return err
	}
	v := t.opts.Machine.View()
	defer v.Close()
	lane, err := v.Lane(t.opts.Self, f)
	if err != nil {
		return err
	}
	if lane.Last >= last {
		return fn(v)
	}
	q, err := t.queueOf(f)
	if err != nil {
		return err
	}
	return q.use(lane.Last, fn)
}

func (t *Trees) queueOf(f id.Folder) (*queueFork, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil, errTreesClosed
	}
	q := t.queues[f]
	if q == nil {
		q = &queueFork{self: t.opts.Self, folder: f, machine: t.opts.Machine, local: t.opts.Local}
		t.queues[f] = q
	}
	return q, nil
}

// Close releases what the Trees holds of the stores.
func (t *Trees) Close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	for _, q := range t.queues {
		q.close()
	}
}

// queueFork keeps one folder's queue replayed on a fork, for as long as the log only confirms it.
type queueFork struct {
	self    id.Node
	folder  id.Folder
	machine *meta.StateMachine
	local   *local.DB

	mu   sync.Mutex // guards the fields below, and the use of the fork
	fork *meta.Fork // nil if there is none
	// replayed is the last proposal that the fork has.
	replayed id.Sequence
	// base is the folder's record and head its revision, when the fork was made. The log is known to
	// agree with the fork on the next confirmed revisions.
	base      meta.Folder
	head      id.Revision
	confirmed int
	// dropped is closed together with the fork.
	dropped chan struct{}
	closed  bool
}

// use calls fn with a fork that has the whole queue. The log has applied the proposals up to applied.
func (q *queueFork) use(applied id.Sequence, fn func(*meta.View) error) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return errTreesClosed
	}
	if err := q.catchUp(applied); err != nil {
		q.drop()
		return fmt.Errorf("replay queued saves: %w", err)
	}
	return fn(q.fork.View())
}

// catchUp always reads the queue before the state, so that it cannot miss a save that moves from one to the other.
func (q *queueFork) catchUp(applied id.Sequence) error {
	if q.fork != nil {
		saves, last, err := q.readAfter(q.replayed)
		if err != nil {
			return err
		}
		current, err := q.isCurrent()
		if err != nil {
			return err
		}
		if current {
			return q.replay(saves, last)
		}
		q.drop()
	}
	saves, last, err := q.readAfter(applied)
	if err != nil {
		return err
	}
	if err := q.open(); err != nil {
		return err
	}
	return q.replay(saves, last)
}

// isCurrent reports whether the fork still shows the head plus the queue up to q.replayed. That is so if all
// new revisions of the folder are saves that the fork has, with the same effect.
func (q *queueFork) isCurrent() (bool, error) {
	v := q.machine.View()
	defer v.Close()
	rec, _, err := v.Folder(q.folder)
	if err != nil {
		return false, err
	}
	if rec.Removed != q.base.Removed || rec.Purges != q.base.Purges || !maps.Equal(rec.Options, q.base.Options) {
		return false, nil
	}
	lane, err := v.Lane(q.self, q.folder)
	if err != nil || lane.Last >= q.replayed {
		return false, err
	}
	folder := v.In(q.folder)
	head, err := folder.Head()
	if err != nil || head.Revision < q.head {
		return false, err
	}
	expected := q.fork.View().In(q.folder).Queued()
	committed := int(head.Revision - q.head)
	if committed > len(expected) {
		return false, nil
	}
	for ; q.confirmed < committed; q.confirmed++ {
		want := expected[q.confirmed]
		got, _, err := folder.Commit(want.Revision)
		if err != nil || !isSameSave(got, want) {
			return false, err
		}
	}
	refused := committed < len(expected) && expected[committed].Sequence <= lane.Last
	return !refused, nil
}

func isSameSave(a, b meta.Commit) bool {
	return a.Node == b.Node && a.Sequence == b.Sequence && a.ID == b.ID && a.Effects == b.Effects
}

// readAfter returns the saves that follow a sequence number, and the number to continue after.
func (q *queueFork) readAfter(after id.Sequence) (saves []meta.QueuedCommit, last id.Sequence, err error) {
	last = after
	err = q.local.Queue(q.folder, after+1, func(it local.Item) error {
		cmd, err := propose.Decode(it.Body)
		if err != nil {
			return err
		}
		last = it.Sequence
		if len(command.Edits(cmd)) > 0 {
			saves = append(saves, meta.QueuedCommit{Sequence: it.Sequence, CommitCmd: cmd.(command.CommitCmd)})
		}
		return nil
	})
	return saves, last, err
}

func (q *queueFork) replay(saves []meta.QueuedCommit, last id.Sequence) error {
	for _, save := range saves {
		if _, err := q.fork.Replay(save); err != nil {
			return err
		}
	}
	q.replayed = last
	return nil
}

// open forks the state, and has the fork dropped as soon as it is not current.
func (q *queueFork) open() error {
	changed, stopWatching := q.machine.Watch()
	fork, err := q.machine.Fork(q.self, q.folder)
	if err != nil {
		stopWatching()
		return err
	}
	dropped := make(chan struct{})
	q.fork = fork
	q.dropped = dropped
	go func() {
		defer stopWatching()
		q.dropWhenStale(fork, changed, dropped)
	}()
	q.confirmed = 0
	q.base, _, err = fork.View().Folder(q.folder)
	if err != nil {
		return err
	}
	head, err := fork.View().In(q.folder).Head()
	q.head = head.Revision
	return err
}

// dropWhenStale returns once fork has been dropped. It sets no timer while the state stays the same.
func (q *queueFork) dropWhenStale(fork *meta.Fork, changed, dropped <-chan struct{}) {
	var expiry <-chan time.Time
	for {
		expired := false
		select {
		case <-dropped:
			return
		case <-expiry:
			expired = true
		case <-changed:
			if expiry == nil {
				expiry = time.After(forkLifetime)
			}
		}
		q.mu.Lock()
		if q.fork == fork {
			current, _ := q.isCurrent() // The next reader meets any error again.
			if expired || !current {
				q.drop()
			}
		}
		q.mu.Unlock()
	}
}

func (q *queueFork) drop() {
	if q.fork == nil {
		return
	}
	_ = q.fork.Close() // Its readers have seen any error.
	q.fork = nil
	close(q.dropped)
}

func (q *queueFork) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.drop()
}
