package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// recoverTimeout limits how long recover waits for the node to restart.
const recoverTimeout = 30 * time.Second

type recoverOptions struct{ confirmed, removeOthers, dryRun bool }

func newRecoverCommand(a *app) *cobra.Command {
	var o recoverOptions
	cmd := &cobra.Command{
		Use:   "recover --i-know-the-others-are-gone",
		Short: "Continue with this machine alone after losing the others",
		Long: `Make this machine the cluster's only member, so that it can commit changes
again. Use this when so many voters are permanently lost that a majority can
never be online. Run it on one machine only: the one that was online most
recently. It is refused while a majority is online.

If an excluded machine comes back, it rejoins automatically and keeps its files.
If it has a quorum or newer history, both sides report a split instead, and you
run "lockstep rejoin" on the side that should give way.

After a theft, add --remove-others. Every other machine then needs a new invite,
and the command works even if a majority is online. This is implied on a machine
that was removed.

All shares are suspended, because this machine may have missed a revocation.
Resume those that you still want with "lockstep share set".`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runRecover(cmd.Context(), a, o) },
	}
	cmd.Flags().BoolVar(&o.confirmed, "i-know-the-others-are-gone", false, "confirm that the other voters are lost")
	cmd.Flags().BoolVar(&o.removeOthers, "remove-others", false, "keep all other machines out until they get new invites")
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "only list the machines that would be excluded")
	return cmd
}

func runRecover(ctx context.Context, a *app, o recoverOptions) error {
	if !o.confirmed && !o.dryRun {
		return badUsage("recover excludes all other machines from the cluster; confirm with --i-know-the-others-are-gone, or preview with --dry-run")
	}
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	began := time.Now()
	res, err := api.OpRecover.Call(ctx, svc, api.RecoverRequest{RemoveOthers: o.removeOthers, DryRun: o.dryRun})
	if err != nil {
		return err
	}
	if !o.dryRun {
		if err := waitForRecovery(ctx, svc, began); err != nil {
			return err
		}
	}
	if a.out.json {
		if res.Others == nil {
			res.Others = []string{}
		}
		return printJSON(a.out.stdout, res)
	}
	others := "none"
	if len(res.Others) > 0 {
		others = strings.Join(res.Others, ", ")
	}
	format := "this machine is now the only member; excluded machines: %s\n"
	if o.dryRun {
		format = "this machine would become the only member; excluded machines: %s\n"
	}
	_, err = fmt.Fprintf(a.out.stdout, format, others)
	printSuspendedShares(a.out.stdout, res.Suspended, o.dryRun)
	if err != nil || o.dryRun || len(res.Others) == 0 {
		return err
	}
	advice := "an excluded machine can rejoin if it comes back; use `lockstep node rm NAME` to prevent that"
	if res.OthersRemoved {
		advice = "to bring back each machine that you trust, run `lockstep invite` here and `lockstep join TOKEN` there"
	}
	_, err = fmt.Fprintln(a.out.stdout, advice)
	return err
}

// waitForRecovery waits until the node has restarted since began as a single-node cluster with a quorum.
func waitForRecovery(ctx context.Context, svc api.Service, began time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, recoverTimeout)
	defer cancel()
	for {
		st, err := api.OpStatus.Call(ctx, svc, api.StatusRequest{})
		restarted := st.Node.UptimeS <= time.Since(began).Seconds()
		if err == nil && restarted && st.Cluster.HasQuorum && len(st.Cluster.Nodes) == 1 {
			return nil
		}
		select {
		case <-ctx.Done():
			return api.Errorf(api.CodeTimeout, "recover: the machine did not restart within %s", recoverTimeout).WithHint("see `lockstep status`")
		case <-time.After(100 * time.Millisecond):
		}
	}
}
