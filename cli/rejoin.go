package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

func newRejoinCommand(a *app) *cobra.Command {
	var request api.RejoinRequest
	cmd := &cobra.Command{
		Use:   "rejoin",
		Short: "Bring this machine back into its cluster",
		Long: `Run this when "lockstep status" suggests it. It needs no invite.

If "lockstep recover" was run while the other machines were still in use, there
are two clusters. This command makes this machine leave its own for the other.

A copy of a machine halts if it starts while its original is running. This
command joins it as a new machine. With --take-over it replaces the original
instead, which must be switched off and cannot return without an invite.
If the machine has halted although it was never copied, use --resume.

The machine keeps its files, and its edits are sent to the others. A file that
both sides changed becomes a conflict. Machines that you removed and access
that you revoked or lowered, on either side, stay that way.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runRejoin(cmd.Context(), a, request) },
	}
	cmd.Flags().BoolVarP(&a.prompt.Yes, "yes", "y", false, "do not ask for confirmation")
	cmd.Flags().StringVar(&request.Name, "name", "", "the `NAME` of a copy that joins as a new machine")
	cmd.Flags().BoolVar(&request.TakeOver, "take-over", false, "make this copy the real machine, in place of its original")
	cmd.Flags().BoolVar(&request.Resume, "resume", false, "start again unchanged, because this machine is not a copy")
	return cmd
}

func runRejoin(ctx context.Context, a *app, request api.RejoinRequest) error {
	home, err := a.env.home()
	if err != nil {
		return err
	}
	svc := a.daemon.serviceAt(home)
	if err := confirmRejoin(ctx, a, svc); err != nil {
		return err
	}
	bar := a.out.StartProgress("rejoining")
	res, err := api.OpRejoin.Call(ctx, svc, request)
	bar.Stop()
	if err != nil {
		return err
	}
	if err := waitForJoin(ctx, a, home, api.JoinResult{ID: res.ID}); err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	as := ""
	if res.Name != "" {
		as = " as " + output.Printable(res.Name)
	}
	_, err = fmt.Fprintf(a.out.Stdout, "this machine has rejoined the cluster%s and is sending its edits; see `lockstep status`\n", as)
	return err
}

func haltedAsCopy(st api.Status) bool {
	return slices.ContainsFunc(st.Cluster.Reasons, func(r *reason.Reason) bool { return r.Is(reason.StoppedDuplicate) })
}

// confirmRejoin asks before the machine leaves its side of a split.
func confirmRejoin(ctx context.Context, a *app, svc api.Service) error {
	if !a.prompt.ShouldAsk() {
		return nil
	}
	st, err := api.OpStatus.Call(ctx, svc, api.StatusRequest{})
	if err != nil || st.Cluster.Split == nil {
		return err
	}
	fmt.Fprintf(a.out.Stderr, "This machine will continue with the history, tags and settings of %s.\nIt keeps its files and edits. What you have removed or revoked on either side stays that way.\n",
		output.Printable(render.Nodes(st.Cluster.Split.Nodes)))
	return a.prompt.Confirm(ctx, "Rejoin?", errors.New("rejoin: nothing was changed"))
}
