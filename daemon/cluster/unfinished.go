package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/slowclock"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// joinGrace is the least time that an admitted node has to finish joining.
	joinGrace = 10 * time.Minute
	// nameGrace replaces it if another node wants the name. Machines with the same host name may
	// join at the same time.
	nameGrace = 5 * time.Second
	// sweepInterval is how often the leader looks for abandoned joins.
	sweepInterval = time.Minute
)

// unfinishedJoin is a member that has neither started nor confirmed its admission. It has no data,
// so removing it loses nothing. A confirmation is recorded by revoking the used invite.
type unfinishedJoin struct {
	command.NodeRecord
	expires time.Time // of its invite
}

func (a *Admission) unfinished() (out []unfinishedJoin, err error) {
	v := a.opts.Machine.View()
	defer v.Close()
	invites, err := v.Members().Invites()
	for _, inv := range invites {
		if inv.Revoked || inv.UsedBy.IsZero() || a.opts.Peers.Online(inv.UsedBy) || a.opts.Quorum.IsVoter(inv.UsedBy) {
			continue
		}
		rec, member, err := v.Members().Get(inv.UsedBy)
		if err != nil {
			return nil, err
		}
		started, err := v.Members().HasStarted(inv.UsedBy)
		if err != nil {
			return nil, err
		}
		if member && !started {
			out = append(out, unfinishedJoin{rec, inv.Expires})
		}
	}
	return out, err
}

// removeUnfinished removes the unfinished joins that match.
func (a *Admission) removeUnfinished(ctx context.Context, match func(unfinishedJoin) bool) error {
	all, err := a.unfinished()
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, match)
	if i < 0 {
		return nil
	}
	if err := ctxutil.Sleep(ctx, nameGrace-a.opts.Quorum.LeaderTime().Sub(all[i].Added).Abs()); err != nil {
		return err
	}
	if err := a.opts.Quorum.Barrier(ctx); err != nil { // the local state may be out of date
		return err
	}
	all, err = a.unfinished()
	for _, j := range all {
		if !match(j) {
			continue
		}
		a.opts.Log.Info("removing a node that never finished joining", "node", j.ID, "name", j.Name)
		// The limit protects a node that has started and committed a change in the meantime.
		remove := command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: j.ID}, Limit: 1}
		if _, err := a.opts.Proposer.Do(ctx, remove); err != nil {
			return err
		}
	}
	return err
}

// closeInvites handles a request from an existing member. It records a confirmation, or revokes
// the unused invite that the member presented, since the user considers that token spent.
func (a *Admission) closeInvites(ctx context.Context, member id.Node, r join.AdmitRequest) error {
	v := a.opts.Machine.View()
	invites, err := v.Members().Invites()
	if err = errors.Join(err, v.Close()); err != nil {
		return err
	}
	for _, inv := range invites {
		confirmed := r.Confirm && inv.UsedBy == member
		presented := inv.UsedBy.IsZero() && inv.Hash == r.Secret.Hash()
		spent := confirmed || presented
		if spent && !inv.Revoked {
			revoke := command.InviteCmd{Op: command.InviteRevoke, Hash: inv.Hash}
			if _, err := a.opts.Proposer.Do(ctx, revoke); err != nil {
				return err
			}
		}
	}
	return nil
}

// RemoveAbandoned removes the nodes whose invite expired before they finished joining.
func (a *Admission) RemoveAbandoned(ctx context.Context) error {
	now := a.opts.Quorum.LeaderTime()
	return a.removeUnfinished(ctx, func(j unfinishedJoin) bool { return now.After(j.expires) && now.Sub(j.Added) > joinGrace })
}

// Run periodically calls RemoveAbandoned while this node is the leader, until ctx is done.
func (a *Admission) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-slowclock.After(sweepInterval):
		}
		if a.opts.Quorum.Leader() != a.opts.Members.Self() {
			continue
		}
		if err := a.RemoveAbandoned(ctx); err != nil && ctx.Err() == nil {
			a.opts.Log.Warn("cannot remove nodes that never finished joining", "error", err)
		}
	}
}
