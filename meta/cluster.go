package meta

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// MaxAddress is the maximum length of NodeRecord.Address in bytes.
const MaxAddress = 256

// Limits on member and folder records.
const (
	maxSignature   = 256
	maxOptions     = 64
	maxOptionName  = 64
	maxOptionValue = 4096
	// Every daemon holds all member and folder records in memory, including removed folders.
	maxMembers       = 256
	maxFoldersWeight = 4 << 20
)

// optionConflicts is the folder option that selects what happens to the loser of a conflict.
// The default, "copy", creates a conflict copy. "history" stores the loser only in history.
const (
	optionConflicts  = "conflicts"
	conflictsHistory = "history"
)

// OptionMerge is the folder option that enables automatic merging on the node that lost a
// conflict. The default is "none". MergeText merges text files line by line.
const (
	OptionMerge = "merge"
	MergeText   = "text"
)

// OptionRetention is the folder option that holds the retention policy. The proposer of a
// PruneCmd interprets it; this package does not.
const OptionRetention = "retention"

var acceptedOutcome = Outcome{Kind: Accepted}

// unsequenced applies an entry with sequence number 0, which must be a ClusterCmd, Session or
// RecoverCmd.
func (t *txn) unsequenced(e logEntry) (o Outcome, ended bool, err error) {
	if e.parts != 1 {
		return Outcome{Entry: e.hash, Kind: Refused, Reason: "this command requires a sequence number"}, e.part == e.parts-1, nil
	}
	c, err := e.decode(e.data)
	if err != nil {
		return o, false, err
	}
	var out Outcome
	switch c := c.(type) {
	case command.ClusterCmd:
		out, err = t.clusterCmd(e, c)
	case command.Session:
		out, err = t.sessionCmd(e)
	case command.RecoverCmd:
		out, err = t.recoverCmd(e, c)
	default:
		return Outcome{Entry: e.hash, Kind: Refused, Reason: "this command requires a sequence number"}, true, nil
	}
	out.Entry = e.hash
	if err == nil && out.Kind != Refused {
		t.set(outcomeKey(e.env.Node, id.Folder{}, 0), packRow(out.row()))
	}
	return out, true, err
}

func (t *txn) sessionCmd(e logEntry) (Outcome, error) {
	if _, ok, err := t.members().Get(e.env.Node); err != nil {
		return Outcome{}, err
	} else if !ok {
		return refused(ReasonNotMember), nil
	}
	if e.env.Session.IsZero() {
		return refused("session ID is missing"), nil
	}
	prev, session := new(rowSession), wire.PutFixed(e.env.Session)
	if _, err := (reader{t}).row(nodeKey(keySession, e.env.Node), prev); err != nil {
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
		t.set(nodeKey(keySession, e.env.Node), packRow(next))
	}
	out := acceptedOutcome
	out.Detail = wire.PutFixed(e.env.Session)
	return out, nil
}

func (t *txn) clusterCmd(e logEntry, c command.ClusterCmd) (Outcome, error) {
	prev := new(rowCluster)
	if _, err := (reader{t}).row([]byte{keyCluster}, prev); err != nil {
		return Outcome{}, err
	} else if len(prev.ID) != 0 { // an earlier RecoverCmd may have created the row without an ID
		return refused("the cluster already exists"), nil
	}
	if c.ID.IsZero() || c.First.ID.IsZero() || c.First.ID != e.env.Node {
		return refused("a new cluster requires an ID and must be proposed by its first node"), nil
	}
	if reason := checkNode(c.First); reason != "" {
		return refused("%s", reason), nil
	}
	first := c.First
	first.Added = e.timestamp()
	first.AdmittedBy = first.ID
	t.set([]byte{keyCluster}, packRow(&rowCluster{ID: wire.PutFixed(c.ID), Reserved: reservedValue, Created: e.time, Recoveries: prev.Recoveries}))
	t.putNode(first)
	out := acceptedOutcome
	out.Detail = []byte(first.Name)
	return out, nil
}

func (t *txn) putNode(r command.NodeRecord) {
	t.set(nodeKey(keyNode, r.ID), packNode(r))
}

// checkNode returns the reason why r is invalid, or "".
func checkNode(r command.NodeRecord) string {
	switch {
	case id.CheckName(r.Name) != nil:
		return id.CheckName(r.Name).Error()
	case len(r.Address) > MaxAddress:
		return fmt.Sprintf("address exceeds %d bytes", MaxAddress)
	case len(r.Signature) > maxSignature:
		return fmt.Sprintf("signature exceeds %d bytes", maxSignature)
	case r.Role > command.RoleLearner:
		return fmt.Sprintf("unknown role %d", r.Role)
	}
	return ""
}

