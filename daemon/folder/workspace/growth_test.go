package workspace

import (
	"testing"
	"time"
)

func TestGrowthAddsUpUntilAPause(t *testing.T) {
	var g growth
	now := time.Unix(0, 0)
	for i, step := range []struct {
		wait       time.Duration
		size, want int64 // in steps
	}{
		{0, 100, 0}, {time.Second, 101, 1}, {growthPause, 103, 3}, {growthPause, 103, 3}, {time.Second, 103, 0},
		{time.Hour, 50, 0}, {time.Second, 52, 2},
	} {
		now = now.Add(step.wait)
		if got := g.observe(step.size*growthStep, false, now) / growthStep; got != step.want {
			t.Errorf("step %d: the folder has grown by %d, want %d", i, got, step.want)
		}
	}
}
