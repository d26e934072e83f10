package cluster

import (
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
)

// After a crash the state machine may be empty. The node must still know the members, or it
// would refuse the peers that send it the log.
func TestMembershipSurvivesAnEmptyState(t *testing.T) {
	l := localStore(t)
	self, other, initial := id.Node{1}, id.Node{2}, id.Node{3}
	machine := func() *meta.Machine {
		d, err := kv.Open("meta", kv.Options{InMemory: true, NoWAL: true})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { d.Close() })
		m, err := meta.NewMachine(oneDB{d}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	m := machine()
	ms, err := NewMembers(self, m, l, []meta.NodeRecord{{ID: self}, {ID: initial, Address: "told:1"}})
	if err != nil {
		t.Fatal(err)
	}
	if err := ms.Refresh(); err != nil {
		t.Fatal(err)
	}
	if !ms.IsMember(initial) {
		t.Error("the inviter's list was ignored while the state machine was empty")
	}
	var dropped []id.Node
	ms.Disconnect = func(n id.Node) { dropped = append(dropped, n) }
	apply(t, m, 1, meta.Envelope{Node: self}, meta.ClusterCmd{ID: id.Cluster{9}, First: meta.NodeRecord{ID: self, Name: "a", Address: "a:1"}})
	session := id.NewSession()
	apply(t, m, 2, meta.Envelope{Node: self, Session: session}, meta.Session{})
	invite := id.Sum([]byte("secret"))
	apply(t, m, 3, meta.Envelope{Node: self, Session: session, Sequence: 1}, meta.InviteCmd{Op: meta.InviteAdd, Hash: invite, Expires: time.Now().Add(time.Hour)})
	apply(t, m, 4, meta.Envelope{Node: self, Session: session, Sequence: 2}, meta.NodeCmd{Op: meta.NodeAdmit, Invite: invite, Record: meta.NodeRecord{ID: other, Name: "b", Address: "b:1"}})
	if err := ms.Refresh(); err != nil {
		t.Fatal(err)
	}
	if !ms.IsMember(other) || ms.IsMember(initial) || len(dropped) != 1 || dropped[0] != initial {
		t.Errorf("after the log: members %v, dropped %v", ms.Records(), dropped)
	}
	if ms.SelfRemoved() {
		t.Error("SelfRemoved() = true for a member")
	}
	session = id.NewSession()
	apply(t, m, 5, meta.Envelope{Node: other, Session: session}, meta.Session{})
	saved, err := l.Members()
	if err != nil {
		t.Fatal(err)
	}
	apply(t, m, 6, meta.Envelope{Node: other, Session: session, Sequence: 1}, meta.NodeCmd{Op: meta.NodeRemove, Record: meta.NodeRecord{ID: self}})
	if err := ms.Refresh(); err != nil {
		t.Fatal(err)
	}
	if !ms.SelfRemoved() {
		t.Error("SelfRemoved() = false after removal")
	}
	if err := l.SetMembers(saved); err != nil {
		t.Fatal(err)
	}
	// Lose the state and replay only the first entry.
	m = machine()
	if ms, err = NewMembers(self, m, l, nil); err != nil {
		t.Fatal(err)
	}
	apply(t, m, 1, meta.Envelope{Node: self}, meta.ClusterCmd{ID: id.Cluster{9}, First: meta.NodeRecord{ID: self, Name: "a", Address: "a:1"}})
	if err := ms.Refresh(); err != nil {
		t.Fatal(err)
	}
	if a, ok := ms.Address(other); !ms.IsMember(other) || !ok || a != "b:1" {
		t.Errorf("lost a member during log replay: %v", ms.Records())
	}
}

type oneDB struct{ d *kv.DB }

func (o oneDB) Acquire() (*kv.DB, func()) { return o.d, func() {} }

func apply(t *testing.T, m *meta.Machine, index uint64, env meta.Envelope, c meta.Command) {
	t.Helper()
	body, err := meta.EncodeCommand(c)
	if err != nil {
		t.Fatal(err)
	}
	entries, err := meta.LogEntries(env, body, time.Now())
	if err != nil || len(entries) != 1 {
		t.Fatalf("%d entries, %v", len(entries), err)
	}
	if err := m.Apply(index, entries[0]); err != nil {
		t.Fatal(err)
	}
}

// localStore returns an in-memory local store.
func localStore(t testing.TB) *local.DB {
	t.Helper()
	db, err := local.Open("local", local.Options{InMemory: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// FuzzSavedMembers checks that any cached membership is either rejected or usable.
func FuzzSavedMembers(f *testing.F) {
	f.Add([]byte(`null`))
	f.Add([]byte(`{"index":3,"nodes":[{"ID":"` + id.Node{0xa}.String() + `"}]}`))
	db := localStore(f)
	f.Fuzz(func(t *testing.T, data []byte) {
		if err := db.SetMembers(data); err != nil {
			t.Fatal(err)
		}
		if m, err := NewMembers(id.Node{0xa}, nil, db, nil); err == nil {
			m.Records()
		}
	})
}
