package cluster

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// After a crash the state machine may be empty. The node must still know the members, or it
// would refuse the peers that send it the log.
func TestMembershipSurvivesAnEmptyState(t *testing.T) {
	l := localStore(t)
	self, other, initial := id.Node{1}, id.Node{2}, id.Node{3}
	machine := func() *meta.StateMachine {
		d, err := kv.Open("meta", kv.Options{InMemory: true, NoWAL: true})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { d.Close() })
		m, err := meta.NewStateMachine(oneDB{d}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	m := machine()
	ms, err := NewMembers(self, m, l, []command.NodeRecord{{ID: self}, {ID: initial, Address: "told:1"}})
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
	apply(t, m, 1, meta.Envelope{Node: self}, command.ClusterCmd{
		ID: id.Cluster{9}, First: command.NodeRecord{ID: self, Name: "a", Address: "a:1"},
	})
	session := id.NewSession()
	apply(t, m, 2, meta.Envelope{Node: self, Session: session}, command.Session{})
	invite := id.Sum([]byte("secret"))
	apply(t, m, 3, meta.Envelope{Node: self, Session: session, Sequence: 1}, command.InviteCmd{
		Op: command.InviteAdd, Hash: invite, Expires: time.Now().Add(time.Hour),
	})
	apply(t, m, 4, meta.Envelope{Node: self, Session: session, Sequence: 2}, command.NodeCmd{
		Op: command.NodeAdmit, Invite: invite, Record: command.NodeRecord{ID: other, Name: "b", Address: "b:1"},
	})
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
	apply(t, m, 5, meta.Envelope{Node: other, Session: session}, command.Session{})
	saved, err := l.Members()
	if err != nil {
		t.Fatal(err)
	}
	apply(t, m, 6, meta.Envelope{Node: other, Session: session, Sequence: 1}, command.NodeCmd{
		Op: command.NodeRemove, Record: command.NodeRecord{ID: self},
	})
	if err := ms.Refresh(); err != nil {
		t.Fatal(err)
	}
	if !ms.SelfRemoved() {
		t.Error("SelfRemoved() = false after removal")
	}
	if trusted := (Trusted{ms}); trusted.IsMember(other) || len(trusted.Nodes()) > 0 {
		t.Error("a removed node still trusts the member that removed it")
	}
	if err := l.SetMembers(saved); err != nil {
		t.Fatal(err)
	}
	// Lose the state and replay only the first entry.
	m = machine()
	if ms, err = NewMembers(self, m, l, nil); err != nil {
		t.Fatal(err)
	}
	apply(t, m, 1, meta.Envelope{Node: self}, command.ClusterCmd{
		ID: id.Cluster{9}, First: command.NodeRecord{ID: self, Name: "a", Address: "a:1"},
	})
	if err := ms.Refresh(); err != nil {
		t.Fatal(err)
	}
	if !ms.IsMember(other) || ms.Name(other) != "b" {
		t.Errorf("lost a member during log replay: %v", ms.Records())
	}
}

type oneDB struct{ d *kv.DB }

func (o oneDB) Acquire() (*kv.DB, func()) { return o.d, func() {} }

func apply(t *testing.T, m *meta.StateMachine, index uint64, env meta.Envelope, c command.Command) {
	t.Helper()
	body, err := command.Encode(c)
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

// Introductions add members provisionally. They cannot undo or prevent a removal.
func TestIntroductions(t *testing.T) {
	d, err := kv.Open("meta", kv.Options{InMemory: true, NoWAL: true})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	m, err := meta.NewStateMachine(oneDB{d}, nil)
	if err != nil {
		t.Fatal(err)
	}
	self, peer, removed, replaced, newcomer, fake := id.Node{1}, id.Node{2}, id.Node{3}, id.Node{4}, id.Node{5}, id.Node{6}
	ms, err := NewMembers(self, m, localStore(t), nil)
	if err != nil {
		t.Fatal(err)
	}
	env := meta.Envelope{Node: self, Session: id.NewSession()}
	apply(t, m, 1, meta.Envelope{Node: self}, command.ClusterCmd{
		ID: id.Cluster{9}, First: command.NodeRecord{ID: self, Name: "a"},
	})
	apply(t, m, 2, env, command.Session{})
	commit := func(c command.Command) {
		env.Sequence++
		apply(t, m, m.AppliedIndex()+1, env, c)
		if err := ms.Refresh(); err != nil {
			t.Fatal(err)
		}
	}
	admit := func(n id.Node) {
		commit(command.InviteCmd{Op: command.InviteAdd, Hash: id.Digest(n)})
		commit(command.NodeCmd{
			Op: command.NodeAdmit, Invite: id.Digest(n), Record: command.NodeRecord{ID: n, Name: "n"},
		})
	}
	introduce := func(by id.Node, index uint64) {
		list := MemberList{Index: index, Nodes: map[id.Node][]string{by: nil, removed: nil, replaced: nil, newcomer: nil, fake: nil}}
		if _, err := ms.Introduce(by, list); err != nil {
			t.Fatal(err)
		}
	}
	check := func(when string, want ...id.Node) {
		t.Helper()
		for _, n := range []id.Node{peer, removed, replaced, newcomer, fake} {
			if got := ms.IsMember(n); got != slices.Contains(want, n) || got != slices.Contains(ms.Nodes(), n) {
				t.Errorf("%s: IsMember(%d) = %v, members %v", when, n[0], got, ms.Nodes())
			}
		}
	}
	admit(peer)
	admit(replaced)
	commit(command.NodeCmd{Op: command.NodeReplace, Old: replaced, Record: command.NodeRecord{ID: removed}})
	commit(command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: removed}})

	introduce(peer, m.AppliedIndex())
	check("a stale list", peer)
	introduce(removed, math.MaxUint64)
	check("a removed node's list", peer)
	introduce(peer, m.AppliedIndex()+2)
	check("a newer list", peer, newcomer, fake)
	admit(newcomer)
	check("the log reached the list", peer, newcomer)
	introduce(peer, math.MaxUint64)
	if err := ms.EndIntroductions(); err != nil {
		t.Fatal(err)
	}
	check("the node caught up", peer, newcomer)
	introduce(peer, math.MaxUint64)
	introduce(fake, math.MaxUint64)
	commit(command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: peer}})
	check("the introducer was removed", newcomer)
}
