package propose

import (
	"context"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// WaitAppended waits until the local state machine has applied all that was appended to a folder's lane
// before the call. A save that was refused stays queued.
func (p *Proposer) WaitAppended(ctx context.Context, folder id.Folder) error {
	l := p.existingLane(folder)
	if l == nil {
		return nil
	}
	return p.waitForApplied(ctx, folder, l.Appended())
}

// DoIn is like Do in the lane of a folder that has no owner. The command is appended like a save, so an
// owner that comes meanwhile finds it, and the node counts as having content of the folder. Unlike a save,
// it is not proposed again if it is refused.
func (p *Proposer) DoIn(ctx context.Context, folder id.Folder, cmd command.Command) (meta.Outcome, error) {
	l, err := p.lane(folder)
	if err != nil {
		return meta.Outcome{}, err
	}
	body, err := p.Encode(cmd)
	if err != nil {
		return meta.Outcome{}, err
	}
	seq, err := l.appendCommand(body)
	if err != nil {
		return meta.Outcome{}, err
	}
	out, err := p.waitForOutcome(ctx, folder, seq)
	if err != nil {
		return meta.Outcome{}, err
	}
	if out.Entry != body.Hash { // The outcome is that of another proposal.
		return meta.Outcome{Kind: meta.Refused, Reason: meta.ReasonReused}, nil
	}
	return out, nil
}

func (l *Lane) appendCommand(body command.Body) (id.Sequence, error) {
	defer l.HoldAppends()()
	tx := l.Begin()
	defer tx.Abort()
	return tx.Sequence(), l.enqueueAppended(l.local.NewBatch(), [][]byte{body.Marshal()})
}
