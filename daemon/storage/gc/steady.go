package gc

import (
	"encoding/json"
	"fmt"
	"maps"
	"time"
)

const (
	steadyTimeKey = "steady" // local note: steadyTime
	// firstSeenPrefix, followed by a topic, names the local note that holds the steady time at which each key of
	// the topic was first passed to Ages.
	firstSeenPrefix = "first-seen/"
)

// steadyTime is a stopwatch that survives restarts. It follows this machine's clock, but leaves out every gap or
// jump of more than maxClockJump. Such a gap may mean that the machine was off, but also that its clock was or is
// wrong, and counting it could then expire history early. Other machines' clocks have no influence on the
// stopwatch.
type steadyTime struct {
	// Counted is the time on the stopwatch.
	Counted time.Duration `json:"counted"`
	// Shown is the last reading of the system clock.
	Shown time.Time `json:"shown"`
}

// advance returns the state after elapsed uptime, given the clock reading now.
func (s steadyTime) advance(elapsed time.Duration, now time.Time) steadyTime {
	now = now.Round(0) // The monotonic reading would hide jumps.
	next := steadyTime{Counted: s.Counted + elapsed, Shown: now}
	jump := now.Sub(s.Shown.Add(elapsed))
	// Small jumps back count too. Otherwise a clock that is set back and forth would gain time.
	if jump.Abs() <= maxClockJump {
		next.Counted += jump
	}
	return next
}

// counted returns the steady time at the clock reading now.
func (c *Clock) counted(now time.Time) time.Duration {
	c.safeNow(now)
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.steady.Counted
}

// Ages returns how long this machine has known each of keys, measured in steady time (see steadyTime). Callers must
// check this age as well as a timestamp before they let something expire, because a timestamp from a clock that was
// behind makes a new thing look old.
//
// The age of a key starts at the first call that includes the key. keys must list everything that still exists in
// the topic, because Ages forgets the keys that are left out.
func (c *Clock) Ages(topic string, keys []string) []time.Duration {
	return c.agesAt(c.now(), topic, keys)
}

func (c *Clock) agesAt(now time.Time, topic string, keys []string) []time.Duration {
	c.noting.Lock()
	defer c.noting.Unlock()
	counted := c.counted(now)
	var old map[string]time.Duration
	if _, err := c.local.ReadNote(firstSeenPrefix+topic, &old); err != nil {
		old = nil // The ages start again, which only keeps things longer.
	}
	firstSeen := make(map[string]time.Duration)
	ages := make([]time.Duration, len(keys))
	for i, key := range keys {
		seen, known := old[key]
		if !known {
			seen = counted
		}
		firstSeen[key] = seen
		ages[i] = max(0, counted-seen)
	}
	if !maps.Equal(old, firstSeen) {
		c.note(firstSeenPrefix+topic, firstSeen)
	}
	return ages
}

// note saves a value that contains steady times. It saves the stopwatch first, so that after a crash the value is
// not ahead of the stopwatch. A failure is only logged: whatever was not saved counts as first seen later, and so
// is kept longer.
func (c *Clock) note(name string, value any) {
	err := c.save(false)
	if err == nil {
		err = c.writeNote(name, value, false)
	}
	if err != nil {
		c.log.Warn("could not save the age of history", "error", err)
	}
}

func (c *Clock) writeNote(name string, value any, sync bool) error {
	data, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("encode note %q: %w", name, err)
	}
	return c.local.SetNote(name, data, sync)
}
