package node

import (
	"context"
	"errors"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/join"
	"github.com/lockstep-sync/lockstep/meta"
)

// service is the control API: control.Service.
type service struct{ n *Node }

// Invite implements control.Service.
func (s service) Invite(ctx context.Context, r control.InviteRequest) (control.Invite, error) {
	roles := map[string]meta.Role{"": meta.RoleAuto, "auto": meta.RoleAuto, "voter": meta.RoleVoter, "learner": meta.RoleLearner}
	role, ok := roles[r.Role]
	if !ok {
		return control.Invite{}, control.Errorf(control.CodeUsage, "role %q is none of auto, voter, learner", r.Role)
	}
	if r.TTL <= 0 {
		r.TTL = time.Hour
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	const what = "make an invite"
	if err := s.n.quorum.WaitLeader(ctx); err != nil {
		return control.Invite{}, s.n.quorum.CommitError(what, err, "")
	}
	secret := join.NewSecret()
	expires := s.n.quorum.LeaderTime().Add(r.TTL)
	out, err := s.n.propose.Do(ctx, meta.InviteCmd{Op: meta.InviteAdd, Hash: secret.Hash(), Role: role, Expires: expires})
	if err != nil {
		return control.Invite{}, s.n.quorum.CommitError(what, err, "no token was made: an invite that is committed later expires unused")
	}
	if out.Kind == meta.Refused {
		return control.Invite{}, errors.New(out.Reason)
	}
	t := join.Token{
		Cluster: s.n.cfg.Cluster, Addresses: []string{s.n.address()}, Inviter: s.n.self, Secret: secret, Role: role,
	}
	return control.Invite{Token: t.String(), Role: role.String(), Expires: s.n.now().Add(r.TTL)}, nil
}
