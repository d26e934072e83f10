package status

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestNotifierWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewNotifier()
		start := time.Now()
		expectWait := func(n uint64, want time.Duration) {
			t.Helper()
			start = time.Now()
			if err := c.wait(t.Context(), n, time.Minute); err != nil || time.Since(start) != want {
				t.Errorf("waited %s, %v; want %s", time.Since(start), err, want)
			}
		}
		n, _ := c.current()
		expectWait(n+1, 0)
		expectWait(n, time.Minute)
		go func() {
			time.Sleep(time.Second)
			c.publish()
		}()
		expectWait(n, time.Second)
		expectWait(n, 0)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if n, _ = c.current(); !errors.Is(c.wait(ctx, n, time.Minute), context.Canceled) {
			t.Error("wait ignored the canceled context")
		}
		c.Notify()
		c.Notify() // must not block without a reader
	})
}
