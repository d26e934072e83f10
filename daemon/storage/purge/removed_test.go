package purge

import (
	"log/slog"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/storage/gc"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta"
)

func TestExpiry(t *testing.T) {
	day := func(n int) time.Time { return time.Unix(1_800_000_000, 0).Add(time.Duration(n) * 24 * time.Hour) }
	// A step has the day of the removal in the log, and the day on this machine's clock. Unless the machine
	// has just booted, it has run since the previous step.
	type step struct {
		removed, shown int
		booted         bool
	}
	// Only the last step of each case expires the folder.
	for name, steps := range map[string][]step{
		"correct clocks":        {{0, 0, true}, {0, 29, false}, {0, 30, false}},
		"leader behind":         {{-400, 0, true}, {-400, 29, false}, {-400, 30, false}},
		"leader ahead":          {{10, 0, true}, {10, 39, false}, {10, 40, false}},
		"behind at the removal": {{-400, -400, true}, {-400, 0, true}, {-400, 29, false}, {-400, 30, false}},
		"jump ahead":            {{0, 0, true}, {0, 400, true}, {0, 429, false}, {0, 430, false}},
		"removed again":         {{0, 0, true}, {20, 31, false}, {20, 60, false}, {20, 61, false}},
	} {
		fx := historytest.New(t)
		var clock *gc.Clock
		for i, s := range steps {
			fx.Now = day(s.shown)
			if s.booted {
				clock = newClock(fx)
			}
			all := []meta.Folder{{ID: id.Folder{1}}, {ID: id.Folder{2}, Removed: true, Restorable: true, RemovedAt: day(s.removed)}}
			if expired := expiredFolders(all, clock); len(expired) != (i+1)/len(steps) {
				t.Errorf("%s, step %d: %d folders have expired", name, i, len(expired))
			}
		}
	}
}

func newClock(fx *historytest.Fixture) *gc.Clock {
	clock, err := gc.NewClock(gc.ClockOptions{
		Machine: fx.Machine, Local: fx.Local, Members: fx.Members, Log: slog.New(slog.DiscardHandler),
		Now: func() time.Time { return fx.Now },
	})
	if err != nil {
		fx.T.Fatal(err)
	}
	return clock
}
