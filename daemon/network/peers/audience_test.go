package peers

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
)

// edit changes the state that n reports, without a Kick.
func (n *node) edit(change func(*Heartbeat)) {
	h := n.backend.State()
	h.Folders = slices.Clone(h.Folders)
	change(&h)
	n.backend.set(h)
}

// advance makes n know revision head of sharedFolder, and have applied another.
func (n *node) advance(head, applied id.Revision) {
	n.edit(func(h *Heartbeat) {
		h.AppliedIndex = uint64(head)
		h.Raft.Commit = uint64(head)
		h.Folders[0].Revision = head
		h.Folders[0].Applied = applied
	})
	n.Kick()
}

// view returns what n knows of sharedFolder on another node.
func (n *node) view(of *node) FolderState {
	h, _ := n.Last(of.id())
	st, _ := h.folder(sharedFolder)
	return st
}

// checkAll does what a Kick does, and returns the number of peers that n finds in need of a heartbeat.
func (n *node) checkAll() (due int) {
	for _, l := range n.refreshLinks() {
		if n.heartbeatDue(l, n.newRound()) {
			due++
		}
	}
	return due
}

// startLed starts nodes that have revision 1 and know that of each other. The first leads, and the
// first three vote. They send heartbeats only after a Kick.
func startLed(t *testing.T, size int) (all []*node) {
	m := &members{}
	for range size {
		all = append(all, start(t, m, func(o *Options) { o.HeartbeatEvery = time.Hour }))
	}
	for i, n := range all {
		n.backend.set(Heartbeat{Raft: raftnode.View{Term: 1, Leader: all[0].id()}, Learner: i >= 3, Folders: []FolderState{{Folder: sharedFolder}}})
		n.advance(1, 1)
	}
	for _, n := range all {
		for _, o := range all {
			waitFor(t, n, "peer state", func() bool { return o == n || n.view(o).Applied == 1 })
		}
	}
	for _, n := range all {
		waitFor(t, n, "silence", func() bool { return n.checkAll() == 0 })
	}
	return all
}

func TestProgressGoesToTheLeaderAndAmongVoters(t *testing.T) {
	t.Parallel()
	all := startLed(t, 6)
	for i, want := range []int{5, 2, 2, 1, 1, 1} {
		state := all[i].backend.State()
		state.AppliedIndex = 2
		state.Raft.Commit = 2
		state.Folders = []FolderState{{Folder: sharedFolder, Revision: 2, Hash: id.Digest{2}, Applied: 2}}
		got := 0
		all[i].Presence.mu.Lock()
		for _, l := range all[i].links {
			if l.needs(state) {
				got++
			}
		}
		all[i].Presence.mu.Unlock()
		if got != want {
			t.Errorf("node %d reports a commit to %d peers, want %d", i, got, want)
		}
	}
}

func TestLearnersHearOfEverythingButProgress(t *testing.T) {
	t.Parallel()
	state := func() Heartbeat {
		return Heartbeat{
			Node: id.Node{1}, Format: heartbeatFormat, Learner: true, Raft: raftnode.View{Term: 1, Leader: id.Node{3}},
			Lineage: &Lineage{}, Folders: []FolderState{{Folder: sharedFolder, Revision: 5, Applied: 5}},
		}
	}
	for name, c := range map[string]struct {
		change func(ours, theirs *Heartbeat)
		want   bool
	}{
		"nothing else":       {func(_, _ *Heartbeat) {}, false},
		"blocked path":       {func(h, _ *Heartbeat) { h.Folders[0].Problems.Blocked = 1 }, true},
		"pause":              {func(h, _ *Heartbeat) { h.Folders[0].Paused = true }, true},
		"lower revision":     {func(h, _ *Heartbeat) { h.Folders[0].Applied = 4 }, true},
		"removed folder":     {func(h, _ *Heartbeat) { h.Folders = nil }, true},
		"guest":              {func(h, _ *Heartbeat) { h.Guests = []byte{1} }, true},
		"fork":               {func(h, _ *Heartbeat) { h.Lineage.Forked = true }, true},
		"lost leader":        {func(h, _ *Heartbeat) { h.Raft.Leader = id.Node{} }, true},
		"peer has no leader": {func(_, h *Heartbeat) { h.Raft.Leader = id.Node{} }, true},
		"older peer":         {func(_, h *Heartbeat) { h.Format = 0 }, true},
		"awaited":            {func(_, h *Heartbeat) { h.Folders[0].Awaited = 6 }, true},
		"awaited earlier":    {func(_, h *Heartbeat) { h.Folders[0].Awaited = 5 }, false},
	} {
		l := &link{sent: state(), last: state()}
		l.last.Node = id.Node{2}
		now := state()
		now.Lineage.Mark.Index = 9
		now.Lineage.Entry.Index = 9
		now.Folders[0].Applied = 6
		c.change(&now, &l.last)
		if got := l.needs(now); got != c.want {
			t.Errorf("%s: heartbeat needed = %v, want %v", name, got, c.want)
		}
	}
}

