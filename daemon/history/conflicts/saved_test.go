package conflicts

import (
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestShowGivesTheTimeOfSaving(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		// seenAfter is how long the daemon took to see the save.
		seenAfter time.Duration
		// keepsTime is true if the file has an old time, as a copy may.
		keepsTime bool
		later     []string
	}{
		"offline":                {},
		"a copy of an old file":  {keepsTime: true},
		"the daemon was stopped": {seenAfter: 5 * time.Hour},
		"moved since":            {later: []string{"mv d e"}},
	} {
		t.Run(name, func(t *testing.T) {
			fx := historytest.New(t)
			fx.Commit("put d/plan.txt base")
			saved := fx.Now.Add(time.Hour)
			laptop := fx.PlanLines("put d/plan.txt other")
			laptop.Changes[0].Saved = entry.TimeOf(saved.Add(c.seenAfter))
			if !c.keepsTime {
				laptop.Changes[0].New.ModTime = entry.TimeOf(saved)
			}
			fx.Now = saved.Add(time.Hour)
			fx.CommitNow("put d/plan.txt current")
			fx.Now = saved.Add(24 * time.Hour)
			fx.Do(laptop)
			for _, line := range c.later {
				fx.Commit(line)
			}
			views := revisions.NewViews(fx.Self, fx.Machine, fx.Local, func() bool { return false })
			t.Cleanup(views.Close)
			s := New(Options{Views: views, Members: fx.Members, Folders: fx.Folders, Quorum: leaderless{}})
			shown, err := s.Show(t.Context(), firstConflict)
			if err != nil {
				t.Fatal(err)
			}
			if !shown.Other.Time.Equal(saved) || !shown.Current.Time.Equal(saved.Add(time.Hour)) {
				t.Errorf("the sides were saved at %v and %v, want %v and an hour later", shown.Other.Time, shown.Current.Time, saved)
			}
		})
	}
}
