package meta

import (
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// ErrCorrupt is returned for data that is invalid in every version of the format.
var ErrCorrupt = history.ErrCorrupt

// ErrBadEntry is wrapped, along with wire.ErrNewer or ErrCorrupt, by the error for a log entry that this
// version cannot decode. A hostile leader can commit one. Errors about this node's own rows do not wrap it.
var ErrBadEntry = errors.New("unreadable entry")

func badEntry(err error) error { return fmt.Errorf("%w: %w", ErrBadEntry, err) }

// Reload rereads the state after the database has been replaced, and removes any partial commit
// left by a crash.
func (m *StateMachine) Reload() error {
	db, release := m.acquireToWrite()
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
func (m *StateMachine) ApplyBatch(entries []IndexedEntry) error {
	m.mu.Lock()
	broken, applied := m.broken, m.applied
	m.mu.Unlock()
	if broken != nil {
		return fmt.Errorf("state machine stopped after an earlier error: %w", broken)
	}
	cache := m.cache.Swap(nil) // Views that are opened meanwhile may see any prefix of the entries.
	db, release := m.dbs.Acquire()
	defer release()
	t := newTxn(db, m.limit)
	a := newApplier(t, m.AfterPruneBatch)
	if len(m.observers) > 0 {
		a.actions.observe = m.announce
	}
	var results []result
	err := func() error {
		for _, e := range entries {
			if e.Index <= applied {
				continue
			}
			if len(e.Data) != 0 {
				a.actions.index = e.Index
				o, done, err := a.applyEntry(e.Data)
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
	m.cache.Store(cache.next(db, t))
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

// applier applies log entries to a txn. It passes each command to the writer of the state that it changes.
type applier struct {
	txn       *txn
	actions   *announcer
	lanes     laneWriter
	members   memberWriter
	shares    shareWriter
	keepers   keeperWriter
	folders   folderWriter
	revisions revisionWriter
	eraser    eraser
}

// newApplier connects the writers. afterPruneBatch may be nil.
func newApplier(t *txn, afterPruneBatch func() error) *applier {
	actions := &announcer{txn: t}
	a := &applier{txn: t, actions: actions}
	a.lanes = laneWriter{txn: t}
	a.keepers = keeperWriter{txn: t, actions: actions}
	a.eraser = eraser{txn: t, actions: actions, afterPruneBatch: afterPruneBatch}
	a.revisions = revisionWriter{txn: t, eraser: a.eraser}
	a.shares = shareWriter{txn: t, actions: actions, revisions: a.revisions}
	a.folders = folderWriter{txn: t, actions: actions, shares: a.shares, keepers: a.keepers}
	a.members = memberWriter{txn: t, actions: actions, lanes: a.lanes, shares: a.shares, keepers: a.keepers}
	return a
}

// applyEntry applies one log entry. done reports whether the entry completed a proposal.
func (a *applier) applyEntry(data []byte) (o Outcome, done bool, err error) {
	e, err := decodeLogEntry(data)
	if err != nil {
		return o, false, badEntry(err)
	}
	if e.env.Sequence == 0 {
		return a.unsequenced(e)
	}
	lane, reason, err := a.lanes.open(e.env)
	if err != nil {
		return o, false, err
	}
	if reason != "" {
		// This refusal is not stored and does not use up the sequence number, so the proposal can be sent again.
		return Outcome{Sequence: e.env.Sequence, Entry: e.hash, Kind: Refused, Reason: reason}, true, nil
	}
	if uint64(e.env.Sequence) <= lane.Last {
		return a.lanes.duplicate(e, lane)
	}
	body, complete, err := a.lanes.assemble(e, &lane)
	if err != nil || !complete {
		return o, false, err
	}
	c, err := e.decode(body)
	if err != nil {
		return o, false, err
	}
	o, err = a.execute(e, c, &lane)
	if err != nil {
		return Outcome{}, false, err
	}
	// The lane advances even if the command itself was refused, or the proposals behind it could never be applied.
	o.Sequence = e.env.Sequence
	o.Entry = e.hash
	a.lanes.advance(e.env, lane, o)
	return o, true, nil
}

// unsequenced applies an entry with sequence number 0, which must be a ClusterCmd, Session or
// RecoverCmd.
func (a *applier) unsequenced(e logEntry) (o Outcome, ended bool, err error) {
	needsSequence := Outcome{Entry: e.hash, Kind: Refused, Reason: "this command requires a sequence number"}
	if e.parts != 1 {
		return needsSequence, e.part == e.parts-1, nil
	}
	c, err := e.decode(e.data)
	if err != nil {
		return o, false, err
	}
	var out Outcome
	switch c := c.(type) {
	case command.ClusterCmd:
		out, err = a.members.clusterCmd(e, c)
	case command.Session:
		out, err = a.lanes.sessionCmd(e)
	case command.RecoverCmd:
		out, err = a.members.recoverCmd(e, c)
	default:
		return needsSequence, true, nil
	}
	out.Entry = e.hash
	if err == nil && out.Kind != Refused {
		a.txn.set(outcomeKey(e.env.Node, id.Folder{}, 0), packRow(out.row()))
	}
	return out, true, err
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
