package history

import (
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestActivity(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	start := fx.Now
	minute := func(n int) time.Time { return start.Add(time.Duration(n) * time.Minute) }
	check := func(since, until, first time.Time, want ...uint64) {
		t.Helper()
		a, err := fx.Activity(t.Context(), api.ActivityRequest{Folder: "docs", Since: since, Until: until, Buckets: len(want)})
		var got []uint64
		for i, b := range a.Buckets {
			if i > 0 && !b.Start.Equal(a.Buckets[i-1].End) {
				t.Errorf("gap before bucket %d", i)
			}
			got = append(got, b.Revisions)
		}
		if err != nil || !slices.Equal(got, want) || !a.First.Equal(first) {
			t.Errorf("got %v from %v (%v), want %v from %v", got, a.First, err, want, first)
		}
	}
	var unset time.Time
	check(unset, unset, unset, 0, 0)
	for range 100 { // revision n is at minute n
		fx.Commit("put f a")
		fx.Commit("put f b")
	}
	check(minute(-100), minute(400), minute(1), 0, 99, 100, 1, 0)
	check(minute(60), minute(80), minute(1), 10, 11)
	fx.Prune(1, 19)
	fx.Prune(100, 114)
	check(unset, minute(200), minute(20), 80, 86)
	fx.Now = minute(195) // the clock goes back
	fx.CommitNow("put f c")
	check(minute(194), minute(202), minute(20), 8, 0)

	for _, r := range []api.ActivityRequest{
		{Buckets: -1}, {Buckets: api.MaxActivityBuckets + 1},
		{Since: minute(2), Until: minute(1)}, {Since: start.AddDate(-500, 0, 0)},
	} {
		r.Folder = "docs"
		if _, err := fx.Activity(t.Context(), r); api.CodeOf(err) != api.CodeUsage {
			t.Errorf("%+v: %v, want a usage error", r, err)
		}
	}
}
