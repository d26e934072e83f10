package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// AdmissionOptions holds the dependencies of an Admission.
type AdmissionOptions struct {
	Cluster  id.Cluster
	Identity *transport.Identity
	Members  *Members
	Quorum   *Quorum
	Machine  *meta.Machine
	Peers    *peers.Peers
	Proposer *propose.Proposer
	Log      *slog.Logger
	Now      func() time.Time
	// Addresses provides the addresses for tokens and responses.
	Addresses *addrbook.Book
	// Answers reports whether a member is running and reachable. It may take a few seconds.
	Answers func(context.Context, id.Node) bool
	// Fail stops the node with an error.
	Fail func(error)
}

// Admission issues invites and admits joining and rejoining nodes. It
// implements join.Admit.
type Admission struct{ opts AdmissionOptions }

// NewAdmission returns an Admission.
func NewAdmission(opts AdmissionOptions) *Admission { return &Admission{opts} }

func (a *Admission) sign(node id.Node) []byte {
	return join.SignAdmission(a.opts.Identity, a.opts.Cluster, node)
}

// Invite commits a single-use invite and returns its token.
func (a *Admission) Invite(ctx context.Context, r api.InviteRequest) (api.Invite, error) {
	roles := map[string]meta.Role{"": meta.RoleAuto, "auto": meta.RoleAuto, "voter": meta.RoleVoter, "learner": meta.RoleLearner}
	role, ok := roles[r.Role]
	if !ok {
		return api.Invite{}, reason.Errorf(reason.InvalidRequest, "invalid role %q: use auto, voter or learner", r.Role)
	}
	if r.TTL <= 0 {
		r.TTL = time.Hour
	}
	ctx, cancel := context.WithTimeout(ctx, CommitTimeout)
	defer cancel()
	const action = "create invite"
	if err := a.opts.Quorum.WaitLeader(ctx); err != nil {
		return api.Invite{}, a.opts.Quorum.CommitError(action, err, "")
	}
	secret := join.NewSecret()
	expires := a.opts.Quorum.LeaderTime().Add(r.TTL)
	out, err := a.opts.Proposer.Do(ctx, meta.InviteCmd{Op: meta.InviteAdd, Hash: secret.Hash(), Role: role, Expires: expires})
	if err != nil {
		return api.Invite{}, a.opts.Quorum.CommitError(action, err, "no token was issued; try again later")
	}
	if out.Kind == meta.Refused {
		return api.Invite{}, errors.New(out.Reason)
	}
	self := a.opts.Members.Self()
	t := join.Token{
		Cluster: a.opts.Cluster, Secret: secret, Role: role, Index: a.opts.Machine.AppliedIndex(),
		Inviter: self, Addresses: BestAddresses(a.opts.Addresses, self, inviterAddresses),
		Others: tokenMembers(a.opts.Addresses, a.opts.Members.Nodes(), a.opts.Peers.Online),
	}
	if err := t.Check(); err != nil {
		return api.Invite{}, fmt.Errorf("%s: %w", action, err)
	}
	return api.Invite{ID: inviteID(secret.Hash()), Token: t.String(), Role: role.String(), Expires: a.opts.Now().Add(r.TTL)}, nil
}

// Precheck validates a join request against local state, without committing anything.
func (a *Admission) Precheck(node id.Node, r join.AdmitRequest) error {
	if !r.Old.IsZero() {
		return a.checkReplace(node, r.Old)
	}
	if !r.CopyOf.IsZero() {
		return a.checkCopy(r.CopyOf)
	}
	secret := r.Secret.Hash()
	v := a.opts.Machine.View()
	defer v.Close()
	_, member, err := v.Node(node)
	if err != nil {
		return err
	}
	if member {
		return nil
	}
	inv, ok, err := v.Invite(secret)
	switch {
	case err != nil:
		return err
	case r.Confirm:
		return join.ErrRemoved
	case !inv.UsedBy.IsZero():
		return join.ErrUsedToken
	case !ok || inv.Revoked:
		return join.ErrUnknownToken
	case inviteExpired(inv, a.opts.Quorum.LeaderTime()):
		return join.ErrExpiredToken
	}
	return nil
}

