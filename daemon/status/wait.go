package status

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/daemon/cluster/exchange"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/content"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/storage/keeper"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// probeTimeout is how long a peer that appears to be offline has to respond.
	probeTimeout = time.Second
	// peerPollInterval is how often the peers being waited for are polled.
	peerPollInterval = 100 * time.Millisecond
	// maxPendingPaths limits the paths listed in a timeout error.
	maxPendingPaths = 100
)

// Waiter serves the wait request.
type Waiter struct {
	reporter *Reporter
	cluster  *ClusterReporter
	folders  Folders
	flush    flushFunc
	exchange *exchange.Service
}

// NewWaiter returns a Waiter for the folders that r reports on.
func NewWaiter(r *Reporter, flush flushFunc, saves *exchange.Service) *Waiter {
	return &Waiter{reporter: r, cluster: r.Cluster, folders: r.Folders, flush: flush, exchange: saves}
}

// Wait handles api.OpWait.
func (w *Waiter) Wait(ctx context.Context, req api.WaitRequest) (res api.WaitResult, err error) {
	defer func() { err = w.adviseOnVoters(req, err) }()
	start := time.Now()
	w.cluster.confirm(ctx) // A machine that has just gone must not use up the timeout.
	if req.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, req.Timeout)
		defer cancel()
	}
	if err := w.waitMerged(ctx, req); err != nil {
		return res, err
	}
	w.folders.ResumeRemounted(ctx)
	engines, _, err := w.selectFolders(req)
	if err != nil {
		return res, err
	}

	// Fail early on conditions that waiting cannot resolve.
	for f, e := range engines {
		if err := e.Stopped(); err != nil {
			return res, w.WaitError(f, e, err)
		}
	}
	if err := w.checkCutOff(req); err != nil {
		return res, err
	}
	if c := w.cluster.snapshot(); c.Removed && !c.HasQuorum {
		return res, api.NewError(summary.Removal(c))
	}
	if _, err := w.cluster.Quorum.Freshness(ctx, req.Linearizable); err != nil {
		return res, err
	}

	switch {
	case req.All:
		res, err = w.waitAll(ctx, req)
	case req.Peers:
		res, err = w.waitFolders(ctx, req, w.onlineNodes(ctx))
	default:
		res, err = w.waitFolders(ctx, req, nil)
	}
	if err != nil {
		return res, err
	}
	slices.SortFunc(res.Folders, func(a, b api.WaitFolder) int { return strings.Compare(a.Name, b.Name) })
	slices.Sort(res.Disconnected)
	res.Disconnected = slices.Compact(res.Disconnected)
	summary.CompleteWait(&res)
	res.ElapsedS = time.Since(start).Seconds()
	// Check again, because the node may have learned during the wait that it is cut off.
	return res, w.checkCutOff(req)
}

// waitFolders waits for each folder that req covers, on this node and on the members in online.
func (w *Waiter) waitFolders(ctx context.Context, req api.WaitRequest, online []id.Node) (res api.WaitResult, _ error) {
	engines, _, err := w.selectFolders(req)
	if err != nil {
		return res, err
	}
	for f, e := range engines {
		switch {
		case req.Attempted:
			err = e.WaitAttempted(ctx)
		case req.Peers:
			err = w.waitHandedOver(ctx, req, f, e, online, &res)
		default:
			err = w.waitFolder(ctx, req, f, e, online, &res)
		}
		if err != nil {
			return res, w.WaitError(f, e, err)
		}
	}
	if req.Attempted {
		return res, nil
	}
	// List the other folders only now. A node that has just reconnected learns of new ones as it catches up.
	if err := w.catchUp(ctx); errors.Is(err, context.DeadlineExceeded) {
		return res, api.Errorf(api.CodeTimeout, "timed out waiting for the latest changes from the other machines")
	} else if err != nil {
		return res, err
	}
	_, unsynced, err := w.selectFolders(req)
	if err != nil {
		return res, err
	}
	for _, f := range unsynced {
		if err := w.waitUnsynced(ctx, req, f, online, &res); err != nil {
			return res, err
		}
		if names, cause := w.reached(f, online, res.Disconnected); req.Peers && len(names) == 0 {
			return res, waitFailed(w.folders.Name(f), cause)
		}
	}
	return res, nil
}

// catchUp applies the log as far as the leader has reported applying it. A folder could otherwise look up to date while
// revisions that are already committed are still on their way here.
func (w *Waiter) catchUp(ctx context.Context) error {
	index, known := w.cluster.leaderIndex()
	if !known {
		return nil
	}
	return w.cluster.Raft.WaitApplied(ctx, index)
}

