package relay

import (
	"slices"
	"testing"
)

func TestBacklogsEndTheirOwnCircuits(t *testing.T) {
	t.Parallel()
	const home, thief = 1, 100
	for name, flood := range map[string]struct {
		firstNetwork, networks int
		bytes, pace            int64
	}{
		"stalled at the members' node": {home, 1, 2 << 20, 0},
		"trickling from everywhere":    {thief, 1000, 2 << 20, 4 << 10},
		"small from everywhere":        {thief, 1000, 100 << 10, 0},
		"faster than the members":      {thief, 1, 2 << 20, 8 << 20},
	} {
		at := func(network int) circuit { return circuit{node: socketAt(t, network)} }
		busy := backlog{circuit: at(home), bytes: 6 << 20, pace: 100 << 10}
		idle := backlog{circuit: at(home), bytes: 2 << 10}
		all := []backlog{busy, idle}
		for i := range 1000 {
			c := at(flood.firstNetwork + i%flood.networks)
			all = append(all, backlog{circuit: c, bytes: flood.bytes, pace: flood.pace})
		}
		ended := excess(all, defaultLimits.syncBacklog)
		if slices.Contains(ended, busy.circuit) || slices.Contains(ended, idle.circuit) {
			t.Errorf("%s: a member's circuit was ended", name)
		}
		fit := (defaultLimits.syncBacklog - busy.bytes - idle.bytes) / flood.bytes
		if left := 1000 - len(ended); int64(left) != fit {
			t.Errorf("%s: %d circuits are left, want %d", name, left, fit)
		}
	}
}
