package propose

import (
	"errors"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Extent tells how far a lane's queue has grown. Neither number ever decreases during a session.
type Extent struct {
	// Last is the sequence number of the newest proposal, even if that has left the queue.
	Last id.Sequence
	// Durable is the number up to which the proposals survive a power loss. It is zero until Run has
	// started the lane.
	Durable id.Sequence
}

func (p *Proposer) existingLane(folder id.Folder) *Lane {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lanes[folder]
}

// Extent returns the extent of a folder's lane, or zero if there is no such lane.
func (p *Proposer) Extent(folder id.Folder) Extent {
	l := p.existingLane(folder)
	if l == nil {
		return Extent{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return Extent{Last: l.last, Durable: id.Sequence(l.durable.Load())}
}

// ReadDurable passes the durable proposals of a folder that follow sequence number after to take, in order,
// until it returns false or fails. It returns the number to continue after, which precedes the proposal that
// was not taken. Proposals that are queued again after a refusal are passed only in their new places.
func (p *Proposer) ReadDurable(folder id.Folder, after id.Sequence, take func(local.Item) (bool, error)) (id.Sequence, error) {
	l := p.existingLane(folder)
	if l == nil {
		return after, nil
	}
	end := id.Sequence(l.durable.Load())
	if end <= after {
		return after, nil
	}
	err := l.local.Queue(folder, after+1, func(it local.Item) error {
		if it.Sequence > end {
			return errNext
		}
		if l.isInvalidated(it.Sequence) {
			return nil
		}
		taken, err := take(it)
		if err != nil {
			return err
		}
		if !taken {
			end = it.Sequence - 1
			return errNext
		}
		return nil
	})
	if err != nil && !errors.Is(err, errNext) {
		return after, err
	}
	return end, nil
}

func (l *Lane) isInvalidated(s id.Sequence) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return s <= l.invalidUpTo
}
