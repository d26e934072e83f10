package voters

import (
	"math"
	"time"
)

const (
	// SampleInterval is how often a running node must call Uptime.Observe.
	SampleInterval = time.Minute
	// halfLife is long enough that nights and weekends do not reorder the nodes.
	halfLife = 7 * 24 * time.Hour
	// probation is the downtime with which a new node starts. Without it, a laptop would look like
	// a server until its first night.
	probation = 24 * time.Hour
	// maxGap is the longest plausible time between samples. A longer one means that the clock has
	// been set, as on a machine that boots in 1970.
	maxGap = 365 * 24 * time.Hour
)

// Uptime is an exponentially weighted average of the time that a node was available. The zero
// value describes a new node. The JSON form is stored on disk.
//
// Each node measures itself and reports the result, so that all leaders rank the nodes alike.
// Measuring each other would not work: two laptops that sleep at the same time would each find the
// other always online, and pass the vote back and forth.
type Uptime struct {
	// Up and Down are the weights of the time spent available and unavailable.
	Up   float64 `json:"up"`
	Down float64 `json:"down"`
	// Sampled is the wall-clock time of the last sample.
	Sampled time.Time `json:"sampled"`
}

// Observe accounts for the time since the last sample. If samples were missed, the node was
// stopped or asleep, and that time counts as unavailable.
func (u *Uptime) Observe(now time.Time, available bool) {
	now = now.Round(0) // the monotonic clock stops during sleep
	elapsed := now.Sub(u.Sampled)
	if u.Sampled.IsZero() {
		elapsed = probation
	}
	u.Sampled = now
	if elapsed < 0 || elapsed > maxGap {
		return
	}
	decay := math.Exp2(-float64(elapsed) / float64(halfLife))
	u.Up *= decay
	u.Down *= decay
	if available && elapsed <= 2*SampleInterval {
		u.Up += 1 - decay
	} else {
		u.Down += 1 - decay
	}
}

// Percent returns the average, from 0 to 100.
func (u *Uptime) Percent() int {
	if u.Up <= 0 || u.Down < 0 {
		return 0
	}
	return int(math.Round(100 * (u.Up / (u.Up + u.Down))))
}
