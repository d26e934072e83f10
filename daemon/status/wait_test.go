package status

import (
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// After this machine has slept, a peer appears offline until it is probed.
func TestOnlineAfterProbe(t *testing.T) {
	known, responsive, offline := id.Node{1}, id.Node{2}, id.Node{3}
	online := map[id.Node]bool{known: true}
	got := onlineAfterProbe([]id.Node{known, responsive, offline},
		func(n id.Node) bool { return online[n] },
		func(silent []id.Node) { online[responsive] = slices.Contains(silent, responsive) })
	if want := []id.Node{known, responsive}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestPeerProgress(t *testing.T) {
	f := id.Folder{1}
	for _, tt := range []struct {
		state    peers.FolderState
		done     bool
		obstacle reason.Code
	}{
		{peers.FolderState{Folder: id.Folder{2}}, true, ""},
		{peers.FolderState{Folder: f, Applied: 5, Paused: true, NoSpace: 1}, true, ""},
		{peers.FolderState{Folder: f, Applied: 5, Blocked: 1}, false, reason.PeerBlocked.Code()},
		{peers.FolderState{Folder: f, Applied: 4, Blocked: 1}, false, ""},
		{peers.FolderState{Folder: f, Applied: 4, NoSpace: 1, Problems: peers.Problems{Blocked: 1}}, false, reason.PeerBlocked.Code()},
		{peers.FolderState{Folder: f, Applied: 5, Halted: true}, false, reason.PeerHalted.Code()},
		{peers.FolderState{Folder: f, Applied: 5, Problems: peers.Problems{Held: 60}}, false, reason.PeerHeld.Code()},
		{peers.FolderState{Folder: f, Applied: 5, Problems: peers.Problems{NeverSynced: 1, Skipped: 1}}, true, ""},
		{peers.FolderState{Folder: f, Applied: 4, Paused: true, NoSpace: 1}, false, reason.PeerPaused.Code()},
		{peers.FolderState{Folder: f, Applied: 4, Halted: true}, false, reason.PeerHalted.Code()},
	} {
		done, obstacle := peerProgress("b", peers.Heartbeat{Folders: []peers.FolderState{tt.state}}, f, 5)
		var code reason.Code
		if obstacle != nil {
			code = obstacle.Code
		}
		if done != tt.done || code != tt.obstacle {
			t.Errorf("%+v: got %v, %q; want %v, %q", tt.state, done, code, tt.done, tt.obstacle)
		}
	}
}

func TestKeeperProgress(t *testing.T) {
	keeper := func(change func(*command.Keeper)) command.Keeper {
		k := command.Keeper{Active: true, Offer: command.OfferAuto, Watermark: 4}
		change(&k)
		return k
	}
	for name, tt := range map[string]struct {
		keeper        command.Keeper
		done, blocked bool
	}{
		"no keeper": {done: true},
		"behind":    {keeper: keeper(func(*command.Keeper) {})},
		"current":   {keeper: keeper(func(k *command.Keeper) { k.Watermark = 5 }), done: true},
		"resigning": {keeper: keeper(func(k *command.Keeper) { k.Offer = command.OfferNone }), done: true},
		"full":      {keeper: keeper(func(k *command.Keeper) { k.NoRoom = true }), blocked: true},
	} {
		done, obstacle := keeperProgress("nas", tt.keeper, false, 5)
		if done != tt.done || (obstacle != nil) != tt.blocked {
			t.Errorf("%s: got %v, %v", name, done, obstacle)
		}
	}
}
