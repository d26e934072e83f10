package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// Members is this node's view of the cluster membership. It follows the state machine and is
// cached in the local store, so peers can connect before the log is replayed. It is safe for
// concurrent use, but the callbacks must be set before the first Refresh.
type Members struct {
	self    id.Node
	machine *meta.Machine
	local   *local.DB

	Disconnect func(id.Node)         // closes the connections to a removed member
	OnChange   func()                // called after the membership changes
	OnLeave    func([]id.Node) error // called with the removed members before the change is saved

	mu    sync.RWMutex // guards the fields below
	nodes map[id.Node]meta.NodeRecord
	// index is the log index that nodes reflects, or 0 for the inviter's list. After a crash
	// the state machine may be behind it, and is ignored until it catches up.
	index uint64
}

// SavedMembers is the format of the membership cached in the local store.
type SavedMembers struct {
	Index uint64            `json:"index"`
	Nodes []meta.NodeRecord `json:"nodes"`
}

// NewMembers returns the membership cached in l, or initial if there is none.
func NewMembers(self id.Node, m *meta.Machine, l *local.DB, initial []meta.NodeRecord) (*Members, error) {
	ms := &Members{
		self: self, machine: m, local: l,
		Disconnect: func(id.Node) {},
		OnChange:   func() {},
		OnLeave:    func([]id.Node) error { return nil },
		nodes:      make(map[id.Node]meta.NodeRecord),
	}
	data, err := l.Members()
	if err != nil {
		return nil, fmt.Errorf("load membership: %w", err)
	}
	k := SavedMembers{Nodes: initial}
	if err := home.DecodeNote(data, &k); err != nil {
		return nil, fmt.Errorf("load membership: %w", err)
	}
	ms.index = k.Index
	for _, n := range k.Nodes {
		ms.nodes[n.ID] = n
	}
	return ms, nil
}

// Address implements transport.Members.
func (m *Members) Address(n id.Node) (string, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	r, ok := m.nodes[n]
	return r.Address, ok && r.Address != ""
}

// IsMember implements transport.Members.
func (m *Members) IsMember(n id.Node) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	_, ok := m.nodes[n]
	return ok
}

// SelfRemoved reports whether this node has applied its own removal. See also Quorum.Removed.
func (m *Members) SelfRemoved() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	_, ok := m.nodes[m.self]
	return !ok
}

// Nodes returns the members other than this node, in no particular order.
func (m *Members) Nodes() []id.Node {
	m.mu.RLock()
	defer m.mu.RUnlock()
	out := make([]id.Node, 0, len(m.nodes))
	for n := range m.nodes {
		if n != m.self {
			out = append(out, n)
		}
	}
	return out
}

// Name returns a member's name, the short ID of an unknown node, or "" for the zero ID.
func (m *Members) Name(n id.Node) string {
	if n.IsZero() {
		return ""
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	if r, ok := m.nodes[n]; ok {
		return r.Name
	}
	return n.Short()
}

// Records returns all members, including this node, in no particular order.
func (m *Members) Records() []meta.NodeRecord {
	m.mu.RLock()
	defer m.mu.RUnlock()
	out := make([]meta.NodeRecord, 0, len(m.nodes))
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
	records, err := v.Nodes()
	if err != nil || len(records) == 0 {
		return err
	}
	next := make(map[id.Node]meta.NodeRecord, len(records))
	for _, n := range records {
		next[n.ID] = n
	}
	m.mu.Lock()
	if _, ok := next[m.self]; index < m.index || !ok && m.index == 0 {
		// The state machine has not yet reached this node's admission, or the index it had
		// before a crash.
		m.mu.Unlock()
		return nil
	}
	same := m.index != 0 && maps.EqualFunc(m.nodes, next, sameRecord)
	var removed []id.Node
	for n := range m.nodes {
		if _, ok := next[n]; !ok {
			removed = append(removed, n)
		}
	}
	m.nodes, m.index = next, index
	m.mu.Unlock()
	for _, n := range removed {
		m.Disconnect(n)
	}
	if same {
		return nil
	}
	if err := m.OnLeave(removed); err != nil {
		return err
	}
	m.OnChange()
	data, err := json.Marshal(SavedMembers{Index: index, Nodes: records})
	if err != nil {
		return fmt.Errorf("encode membership: %w", err)
	}
	return m.local.SetMembers(data)
}

func sameRecord(a, b meta.NodeRecord) bool {
	return a.ID == b.ID && a.Name == b.Name && a.Address == b.Address && a.Role == b.Role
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
