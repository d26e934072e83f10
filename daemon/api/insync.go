package api

import (
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// This file implements guarantee G9. FolderNode.StateAt decides for one node, and SyncVerdict
// combines the nodes. Every command that says "in sync" relies on these two functions.

// SyncState relates a node's copy of a folder to a revision.
type SyncState string

// Sync states.
const (
	SyncCurrent SyncState = "in_sync" // the node holds the part of the revision that it receives
	SyncBehind  SyncState = "behind"
	SyncBlocked SyncState = "blocked" // the node needs action from the user
	SyncUnknown SyncState = "unknown" // the node is connected but has not reported its state
)

// StateAt returns the node's state relative to rev. For an offline node, it is the last known state.
func (n FolderNode) StateAt(rev uint64) SyncState {
	switch {
	case n.Unknown:
		return SyncUnknown
	case len(n.Obstacles()) > 0:
		return SyncBlocked
	case n.AppliedRevision < rev:
		return SyncBehind
	}
	return SyncCurrent
}

// Active reports whether the node is expected to keep up, because it is online and not paused.
func (n FolderNode) Active() bool { return n.Online && !n.Paused }

// Obstacles returns the conditions that keep the node out of sync until the user acts.
func (n FolderNode) Obstacles() []*reason.Reason {
	var out reasonList
	if n.Halted {
		out.add(reason.Reason{Code: reason.PeerHalted, Nodes: []string{n.Name}, Detail: n.Error})
	}
	out.addOnNode(reason.PeerBlocked, n.Name, n.Blocked)
	out.addOnNode(reason.PeerHeld, n.Name, n.Held)
	out.addOnNode(reason.PeerLocalOnly, n.Name, n.LocalOnly)
	return out
}

// problems returns the conditions on another node that fail "status --check" on this one.
func (n FolderNode) problems() (out reasonList) {
	if n.Self || !n.Active() {
		return nil
	}
	out = n.Obstacles()
	out.addOnNode(reason.PeerNeverSynced, n.Name, n.NeverSynced)
	return out
}

// LocalNode returns the entry of f.Nodes for this node, which has the given name.
func (f FolderStatus) LocalNode(name string) FolderNode {
	neverSynced := f.neverSynced()
	return FolderNode{
		Name: name, Self: true, Online: true, AppliedRevision: f.AppliedRevision,
		Paused: f.State == StatePaused, Halted: f.State == StateHalted, Partial: f.Only != "",
		Blocked: len(f.Blocked) - neverSynced, NeverSynced: neverSynced,
		Held: f.heldDeletions(), LocalOnly: len(f.LocalOnly), Skipped: f.Skipped,
	}
}

func (f FolderStatus) neverSynced() (n int) {
	for _, b := range f.Blocked {
		if b.Cause != nil && b.Cause.Code == reason.NeverSynced {
			n++
		}
	}
	return n
}

// SyncVerdict reports whether every active node holds the part of rev that it receives.
func SyncVerdict(rev uint64, nodes []FolderNode) *reason.Reason {
	current := 0
	active := make(map[SyncState]bool)
	for _, n := range nodes {
		state := n.StateAt(rev)
		if state == SyncCurrent {
			current++
		}
		active[state] = active[state] || n.Active()
	}
	code := reason.InSync
	switch {
	case active[SyncBlocked]:
		code = reason.OutOfSync
	case active[SyncBehind] || active[SyncUnknown]:
		code = reason.Propagating
	case slices.ContainsFunc(nodes, func(n FolderNode) bool { return n.Self && n.Skipped > 0 }):
		return reason.New(reason.AllCommitted)
	case len(nodes) == 1:
		return &reason.Reason{Code: reason.InSyncAlone, Revision: rev}
	}
	return &reason.Reason{Code: code, Revision: rev, Count: current, Total: len(nodes)}
}

// IsInSync reports whether verdict, which is the first reason of a folder's summary, says that the
// folder is in sync.
func IsInSync(verdict *reason.Reason) bool {
	return verdict.Is(reason.InSync) || verdict.Is(reason.InSyncAlone) || verdict.Is(reason.AllCommitted)
}

// HeadUnknown returns why newer revisions than this node knows of may exist, or nil if it is up to
// date with a leader.
func (c ClusterStatus) HeadUnknown() *reason.Reason {
	switch {
	case c.Superseded != "":
		return Superseded(c.Superseded)
	case !c.HasQuorum || c.Removed:
		return &reason.Reason{Code: reason.HeadUnknown, Cause: QuorumCause(c)}
	case c.Stale:
		return reason.New(reason.AwaitingLog)
	}
	return c.UpgradeNeeded()
}

// Summary describes the outcome of a wait for all nodes.
func (f WaitFolder) Summary() []*reason.Reason {
	out := append(reasonList{SyncVerdict(f.Revision, f.Nodes)}, peerProgress(f.Revision, f.Nodes, ClusterStatus{}, time.Time{})...)
	return append(out, peerProblems(f.Nodes)...)
}

// peerProgress describes the other nodes that do not hold all of rev for a harmless reason.
func peerProgress(rev uint64, nodes []FolderNode, c ClusterStatus, now time.Time) (out reasonList) {
	var paused, behind, unknown, partial []string
	var details reasonList
	offline := slices.Clone(c.Unreported)
	for _, n := range nodes {
		switch state := n.StateAt(rev); {
		case n.Self:
		case !n.Online:
			offline = append(offline, n.Name)
		case n.Paused:
			paused = append(paused, n.Name)
		case state == SyncUnknown:
			unknown = append(unknown, n.Name)
		case state == SyncBehind && n.lag(now) >= time.Minute:
			details.add(n.stalled(now))
		case state == SyncBehind:
			behind = append(behind, n.Name)
		case n.Skipped > 0:
			details.addOnNode(reason.PeerSkipped, n.Name, n.Skipped)
		case n.Partial:
			partial = append(partial, n.Name)
		}
	}
	out.addNodes(reason.PausedOnNodes, paused)
	out.addNodes(reason.NodesBehind, behind)
	out.addNodes(reason.NodesUnknown, unknown)
	if slices.Sort(offline); len(offline) == 1 {
		out.add(offlineNode(offline[0], c.lastSeen(offline[0]), now))
	} else {
		out.addNodes(reason.NodesOffline, offline)
	}
	out.addNodes(reason.NodesPartial, partial)
	return append(out, details...)
}

func peerProblems(nodes []FolderNode) (out reasonList) {
	for _, n := range nodes {
		out = append(out, n.problems()...)
	}
	return out
}

// completeNodes fills in the derived fields of nodes.
func completeNodes(nodes []FolderNode, rev uint64) {
	for i := range nodes {
		nodes[i].State = nodes[i].StateAt(rev)
	}
}
