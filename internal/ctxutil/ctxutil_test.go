package ctxutil_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/internal/ctxutil"
)

func TestWithIdleTimeout(t *testing.T) {
	for busyFor, want := range map[time.Duration]time.Duration{0: 10 * time.Second, 25 * time.Second: 40 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			ctx, cancel := ctxutil.WithIdleTimeout(t.Context(), 10*time.Second, func() bool { return time.Since(start) < busyFor })
			defer cancel()
			<-ctx.Done()
			if got := time.Since(start); got != want || !errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
				t.Errorf("busy for %v: ended after %v with %v, want %v", busyFor, got, context.Cause(ctx), want)
			}
		})
	}
}