func (t *txn) nodeCmd(e logEntry, c command.NodeCmd) (Outcome, error) {
	r := c.Record
	if r.ID.IsZero() {
		return refused("node ID is missing"), nil
	}
	old, member, err := t.members().Get(r.ID)
	if err != nil {
		return Outcome{}, err
	}
	if guest, err := (reader{t}).isGuest(r.ID); err != nil || guest {
		return refused(ReasonKeyTaken), err
	}
	switch c.Op {
	case command.NodeAdmit:
		return t.admit(e, c, old, member)
	case command.NodeAdmitCopy:
		return t.admitCopy(e, c, old, member)
	case command.NodeUpdate:
		return t.updateNode(r, old, member)
	case command.NodeSetRole:
		old.Role = r.Role
		return t.updateNode(command.NodeRecord{}, old, member)
	case command.NodeRemove:
		if c.Limit != 0 {
			if n, err := (reader{t}).proposals(r.ID); err != nil || n >= c.Limit {
				return refused(ReasonProposedSince), err
			}
		}
		return t.removeNode(e, r.ID, member)
	case command.NodeReplace:
		return t.replaceNode(e, c, member)
	}
	return refused("unknown node operation %d", c.Op), nil
}

// removeNode removes a member, or the record of a member lost in a recovery.
func (t *txn) removeNode(e logEntry, n id.Node, member bool) (Outcome, error) {
	if r, lost, err := t.members().lostNode(n); err != nil {
		return Outcome{}, err
	} else if lost {
		t.recordRemoval(r, e.env.Node)
		t.delete(nodeKey(keyLost, n)) // the node can no longer rejoin
		return acceptedOutcome, nil
	}
	if !member {
		return refused("no such node"), nil
	}
	if others, err := t.otherNames(n); err != nil || len(others) == 0 {
		return refused("the last node cannot be removed"), err
	}
	if err := t.announce(e, Action{Kind: ActionNodeRemove, Node: n}); err != nil {
		return Outcome{}, err
	}
	r, _, err := t.members().Get(n)
	if err != nil {
		return Outcome{}, err
	}
	if err := t.suspendSharesOf(r); err != nil {
		return Outcome{}, err
	}
	t.recordRemoval(r, e.env.Node)
	return acceptedOutcome, t.deleteMember(n)
}

// deleteMember deletes a member's record, session and keepers. It also revokes its unused
// invites, because whoever has the machine may have their tokens.
func (t *txn) deleteMember(n id.Node) error {
	invites, err := t.members().Invites()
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
	return t.dropKeepers(n)
}

