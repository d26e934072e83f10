package peers

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// requestOverhead estimates the HTTP and TLS overhead of a request or response in bytes.
	// The transport has exact counts, but not per folder.
	requestOverhead = 200
	// maxCounted limits the number of folders with counters, since peers can send arbitrary
	// folder IDs.
	maxCounted = 4096
)

// Traffic counts a folder's object and proposal traffic since the daemon started.
type Traffic struct {
	// Sent and Received are bytes on the wire. Header sizes are estimated.
	Sent, Received uint64
	// ObjectsSent and ObjectsReceived count chunks and manifest nodes.
	ObjectsSent, ObjectsReceived uint64
	// PendingObjects and PendingBytes measure what running pulls have yet to receive.
	PendingObjects, PendingBytes int64
}

type counters struct {
	sent, received         atomic.Uint64
	objectsOut, objectsIn  atomic.Uint64
	pending, pendingLength atomic.Int64
	sources                sourceLog
}

func (c *counters) startPull(want []Want) {
	var n int64
	for _, w := range want {
		n += int64(w.Len)
	}
	c.pending.Add(int64(len(want)))
	c.pendingLength.Add(n)
}

func (c *counters) delivered(w Want) {
	c.objectsIn.Add(1)
	c.pending.Add(-1)
	c.pendingLength.Add(-int64(w.Len))
}

func (c *counters) finishPull(want []Want, state []atomic.Uint32) {
	for i, w := range want {
		if state[i].Load() != wantDone {
			c.pending.Add(-1)
			c.pendingLength.Add(-int64(w.Len))
		}
	}
}

// A trafficTable holds the counters of each folder. It is safe for concurrent use.
type trafficTable struct {
	mu      sync.Mutex
	folders map[id.Folder]*counters
}

// find returns the counters of folder f, or nil if it has none.
func (t *trafficTable) find(f id.Folder) *counters {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.folders[f]
}

// counters returns the counters of folder f. Folders beyond maxCounted share those of the zero
// folder.
func (t *trafficTable) counters(f id.Folder) *counters {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.folders[f]
	if c == nil {
		if len(t.folders) >= maxCounted {
			f = id.Folder{}
		}
		if c = t.folders[f]; c == nil {
			c = &counters{}
			t.folders[f] = c
		}
	}
	return c
}

// Traffic returns the counters of folder f. Cluster-wide proposals count towards the zero
// folder.
func (o *Objects) Traffic(f id.Folder) Traffic {
	c := o.traffic.find(f)
	if c == nil {
		return Traffic{}
	}
	return Traffic{
		Sent: c.sent.Load(), Received: c.received.Load(),
		ObjectsSent: c.objectsOut.Load(), ObjectsReceived: c.objectsIn.Load(),
		PendingObjects: c.pending.Load(), PendingBytes: c.pendingLength.Load(),
	}
}

// sourceLog records when each peer last delivered an object of one folder.
type sourceLog struct {
	mu   sync.Mutex
	last map[id.Node]time.Time
}

// record notes that peer n delivered a verified object.
func (g *sourceLog) record(n id.Node) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.last == nil {
		g.last = make(map[id.Node]time.Time)
	}
	g.last[n] = time.Now()
}

// Sources returns the peers that delivered objects of folder f within the given time, sorted by
// ID.
func (o *Objects) Sources(f id.Folder, within time.Duration) (out []id.Node) {
	c := o.traffic.find(f)
	if c == nil {
		return nil
	}
	c.sources.mu.Lock()
	defer c.sources.mu.Unlock()
	for n, at := range c.sources.last {
		if time.Since(at) < within {
			out = append(out, n)
		}
	}
	slices.SortFunc(out, func(a, b id.Node) int { return bytes.Compare(a[:], b[:]) })
	return out
}
