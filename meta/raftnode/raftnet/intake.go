package raftnet

import (
	"sync"
	"time"
)

const (
	// heartbeatSize is more than a request without entries takes, in bytes.
	heartbeatSize = 1 << 10
	// intakeGap is the silence after which a transfer of the log counts as over.
	intakeGap = 15 * time.Second
)

// Intake measures the entries and snapshots that are arriving. The applied index does not show that,
// because on a slow line a single request takes minutes. It is safe for concurrent use.
type Intake struct {
	mu    sync.Mutex
	bytes int64
	last  time.Time
}

func (i *Intake) add(n int) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if time.Since(i.last) > intakeGap {
		i.bytes = 0
	}
	i.bytes += int64(n)
	i.last = time.Now()
}

// Current returns the bytes that have arrived since the last silence, or 0 during one.
func (i *Intake) Current() int64 {
	i.mu.Lock()
	defer i.mu.Unlock()
	if time.Since(i.last) > intakeGap {
		return 0
	}
	return i.bytes
}
