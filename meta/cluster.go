package meta

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Bounds of what the cluster's records hold.
const (
	maxAddress     = 256
	maxSignature   = 256
	maxOptions     = 64
	maxOptionName  = 64
	maxOptionValue = 4096
	// Each daemon has all members and all folders in memory, removed folders too: see Folder.weight.
	maxMembers       = 256
	maxFoldersWeight = 4 << 20
)

// The option that says where a conflict's loser goes: "copy", the default, beside the
// winner; "history" nowhere but into history.
const (
	optionConflicts  = "conflicts"
	conflictsHistory = "history"
)

// OptionMerge says whether the node that lost a conflict merges both versions where it can:
// "none", the default, or MergeText: text files, by line.
const (
	OptionMerge = "merge"
	MergeText   = "text"
)

// OptionRetention says which old revisions are kept. Its text means nothing here: who proposes
// a PruneCmd goes by it.
const OptionRetention = "retention"

var done = outcome{Outcome: Outcome{Kind: Accepted}}

// unsequenced does the two commands that need no lane: the cluster's first one,
// and a session.
func (t *txn) unsequenced(e logEntry) (o Outcome, ended bool, err error) {
	if e.parts != 1 {
		return Outcome{Entry: e.hash, Kind: Refused, Reason: "this command takes a sequence"}, e.part == e.parts-1, nil
	}
	if id.Sum(e.data) != e.hash {
		return o, false, fmt.Errorf("%w: proposal's hash", ErrDamaged)
	}
	c, err := decodeBody(e.data)
	if err != nil {
		return o, false, err
	}
	var out outcome
	switch c := c.(type) {
	case ClusterCmd:
		out, err = t.clusterCmd(e, c)
	case Session:
		out, err = t.sessionCmd(e)
	case RecoverCmd:
		out, err = t.recoverCmd(e, c)
	default:
		return Outcome{Entry: e.hash, Kind: Refused, Reason: "this command takes a sequence"}, true, nil
	}
	out.Entry = e.hash
	if err == nil && out.Kind != Refused {
		t.set(outcomeKey(e.env.Node, id.Folder{}, 0), packRow(out.row()))
	}
	return out.Outcome, true, err
}

func (t *txn) sessionCmd(e logEntry) (outcome, error) {
	if _, ok, err := (reads{t}).node(e.env.Node); err != nil {
		return outcome{}, err
	} else if !ok {
		return refused(ReasonNotMember), nil
	}
	if e.env.Session.IsZero() {
		return refused("a session needs an ID"), nil
	}
	was, now := new(rowSession), putFixed(e.env.Session)
	if _, err := (reads{t}).row(nodeKey(keySession, e.env.Node), was); err != nil {
		return outcome{}, err
	}
	if !bytes.Equal(was.Session, now) {
		if slices.ContainsFunc(was.Ended, func(s []byte) bool { return bytes.Equal(s, now) }) {
			return refused(ReasonFenced), nil // a message that was late: it must not end what came after it
		}
		next := &rowSession{Session: now}
		if len(was.Session) > 0 {
			next.Ended = append([][]byte{was.Session}, was.Ended[:min(len(was.Ended), maxEnded-1)]...)
		}
		t.set(nodeKey(keySession, e.env.Node), packRow(next))
	}
	out := done
	out.Detail = putFixed(e.env.Session)
	return out, nil
}

func (t *txn) clusterCmd(e logEntry, c ClusterCmd) (outcome, error) {
	was := new(rowCluster)
	if _, err := (reads{t}).row([]byte{keyCluster}, was); err != nil {
		return outcome{}, err
	} else if len(was.ID) != 0 { // a recovery may have come first
		return refused("the cluster exists"), nil
	}
	level := c.Level
	if level == 0 {
		level = 1
	}
	if level > FeatureLevel {
		return outcome{}, fmt.Errorf("feature level %d: %w", level, ErrNewer)
	}
	if c.ID.IsZero() || c.First.ID.IsZero() || c.First.ID != e.env.Node {
		return refused("a cluster needs an ID and its first node"), nil
	}
	if reason := c.First.check(); reason != "" {
		return refused("%s", reason), nil
	}
	first := c.First
	first.Added, first.AdmittedBy = e.stamp(), first.ID
	t.set([]byte{keyCluster}, packRow(&rowCluster{ID: putFixed(c.ID), Level: level, Created: e.time, Recoveries: was.Recoveries}))
	t.putNode(first)
	out := done
	out.Detail = []byte(first.Name)
	return out, nil
}

