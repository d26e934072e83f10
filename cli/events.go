package cli

import (
	"context"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
)

func newEventsCommand(a *app) *cobra.Command {
	var since string
	var noFollow bool
	cmd := &cobra.Command{
		Use:   "events",
		Short: "Stream this machine's events as JSON",
		Long: `Print events as they occur, one JSON object per line, until interrupted. Events
report commits, folder states, conflicts, blocked paths and changes to the cluster.

To resume a stream, pass the epoch and seq of the last event you received to
--since. Only recent events are stored, and they do not survive a restart of the
daemon. An event of kind "gap" tells you that some were missed.`,
		Example: `  lockstep service events
  lockstep service events --since 0 --no-follow`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runEvents(cmd.Context(), a, since, noFollow) },
	}
	f := cmd.Flags()
	f.StringVar(&since, "since", "", "start after event `[EPOCH:]N`; 0 replays all stored events")
	f.BoolVar(&noFollow, "no-follow", false, "exit instead of waiting for new events")
	return cmd
}

func runEvents(ctx context.Context, a *app, since string, noFollow bool) error {
	r := api.EventsRequest{NoFollow: noFollow}
	if since != "" {
		number := since
		if epoch, n, ok := strings.Cut(since, ":"); ok {
			r.Epoch = epoch
			number = n
		}
		n, err := strconv.ParseUint(number, 10, 64)
		if err != nil {
			return badUsage("events: invalid --since %q: use N or EPOCH:N, from an event's seq and epoch", since)
		}
		r.Since = &n
	}
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	return api.OpEvents.Call(ctx, svc, r, func(e api.Event) error { return output.PrintJSON(a.out.Stdout, e) })
}
