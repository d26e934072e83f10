package peers

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
)

func TestOnlyDistantFastLinksGetMoreRequests(t *testing.T) {
	const far = 600 * time.Millisecond
	near := transport.LinkStatus{Route: transport.Direct, MinRTT: 80 * time.Millisecond, RTT: 5 * time.Second}
	distant := transport.LinkStatus{Route: transport.Direct, MinRTT: far}
	relayed := transport.LinkStatus{Route: transport.Relayed, MinRTT: far}
	for _, c := range []struct {
		name                  string
		link                  transport.LinkStatus
		rate                  int64
		chunk, requests, size int
	}{
		{"fast", near, 100 << 20, 64 << 10, 4, 4 << 20},
		{"congested", near, 2 << 20, 64 << 10, 4, 512 << 10},
		{"distant", distant, 2 << 20, 64 << 10, 12, 256 << 10},
		{"distant and unmeasured", distant, 0, 64 << 10, 4, (1 << 20) / 12},
		{"distant and slow", distant, 128 << 10, 64 << 10, 4, 64 << 10},
		{"distant with large chunks", distant, 2 << 20, 1 << 20, 4, 1 << 20},
		{"distant and relayed", relayed, 2 << 20, 64 << 10, 4, 768 << 10},
	} {
		s := newSource(id.Node{1}, newWatchers())
		s.rate.Store(c.rate)
		s.in.rate.Store(c.rate)
		size := max(s.batch(reachOf(c.link)), c.chunk)
		if requests := s.width(reachOf(c.link), size); requests != c.requests || size != c.size {
			t.Errorf("%s: %d requests of %d bytes, want %d of %d", c.name, requests, size, c.requests, c.size)
		}
	}
}

func TestWideLineKeepsRoomForOtherPriorities(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := newLineUsers(t)
		u.width.Store(maxStreams)
		u.request("history", streamsPerMember, rank{Background, 1})
		u.expect(slices.Repeat([]string{"history"}, streamsPerMember)...)
		u.request("video", maxStreams, rank{Ordinary, 70 << 20})
		u.expect(slices.Repeat([]string{"video"}, maxStreams-streamsPerMember)...)
		u.finish("history", streamsPerMember)
		u.expect(slices.Repeat([]string{"video"}, streamsPerMember)...)
		u.request("edit", 1, rank{Urgent, 1})
		u.expect("edit")
		u.request("history", 1, rank{Background, 1})
		time.Sleep(2 * patience)
		u.expect("history")
	})
}

func TestWaitingRequestsFollowTheCurrentWidth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := newLineUsers(t)
		u.request("video", 2*maxStreams, rank{Ordinary, 70 << 20})
		u.expect(slices.Repeat([]string{"video"}, streamsPerMember)...)

		u.width.Store(maxStreams)
		u.finish("video", 1)
		u.expect(slices.Repeat([]string{"video"}, maxStreams-streamsPerMember+1)...)

		u.width.Store(streamsPerMember)
		u.finish("video", maxStreams-streamsPerMember)
		u.expect()
	})
}

func TestRequestGrowsWhileItWaits(t *testing.T) {
	const objects = 20
	s := newSource(id.Node{1}, newWatchers())
	l := &pull{
		want:       slices.Repeat([]Want{{Kind: chunks.Chunk, Len: 64 << 10}}, objects),
		state:      make([]atomic.Uint32, objects),
		tried:      make([]uint64, objects),
		members:    []candidate{{source: s}},
		swarmState: swarmState{owner: slices.Repeat([]int8{unassigned}, objects), retryAt: make([]time.Time, objects)},
	}
	for i := range objects {
		l.pending = append(l.pending, i)
	}
	f := l.next()
	f.owned = slices.Clone(f.index)
	l.members[0].busy = streamsPerMember
	l.giveUp(5, 0)
	s.rate.Store(512 << 10)

	l.topUp(f)
	want := []int{0, 1, 2, 3, 4, 6, 7, 8}
	if !slices.Equal(f.index, want) || !slices.Equal(f.owned, want) || len(l.pending) != objects-len(want) {
		t.Errorf("asks for %v, owns %v and leaves %v", f.index, f.owned, l.pending)
	}
}