func (t *txn) putNode(r NodeRecord) {
	w := toWireNode(r)
	t.set(nodeKey(keyNode, r.ID), packRow(&w))
}

func (t *txn) feature(c FeatureCmd) (outcome, error) {
	if c.Level > FeatureLevel {
		return outcome{}, fmt.Errorf("feature level %d: %w", c.Level, ErrNewer)
	}
	w := new(rowCluster)
	if _, err := (reads{t}).row([]byte{keyCluster}, w); err != nil {
		return outcome{}, err
	}
	if c.Level <= w.Level {
		return outcome{Outcome: Outcome{Kind: Unchanged}}, nil
	}
	w.Level = c.Level
	t.set([]byte{keyCluster}, packRow(w))
	return done, nil
}

// check says why r cannot be a member's record.
func (r NodeRecord) check() string {
	switch {
	case id.CheckName(r.Name) != nil:
		return id.CheckName(r.Name).Error()
	case len(r.Address) > maxAddress:
		return fmt.Sprintf("address over %d bytes", maxAddress)
	case len(r.Signature) > maxSignature:
		return fmt.Sprintf("signature over %d bytes", maxSignature)
	case r.Role > RoleLearner:
		return fmt.Sprintf("unknown role %d", r.Role)
	}
	return ""
}

func (t *txn) nodeCmd(e logEntry, c NodeCmd) (outcome, error) {
	r := c.Record
	if r.ID.IsZero() {
		return refused("a node needs an ID"), nil
	}
	old, member, err := reads{t}.node(r.ID)
	if err != nil {
		return outcome{}, err
	}
	switch c.Op {
	case NodeAdmit:
		return t.admit(e, c, old, member)
	case NodeUpdate:
		return t.updateNode(r, old, member)
	case NodeRemove:
		if c.Limit != 0 {
			if n, err := (reads{t}).proposals(r.ID); err != nil || n >= c.Limit {
				return refused(ReasonProposedSince), err
			}
		}
		return t.removeNode(r.ID, member)
	case NodeReplace:
		return t.replaceNode(e, c, member)
	}
	return refused("unknown operation %d on a node", c.Op), nil
}

// removeNode ends a membership, and the invites that the node has made: who holds its
// machine may hold their tokens too.
func (t *txn) removeNode(n id.Node, member bool) (outcome, error) {
	if _, lost, err := t.Get(nodeKey(keyLost, n)); err != nil {
		return outcome{}, err
	} else if lost {
		t.delete(nodeKey(keyLost, n)) // it may not come back any more
		return done, nil
	}
	if !member {
		return refused("no such node"), nil
	}
	if others, err := t.others(n); err != nil || len(others) == 0 {
		return refused("the last node cannot be removed"), err
	}
	return done, t.expel(n)
}

// expel ends a membership, and the invites that the node has made.
func (t *txn) expel(n id.Node) error {
	invites, err := t.invites()
	if err != nil {
		return err
	}
	for _, inv := range invites {
		if inv.AddedBy == n && inv.UsedBy.IsZero() && !inv.Revoked {
			inv.Revoked = true
			t.set(inviteKey(inv.Hash), packRow(inv.row()))
		}
	}
	t.delete(nodeKey(keyNode, n))
	t.delete(nodeKey(keySession, n))
	return nil
}

// invites returns all, those of the batch under way too.
func (t *txn) invites() ([]Invite, error) {
	if err := t.flush(); err != nil {
		return nil, err
	}
	return reads{t.db}.invites()
}