// otherNames returns the names of all members except n.
func (t *txn) otherNames(n id.Node) (map[string]bool, error) {
	all, err := t.members().All()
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

func (t *txn) admit(e logEntry, c command.NodeCmd, old command.NodeRecord, member bool) (Outcome, error) {
	inv, ok, err := t.members().Invite(c.Invite)
	if err != nil {
		return Outcome{}, err
	}
	repeated := member && inv.UsedBy == c.Record.ID
	switch {
	case !ok || inv.Revoked:
		return refused(ReasonUnknownInvite), nil
	case !inv.UsedBy.IsZero() && !repeated:
		return refused(ReasonUsedInvite), nil
	case repeated:
		return Outcome{Kind: Unchanged, Detail: []byte(old.Name)}, nil
	case !inv.Expires.IsZero() && e.timestamp().After(inv.Expires):
		return refused(ReasonExpiredInvite), nil
	case member:
		return refused("the node is already a member"), nil
	}
	if !c.Old.IsZero() {
		return t.readmit(e, c, inv)
	}
	return t.addMember(e, c.Record, inv)
}

// readmit admits the new key of a removed machine, which continues the lanes of its key c.Old. That key is
// not a member even for a moment, because a thief may have it too.
func (t *txn) readmit(e logEntry, c command.NodeCmd, inv Invite) (Outcome, error) {
	names, err := t.members().Names()
	if err != nil {
		return Outcome{}, err
	}
	if _, inUse := names[c.Old]; inUse || c.Old == c.Record.ID {
		return refused("the old key has not been removed"), nil
	}
	out, err := t.addMember(e, c.Record, inv)
	if err != nil || out.Kind == Refused {
		return out, err
	}
	return out, t.transferIdentity(c.Old, c.Record.ID)
}

// admitCopy admits a new key on the word of the member c.Old.
func (t *txn) admitCopy(e logEntry, c command.NodeCmd, current command.NodeRecord, member bool) (Outcome, error) {
	if member {
		return Outcome{Kind: Unchanged, Detail: []byte(current.Name)}, nil
	}
	if _, entitled, err := t.members().Get(c.Old); err != nil || !entitled {
		return refused(ReasonSignerGone), err
	}
	if known, err := t.members().KnowsKey(c.Record.ID); err != nil || known {
		return refused(ReasonKeyTaken), err
	}
	// Used invites are the record of who was ever admitted, and by whom. So a copy gets one too.
	now := e.timestamp()
	hash := inviteOnBehalf(c.Old, id.Sum(c.Record.ID[:]))
	return t.addMember(e, c.Record, Invite{Hash: hash, Added: now, AddedBy: c.Old, Expires: now})
}

// addMember admits r, and stores inv as used by it.
func (t *txn) addMember(e logEntry, r command.NodeRecord, inv Invite) (out Outcome, err error) {
	r.Role = inv.Role
	r.Added = e.timestamp()
	if reason := checkNode(r); reason != "" {
		return refused("%s", reason), nil
	}
	if all, err := t.members().All(); err != nil || len(all) >= maxMembers {
		return refused("the cluster has reached its limit of %d members; remove one with `lockstep node rm`", len(all)), err
	}
	if r.Name, err = t.freeName(r.ID, r.Name); err != nil {
		return Outcome{}, err
	}
	inv.UsedBy = r.ID
	t.set(inviteKey(inv.Hash), packRow(inv.row()))
	t.putNode(r)
	out = acceptedOutcome
	out.Detail = []byte(r.Name)
	return out, nil
}

// freeName returns the first of name, name-2, name-3 and so on that no guest, and no member
// other than n, uses.
func (t *txn) freeName(n id.Node, name string) (string, error) {
	taken, err := t.otherNames(n)
	if err != nil {
		return "", err
	}
	shares, err := t.shares().records()
	if err != nil {
		return "", err
	}
	for _, s := range shares {
		if !s.Revoked {
			taken[s.Name] = true
		}
	}
	out := name
	for i := 2; taken[out]; i++ {
		suffix := fmt.Sprintf("-%d", i)
		out = name[:min(len(name), id.MaxName-len(suffix))] + suffix
	}
	return out, nil
}

func (t *txn) updateNode(r, old command.NodeRecord, member bool) (Outcome, error) {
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
	if r.Role != command.RoleAuto {
		n.Role = r.Role
	}
	if reason := checkNode(n); reason != "" {
		return refused("%s", reason), nil
	}
	if n.Name != old.Name {
		var err error
		if n.Name, err = t.freeName(n.ID, n.Name); err != nil {
			return Outcome{}, err
		}
	}
	out := acceptedOutcome
	out.Detail = []byte(n.Name)
	t.putNode(n)
	return out, nil
}

func (t *txn) inviteCmd(e logEntry, c command.InviteCmd) (Outcome, error) {
	old, ok, err := t.members().Invite(c.Hash)
	if err != nil {
		return Outcome{}, err
	}
	switch c.Op {
	case command.InviteAdd:
		if ok || c.Hash.IsZero() || c.Role > command.RoleLearner {
			return refused("the invite is invalid or already exists"), nil
		}
		n := Invite{Hash: c.Hash, Role: c.Role, Expires: c.Expires, Added: e.timestamp(), AddedBy: e.env.Node}
		t.set(inviteKey(c.Hash), packRow(n.row()))
		return acceptedOutcome, nil
	case command.InviteRevoke:
		if !ok {
			return refused(ReasonUnknownInvite), nil
		}
		old.Revoked = true
		t.set(inviteKey(c.Hash), packRow(old.row()))
		return acceptedOutcome, nil
	}
	return refused("unknown invite operation %d", c.Op), nil
}

// replaceNode gives a member a new ID. The old ID is removed and the new one added in the same
// entry, so the machine always has exactly one identity.
func (t *txn) replaceNode(e logEntry, c command.NodeCmd, member bool) (Outcome, error) {
	former, err := t.members().formerIDs(c.Record.ID)
	if err != nil {
		return Outcome{}, err
	}
	if member {
		if len(former) == 0 || former[0] != c.Old {
			return refused("the node is already a member"), nil
		}
		current, _, err := t.members().Get(c.Record.ID)
		return Outcome{Kind: Unchanged, Detail: []byte(current.Name)}, err
	}
	if c.Old == e.env.Node {
		return refused("a node's replacement must be proposed by another member"), nil
	}
	old, ok, err := t.members().Get(c.Old)
	if err == nil && !ok {
		old, ok, err = t.members().lostNode(c.Old)
	}
	if err != nil {
		return Outcome{}, err
	}
	if !ok {
		return refused(ReasonSignerGone), nil
	}
	r := c.Record
	r.Name = old.Name
	r.Role = old.Role
	r.Added = e.timestamp()
	if r.Address == "" {
		r.Address = old.Address
	}
	if reason := checkNode(r); reason != "" {
		return refused("%s", reason), nil
	}
	if err := t.announce(e, Action{Kind: ActionNodeReplace, Node: c.Old}); err != nil {
		return Outcome{}, err
	}
	if err := t.deleteMember(c.Old); err != nil {
		return Outcome{}, err
	}
	t.delete(nodeKey(keyLost, c.Old))
	if r.Name, err = t.replacementName(c.Old, r); err != nil {
		return Outcome{}, err
	}
	if err := t.transferIdentity(c.Old, r.ID); err != nil {
		return Outcome{}, err
	}
	t.putNode(r)
	out := acceptedOutcome
	out.Detail = []byte(r.Name)
	return out, nil
}

// replacementName returns a unique name for r, treating the name of the replaced node as free.
func (t *txn) replacementName(old id.Node, r command.NodeRecord) (string, error) {
	taken, err := t.otherNames(old)
	if err != nil || !taken[r.Name] {
		return r.Name, err
	}
	return t.freeName(r.ID, r.Name)
}

// transferIdentity moves the lanes, outcomes, shares and former IDs of a replaced node to its new ID.
func (t *txn) transferIdentity(old, newID id.Node) error {
	former, err := t.members().formerIDs(old)
	if err != nil {
		return err
	}
	former = append([]id.Node{old}, former[:min(len(former), maxFormerIDs-1)]...)
	row := new(rowFormerIDs)
	for _, n := range former {
		row.Nodes = append(row.Nodes, wire.PutFixed(n))
	}
	t.set(nodeKey(keyFormerIDs, newID), packRow(row))
	t.delete(nodeKey(keyFormerIDs, old))
	for _, kind := range []byte{keyLane, keyOutcome, keyPart} {
		if err := t.moveLanes(kind, old, newID); err != nil {
			return err
		}
	}
	return t.transferShares(old, newID)
}

// moveLanes moves one kind of lane row to a new node ID. Incomplete bodies are discarded
// because their session has ended, and each lane is allowed one sequence gap.
func (t *txn) moveLanes(kind byte, old, newID id.Node) error {
	prefix := nodeKey(kind, old)
	return reader{t}.prefix(prefix, func(k, value []byte) error {
		t.delete(k)
		to := append(nodeKey(kind, newID), k[len(prefix):]...)
		switch kind {
		case keyOutcome:
			t.set(to, bytes.Clone(value))
		case keyLane:
			l := new(rowLane)
			if err := unpackRow(value, l); err != nil {
				return err
			}
			t.set(to, packRow(&rowLane{Last: l.Last, First: l.First, AllowGap: true}))
		}
		return nil
	})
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
	former, err := t.members().formerIDs(n)
	return len(former) > 0, err
}

// AddSuccessor adds a member to a copy of the state whose members have all lost their keys. It
// bypasses the log, so db must not be in use, and the next entry must be that member's RecoverCmd.
func AddSuccessor(db *kv.DB, r command.NodeRecord) error {
	if reason := checkNode(r); reason != "" {
		return fmt.Errorf("add member: %s", reason)
	}
	b := db.NewBatch()
	b.Set(nodeKey(keyNode, r.ID), packNode(r))
	return b.Commit(true)
}

// recoverCmd removes every member except the author and records them as lost. It suspends all shares.
func (t *txn) recoverCmd(e logEntry, c command.RecoverCmd) (Outcome, error) {
	w := new(rowCluster)
	if _, err := (reader{t}).row([]byte{keyCluster}, w); err != nil {
		return Outcome{}, err
	}
	if c.Recoveries != w.Recoveries+1 {
		return refused("this recovery has already been applied"), nil
	}
	if err := t.announce(e, Action{Kind: ActionRecover}); err != nil {
		return Outcome{}, err
	}
	all, err := t.members().All()
	if err != nil {
		return Outcome{}, err
	}
	for _, r := range all {
		if r.ID == e.env.Node {
			continue
		}
		if err := t.deleteMember(r.ID); err != nil {
			return Outcome{}, err
		}
		t.set(nodeKey(keyLost, r.ID), packNode(r))
	}
	if err := t.suspendAllShares(); err != nil {
		return Outcome{}, err
	}
	// Allow a gap in the author's own lanes. Its latest proposals may have been lost with the
	// log.
	if err := t.moveLanes(keyLane, e.env.Node, e.env.Node); err != nil {
		return Outcome{}, err
	}
	w.Recoveries = c.Recoveries
	t.set([]byte{keyCluster}, packRow(w))
	return acceptedOutcome, t.dropKeepers(e.env.Node) // its packs may come from an older backup
}
