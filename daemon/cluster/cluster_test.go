package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/join"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
)

// TestMembershipSurvivesAnEmptyState: after a crash the replicated state may start
// from nothing; who was a member must be known, or nobody could send it the log.
func TestMembershipSurvivesAnEmptyState(t *testing.T) {
	l := localStore(t)
	self, other, told := id.Node{1}, id.Node{2}, id.Node{3}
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
	ms, err := NewMembers(self, m, l, []meta.NodeRecord{{ID: self}, {ID: told, Address: "told:1"}})
	if err != nil {
		t.Fatal(err)
	}
	if err := ms.Refresh(); err != nil {
		t.Fatal(err)
	}
	if !ms.IsMember(told) {
		t.Error("what the inviter told does not count while the state is empty")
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
	if !ms.IsMember(other) || ms.IsMember(told) || len(dropped) != 1 || dropped[0] != told {
		t.Errorf("after the log: members %v, dropped %v", ms.Records(), dropped)
	}
	if ms.SelfRemoved() {
		t.Error("a member counts as removed")
	}
	session = id.NewSession()
	apply(t, m, 5, meta.Envelope{Node: other, Session: session}, meta.Session{})
	kept, err := l.Members()
	if err != nil {
		t.Fatal(err)
	}
	apply(t, m, 6, meta.Envelope{Node: other, Session: session, Sequence: 1}, meta.NodeCmd{Op: meta.NodeRemove, Record: meta.NodeRecord{ID: self}})
	if err := ms.Refresh(); err != nil {
		t.Fatal(err)
	}
	if !ms.SelfRemoved() {
		t.Error("a node that was removed does not know it")
	}
	if err := l.SetMembers(kept); err != nil {
		t.Fatal(err)
	}
	// The state is gone, the log comes again, entry by entry.
	m = machine()
	if ms, err = NewMembers(self, m, l, nil); err != nil {
		t.Fatal(err)
	}
	apply(t, m, 1, meta.Envelope{Node: self}, meta.ClusterCmd{ID: id.Cluster{9}, First: meta.NodeRecord{ID: self, Name: "a", Address: "a:1"}})
	if err := ms.Refresh(); err != nil {
		t.Fatal(err)
	}
	if a, ok := ms.Address(other); !ms.IsMember(other) || !ok || a != "b:1" {
		t.Errorf("a member is forgotten while the log is behind: %v", ms.Records())
	}
}

// TestJoinErrors: what time may mend is told from what it may not.
func TestJoinErrors(t *testing.T) {
	for err, want := range map[error]control.Code{
		join.ErrUnavailable: control.CodeNoQuorum, join.ErrUndecided: control.CodeNoQuorum, join.ErrBusy: control.CodeTimeout,
		context.DeadlineExceeded: control.CodeTimeout, join.ErrUsedToken: control.CodeFailed, join.ErrUnreachable: control.CodeFailed,
	} {
		got := JoinError("/h", fmt.Errorf("wrapped: %w", err))
		if control.CodeOf(got) != want || !errors.Is(got, err) {
			t.Errorf("%v: class %q, %v", err, control.CodeOf(got), got)
		}
	}
}

// TestWhoKnowsALevel: a member that would stop at a new command is named, and so is one that
// nobody can say it of.
func TestWhoKnowsALevel(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		h     peers.Heartbeat
		heard bool
		want  string
	}{
		{peers.Heartbeat{Level: 2}, true, ""},
		{peers.Heartbeat{Level: 3}, true, ""},
		{peers.Heartbeat{Version: "0.0.9"}, true, "desk runs an older version (0.0.9)"},
		{peers.Heartbeat{}, false, "desk may run an older version"},
	} {
		err := knowsLevel("desk", c.h, c.heard, 2)
		if (err == nil) != (c.want == "") || err != nil && !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%+v, heard %t: %v", c.h, c.heard, err)
		}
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

// localStore is a local store that ends with the test.
func localStore(t testing.TB) *local.DB {
	t.Helper()
	db, err := local.Open("local", local.Options{InMemory: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}
