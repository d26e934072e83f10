package peers

import (
	"encoding/binary"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Nodes that pull the same revision at the same time form a swarm. Each one fetches a share of
// the chunks from a seed, which is a peer that has everything, and gets the rest from the other
// swarm peers. The seeds thus send each chunk about once. Shares are assigned by rendezvous
// hashing and need no coordination. If nodes disagree about who is in the swarm, some chunks
// are just sent more often.
//
// An assignment is only a hint. A pull that has nothing else to do reclaims the chunks of slow
// swarm peers and fetches them from a seed.

const (
	// unassigned is the owner of a chunk that may be requested from any peer.
	unassigned = -1
	// minSwarmBytes is the smallest pull for which swarming saves time on a fast link.
	minSwarmBytes = 4 << 20
	// swarmStreams limits a pull's concurrent requests to one swarm peer. Most of them are
	// polls.
	swarmStreams = 2
	// The interval for polling a swarm peer doubles from minPause to maxPause.
	minPause = 20 * time.Millisecond
	maxPause = 320 * time.Millisecond
	// maxMissingPolls limits the polls for a chunk that the peer is not pulling.
	// maxPendingPolls limits those for a chunk that it is pulling and no seed has.
	maxMissingPolls = 4
	maxPendingPolls = 10
	// A peer is lagging if chunks were reclaimed from it maxReclaims times and it delivered
	// less than 1/lagRatio of its share. No pull assigns it chunks for lagPenalty.
	maxReclaims = 2
	lagRatio    = 4
	lagPenalty  = 20 * time.Second
	// Priority tiers that follow ranks 0 to 2.
	tierSlow   = 3
	tierOthers = 6
)

// swarmState is a pull's view of the swarm. The slices are indexed like pull.want.
type swarmState struct {
	owner     []int8      // index of the assigned peer, or unassigned
	retryAt   []time.Time // earliest time of the next poll
	polls     []uint8     // number of unsuccessful polls
	wake      time.Time   // earliest future retryAt, or zero
	idleSince time.Time   // when the pull started waiting only for swarm peers
}

// rendezvousScore ranks node n for object d. The node with the highest score fetches it from a
// seed.
func rendezvousScore(n id.Node, d id.Digest) uint64 {
	x := binary.BigEndian.Uint64(n[:]) ^ binary.BigEndian.Uint64(d[:])
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9 // splitmix64's finalizer
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// assign divides the chunks among the swarm peers and this node, provided that the pull is
// large enough and there is a seed.
func (l *pull) assign() {
	var size, seeds, swarmPeers int
	slowSeeds := true // each is known to need a second or more for the pull
	for _, w := range l.want {
		size += w.Len
	}
	for i := range l.owner {
		l.owner[i] = unassigned
	}
	for m := range l.members {
		switch c := &l.members[m]; {
		case c.suspended: // neither a seed nor pulling
		case c.behind:
			swarmPeers++
		default:
			seeds++
			if rate := c.source.in.rate.Load(); rate == 0 || rate > int64(size) {
				slowSeeds = false
			}
		}
	}
	isSlowImport := slowSeeds && !l.small && l.rank.priority == Ordinary // Its pulls are kept short.
	isLarge := size >= minSwarmBytes || isSlowImport
	if !isLarge || seeds == 0 || swarmPeers == 0 {
		return
	}
	now := time.Now().UnixNano()
	var eligible []int // peers that can be given a share
	for m := range l.members {
		c := &l.members[m]
		c.inSwarm = c.behind && !c.suspended
		c.pause = minPause
		if c.inSwarm && now >= c.source.laggingUntil.Load() {
			eligible = append(eligible, m)
		}
	}
	self := l.objects.transport.Self()
	for i, w := range l.want {
		if w.Kind != chunks.Chunk {
			continue
		}
		best := rendezvousScore(self, w.ID)
		for _, m := range eligible {
			if s := rendezvousScore(l.members[m].source.node, w.ID); s > best {
				best = s
				l.owner[i] = int8(m)
			}
		}
		if o := l.owner[i]; o != unassigned {
			l.members[o].assigned++
		}
	}
}

// tier returns the priority of member m as a source for object i. Lower is better, and -1 means
// that it must not be asked now.
func (l *pull) tier(i, m int, now time.Time) int {
	c := &l.members[m]
	if c.dead || l.tried[i]&(1<<m) != 0 || c.busy >= c.reach.streams() {
		return -1
	}
	owner := int(l.owner[i])
	if !c.inSwarm {
		switch {
		case owner != unassigned:
			return -1
		case c.slow:
			return c.rank + tierSlow
		}
		return c.rank
	}
	if c.busy >= swarmStreams || now.Before(l.retryAt[i]) {
		return -1
	}
	switch {
	case owner == m:
		return 0
	case owner != unassigned || l.hasUntriedSeed(i):
		return -1
	}
	return tierOthers
}

// hasUntriedSeed reports whether a peer outside the swarm may still have object i.
func (l *pull) hasUntriedSeed(i int) bool {
	for m := range l.members {
		if c := &l.members[m]; !c.inSwarm && !c.dead && l.tried[i]&(1<<m) == 0 {
			return true
		}
	}
	return false
}

// handleSwarmResult schedules further polls for the objects that a swarm peer did not have.
func (l *pull) handleSwarmResult(f *request, now time.Time) {
	c := &l.members[f.member]
	if f.received > 0 {
		c.lastDelivery = now
		c.pause = minPause
		c.delivered += f.received
	} else {
		c.pause = min(2*c.pause, maxPause)
	}
	retryLater := func(i, limit int) {
		l.polls[i]++
		if int(l.polls[i]) >= limit {
			l.giveUp(i, f.member)
			l.polls[i] = 0
			return
		}
		l.retryAt[i] = now.Add(c.pause)
	}
	waiting := !l.idleSince.IsZero() // polling would only delay the pull
	for _, i := range f.missing {
		if waiting {
			l.giveUp(i, f.member)
			continue
		}
		retryLater(i, maxMissingPolls)
	}
	for _, i := range f.soon {
		if l.hasUntriedSeed(i) {
			l.retryAt[i] = now.Add(c.pause) // reclaimFromSlowPeers limits the wait
			continue
		}
		retryLater(i, maxPendingPolls)
	}
	if f.err != nil {
		for _, i := range f.owned {
			if int(l.owner[i]) == f.member {
				l.owner[i] = unassigned
			}
		}
	}
}

// reclaimFromSlowPeers takes chunks back from slow swarm peers once the pull has no other work. A peer is
// slow if it has delivered nothing recently, or if its estimated remaining time is long
// compared with the pull so far.
func (l *pull) reclaimFromSlowPeers(now time.Time) {
	// Reclaimed chunks cost a seed a second upload. That saves no time while the seeds have other work
	// for this pull, whether that is pending or running.
	awaited := make(map[int][]int) // by the member whose share they are in
	for _, i := range l.pending {
		if l.state[i].Load() != wantOpen {
			continue
		}
		if owner := int(l.owner[i]); owner != unassigned {
			awaited[owner] = append(awaited[owner], i)
		} else if l.hasUntriedSeed(i) {
			l.idleSince = time.Time{}
			return
		}
	}
	for running := range l.requests {
		if !l.members[running.member].inSwarm {
			l.idleSince = time.Time{}
			return
		}
	}
	if len(awaited) == 0 {
		l.idleSince = time.Time{}
		return
	}
	if l.idleSince.IsZero() {
		l.idleSince = now
	}

	patience := l.objects.hedgeAfter
	idle := now.Sub(l.idleSince)
	elapsed := now.Sub(l.started)
	for member, share := range awaited {
		peer := &l.members[member]
		// Silence counts only from when it began to hold up the pull.
		silent := idle
		if peer.lastDelivery.After(l.idleSince) {
			silent = now.Sub(peer.lastDelivery)
		}
		// This assumes that the peer keeps the pace that it has had since the pull started.
		remaining := time.Duration(float64(elapsed) * float64(len(share)) / float64(max(peer.delivered, 1)))
		hasStopped := peer.dead || silent > patience
		isTooSlow := idle > patience/3 && remaining > max(patience, elapsed/4)
		if !hasStopped && !isTooSlow {
			continue
		}
		if !hasStopped {
			share = share[len(share)/2:] // the half that the peer would fetch last
		}
		// Compare progress instead of time, since load can slow down every node.
		peer.reclaims++
		if peer.reclaims >= maxReclaims && lagRatio*peer.delivered < peer.assigned {
			peer.source.laggingUntil.Store(now.Add(lagPenalty).UnixNano())
		}
		for _, i := range share {
			l.owner[i] = unassigned
		}
	}
}
