package meta

import (
	"github.com/lockstep-sync/lockstep/internal/id"
)

// replaceNode has a machine go on under a new key: one entry ends the old membership and
// begins the new one, so there is no moment in which it is nobody, or two.
func (t *txn) replaceNode(e logEntry, c NodeCmd, member bool) (outcome, error) {
	was, err := reads{t}.was(c.Record.ID)
	if err != nil {
		return outcome{}, err
	}
	if member {
		if len(was) == 0 || was[0] != c.Old {
			return refused("the node is a member"), nil
		}
		now, _, err := reads{t}.node(c.Record.ID)
		return outcome{Outcome: Outcome{Kind: Unchanged, Detail: []byte(now.Name)}}, err
	}
	if c.Old == e.env.Node {
		return refused("a node is replaced by the word of another one"), nil
	}
	old, ok, err := reads{t}.node(c.Old)
	if err == nil && !ok {
		old, ok, err = t.lost(c.Old)
	}
	if err != nil {
		return outcome{}, err
	}
	if !ok {
		return refused(ReasonNotMember), nil
	}
	r := c.Record
	r.Name, r.Role, r.Added = old.Name, old.Role, e.stamp()
	if r.Address == "" {
		r.Address = old.Address
	}
	if reason := r.check(); reason != "" {
		return refused("%s", reason), nil
	}
	if err := t.expel(c.Old); err != nil {
		return outcome{}, err
	}
	t.delete(nodeKey(keyLost, c.Old))
	if r.Name, err = t.nameAfter(c.Old, r); err != nil {
		return outcome{}, err
	}
	if err := t.inherit(c.Old, r.ID); err != nil {
		return outcome{}, err
	}
	t.putNode(r)
	out := done
	out.Detail = []byte(r.Name)
	return out, nil
}

// lost returns the record of a member that a recovery left out.
func (t *txn) lost(n id.Node) (NodeRecord, bool, error) {
	b, ok, err := t.Get(nodeKey(keyLost, n))
	if err != nil || !ok {
		return NodeRecord{}, false, err
	}
	r, err := decodeNode(b)
	return r, err == nil, err
}

// nameAfter returns a free name for r, which may have that of the node that it replaces.
func (t *txn) nameAfter(old id.Node, r NodeRecord) (string, error) {
	taken, err := t.others(old)
	if err != nil || !taken[r.Name] {
		return r.Name, err
	}
	return t.freeName(r.ID, r.Name)
}

// inherit gives a node the lanes of the one that it replaces, with their outcomes. Numbers
// may be missing in them once: of what the machine had proposed, a history that was
// recovered may lack the newest.
func (t *txn) inherit(old, now id.Node) error {
	was, err := reads{t}.was(old)
	if err != nil {
		return err
	}
	was = append([]id.Node{old}, was[:min(len(was), maxWas-1)]...)
	row := new(rowWas)
	for _, n := range was {
		row.Nodes = append(row.Nodes, putFixed(n))
	}
	t.set(nodeKey(keyWas, now), packRow(row))
	t.delete(nodeKey(keyWas, old))
	for _, kind := range []byte{keyLane, keyOutcome, keyPart} {
		if err := t.moveLanes(kind, old, now); err != nil {
			return err
		}
	}
	return nil
}

// moveLanes moves a node's rows of one kind. Parts of bodies under way died with their session; lanes may skip. Outcomes, which
// can be large, go to the store at once: nobody asks for those of a node before it is a member.
func (t *txn) moveLanes(kind byte, old, now id.Node) error {
	prefix := nodeKey(kind, old)
	b := newSpillBatch(t.db, t.limit)
	return b.end(reads{t}.prefix(prefix, func(k, value []byte) error {
		t.delete(k)
		to := append(nodeKey(kind, now), k[len(prefix):]...)
		switch kind {
		case keyOutcome:
			b.set(to, value)
		case keyLane:
			l := new(rowLane)
			if err := unpackRow(value, l); err != nil {
				return err
			}
			t.set(to, packRow(&rowLane{Last: l.Last, First: l.First, Skips: true}))
		}
		return b.pause()
	}))
}

// skips reports whether a lane's next proposal may leave numbers out: the first one of a
// node that has replaced another, or after a recovery. This history may know less of the lane, or nothing.
func (t *txn) skips(n id.Node, l rowLane) (bool, error) {
	if l.Skips || l.Last > 0 {
		return l.Skips, nil
	}
	w := new(rowCluster)
	if _, err := (reads{t}).row([]byte{keyCluster}, w); err != nil || w.Recoveries > 0 {
		return true, err
	}
	was, err := reads{t}.was(n)
	return len(was) > 0, err
}

// recoverCmd leaves its author alone in the cluster.
func (t *txn) recoverCmd(e logEntry, c RecoverCmd) (outcome, error) {
	w := new(rowCluster)
	if _, err := (reads{t}).row([]byte{keyCluster}, w); err != nil {
		return outcome{}, err
	}
	if c.Recoveries != w.Recoveries+1 {
		return refused("this recovery is done"), nil
	}
	all, err := t.nodes()
	if err != nil {
		return outcome{}, err
	}
	for _, r := range all {
		if r.ID == e.env.Node {
			continue
		}
		if err := t.expel(r.ID); err != nil {
			return outcome{}, err
		}
		lost := toWireNode(r)
		t.set(nodeKey(keyLost, r.ID), packRow(&lost))
	}
	// Its own lanes may be further than this history: the log that had the rest is lost.
	if err := t.moveLanes(keyLane, e.env.Node, e.env.Node); err != nil {
		return outcome{}, err
	}
	w.Recoveries = c.Recoveries
	t.set([]byte{keyCluster}, packRow(w))
	return done, nil
}
