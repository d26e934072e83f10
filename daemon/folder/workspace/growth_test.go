package workspace

import (
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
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

func TestEndlessGrowthIsNoImport(t *testing.T) {
	var g growth
	var size, grown int64
	for elapsed := time.Duration(0); elapsed < maxGrowthTime+time.Hour; elapsed += growthPause {
		size += growthStep
		grown = g.observe(size, false, time.Unix(0, 0).Add(elapsed))
	}
	if grown != 0 {
		t.Errorf("an import of %d bytes is still under way", grown)
	}
}

func TestAmpleRoom(t *testing.T) {
	self := id.Node{1}
	for name, c := range map[string]struct {
		room, bytes, otherDisk int64
		server, want           bool
	}{
		"large server":  {2600, 500, 8000, true, true},
		"small server":  {900, 500, 500, true, false},
		"large desktop": {2600, 500, 1000, false, true},
		"laptop":        {1300, 50, 4000, false, false},
	} {
		other := command.Keeper{ID: id.Node{2}, Disk: command.Disk{DiskBytes: c.otherDisk}}
		r := meta.Replication{Keepers: []command.Keeper{other}}
		if c.server {
			r.Servers = []id.Node{self}
		}
		if got := isAmple(c.room, c.bytes, r, self); got != c.want {
			t.Errorf("%s has ample room: %v", name, got)
		}
	}
}
