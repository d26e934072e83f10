package purge

import (
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

func TestExpiry(t *testing.T) {
	day := func(n int) time.Time { return time.Unix(1_800_000_000, 0).Add(time.Duration(n) * 24 * time.Hour) }
	type step struct{ removed, earliest, latest int }
	// Only the last step of each case expires the folder.
	for name, steps := range map[string][]step{
		"correct clocks":        {{0, 0, 0}, {0, 29, 29}, {0, 30, 30}},
		"leader behind":         {{-400, 0, 0}, {-400, 29, 29}, {-400, 30, 30}},
		"behind at the removal": {{-400, -400, 0}, {-400, 1, 1}, {-400, 30, 30}},
		"jump ahead":            {{0, 0, 0}, {0, 1, 400}, {0, 30, 30}},
		"removed again":         {{0, 0, 0}, {20, 31, 31}, {20, 61, 61}},
	} {
		var state removals
		for i, s := range steps {
			var expired []meta.Folder
			all := []meta.Folder{{ID: id.Folder{1}}, {ID: id.Folder{2}, Removed: true, Restorable: true, RemovedAt: day(s.removed)}}
			if state, expired = state.update(all, day(s.earliest), day(s.latest)); len(expired) != (i+1)/len(steps) {
				t.Errorf("%s, step %d: expired %v", name, i, expired)
			}
		}
	}
}
