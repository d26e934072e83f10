package status

import (
	"context"
	"errors"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/daemon/cluster/exchange"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// waitHandedOver waits until every online node that syncs folder f has this node's saves, and adds the outcome to res.
// It works with or without a quorum. It fails unless at least one node has received the saves.
func (w *Waiter) waitHandedOver(
	ctx context.Context, req api.WaitRequest, f id.Folder, e *folder.Engine, online []id.Node, res *api.WaitResult,
) error {
	w.cluster.Quorum.Poll(ctx, online) // An older heartbeat may lack a folder that a peer has just added.
	nodes := w.syncing(f, online)
	if len(nodes) == 0 {
		return waitFailed(w.folders.Name(f), reason.NoPeers())
	}
	for {
		// With a leader, saves reach the peers through the log. Without one, they are exchanged directly. Each way
		// needs its own kind of wait, so start again whenever the leader changes.
		leader := w.cluster.Raft.Leader()
		term, cancel := w.cluster.Raft.WhileLeader(ctx, leader)
		var err error
		if leader.IsZero() {
			err = w.waitExchanged(term, f, e, nodes, res)
		} else {
			err = w.waitFolder(term, req, f, e, nodes, res)
		}
		leaderChanged := term.Err() != nil && ctx.Err() == nil
		cancel()
		if err == nil {
			break
		}
		if !leaderChanged {
			return err
		}
	}
	out := &res.Folders[len(res.Folders)-1]
	var cause *reason.Reason
	out.Peers, cause = w.reached(f, nodes, res.Disconnected)
	if len(out.Peers) > 0 {
		return nil
	}
	failure := waitFailed(w.folders.Name(f), cause)
	if offline := summary.Offline(*out); offline != nil {
		advice := render.Message(offline) + "; switch on a machine that receives the folder"
		return failure.WithAdvice(reason.Saying(advice, action.Diagnose().If("to check the connections")))
	}
	return failure
}

// reached is called after a wait for nodes, and names the ones that now have this node's saves. It leaves out the nodes
// in dropped, which went offline, and those that skip incoming changes. If no node is left, cause says why.
func (w *Waiter) reached(f id.Folder, nodes []id.Node, dropped []string) (names []string, cause *reason.Reason) {
	cause = reason.NoPeers()
	for _, n := range w.syncing(f, nodes) {
		name := w.cluster.Members.Name(n)
		h, _ := w.cluster.Peers.Last(n)
		st, _ := folderState(h, f)
		switch skipped := st.Problems.Skipped; {
		case slices.Contains(dropped, name):
		case skipped > 0:
			// A send-only node reports the newest revision without having installed the saves.
			cause = reason.PeerSkipped([]string{name}, skipped)
		default:
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, cause
}

// syncing returns those of nodes whose latest heartbeat lists folder f.
func (w *Waiter) syncing(f id.Folder, nodes []id.Node) []id.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n id.Node) bool {
		h, _ := w.cluster.Peers.Last(n)
		_, syncs := folderState(h, f)
		return !syncs
	})
}

// waitExchanged is like waitFolder, for a node without a leader. Nothing can be committed then, so it waits until the
// given nodes have received this node's queued saves directly, and have written them to their folders.
func (w *Waiter) waitExchanged(ctx context.Context, f id.Folder, e *folder.Engine, nodes []id.Node, res *api.WaitResult) error {
	unsettled, err := e.CaptureSettled(ctx)
	if err != nil {
		return err
	}
	if err := e.Unsent(); err != nil {
		return err
	}
	if err := e.Stranded().Check(ctx); err != nil {
		return err
	}
	dropped, err := w.waitTaken(ctx, f, nodes)
	if err != nil {
		return err
	}
	if err := w.checkInstalled(ctx, f, nodes, dropped); err != nil {
		return err
	}
	info, err := e.Inspect().Info()
	if err != nil {
		return err
	}
	name := w.folders.Name(f)
	local := api.FolderStatus{AppliedRevision: uint64(info.OnDisk), Only: info.Only, Skipped: info.Skipped}
	connectivity := w.cluster.connectivity()
	res.Folders = append(res.Folders, api.WaitFolder{
		Name: name, Revision: uint64(info.OnDisk), Nodes: w.cluster.progress(f, local), Skipped: info.Skipped,
		Unsettled:  qualifiedPaths(name, unsettled),
		Unreported: connectivity.Unreported,
		Caveat:     reason.HeadUnknown(summary.QuorumCause(connectivity)),
	})
	res.Disconnected = append(res.Disconnected, dropped...)
	res.Warnings = append(res.Warnings, qualifiedPaths(name, e.Inspect().NeverSynced())...)
	return nil
}

