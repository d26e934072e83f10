package summary

import (
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// SyncedWith names the machines whose files match this one's although there is no quorum: each has
// installed the other's saves, and nothing is unread, blocked, skipped or waiting on either.
func SyncedWith(f api.FolderStatus) (names []string) {
	t := f.Tentative
	if t == nil || isBusy(f) || leavesFilesOut(f) {
		return nil
	}
	for _, p := range t.Peers {
		if p.Waiting > 0 {
			continue
		}
		if n, ok := exchangedWith(f, p); ok && StateAt(n, f.HeadRevision) == api.SyncCurrent && n.Skipped == 0 {
			names = append(names, p.Name)
		}
	}
	return names
}

// isBusy reports whether this machine still has files to read or write. f.Tentative must be set.
func isBusy(f api.FolderStatus) bool {
	t := f.Tentative
	return t.Scanning || f.Rescanning || t.Unsaved > 0 || t.Installing || f.PendingFiles > len(f.Blocked)
}

// leavesFilesOut reports whether some files on this machine stay different, however long it exchanges saves.
func leavesFilesOut(f api.FolderStatus) bool {
	t := f.Tentative
	waiting := t.Full || t.WaitingPaths() > 0
	return waiting || f.Skipped > 0 || len(f.Transactions) > 0 || len(Obstacles(LocalNode(f, ""))) > 0
}

// exchangedWith returns the entry of f.Nodes for p. ok is true if neither machine has saves or
// revisions left to give to the other.
func exchangedWith(f api.FolderStatus, p api.TentativePeer) (n api.FolderNode, ok bool) {
	i := slices.IndexFunc(f.Nodes, func(n api.FolderNode) bool { return n.Name == p.Name })
	if i < 0 {
		return n, false
	}
	n = f.Nodes[i]
	return n, p.Exchanged && n.Active() && n.AppliedRevision <= f.HeadRevision
}

// tentativeActivity describes a folder for which f.Tentative is set.
func tentativeActivity(f api.FolderStatus, c api.ClusterStatus) (out reasonList) {
	t := f.Tentative
	switch {
	case t.Scanning:
		out.add(*reason.Scanning())
	case f.PendingFiles > len(f.Blocked):
		out = receiving(f, c)
		out.addCount(reason.Ingesting.Code(), f.Name, t.Unsaved)
	case t.Unsaved > 0:
		out.addCount(reason.Ingesting.Code(), f.Name, t.Unsaved)
	default:
		out = exchanges(f, c)
	}
	out = append(out, AwaitingHistory(t.Saves(), c))
	for _, p := range t.Peers {
		if p.Cause != nil {
			out = append(out, p.Cause.InFolder(f.Name))
		}
	}
	if t.Full {
		out.add(*reason.ExchangeFull())
	}
	out.sayCount(t.EditedOnBothSides,
		"path was changed on more than one machine, and each machine keeps its own version until then",
		"paths were changed on more than one machine, and each machine keeps its own versions until then")
	out.sayCount(t.GitDirectories, "Git directory is not updated until then", "Git directories are not updated until then")
	out.sayCount(t.ByFormerMachines,
		"path was changed by a machine that has been removed or replaced, and is not updated until then",
		"paths were changed by a machine that has been removed or replaced, and are not updated until then")
	for _, p := range t.Peers {
		if p.Waiting > t.WaitingPaths() { // Otherwise they are most likely the paths that wait here.
			out.addOnNode(reason.PathsWaitOnPeer.Code(), p.Name, p.Waiting)
		}
	}
	return out
}

// exchanges sorts the reachable machines by how far the exchange with them has got.
func exchanges(f api.FolderStatus, c api.ClusterStatus) (out reasonList) {
	synced := SyncedWith(f)
	var differing, exchanging []string
	for _, p := range f.Tentative.Peers {
		_, exchanged := exchangedWith(f, p)
		switch {
		case slices.Contains(synced, p.Name):
		case p.Cause != nil, f.Tentative.Full:
			differing = append(differing, p.Name)
		case exchanged && !isBusy(f) && differs(f, p):
			differing = append(differing, p.Name)
		default:
			exchanging = append(exchanging, p.Name)
		}
	}
	out.sayNodes("exchanging saves with", api.MachineTitles(c.Nodes).OfAll(exchanging))
	out.addNodes(reason.SomeFilesDiffer.Code(), differing)
	out.addNodes(reason.SyncedWith.Code(), synced)
	return out
}

// differs reports whether this machine or p leaves some files out.
func differs(f api.FolderStatus, p api.TentativePeer) bool {
	return leavesFilesOut(f) || p.Waiting > 0 || slices.ContainsFunc(f.Nodes, func(n api.FolderNode) bool {
		return n.Name == p.Name && n.Skipped+len(Obstacles(n)) > 0
	})
}

// AwaitingHistory says when a number of saves, which may be zero, will be added to history.
func AwaitingHistory(saves int, c api.ClusterStatus) *reason.Reason {
	if saves == 0 {
		return reason.NewSavesAwaitHistory(QuorumReturn(c))
	}
	return reason.SavesAwaitHistory(saves, QuorumReturn(c))
}

// QuorumReturn says what has to happen for a cluster to have a quorum again.
func QuorumReturn(c api.ClusterStatus) *reason.Reason {
	advice := QuorumAdvice(c)
	if advice == nil {
		return reason.Saying("the machines that are online have agreed to carry on")
	}
	names := api.MachineTitles(c.Nodes).OfAll(advice.Nodes)
	switch {
	case advice.Count == 1:
		return reason.Sayingf("%s is back", render.AllNodes(names, "or"))
	case advice.Count == len(advice.Nodes):
		return reason.Sayingf("%s are back", render.AllNodes(names, "and"))
	}
	return reason.Sayingf("%d of %s are back", advice.Count, render.AllNodes(names, "and"))
}
