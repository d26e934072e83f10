package meta

import (
	"fmt"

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

// memberWriter changes the cluster's record, the members and the invites. When a key stops being a member's, it has
// the other writers hand over or end what the key owned.
type memberWriter struct {
	txn     *txn
	actions *announcer
	lanes   laneWriter
	shares  shareWriter
	keepers keeperWriter
}

func (w memberWriter) clusterCmd(e logEntry, c command.ClusterCmd) (Outcome, error) {
	prev := new(rowCluster)
	if _, err := (reader{w.txn}).row([]byte{keyCluster}, prev); err != nil {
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
	first.Server = false
	first.PublicURL = ""
	first.Added = e.timestamp()
	first.AdmittedBy = first.ID
	w.txn.set([]byte{keyCluster}, packRow(&rowCluster{
		ID: wire.PutFixed(c.ID), Reserved: reservedValue, Created: e.time, Recoveries: prev.Recoveries,
	}))
	w.putNode(first)
	out := acceptedOutcome
	out.Detail = []byte(first.Name)
	return out, nil
}

func (w memberWriter) putNode(r command.NodeRecord) {
	w.txn.set(nodeKey(keyNode, r.ID), packNode(r))
}

// checkNode returns the reason why r is invalid, or "".
func checkNode(r command.NodeRecord) string {
	switch {
	case id.CheckName(r.Name) != nil:
		return id.CheckName(r.Name).Error()
	case len(r.Title) > MaxLabel:
		return fmt.Sprintf("title exceeds %d bytes", MaxLabel)
	case len(r.Address) > MaxAddress:
		return fmt.Sprintf("address exceeds %d bytes", MaxAddress)
	case len(r.Signature) > maxSignature:
		return fmt.Sprintf("signature exceeds %d bytes", maxSignature)
	case r.Role > command.RoleLearner:
		return fmt.Sprintf("unknown role %d", r.Role)
	}
	return ""
}

func (w memberWriter) nodeCmd(e logEntry, c command.NodeCmd) (Outcome, error) {
	r := c.Record
	if r.ID.IsZero() {
		return refused("node ID is missing"), nil
	}
	old, member, err := w.txn.members().Get(r.ID)
	if err != nil {
		return Outcome{}, err
	}
	if guest, err := (reader{w.txn}).isGuest(r.ID); err != nil || guest {
		return refused(ReasonKeyTaken), err
	}
	switch c.Op {
	case command.NodeAdmit:
		return w.admit(e, c, old, member)
	case command.NodeAdmitCopy:
		return w.admitCopy(e, c, old, member)
	case command.NodeUpdate:
		return w.updateNode(r, old, member)
	case command.NodeSetRole:
		old.Role = r.Role
		return w.updateNode(command.NodeRecord{}, old, member)
	case command.NodeSetServer:
		return w.setServer(e, old, member, r.Server)
	case command.NodeSetPublicURL:
		return w.setPublicURL(e, old, r.PublicURL)
	case command.NodeRemove:
		if c.Limit != 0 {
			if n, err := (reader{w.txn}).proposals(r.ID); err != nil || n >= c.Limit {
				return refused(ReasonProposedSince), err
			}
		}
		return w.removeNode(e, r.ID, member)
	case command.NodeReplace:
		return w.replaceNode(e, c, member)
	}
	return refused("unknown node operation %d", c.Op), nil
}

// setServer records whether the member r stays on.
func (w memberWriter) setServer(e logEntry, r command.NodeRecord, member, server bool) (Outcome, error) {
	if member && r.Server != server {
		action := Action{Kind: ActionServerUnmark, Node: r.ID}
		if server {
			action.Kind = ActionServerMark
		}
		if err := w.actions.announce(e, action); err != nil {
			return Outcome{}, err
		}
	}
	r.Server = server
	return w.updateNode(command.NodeRecord{}, r, member)
}

// removeNode removes a member, or the record of a member lost in a recovery.
func (w memberWriter) removeNode(e logEntry, n id.Node, member bool) (Outcome, error) {
	if r, lost, err := w.txn.members().lostNode(n); err != nil {
		return Outcome{}, err
	} else if lost {
		w.recordRemoval(r, e.env.Node)
		w.txn.delete(nodeKey(keyLost, n)) // the node can no longer rejoin
		return acceptedOutcome, nil
	}
	if !member {
		return refused("no such node"), nil
	}
	if others, err := w.otherNames(n); err != nil || len(others) == 0 {
		return refused("the last node cannot be removed"), err
	}
	if err := w.actions.announce(e, Action{Kind: ActionNodeRemove, Node: n}); err != nil {
		return Outcome{}, err
	}
	r, _, err := w.txn.members().Get(n)
	if err != nil {
		return Outcome{}, err
	}
	if err := w.shares.suspendSharesOf(r); err != nil {
		return Outcome{}, err
	}
	w.recordRemoval(r, e.env.Node)
	return acceptedOutcome, w.deleteMember(n)
}

// deleteMember deletes a member's record, session and keepers. It also revokes its unused
// invites, because whoever has the machine may have their tokens.
func (w memberWriter) deleteMember(n id.Node) error {
	invites, err := w.txn.members().Invites()
	if err != nil {
		return err
	}
	for _, inv := range invites {
		if inv.AddedBy == n && inv.UsedBy.IsZero() && !inv.Revoked {
			inv.Revoked = true
			w.txn.set(inviteKey(inv.Hash), packRow(inv.row()))
		}
	}
	w.txn.delete(nodeKey(keyNode, n))
	w.txn.delete(nodeKey(keySession, n))
	return w.keepers.dropKeepers(n)
}

// otherNames returns the names of all members except n.
func (w memberWriter) otherNames(n id.Node) (map[string]bool, error) {
	all, err := w.txn.members().All()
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

func (w memberWriter) admit(e logEntry, c command.NodeCmd, old command.NodeRecord, member bool) (Outcome, error) {
	inv, ok, err := w.txn.members().Invite(c.Invite)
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
		return w.readmit(e, c, inv)
	}
	return w.addMember(e, c.Record, inv)
}

// readmit admits the new key of a removed machine, which continues the lanes of its key c.Old. That key is
// not a member even for a moment, because a thief may have it too.
func (w memberWriter) readmit(e logEntry, c command.NodeCmd, inv Invite) (Outcome, error) {
	names, err := w.txn.members().Names()
	if err != nil {
		return Outcome{}, err
	}
	if _, inUse := names[c.Old]; inUse || c.Old == c.Record.ID {
		return refused("the old key has not been removed"), nil
	}
	out, err := w.addMember(e, c.Record, inv)
	if err != nil || out.Kind == Refused {
		return out, err
	}
	return out, w.transferIdentity(c.Old, c.Record.ID)
}

// admitCopy admits a new key on the word of the member c.Old.
func (w memberWriter) admitCopy(
	e logEntry, c command.NodeCmd, current command.NodeRecord, member bool,
) (Outcome, error) {
	if member {
		return Outcome{Kind: Unchanged, Detail: []byte(current.Name)}, nil
	}
	if _, entitled, err := w.txn.members().Get(c.Old); err != nil || !entitled {
		return refused(ReasonSignerGone), err
	}
	if known, err := w.txn.members().KnowsKey(c.Record.ID); err != nil || known {
		return refused(ReasonKeyTaken), err
	}
	// Used invites are the record of who was ever admitted, and by whom. So a copy gets one too.
	now := e.timestamp()
	hash := inviteOnBehalf(c.Old, id.Sum(c.Record.ID[:]))
	return w.addMember(e, c.Record, Invite{Hash: hash, Added: now, AddedBy: c.Old, Expires: now})
}

// addMember admits r, and stores inv as used by it.
func (w memberWriter) addMember(e logEntry, r command.NodeRecord, inv Invite) (out Outcome, err error) {
	r.Role = inv.Role
	r.Server = false
	r.PublicURL = ""
	r.Added = e.timestamp()
	if reason := checkNode(r); reason != "" {
		return refused("%s", reason), nil
	}
	if all, err := w.txn.members().All(); err != nil || len(all) >= maxMembers {
		return refused("the cluster has reached its limit of %d members; remove one with `lockstep node rm`", len(all)), err
	}
	if r.Name, err = w.freeName(r.ID, r.Name); err != nil {
		return Outcome{}, err
	}
	inv.UsedBy = r.ID
	w.txn.set(inviteKey(inv.Hash), packRow(inv.row()))
	w.putNode(r)
	out = acceptedOutcome
	out.Detail = []byte(r.Name)
	return out, nil
}

// freeName returns the first of name, name-2, name-3 and so on that no guest, and no member
// other than n, uses.
func (w memberWriter) freeName(n id.Node, name string) (string, error) {
	taken, err := w.otherNames(n)
	if err != nil {
		return "", err
	}
	shares, err := w.txn.shares().records()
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

func (w memberWriter) updateNode(r, old command.NodeRecord, member bool) (Outcome, error) {
	if !member {
		return refused("no such node"), nil
	}
	n := old
	if r.Name != "" {
		n.Name = r.Name
		n.Title = r.Title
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
		if n.Name, err = w.freeName(n.ID, n.Name); err != nil {
			return Outcome{}, err
		}
	}
	out := acceptedOutcome
	out.Detail = []byte(n.Name)
	w.putNode(n)
	return out, nil
}

func (w memberWriter) inviteCmd(e logEntry, c command.InviteCmd) (Outcome, error) {
	old, ok, err := w.txn.members().Invite(c.Hash)
	if err != nil {
		return Outcome{}, err
	}
	switch c.Op {
	case command.InviteAdd:
		if ok || c.Hash.IsZero() || c.Role > command.RoleLearner {
			return refused("the invite is invalid or already exists"), nil
		}
		n := Invite{Hash: c.Hash, Role: c.Role, Expires: c.Expires, Added: e.timestamp(), AddedBy: e.env.Node}
		w.txn.set(inviteKey(c.Hash), packRow(n.row()))
		return acceptedOutcome, nil
	case command.InviteRevoke:
		if !ok {
			return refused(ReasonUnknownInvite), nil
		}
		old.Revoked = true
		w.txn.set(inviteKey(c.Hash), packRow(old.row()))
		return acceptedOutcome, nil
	}
	return refused("unknown invite operation %d", c.Op), nil
}

// replaceNode gives a member a new ID. The old ID is removed and the new one added in the same
// entry, so the machine always has exactly one identity.
func (w memberWriter) replaceNode(e logEntry, c command.NodeCmd, member bool) (Outcome, error) {
	former, err := w.txn.members().formerIDs(c.Record.ID)
	if err != nil {
		return Outcome{}, err
	}
	if member {
		if len(former) == 0 || former[0] != c.Old {
			return refused("the node is already a member"), nil
		}
		current, _, err := w.txn.members().Get(c.Record.ID)
		return Outcome{Kind: Unchanged, Detail: []byte(current.Name)}, err
	}
	if c.Old == e.env.Node {
		return refused("a node's replacement must be proposed by another member"), nil
	}
	old, ok, err := w.txn.members().Get(c.Old)
	if err == nil && !ok {
		old, ok, err = w.txn.members().lostNode(c.Old)
		old.Server = false // It may have been stolen, and a server draws the only vote to itself.
	}
	if err != nil {
		return Outcome{}, err
	}
	if !ok {
		return refused(ReasonSignerGone), nil
	}
	r := c.Record
	r.Name = old.Name
	r.Title = old.Title
	r.Role = old.Role
	r.Server = old.Server
	r.PublicURL = ""
	r.Added = e.timestamp()
	if r.Address == "" {
		r.Address = old.Address
	}
	if reason := checkNode(r); reason != "" {
		return refused("%s", reason), nil
	}
	if err := w.actions.announce(e, Action{Kind: ActionNodeReplace, Node: c.Old}); err != nil {
		return Outcome{}, err
	}
	if err := w.deleteMember(c.Old); err != nil {
		return Outcome{}, err
	}
	w.txn.delete(nodeKey(keyLost, c.Old))
	if r.Name, err = w.replacementName(c.Old, r); err != nil {
		return Outcome{}, err
	}
	if err := w.transferIdentity(c.Old, r.ID); err != nil {
		return Outcome{}, err
	}
	w.putNode(r)
	out := acceptedOutcome
	out.Detail = []byte(r.Name)
	return out, nil
}

// replacementName returns a unique name for r, treating the name of the replaced node as free.
func (w memberWriter) replacementName(old id.Node, r command.NodeRecord) (string, error) {
	taken, err := w.otherNames(old)
	if err != nil || !taken[r.Name] {
		return r.Name, err
	}
	return w.freeName(r.ID, r.Name)
}

// transferIdentity moves the lanes, outcomes, shares and former IDs of a replaced node to its new ID.
func (w memberWriter) transferIdentity(old, newID id.Node) error {
	former, err := w.txn.members().formerIDs(old)
	if err != nil {
		return err
	}
	former = append([]id.Node{old}, former[:min(len(former), maxFormerIDs-1)]...)
	row := new(rowFormerIDs)
	for _, n := range former {
		row.Nodes = append(row.Nodes, wire.PutFixed(n))
	}
	w.txn.set(nodeKey(keyFormerIDs, newID), packRow(row))
	w.txn.delete(nodeKey(keyFormerIDs, old))
	for _, kind := range []byte{keyLane, keyOutcome, keyPart} {
		if err := w.lanes.moveLanes(kind, old, newID); err != nil {
			return err
		}
	}
	return w.shares.transferShares(old, newID)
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

// recoverCmd removes every member except the author and records them as lost. It suspends all shares, and
// renews the data fingerprints.
func (w memberWriter) recoverCmd(e logEntry, c command.RecoverCmd) (Outcome, error) {
	row := new(rowCluster)
	if _, err := (reader{w.txn}).row([]byte{keyCluster}, row); err != nil {
		return Outcome{}, err
	}
	if c.Recoveries != row.Recoveries+1 {
		return refused("this recovery has already been applied"), nil
	}
	if err := w.actions.announce(e, Action{Kind: ActionRecover}); err != nil {
		return Outcome{}, err
	}
	all, err := w.txn.members().All()
	if err != nil {
		return Outcome{}, err
	}
	for _, r := range all {
		if r.ID == e.env.Node {
			continue
		}
		if err := w.deleteMember(r.ID); err != nil {
			return Outcome{}, err
		}
		w.txn.set(nodeKey(keyLost, r.ID), packNode(r))
	}
	if err := w.shares.recoverShares(e); err != nil {
		return Outcome{}, err
	}
	// Allow a gap in the author's own lanes. Its latest proposals may have been lost with the
	// log.
	if err := w.lanes.moveLanes(keyLane, e.env.Node, e.env.Node); err != nil {
		return Outcome{}, err
	}
	row.Recoveries = c.Recoveries
	w.txn.set([]byte{keyCluster}, packRow(row))
	return acceptedOutcome, w.keepers.dropKeepers(e.env.Node) // its packs may come from an older backup
}
