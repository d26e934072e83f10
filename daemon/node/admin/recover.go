package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// lostRemotesNote is the local note that lists the remotes whose writers a recovery could not reach. The
// recovery deletes their records, so a backup would otherwise end without a trace.
const lostRemotesNote = "lost remotes"

// Remotes is the part of remote.Service that a Recovery uses.
type Remotes interface {
	List() ([]api.Remote, error)
	RemoteAdd(context.Context, api.RemoteAddRequest) (api.RemoteAddResult, error)
}

// Recovery carries on without machines that are lost. All fields are required.
type Recovery struct {
	Members  *cluster.Members
	Quorum   *cluster.Quorum
	Follower *cluster.LogFollower
	Machine  *meta.Machine
	Local    *local.DB
	Raft     *raftnode.Node
	Remotes  Remotes
	Online   func(id.Node) bool
	// Fail stops the node with an error.
	Fail func(error)
}

// Recover restarts this node as the only member of a cluster that has lost its quorum.
func (r *Recovery) Recover(ctx context.Context, req api.RecoverRequest) (none api.RecoverResult, err error) {
	// After a theft, a hostile member must not be able to hold the recovery up.
	trustsOthers := !req.RemoveOthers && !r.Quorum.Removed()
	var followers []id.Node
	if trustsOthers && !r.Raft.Status().HasQuorum {
		if followers, err = r.gather(ctx); err != nil {
			return none, err
		}
	}

	// Meanwhile the quorum may have returned, or the log may have told of this node's removal.
	removeOthers := !trustsOthers || r.Quorum.Removed()
	switch {
	case r.Quorum.LogEmpty():
		return none, reason.Errorf(reason.NothingToRecover,
			"recover: this machine has not received any cluster data yet")
	case r.Raft.Status().HasQuorum && !removeOthers: // a hostile member may be the leader
		return none, reason.Errorf(reason.RecoveryNotNeeded,
			"recover: the cluster has a quorum and does not need recovery")
	}
	res, err := r.describe(followers, removeOthers)
	if err != nil {
		return none, err
	}
	res.DryRun = req.DryRun
	if req.DryRun {
		return res, nil
	}
	if err := r.saveLostRemotes(res.LostRemotes); err != nil {
		return none, err
	}
	why := api.Message(reason.New(reason.RecoverRequested))
	r.Fail(&cluster.FatalError{Remedy: cluster.Recover, Reason: why, RemoveOthers: removeOthers})
	return res, nil
}

// gather takes the log of every member that answers, and returns those members. One that remained ahead
// would report a split instead of following.
func (r *Recovery) gather(ctx context.Context) ([]id.Node, error) {
	for {
		before := r.Machine.AppliedIndex()
		r.Quorum.Poll(ctx, r.Members.Nodes())
		// A member that is too busy to answer in time still counts, with its last heartbeat.
		reached := slices.DeleteFunc(r.Members.Nodes(), func(m id.Node) bool { return !r.Online(m) })
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		for _, m := range reached {
			err := r.Follower.CatchUpWith(ctx, m)
			if r.Raft.Status().HasQuorum {
				return reached, nil
			}
			if err != nil {
				name := r.Members.Name(m)
				return nil, reason.Errorf(reason.RecoveryBehind,
					"recover: take the newer history of %s: %w", name, err).WithNodes(name)
			}
		}
		if r.Machine.AppliedIndex() == before {
			return reached, nil
		}
		// The new entries may name members that are further ahead still.
		if err := r.Members.Refresh(); err != nil {
			return nil, err
		}
	}
}

// describe says what a recovery does to the other machines, the shares and the remotes.
func (r *Recovery) describe(followers []id.Node, removeOthers bool) (res api.RecoverResult, err error) {
	res.OthersRemoved = removeOthers
	for _, m := range r.Members.Nodes() {
		name := r.Members.Name(m)
		res.Others = append(res.Others, name)
		switch {
		case removeOthers:
		case slices.Contains(followers, m):
			res.Following = append(res.Following, name)
		default:
			res.Unreachable = append(res.Unreachable, name)
		}
	}
	slices.Sort(res.Others)
	slices.Sort(res.Following)
	slices.Sort(res.Unreachable)
	if !removeOthers {
		res.Lost = r.Quorum.MostMissed().Name
	}

	res.Suspended, err = cluster.ShareNames(r.Machine, func(meta.Share) bool { return true })
	if err != nil {
		return res, fmt.Errorf("list the shares: %w", err)
	}
	remotes, err := r.Remotes.List()
	if err != nil {
		return res, fmt.Errorf("list the remotes: %w", err)
	}
	res.LostRemotes = r.LostRemotes(remotes) // from an earlier recovery
	for _, remote := range remotes {
		if slices.Contains(res.Others, remote.Writer) && !slices.Contains(res.Following, remote.Writer) {
			res.LostRemotes = append(res.LostRemotes, api.LostRemote{Name: remote.Name, Writer: remote.Writer})
		}
	}
	return res, nil
}

func (r *Recovery) saveLostRemotes(lost []api.LostRemote) error {
	var note []byte // nil deletes it
	if len(lost) > 0 {
		var err error
		if note, err = json.Marshal(lost); err != nil {
			return err
		}
	}
	if err := r.Local.SetNote(lostRemotesNote, note, true); err != nil {
		return fmt.Errorf("save the names of the lost remotes: %w", err)
	}
	return nil
}

// LostRemotes returns the remotes that nobody has written since this node recovered the cluster, given the
// current ones. It leaves out those whose writer has returned or was removed.
func (r *Recovery) LostRemotes(current []api.Remote) []api.LostRemote {
	var lost []api.LostRemote
	if found, err := r.Local.ReadNote(lostRemotesNote, &lost); err != nil || !found {
		return nil // Failures of the stores are reported elsewhere.
	}
	v := r.Machine.View()
	defer v.Close()
	machines, _ := v.Members().Lost()
	return slices.DeleteFunc(lost, func(l api.LostRemote) bool {
		written := slices.ContainsFunc(current, func(c api.Remote) bool { return c.Name == l.Name })
		writerLost := slices.ContainsFunc(machines, func(m command.NodeRecord) bool { return m.Name == l.Writer })
		return written || !writerLost
	})
}

// Reconnect handles api.OpRemoteReconnect.
func (r *Recovery) Reconnect(ctx context.Context, req api.RemoteAddRequest) (none api.RemoteAddResult, _ error) {
	if req.Key == "" {
		return none, reason.Errorf(reason.InvalidRequest, "reconnect remote: the recovery key is required")
	}
	current, err := r.Remotes.List()
	if err != nil {
		return none, fmt.Errorf("list the remotes: %w", err)
	}
	if !slices.ContainsFunc(r.LostRemotes(current), func(l api.LostRemote) bool { return l.Name == req.Name }) {
		return none, reason.Errorf(reason.InvalidRequest, "reconnect remote: no lost machine wrote %q", req.Name)
	}
	return r.Remotes.RemoteAdd(ctx, req)
}
