package meta

import (
	"github.com/lockstep-sync/lockstep/internal/id"
)

// replaceNode gives a member a new ID. The old ID is removed and the new one added in the same
// entry, so the machine always has exactly one identity.
func (t *txn) replaceNode(e logEntry, c NodeCmd, member bool) (outcome, error) {
	former, err := reader{t}.formerIDs(c.Record.ID)
	if err != nil {
		return outcome{}, err
	}
	if member {
		if len(former) == 0 || former[0] != c.Old {
			return refused("the node is already a member"), nil
		}
		current, _, err := reader{t}.node(c.Record.ID)
		return outcome{Outcome: Outcome{Kind: Unchanged, Detail: []byte(current.Name)}}, err
	}
	if c.Old == e.env.Node {
		return refused("a node's replacement must be proposed by another member"), nil
	}
	old, ok, err := reader{t}.node(c.Old)
	if err == nil && !ok {
		old, ok, err = t.lostNode(c.Old)
	}
	if err != nil {
		return outcome{}, err
	}
	if !ok {
		return refused(ReasonNotMember), nil
	}
	r := c.Record
	r.Name, r.Role, r.Added = old.Name, old.Role, e.timestamp()
	if r.Address == "" {
		r.Address = old.Address
	}
	if reason := r.check(); reason != "" {
		return refused("%s", reason), nil
	}
	if err := t.deleteMember(c.Old); err != nil {
		return outcome{}, err
	}
	t.delete(nodeKey(keyLost, c.Old))
	if r.Name, err = t.replacementName(c.Old, r); err != nil {
		return outcome{}, err
	}
	if err := t.transferIdentity(c.Old, r.ID); err != nil {
		return outcome{}, err
	}
	t.putNode(r)
	out := acceptedOutcome
	out.Detail = []byte(r.Name)
	return out, nil
}

// lostNode returns the record of a member that was removed by a recovery.
func (t *txn) lostNode(n id.Node) (NodeRecord, bool, error) {
	b, ok, err := t.Get(nodeKey(keyLost, n))
	if err != nil || !ok {
		return NodeRecord{}, false, err
	}
	r, err := decodeNode(b)
	return r, err == nil, err
}

// replacementName returns a unique name for r, treating the name of the replaced node as free.
func (t *txn) replacementName(old id.Node, r NodeRecord) (string, error) {
	taken, err := t.otherNames(old)
	if err != nil || !taken[r.Name] {
		return r.Name, err
	}
	return t.freeName(r.ID, r.Name)
}

// transferIdentity moves the lanes, outcomes and former IDs of a replaced node to its new ID.
func (t *txn) transferIdentity(old, newID id.Node) error {
	former, err := reader{t}.formerIDs(old)
	if err != nil {
		return err
	}
	former = append([]id.Node{old}, former[:min(len(former), maxFormerIDs-1)]...)
	row := new(rowFormerIDs)
	for _, n := range former {
		row.Nodes = append(row.Nodes, putFixed(n))
	}
	t.set(nodeKey(keyFormerIDs, newID), packRow(row))
	t.delete(nodeKey(keyFormerIDs, old))
	for _, kind := range []byte{keyLane, keyOutcome, keyPart} {
		if err := t.moveLanes(kind, old, newID); err != nil {
			return err
		}
	}
	return nil
}

// moveLanes moves one kind of lane row to a new node ID. Incomplete bodies are discarded
// because their session has ended, and each lane is allowed one sequence gap. Outcomes can be
// large, so they are written directly to the store. That is safe because nothing reads them
// until the new ID is a member.
func (t *txn) moveLanes(kind byte, old, newID id.Node) error {
	prefix := nodeKey(kind, old)
	b := newSpillBatch(t.db, t.limit)
	return b.finish(reader{t}.prefix(prefix, func(k, value []byte) error {
		t.delete(k)
		to := append(nodeKey(kind, newID), k[len(prefix):]...)
		switch kind {
		case keyOutcome:
			b.set(to, value)
		case keyLane:
			l := new(rowLane)
			if err := unpackRow(value, l); err != nil {
				return err
			}
			t.set(to, packRow(&rowLane{Last: l.Last, First: l.First, AllowGap: true}))
		}
		return b.flushIfFull()
	}))
}

// allowsGap reports whether the lane's next proposal may skip sequence numbers. The first
// proposal after a node replacement or a recovery may, because a recovered history can be
// missing the lane's latest proposals, or all of them.
func (t *txn) allowsGap(n id.Node, l rowLane) (bool, error) {
	if l.AllowGap || l.Last > 0 {
		return l.AllowGap, nil
	}
	w := new(rowCluster)
	if _, err := (reader{t}).row([]byte{keyCluster}, w); err != nil || w.Recoveries > 0 {
		return true, err
	}
	former, err := reader{t}.formerIDs(n)
	return len(former) > 0, err
}

// recoverCmd removes every member except the author and records them as lost.
func (t *txn) recoverCmd(e logEntry, c RecoverCmd) (outcome, error) {
	w := new(rowCluster)
	if _, err := (reader{t}).row([]byte{keyCluster}, w); err != nil {
		return outcome{}, err
	}
	if c.Recoveries != w.Recoveries+1 {
		return refused("this recovery has already been applied"), nil
	}
	all, err := t.nodes()
	if err != nil {
		return outcome{}, err
	}
	for _, r := range all {
		if r.ID == e.env.Node {
			continue
		}
		if err := t.deleteMember(r.ID); err != nil {
			return outcome{}, err
		}
		lost := toWireNode(r)
		t.set(nodeKey(keyLost, r.ID), packRow(&lost))
	}
	// Allow a gap in the author's own lanes. Its latest proposals may have been lost with the
	// log.
	if err := t.moveLanes(keyLane, e.env.Node, e.env.Node); err != nil {
		return outcome{}, err
	}
	w.Recoveries = c.Recoveries
	t.set([]byte{keyCluster}, packRow(w))
	return acceptedOutcome, nil
}
