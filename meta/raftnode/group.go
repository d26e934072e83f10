package raftnode

import (
	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// This file reads the library's state, and converts between its names and node IDs.

// leaderOf returns the leader, or zero if none is known.
func leaderOf(r *raft.Raft) id.Node {
	_, server := r.LeaderWithID()
	return nodeOf(string(server))
}

func isLeader(r *raft.Raft) bool { return r.State() == raft.Leader }

func viewOf(r *raft.Raft) View {
	return View{Term: r.CurrentTerm(), Leader: leaderOf(r), Commit: r.CommitIndex()}
}

// watchLeader implements Node.WatchLeader.
func watchLeader(r *raft.Raft) (ch <-chan struct{}, cancel func()) {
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
	r.RegisterObserver(o)
	return c, func() { r.DeregisterObserver(o) }
}

// configurationOf returns the latest configuration, which may be uncommitted.
func configurationOf(r *raft.Raft) raft.Configuration { return r.GetConfiguration().Configuration() }

func isVoter(c raft.Configuration, node raft.ServerID) bool {
	for _, s := range c.Servers {
		if s.ID == node {
			return s.Suffrage == raft.Voter
		}
	}
	return false
}

// isSoleVoter reports whether node is the only voter in c.
func isSoleVoter(c raft.Configuration, node raft.ServerID) bool {
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter && s.ID != node {
			return false
		}
	}
	return isVoter(c, node)
}

// soleVoterConfiguration returns a configuration whose only member is node.
func soleVoterConfiguration(node id.Node) raft.Configuration {
	server := raft.Server{Suffrage: raft.Voter, ID: serverID(node), Address: serverAddress(node)}
	return raft.Configuration{Servers: []raft.Server{server}}
}

// requestHeader returns the header for requests that this package sends directly.
func requestHeader(t raft.Transport, self id.Node) raft.RPCHeader {
	return raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax,
		ID:              []byte(serverID(self)),
		Addr:            t.EncodePeer(serverID(self), serverAddress(self)),
	}
}

func serverID(n id.Node) raft.ServerID { return raft.ServerID(n.String()) }

func serverAddress(n id.Node) raft.ServerAddress { return raft.ServerAddress(n.String()) }

// nodeOf is the inverse of serverID. It returns the zero ID for invalid input.
func nodeOf(s string) id.Node {
	n, err := id.ParseNode(s)
	if err != nil {
		return id.Node{}
	}
	return n
}
