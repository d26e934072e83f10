package relay

import (
	"cmp"
	"net/netip"
	"slices"
	"time"
)

const (
	// shedInterval is how often backlogs are measured. They can exceed their limit by what arrives in that time.
	shedInterval = 100 * time.Millisecond
	// paceIntervals is about how many of those intervals a circuit's pace looks back.
	paceIntervals = 4
	// smallBacklog is never worth ending a circuit for. All circuits together can have it within the limit.
	smallBacklog = 16 << 10
)

// backlog is what the kernel holds for a circuit. Its buffers grow to megabytes with the circuit's speed, and fill
// when a receiver stalls. Fixed ones, small enough for all circuits at once, would make every transfer slow.
type backlog struct {
	circuit
	bytes int64
	pace  int64 // bytes passed on lately
}

// delay is proportional to the time that b takes to clear. Unlike the time since the last byte, a trickle does not
// hide it.
func (b backlog) delay() float64 { return float64(b.bytes) / float64(b.pace+1) }

// shed ends circuits until the backlogs of the others fit the pool's limit.
func (p *circuitPool) shed() {
	p.mu.Lock()
	open := slices.Clone(p.open)
	p.mu.Unlock()
	backlogs := make([]backlog, len(open))
	for i, c := range open {
		backlogs[i] = backlog{
			circuit: c,
			bytes:   queuedBytes(c.caller.raw) + queuedBytes(c.node.raw),
			pace:    c.caller.samplePace() + c.node.samplePace(),
		}
	}
	for _, c := range excess(backlogs, p.maxBacklog) {
		// Both come first, because ending one side closes the other.
		c.caller.discardOnClose()
		c.node.discardOnClose()
		c.caller.end()
	}
}

// excess returns the circuits that must end for the rest to fit limit, the most stalled first.
func excess(backlogs []backlog, limit int64) (ended []circuit) {
	var large []backlog
	var total int64
	byNetwork := make(map[netip.Prefix]int64)
	for _, b := range backlogs {
		if b.bytes <= smallBacklog {
			limit -= b.bytes
			continue
		}
		large = append(large, b)
		total += b.bytes
		byNetwork[b.nodeNetwork()] += b.bytes
	}
	slices.SortFunc(large, func(a, b backlog) int { return cmp.Compare(b.delay(), a.delay()) })
	// Whoever has the secret and a fast line could otherwise make a member's slow line look like the stalled one.
	holdsMost := func(b backlog) bool { return byNetwork[b.nodeNetwork()] > total/2 }
	for total > limit && len(large) > 0 {
		i := max(0, slices.IndexFunc(large, holdsMost))
		worst := large[i]
		large = slices.Delete(large, i, i+1)
		total -= worst.bytes
		byNetwork[worst.nodeNetwork()] -= worst.bytes
		ended = append(ended, worst.circuit)
	}
	return ended
}
