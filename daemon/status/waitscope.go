package status

import (
	"context"
	"errors"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/mounts"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// This file decides which folders and which machines a wait covers.

// selectFolders returns the folders to wait for: the engines of those that this node syncs, and the IDs of those that
// have no directory here. It fails if req names a folder that it does not cover.
func (w *Waiter) selectFolders(req api.WaitRequest) (engines map[id.Folder]*folder.Engine, unsynced []id.Folder, err error) {
	engines = w.folders.Engines()
	unsynced, err = w.unsyncedFolders(req, engines)
	if err != nil || req.Folder == "" {
		return engines, unsynced, err
	}
	rec, err := w.folders.ByName(req.Folder)
	switch {
	case err != nil:
		return nil, nil, err
	case engines[rec.ID] != nil:
		return map[id.Folder]*folder.Engine{rec.ID: engines[rec.ID]}, nil, nil
	case slices.Contains(unsynced, rec.ID), mounts.HasFolder(w.reporter.Home, req.Folder):
		return nil, []id.Folder{rec.ID}, nil
	}
	return nil, nil, notLocalError(req.Folder)
}

// unsyncedFolders returns the folders that req covers although they are not in engines. Those to which this node has
// saved are always among them, even after they were removed, because the saves may still be queued.
func (w *Waiter) unsyncedFolders(req api.WaitRequest, engines map[id.Folder]*folder.Engine) ([]id.Folder, error) {
	unsynced, err := w.reporter.unsyncedSavedTo(engines)
	if err != nil {
		return nil, err
	}
	v := w.reporter.Machine.View()
	defer v.Close()
	all, err := v.Folders()
	if err != nil {
		return nil, err
	}
	for _, f := range all {
		if f.Removed || engines[f.ID] != nil || slices.Contains(unsynced, f.ID) {
			continue
		}
		copies, err := v.Keepers(f.ID).Replication()
		if err != nil {
			return nil, err
		}
		if coversUnsynced(req, f, copies, w.cluster.Members.Self()) {
			unsynced = append(unsynced, f.ID)
		}
	}
	return unsynced, nil
}

// coversUnsynced reports whether req covers a folder that the node self neither syncs nor has saved to. A wait for all
// machines or for copies vouches for the whole cluster, and so covers every folder.
func coversUnsynced(req api.WaitRequest, f meta.Folder, copies meta.Replication, self id.Node) bool {
	switch {
	case req.All, req.Copies > 0:
		return true
	case req.Peers: // There are no saves to hand over.
		return false
	}
	isRunHere := func(k command.Keeper) bool { return k.Active && k.Writer == self }
	return f.Person() != "" || slices.ContainsFunc(copies.Records(), isRunHere)
}

// connectedNodes returns the other members to which there is a connection.
func (w *Waiter) connectedNodes() []id.Node {
	return slices.DeleteFunc(slices.Clone(w.cluster.Members.Nodes()), func(n id.Node) bool { return !w.cluster.connected(n) })
}

// onlineNodes is like connectedNodes, but first tries to reach the members that appear to be offline.
func (w *Waiter) onlineNodes(ctx context.Context) []id.Node {
	return onlineAfterProbe(w.cluster.Members.Nodes(), w.cluster.connected, func(silent []id.Node) {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		w.cluster.Quorum.Poll(ctx, silent)
	})
}

// onlineAfterProbe returns the nodes that are online. It first probes those that
// appear offline, because this machine may have missed their heartbeats while it
// was asleep or overloaded.
func onlineAfterProbe(nodes []id.Node, online func(id.Node) bool, probe func(silent []id.Node)) []id.Node {
	probe(slices.DeleteFunc(slices.Clone(nodes), online))
	return slices.DeleteFunc(slices.Clone(nodes), func(n id.Node) bool { return !online(n) })
}

// waitAll serves a request with All. It waits again as long as a member has come online meanwhile, so that the result
// covers every member that is online at the end. A laptop that is still reconnecting knows of none at the start.
func (w *Waiter) waitAll(ctx context.Context, req api.WaitRequest) (api.WaitResult, error) {
	members := w.cluster.Members
	for online := w.connectedNodes(); ; {
		res, err := w.waitFolders(ctx, req, online)
		if err != nil {
			return res, err
		}
		covered := slices.DeleteFunc(online, func(n id.Node) bool { return slices.Contains(res.Disconnected, members.Name(n)) })
		isLeftOut := func(n id.Node) bool { return !slices.Contains(covered, n) }
		online = w.onlineNodes(ctx)
		if slices.ContainsFunc(online, isLeftOut) {
			continue
		}
		for _, n := range members.Nodes() {
			if isLeftOut(n) {
				res.LeftOut = append(res.LeftOut, members.Name(n))
			}
		}
		slices.Sort(res.LeftOut)
		return res, nil
	}
}

// waitOthers waits for revision rev of f on the given nodes, and adds to res those that went offline instead. With
// req.All, it also waits for the members that have connected since, such as those that have just committed rev.
func (w *Waiter) waitOthers(
	ctx context.Context, req api.WaitRequest, f id.Folder, rev id.Revision, nodes []id.Node, res *api.WaitResult,
) error {
	w.cluster.Peers.AwaitProgress(f)
	if req.All {
		newcomers := slices.DeleteFunc(w.connectedNodes(), func(n id.Node) bool { return slices.Contains(nodes, n) })
		nodes = slices.Concat(nodes, newcomers)
		if err := w.awaitServerOffers(ctx, f, nodes); err != nil {
			return err
		}
	}
	if len(nodes) == 0 {
		return nil
	}
	dropped, err := w.waitPeers(ctx, req, f, rev, nodes)
	res.Disconnected = append(res.Disconnected, dropped...)
	return err
}

// awaitServerOffers gives the servers among nodes time to offer to store f. A server does that a moment after a folder
// is created, and until then looks like a machine that has nothing to do with the folder.
func (w *Waiter) awaitServerOffers(ctx context.Context, f id.Folder, nodes []id.Node) error {
	v := w.reporter.Machine.View()
	copies, err := v.Keepers(f).Replication()
	if err := errors.Join(err, v.Close()); err != nil {
		return err
	}
	needsMachines := copies.Head > 0 && copies.SoleBackup.IsZero()
	mayOffer := func(n id.Node) bool { return copies.IsServer(n) && copies.Keeper(n).Offer == command.OfferNone }
	if needsMachines && slices.ContainsFunc(nodes, mayOffer) {
		w.awaitOffers(ctx, f)
	}
	return nil
}
