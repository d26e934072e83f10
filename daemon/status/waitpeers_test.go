package status

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster/exchange"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
)

func TestExchangeProgress(t *testing.T) {
	for _, tt := range []struct {
		folder   peers.FolderState
		peer     exchange.PeerState
		done     bool
		obstacle reason.Code
	}{
		{peer: exchange.PeerState{HasOurs: true, Installed: true}, done: true},
		{peer: exchange.PeerState{HasOurs: true}},
		{peer: exchange.PeerState{Installed: true}},
		{peer: exchange.PeerState{Obstacle: peers.QueueFull}, obstacle: reason.PeerQueueFull.Code()},
		{peer: exchange.PeerState{Obstacle: peers.NoRoom}, obstacle: reason.PeerNoRoom.Code()},
		{peer: exchange.PeerState{Obstacle: peers.Untakeable}, obstacle: reason.SavesNeedQuorum.Code()},
		{folder: peers.FolderState{Paused: true, NoSpace: 1}, obstacle: reason.PeerPaused.Code()},
		{folder: peers.FolderState{Halted: true}, obstacle: reason.PeerHalted.Code()},
	} {
		done, obstacle := exchangeProgress("b", tt.folder, tt.peer)
		var code reason.Code
		if obstacle != nil {
			code = obstacle.Code
		}
		if done != tt.done || code != tt.obstacle {
			t.Errorf("%+v: got %v, %q", tt, done, code)
		}
	}
}
