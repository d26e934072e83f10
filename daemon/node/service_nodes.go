package node

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// voteTime is how long a command waits for a vote to come or go: some steps of the
	// membership's plan, each of a commit, and the seconds after which a node that has
	// just come counts as stable.
	voteTime = 10 * time.Second
	// pollVotes is how often it looks.
	pollVotes = 50 * time.Millisecond
	// minID is how many digits of an ID name a node.
	minID = 8
)

// member finds a node by its name, or by the beginning of its ID.
func (s service) member(what, name string) (meta.NodeRecord, error) {
	var found []meta.NodeRecord
	for _, r := range s.n.members.Records() {
		if r.Name == name {
			return r, nil
		}
		if len(name) >= minID && strings.HasPrefix(r.ID.String(), strings.ToLower(name)) {
			found = append(found, r)
		}
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return meta.NodeRecord{}, control.Errorf(control.CodeFailed, "%s: there is no node %q", what, name).WithHint("see `lockstep node ls`")
	}
	return meta.NodeRecord{}, control.Errorf(control.CodeUsage, "%s: %q is the beginning of %d nodes' IDs", what, name, len(found)).
		WithHint("give more digits, or the name")
}

// NodeRemove implements control.Service. The vote goes first: a node that is removed is
// shut out at once, and could not hand over what it holds.
func (s service) NodeRemove(ctx context.Context, r control.NodeRemoveRequest) (control.NodeRemoveResult, error) {
	const what = "remove node"
	var none control.NodeRemoveResult
	if lost, ok, err := s.n.leftOut(r.Name); err != nil || ok {
		res := control.NodeRemoveResult{Name: lost.Name, ID: lost.ID.String(), DryRun: r.DryRun}
		if err != nil || r.DryRun {
			return res, err
		}
		return res, s.change(ctx, what, meta.NodeCmd{Op: meta.NodeRemove, Record: meta.NodeRecord{ID: lost.ID}})
	}
	rec, err := s.member(what, r.Name)
	if err != nil {
		return none, err
	}
	res := control.NodeRemoveResult{Name: rec.Name, ID: rec.ID.String(), Voter: s.n.quorum.IsVoter(rec.ID), DryRun: r.DryRun}
	if rec.ID == s.n.self {
		return none, control.Errorf(control.CodeUsage, "%s: %s is this node itself", what, rec.Name).
			WithHint("run it on another node: who is removed is shut out at once and would not hear that it is done")
	}
	// What it committed a moment ago may not be known here, and on a busy machine it may not say so in time.
	if _, err := s.n.quorum.Freshness(ctx, true); err != nil && !r.DryRun {
		return none, err
	}
	v := s.n.machine.View()
	looked, err := heads(v)
	if err = errors.Join(err, v.Close()); err != nil {
		return none, err
	}
	if err := s.onThemAlone(ctx, what, r, rec, nil, &res); err != nil {
		return none, err
	}
	if res.Voter && !s.n.successor(rec.ID) {
		return none, s.noSuccessor(what, rec.Name)
	}
	if r.DryRun {
		return res, nil
	}
	return s.remove(ctx, what, r, rec, looked, res)
}

// remove is NodeRemove once the first look, at history up to looked, has found nothing against it.
func (s service) remove(ctx context.Context, what string, r control.NodeRemoveRequest, rec meta.NodeRecord, looked map[id.Folder]id.Revision, res control.NodeRemoveResult) (none control.NodeRemoveResult, _ error) {
	commit, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	if err := s.n.quorum.WaitLeader(commit); err != nil {
		return none, s.n.quorum.CommitError(what, err, "")
	}
	thin, err := s.n.thin.UsedInCluster()
	if err != nil {
		return none, err
	}
	if res.Voter || thin { // without its role nobody relies on it any more: see spare
		if err := s.takeVote(ctx, what, rec); err != nil {
			return none, err
		}
	}
	if err := failpoint.Hit("node/remove"); err != nil {
		return none, err
	}
	// It may have committed more while its vote moved. Others may have dropped what it keeps for them.
	if thin {
		looked = nil
	}
	cmd := meta.NodeCmd{Op: meta.NodeRemove, Record: meta.NodeRecord{ID: rec.ID}}
	if !r.Force {
		stored, err := s.proposals(ctx, rec.ID)
		if err == nil && s.n.peers.Online(rec.ID) { // one that is off gives nothing, but may come back
			stored, err = s.bequeath(ctx, what, rec)
			looked = nil // what was written over until now is an old version
		}
		if err != nil {
			return none, err
		}
		cmd.Limit = stored + 1
	}
	if err := s.onThemAlone(ctx, what, r, rec, looked, &res); err != nil {
		return none, err
	}
	if now, err := s.n.thin.UsedInCluster(); err != nil || now && !thin {
		return none, errors.Join(err, control.Errorf(control.CodeFailed, "%s: a folder has just become thin on a member", what).WithHint("run it again"))
	}
	if err := failpoint.Hit("node/removing"); err != nil {
		return none, err
	}
	return res, s.change(ctx, what, cmd)
}

