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

type recoverOptions struct{ confirmed, dryRun bool }

func newRecoverCommand(a *app) *cobra.Command {
	var o recoverOptions
	cmd := &cobra.Command{
		Use:   "recover --i-know-the-others-are-gone",
		Short: "Continue with this node alone after losing the others",
		Long: `Make this node the cluster's only member, so that it can commit changes again.
Use this when so many voters are permanently lost that a majority can never be
online. Run it on one node only: the one that was online most recently. It is
refused while a majority is online.

If an excluded node comes back, it rejoins automatically and keeps its files.
Its changes are committed, as conflicts if both sides changed a file. Use
"lockstep node rm NAME" to keep it out.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runRecover(cmd.Context(), a, o) },
	}
	cmd.Flags().BoolVar(&o.confirmed, "i-know-the-others-are-gone", false, "confirm that the other voters are lost")
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "only list the nodes that would be excluded")
	return cmd
}

func runRecover(ctx context.Context, a *app, o recoverOptions) error {
	if !o.confirmed && !o.dryRun {
		return badUsage("recover excludes all other nodes from the cluster; confirm with --i-know-the-others-are-gone, or preview with --dry-run")
	}
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	res, err := api.OpRecover.Call(ctx, svc, api.RecoverRequest{DryRun: o.dryRun})
	if err != nil {
		return err
	}
	if !o.dryRun {
		if err := waitForRecovery(ctx, svc); err != nil {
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
	format := "this node is now the only member; excluded nodes: %s\n"
	if o.dryRun {
		format = "this node would become the only member; excluded nodes: %s\n"
	}
	_, err = fmt.Fprintf(a.out.stdout, format, others)
	if err == nil && !o.dryRun && len(res.Others) > 0 {
		_, err = fmt.Fprintln(a.out.stdout, "an excluded node rejoins automatically if it comes back; use `lockstep node rm NAME` to prevent that")
	}
	return err
}

// waitForRecovery waits until the node has restarted as a single-node cluster with a quorum.
func waitForRecovery(ctx context.Context, svc api.Service) error {
	ctx, cancel := context.WithTimeout(ctx, recoverTimeout)
	defer cancel()
	for {
		st, err := api.OpStatus.Call(ctx, svc, api.StatusRequest{})
		if err == nil && st.Cluster.HasQuorum && len(st.Cluster.Nodes) == 1 {
			return nil
		}
		select {
		case <-ctx.Done():
			return api.Errorf(api.CodeTimeout, "recover: the node did not restart within %s", recoverTimeout).WithHint("see `lockstep status`")
		case <-time.After(100 * time.Millisecond):
		}
	}
}
