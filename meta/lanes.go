package meta

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// laneWriter changes what makes each proposal apply once and in order: sessions, lanes, the parts of incomplete
// bodies, and outcomes.
type laneWriter struct{ txn *txn }

func (w laneWriter) sessionCmd(e logEntry) (Outcome, error) {
	if _, ok, err := w.txn.members().Get(e.env.Node); err != nil {
		return Outcome{}, err
	} else if !ok {
		return refused(ReasonNotMember), nil
	}
	if e.env.Session.IsZero() {
		return refused("session ID is missing"), nil
	}
	prev, session := new(rowSession), wire.PutFixed(e.env.Session)
	if _, err := (reader{w.txn}).row(nodeKey(keySession, e.env.Node), prev); err != nil {
		return Outcome{}, err
	}
	if !bytes.Equal(prev.Session, session) {
		if slices.ContainsFunc(prev.Ended, func(s []byte) bool { return bytes.Equal(s, session) }) {
			return refused(ReasonFenced), nil // a delayed message must not fence a newer session
		}
		next := &rowSession{Session: session}
		if len(prev.Session) > 0 {
			next.Ended = append([][]byte{prev.Session}, prev.Ended[:min(len(prev.Ended), maxEnded-1)]...)
		}
		w.txn.set(nodeKey(keySession, e.env.Node), packRow(next))
	}
	out := acceptedOutcome
	out.Detail = wire.PutFixed(e.env.Session)
	return out, nil
}

// open returns the lane of a proposal, or the reason why its author may not use the lane in this way.
func (w laneWriter) open(env Envelope) (lane rowLane, reason string, err error) {
	_, member, err := w.txn.members().Get(env.Node)
	if err != nil || !member {
		return lane, ReasonNotMember, err
	}
	session, err := reader{w.txn}.session(env.Node)
	if err != nil || session.IsZero() || session != env.Session {
		return lane, ReasonFenced, err
	}
	lane, err = reader{w.txn}.lane(env.Node, env.Lane)
	if err != nil {
		return lane, "", err
	}
	sequence := uint64(env.Sequence)
	if sequence <= lane.Last || sequence == lane.Last+1 {
		return lane, "", nil
	}
	allowed, err := w.allowsGap(env.Node, lane)
	if err != nil || !allowed {
		return lane, ReasonGap, err
	}
	return lane, "", nil
}

// advance records that a proposal has been applied, and stores its outcome for retries.
func (w laneWriter) advance(env Envelope, lane rowLane, o Outcome) {
	lane.Last = uint64(env.Sequence)
	lane.AllowGap = false
	w.txn.set(laneKey(keyLane, env.Node, env.Lane), packRow(&lane))
	w.txn.set(outcomeKey(env.Node, env.Lane, env.Sequence), packRow(o.row()))
}

// allowsGap reports whether the lane's next proposal may skip sequence numbers. The first
// proposal after a node replacement or a recovery may, because a recovered history can be
// missing the lane's latest proposals, or all of them.
func (w laneWriter) allowsGap(n id.Node, l rowLane) (bool, error) {
	if l.AllowGap || l.Last > 0 {
		return l.AllowGap, nil
	}
	row := new(rowCluster)
	if _, err := (reader{w.txn}).row([]byte{keyCluster}, row); err != nil || row.Recoveries > 0 {
		return true, err
	}
	former, err := w.txn.members().formerIDs(n)
	return len(former) > 0, err
}

// duplicate returns the outcome for a sequence number that has already been applied.
func (w laneWriter) duplicate(e logEntry, lane rowLane) (Outcome, bool, error) {
	refused := Outcome{Sequence: e.env.Sequence, Entry: e.hash, Kind: Refused}
	if uint64(e.env.Sequence) < lane.First {
		refused.Reason = ReasonForgotten
		return refused, true, nil
	}
	o, ok, err := reader{w.txn}.outcome(e.env.Node, e.env.Lane, e.env.Sequence)
	switch {
	case err != nil:
		return refused, false, err
	case !ok:
		refused.Reason = ReasonForgotten
		return refused, true, nil
	case o.Entry != e.hash:
		refused.Reason = ReasonReused
		return refused, true, nil
	}
	return o, true, nil
}

