package cluster

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// Liveness tells Raft when a member connects, falls silent or reports another leader. An idle Raft
// node runs no timers that would find this out.
type Liveness struct {
	Transport *transport.Transport
	Peers     *peers.Presence
	Raft      *raftnode.Node
}

// Run passes on changes until ctx is done. It always returns nil.
func (l Liveness) Run(ctx context.Context) error {
	heard, stop := l.Peers.WatchPresence()
	defer stop()
	for {
		linksChanged := l.Transport.Changed()
		l.Raft.PeersChanged()
		select {
		case <-ctx.Done():
			return nil
		case <-linksChanged:
		case <-heard:
		}
	}
}
