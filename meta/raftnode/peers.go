package raftnode

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// pingTimeout limits the check that members which seem to be online really are.
const pingTimeout = 2 * time.Second

// peers is what the daemon knows about the members apart from Raft. The functions are those of Options.
type peers struct {
	self    id.Node
	online  func(id.Node) bool
	view    func(id.Node) View
	name    func(id.Node) string
	ping    func(context.Context, id.Node) bool // may be nil
	applied func(id.Node) uint64                // may be nil
	uptime  func(id.Node) int                   // may be nil
}

// servers describes the members of a configuration.
func (p *peers) servers(c raft.Configuration) (servers []Server) {
	for _, s := range c.Servers {
		node := nodeOf(string(s.ID))
		online := node == p.self || p.online(node)
		servers = append(servers, Server{Node: node, Voter: s.Suffrage == raft.Voter, Online: online})
	}
	return servers
}

// responsive returns the servers, other than this node, that respond within pingTimeout.
func (p *peers) responsive(ctx context.Context, servers []Server) []id.Node {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	responsive := make([]id.Node, len(servers))
	var wg sync.WaitGroup
	for i, s := range servers {
		if s.Node == p.self || !s.Online {
			continue
		}
		wg.Go(func() {
			if p.ping == nil || p.ping(ctx, s.Node) {
				responsive[i] = s.Node
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(responsive, id.Node.IsZero)
}

// quorumOnline reports whether a majority of the voters is online.
func (p *peers) quorumOnline(c raft.Configuration) bool {
	all, online := 0, 0
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter {
			all++
			if s.ID == serverID(p.self) || p.online(nodeOf(string(s.ID))) {
				online++
			}
		}
	}
	return online > all/2
}