// checkCutOff fails if waiting is pointless because the user must act first. That is so if a newer cluster has replaced
// this one. If req waits for other nodes, it is also so if a recovery here has left them behind, or if they and this
// node run incompatible versions.
func (w *Waiter) checkCutOff(req api.WaitRequest) error {
	if backup := w.cluster.Superseded(); backup != "" {
		return api.NewError(reason.ClusterSuperseded(backup))
	}
	awaitsOthers := req.All || req.Peers
	if split := w.cluster.Standings.Split(); awaitsOthers && split.Is(reason.SplitRecoveredHere) {
		return api.NewError(split)
	}
	if upgrade := summary.UpgradeNeeded(w.cluster.connectivity()); upgrade != nil && awaitsOthers {
		return api.NewError(upgrade)
	}
	return nil
}

// waitMerged waits until the requested folder, or every folder if req names none, has finished being added. A folder is
// pending until its directory has been merged with the cluster's version. waitMerged fails if a merge has failed, or if
// a merge needs a quorum and req is a kind of wait that must work without one.
func (w *Waiter) waitMerged(ctx context.Context, req api.WaitRequest) error {
	name := req.Folder
	waitsForQuorum := !req.Peers && !req.Attempted
	for {
		all, err := w.folders.Pending()
		all = slices.DeleteFunc(all, func(p mappings.Pending) bool { return name != "" && p.Name != name })
		if err != nil {
			return err
		}
		if len(all) == 0 {
			return nil
		}
		for _, p := range all {
			if p.Error != "" {
				return api.NewError(manager.PendingReason(p))
			}
			if p.AwaitsQuorum && !waitsForQuorum {
				return waitFailed(p.Name, manager.PendingReason(p))
			}
		}
		if err := ctxutil.Sleep(ctx, peerPollInterval); errors.Is(err, context.DeadlineExceeded) {
			return waitTimedOut(all[0].Name, manager.PendingReason(all[0]))
		} else if err != nil {
			return err
		}
	}
}

// waitFolder waits for one folder on this node and on the given peers, and adds
// the outcome to res.
func (w *Waiter) waitFolder(
	ctx context.Context, req api.WaitRequest, f id.Folder, e *folder.Engine, nodes []id.Node, res *api.WaitResult,
) error {
	if err := w.catchUp(ctx); err != nil {
		return err
	}
	receipt := e.NewReceipt()
	defer receipt.Close()
	reached, err := e.Wait(ctx)
	if err != nil {
		return err
	}
	rev := reached.Revision
	if err := e.Stranded().Check(ctx); err != nil {
		return err
	}
	if err := w.waitOthers(ctx, req, f, rev, nodes, res); err != nil {
		return err
	}
	// Wait until this node's saves are stored in history. Do so only after the peers have the files, because storing
	// would slow down the transfer to them.
	if err := e.AwaitStored(ctx, receipt, rev, ""); err != nil {
		return err
	}
	info, err := e.Inspect().Info()
	if err != nil {
		return err
	}
	name := w.folders.Name(f)
	local := api.FolderStatus{AppliedRevision: uint64(rev), Only: info.Only, Skipped: info.Skipped}
	out := api.WaitFolder{Name: name, Revision: uint64(rev), Nodes: w.cluster.progress(f, local), Skipped: info.Skipped}
	out.Unsettled = qualifiedPaths(name, reached.Unsettled)
	connectivity := w.cluster.connectivity()
	out.Unreported = connectivity.Unreported
	out.Caveat = w.caveat(connectivity)
	if req.Copies > 0 {
		if out.Replication, err = w.waitCopies(ctx, f, rev, req.Copies); err != nil {
			return err
		}
	}
	res.Folders = append(res.Folders, out)
	res.Warnings = append(res.Warnings, qualifiedPaths(name, e.Inspect().NeverSynced())...)
	return nil
}

// caveat returns why there may be newer revisions than this node knows of, or nil.
func (w *Waiter) caveat(connectivity api.ClusterStatus) *reason.Reason {
	if upgrade := summary.UpgradeNeeded(connectivity); upgrade != nil {
		return upgrade
	}
	if connectivity.Split.Is(reason.HistoriesDiffer) {
		return connectivity.Split
	}
	if _, known := w.cluster.leaderIndex(); !known {
		return reason.HeadUnknown(summary.QuorumCause(connectivity))
	}
	return nil
}

