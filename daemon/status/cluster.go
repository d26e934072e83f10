package status

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/upgrade"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// ClusterReporter describes the cluster as this node sees it. All fields are required.
type ClusterReporter struct {
	ID        id.Cluster
	Raft      *raftnode.Node
	Members   *cluster.Members
	Peers     *peers.Presence
	Objects   *peers.Objects
	Quorum    *cluster.Quorum
	Transport *transport.Transport
	Addresses *addrbook.Book
	Keepers   Keepers
	Standings *cluster.Standings
	Absence   *cluster.Absence
	Upgrades  *upgrade.Service
	// Interruptions is informed of each observed loss or return of the leader.
	Interruptions *Interruptions
	// Notice describes recent changes to the cluster. See Notices.Cluster.
	Notice func() []*reason.Reason
	// Superseded names the backup from which a newer cluster was recovered without this node, or returns "".
	Superseded func() string
	// IsFullBackup reports whether a keeper is a backup that has run out of room. The keeper's replicated record does
	// not contain that fact.
	IsFullBackup func(command.Keeper) bool
}

// Nodes handles api.OpNodes.
func (c *ClusterReporter) Nodes(ctx context.Context, _ api.NodesRequest) ([]api.ClusterMember, error) {
	c.confirm(ctx)
	inviters, err := c.Members.Inviters()
	if err != nil {
		return nil, err
	}
	nodes := c.snapshot().Nodes
	for i, m := range nodes {
		nodes[i].InvitedBy = inviters[m.ID]
	}
	return nodes, nil
}

// confirm checks that the members which seem to be online still are. An idle node checks its connections only rarely,
// so a report could otherwise show a machine as online long after it has gone.
func (c *ClusterReporter) confirm(ctx context.Context) { c.Peers.Confirm(ctx, c.Members.Nodes()...) }

// freshness reports how up to date this node's view of the cluster is. A background request is answered from what the
// node already knows, so that polling causes no network traffic. Any other request, and any linearizable one, contacts
// the members first.
func (c *ClusterReporter) freshness(ctx context.Context, req api.StatusRequest) (api.Freshness, error) {
	if req.Background && !req.Linearizable {
		return c.Quorum.KnownFreshness(), nil
	}
	c.confirm(ctx)
	return c.Quorum.Freshness(ctx, req.Linearizable)
}

// connectivity returns the members, their connections and the quorum.
func (c *ClusterReporter) connectivity() api.ClusterStatus {
	raft := c.Raft.Status()
	if c.Members.SelfRemoved() {
		// Raft itself would go on reporting the old leader until a timeout.
		raft.Leader = id.Node{}
		raft.HasQuorum = false
	}
	st := api.ClusterStatus{
		ID: c.ID.String(), Leader: c.Members.Name(raft.Leader), Term: raft.Term,
		HasQuorum: raft.HasQuorum, Removed: c.Quorum.Removed(), Superseded: c.Superseded(),
		Titles: c.Members.Titles(),
	}
	if st.Removed {
		st.RemovedBy = c.Standings.RemovedBy()
	} else {
		st.Split = c.Standings.Split()
		st.Following = c.Quorum.Following()
	}
	isVoter := make(map[id.Node]bool)
	for _, s := range raft.Servers {
		isVoter[s.Node] = s.Voter
	}
	for _, rec := range c.Members.Records() {
		m := c.member(rec)
		if isVoter[rec.ID] {
			m.Role = "voter"
		}
		if !m.Online && m.LastSeen == nil && !c.connected(rec.ID) {
			st.Unreported = append(st.Unreported, m.Name)
		}
		st.Nodes = append(st.Nodes, m)
	}
	slices.SortFunc(st.Nodes, func(a, b api.ClusterMember) int { return strings.Compare(a.Name, b.Name) })
	slices.Sort(st.Unreported)
	index, known := c.leaderIndex()
	caughtUp := known && c.Raft.AppliedIndex() >= index && !c.anyPeerAhead()
	st.Stale = st.HasQuorum && !caughtUp
	return st
}

