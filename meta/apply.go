package meta

import (
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// ErrCorrupt is returned for data that is invalid in every version of the format.
var ErrCorrupt = history.ErrCorrupt

// ErrBadEntry is wrapped, along with wire.ErrNewer or ErrCorrupt, by the error for a log entry that this
// version cannot decode. A hostile leader can commit one. Errors about this node's own rows do not wrap it.
var ErrBadEntry = errors.New("unreadable entry")

func badEntry(err error) error { return fmt.Errorf("%w: %w", ErrBadEntry, err) }

// Reload rereads the state after the database has been replaced, and removes any partial commit
// left by a crash.
func (m *Machine) Reload() error {
	db, release := m.dbs.Acquire()
	defer release()
	d := reader{db}
	n, err := d.applied()
	if err != nil {
		return fmt.Errorf("reload state machine: %w", err)
	}
	folders, err := d.folders()
	if err != nil {
		return fmt.Errorf("reload state machine: %w", err)
	}
	for _, f := range folders {
		if err := dropUnfinished(db, f.ID); err != nil {
			return fmt.Errorf("reload state machine: %w", err)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.applied = n
	m.broken = nil
	m.results = [maxResults]result{}
	m.notify(true)
	return nil
}

// ApplyBatch applies log entries in order, combining small ones into a single write. It returns
// the same errors as Apply. After an error the store holds a prefix of the entries, and further
// calls fail.
func (m *Machine) ApplyBatch(entries []IndexedEntry) error {
	m.mu.Lock()
	broken, applied := m.broken, m.applied
	m.mu.Unlock()
	if broken != nil {
		return fmt.Errorf("state machine stopped after an earlier error: %w", broken)
	}
	db, release := m.dbs.Acquire()
	defer release()
	t := newTxn(db, m.limit)
	t.afterPruneBatch = m.AfterPruneBatch
	if len(m.observers) > 0 {
		t.observe = m.announce
	}
	var results []result
	err := func() error {
		for _, e := range entries {
			if e.Index <= applied {
				continue
			}
			if len(e.Data) != 0 {
				t.index = e.Index
				o, done, err := t.applyEntry(e.Data)
				if err != nil {
					return fmt.Errorf("apply log entry %d: %w", e.Index, err)
				}
				if done {
					results = append(results, result{e.Index, o})
				}
			}
			t.endEntry(e.Index)
			applied = e.Index
			if t.batch.Len() >= t.limit {
				if err := t.flush(); err != nil {
					return fmt.Errorf("apply log entry %d: %w", e.Index, err)
				}
			}
		}
		return t.flush()
	}()
	t.batch.Discard()
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		m.broken = err
		return err
	}
	changed := applied != m.applied
	m.applied = applied
	for _, r := range results {
		m.results[r.index%maxResults] = r
	}
	if changed {
		m.notify(t.recordsChanged)
	}
	return nil
}

// applyEntry applies one log entry. done reports whether the entry completed a proposal.
func (t *txn) applyEntry(data []byte) (o Outcome, done bool, err error) {
	e, err := decodeLogEntry(data)
	if err != nil {
		return o, false, badEntry(err)
	}
	refuse := func(reason string) (Outcome, bool, error) {
		return Outcome{Sequence: e.env.Sequence, Entry: e.hash, Kind: Refused, Reason: reason}, true, nil
	}
	if e.env.Sequence == 0 {
		return t.unsequenced(e)
	}
	if _, ok, err := t.members().Get(e.env.Node); err != nil {
		return o, false, err
	} else if !ok {
		return refuse(ReasonNotMember)
	}
	s, err := reader{t}.session(e.env.Node)
	if err != nil {
		return o, false, err
	}
	if s.IsZero() || s != e.env.Session {
		return refuse(ReasonFenced)
	}
	lane, err := reader{t}.lane(e.env.Node, e.env.Lane)
	if err != nil {
		return o, false, err
	}
	switch seq := uint64(e.env.Sequence); {
	case seq <= lane.Last:
		return t.duplicate(e, lane)
	case seq > lane.Last+1:
		if ok, err := t.allowsGap(e.env.Node, lane); err != nil || !ok {
			out, done, _ := refuse(ReasonGap)
			return out, done, err
		}
	}
	body, complete, err := t.assemble(e, &lane)
	if err != nil || !complete {
		return o, false, err
	}
	c, err := e.decode(body)
	if err != nil {
		return o, false, err
	}
	out, err := t.execute(e, c, &lane)
	if err != nil {
		return o, false, err
	}
	out.Sequence = e.env.Sequence
	out.Entry = e.hash
	lane.Last = uint64(e.env.Sequence)
	lane.AllowGap = false
	t.set(laneKey(keyLane, e.env.Node, e.env.Lane), packRow(&lane))
	t.set(outcomeKey(e.env.Node, e.env.Lane, e.env.Sequence), packRow(out.row()))
	return out, true, nil
}

// decode decodes the complete body of e. Its errors wrap ErrBadEntry.
func (e logEntry) decode(body []byte) (command.Command, error) {
	if id.Sum(body) != e.hash {
		return nil, badEntry(fmt.Errorf("%w: proposal hash mismatch", ErrCorrupt))
	}
	c, err := command.Decode(body)
	if err != nil {
		return nil, badEntry(fmt.Errorf("this version of lockstep cannot read a committed command; if other nodes run a newer one, upgrade this node: %w", err))
	}
	return c, nil
}

// Values of Outcome.Reason that callers test for. Nodes exchange and compare these strings, so
// they must not change.
const (
	// ReasonNotMember means that the proposer does not belong to the cluster. It concludes from this that it
	// was removed, so no command may be refused with it because of another node.
	ReasonNotMember = "the node is not a member"
	// ReasonSignerGone means that NodeCmd.Old is not entitled to a copy or a replacement.
	ReasonSignerGone = "the key that signed the request is not a member's"
	// ReasonProposedSince means that the node to be removed has reached NodeCmd.Limit.
	ReasonProposedSince = "the node has proposed more meanwhile"
	// ReasonFenced means that the node has started a newer session.
	ReasonFenced = "another session of this node has started"
	// ReasonGap means that an earlier proposal in the lane has not been applied.
	ReasonGap = "an earlier proposal is missing"
	// ReasonReused means that the sequence number was used with a different body.
	ReasonReused = "the sequence was used for another proposal"
	// ReasonForgotten means that the proposal is a retry whose outcome has been deleted.
	ReasonForgotten = "the outcome was acknowledged and is not kept"
	// ReasonUnknownInvite, ReasonUsedInvite and ReasonExpiredInvite explain a refused
	// NodeAdmit.
	ReasonUnknownInvite = "unknown invite"
	ReasonUsedInvite    = "the invite was used"
	ReasonExpiredInvite = "the invite has expired"
)

// duplicate returns the outcome for a sequence number that has already been applied.
func (t *txn) duplicate(e logEntry, lane rowLane) (Outcome, bool, error) {
	refused := Outcome{Sequence: e.env.Sequence, Entry: e.hash, Kind: Refused}
	if uint64(e.env.Sequence) < lane.First {
		refused.Reason = ReasonForgotten
		return refused, true, nil
	}
	o, ok, err := reader{t}.outcome(e.env.Node, e.env.Lane, e.env.Sequence)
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
func (t *txn) assemble(e logEntry, lane *rowLane) (body []byte, complete bool, err error) {
	if e.parts == 1 {
		t.dropParts(e, lane)
		return e.data, true, nil
	}
	same := lane.PartSeq == uint64(e.env.Sequence) && lane.PartCount == e.parts && string(lane.PartHash) == string(e.hash[:]) &&
		string(lane.PartSession) == string(e.env.Session[:])
	switch {
	case e.part == 0 && !same:
		t.dropParts(e, lane)
		lane.PartSeq = uint64(e.env.Sequence)
		lane.PartHash = wire.PutFixed(e.hash)
		lane.PartCount = e.parts
		lane.PartSession = wire.PutFixed(e.env.Session)
	case !same || e.part != lane.PartNext:
		return nil, false, nil // a duplicate, or part of a proposal that will be resent
	}
	if e.part < e.parts-1 {
		t.set(partKey(e.env.Node, e.env.Lane, e.part), e.data)
		lane.PartNext = e.part + 1
		t.set(laneKey(keyLane, e.env.Node, e.env.Lane), packRow(lane))
		return nil, false, nil
	}
	for i := range e.parts - 1 {
		p, ok, err := t.Get(partKey(e.env.Node, e.env.Lane, i))
		if err != nil {
			return nil, false, err
		}
		if !ok {
			return nil, false, fmt.Errorf("%w: part %d of a proposal is missing", ErrCorrupt, i)
		}
		body = append(body, p...)
	}
	t.dropParts(e, lane)
	return append(body, e.data...), true, nil
}

// dropParts discards the lane's incomplete body.
func (t *txn) dropParts(e logEntry, lane *rowLane) {
	for i := range lane.PartNext {
		t.delete(partKey(e.env.Node, e.env.Lane, i))
	}
	lane.PartSeq = 0
	lane.PartHash = nil
	lane.PartNext = 0
	lane.PartCount = 0
	lane.PartSession = nil
}
