package raftnode

import "github.com/hashicorp/raft"

// WatchLeader returns a channel that is signalled when the leader changes or is lost. Signals
// are coalesced. cancel stops them.
func (n *Node) WatchLeader() (ch <-chan struct{}, cancel func()) {
	c := make(chan struct{}, 1)
	// The filter runs on Raft's goroutines and must not block. It always returns false, so the
	// observer needs no channel.
	o := raft.NewObserver(nil, false, func(x *raft.Observation) bool {
		if _, is := x.Data.(raft.LeaderObservation); is {
			select {
			case c <- struct{}{}:
			default:
			}
		}
		return false
	})
	n.raft.RegisterObserver(o)
	return c, func() { n.raft.DeregisterObserver(o) }
}