// anyPeerAhead reports whether an online member has applied more of the log than this node.
func (c *ClusterReporter) anyPeerAhead() bool {
	return slices.ContainsFunc(c.Members.Nodes(), func(m id.Node) bool {
		return c.Peers.Online(m) && c.Quorum.AppliedIndex(m) > c.Raft.AppliedIndex()
	})
}

// leaderIndex returns the log index that the leader last reported applying. known is false if no
// leader is online.
func (c *ClusterReporter) leaderIndex() (index uint64, known bool) {
	leader := c.Raft.Leader()
	if leader == c.Members.Self() {
		return c.Raft.AppliedIndex(), true
	}
	if !c.Peers.Online(leader) {
		return 0, false
	}
	return c.Quorum.AppliedIndex(leader), true
}

// connected reports whether there is a connection to m, even if m has not reported its state.
func (c *ClusterReporter) connected(m id.Node) bool {
	return c.Transport.Link(m).Route != transport.Unreachable
}

// snapshot returns the result of connectivity, with the cluster's level, the progress of an upgrade and the notices for
// the user added. It also tells c.Interruptions which voters are online.
func (c *ClusterReporter) snapshot() api.ClusterStatus {
	st := c.connectivity()
	st.Level = int(c.Transport.Levels.Present())
	if summary.UpgradeNeeded(st) == nil {
		// An upgrade that is required is reported as a problem instead, and not as progress.
		st.Upgrade = c.Upgrades.Progress()
	}
	voters := slices.DeleteFunc(slices.Clone(st.Nodes), func(m api.ClusterMember) bool { return m.Role != "voter" })
	leaderOnline := slices.ContainsFunc(st.Nodes, func(m api.ClusterMember) bool { return m.Name == st.Leader && m.Online })
	c.Interruptions.observeCluster(leaderOnline, voters)

	switch missing := c.Quorum.MissingVoters(); {
	case st.Superseded != "":
		st.Reasons = []*reason.Reason{reason.ClusterSuperseded(st.Superseded)}
	case st.Removed:
		st.Reasons = []*reason.Reason{summary.Removal(st)}
	case st.Split != nil:
		st.Reasons = []*reason.Reason{st.Split}
	case st.Following != nil:
		st.Reasons = []*reason.Reason{st.Following}
	case len(missing) > 0:
		st.Reasons = []*reason.Reason{reason.VotersUnreachable(missing)}
		if needed := summary.UpgradeNeeded(st); needed != nil {
			st.Reasons = append(st.Reasons, needed)
		} else if offer := c.Absence.Offer(); offer != nil {
			st.Reasons = append(st.Reasons, offer)
		} else if advice := summary.QuorumAdvice(st); advice != nil {
			st.Reasons = append(st.Reasons, advice)
		}
		for _, r := range c.Notice() {
			if r.Is(reason.FolderAwaitsQuorum) || r.Is(reason.FolderPendingFailed) {
				st.Reasons = append(st.Reasons, r)
			}
		}
	default:
		st.Reasons = append(c.Notice(), c.copyNotices()...)
		if arrived := c.Raft.Arriving(); st.Stale && arrived >= longCatchUp {
			st.Reasons = append(st.Reasons, reason.ReceivingLog(arrived))
		}
	}
	return st
}

// longCatchUp is how many bytes of metadata a node that is behind must have received before the status says that it is
// catching up. A smaller amount arrives too quickly to be worth a notice.
const longCatchUp = 64 << 10

