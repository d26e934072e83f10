package status

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// fakeClock is a manually advanced uptime and wall clock.
type fakeClock struct {
	mu sync.Mutex
	uptime
	at time.Time
}

func (c *fakeClock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.total, c.at = c.total+d, c.at.Add(d)
}

func (c *fakeClock) now() (uptime, time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.uptime, c.at
}

func newTestInterruptions() (*Interruptions, *fakeClock) {
	c := &fakeClock{at: time.Date(2026, 12, 20, 12, 0, 0, 0, time.Local)}
	in := NewInterruptions()
	in.uptime = func() uptime { now, _ := c.now(); return now }
	in.now = func() time.Time { _, at := c.now(); return at }
	in.lastTick = c.uptime
	return in, c
}

func TestPauseDetection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testPauseDetection)
}

func testPauseDetection(t *testing.T) {
	for _, c := range []struct {
		name             string
		elapsed          time.Duration
		suspended, slept bool
		want             string
	}{
		{"no pause", tickInterval, false, false, ""},
		{"SIGCONT without a pause", minSuspension / 2, true, false, ""},
		{"short stall", 8 * time.Second, false, false, ""},
		{"long stall", 40 * time.Second, false, false, "this daemon got no CPU time for 40 s until 12:00:40; this machine has caught up"},
		{"suspended", time.Second, true, false, "this daemon was suspended for 1 s until 12:00:01; this machine has caught up"},
		{"slept", 8*time.Hour + 5*time.Minute, false, true, "this machine slept for 8 h until 20:05:00; this machine has caught up"},
	} {
		in, now := newTestInterruptions()
		now.advance(c.elapsed)
		if c.slept {
			now.slept = c.elapsed
		}
		if c.suspended {
			in.noteResumed()
		}
		in.tick()
		now.advance(time.Second)
		in.tick()
		// The node reports that this node has caught up only after catchUpDelay.
		for _, want := range []string{strings.Replace(c.want, "has caught up", "is catching up", 1), c.want} {
			if got := render.Text(in.reasons(nil)...); got != want {
				t.Errorf("%s: %q, want %q", c.name, got, want)
			}
			now.advance(catchUpDelay)
		}
		now.advance(noticePeriod)
		if got := render.Text(in.reasons(nil)...); got != "" {
			t.Errorf("%s: notice did not expire: %q", c.name, got)
		}
	}
}

// On a busy machine, SIGCONT can arrive after the first tick.
func TestLateResumeSignal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		in, now := newTestInterruptions()
		now.advance(115 * time.Second)
		go func() {
			time.Sleep(700 * time.Millisecond)
			now.advance(700 * time.Millisecond)
			in.noteResumed()
		}()
		in.refresh()
		if got, want := render.Text(in.reasons(nil)...), "this daemon was suspended for 1 min until 12:01:55; this machine is catching up"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// A short suspension looks like the time between two ticks, until SIGCONT arrives.
func TestResumeSignalExplainsPreviousTick(t *testing.T) {
	t.Parallel()
	in, now := newTestInterruptions()
	now.advance(tickInterval)
	in.tick()
	in.noteResumed()
	if got, want := render.Text(in.reasons(nil)...), "this daemon was suspended for 3 s until 12:00:03; this machine is catching up"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPauseWhileAwaitingSignal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		in, now := newTestInterruptions()
		now.advance(minStall)
		go func() {
			time.Sleep(signalWait / 2)
			now.advance(time.Minute)
		}()
		in.refresh()
		in.noteResumed()
		if got, want := render.Text(in.reasons(nil)...), "this daemon was suspended for 1 min until 12:01:10; this machine is catching up"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// A disconnection is reported once it ends. Startup and elections do not count, and
// neither does a disconnection caused by a pause of this process.
func TestDisconnection(t *testing.T) {
	t.Parallel()
	in, now := newTestInterruptions()
	seen := now.at
	voters := func(online ...bool) (out []api.ClusterMember) {
		for i, on := range online {
			out = append(out, api.ClusterMember{Name: string(rune('a' + i)), Online: on, LastSeen: &seen})
		}
		return out
	}
	expect := func(want string) {
		t.Helper()
		got := render.Text(in.reasons([]api.FolderStatus{{State: api.StateSyncing, PendingFiles: 12, LocalChanges: 3}})...)
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	in.observeCluster(false, voters(true, false, false)) // startup
	now.advance(5 * time.Second)
	in.observeCluster(true, voters(true, true, true))
	expect("")
	in.observeCluster(false, voters(true, true, false)) // an election
	in.observeCluster(true, voters(true, true, false))
	expect("")
	seen = now.at
	now.advance(4 * time.Second)
	in.observeCluster(false, voters(true, false, false))
	expect("")
	now.advance(30 * time.Second)
	in.observeCluster(true, voters(true, true, true))
	expect(`"b" and "c" could not be reached for 34 s until 12:00:39; this machine is catching up; receiving 12 paths; processing 3 changed paths`)

	in.observeInSync() // too early: missed commits may not be known yet
	expect("this machine is catching up")
	now.advance(catchUpDelay)
	in.observeInSync()
	expect("this machine has caught up")

	for _, c := range []struct {
		silent time.Duration
		want   string
	}{
		{time.Second, ""}, // a restarting peer
		{3500 * time.Millisecond, `"b" and "c" could not be reached for 3 s`}, // the heartbeat timeout
	} {
		now.advance(time.Hour)
		seen = now.at
		now.advance(c.silent)
		in.observeCluster(false, voters(true, false, false))
		in.observeCluster(true, voters(true, true, true))
		expect(c.want)
	}

	now.advance(time.Hour)
	in.lastTick, seen = now.uptime, now.at
	now.advance(20 * time.Second)
	in.noteResumed()
	in.observeCluster(false, voters(true, false, false))
	now.advance(2 * time.Second)
	in.observeCluster(true, voters(true, true, true))
	expect("this daemon was suspended for 20 s")
}
