package pause

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
)

func options(t *testing.T) Options {
	t.Helper()
	return Options{Home: home.Dir(t.TempDir()), Now: time.Now, Log: slog.New(slog.DiscardHandler)}
}

func set(t *testing.T, m *Switch, paused bool, length time.Duration) {
	t.Helper()
	if err := m.Set(paused, m.End(length)); err != nil {
		t.Fatal(err)
	}
}

func expect(t *testing.T, when string, m *Switch, want api.PausedBy) {
	t.Helper()
	if got := m.State().PausedBy; got != want {
		t.Fatalf("%s: paused by %q, want %q", when, got, want)
	}
}

func TestTimedPauseFollowsTheWallClock(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var slept atomic.Int64
		o := options(t)
		o.Now = func() time.Time { return time.Now().Add(time.Duration(slept.Load())) }
		set(t, Open(o), true, time.Hour)
		time.Sleep(time.Hour)
		expect(t, "after it ran out without a daemon", Open(o), "")

		set(t, Open(o), true, 2*time.Hour)
		m := Open(o)
		go m.Run(t.Context())
		time.Sleep(time.Hour)
		expect(t, "after a restart", m, api.PausedByMachine)
		slept.Store(int64(time.Hour))
		time.Sleep(clockCheck)
		synctest.Wait()
		expect(t, "after sleeping", m, "")
		slept.Store(0)
		expect(t, "after the clock was set back", Open(o), "")
	})
}

func TestResumeAllowsOneMeteredConnection(t *testing.T) {
	t.Parallel()
	o := options(t)
	m := Open(o)
	m.SetConnection("phone", true)
	set(t, m, true, -time.Second)
	m = Open(o)
	expect(t, "after a timed pause", m, api.PausedByMetered)
	set(t, m, false, 0)
	m.SetConnection("", false)
	m = Open(o)
	m.SetConnection("phone", true)
	expect(t, "after reconnecting", m, "")
	m.SetConnection("train", true)
	expect(t, "on another metered connection", m, api.PausedByMetered)
	set(t, m, false, 0)
	m.SetConnection("home", false)
	m.SetConnection("train", true)
	expect(t, "on the next trip", m, api.PausedByMetered)
	set(t, m, true, 0)
	m.SetConnection("home", false)
	expect(t, "after the user paused too", m, api.PausedByMachine)
}