func (c *ClusterReporter) member(rec command.NodeRecord) api.ClusterMember {
	m := api.ClusterMember{ID: rec.ID.String(), Name: rec.Name, Role: "learner", Vote: rec.Role.Vote()}
	m.Address = c.Addresses.Best(rec.ID)
	m.Addresses = c.Addresses.Lookup(rec.ID)
	m.Title = spelling.MachineTitle(rec.Name, rec.Title)
	m.Server = rec.Server
	program := c.Upgrades.Program(rec.ID)
	m.Version = program.Version
	m.MaxLevel = int(program.MaxLevel)
	if rec.ID == c.Members.Self() {
		m.Online = true
		return m
	}
	m.Online = c.Peers.Online(rec.ID)
	m.LastSeen = optionalTime(c.Peers.LastSeen(rec.ID))
	link := c.Transport.Link(rec.ID)
	conn := api.Connection{Route: api.Route(link.Route.String()), RTTS: link.RTT.Seconds(), Cause: connectionCause(link.Err)}
	switch {
	case c.Members.SelfRemoved():
		// A removed node no longer dials, so there is no connection error to show.
		conn.Cause = reason.NotRecognized()
	case link.Route == transport.Direct && link.Outbound:
		m.Address = link.Address
	case link.Route == transport.Relayed:
		conn.Via = cmp.Or(link.Relay, c.Members.Name(link.Via))
	case link.Route == transport.Unreachable && conn.Cause == nil:
		conn.Cause = reason.Connecting()
	}
	conn.Error = render.Message(conn.Cause)
	m.Connection = &conn
	return m
}

// progress returns the state of a folder on this node and on each member that syncs it. It
// includes connected members that have not said which folders they sync.
func (c *ClusterReporter) progress(f id.Folder, local api.FolderStatus) []api.FolderNode {
	nodes := []api.FolderNode{summary.LocalNode(local, c.Members.Name(c.Members.Self()))}
	for _, m := range c.Members.Nodes() {
		name := c.Members.Name(m)
		online := c.Peers.Online(m)
		h, _ := c.Peers.Last(m)
		st, syncs := folderState(h, f)
		if !online && c.connected(m) {
			nodes = append(nodes, api.FolderNode{Name: name, Online: true, Unknown: true})
		} else if syncs {
			nodes = append(nodes, peerNode(name, online, st))
		}
	}
	slices.SortFunc(nodes, func(a, b api.FolderNode) int { return strings.Compare(a.Name, b.Name) })
	return nodes
}

// peerNode converts the state of a folder from a peer's heartbeat.
func peerNode(name string, online bool, st peers.FolderState) api.FolderNode {
	p := st.Problems
	n := api.FolderNode{
		Name: name, Online: online, AppliedRevision: uint64(st.Applied),
		Paused: st.Paused, Partial: st.Subset, Halted: st.Halted, Error: p.Error,
		Blocked: p.Blocked, NeverSynced: p.NeverSynced, LocalOnly: p.LocalOnly, Held: p.Held, Skipped: p.Skipped,
	}
	if len(summary.Obstacles(n)) == 0 {
		// The peer names no lasting problem. Any paths that it counts as blocked met a local change, and will be
		// retried.
		n.Blocked = max(st.Blocked, 0)
	}
	for _, x := range p.Sample {
		if x.Reason != "" {
			n.Paths = append(n.Paths, api.NewBlockedPath(x.Path, x.Reason))
		}
	}
	return n
}

// sources names the members that recently sent data for a folder.
func (c *ClusterReporter) sources(f id.Folder) (names []string) {
	const window = 5 * time.Second
	for _, m := range c.Objects.Sources(f, window) {
		names = append(names, c.Members.Name(m))
	}
	slices.Sort(names)
	return names
}

// holders lists the peers that may have the content of revision rev: the revision's author, the peers that have
// reported applying it, and the peers about which nothing is known because they have sent no heartbeat yet.
func (c *ClusterReporter) holders(f id.Folder, rev id.Revision, author id.Node) (out []api.WhyHolder) {
	for _, m := range c.Members.Nodes() {
		if h, known := c.Peers.Last(m); known {
			st, syncs := folderState(h, f)
			hasRevision := st.Applied >= rev || m == author
			if !syncs || !hasRevision {
				continue
			}
		}
		out = append(out, api.WhyHolder{Name: c.Members.Name(m), Online: c.Peers.Online(m), LastSeen: optionalTime(c.Peers.LastSeen(m))})
	}
	slices.SortFunc(out, func(a, b api.WhyHolder) int { return strings.Compare(a.Name, b.Name) })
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