// waitPeers waits until each pending node has applied rev or gone offline. It returns the names of those that went
// offline. With req.All, it also waits for a node that only keeps the folder's history to store rev.
func (w *Waiter) waitPeers(
	ctx context.Context, req api.WaitRequest, f id.Folder, rev id.Revision, pending []id.Node,
) (dropped []string, err error) {
	c := w.cluster
	// The leader has taken part in the commit. If it goes offline, no other machine may have the files, so a wait for
	// all gives it up only once the others have chosen a successor.
	var committer id.Node
	if leader := c.Raft.Leader(); req.All && slices.Contains(pending, leader) && c.connected(leader) {
		committer = leader
	}
	changed, stop := c.Peers.Watch()
	defer stop()
	var polled time.Time
	// Trust only heartbeats received during this call. An older one may not list
	// a folder that the peer has just added.
	responded := make(map[id.Node]bool)
	for {
		if time.Since(polled) >= peerPollInterval {
			for _, m := range c.Quorum.Poll(ctx, pending) {
				responded[m] = true
			}
			polled = time.Now()
		}
		if leader := c.Raft.Leader(); !leader.IsZero() && leader != committer {
			committer = id.Node{}
		}
		var behind []id.Node
		var behindNames []string
		for _, m := range pending {
			name := c.Members.Name(m)
			if !c.connected(m) && m != committer {
				dropped = append(dropped, name)
				continue
			}
			// A peer whose history has diverged from ours, as after a recovery, uses the same revision numbers for
			// other content. Its progress therefore says nothing about rev.
			sameHistory := responded[m] && !c.Standings.Differs(m)
			if h, ok := c.Peers.Last(m); ok && sameHistory {
				done, obstacle := peerProgress(name, h, f, rev)
				st, syncs := folderState(h, f)
				if req.All && !syncs {
					k, err := w.keeperOfSaves(f, m)
					if err != nil {
						return dropped, err
					}
					done, obstacle = keeperProgress(name, k, h.Paused, rev)
				}
				if obstacle != nil {
					return dropped, waitFailed(w.folders.Name(f), obstacle).WithPaths(peerNode(name, true, st).Paths)
				}
				if done {
					continue
				}
			}
			behind, behindNames = append(behind, m), append(behindNames, name)
		}
		if pending = behind; len(pending) == 0 {
			return dropped, nil
		}
		select {
		case <-ctx.Done():
			if err := context.Cause(ctx); !errors.Is(err, context.DeadlineExceeded) {
				return dropped, err
			}
			slices.Sort(behindNames)
			pending := reason.Sayingf("revision %d has not reached %s yet", rev, render.Nodes(behindNames)).
				WithActions(action.ShowStatus().On(behindNames...).If("for details"))
			return dropped, waitTimedOut(w.folders.Name(f), pending)
		case <-changed:
		case <-time.After(peerPollInterval):
		}
	}
}

// peerProgress interprets a peer's heartbeat. done is true if the peer has applied
// all of rev or does not sync the folder. obstacle is set if it cannot get there
// without action from the user.
func peerProgress(name string, h peers.Heartbeat, f id.Folder, rev id.Revision) (done bool, obstacle *reason.Reason) {
	st, syncs := folderState(h, f)
	n := peerNode(name, true, st)
	state := summary.StateAt(n, uint64(rev))
	revMayUnblock := st.Applied < rev && !st.Suspended()
	switch {
	case !syncs, state == api.SyncCurrent:
		return true, nil
	case st.Paused && !st.Halted:
		return false, reason.PeerPaused(name)
	case state == api.SyncBlocked && !revMayUnblock:
		return false, summary.Obstacles(n)[0]
	}
	return false, nil
}

// keeperOfSaves returns the keeper record of a member, without the missing versions that other machines have committed.
// The machine that has such a version may be offline, and a wait for all must succeed without it. A member that the
// leader is about to assign counts as active.
func (w *Waiter) keeperOfSaves(f id.Folder, member id.Node) (command.Keeper, error) {
	v := w.reporter.Machine.View()
	defer v.Close()
	copies, err := v.Keepers(f).Replication()
	if err != nil {
		return command.Keeper{}, err
	}
	k := copies.Keeper(member)
	isMember := func(chosen command.Keeper) bool { return chosen.ID == member }
	k.Active = k.Active || slices.ContainsFunc(keeper.Predict(copies), isMember)
	missing := k.Missing
	k.Missing = nil
	for _, span := range missing {
		for rev := span.First.Revision; rev <= span.Last.Revision; rev++ {
			commit, _, err := v.In(f).Commit(rev)
			if err != nil {
				return k, err
			}
			if commit.Proposer() == w.cluster.Members.Self() {
				k.Missing = append(k.Missing, span)
				break
			}
		}
	}
	return k, nil
}

// keeperProgress is like peerProgress for a peer that has no directory for the folder, such as a server that only
// stores its history. k is the peer's keeper record, or zero if it has none.
func keeperProgress(name string, k command.Keeper, isPaused bool, rev id.Revision) (done bool, obstacle *reason.Reason) {
	switch {
	case !k.Active, !k.Willing(), k.Complete() >= rev:
		return true, nil
	case k.NoRoom:
		return false, reason.KeepersFull([]string{name})
	case isPaused:
		return false, reason.PeerPaused(name)
	}
	return false, nil
}

