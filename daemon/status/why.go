package status

import (
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// pathOnPeers returns the reasons why other nodes may lack the version of path that was committed in rev. If path is a
// directory, the reasons also cover the paths below it.
func pathOnPeers(path id.Path, rev uint64, nodes []api.FolderNode) (out []*reason.Reason) {
	path = id.Path(peers.DisplayText(string(path))) // the form in which peers report paths
	for _, n := range nodes {
		if n.Self || !n.Active() {
			continue
		}
		name, listed := []string{n.Name}, false
		for _, b := range n.Paths {
			if p := id.Path(b.Path); p.Within(path) || path.Within(p) {
				listed = true
				out = append(out, reason.PathOnPeer(b.Path, name, b.Reason))
			}
		}
		unlisted := n.Halted || n.Held > 0 || n.Blocked+n.NeverSynced+n.LocalOnly > len(n.Paths)
		switch state := summary.StateAt(n, rev); {
		case listed:
		case state == api.SyncUnknown:
			out = append(out, reason.NodesUnknown(name))
		case state == api.SyncBlocked && unlisted:
			out = append(out, reason.PathUnconfirmed(summary.Obstacles(n)[0]))
		case n.AppliedRevision < rev:
			out = append(out, reason.NodesBehind(name))
		}
	}
	return out
}

// skippingPeers names the send-only peers that have skipped incoming changes. Such peers do not report which paths they
// lack. If pathOnPeers included them, it would have to do so for every path, and a file manager would show every file
// as out of sync.
func skippingPeers(nodes []api.FolderNode) (out []*reason.Reason) {
	for _, n := range nodes {
		if !n.Self && n.Active() && n.Skipped > 0 {
			out = append(out, reason.PeerSkipped([]string{n.Name}, n.Skipped))
		}
	}
	return out
}
