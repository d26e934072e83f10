package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
)

func newDebugCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{Use: "debug", Short: "Inspect the running daemon", Hidden: true}
	cmd.AddCommand(
		&cobra.Command{
			Use:   "trace PATH",
			Short: "Show how long each step of a path's latest sync took",
			Args:  cobra.ExactArgs(1),
			RunE:  func(cmd *cobra.Command, args []string) error { return runTrace(cmd.Context(), a, args[0]) },
		},
		newProfileCommand(a),
	)
	return requireSubcommand(cmd)
}

func newProfileCommand(a *app) *cobra.Command {
	seconds := 0
	cmd := &cobra.Command{
		Use:   "profile NAME",
		Short: "Write a profile or execution trace of the daemon to stdout",
		Long: `Write a profile for "go tool pprof", or an execution trace for "go tool trace",
to stdout. NAME is one of:

  cpu        CPU usage (default: 30 seconds)
  block      where goroutines block (default: 10 seconds)
  mutex      lock contention (default: 10 seconds)
  allocs     allocations since startup, or during --seconds
  heap       memory in use
  goroutine  the stacks of all goroutines
  trace      an execution trace (default: 1 second)`,
		Example: "  lockstep debug profile cpu --seconds 10 > cpu.pprof\n  go tool pprof -top cpu.pprof",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if seconds < 0 {
				return badUsage("invalid --seconds %d: use a positive number", seconds)
			}
			home, err := a.env.home()
			if err != nil {
				return err
			}
			name := args[0]
			if name == "cpu" {
				name = "profile" // pprof's own name for it
			}
			if seconds > 0 {
				name = fmt.Sprintf("%s?seconds=%d", name, seconds)
			}
			return api.NewClient(home).Profile(cmd.Context(), name, a.out.Stdout)
		},
	}
	cmd.Flags().IntVar(&seconds, "seconds", 0, "record for `N` seconds")
	return cmd
}

func runTrace(ctx context.Context, a *app, arg string) error {
	svc, t, err := a.daemon.serviceAndTarget(arg)
	if err != nil {
		return err
	}
	steps, err := api.OpTrace.Call(ctx, svc, api.TraceRequest{Target: t})
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSONArray(a.out.Stdout, steps)
	}
	tab := output.NewTable("STEP", "TIME", "ELAPSED", "DETAIL")
	tab.Right = map[int]bool{2: true}
	var last time.Time
	for _, s := range steps {
		after := ""
		if !last.IsZero() {
			after = s.Time.Sub(last).Round(10 * time.Microsecond).String()
		}
		last = s.Time
		tab.Add(s.Name, s.Time.Local().Format("15:04:05.000000"), after, output.Printable(s.Detail))
	}
	return tab.Print(a.out.Stdout)
}