// assemble stores one part of a body and returns the whole body once the last part arrives. The
// first part of a different body or session discards the stored parts. Duplicate and
// out-of-order parts are ignored.
func (w laneWriter) assemble(e logEntry, lane *rowLane) (body []byte, complete bool, err error) {
	if e.parts == 1 {
		w.dropParts(e, lane)
		return e.data, true, nil
	}
	same := lane.PartSeq == uint64(e.env.Sequence) && lane.PartCount == e.parts &&
		string(lane.PartHash) == string(e.hash[:]) && string(lane.PartSession) == string(e.env.Session[:])
	switch {
	case e.part == 0 && !same:
		w.dropParts(e, lane)
		lane.PartSeq = uint64(e.env.Sequence)
		lane.PartHash = wire.PutFixed(e.hash)
		lane.PartCount = e.parts
		lane.PartSession = wire.PutFixed(e.env.Session)
	case !same || e.part != lane.PartNext:
		return nil, false, nil // a duplicate, or part of a proposal that will be resent
	}
	if e.part < e.parts-1 {
		w.txn.set(partKey(e.env.Node, e.env.Lane, e.part), e.data)
		lane.PartNext = e.part + 1
		w.txn.set(laneKey(keyLane, e.env.Node, e.env.Lane), packRow(lane))
		return nil, false, nil
	}
	for i := range e.parts - 1 {
		p, ok, err := w.txn.Get(partKey(e.env.Node, e.env.Lane, i))
		if err != nil {
			return nil, false, err
		}
		if !ok {
			return nil, false, fmt.Errorf("%w: part %d of a proposal is missing", ErrCorrupt, i)
		}
		body = append(body, p...)
	}
	w.dropParts(e, lane)
	return append(body, e.data...), true, nil
}

// dropParts discards the lane's incomplete body.
func (w laneWriter) dropParts(e logEntry, lane *rowLane) {
	for i := range lane.PartNext {
		w.txn.delete(partKey(e.env.Node, e.env.Lane, i))
	}
	lane.PartSeq = 0
	lane.PartHash = nil
	lane.PartNext = 0
	lane.PartCount = 0
	lane.PartSession = nil
}

// trimOutcomes deletes the lane's outcomes up to and including acked.
func (w laneWriter) trimOutcomes(env Envelope, lane *rowLane, acked id.Sequence) error {
	first := max(lane.First, 1)
	last := min(uint64(acked), uint64(env.Sequence)-1)
	lane.First = max(lane.First, last+1)
	return w.deleteOutcomes(env.Node, env.Lane, id.Sequence(first), id.Sequence(last))
}

// maxPointDeletes is the number of outcomes up to which deleteOutcomes avoids a range scan,
// which would flush the batch.
const maxPointDeletes = 64

// deleteOutcomes deletes a lane's outcomes from first to last inclusive. The range can be huge
// and sparse after a sequence gap.
func (w laneWriter) deleteOutcomes(n id.Node, lane id.Folder, first, last id.Sequence) error {
	if last >= first && last-first >= maxPointDeletes {
		return reader{w.txn}.each(outcomeKey(n, lane, first), outcomeKey(n, lane, last+1), func(k, _ []byte) error {
			w.txn.delete(k)
			return nil
		})
	}
	for s := first; s <= last; s++ {
		w.txn.delete(outcomeKey(n, lane, s))
	}
	return nil
}

// moveLanes moves one kind of lane row to a new node ID. Incomplete bodies are discarded
// because their session has ended, and each lane is allowed one sequence gap.
func (w laneWriter) moveLanes(kind byte, old, newID id.Node) error {
	prefix := nodeKey(kind, old)
	return reader{w.txn}.prefix(prefix, func(k, value []byte) error {
		w.txn.delete(k)
		to := append(nodeKey(kind, newID), k[len(prefix):]...)
		switch kind {
		case keyOutcome:
			w.txn.set(to, bytes.Clone(value))
		case keyLane:
			l := new(rowLane)
			if err := unpackRow(value, l); err != nil {
				return err
			}
			w.txn.set(to, packRow(&rowLane{Last: l.Last, First: l.First, AllowGap: true}))
		}
		return nil
	})
}

func (d reader) outcome(n id.Node, lane id.Folder, s id.Sequence) (Outcome, bool, error) {
	var w rowOutcome
	if ok, err := d.row(outcomeKey(n, lane, s), &w); err != nil || !ok {
		return Outcome{}, false, err
	}
	o := Outcome{
		Sequence: s, Kind: OutcomeKind(w.Kind), Reason: w.Reason, Revision: id.Revision(w.Revision), Detail: w.Detail,
	}
	var e1, e2 error
	o.Entry, e1 = wire.GetFixed[id.Digest](w.Entry)
	o.Hash, e2 = wire.GetFixed[[8]byte](w.Hash)
	return o, true, errors.Join(e1, e2)
}

func (o Outcome) row() *rowOutcome {
	return &rowOutcome{
		wire.PutFixed(o.Entry), uint8(o.Kind), o.Reason, uint64(o.Revision), wire.PutFixed(o.Hash), o.Detail,
	}
}
