package peers

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil"
)

// Heartbeats are compatible with older and newer versions.
func TestHeartbeatCompatibility(t *testing.T) {
	t.Parallel()
	from := id.Node{1}
	old := `{"node":"` + from.String() + `","version":"0.1.0","applied_index":7,"folders":[{"folder":"` + id.Folder{2}.String() +
		`","revision":3,"hash":"` + id.Digest{4}.String() + `","applied":3}]}`
	state := FolderState{Folder: id.Folder{2}, Revision: 3, Hash: id.Digest{4}, Applied: 3}
	want := Heartbeat{Node: from, Version: "0.1.0", AppliedIndex: 7, Folders: []FolderState{state}}
	got, err := decodeHeartbeat(from, []byte(old))
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decode old heartbeat: %+v, %v", got, err)
	}
	// Without optional fields, the encoding is identical to the old one.
	if data, err := json.Marshal(want); err != nil || string(data) != old {
		t.Errorf("encoded %s, %v", data, err)
	}
	want.Folders[0].Blocked = 5
	data, err := json.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	if got, err = decodeHeartbeat(from, data); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	state.Paused = true
	if data, err = json.Marshal(state); err != nil || !strings.HasSuffix(string(data), `,"applied":3,"paused":true}`) {
		t.Errorf("encode paused folder: %s, %v", data, err)
	}
	newer := `{"version":"9","applied_index":1,"unknown":{"x":[1]},"folders":[{"folder":"` + id.Folder{2}.String() + `","applied":3,"unknown":true}]}`
	if got, err = decodeHeartbeat(from, []byte(newer)); err != nil || len(got.Folders) != 1 || got.Folders[0].Applied != 3 {
		t.Errorf("decode future heartbeat: %+v, %v", got, err)
	}
}

// fakeRaftTraffic sends data both ways on a Raft connection until stop is called.
func fakeRaftTraffic(t *testing.T, a, b *node) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	talk := func(c net.Conn) {
		wg.Go(func() { _, _ = io.Copy(io.Discard, c) })
		wg.Go(func() {
			defer c.Close()
			for tick := time.NewTicker(testBeat / 4); ctx.Err() == nil; <-tick.C {
				if _, err := c.Write([]byte{1}); err != nil {
					return
				}
			}
		})
	}
	out, err := a.t.Raft().Dial(raft.ServerAddress(b.id().String()), testWait)
	if err != nil {
		t.Fatal(err)
	}
	in, err := b.t.Raft().Accept()
	if err != nil {
		t.Fatal(err)
	}
	talk(out)
	talk(in)
	stop = sync.OnceFunc(func() { cancel(); wg.Wait() })
	t.Cleanup(stop)
	return stop
}

// silent reports whether a has had no heartbeat from b for longer than the offline timeout.
func silent(a, b *node) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	l := a.links[b.id()]
	return l != nil && time.Since(l.seen) > a.offlineAfter+testBeat
}

// Raft traffic replaces heartbeats until a node's state changes.
func TestRaftTrafficSuppressesHeartbeats(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	m := &members{}
	rare := func(o *Options) { o.IdleInterval, o.OfflineAfter = time.Hour, 0 }
	a, b := start(t, m, rare), start(t, m, rare)
	waitOnline(t, a, b)
	waitOnline(t, b, a)
	stop := fakeRaftTraffic(t, a, b)
	waitFor(t, a, "both online without heartbeats", func() bool {
		return silent(a, b) && silent(b, a) && a.Online(b.id()) && b.Online(a.id())
	})
	for i, n := range []*node{a, b} { // changes propagate both ways without Kick
		other := []*node{b, a}[i]
		n.backend.set(Heartbeat{AppliedIndex: 7})
		waitFor(t, other, "news", func() bool {
			h, _ := other.Last(n.id())
			return h.AppliedIndex == 7
		})
	}
	waitFor(t, a, "no heartbeats again", func() bool { return silent(a, b) })
	stop()
	waitFor(t, a, "heartbeats again", func() bool { return !silent(a, b) })
	// Without any traffic, the peer goes offline.
	gone, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer gone.Close()
	m.set(a.id(), gone.Addr().String())
	m.set(b.id(), gone.Addr().String())
	waitFor(t, a, "offline", func() bool {
		a.t.Drop(b.id())
		b.t.Drop(a.id())
		return !a.Online(b.id())
	})
}

// Heartbeats are suppressed only if the peer allows it, and failed ones are retried.
func TestHeartbeatSuppression(t *testing.T) {
	t.Parallel()
	l := newLink(id.Node{1})
	a := start(t, &members{})
	l.seen, l.online = time.Now(), true
	l.sent = a.backend.State(id.Node{})
	if at := a.suppressedAt(l, time.Now()); at.Equal(l.seen) {
		t.Error("heartbeats suppressed without the peer's permission")
	}
	l.last.AllowIdle = true
	if at := a.suppressedAt(l, time.Now()); !at.Equal(l.seen) {
		t.Error("heartbeats not suppressed although the peer allows it")
	}
	l.err = errors.New("unreachable")
	if at := a.suppressedAt(l, time.Now().Add(-a.idleInterval)); !at.IsZero() {
		t.Error("failed heartbeat is not retried")
	}
}

// A peer's requests and responses use different connections and can be reordered. The heartbeat
// with the higher sequence number wins.
func TestReorderedHeartbeats(t *testing.T) {
	t.Parallel()
	m := &members{}
	a := start(t, m)
	other := id.Node{1}
	m.set(other, "127.0.0.1:1")
	f := id.Folder{2}
	heartbeat := func(run, seq uint64, applied id.Revision, leaving bool) Heartbeat {
		return Heartbeat{Run: run, Seq: seq, Leaving: leaving, Folders: []FolderState{{Folder: f, Applied: applied}}}
	}
	for i, c := range []struct {
		h       Heartbeat
		applied id.Revision
		online  bool
	}{
		{heartbeat(7, 2, 2, false), 2, true},
		{heartbeat(7, 1, 1, false), 2, true},
		{heartbeat(7, 4, 3, true), 3, false},
		{heartbeat(7, 3, 3, false), 3, false},
		{heartbeat(5, 1, 1, false), 1, true}, // restarted
		{heartbeat(0, 0, 4, false), 4, true}, // restarted with an older version
		{heartbeat(0, 0, 3, false), 3, true},
	} {
		a.recordReceived(other, c.h, true)
		h, _ := a.Last(other)
		if st, _ := h.folder(f); st.Applied != c.applied || a.Online(other) != c.online {
			t.Errorf("after heartbeat %d: revision %d, online %v; want %d, %v", i, st.Applied, a.Online(other), c.applied, c.online)
		}
	}
}
