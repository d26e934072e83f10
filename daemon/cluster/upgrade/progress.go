package upgrade

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
)

const (
	// gracePeriod is how long the previous release can be reinstalled after all members have been upgraded.
	gracePeriod = 7 * 24 * time.Hour
	// minStep is long so that an idle disk can spin down.
	minStep = 6 * time.Hour
	// maxStep keeps the grace period from being used up by a holiday, or by setting the clock of a board
	// that starts without one.
	maxStep = 24 * time.Hour
)

// Program describes the release that a member ran when it was last heard from. It is zero if it never was.
type Program struct {
	Version  string      `json:"version"`
	MaxLevel level.Level `json:"max_level"`
}

// member is what the decisions need to know about one member, which may be this node.
type member struct {
	Program
	id   id.Node
	name string
}

// supportedByAll returns the highest level that every member is known to support.
func supportedByAll(members []member) level.Level {
	lowest := level.Max()
	for _, m := range members {
		lowest = min(lowest, m.MaxLevel)
	}
	return lowest
}

// countdown measures for how long all members have supported a level that is not in use yet.
type countdown struct {
	Target  level.Level   `json:"target"`
	Elapsed time.Duration `json:"elapsed_ns"`
	Counted time.Time     `json:"counted"` // when Elapsed was last increased
}

// advance returns the countdown at now. supported is the result of supportedByAll.
func (c countdown) advance(present, supported level.Level, now time.Time) countdown {
	now = now.Round(0) // The monotonic clock stands still while a laptop sleeps.
	step := now.Sub(c.Counted)
	switch {
	case supported <= present:
		return countdown{}
	case supported != c.Target:
		return countdown{Target: supported, Counted: now}
	case step < 0:
		c.Counted = now
	case step >= minStep:
		c.Elapsed += min(step, maxStep)
		c.Counted = now
	}
	return c
}

func (c countdown) isOver() bool { return c.Elapsed >= gracePeriod }

// daysLeft rounds up, and is at least 1.
func (c countdown) daysLeft() int {
	const day = 24 * time.Hour
	return max(1, int((gracePeriod-c.Elapsed+day-1)/day))
}

// describe says what an upgrade waits for, or returns nil if none is under way.
func describe(present level.Level, members []member, c countdown) *reason.Reason {
	newest := present
	for _, m := range members {
		newest = max(newest, m.MaxLevel)
	}
	var unheard, leftOut, older []string
	for _, m := range members {
		switch {
		case m.MaxLevel == 0:
			unheard = append(unheard, m.name)
		case m.MaxLevel < present:
			leftOut = append(leftOut, m.name)
		case m.MaxLevel < newest:
			older = append(older, m.name)
		}
	}
	switch {
	case len(leftOut) > 0:
		return reason.UpgradeLeftOut(leftOut)
	case newest == present:
		return nil
	case len(older) > 0:
		return reason.UpgradeAwaitsOlder(older)
	case len(unheard) > 0:
		return reason.UpgradeAwaitsUnheard(unheard)
	}
	return reason.UpgradeGracePeriod(c.daysLeft())
}
