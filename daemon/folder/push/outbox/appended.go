package outbox

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// TrackAppended starts to track the saves that propose.Proposer.Append has added to the lane. They count as
// this node's changes, but the synced tree lacks them, so they are installed like those of another node.
func (o *Outbox) TrackAppended() error {
	last := o.lane.Appended()
	if last <= o.tracked {
		return nil
	}
	if err := o.trackRest(time.Now()); err != nil {
		return err
	}
	o.tracked = max(o.tracked, last)
	return nil
}

// Append is like Add for a save that did not come from the disk. Its changes are installed even without a leader.
func (o *Outbox) Append(b *local.Batch, cmd command.CommitCmd) error {
	tx := o.lane.Begin()
	defer tx.Abort()
	tx.MarkAppended(b)
	_, err := o.addIn(tx, b, cmd)
	return err
}

// trackRest tracks the stored proposals that follow those which the outbox knows.
func (o *Outbox) trackRest(queuedAt time.Time) error {
	return o.stored(o.tracked+1, func(sequence id.Sequence, hash id.Digest, cmd command.Command) error {
		o.track(&proposal{sequence: sequence, hash: hash, queuedAt: queuedAt}, cmd)
		return nil
	})
}

// HasAppendedAfter reports whether the queue has an appended save after a sequence number.
func (o *Outbox) HasAppendedAfter(s id.Sequence) bool {
	last := o.lane.Appended()
	return last > s && len(o.proposals) > 0 && o.proposals[0].sequence <= last
}
