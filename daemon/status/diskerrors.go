package status

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// DiskErrors remembers the most recent I/O error (EIO) that was logged. Such errors
// often disappear on a retry, so the user might otherwise not notice that a disk is
// failing. The zero value is ready to use.
type DiskErrors struct{ last atomic.Pointer[diskError] }

type diskError struct {
	at      time.Time
	message string // log message
	err     error
}

// notice describes the last error if it occurred within noticePeriod, or returns nil.
func (d *DiskErrors) notice(now time.Time) *reason.Reason {
	e := d.last.Load()
	if e == nil || now.Sub(e.at) >= noticePeriod {
		return nil
	}
	return reason.DiskError(fmt.Sprintf("%s: %v", e.message, e.err), e.at)
}

// Handler returns a log handler that records I/O errors in d and forwards to next.
func (d *DiskErrors) Handler(next slog.Handler) slog.Handler { return diskErrorHandler{next, d} }

// diskErrorHandler inspects log records for I/O errors and passes them on.
type diskErrorHandler struct {
	slog.Handler
	errors *DiskErrors
}

// Enabled implements slog.Handler. Warnings are inspected regardless of the log level.
func (l diskErrorHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn || l.Handler.Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (l diskErrorHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn {
		r.Attrs(func(a slog.Attr) bool {
			err, ok := a.Value.Any().(error)
			if ok = ok && errors.Is(err, syscall.EIO); ok {
				l.errors.last.Store(&diskError{r.Time, r.Message, err})
			}
			return !ok
		})
	}
	if !l.Handler.Enabled(ctx, r.Level) {
		return nil
	}
	return l.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (l diskErrorHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return diskErrorHandler{l.Handler.WithAttrs(attrs), l.errors}
}

// WithGroup implements slog.Handler.
func (l diskErrorHandler) WithGroup(name string) slog.Handler {
	return diskErrorHandler{l.Handler.WithGroup(name), l.errors}
}
