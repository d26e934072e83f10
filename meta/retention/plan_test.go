package retention

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func parse(t testing.TB, text string) Policy {
	t.Helper()
	p, err := Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// at parses a time such as "11-23 10:00". The year defaults to 2026.
func at(t testing.TB, text string) time.Time {
	t.Helper()
	x, err := time.Parse("2006-01-02 15:04", text)
	if err != nil {
		x, err = time.Parse("01-02 15:04", text)
		x = x.AddDate(2026, 0, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	return x
}

func times(t testing.TB, list ...string) (out []int64) {
	t.Helper()
	for _, x := range list {
		out = append(out, at(t, x).UnixNano())
	}
	return out
}

// verdicts formats the verdict for each revision, oldest first. "-" means pruned.
func verdicts(t testing.TB, p Policy, now time.Time, h History) (out []string) {
	t.Helper()
	_, err := p.Plan(now, h, func(v Verdict) error {
		reasons := strings.Join(v.Reasons, " ")
		if reasons == "" {
			reasons = "-"
		}
		out = append(out, fmt.Sprint(v.Revision, " ", reasons))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Reverse(out)
	return out
}

func TestPlan(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, policy string
		now          string
		times        []string
		dropped      []command.RevisionRange
		pins         []Pin
		want         []string
	}{
		{name: "nothing", policy: "last=1", now: "11-23 10:00"},
		{name: "everything", policy: "all", now: "11-23 10:00", times: []string{"01-01 10:00", "11-23 09:00"}, want: []string{"1 all", "2 head all"}},
		{
			// Revision 2 is months old, but it was the head until yesterday.
			name: "age counts from when it was replaced", policy: "all=2d", now: "11-23 10:00",
			times: []string{"02-01 10:00", "03-01 10:00", "11-22 10:00", "11-22 11:00"},
			want:  []string{"1 -", "2 all=2d", "3 all=2d", "4 head all=2d"},
		},
		{
			name: "the last of each day", policy: "daily=3d", now: "11-23 10:00",
			times: []string{"11-18 08:00", "11-19 08:00", "11-21 08:00", "11-21 09:00", "11-22 08:00", "11-22 09:00", "11-23 08:00", "11-23 09:00"},
			want:  []string{"1 -", "2 daily=3d", "3 -", "4 daily=3d", "5 -", "6 daily=3d", "7 -", "8 head daily=3d"},
		},
		{
			name: "weeks begin on Monday, years in January", policy: "weekly=all,yearly=all", now: "2027-01-20 10:00",
			times: []string{"2026-12-27 23:59", "2026-12-28 00:00", "2026-12-31 23:59", "2027-01-03 23:59", "2027-01-04 00:00"},
			want:  []string{"1 weekly=all", "2 -", "3 yearly=all", "4 weekly=all", "5 head weekly=all yearly=all"},
		},
		{
			// The same month in different years is a different bucket.
			name: "the last of each month", policy: "monthly=all", now: "2027-02-10 10:00",
			times: []string{
				"2025-11-30 10:00", "2026-11-01 00:00", "2026-11-30 23:59", "2026-12-01 00:00", "2026-12-31 23:59", "2027-01-01 00:00", "2027-02-01 00:00",
			},
			want: []string{"1 monthly=all", "2 -", "3 monthly=all", "4 -", "5 monthly=all", "6 monthly=all", "7 head monthly=all"},
		},
		{
			name: "last=N ignores age", policy: "last=2", now: "2030-11-23 10:00",
			times: []string{"01-18 08:00", "01-18 09:00", "01-18 10:00"}, want: []string{"1 -", "2 last=2", "3 head last=2"},
		},
		{
			name: "tags and conflicts", policy: "last=1", now: "11-23 10:00",
			times: []string{"01-18 08:00", "01-18 09:00", "01-18 10:00"},
			pins:  []Pin{{1, "tag b"}, {2, "conflict 7"}, {1, "tag a"}, {9, "tag beyond head"}},
			want:  []string{"1 tag b tag a", "2 conflict 7", "3 head last=1"},
		},
		{
			// If a day's last revision is already pruned, the last remaining one represents the
			// day.
			name: "already pruned", policy: "daily=all,last=2", now: "11-23 10:00",
			times:   []string{"11-20 08:00", "11-20 09:00", "11-20 10:00", "11-21 09:00", "11-22 09:00"},
			dropped: []command.RevisionRange{{First: 3, Last: 4}},
			want:    []string{"1 -", "2 daily=all last=2", "5 head daily=all last=2"},
		},
		{
			// Setting the clock back ten days must not age the revisions committed afterwards.
			name: "clock set back", policy: "all=1d,daily=all", now: "11-23 10:00",
			times: []string{"11-19 08:00", "11-20 08:00", "11-10 08:00", "11-10 09:00", "11-11 09:00", "11-22 11:00"},
			want:  []string{"1 daily=all", "2 all=1d daily=all", "3 all=1d", "4 all=1d daily=all", "5 all=1d daily=all", "6 head all=1d daily=all"},
		},
		{
			name: "unset and future timestamps", policy: "hourly=1d", now: "11-23 10:00",
			times: []string{"11-19 08:00", "1970-01-01 00:01", "1970-01-01 00:02", "2099-01-01 00:00", "11-22 11:00", "11-22 11:30"},
			want:  []string{"1 hourly=1d", "2 hourly=1d", "3 hourly=1d", "4 hourly=1d", "5 -", "6 head hourly=1d"},
		},
		{
			name: "future timestamp does not block pruning", policy: "all=1d", now: "11-23 10:00",
			times: []string{"11-17 08:00", "2099-01-01 00:00", "11-18 11:00", "11-19 11:30", "11-20 11:30"},
			want:  []string{"1 -", "2 -", "3 -", "4 -", "5 head all=1d"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			h := History{Times: times(t, c.times...), Dropped: c.dropped, Pins: c.pins}
			if got := verdicts(t, parse(t, c.policy), at(t, c.now), h); !slices.Equal(got, c.want) {
				t.Errorf("got  %q\nwant %q", got, c.want)
			}
		})
	}
}

func TestPlanRanges(t *testing.T) {
	t.Parallel()
	h := History{
		Times: make([]int64, 9), Pins: []Pin{{4, "tag v1"}}, Dropped: []command.RevisionRange{{First: 2, Last: 2}},
	}
	got, err := parse(t, "last=2").Plan(at(t, "11-23 10:00"), h, nil)
	want := []command.RevisionRange{{First: 1, Last: 1}, {First: 3, Last: 3}, {First: 5, Last: 7}}
	if err != nil || !slices.Equal(got.Drop, want) || got.Drops != 5 || got.Keeps != 3 {
		t.Errorf("got %+v, %v; want %v", got, err, want)
	}
}

// model is a history that a test can extend and prune.
type model struct {
	History
	remaining map[id.Revision]bool
}

func (h *model) commit(t time.Time) {
	h.Times = append(h.Times, t.UnixNano())
	h.remaining[id.Revision(len(h.Times))] = true
}

func (h *model) apply(drop []command.RevisionRange) {
	for _, x := range drop {
		for r := x.First; r <= x.Last; r++ {
			delete(h.remaining, r)
		}
	}
	h.Dropped = nil
	for r := id.Revision(1); int(r) <= len(h.Times); r++ {
		if !h.remaining[r] {
			h.Dropped = append(h.Dropped, command.RevisionRange{First: r, Last: r})
		}
	}
}

// steps are intervals between commits, chosen to produce both bursts and long gaps.
var steps = []time.Duration{0, time.Second, 10 * time.Minute, time.Hour, 5 * time.Hour, 24 * time.Hour, 20 * 24 * time.Hour, 200 * 24 * time.Hour}

// Pruning repeatedly at arbitrary times must retain exactly what a single plan over the full
// history retains, including the head and the last N revisions.
func TestRepeatedPlansAreStable(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		p := drawPolicy(t)
		now := time.Date(2026, 11, 20, 10, 0, 0, 0, time.UTC)
		h := model{remaining: make(map[id.Revision]bool)}
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			now = now.Add(rapid.SampledFrom(steps).Draw(t, "step"))
			if rapid.IntRange(0, 3).Draw(t, "commit") > 0 {
				h.commit(now)
				continue
			}
			plan, err := p.Plan(now, h.History, nil)
			if err != nil {
				t.Fatal(err)
			}
			h.apply(plan.Drop)
			wanted := 0
			_, err = p.Plan(now, History{Times: h.Times}, func(v Verdict) error {
				if len(v.Reasons) == 0 {
					return nil
				}
				if wanted++; !h.remaining[v.Revision] {
					t.Fatalf("%s at %s: revision %d was pruned, but %q retains it", p, now, v.Revision, v.Reasons)
				}
				return nil
			})
			if err != nil || wanted != len(h.remaining) {
				t.Fatalf("%s at %s: a single plan retains %d revisions, repeated plans %d: %v", p, now, wanted, len(h.remaining), err)
			}
			if n := len(h.Times); n > 0 && (!h.remaining[id.Revision(n)] || len(h.remaining) < min(n, p.last)) {
				t.Fatalf("%s at %s: head or last N of %d revisions pruned; remaining: %v", p, now, n, h.remaining)
			}
		}
	})
}

// Implausible timestamps must never cause the loss of a revision that correct ones would
// retain.
func TestImplausibleTimestamps(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		p := drawPolicy(t)
		now := time.Date(2026, 11, 20, 10, 0, 0, 0, time.UTC)
		right := model{remaining: make(map[id.Revision]bool)}
		wrong := model{remaining: make(map[id.Revision]bool)}
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			now = now.Add(rapid.SampledFrom(steps).Draw(t, "step"))
			if rapid.IntRange(0, 3).Draw(t, "commit") > 0 {
				right.commit(now)
				stamp := now
				switch rapid.IntRange(0, 5).Draw(t, "clock") {
				case 0:
					stamp = time.Unix(rapid.Int64Range(0, 1e6).Draw(t, "since 1970"), 0)
				case 1:
					stamp = now.AddDate(300-rapid.IntRange(0, 100).Draw(t, "years"), 0, 0)
				}
				wrong.commit(stamp)
				continue
			}
			plan, err := p.Plan(now, wrong.History, nil)
			if err != nil {
				t.Fatal(err)
			}
			wrong.apply(plan.Drop)
			_, err = p.Plan(now, right.History, func(v Verdict) error {
				if len(v.Reasons) > 0 && !wrong.remaining[v.Revision] {
					t.Fatalf("%s at %s: revision %d was pruned, but %q retains it", p, now, v.Revision, v.Reasons)
				}
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	})
}

func BenchmarkPlan(b *testing.B) {
	p := parse(b, "all=30d,hourly=90d,daily=1y,monthly=all,last=100")
	now := at(b, "2036-01-01 00:00")
	h := History{Times: make([]int64, 1e6)}
	for i := range h.Times {
		h.Times[i] = now.Add(time.Duration(i-len(h.Times)) * 5 * time.Minute).UnixNano()
	}
	b.ReportAllocs()
	for b.Loop() {
		if _, err := p.Plan(now, h, nil); err != nil {
			b.Fatal(err)
		}
	}
}

func TestOfflineSavesKeepTheirDays(t *testing.T) {
	var h History
	for i := range 14 { // Two saves a day, committed together.
		h.Times = append(h.Times, at(t, "11-10 09:00").UnixNano())
		h.Saved = append(h.Saved, at(t, "11-01 06:00").Add(time.Duration(i)*12*time.Hour).UnixNano())
	}
	for policy, want := range map[string]uint64{"daily=30d": 7, "all=2d": 14, "all=1h": 1} {
		if plan, err := parse(t, policy).Plan(at(t, "11-11 09:00"), h, nil); err != nil || plan.Keeps != want {
			t.Errorf("%s keeps %d revisions (error %v), want %d", policy, plan.Keeps, err, want)
		}
	}
}

func TestGuestsDisplaceNobodyElse(t *testing.T) {
	t.Parallel()
	h := History{
		Times:  times(t, "11-23 10:00", "11-23 10:01", "11-23 10:02", "11-23 10:03", "11-23 10:04", "11-23 10:05", "11-23 10:06"),
		Guests: []int{3, 0, 0, 1, 2, 2, 2},
	}
	for policy, want := range map[string][]string{
		"last=2":    {"1 -", "2 last=2", "3 last=2", "4 last=2", "5 -", "6 last=2", "7 head last=2"},
		"daily=30d": {"1 -", "2 -", "3 daily=30d", "4 daily=30d", "5 -", "6 -", "7 head daily=30d"},
	} {
		if got := verdicts(t, parse(t, policy), at(t, "11-24 10:00"), h); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", policy, got, want)
		}
	}
}
