// Command lockstep syncs folders between machines and keeps their version history.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/lockstep-sync/lockstep/cli"
)

func main() {
	relaxTimers(os.Args[1:])
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// The first signal starts a graceful shutdown. A second one kills the process.
	context.AfterFunc(ctx, stop)
	os.Exit(cli.Main(ctx, cli.System(), os.Args[1:]))
}
