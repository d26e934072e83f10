package rejoin

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// A run that starts behind an earlier one is stale, even after restarts. Interleaved heartbeats
// do not make a valid run stale.
func TestDetectStaleRuns(t *testing.T) {
	d := &Detector{seen: make(map[id.Node][]peerRun)}
	mark := func(term, index uint64) raftnode.Mark { return raftnode.Mark{Term: term, Index: index} }
	for i, c := range []struct {
		session    byte
		began, now raftnode.Mark
		old        bool
	}{
		{1, mark(1, 0), mark(1, 50), false},
		{1, mark(1, 0), mark(2, 150), false},
		{2, mark(2, 150), mark(2, 150), false}, // a restart
		{3, mark(3, 20), mark(3, 20), false},   // a new term truncated uncommitted entries
		{2, mark(2, 150), mark(2, 160), false}, // a late message
		{4, mark(2, 100), mark(4, 200), true},  // a stale copy that has since been leader
		{5, mark(2, 100), mark(2, 100), true},  // the stale copy restarts
		{6, mark(3, 20), mark(3, 30), false},   // the current copy
		{4, mark(2, 100), mark(4, 210), true},
		{6, mark(3, 20), mark(3, 40), false},
	} {
		if r := d.recordRun(id.Node{1}, &peers.Lineage{Session: id.Session{c.session}, StartMark: c.began, Mark: c.now}); r.Old != c.old {
			t.Errorf("step %d: run %d: stale = %v", i, c.session, r.Old)
		}
	}
	if n := len(d.seen[id.Node{1}]); n != maxRuns {
		t.Errorf("%d runs remembered, want maxRuns", n)
	}
}

// FuzzPeerRunsNote checks that any stored note is either rejected or usable.
func FuzzPeerRunsNote(f *testing.F) {
	f.Add([]byte(`null`))
	f.Add([]byte(`{"` + id.Node{0xa}.String() + `":[{"old":true}]}`))
	db, err := local.Open("local", local.Options{InMemory: true})
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { _ = db.Close() })
	f.Fuzz(func(t *testing.T, data []byte) {
		if err := db.SetNote(peerRunsNote, data, false); err != nil {
			t.Fatal(err)
		}
		if d, err := NewDetector(DetectorOptions{Local: db}); err == nil {
			d.recordRun(id.Node{1}, &peers.Lineage{})
		}
	})
}
