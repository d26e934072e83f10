package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
)

func newWhyCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "why PATH",
		Short: "Explain why a path is or is not in sync",
		Long: `Explain the sync state of PATH. It may be in sync, ignored, open in a program,
queued, being transferred, waiting for an offline machine, or blocked on this
machine or another.

For a directory or folder, also list up to 20 paths in it that are not in sync.`,
		Example: `  lockstep why ./report.pdf
  lockstep why docs:letters`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return runWhy(cmd.Context(), a, args[0]) },
	}
}

func runWhy(ctx context.Context, a *app, arg string) error {
	svc, t, err := a.daemon.serviceAndSyncedTarget(arg)
	if err != nil {
		return err
	}
	w, err := api.OpWhy.Call(ctx, svc, api.WhyRequest{Target: t})
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, w)
	}
	now := a.env.now()
	name, text := w.Folder+":"+w.Path, render.Text(summary.Path(w.WhyPath, now)...)
	wholeFolder := w.Path == "" && w.Step == "in_sync"
	if wholeFolder {
		text = w.Summary
	}
	fmt.Fprintf(a.out.Stdout, "%s  %s\n", output.Printable(name), output.Printable(text))
	for _, b := range w.WaitingPaths {
		fmt.Fprintf(a.out.Stdout, "  %s  %s\n", output.Printable(b.Path), output.Printable(render.Text(summary.Path(b, now)...)))
	}
	if more := w.Waiting - len(w.WaitingPaths); more > 0 {
		fmt.Fprintf(a.out.Stdout, "  and %s more\n", output.Count(uint64(more)))
	}
	for _, r := range w.PeerReasons {
		if wholeFolder && r.Is(reason.PathOnPeer) { // the summary has the other reasons
			fmt.Fprintf(a.out.Stdout, "  %s\n", output.Printable(render.Text(r)))
		}
	}
	return nil
}
