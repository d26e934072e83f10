package meta

import (
	"errors"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// maxPointDeletes is the number of outcomes up to which deleteOutcomes avoids a range scan,
// which would flush the batch.
const maxPointDeletes = 64

// deleteOutcomes deletes a lane's outcomes from first to last inclusive. The range can be huge
// and sparse after a sequence gap.
func (t *txn) deleteOutcomes(n id.Node, lane id.Folder, first, last id.Sequence) error {
	if last >= first && last-first >= maxPointDeletes {
		return reader{t}.each(outcomeKey(n, lane, first), outcomeKey(n, lane, last+1), func(k, _ []byte) error {
			t.delete(k)
			return nil
		})
	}
	for s := first; s <= last; s++ {
		t.delete(outcomeKey(n, lane, s))
	}
	return nil
}

func (d reader) outcome(n id.Node, lane id.Folder, s id.Sequence) (Outcome, bool, error) {
	var w rowOutcome
	if ok, err := d.row(outcomeKey(n, lane, s), &w); err != nil || !ok {
		return Outcome{}, false, err
	}
	o := Outcome{Sequence: s, Kind: OutcomeKind(w.Kind), Reason: w.Reason, Revision: id.Revision(w.Revision), Detail: w.Detail}
	var e1, e2 error
	o.Entry, e1 = wire.GetFixed[id.Digest](w.Entry)
	o.Hash, e2 = wire.GetFixed[[8]byte](w.Hash)
	return o, true, errors.Join(e1, e2)
}

func (o Outcome) row() *rowOutcome {
	return &rowOutcome{wire.PutFixed(o.Entry), uint8(o.Kind), o.Reason, uint64(o.Revision), wire.PutFixed(o.Hash), o.Detail}
}
