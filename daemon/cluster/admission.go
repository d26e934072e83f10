package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// AdmissionOptions holds the dependencies of an Admission.
type AdmissionOptions struct {
	Cluster  id.Cluster
	Identity *transport.Identity
	Members  *Members
	Quorum   *Quorum
	Machine  *meta.StateMachine
	Peers    *peers.Presence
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
// implements join.Admitter.
type Admission struct{ opts AdmissionOptions }

// NewAdmission returns an Admission.
func NewAdmission(opts AdmissionOptions) *Admission { return &Admission{opts} }

func (a *Admission) sign(node id.Node) []byte {
	return join.SignAdmission(a.opts.Identity, a.opts.Cluster, node)
}

// Invite commits a single-use invite and returns its token.
func (a *Admission) Invite(ctx context.Context, r api.InviteRequest) (api.Invite, error) {
	roles := map[string]command.Role{
		"": command.RoleAuto, "auto": command.RoleAuto, "voter": command.RoleVoter, "learner": command.RoleLearner,
	}
	role, ok := roles[r.Role]
	if !ok {
		return api.Invite{}, api.Usagef("invalid role %q: use auto, voter or learner", r.Role)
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
	out, err := a.opts.Proposer.Do(ctx, command.InviteCmd{
		Op: command.InviteAdd, Hash: secret.Hash(), Role: role, Expires: expires,
	})
	if err != nil {
		return api.Invite{}, a.opts.Quorum.CommitError(action, err, "no token was issued; try again later")
	}
	if out.Kind == meta.Refused {
		return api.Invite{}, errors.New(out.Reason)
	}
	self := a.opts.Members.Self()
	t := join.Token{
		Cluster: a.opts.Cluster, Secret: secret, Role: role,
		Inviter: self, Addresses: BestAddresses(a.opts.Addresses, self, inviterAddresses),
		Others: tokenMembers(a.opts.Addresses, a.opts.Members.Nodes(), a.opts.Peers.Online, a.opts.Members.IsServer),
	}
	if err := t.Check(); err != nil {
		return api.Invite{}, fmt.Errorf("%s: %w", action, err)
	}
	return api.Invite{ID: inviteID(secret.Hash()), Token: t.String(), Role: role.String(), Expires: a.opts.Now().Add(r.TTL)}, nil
}

// Precheck checks a caller's credential against local state, without committing anything. That state may
// lag, so the credential is checked again when the admission is committed.
func (a *Admission) Precheck(node id.Node, r join.AdmitRequest) error {
	v := a.opts.Machine.View()
	defer v.Close()
	_, member, err := v.Members().Get(node)
	switch {
	case err != nil:
		return err
	case member && !r.Old.IsZero():
		return checkRepeatedReplacement(v, node, r.Old)
	case member: // It confirms its admission, or has missed the response.
		return nil
	case r.Confirm:
		return join.ErrRemoved
	case r.IsReplacement():
		return checkReplacement(v, node, r.Old)
	case !r.CopyOf.IsZero():
		return checkCopy(v, node, r.CopyOf)
	}
	if err := checkInvite(v, r.Secret, a.opts.Quorum.LeaderTime()); err != nil {
		return err
	}
	if !r.Old.IsZero() {
		return checkReturn(v, node, r.Old)
	}
	return nil
}

// checkInvite returns the reason why a secret cannot be used at the time now.
func checkInvite(v *meta.View, secret join.Secret, now time.Time) error {
	inv, known, err := v.Members().Invite(secret.Hash())
	switch {
	case err != nil:
		return err
	case !known:
		return join.ErrUnknownToken
	case !inv.UsedBy.IsZero():
		return join.ErrUsedToken
	case inv.Revoked:
		return join.ErrRevokedToken
	case inviteExpired(inv, now):
		return join.ErrExpiredToken
	}
	return nil
}

// checkCopy returns an error unless original is a member and next is a new key.
func checkCopy(v *meta.View, next, original id.Node) error {
	_, member, err := v.Members().Get(original)
	if err != nil {
		return err
	}
	if !member {
		return join.ErrRemoved
	}
	return checkNewKey(v, next)
}

// checkReplacement returns an error unless old is entitled to rejoin and next is a new key.
func checkReplacement(v *meta.View, next, old id.Node) error {
	_, member, err := v.Members().Get(old)
	if err != nil {
		return err
	}
	lost, err := isLost(v, old)
	if err != nil {
		return err
	}
	if !member && !lost {
		return join.ErrRemoved
	}
	return checkNewKey(v, next)
}

// checkReturn returns an error unless old has been removed and next is a new key.
func checkReturn(v *meta.View, next, old id.Node) error {
	names, err := v.Members().Names()
	if err != nil {
		return err
	}
	if _, inUse := names[old]; inUse || old == next {
		return fmt.Errorf("%w: the old key has not been removed", join.ErrBadRequest)
	}
	return checkNewKey(v, next)
}

// checkRepeatedReplacement returns an error unless the member has already taken the place of old.
func checkRepeatedReplacement(v *meta.View, member, old id.Node) error {
	same, err := v.Members().SameNode(member, old)
	if err != nil {
		return err
	}
	if !same || member == old {
		return join.ErrFormerKey
	}
	return nil
}

// checkNewKey refuses a key that the cluster has known. Its owner may have kept a proof from before its removal.
func checkNewKey(v *meta.View, key id.Node) error {
	known, err := v.Members().KnowsKey(key)
	if err != nil {
		return err
	}
	if known {
		return join.ErrFormerKey
	}
	return nil
}

// isLost reports whether a recovery has dropped node, which can still replace its key.
func isLost(v *meta.View, node id.Node) (bool, error) {
	lost, err := v.Members().Lost()
	return slices.ContainsFunc(lost, func(r command.NodeRecord) bool { return r.ID == node }), err
}

// KnowsInvite implements join.StatusReporter.
func (a *Admission) KnowsInvite(secret join.Secret) (bool, error) {
	v := a.opts.Machine.View()
	defer v.Close()
	_, known, err := v.Members().Invite(secret.Hash())
	return known, err
}

// inviteExpired reports whether an invite has expired. It also expires if the clock has been
// set back by more than its lifetime, since it could otherwise stay valid for years.
func inviteExpired(inv meta.Invite, now time.Time) bool {
	return now.After(inv.Expires) || inv.Added.Sub(now) > inv.Expires.Sub(inv.Added)
}

// Admit adds a member. A single log entry admits the node and consumes the invite. The node
// takes the place of an unfinished join with the same name.
func (a *Admission) Admit(ctx context.Context, from id.Node, r join.AdmitRequest) (join.Response, error) {
	if r.IsReplacement() {
		return a.replace(ctx, from, r)
	}
	cmd := a.admitCommand(from, r)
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
	if err := a.removeUnfinished(ctx, func(j unfinishedJoin) bool { return j.Name == cmd.Record.Name && j.ID != from }); err != nil {
		return join.Response{}, fmt.Errorf("%w: %w", join.ErrUnavailable, err)
	}
	out, err := a.opts.Proposer.Do(ctx, cmd)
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
		return join.Response{}, joinRefusal(out.Reason)
	}
	return a.respond(from, r)
}

// admitCommand returns the command that admits a node with an invite, or as a copy.
func (a *Admission) admitCommand(from id.Node, r join.AdmitRequest) command.NodeCmd {
	rec := command.NodeRecord{ID: from, Name: cmp.Or(r.Name, "node"), Address: r.Advertise}
	if !r.CopyOf.IsZero() {
		rec.AdmittedBy = r.CopyOf
		return command.NodeCmd{Op: command.NodeAdmitCopy, Record: rec, Old: r.CopyOf}
	}
	rec.AdmittedBy = a.opts.Members.Self()
	rec.Signature = a.sign(from)
	return command.NodeCmd{Op: command.NodeAdmit, Record: rec, Invite: r.Secret.Hash(), Old: r.Old}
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
	at := a.opts.Members.position()
	resp := join.Response{
		Cluster: a.opts.Cluster, Name: a.opts.Members.Name(to), Nodes: a.opts.Members.Records(),
		Index: at.index, Recoveries: at.recoveries, Addresses: make(map[id.Node][]string),
	}
	for _, n := range resp.Nodes {
		resp.Addresses[n.ID] = a.opts.Addresses.Lookup(n.ID)
	}
	return resp, nil
}

// Standing reports whether a node is a member, was dropped by a recovery or was replaced. Anyone can ask,
// so it says nothing to a key that was never a member's, and a former member learns only how that ended.
func (a *Admission) Standing(from id.Node) (st join.MemberStatus, err error) {
	v := a.opts.Machine.View()
	defer v.Close()
	_, st.Member, err = v.Members().Get(from)
	if err != nil {
		return st, err
	}
	if !st.Member {
		st, err = a.formerStanding(v, from)
	}
	if err != nil || st == (join.MemberStatus{}) {
		return st, err
	}
	if st.Member || st.Lost {
		st.Online = a.opts.Peers.Online(from)
		st.Applied = a.opts.Machine.AppliedIndex()
		st.NoLeader = a.opts.Quorum.Leader().IsZero()
	}
	c, err := v.Cluster()
	st.Recoveries = c.Recoveries
	return st, err
}

// formerStanding says how the membership of a node has ended, if it had one.
func (a *Admission) formerStanding(v *meta.View, from id.Node) (st join.MemberStatus, err error) {
	former, err := v.Members().Former()
	if err != nil {
		return st, err
	}
	st.Former = former[from]
	st.Lost, err = isLost(v, from)
	if err != nil {
		return st, err
	}
	removal, wasRemoved, err := v.Members().Removal(from)
	if err != nil {
		return st, err
	}
	if wasRemoved && !st.Lost {
		st.Former = true
		st.RemovedBy = a.opts.Members.NameInHistory(removal.By)
	}
	all, err := v.Members().All()
	for _, r := range all {
		same, serr := v.Members().SameNode(r.ID, from)
		st.Replaced = st.Replaced || same
		err = errors.Join(err, serr)
	}
	return st, err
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
			name := a.opts.Members.Name(r.Old)
			why := fmt.Sprintf("history depended on %s, which was restored or has lost data", name)
			a.opts.Fail(&FatalError{Remedy: Recover, Reason: why})
		}
		return join.Response{}, fmt.Errorf("%w: %w", join.ErrUnavailable, err)
	}
	// The state machine does not check that the key is new, so Precheck must have seen the current state.
	if err := a.opts.Quorum.Barrier(wait); err != nil {
		return join.Response{}, fmt.Errorf("%w: %w", join.ErrUnavailable, err)
	}
	if err := a.Precheck(from, r); err != nil {
		return join.Response{}, err
	}
	record := command.NodeRecord{
		ID: from, Address: r.Advertise, AdmittedBy: a.opts.Members.Self(), Signature: a.sign(from),
	}
	out, err := a.opts.Proposer.Do(wait, command.NodeCmd{Op: command.NodeReplace, Old: r.Old, Record: record})
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return join.Response{}, fmt.Errorf("%w: %w", join.ErrUndecided, err)
	case err != nil:
		return join.Response{}, err
	case out.Kind == meta.Refused && out.Reason == meta.ReasonSignerGone:
		return join.Response{}, join.ErrRemoved
	case out.Kind == meta.Refused:
		return join.Response{}, joinRefusal(out.Reason)
	}
	return a.respond(from, r)
}

// joinRefusal returns the error for an admission that the state machine has refused. The reason is part of the
// replicated state, where it must stay as older versions wrote it, so the command that it names is taken out here.
func joinRefusal(why string) error {
	if limit, _, isAtLimit := strings.Cut(why, "; remove one with "); isAtLimit {
		why = limit + "; remove a machine first"
	}
	return fmt.Errorf("%w: %s", join.ErrBadRequest, why)
}
