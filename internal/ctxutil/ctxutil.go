// Package ctxutil provides helpers for working with contexts.
package ctxutil

import (
	"context"
	"time"
)

// Sleep waits for d. If ctx is done first, it returns the context's cause.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}

// WithIdleTimeout returns a context that is canceled, with the cause context.DeadlineExceeded, after
// the first period d that begins and ends while busy returns false. The first period counts as having
// begun that way. busy is called from another goroutine.
func WithIdleTimeout(ctx context.Context, d time.Duration, busy func() bool) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for was := false; Sleep(ctx, d) == nil; {
			is := busy()
			if !was && !is {
				cancel(context.DeadlineExceeded)
			}
			was = is
		}
	}()
	return ctx, func() { cancel(nil) }
}