// A node that asks once learns of a peer that has caught up, and later of one that has not yet.
func TestRefreshProgress(t *testing.T) {
	t.Parallel()
	all := startLed(t, 5)
	asker, fast, slow := all[1], all[3], all[4]
	for _, n := range all[:4] {
		n.advance(2, 2)
	}
	slow.advance(2, 1)
	waitFor(t, asker, "nobody to be pulling from here", func() bool { return !asker.Behind(sharedFolder) })
	asker.RefreshProgress(t.Context(), sharedFolder)
	waitFor(t, asker, "the fast peer", func() bool { return asker.view(fast).Applied == 2 })
	waitFor(t, asker, "the slow peer's answer", func() bool { return asker.view(slow).Revision == 2 })
	waitFor(t, asker, "nobody to be left to ask", func() bool { return len(asker.await(sharedFolder)) == 0 })
	slow.advance(2, 2)
	waitFor(t, asker, "the slow peer", func() bool { return asker.view(slow).Applied == 2 })
}

// Unlike RefreshProgress, AwaitProgress has no answer to wait for. The peer reports when it has caught up.
func TestAwaitProgress(t *testing.T) {
	t.Parallel()
	all := startLed(t, 5)
	asker, other := all[3], all[4]
	asker.advance(2, 1)
	other.advance(2, 1)
	asker.AwaitProgress(sharedFolder)
	waitFor(t, other, "the request", func() bool { return other.view(asker).Awaited == 2 })
	other.advance(2, 2)
	waitFor(t, asker, "the other learner's progress", func() bool { return asker.view(other).Applied == 2 })
}

// Raft may have seen the peer offline, however briefly, and then waits to hear that it is back.
func TestShortAbsenceIsAnnounced(t *testing.T) {
	t.Parallel()
	all := startLed(t, 2)
	n, peer := all[0], all[1].id()
	changed, stop := n.WatchPresence()
	defer stop()

	h, _ := n.Last(peer)
	h.Folders = []FolderState{{Folder: sharedFolder, Revision: 2, Applied: 2}}
	n.recordReceived(peer, h)
	if len(changed) > 0 {
		t.Error("progress was announced as a change of presence")
	}

	n.Presence.mu.Lock()
	n.links[peer].seen = time.Time{} // as if the session had been replaced, and refreshLinks had not run yet
	n.Presence.mu.Unlock()
	n.recordReceived(peer, h)
	if len(changed) == 0 {
		t.Error("the peer's return was not announced")
	}
}

func TestKickSoon(t *testing.T) {
	t.Parallel()
	all := startLed(t, 2)
	all[1].edit(func(h *Heartbeat) { h.Folders[0].Paused = true })
	all[1].KickSoon()
	waitFor(t, all[0], "the pause", func() bool { return all[0].view(all[1]).Paused })
}

func TestDelta(t *testing.T) {
	t.Parallel()
	base := Heartbeat{Version: "1", Run: 100, Seq: 1, Raft: raftnode.View{Term: 2}, Lineage: &Lineage{Session: id.Session{1}}}
	for i := range 30 {
		base.Folders = append(base.Folders, FolderState{Folder: id.Folder{byte(i)}, Blocked: 1})
	}
	h := base
	h.Seq = 3
	h.AppliedIndex = 7
	h.Raft.Commit = 8
	h.Lineage = &Lineage{Session: id.Session{1}, Mark: raftnode.Mark{Index: 9}, Entry: raftlog.Entry{Index: 8}}
	h.Folders = slices.Clone(base.Folders)
	h.Folders[4] = FolderState{Folder: id.Folder{4}, Applied: 1}
	d := h.delta(base)
	if len(d.Folders) != 1 {
		t.Errorf("the delta has %d folders, want 1", len(d.Folders))
	}
	if got, err := d.expand(base); err != nil || !reflect.DeepEqual(got, h) {
		t.Errorf("got %+v, %v, want %+v", got, err, h)
	}
	restarted := base
	restarted.Run = 500
	if _, err := d.expand(restarted); err == nil {
		t.Error("the delta applied to another heartbeat")
	}
	h.Folders = h.Folders[1:]
	if got, err := h.delta(base).expand(base); err != nil || !reflect.DeepEqual(got, h) {
		t.Errorf("after removing a folder: got %+v, %v, want %+v", got, err, h)
	}
}

// Both sides fall back to complete heartbeats if the other has missed the one that a delta would build on.
func TestDeltaAfterLostHeartbeat(t *testing.T) {
	t.Parallel()
	all := startLed(t, 2)
	for i, n := range all {
		n.edit(func(h *Heartbeat) { h.Folders[0].Halted = true })
		n.recordSent(all[1-i].id(), n.newHeartbeat(n.backend.State))
	}
	if err := all[0].Refresh(t.Context(), all[1].id()); err != nil {
		t.Fatal(err)
	}
	if !all[0].view(all[1]).Halted || !all[1].view(all[0]).Halted {
		t.Error("the change in the lost heartbeat did not arrive")
	}
}
