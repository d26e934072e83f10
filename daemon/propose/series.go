package propose

import (
	"context"
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// Series proposes n commands in the lane of a folder that has no owner, and returns their
// outcomes from the local state machine. command is passed the previous command's sequence
// number, or 0 for the first. All commands are durably queued before Series starts waiting, so
// they may still be committed after ctx is done.
func (p *Proposer) Series(ctx context.Context, folder id.Folder, n int, command func(i int, prev id.Sequence) meta.Command) ([]meta.Outcome, error) {
	l, err := p.lane(folder)
	if err != nil {
		return nil, err
	}
	var seqs []id.Sequence
	for i := range n {
		var prev id.Sequence
		if i > 0 {
			prev = seqs[i-1]
		}
		tx := l.Begin()
		if err := tx.Commit(p.opts.Local.NewBatch(), command(i, prev)); err != nil {
			return nil, fmt.Errorf("queue command %d of %d: %w", i+1, n, err)
		}
		seqs = append(seqs, tx.Sequence())
	}
	out := make([]meta.Outcome, n)
	for i, seq := range seqs {
		if out[i], err = p.waitForOutcome(ctx, folder, seq); err != nil {
			return nil, err
		}
	}
	return out, nil
}