// inviteExpired reports whether an invite has expired. It also expires if the clock has been
// set back by more than its lifetime, since it could otherwise stay valid for years.
func inviteExpired(inv meta.Invite, now time.Time) bool {
	return now.After(inv.Expires) || inv.Added.Sub(now) > inv.Expires.Sub(inv.Added)
}

// Admit adds a member. A single log entry admits the node and consumes the invite. The node
// takes the place of an unfinished join with the same name.
func (a *Admission) Admit(ctx context.Context, from id.Node, r join.AdmitRequest) (join.Response, error) {
	if !r.Old.IsZero() {
		return a.replace(ctx, from, r)
	}
	rec := meta.NodeRecord{
		ID: from, Name: r.Name, Address: r.Advertise,
		AdmittedBy: a.opts.Members.Self(), Signature: a.sign(from),
	}
	if rec.Name == "" {
		rec.Name = "node"
	}
	wait, cancel := context.WithTimeout(ctx, CommitTimeout)
	defer cancel()
	if err := a.opts.Quorum.WaitLeader(wait); err != nil {
		if a.opts.Quorum.Removed() {
			return join.Response{}, join.ErrInviterRemoved
		}
		return join.Response{}, fmt.Errorf("%w: %w", join.ErrUnavailable, err)
	}
	st, err := a.Standing(from)
	if err != nil {
		return join.Response{}, err
	}
	if st.Member {
		if err := a.closeInvites(ctx, from, r); err != nil {
			return join.Response{}, err
		}
		return a.respond(from, r)
	}
	if err := a.removeUnfinished(ctx, func(j unfinishedJoin) bool { return j.Name == rec.Name && j.ID != from }); err != nil {
		return join.Response{}, fmt.Errorf("%w: %w", join.ErrUnavailable, err)
	}
	invite := r.Secret.Hash()
	if !r.CopyOf.IsZero() {
		rec.AdmittedBy = r.CopyOf
		rec.Signature = r.Signature[:]
		if invite, err = a.inviteCopy(ctx, r.CopyOf); err != nil {
			return join.Response{}, err
		}
	}
	out, err := a.opts.Proposer.Do(ctx, meta.NodeCmd{Op: meta.NodeAdmit, Record: rec, Invite: invite})
	if errors.Is(err, context.DeadlineExceeded) {
		return join.Response{}, fmt.Errorf("%w: %w", join.ErrUndecided, err)
	}
	if err != nil {
		return join.Response{}, err
	}
	if out.Kind == meta.Refused {
		if out.Reason == meta.ReasonExpiredInvite {
			return join.Response{}, join.ErrExpiredToken
		}
		if err := a.Precheck(from, r); err != nil {
			return join.Response{}, err
		}
		return join.Response{}, fmt.Errorf("%w: %s", join.ErrBadRequest, out.Reason)
	}
	return a.respond(from, r)
}

// respond describes the cluster to a member.
func (a *Admission) respond(to id.Node, r join.AdmitRequest) (join.Response, error) {
	if err := a.opts.Members.Refresh(); err != nil {
		return join.Response{}, err
	}
	if !a.opts.Members.IsMember(to) {
		return join.Response{}, join.ErrRemoved
	}
	if r.Advertise != "" && !a.opts.Peers.Online(to) { // a retry may come with another port
		if err := a.opts.Addresses.Set(to, addrbook.Announced, r.Advertise); err != nil {
			a.opts.Log.Warn("cannot save a member's address", "node", to, "error", err)
		}
	}
	resp := join.Response{
		Cluster: a.opts.Cluster, Name: a.opts.Members.Name(to), Nodes: a.opts.Members.Records(),
		Index: a.opts.Machine.AppliedIndex(), Addresses: make(map[id.Node][]string),
	}
	for _, n := range resp.Nodes {
		resp.Addresses[n.ID] = a.opts.Addresses.Lookup(n.ID)
	}
	return resp, nil
}

