package admin

import (
	"context"
	"slices"
	"strconv"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// NodeSet handles api.OpNodeSet.
func (s *Service) NodeSet(ctx context.Context, r api.NodeSetRequest) (none api.NodeSetResult, _ error) {
	rec, err := s.findMember("configure machine", r.Name)
	if err != nil {
		return none, err
	}
	role := rec.Role
	if r.Vote != "" {
		roles := []command.Role{command.RoleVoter, command.RoleAuto, command.RoleLearner}
		i := slices.IndexFunc(roles, func(role command.Role) bool { return role.Vote() == r.Vote })
		if i < 0 {
			return none, reason.Errorf(reason.InvalidRequest, "invalid vote %q: use always, auto or never", r.Vote)
		}
		role = roles[i]
	}
	if !slices.Contains([]string{"", "true", "false"}, r.Server) {
		return none, reason.Errorf(reason.InvalidRequest, "invalid server %q: use true or false", r.Server)
	}
	// Set the addresses first, because they may restore the quorum that the vote needs.
	if r.Addresses != nil {
		if err := cluster.SetAddresses(s.opts.Addresses, rec.ID, *r.Addresses); err != nil {
			return none, err
		}
	}
	if r.Vote != "" {
		if err := s.setVote(ctx, rec, role); err != nil {
			return none, err
		}
	}
	if r.Server != "" {
		rec.Server = r.Server == "true"
		if err := s.setServer(ctx, rec.ID, rec.Server); err != nil {
			return none, err
		}
	}
	res := api.NodeSetResult{
		Name: rec.Name, ID: rec.ID.String(), Role: "learner", Vote: role.Vote(), Server: rec.Server,
		Addresses: s.opts.Addresses.Get(rec.ID, addrbook.Manual), Voters: s.voterNames(),
	}
	if slices.Contains(res.Voters, rec.Name) {
		res.Role = "voter"
	}
	return res, nil
}

func (s *Service) setServer(ctx context.Context, node id.Node, server bool) error {
	action := "set server=" + strconv.FormatBool(server)
	wait, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	if err := s.opts.Quorum.WaitLeader(wait); err != nil {
		return s.opts.Quorum.CommitError(action, err, "")
	}
	cmd := command.NodeCmd{Op: command.NodeSetServer, Record: command.NodeRecord{ID: node, Server: server}}
	return s.commit(ctx, action, cmd)
}

func (s *Service) setVote(ctx context.Context, rec command.NodeRecord, role command.Role) error {
	action := "set vote=" + role.Vote()
	wait, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	if err := s.opts.Quorum.WaitLeader(wait); err != nil {
		return s.opts.Quorum.CommitError(action, err, "")
	}
	if role == command.RoleLearner && s.opts.Quorum.IsVoter(rec.ID) && !s.hasSuccessor(rec.ID) {
		return s.noSuccessorError(action, rec.Name)
	}
	return s.setRole(ctx, action, rec.ID, role)
}

// setRole commits a member's role and waits up to voteTimeout for the leader to act on it.
func (s *Service) setRole(ctx context.Context, action string, node id.Node, role command.Role) error {
	setRole := command.NodeCmd{Op: command.NodeSetRole, Record: command.NodeRecord{ID: node, Role: role}}
	if err := s.commit(ctx, action, setRole); err != nil {
		return err
	}
	wait, cancel := context.WithTimeout(ctx, voteTimeout)
	defer cancel()
	for s.changePending(node, role) {
		if ctxutil.Sleep(wait, pollInterval) != nil {
			break
		}
	}
	return context.Cause(ctx)
}

// changePending reports whether the voters are expected to change soon, given node's new role.
func (s *Service) changePending(node id.Node, role command.Role) bool {
	voters := s.opts.Quorum.Voters()
	if len(voters)%2 == 0 {
		return true
	}
	if slices.Contains(voters, node) {
		return role == command.RoleLearner
	}
	if role == command.RoleLearner || !s.opts.Peers.Online(node) {
		return false
	}
	candidates := 0
	for _, r := range s.opts.Members.Records() {
		if role == command.RoleVoter && r.Role != command.RoleVoter && slices.Contains(voters, r.ID) {
			return true // node outranks this voter
		}
		if s.canVote(r) {
			candidates++
		}
	}
	return len(voters) == 1 && candidates >= 3
}

func (s *Service) canVote(r command.NodeRecord) bool {
	return r.Role != command.RoleLearner && s.opts.Peers.Online(r.ID)
}

// hasSuccessor reports whether another online member could vote instead of node.
func (s *Service) hasSuccessor(node id.Node) bool {
	otherCanVote := func(r command.NodeRecord) bool { return r.ID != node && s.canVote(r) }
	return slices.ContainsFunc(s.opts.Members.Records(), otherCanVote)
}

func (s *Service) noSuccessorError(action, name string) error {
	return reason.Errorf(reason.NoReplacementVoter, "%s: no online machine can replace %s as a voter", action, name)
}

// voterNames returns the sorted names of the voters.
func (s *Service) voterNames() (names []string) {
	for _, v := range s.opts.Quorum.Voters() {
		names = append(names, s.opts.Members.Name(v))
	}
	slices.Sort(names)
	return names
}
