package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/join"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// Standing implements join.Stander.
func (a admit) Standing(from id.Node) (st join.Standing, err error) {
	v := a.n.machine.View()
	defer v.Close()
	c, err := v.Cluster()
	if err != nil {
		return st, err
	}
	st.Recoveries, st.Online = c.Recoveries, a.n.peers.Online(from)
	if _, st.Member, err = v.Node(from); err != nil || st.Member {
		st.Applied = a.n.machine.AppliedIndex()
		return st, err
	}
	lost, err := v.Lost()
	if err != nil {
		return st, err
	}
	for _, r := range lost {
		if r.ID == from {
			st.Lost, st.Applied = true, a.n.machine.AppliedIndex()
		}
	}
	all, err := v.Nodes()
	for _, r := range all {
		same, serr := v.Same(r.ID, from)
		st.Replaced = st.Replaced || same
		err = errors.Join(err, serr)
	}
	return st, err
}

// mayReplace refuses a key whose old one is, or was, no member.
func (a admit) mayReplace(now, old id.Node) error {
	st, err := a.Standing(old)
	if err != nil || st.Member || st.Lost {
		return err
	}
	v := a.n.machine.View()
	defer v.Close()
	if same, err := v.Same(now, old); err != nil || same { // it asks again
		return err
	}
	return join.ErrRemoved
}

// replace has a member go on under a new key. Where it had the only vote and gives it up,
// for its state is lost or old, this node goes on with the cluster: nobody else could commit
// anything, and the voter itself says that it does not lead any more.
func (a admit) replace(ctx context.Context, from id.Node, r join.AdmitRequest) (join.Response, error) {
	wait, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	if err := a.n.quorum.WaitLeader(wait); err != nil {
		if v := a.n.quorum.Voters(); len(v) == 1 && v[0] == r.Old {
			a.n.log.Warn("the only voter has lost its state and re-joins: this node goes on with the cluster", "voter", r.Old)
			a.n.end(&cluster.FatalError{Remedy: cluster.Recover, Reason: "the only voter, " + a.n.members.Name(r.Old) + ", has lost its state"})
		}
		return join.Response{}, fmt.Errorf("%w: %w", join.ErrUnavailable, err)
	}
	out, err := a.n.propose.Do(wait, meta.NodeCmd{Op: meta.NodeReplace, Old: r.Old, Record: meta.NodeRecord{
		ID: from, Address: r.Advertise, AdmittedBy: a.n.self, Signature: a.n.sign(from),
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
	if err := a.n.members.Refresh(); err != nil {
		return join.Response{}, err
	}
	if err := a.readdress(ctx, from, r.Advertise); err != nil {
		return join.Response{}, err
	}
	return join.Response{
		Cluster: a.n.cfg.Cluster, Name: a.n.members.Name(from), Nodes: a.n.members.Records(), Index: a.n.machine.AppliedIndex(),
	}, nil
}

// Recover implements control.Service.
func (s service) Recover(_ context.Context, r control.RecoverRequest) (control.RecoverResult, error) {
	const what = "recover"
	res := control.RecoverResult{DryRun: r.DryRun}
	for _, m := range s.n.members.Nodes() {
		res.Others = append(res.Others, s.n.members.Name(m))
	}
	slices.Sort(res.Others)
	switch {
	case s.n.raft.Status().HasQuorum:
		return res, control.Errorf(control.CodeFailed, "%s: the cluster has a quorum, so nothing is lost", what).
			WithHint("`lockstep node rm NAME` removes a machine that is gone")
	case s.n.quorum.LogEmpty():
		return res, control.Errorf(control.CodeFailed, "%s: this node has nothing of its cluster yet", what).WithHint("run it on another machine")
	}
	if !r.DryRun {
		s.n.end(&cluster.FatalError{Remedy: cluster.Recover, Reason: "`lockstep recover`"})
	}
	return res, nil
}
