package status

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/control/reason"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/version"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// ClusterReporter describes the cluster as this node sees it. All fields are required.
type ClusterReporter struct {
	ID      id.Cluster
	Raft    *raftnode.Node
	Members *cluster.Members
	Peers   *peers.Peers
	Quorum  *cluster.Quorum
	// Interruptions is informed of each observed loss or return of the leader.
	Interruptions *Interruptions
	// Notice describes recent changes to the cluster. See Notices.Cluster.
	Notice func() []*reason.Reason
}

// Nodes implements control.Service.
func (c *ClusterReporter) Nodes(context.Context) ([]control.ClusterMember, error) {
	return c.snapshot().Nodes, nil
}

func (c *ClusterReporter) snapshot() control.ClusterStatus {
	raft := c.Raft.Status()
	st := control.ClusterStatus{
		ID: c.ID.String(), Leader: c.Members.Name(raft.Leader), Term: raft.Term,
		HasQuorum: raft.HasQuorum, Removed: c.Quorum.Removed(),
	}
	isVoter := make(map[id.Node]bool)
	for _, s := range raft.Servers {
		isVoter[s.Node] = s.Voter
	}
	var voters []control.ClusterMember
	leaderOnline := false
	for _, rec := range c.Members.Records() {
		m := c.member(rec)
		if isVoter[rec.ID] {
			m.Role = "voter"
			voters = append(voters, m)
		}
		leaderOnline = leaderOnline || m.Name == st.Leader && m.Online
		st.Nodes = append(st.Nodes, m)
	}
	slices.SortFunc(st.Nodes, func(a, b control.ClusterMember) int { return strings.Compare(a.Name, b.Name) })
	c.Interruptions.observeCluster(leaderOnline, voters)

	switch missing := c.Quorum.MissingVoters(); {
	case st.Removed:
		st.Reasons = []*reason.Reason{{Code: reason.NodeRemoved}}
	case len(missing) > 0:
		st.Reasons = []*reason.Reason{{Code: reason.VotersUnreachable, Nodes: missing}}
	default:
		st.Reasons = c.Notice()
	}
	return st
}

func (c *ClusterReporter) member(rec meta.NodeRecord) control.ClusterMember {
	m := control.ClusterMember{ID: rec.ID.String(), Name: rec.Name, Role: "learner", Vote: rec.Role.Vote(), Address: rec.Address}
	if rec.ID == c.Members.Self() {
		m.Online, m.Version = true, version.Version
		return m
	}
	m.Online, m.LastSeen = c.Peers.Online(rec.ID), optionalTime(c.Peers.LastSeen(rec.ID))
	if h, ok := c.Peers.Last(rec.ID); ok {
		m.Version = h.Version
	}
	return m
}

// progress returns the state of a folder on each member that syncs it. applied
// and paused give its state on this node.
func (c *ClusterReporter) progress(f id.Folder, applied id.Revision, paused bool) []control.FolderNode {
	nodes := []control.FolderNode{{Name: c.Members.Name(c.Members.Self()), AppliedRevision: uint64(applied), Online: true, Paused: paused}}
	for _, m := range c.Members.Nodes() {
		h, known := c.Peers.Last(m)
		if st, ok := folderState(h, f); known && ok {
			nodes = append(nodes, control.FolderNode{
				Name: c.Members.Name(m), AppliedRevision: uint64(st.Applied), Online: c.Peers.Online(m), Paused: st.Paused,
			})
		}
	}
	slices.SortFunc(nodes, func(a, b control.FolderNode) int { return strings.Compare(a.Name, b.Name) })
	return nodes
}

// sources names the members that recently sent data for a folder.
func (c *ClusterReporter) sources(f id.Folder) (names []string) {
	const window = 5 * time.Second
	for _, m := range c.Peers.Sources(f, window) {
		names = append(names, c.Members.Name(m))
	}
	slices.Sort(names)
	return names
}

// holders lists the peers that may have the content of a revision: those that
// reported applying it, and those that have not sent a heartbeat yet.
func (c *ClusterReporter) holders(f id.Folder, rev id.Revision) (out []control.WhyHolder) {
	for _, m := range c.Members.Nodes() {
		if h, known := c.Peers.Last(m); known {
			if st, ok := folderState(h, f); !ok || st.Applied < rev {
				continue
			}
		}
		out = append(out, control.WhyHolder{Name: c.Members.Name(m), Online: c.Peers.Online(m), LastSeen: optionalTime(c.Peers.LastSeen(m))})
	}
	slices.SortFunc(out, func(a, b control.WhyHolder) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// folderState finds a folder in a heartbeat. ok is false if the peer does not sync it.
func folderState(h peers.Heartbeat, f id.Folder) (_ peers.FolderState, ok bool) {
	for _, st := range h.Folders {
		if st.Folder == f {
			return st, true
		}
	}
	return peers.FolderState{}, false
}

func optionalTime(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}
