package drive_test

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/internal/id"
)

func TestWatchKeepsTheTopIgnoreFileLoaded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fx := newTreesFixture(t, nil)
		fx.Commit("put .lockstepignore first")
		var connected atomic.Bool
		var attempts, fetched atomic.Int64
		read := func(context.Context, id.Folder, api.DriveEntry, int64, int64, io.Writer) error {
			attempts.Add(1)
			if !connected.Load() {
				return reason.Errorf(reason.DriveUnavailable(""), "no machine is connected")
			}
			fetched.Add(1)
			return nil
		}
		writer := drive.NewWriter(drive.WriterOptions{Trees: fx.trees, Machine: fx.Machine, ReadTo: read})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() {
			done <- writer.Watch(ctx, api.DriveWatchRequest{Folder: "docs"}, func(api.DriveEvent) error { return nil })
		}()
		expect := func(want int64) {
			t.Helper()
			time.Sleep(time.Hour)
			if got := fetched.Load(); got != want {
				t.Errorf("the rules were fetched %d times, want %d", got, want)
			}
		}
		synctest.Wait()
		connected.Store(true)
		expect(1)
		fx.Commit("put other 1")
		expect(1)
		fx.Commit("put .lockstepignore second")
		expect(2)

		connected.Store(false)
		fx.Commit("put .lockstepignore third")
		expect(2)
		before := attempts.Load()
		expect(2)
		if attempts.Load() != before {
			t.Error("an idle watch keeps trying")
		}
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}
