// Package voters decides which members of a cluster vote. It does no I/O and reads no clock.
//
// The leader calls [Policy.Next], commits the step, and repeats until there is none. The policy
// has no state, so a new leader can finish a change that its predecessor started.
//
// Between changes there are one, three or five voters. A cluster's only server is its only voter.
// Otherwise nodes are ranked: servers first, then by the user's preference, and then by [Uptime].
// A configuration change is committed by a majority of the new voters
// (Ongaro's dissertation, section 4.1), so no step may leave the online voters in a minority.
package voters

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// uptimeMargin is the lead, in percentage points, that a learner needs to take a vote.
	uptimeMargin = 15
	// A cluster grows to five voters when five nodes have growUptime percent, and returns to three
	// when fewer than five have keepUptime percent.
	growUptime = 80
	keepUptime = 70
)

// Suffrage is a node's place in the Raft configuration.
type Suffrage uint8

// An Unlisted node is not in the configuration.
const (
	Unlisted Suffrage = iota
	Learner
	Voter
)

// Node is the leader's view of a node that is a member, is in the Raft configuration, or both.
type Node struct {
	ID       id.Node
	Member   bool         // the node has a member record
	Role     command.Role // the user's preference
	Server   bool         // the user has said that it stays on
	Suffrage Suffrage
	Leader   bool
	Online   bool
	For      time.Duration // how long Online has had its value
	CaughtUp bool          // the node has nearly all of the log
	Uptime   int           // in percent; may be stale or 0 if the node is offline
}

func (n Node) online() bool    { return n.Online }
func (n Node) mayVote() bool   { return n.Member && n.Role != command.RoleLearner }
func (n Node) preferred() bool { return n.Role == command.RoleVoter }

// Action is a kind of configuration change.
type Action string

// The values of the actions appear in logs.
const (
	None     Action = ""
	Add      Action = "add learner"
	Remove   Action = "remove"
	Promote  Action = "promote"
	Demote   Action = "demote"
	Transfer Action = "transfer leadership"
)

// Step is one configuration change. The zero value means that there is nothing to do.
type Step struct {
	Action Action
	Node   id.Node
}

// Policy holds the delays that keep votes from moving too eagerly.
type Policy struct {
	// Stable is how long a node must be online before it is given a vote or the leadership.
	Stable time.Duration
	// Replace is how long a voter must be offline before it is replaced, and how long a learner
	// must be online before it takes a vote because of its uptime.
	Replace time.Duration
}

// Ready reports whether n could vote or lead without delaying commits.
func (p Policy) Ready(n Node) bool {
	if n.Leader {
		return true
	}
	return n.Online && n.For >= p.Stable && n.CaughtUp
}

func (p Policy) absent(n Node) bool { return !n.Online && n.For >= p.Replace }

// Next returns the next step. The result does not depend on the order of nodes.
func (p Policy) Next(nodes []Node) Step {
	if !slices.ContainsFunc(nodes, func(n Node) bool { return n.Member }) {
		return Step{} // the cluster's first command has not been applied yet
	}
	nodes = slices.SortedFunc(slices.Values(nodes), p.compare)
	for _, n := range nodes {
		switch {
		case n.Member && n.Suffrage == Unlisted:
			return Step{Add, n.ID}
		case !n.Member && n.Suffrage == Learner:
			return Step{Remove, n.ID}
		}
	}
	current := filter(nodes, func(n Node) bool { return n.Suffrage == Voter })
	// Exactly half is enough, because a step is committed by the voters that it results in.
	if 2*len(filter(current, Node.online)) < len(current) {
		return Step{} // no single step restores the majority, so none could commit
	}
	target := p.choose(nodes, len(current))
	if target == nil {
		return Step{}
	}
	return p.approach(current, target)
}