// checkInstalled is called when the nodes have written to disk all the saves that they can. It fails if one of them
// still lacks some paths, and needs its user or a leader to get them. It skips the nodes named in dropped. A node that
// has gone offline since the wait is judged by its last heartbeat.
func (w *Waiter) checkInstalled(ctx context.Context, f id.Folder, nodes []id.Node, dropped []string) error {
	c := w.cluster
	wasDropped := func(n id.Node) bool { return slices.Contains(dropped, c.Members.Name(n)) }
	nodes = slices.DeleteFunc(w.syncing(f, nodes), wasDropped)
	// Get new heartbeats. The last ones may list problems that the nodes have resolved while installing.
	c.Quorum.Poll(ctx, nodes)
	for _, n := range nodes {
		name := c.Members.Name(n)
		h, _ := c.Peers.Last(n)
		st, _ := folderState(h, f)
		peer := peerNode(name, true, st)
		if obstacles := summary.Obstacles(peer); len(obstacles) > 0 {
			return waitFailed(w.folders.Name(f), obstacles[0]).WithPaths(peer.Paths)
		}
		if st.Saves.Waiting > 0 {
			return w.pathsWait(f, name, st.Saves)
		}
	}
	return nil
}

// pathsWait returns the error for a peer that cannot apply the saves to some paths until there is a leader, for example
// because both machines have edited them.
func (w *Waiter) pathsWait(f id.Folder, peer string, saves peers.SaveState) error {
	var paths []api.BlockedPath
	for _, x := range saves.WaitingSample {
		if x.Reason != "" {
			paths = append(paths, api.NewBlockedPath(x.Path, x.Reason))
		}
	}
	cause := reason.PathsWaitOnPeer(peer, saves.Waiting)
	when := render.Message(summary.QuorumReturn(w.cluster.snapshot()))
	return waitFailed(w.folders.Name(f), cause).WithPaths(paths).
		WithHint("nothing is lost: the other saves have arrived there, and these follow when %s", when)
}

// waitTaken waits until each pending node has either gone offline, or received and installed all saves that were in
// this node's queue at the start of the call. It returns the names of the nodes that went offline.
func (w *Waiter) waitTaken(ctx context.Context, f id.Folder, pending []id.Node) (dropped []string, err error) {
	c := w.cluster
	changed, stop := c.Peers.Watch()
	defer stop()
	end := w.exchange.QueueEnd(f)
	for {
		states := w.exchange.PeersAt(f, end)
		var behind []id.Node
		var behindNames []string
		for _, n := range w.syncing(f, pending) {
			name := c.Members.Name(n)
			if !c.connected(n) {
				dropped = append(dropped, name)
				continue
			}
			var state exchange.PeerState
			if i := slices.IndexFunc(states, func(s exchange.PeerState) bool { return s.Node == n }); i >= 0 {
				state = states[i]
			}
			h, _ := c.Peers.Last(n)
			st, _ := folderState(h, f)
			done, obstacle := exchangeProgress(name, st, state)
			if obstacle != nil {
				return nil, waitFailed(w.folders.Name(f), obstacle)
			}
			if !done {
				behind = append(behind, n)
				behindNames = append(behindNames, name)
			}
		}
		pending = behind
		if len(pending) == 0 {
			return dropped, nil
		}
		select {
		case <-ctx.Done():
			if err := context.Cause(ctx); !errors.Is(err, context.DeadlineExceeded) {
				return nil, err
			}
			slices.Sort(behindNames)
			pending := reason.Sayingf("this machine's saves have not all reached %s yet", render.Nodes(behindNames)).
				WithActions(action.ShowStatus().On(behindNames...).If("for details"))
			return nil, waitTimedOut(w.folders.Name(f), pending)
		case <-changed:
		}
	}
}

// exchangeProgress is like peerProgress, for saves that are exchanged directly because there is no leader. done is true
// if the peer has received and installed this node's saves. obstacle is set if waiting longer will not achieve that.
func exchangeProgress(name string, st peers.FolderState, state exchange.PeerState) (done bool, obstacle *reason.Reason) {
	var code reason.Code
	switch {
	case state.HasOurs && state.Installed:
		return true, nil
	case st.Halted:
		return false, summary.Obstacles(peerNode(name, true, st))[0]
	case st.Paused:
		code = reason.PeerPaused.Code()
	case state.Obstacle == peers.QueueFull:
		code = reason.PeerQueueFull.Code()
	case state.Obstacle == peers.NoRoom, st.NoSpace > 0:
		code = reason.PeerNoRoom.Code()
	case state.Obstacle == peers.Untakeable:
		code = reason.SavesNeedQuorum.Code()
	default:
		return false, nil
	}
	return false, &reason.Reason{Code: code, Nodes: []string{name}}
}
