package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// Members is this node's view of the cluster membership. It follows the state machine and is
// cached in the local store, so peers can connect before the log is replayed. It is safe for
// concurrent use, but the callbacks must be set before the first Refresh.
type Members struct {
	self    id.Node
	machine *meta.StateMachine
	local   *local.DB

	Disconnect func(id.Node) // closes the connections to a removed member
	OnChange   func()        // called after the membership changes

	mu     sync.RWMutex // guards the fields below
	nodes  map[id.Node]command.NodeRecord
	names  map[id.Node]string // see meta.View.NodeNames
	titles spelling.Titles    // replaced, but never modified
	// index is the log index that nodes reflects, or 0 for the inviter's list. After a crash
	// the state machine may be behind it, and is ignored until it catches up.
	index uint64
	// recoveries counts the cluster's recoveries up to index.
	recoveries uint64
	// introduced holds the provisional members, none of which is in nodes. See Introduce.
	introduced map[id.Node]introduction
}

// claim records that a node said that another was a member at a log index.
type claim struct {
	by    id.Node
	index uint64
}

// introduction is the reason for trusting a provisional member: a claim about it, then one about the
// node that made that claim, and so on up to a claim by a member. It is never empty.
type introduction []claim

// sponsor returns the member on whose word the introduction was accepted.
func (in introduction) sponsor() id.Node { return in[len(in)-1].by }

// forgottenIndex is the index of a claim from a history that this node has forgotten. Its log never overtakes that.
const forgottenIndex = math.MaxUint64

// maxIntroduced limits the provisional members per introducing member.
const maxIntroduced = 64

// SavedMembers is the format of the membership cached in the local store.
type SavedMembers struct {
	Index      uint64               `json:"index"`
	Recoveries uint64               `json:"recoveries,omitempty"`
	Nodes      []command.NodeRecord `json:"nodes"`
}

// NewMembers returns the membership cached in l, or initial if there is none.
func NewMembers(self id.Node, m *meta.StateMachine, l *local.DB, initial []command.NodeRecord) (*Members, error) {
	ms := &Members{
		self: self, machine: m, local: l,
		Disconnect: func(id.Node) {},
		OnChange:   func() {},
		nodes:      make(map[id.Node]command.NodeRecord),
		introduced: make(map[id.Node]introduction),
	}
	data, err := l.Members()
	if err != nil {
		return nil, fmt.Errorf("load membership: %w", err)
	}
	k := SavedMembers{Nodes: initial}
	if err := local.DecodeNote(data, &k); err != nil {
		return nil, fmt.Errorf("load membership: %w", err)
	}
	ms.index = k.Index
	ms.recoveries = k.Recoveries
	for _, n := range k.Nodes {
		ms.nodes[n.ID] = n
	}
	return ms, nil
}

// Trusted implements transport.Members. A node that has applied its own removal trusts nobody, so
// whoever removed it can no longer change or read its files.
type Trusted struct{ Members *Members }

// IsMember reports whether n may connect.
func (t Trusted) IsMember(n id.Node) bool { return !t.Members.SelfRemoved() && t.Members.IsMember(n) }

// Nodes returns the nodes to connect to.
func (t Trusted) Nodes() []id.Node {
	if t.Members.SelfRemoved() {
		return nil
	}
	return t.Members.Nodes()
}

// IsMember reports whether n is a member, which includes provisional members.
func (m *Members) IsMember(n id.Node) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.isConfirmed(n) || m.introduced[n] != nil
}

// isConfirmed reports whether n is a member, and not just provisionally. The caller must hold m.mu.
func (m *Members) isConfirmed(n id.Node) bool {
	_, ok := m.nodes[n]
	return ok
}

// hasProvisional reports whether there are provisional members.
func (m *Members) hasProvisional() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return len(m.introduced) > 0
}

// SelfRemoved reports whether this node has applied its own removal. See also Quorum.Removed.
func (m *Members) SelfRemoved() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	_, ok := m.nodes[m.self]
	return !ok
}

