package cli

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// SignalContext returns a context that SIGINT, SIGTERM or SIGHUP cancels. After that, SIGINT and
// SIGTERM kill the process. SIGHUP stays ignored if it was ignored at startup, as with nohup.
// Call it once per process.
func SignalContext() context.Context {
	ctx := context.Background()
	if !signal.Ignored(syscall.SIGHUP) {
		// This handler is never removed, because closing a terminal can send SIGHUP twice.
		ctx, _ = signal.NotifyContext(ctx, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx
}
