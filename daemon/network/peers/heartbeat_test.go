package peers

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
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

// Heartbeats stop while nothing changes, and changes propagate without Kick.
func TestHeartbeatsOnlyAfterChanges(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b := start(t, m), start(t, m)
	for _, pair := range [][2]*node{{a, b}, {b, a}} {
		from, to := pair[0], pair[1]
		waitOnline(t, to, from)
		waitFor(t, from, "silence", func() bool {
			sent := from.seq.Load()
			time.Sleep(3 * testBeat)
			return from.seq.Load() == sent
		})
		from.backend.set(Heartbeat{Raft: raftnode.View{Term: 7}})
		waitFor(t, to, "the change", func() bool { return to.RaftView(from.id()).Term == 7 })
	}
	b.stop()
	waitFor(t, a, "the view to expire", func() bool { return a.RaftView(b.id()) == raftnode.View{} })
}

// A peer's requests and responses use different streams and can be reordered. The heartbeat
// with the higher sequence number wins.
func TestReorderedHeartbeats(t *testing.T) {
	t.Parallel()
	m := &members{}
	a := start(t, m)
	other := id.Node{1}
	m.set(other, "127.0.0.1:1")
	for i, c := range []struct{ run, seq, index, want uint64 }{
		{7, 2, 2, 2},
		{7, 1, 1, 2},
		{7, 4, 3, 3},
		{5, 1, 1, 1}, // restarted
	} {
		a.recordReceived(other, Heartbeat{Run: c.run, Seq: c.seq, AppliedIndex: c.index})
		if h, _ := a.Last(other); h.AppliedIndex != c.want {
			t.Errorf("after heartbeat %d: index %d, want %d", i, h.AppliedIndex, c.want)
		}
	}
}