// compare orders nodes from the best voter to the worst.
func (p Policy) compare(a, b Node) int {
	return cmp.Or(
		trueFirst(a.Online, b.Online),
		trueFirst(!p.absent(a), !p.absent(b)),
		trueFirst(a.Server, b.Server),
		trueFirst(a.preferred(), b.preferred()),
		cmp.Compare(b.Uptime, a.Uptime),
		trueFirst(a.Leader, b.Leader),
		slices.Compare(a.ID[:], b.ID[:]),
	)
}

// choose returns the nodes that should vote, or nil if no suitable set has an online majority.
// ranked is ordered by compare, and has the given number of voters.
func (p Policy) choose(ranked []Node, voters int) []Node {
	eligible := filter(ranked, Node.mayVote)
	// A second voter would keep the server from committing while it is alone.
	servers := filter(eligible, func(n Node) bool { return n.Server })
	if len(servers) == 1 && p.Ready(servers[0]) {
		return servers
	}
	// Votes go to current voters first, and then to learners that are ready. An absent learner
	// completes the set if nothing else can. Otherwise, three nodes that are never all online
	// would depend on a single voter.
	queue := slices.Concat(
		filter(eligible, func(n Node) bool { return n.Suffrage == Voter }),
		filter(eligible, func(n Node) bool { return n.Suffrage == Learner && p.Ready(n) }),
		filter(eligible, func(n Node) bool { return n.Suffrage == Learner && p.absent(n) }),
	)
	size := 3
	if len(filter(queue, func(n Node) bool { return p.usuallyOnline(n, voters) })) >= 5 {
		size = 5
	}
	for ; size > 0; size -= 2 {
		if len(queue) < size {
			continue
		}
		target := slices.Clone(queue[:size])
		for _, challenger := range queue[size:] {
			slices.SortFunc(target, p.compare)
			if worst := &target[size-1]; p.displaces(challenger, *worst) {
				*worst = challenger
			}
		}
		if 2*len(filter(target, Node.online)) > size {
			return target
		}
	}
	return nil
}

// usuallyOnline reports whether n counts towards having five voters.
func (p Policy) usuallyOnline(n Node, voters int) bool {
	switch {
	case !n.Online:
		return voters >= 5 && !p.absent(n) // a restart changes nothing
	case n.Server, n.preferred():
		return true
	case voters >= 5:
		return n.Uptime >= keepUptime
	}
	return n.Uptime >= growUptime
}

// displaces reports whether challenger is clearly a better voter than holder.
func (p Policy) displaces(challenger, holder Node) bool {
	switch {
	case !p.Ready(challenger):
		return false
	case p.absent(holder):
		return true
	case challenger.Server != holder.Server:
		return challenger.Server
	case challenger.preferred() != holder.preferred():
		return challenger.preferred()
	}
	return holder.Online && challenger.For >= p.Replace && challenger.Uptime >= holder.Uptime+uptimeMargin
}

// approach returns the first step from the current voters to the target. Steps that increase the
// share of online voters come first. At least half of the current voters and a majority of the
// target are online, so every step leaves an online majority.
func (p Policy) approach(current, target []Node) Step {
	joining := filter(target, func(n Node) bool { return n.Suffrage != Voter })
	leaving := filter(current, func(n Node) bool { return !slices.Contains(target, n) })
	for _, phase := range []struct {
		action Action
		nodes  []Node
	}{
		{Promote, filter(joining, Node.online)},
		{Demote, filter(leaving, func(n Node) bool { return !n.Online })},
		{Promote, joining},
		{Demote, filter(leaving, func(n Node) bool { return !n.Leader })},
	} {
		if len(phase.nodes) > 0 {
			return Step{phase.action, phase.nodes[0].ID}
		}
	}
	if i := slices.IndexFunc(target, p.Ready); i >= 0 && len(leaving) > 0 {
		return Step{Transfer, target[i].ID} // the next leader demotes this one
	}
	return Step{}
}

func filter(nodes []Node, keep func(Node) bool) []Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return !keep(n) })
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