// WaitError converts an error from waiting on a folder's engine into an API
// error that gives the cause and the affected paths.
func (w *Waiter) WaitError(f id.Folder, e *folder.Engine, err error) error {
	name := w.folders.Name(f)
	if errors.Is(err, folder.ErrPaused) {
		cause := w.folders.Pause(f).Reason(name)
		return waitFailed(name, cause).WithPaths([]api.BlockedPath{{Folder: name, Reason: "paused"}})
	}
	if held, ok := errors.AsType[*folder.HeldError](err); ok {
		return waitFailed(name, folder.HeldReason(held.Held)).WithPaths([]api.BlockedPath{{Folder: name, Reason: "held"}})
	}
	if blocked, ok := errors.AsType[*folder.BlockedError](err); ok {
		cause := reason.PathsBlocked(len(blocked.Paths))
		return waitFailed(name, cause).WithPaths(qualifiedPaths(name, blocked.Paths))
	}
	if stranded, ok := errors.AsType[*folder.StrandedError](err); ok {
		return waitFailed(name, stranded.Reason())
	}
	if unstored, ok := errors.AsType[*content.UnstoredError](err); ok {
		if errors.Is(err, context.DeadlineExceeded) {
			return waitTimedOut(name, unstored.Reason)
		}
		return waitFailed(name, unstored.Reason)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return w.timeoutError(name, f, e)
	}
	if errors.Is(err, context.Canceled) || isExplained(err) {
		return err
	}
	return waitFailed(name, haltCause(err))
}

// isExplained reports whether err is already a complete answer to a request,
// rather than the cause of a folder's halt.
func isExplained(err error) bool {
	if _, halted := errors.AsType[*folder.HaltError](err); halted {
		return false
	}
	if _, ok := errors.AsType[*api.Error](err); ok {
		return true
	}
	failure, ok := errors.AsType[*reason.Error](err)
	if !ok {
		return false
	}
	return failure.Reason.Code != "" || failure.HasAdviceOfCause
}

// adviseOnVoters adds a hint that says which machines to switch on, if the wait may have failed for lack of a quorum.
// That applies to a timeout, and to a failure to hand saves to peers. It returns other errors unchanged.
func (w *Waiter) adviseOnVoters(req api.WaitRequest, err error) error {
	failure, ok := errors.AsType[*api.Error](err)
	if !ok {
		return err
	}
	notHandedOver := req.Peers && failure.Cause.Is(reason.WaitFailed)
	if failure.Code != api.CodeTimeout && !notHandedOver {
		return err
	}
	c := w.cluster.connectivity()
	voters := summary.QuorumAdvice(c)
	if voters == nil {
		return err
	}
	return failure.WithHint("%s", render.WithVoters(failure.Hint, cmp.Or(summary.UpgradeNeeded(c), voters)))
}

// timeoutError reports what the folder was doing when the wait timed out.
func (w *Waiter) timeoutError(name string, f id.Folder, e *folder.Engine) error {
	c := w.cluster.snapshot()
	v := w.reporter.Machine.View()
	defer v.Close()
	timeout := api.Errorf(api.CodeTimeout, "timed out waiting for folder %q", name)
	st, err := w.reporter.folderStatus(v, f, e, c.HasQuorum)
	if err == nil && st.State != api.StateIdle {
		timeout = waitTimedOut(name, summary.Folder(st, c, time.Now())[0])
	}
	if paused := summary.PausedSources(st); paused != nil {
		return waitTimedOut(name, paused)
	}
	if t := st.Tentative; t != nil && t.Saves() > 0 {
		advice := action.TerminalAdvice("to wait only until the reachable machines have this machine's saves, run `lockstep wait --peers`")
		return waitTimedOut(name, summary.AwaitingHistory(t.Saves(), c)).WithHint("").WithActions(advice)
	}
	info, err := e.Inspect().Info()
	if err != nil || !c.HasQuorum {
		return timeout
	}
	if len(c.Reasons) > 0 {
		timeout = timeout.WithAdvice(c.Reasons...)
	}
	return timeout.WithPaths(qualifiedPaths(name, info.Waiting[:min(len(info.Waiting), maxPendingPaths)]))
}

func waitFailed(name string, cause *reason.Reason) *api.Error {
	return api.NewError(reason.WaitFailed(name, cause.InFolder(name)))
}

func waitTimedOut(name string, cause *reason.Reason) *api.Error {
	return api.NewError(reason.WaitTimedOut(name, cause.InFolder(name)))
}

// qualifiedPaths is like blockedPaths but labels each path with its folder.
func qualifiedPaths(folderName string, list []folder.Blocked) []api.BlockedPath {
	paths := blockedPaths(folderName, list)
	for i := range paths {
		paths[i].Folder = folderName
	}
	return paths
}