// Standing reports whether a node is a member, was dropped by a recovery or was replaced.
func (a *Admission) Standing(from id.Node) (st join.MemberStatus, err error) {
	v := a.opts.Machine.View()
	defer v.Close()
	c, err := v.Cluster()
	if err != nil {
		return st, err
	}
	st.Recoveries = c.Recoveries
	st.Online = a.opts.Peers.Online(from)
	_, st.Member, err = v.Node(from)
	if err != nil {
		return st, err
	}
	if st.Member {
		st.Applied = a.opts.Machine.AppliedIndex()
		st.NoLeader = a.opts.Quorum.Leader().IsZero()
		return st, nil
	}
	former, err := v.FormerNodes()
	if err != nil {
		return st, err
	}
	st.Former = former[from]
	lost, err := v.LostNodes()
	if err != nil {
		return st, err
	}
	for _, r := range lost {
		if r.ID == from {
			st.Lost = true
			st.Applied = a.opts.Machine.AppliedIndex()
			st.NoLeader = a.opts.Quorum.Leader().IsZero()
		}
	}
	removal, wasRemoved, err := v.Removal(from)
	if err != nil {
		return st, err
	}
	if wasRemoved && !st.Lost {
		st.Former = true
		st.RemovedBy = a.opts.Members.NameInHistory(removal.By)
	}
	all, err := v.Nodes()
	for _, r := range all {
		same, serr := v.SameNode(r.ID, from)
		st.Replaced = st.Replaced || same
		err = errors.Join(err, serr)
	}
	return st, err
}

// checkReplace returns join.ErrRemoved unless the old key is entitled to rejoin.
func (a *Admission) checkReplace(next, old id.Node) error {
	st, err := a.Standing(old)
	if err != nil {
		return err
	}
	if st.Member || st.Lost {
		return nil
	}
	v := a.opts.Machine.View()
	defer v.Close()
	repeated, err := v.SameNode(next, old)
	if err != nil {
		return err
	}
	if repeated {
		return nil
	}
	return join.ErrRemoved
}

// replace admits a rejoining member under its new key. If that member was the only voter,
// nothing can be committed, so this node recovers the cluster first. That is safe because the
// voter itself has given up its state.
func (a *Admission) replace(ctx context.Context, from id.Node, r join.AdmitRequest) (join.Response, error) {
	// A rejoining node has no session, so whatever answers under its old key is another machine.
	if a.opts.Answers(ctx, r.Old) {
		return join.Response{}, join.ErrOriginalRunning
	}
	wait, cancel := context.WithTimeout(ctx, CommitTimeout)
	defer cancel()
	if err := a.opts.Quorum.WaitLeader(wait); err != nil {
		if v := a.opts.Quorum.Voters(); len(v) == 1 && v[0] == r.Old {
			a.opts.Log.Warn("the only voter lost its state and is rejoining; recovering the cluster on this node", "voter", r.Old)
			a.opts.Fail(&FatalError{Remedy: Recover, Reason: fmt.Sprintf("the only voter, %s, lost its state", a.opts.Members.Name(r.Old))})
		}
		return join.Response{}, fmt.Errorf("%w: %w", join.ErrUnavailable, err)
	}
	out, err := a.opts.Proposer.Do(wait, meta.NodeCmd{Op: meta.NodeReplace, Old: r.Old, Record: meta.NodeRecord{
		ID: from, Address: r.Advertise, AdmittedBy: a.opts.Members.Self(), Signature: a.sign(from),
	}})
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return join.Response{}, fmt.Errorf("%w: %w", join.ErrUndecided, err)
	case err != nil:
		return join.Response{}, err
	case out.Kind == meta.Refused && out.Reason == meta.ReasonNotMember:
		return join.Response{}, join.ErrRemoved
	case out.Kind == meta.Refused:
		return join.Response{}, fmt.Errorf("%w: %s", join.ErrBadRequest, out.Reason)
	}
	return a.respond(from, r)
}
