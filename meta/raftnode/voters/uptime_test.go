package voters

import (
	"testing"
	"time"
)

const day = 24 * time.Hour

var monday = time.Date(2024, 1, 1, 9, 0, 0, 0, time.UTC)

// A schedule reports whether a machine is awake.
type schedule func(time.Time) bool

func daily(from, to int) schedule {
	return func(t time.Time) bool { return t.Hour() >= from && t.Hour() < to }
}

func weekend(t time.Time) bool { return t.Weekday() == time.Saturday || t.Weekday() == time.Sunday }

// Over two months, the only vote of a pair moves to a server within two days, and otherwise stays.
func TestVoteFollowsUptime(t *testing.T) {
	server := daily(0, 24)
	office := func(t time.Time) bool { return !weekend(t) && daily(9, 19)(t) }
	home := func(t time.Time) bool { return daily(18, 23)(t) || weekend(t) && daily(10, 23)(t) }
	for _, tc := range []struct {
		name  string
		awake [2]schedule // the first has the vote
		moves int
	}{
		{"laptop and server", [2]schedule{office, server}, 1},
		{"busy laptop and server", [2]schedule{daily(7, 23), server}, 1},
		{"server and laptop", [2]schedule{server, office}, 0},
		{"two servers", [2]schedule{server, server}, 0},
		{"laptops that sleep together", [2]schedule{office, office}, 0},
		{"office and home", [2]schedule{office, home}, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			nodes, moves := parse(t, "A b"), 0
			var uptimes [2]Uptime
			for now := monday; now.Sub(monday) < 60*day; now = now.Add(SampleInterval) {
				for i, awake := range tc.awake {
					if nodes[i].Online = awake(now); nodes[i].Online {
						uptimes[i].Observe(now, true)
						nodes[i].Uptime = uptimes[i].Percent()
					}
				}
				if now.Minute() == 0 && nodes[0].Online && nodes[1].Online && converge(t, nodes) != "" {
					moves++
					if now.Sub(monday) > 2*day {
						t.Errorf("the vote moved after %v", now.Sub(monday))
					}
				}
			}
			if moves != tc.moves {
				t.Errorf("the vote moved %d times, want %d", moves, tc.moves)
			}
		})
	}
}

func TestUptime(t *testing.T) {
	var u Uptime
	now := monday
	run := func(d time.Duration, available bool) {
		for end := now.Add(d); now.Before(end); now = now.Add(SampleInterval) {
			u.Observe(now, available)
		}
	}
	check := func(when string, low, high int) {
		t.Helper()
		if got := u.Percent(); got < low || got > high {
			t.Errorf("%s: uptime is %d%%, want %d to %d", when, got, low, high)
		}
	}
	check("at first", 0, 0)
	run(time.Hour, true)
	check("after an hour", 1, 5)
	run(4*day, true)
	check("after four days", growUptime, 90)
	run(90*day, true)
	check("after three months", 100, 100)
	u.Observe(time.Unix(0, 0), true)
	u.Observe(now, true)
	check("after a boot without a clock", 100, 100)
	now = now.Add(7 * day)
	u.Observe(now, true)
	check("after a week asleep", 50, 50)
	run(7*day, false)
	check("after another week without a network", 25, 25)
}
