package appgate

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/historytest"
)

// conditions is what the rest of a machine tells its gate.
type conditions struct {
	replayed                 chan struct{}
	isCompared, isSuperseded atomic.Bool
	gate                     *Gate
}

// withGate runs a gate on a simulated clock. wantOpen checks it after some time has passed.
func withGate(t *testing.T, test func(c *conditions, wantOpen func(after time.Duration, want bool))) {
	machine := historytest.New(t).Machine
	synctest.Test(t, func(t *testing.T) {
		c := &conditions{replayed: make(chan struct{})}
		g := New(Options{
			Machine: machine, CompareTime: CompareTime, IsSuperseded: c.isSuperseded.Load, Changed: func() {},
			WaitReplayed: func(context.Context) error {
				<-c.replayed
				return nil
			},
			IsCompared: func(context.Context) bool { return c.isCompared.Load() },
			Witnesses:  func() []string { return nil },
		})
		c.gate = g
		go func() {
			if err := g.Run(t.Context()); err != nil {
				t.Error(err)
			}
		}()
		test(c, func(after time.Duration, want bool) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			if got := g.IsOpen(); got != want {
				t.Errorf("open is %v, want %v", got, want)
			}
		})
	})
}

func TestOpensAsSoonAsTheMachineHasCaughtUp(t *testing.T) {
	withGate(t, func(c *conditions, wantOpen func(time.Duration, bool)) {
		c.isCompared.Store(true)
		wantOpen(time.Hour, false)
		close(c.replayed)
		wantOpen(0, true)
		c.isSuperseded.Store(true)
		wantOpen(0, false)
	})
}

func TestWaitsForTheUnreachableOnlyForAWhile(t *testing.T) {
	withGate(t, func(c *conditions, wantOpen func(time.Duration, bool)) {
		close(c.replayed)
		wantOpen(CompareTime/2, false)
		wantOpen(CompareTime/2, true)
	})
}

func TestHoldKeepsAppsOutBeforeAndDuringARenewal(t *testing.T) {
	withGate(t, func(c *conditions, wantOpen func(time.Duration, bool)) {
		c.isCompared.Store(true)
		close(c.replayed)
		wantOpen(0, true)
		renewed := make(chan error)
		go func() { _ = c.gate.Hold(context.Background(), func() error { return <-renewed }) }()
		wantOpen(0, false)
		wantOpen(time.Hour, false)
		renewed <- context.DeadlineExceeded
		wantOpen(0, true)
	})
}