// others returns the names of all members but n.
func (t *txn) others(n id.Node) (map[string]bool, error) {
	all, err := t.nodes()
	if err != nil {
		return nil, err
	}
	out := make(map[string]bool, len(all))
	for _, r := range all {
		if r.ID != n {
			out[r.Name] = true
		}
	}
	return out, nil
}

// nodes returns the members, those of the entries before this one too.
func (t *txn) nodes() ([]NodeRecord, error) {
	if err := t.flush(); err != nil {
		return nil, err
	}
	return reads{t.db}.nodes()
}

func (t *txn) admit(e logEntry, c NodeCmd, old NodeRecord, member bool) (outcome, error) {
	inv, ok, err := reads{t}.invite(c.Invite)
	if err != nil {
		return outcome{}, err
	}
	switch {
	case !ok || inv.Revoked:
		return refused(ReasonUnknownInvite), nil
	case !inv.UsedBy.IsZero() && (inv.UsedBy != c.Record.ID || !member):
		return refused(ReasonUsedInvite), nil
	case member && inv.UsedBy == c.Record.ID:
		return outcome{Outcome: Outcome{Kind: Unchanged, Detail: []byte(old.Name)}}, nil
	case !inv.Expires.IsZero() && e.stamp().After(inv.Expires):
		return refused(ReasonExpiredInvite), nil
	case member:
		return refused("the node is a member"), nil
	}
	r := c.Record
	r.Role, r.Added = inv.Role, e.stamp()
	if reason := r.check(); reason != "" {
		return refused("%s", reason), nil
	}
	if all, err := t.nodes(); err != nil || len(all) >= maxMembers {
		return refused("the cluster has %d members, which is the most; `lockstep node rm` makes room", len(all)), err
	}
	if r.Name, err = t.freeName(r.ID, r.Name); err != nil {
		return outcome{}, err
	}
	inv.UsedBy = r.ID
	t.set(inviteKey(inv.Hash), packRow(inv.row()))
	t.putNode(r)
	out := done
	out.Detail = []byte(r.Name)
	return out, nil
}

// freeName returns name, or name-2, name-3, … where another node has it.
func (t *txn) freeName(n id.Node, name string) (string, error) {
	taken, err := t.others(n)
	if err != nil {
		return "", err
	}
	out := name
	for i := 2; taken[out]; i++ {
		suffix := fmt.Sprintf("-%d", i)
		out = name[:min(len(name), id.MaxName-len(suffix))] + suffix
	}
	return out, nil
}

func (t *txn) updateNode(r, old NodeRecord, member bool) (outcome, error) {
	if !member {
		return refused("no such node"), nil
	}
	n := old
	if r.Name != "" {
		n.Name = r.Name
	}
	if r.Address != "" {
		n.Address = r.Address
	}
	if r.Role != RoleAuto {
		n.Role = r.Role
	}
	if reason := n.check(); reason != "" {
		return refused("%s", reason), nil
	}
	if n.Name != old.Name {
		var err error
		if n.Name, err = t.freeName(n.ID, n.Name); err != nil {
			return outcome{}, err
		}
	}
	out := done
	out.Detail = []byte(n.Name)
	t.putNode(n)
	return out, nil
}

func (t *txn) inviteCmd(e logEntry, c InviteCmd) (outcome, error) {
	old, ok, err := reads{t}.invite(c.Hash)
	if err != nil {
		return outcome{}, err
	}
	switch c.Op {
	case InviteAdd:
		if ok || c.Hash.IsZero() || c.Role > RoleLearner {
			return refused("the invite exists or is not valid"), nil
		}
		n := Invite{Hash: c.Hash, Role: c.Role, Expires: c.Expires, Added: e.stamp(), AddedBy: e.env.Node}
		t.set(inviteKey(c.Hash), packRow(n.row()))
		return done, nil
	case InviteRevoke:
		if !ok {
			return refused(ReasonUnknownInvite), nil
		}
		old.Revoked = true
		t.set(inviteKey(c.Hash), packRow(old.row()))
		return done, nil
	}
	return refused("unknown operation %d on an invite", c.Op), nil
}
