// Command lockstep syncs folders between machines and keeps their version history.
package main

import (
	"os"

	"github.com/lockstep-sync/lockstep/cli"
)

func main() {
	relaxTimers(os.Args[1:])
	os.Exit(cli.Main(cli.SignalContext(), cli.System(), os.Args[1:]))
}
