package gc

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/retention"
)

// A lone node cannot tell a clock that is six months ahead from having been off for six months.
// It says so until it has run for a day, and the six months never count towards the ages of revisions.
func TestClockAhead(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.Now = time.Now().Add(-180 * 24 * time.Hour)
	fx.Commit("put f one")
	fx.Commit("put f two")
	fx.Commit("put f three")
	fx.Apply(meta.Envelope{Node: fx.Self, Session: fx.Session, Sequence: 2}, command.FolderCmd{
		Op: command.FolderSet, ID: fx.Folder, Options: map[string]string{retention.Option: "all=30d"},
	})
	if due, err := fx.duePolicies(fx.Now); err != nil || len(due) > 0 {
		t.Fatal(due, err)
	}
	check := func(when string, trusted bool, pruned uint64, due int) {
		t.Helper()
		res, err := fx.Retention(context.Background(), api.RetentionRequest{Folder: "docs"}, nil)
		if err != nil || res.Pruned != pruned || strings.Contains(res.Notice, "clock is 17") == trusted {
			t.Errorf("%s: would prune %d, notice %q, error %v", when, res.Pruned, res.Notice, err)
		}
		result := api.GCResult{DryRun: true}
		if err := fx.applyPolicies(context.Background(), &result, nil); err != nil || (result.Notice == "") != (res.Notice == "") || (len(result.Retention) > 0) != (pruned > 0) {
			t.Errorf("%s: gc: %+v, %v", when, result, err)
		}
		if list, err := fx.duePolicies(time.Now()); err != nil || len(list) != due {
			t.Errorf("%s: %d policies are due, %v", when, len(list), err)
		}
	}
	run := func(d time.Duration) {
		fx.clock.updated = fx.clock.updated.Add(-d)
		fx.clock.steady.Shown = fx.clock.steady.Shown.Add(-d)
	}

	fx.restart(t) // no trusted time has been saved yet
	check("after startup", false, 0, 0)
	fx.Now = time.Now().Add(-time.Hour)
	fx.Commit("put f four")
	fx.restart(t)
	check("after a commit with the new time and a crash", false, 0, 0)
	if trusted := fx.clock.state; strings.Contains(fmt.Sprint(trusted.Time, trusted.Pending), "m=") {
		t.Errorf("%v has a monotonic reading, which would hide clock changes", trusted)
	}
	run(clockWait / 2)
	check("after half a day", false, 0, 0)
	fx.clock.record(time.Now())
	fx.restart(t)
	check("after a restart", false, 0, 0)
	run(clockWait / 2)
	check("after a day", true, 0, 1)
	fx.clock.record(time.Now())
	fx.restart(t)
	check("after a day and a restart", true, 0, 1)
	run(30 * day)
	check("after a month", true, 2, 1)
}

func TestTrustedTime(t *testing.T) {
	t.Parallel()
	type step struct {
		uptime, clock time.Duration // uptime since the last step; clock reading relative to the start
		confirmed     bool
		want          time.Duration // trusted time relative to the start
	}
	week := func(n int, want time.Duration) step {
		return step{uptime: 6 * time.Hour, clock: time.Duration(n) * 7 * day, want: want}
	}
	for name, steps := range map[string][]step{
		"runs":                {{uptime: 9 * day, clock: 9 * day, want: 9 * day}},
		"off overnight":       {{clock: 16 * time.Hour, want: 16 * time.Hour}, {uptime: 8 * time.Hour, clock: 40 * time.Hour, want: 40 * time.Hour}},
		"confirmed by a peer": {{clock: 90 * day, confirmed: true, want: 90 * day}},
		"corrected in time": {
			{clock: 90 * day}, {uptime: day - 1, clock: 91*day - 1, want: day - 1}, {uptime: 1, clock: day, want: day},
			{clock: 90 * day, want: day}, {uptime: day - 1, clock: 91*day - 1, want: 2*day - 1}, // a second jump restarts the wait
		},
		"off for months": {{clock: 90 * day}, {uptime: day, clock: 91 * day, want: 91 * day}},
		"on for a few hours a week": {
			week(1, 6*time.Hour), week(2, 12*time.Hour), week(3, 18*time.Hour), week(4, day), week(5, 8*day),
		},
		"second jump while waiting": { // the first jump's wait does not count for the second
			{clock: 5 * day}, {uptime: day - 1, clock: 90 * day, want: day - 1}, {uptime: 1, clock: 90 * day, want: 6 * day},
			{clock: 90 * day, want: 6 * day},
		},
		"set back after a trusted jump": {{clock: 90 * day}, {uptime: day, clock: 91 * day, want: 91 * day}, {clock: day, want: 91 * day}, {uptime: day, clock: 2 * day, want: 2 * day}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			begin := time.Date(2026, 11, 23, 10, 0, 0, 0, time.UTC)
			k := trustedTime{Time: begin}
			for i, s := range steps {
				k = k.advance(s.uptime, begin.Add(s.clock), s.confirmed)
				if got := k.Time.Sub(begin); got != s.want {
					t.Errorf("step %d: trusted time is %s, want %s", i+1, got, s.want)
				}
			}
		})
	}
}