// takeVote makes a learner of a node that is to be removed.
func (s service) takeVote(ctx context.Context, what string, rec meta.NodeRecord) error {
	if err := s.revote(ctx, what, rec, meta.RoleLearner); err != nil || !s.n.quorum.IsVoter(rec.ID) {
		return err
	}
	return control.Errorf(control.CodeTimeout, "%s: its vote has not moved to another node yet", what).
		WithHint("run it again in some seconds; `lockstep node ls` shows who votes")
}

// change commits a change of the members, and has it seen here.
func (s service) change(ctx context.Context, what string, cmd meta.NodeCmd) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	out, err := s.n.propose.Do(ctx, cmd)
	switch {
	case err != nil:
		return s.n.quorum.CommitError(what, err, cluster.HintQueued)
	case out.Kind == meta.Refused && out.Reason == meta.ReasonProposedSince:
		return goesOnCommitting(what, s.n.members.Name(cmd.Record.ID))
	case out.Kind == meta.Refused:
		return control.Errorf(control.CodeFailed, "%s: %s", what, out.Reason).WithHint("see `lockstep node ls`")
	}
	return s.n.members.Refresh()
}

// NodeRole implements control.Service.
func (s service) NodeRole(ctx context.Context, r control.NodeRoleRequest) (control.NodeRoleResult, error) {
	var none control.NodeRoleResult
	what, role := "demote node", meta.RoleLearner
	if r.Vote {
		what, role = "promote node", meta.RoleVoter
	}
	rec, err := s.member(what, r.Name)
	if err != nil {
		return none, err
	}
	if !r.Vote && s.n.quorum.IsVoter(rec.ID) && !s.n.successor(rec.ID) {
		return none, s.noSuccessor(what, rec.Name)
	}
	commit, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	if err := s.n.quorum.WaitLeader(commit); err != nil {
		return none, s.n.quorum.CommitError(what, err, "")
	}
	if err := s.revote(ctx, what, rec, role); err != nil {
		return none, err
	}
	out := control.NodeRoleResult{Name: rec.Name, ID: rec.ID.String(), Role: "learner"}
	if s.n.quorum.IsVoter(rec.ID) {
		out.Role = "voter"
	}
	return out, nil
}

func (s service) noSuccessor(what, name string) error {
	return control.Errorf(control.CodeFailed, "%s: no other node that is online could take the vote of %s", what, name).
		WithHint("start another node, or `lockstep node promote` one that is a learner by its role; see `lockstep node ls`")
}

