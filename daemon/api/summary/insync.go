package summary

import (
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// This file implements guarantee G9. StateAt decides for one node, and SyncVerdict
// combines the nodes. Every command that says "in sync" relies on these two functions.

// StateAt returns the node's state relative to rev. For an offline node, it is the last known state.
func StateAt(n api.FolderNode, rev uint64) api.SyncState {
	switch {
	case n.Unknown:
		return api.SyncUnknown
	case len(Obstacles(n)) > 0:
		return api.SyncBlocked
	case n.AppliedRevision < rev:
		return api.SyncBehind
	}
	return api.SyncCurrent
}

// Obstacles returns the conditions that keep the node out of sync until the user acts.
func Obstacles(n api.FolderNode) []*reason.Reason {
	var out reasonList
	if n.Halted {
		out.add(*reason.PeerHalted(n.Name, n.Error))
	}
	out.addOnNode(reason.PeerBlocked.Code(), n.Name, n.Blocked)
	out.addOnNode(reason.PeerHeld.Code(), n.Name, n.Held)
	out.addOnNode(reason.PeerLocalOnly.Code(), n.Name, n.LocalOnly)
	return out
}

// nodeProblems returns the conditions on another node that fail "status --check" on this one.
func nodeProblems(n api.FolderNode) (out reasonList) {
	if n.Self || !n.Active() {
		return nil
	}
	out = Obstacles(n)
	out.addOnNode(reason.PeerNeverSynced.Code(), n.Name, n.NeverSynced)
	return out
}

// LocalNode returns the entry of f.Nodes for this node, which has the given name.
func LocalNode(f api.FolderStatus, name string) api.FolderNode {
	neverSynced := neverSyncedPaths(f)
	return api.FolderNode{
		Name: name, Self: true, Online: true, AppliedRevision: f.AppliedRevision,
		Paused: f.State == api.StatePaused, Halted: f.State == api.StateHalted, Partial: f.Only != "",
		Blocked: len(f.Blocked) - neverSynced + unsentStranded(f), NeverSynced: neverSynced,
		Held: heldDeletions(f), LocalOnly: len(f.LocalOnly), Skipped: f.Skipped,
	}
}

// unsentStranded counts the files in freed or excluded places that keep the folder out of sync.
func unsentStranded(f api.FolderStatus) int {
	if f.Stranded == nil || !f.Stranded.Unsent {
		return 0
	}
	return f.Stranded.Files
}

func neverSyncedPaths(f api.FolderStatus) (n int) {
	for _, b := range f.Blocked {
		if b.Cause != nil && b.Cause.Code == reason.NeverSynced.Code() {
			n++
		}
	}
	return n
}

// SyncVerdict reports whether every active node holds the part of rev that it receives. The
// unreported members (see api.ClusterStatus) may sync the folder too, so they are part of the total.
func SyncVerdict(rev uint64, nodes []api.FolderNode, unreported []string) *reason.Reason {
	active := make(map[api.SyncState]bool)
	for _, n := range nodes {
		state := StateAt(n, rev)
		active[state] = active[state] || n.Active()
	}
	total := len(nodes) + len(unreported)
	code := reason.InSync.Code()
	switch {
	case active[api.SyncBlocked]:
		code = reason.OutOfSync.Code()
	case active[api.SyncBehind] || active[api.SyncUnknown]:
		code = reason.Propagating.Code()
	case slices.ContainsFunc(nodes, func(n api.FolderNode) bool { return n.Self && n.Skipped > 0 }):
		return reason.AllCommitted()
	case total == 1:
		return reason.InSyncAlone(rev)
	}
	return &reason.Reason{Code: code, Revision: rev, Count: CountReached(rev, nodes), Total: total}
}

// CountReached returns how many of the nodes hold rev. It leaves out a send-only peer that has skipped
// changes, because users read the count as the number of machines that have this node's saves.
func CountReached(rev uint64, nodes []api.FolderNode) (count int) {
	for _, n := range nodes {
		mayLackSaves := !n.Self && n.Skipped > 0
		if StateAt(n, rev) == api.SyncCurrent && !mayLackSaves {
			count++
		}
	}
	return count
}

// IsInSync reports whether verdict, which is the first reason of a folder's summary, says that the
// folder is in sync.
func IsInSync(verdict *reason.Reason) bool {
	return verdict.Is(reason.InSync, reason.InSyncAlone, reason.InSyncWithOwner, reason.AllCommitted)
}

// HeadUnknown returns why newer revisions than this node knows of may exist, or nil if it is up to
// date with a leader.
func HeadUnknown(c api.ClusterStatus) *reason.Reason {
	switch {
	case c.Superseded != "":
		return reason.ClusterSuperseded(c.Superseded)
	case c.Split.Is(reason.SplitRecoveredHere), c.Split.Is(reason.HistoriesDiffer):
		return c.Split
	case !c.HasQuorum || c.Removed:
		return reason.HeadUnknown(QuorumCause(c))
	case c.Stale:
		return awaitingLog
	}
	return UpgradeNeeded(c)
}

// Wait describes the outcome of a wait for all nodes.
func Wait(f api.WaitFolder) []*reason.Reason {
	cluster := api.ClusterStatus{Unreported: f.Unreported}
	verdict := SyncVerdict(f.Revision, f.Nodes, f.Unreported)
	out := append(reasonList{verdict}, peerProgress(f.Revision, f.Nodes, cluster, time.Time{})...)
	return append(out, peerProblems(f.Nodes)...)
}

// Offline names the offline members that sync the folder or may do so. It returns nil if there are none.
func Offline(f api.WaitFolder) *reason.Reason {
	names := offlineNames(f.Nodes, f.Unreported)
	if len(names) == 0 {
		return nil
	}
	return reason.NodesOffline(names)
}

func offlineNames(nodes []api.FolderNode, unreported []string) []string {
	names := slices.Clone(unreported)
	for _, n := range nodes {
		if !n.Self && !n.Online {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}

// peerProgress describes the other nodes that do not hold all of rev for a harmless reason.
func peerProgress(rev uint64, nodes []api.FolderNode, c api.ClusterStatus, now time.Time) (out reasonList) {
	var paused, behind, unknown, partial []string
	var details reasonList
	for _, n := range nodes {
		switch state := StateAt(n, rev); {
		case n.Self, !n.Online:
		case n.Paused:
			paused = append(paused, n.Name)
		case state == api.SyncUnknown:
			unknown = append(unknown, n.Name)
		case state == api.SyncBehind && lag(n, now) >= time.Minute:
			details.add(stalled(n, now))
		case state == api.SyncBehind:
			behind = append(behind, n.Name)
		case n.Skipped > 0:
			details.addOnNode(reason.PeerSkipped.Code(), n.Name, n.Skipped)
		case n.Partial:
			partial = append(partial, n.Name)
		}
	}
	out.addNodes(reason.PausedOnNodes.Code(), paused)
	out.addNodes(reason.NodesBehind.Code(), behind)
	out.addNodes(reason.NodesUnknown.Code(), unknown)
	offline := offlineNames(nodes, c.Unreported)
	if len(offline) == 1 {
		out.add(offlineNode(offline[0], api.MachineTitles(c.Nodes), lastSeen(c, offline[0]), now))
	} else {
		out.addNodes(reason.NodesOffline.Code(), offline)
	}
	out.addNodes(reason.NodesPartial.Code(), partial)
	return append(out, details...)
}

func peerProblems(nodes []api.FolderNode) (out reasonList) {
	for _, n := range nodes {
		out = append(out, nodeProblems(n)...)
	}
	return out
}