// Nodes returns the members other than this node, including provisional ones, in no particular order.
func (m *Members) Nodes() []id.Node {
	m.mu.RLock()
	defer m.mu.RUnlock()
	out := slices.AppendSeq(make([]id.Node, 0, len(m.nodes)), maps.Keys(m.introduced))
	for n := range m.nodes {
		if n != m.self {
			out = append(out, n)
		}
	}
	return out
}

// Name returns a member's name, the short ID of an unknown node, or "" for the zero ID. A member
// that has rejoined is also known by its former IDs.
func (m *Members) Name(n id.Node) string {
	if n.IsZero() {
		return ""
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	if r, ok := m.nodes[n]; ok {
		return r.Name
	}
	return cmp.Or(m.names[n], n.Short())
}

// Title is like Name, but returns the name as it was written.
func (m *Members) Title(n id.Node) string { return m.Titles().Of(m.Name(n)) }

// Titles returns the titles of present and former members. The caller must not modify them.
func (m *Members) Titles() spelling.Titles {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.titles
}

// machineTitles returns those titles in v that are safe to show, or nil if there are none.
func machineTitles(v *meta.View) (spelling.Titles, error) {
	titles, err := v.Members().Titles()
	for name, written := range titles {
		titles[name] = spelling.MachineTitle(name, written)
	}
	return spelling.Titles(titles).Only(slices.Collect(maps.Keys(titles))...), err
}

// NameInHistory is like Name, but also knows the names of removed members.
func (m *Members) NameInHistory(n id.Node) string {
	if name := m.Name(n); name != n.Short() {
		return name
	}
	v := m.machine.View()
	defer v.Close()
	removal, _, _ := v.Members().Removal(n) // failures of the store are reported elsewhere
	return cmp.Or(removal.Name, n.Short())
}

// Records returns all members, including this node, in no particular order.
func (m *Members) Records() []command.NodeRecord {
	m.mu.RLock()
	defer m.mu.RUnlock()
	out := make([]command.NodeRecord, 0, len(m.nodes))
	for _, r := range m.nodes {
		out = append(out, r)
	}
	return out
}

// Refresh reloads the membership from the state machine and disconnects removed members.
func (m *Members) Refresh() error {
	v := m.machine.View()
	defer v.Close()
	index, err := v.AppliedIndex()
	if err != nil {
		return err
	}
	records, err := v.Members().All()
	if err != nil {
		return err
	}
	if len(records) == 0 {
		return nil
	}
	info, err := v.Cluster()
	if err != nil {
		return err
	}
	names, err := v.NodeNames()
	if err != nil {
		return err
	}
	titles, err := machineTitles(v)
	if err != nil {
		return err
	}
	removal, wasRemoved, err := v.Members().Removal(m.self)
	if err != nil {
		return err
	}
	if wasRemoved {
		names[m.self] = removal.Name
	}
	next := make(map[id.Node]command.NodeRecord, len(records))
	for _, n := range records {
		next[n.ID] = n
	}
	m.mu.Lock()
	_, isMember := next[m.self]
	beforeAdmission := !isMember && m.index == 0
	if beforeAdmission || index < m.index {
		// The state machine has not yet reached this node's admission, or the index it had
		// before a crash.
		m.mu.Unlock()
		return nil
	}
	same := m.index != 0 && m.recoveries == info.Recoveries && maps.EqualFunc(m.nodes, next, sameRecord)
	var removed []id.Node
	for n := range m.nodes {
		if _, ok := next[n]; !ok {
			removed = append(removed, n)
		}
	}
	m.nodes = next
	m.names = names
	m.titles = titles
	m.index = index
	m.recoveries = info.Recoveries
	lapsed := m.dropIntroduced(m.hasLapsed)
	m.mu.Unlock()
	for _, n := range append(lapsed, removed...) {
		m.Disconnect(n)
	}
	if same {
		return nil
	}
	m.OnChange()
	data, err := json.Marshal(SavedMembers{Index: index, Recoveries: info.Recoveries, Nodes: records})
	if err != nil {
		return fmt.Errorf("encode membership: %w", err)
	}
	return m.local.SetMembers(data)
}

// Introduce provisionally accepts the unknown nodes in a list from the member by, and returns them.
// It ignores a list that is not newer than this node's view, and nodes known to have been removed.
//
// Provisional members can connect, but they are not saved and cannot introduce others. They lapse
// when the log reaches the list's index or removes by. The log alone removes members.
func (m *Members) Introduce(by id.Node, list MemberList) (added []id.Node, err error) {
	m.mu.Lock()
	former, err := m.formerNodes()
	if err != nil {
		m.mu.Unlock()
		return nil, err
	}
	if _, trusted := m.nodes[by]; !trusted || list.Index <= m.index {
		m.mu.Unlock()
		return nil, nil
	}
	room := m.roomFor(by)
	for n := range list.Nodes {
		_, member := m.nodes[n]
		_, introduced := m.introduced[n]
		known := member || introduced || former[n] || n == m.self
		if !known && !n.IsZero() && len(added) < room {
			m.introduced[n] = introduction{{by: by, index: list.Index}}
			added = append(added, n)
		}
	}
	m.mu.Unlock()
	if len(added) > 0 {
		m.OnChange()
	}
	return added, nil
}

// formerNodes returns the nodes that are known to have been removed or replaced. The caller must
// hold m.mu, so that the answer is no older than the last Refresh.
func (m *Members) formerNodes() (map[id.Node]bool, error) {
	v := m.machine.View()
	former, err := v.Members().Former()
	return former, errors.Join(err, v.Close())
}

// roomFor returns how many more nodes a member may introduce. The caller must hold m.mu.
func (m *Members) roomFor(sponsor id.Node) int {
	room := maxIntroduced
	for _, in := range m.introduced {
		if in.sponsor() == sponsor {
			room--
		}
	}
	return room
}

// hasLapsed reports whether the log has overtaken a claim that in depends on, or has removed the
// member that it leads to. The caller must hold m.mu.
func (m *Members) hasLapsed(in introduction) bool {
	for _, c := range in {
		if c.index <= m.index {
			return true
		}
		if m.isConfirmed(c.by) {
			return false
		}
	}
	return true
}

// EndIntroductions drops the provisional members that the log has not confirmed. Call it when this
// node has caught up with the leader.
func (m *Members) EndIntroductions() error {
	if err := m.Refresh(); err != nil {
		return err
	}
	m.mu.Lock()
	// A member that this node has vouched for and forgotten stays, because the log will never confirm it.
	lapsed := m.dropIntroduced(func(in introduction) bool { return in.sponsor() != m.self })
	m.mu.Unlock()
	for _, n := range lapsed {
		m.Disconnect(n)
	}
	return nil
}

// dropIntroduced deletes the introductions that are confirmed or have lapsed, and returns the nodes
// of the latter. The caller must hold m.mu.
func (m *Members) dropIntroduced(hasLapsed func(introduction) bool) (lapsed []id.Node) {
	for n, in := range m.introduced {
		if _, confirmed := m.nodes[n]; confirmed {
			delete(m.introduced, n)
		} else if hasLapsed(in) {
			delete(m.introduced, n)
			lapsed = append(lapsed, n)
		}
	}
	return lapsed
}

func sameRecord(a, b command.NodeRecord) bool {
	sameName := a.Name == b.Name && a.Title == b.Title
	return a.ID == b.ID && sameName && a.Address == b.Address && a.Role == b.Role && a.Server == b.Server
}

// Run refreshes the membership on every change until ctx is done.
func (m *Members) Run(ctx context.Context) error {
	changed, stop := m.machine.WatchRecords()
	defer stop()
	for {
		if err := m.Refresh(); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}

// Self returns the ID of this node.
func (m *Members) Self() id.Node { return m.self }

// IsServer reports whether node is a member that stays on.
func (m *Members) IsServer(node id.Node) bool {
	return slices.ContainsFunc(m.Records(), func(r command.NodeRecord) bool { return r.ID == node && r.Server })
}

// PublicURL returns the address at which one of the machines serves links and logins, or "". It prefers a server's,
// as new links do.
func PublicURL(machines []command.NodeRecord) (url string) {
	for _, m := range machines {
		isBetter := url == "" || m.Server
		if m.PublicURL != "" && isBetter {
			url = m.PublicURL
		}
	}
	return url
}