// revote commits a node's role and gives the leader some seconds to act on it.
func (s service) revote(ctx context.Context, what string, rec meta.NodeRecord, role meta.Role) error {
	if rec.Role != role {
		if err := s.change(ctx, what, meta.NodeCmd{Op: meta.NodeUpdate, Record: meta.NodeRecord{ID: rec.ID, Role: role}}); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, voteTime)
	defer cancel()
	tick := time.NewTicker(pollVotes)
	defer tick.Stop()
	for want := role == meta.RoleVoter; s.n.quorum.IsVoter(rec.ID) != want && s.n.mayVote(rec.ID, want); {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
	return nil
}

// mayVote reports whether waiting for a vote to come may help: one that is to go goes
// in any case; one that is to come waits for a third node that is online, or a fifth.
func (n *Node) mayVote(node id.Node, vote bool) bool {
	if !vote {
		return true
	}
	if !n.peers.Online(node) {
		return false
	}
	able := 0
	for _, r := range n.members.Records() {
		if r.Role != meta.RoleLearner && n.peers.Online(r.ID) {
			able++
		}
	}
	return able >= len(n.quorum.Voters())+2
}

// successor reports whether another node that is online could vote in node's place.
func (n *Node) successor(node id.Node) bool {
	for _, r := range n.members.Records() {
		if r.ID != node && r.Role != meta.RoleLearner && n.peers.Online(r.ID) {
			return true
		}
	}
	return false
}

// NodeLead implements control.Service.
func (s service) NodeLead(ctx context.Context, r control.NodeLeadRequest) (control.NodeLeadResult, error) {
	const what = "transfer leadership"
	var none control.NodeLeadResult
	switch leader := s.n.raft.Leader(); {
	case leader.IsZero():
		return none, s.n.quorum.CommitError(what, cluster.ErrNoQuorum, "")
	case leader != s.n.self:
		return none, control.Errorf(control.CodeFailed, "%s: this node does not lead", what).
			WithHint("%s leads: run it there", s.n.members.Name(leader))
	}
	heir, err := s.heir(what, r.To)
	if err != nil {
		return none, err
	}
	ctx, cancel := context.WithTimeout(ctx, voteTime)
	defer cancel()
	leads, err := handOver(ctx, s.n.raft, heir)
	if err != nil {
		return none, err
	}
	if !leads {
		return none, control.Errorf(control.CodeFailed, "%s: %s has not taken the lead within %v", what, s.n.members.Name(heir), voteTime).
			WithHint("see `lockstep node ls`, and try again")
	}
	return control.NodeLeadResult{Leader: s.n.members.Name(heir), ID: heir.String()}, nil
}

// leadership is what raft tells of who leads, and how that is changed.
type leadership interface {
	Leader() id.Node
	WatchLeader() (ch <-chan struct{}, cancel func())
	TransferLeadership(ctx context.Context, to id.Node) error
}

// handOver has heir lead. That this node has stepped down is not all: it waits for heir until ctx ends.
func handOver(ctx context.Context, r leadership, heir id.Node) (leads bool, err error) {
	changed, stop := r.WatchLeader()
	defer stop()
	if err := r.TransferLeadership(ctx, heir); err != nil {
		return false, err
	}
	for r.Leader() != heir {
		select {
		case <-changed:
		case <-ctx.Done():
			return false, nil
		}
	}
	return true, nil
}

// heir is the voter that is to lead: the one that was asked for, or the one that has
// applied most of the log.
func (s service) heir(what, to string) (heir id.Node, err error) {
	if to != "" {
		rec, err := s.member(what, to)
		switch {
		case err != nil:
			return heir, err
		case rec.ID == s.n.self:
			return heir, control.Errorf(control.CodeFailed, "%s: %s leads already", what, rec.Name)
		case !s.n.quorum.IsVoter(rec.ID) || !s.n.peers.Online(rec.ID):
			return heir, control.Errorf(control.CodeFailed, "%s: %s is not a voter that is online", what, rec.Name).WithHint("see `lockstep node ls`")
		}
		return rec.ID, nil
	}
	for _, v := range s.n.quorum.Voters() {
		if v != s.n.self && s.n.peers.Online(v) && (heir.IsZero() || s.n.quorum.AppliedIndex(v) > s.n.quorum.AppliedIndex(heir)) {
			heir = v
		}
	}
	if heir.IsZero() {
		return heir, control.Errorf(control.CodeFailed, "%s: no other voter is online", what).WithHint("see `lockstep node ls`")
	}
	return heir, nil
}

// heads returns the newest revision of each folder.
func heads(v *meta.View) (map[id.Folder]id.Revision, error) {
	list, err := v.Folders()
	if err != nil {
		return nil, err
	}
	out := make(map[id.Folder]id.Revision, len(list))
	for _, f := range list {
		c, err := v.Head(f.ID)
		if err != nil {
			return nil, err
		}
		out[f.ID] = c.Revision
	}
	return out, nil
}
