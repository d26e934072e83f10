package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
)

func newInviteLsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List the invites that can still be used",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return runInviteLs(cmd.Context(), a) },
	}
}

func runInviteLs(ctx context.Context, a *app) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	invites, err := api.OpInvites.Call(ctx, svc, api.InvitesRequest{})
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSONArray(a.out.Stdout, invites)
	}
	if len(invites) == 0 {
		_, err = fmt.Fprintln(a.out.Stdout, "there are no unused invites")
		return err
	}
	t := output.NewTable("ID", "CREATED ON", "CREATED", "EXPIRES", "ROLE")
	machines := machineTitlesOf(ctx, svc)
	for _, inv := range invites {
		t.Add(inv.ID, machines.Of(inv.Node), output.Time(inv.Created), output.Time(inv.Expires), inv.Role)
	}
	return t.Print(a.out.Stdout)
}

func newInviteRevokeCommand(a *app) *cobra.Command {
	var r api.InviteRevokeRequest
	cmd := &cobra.Command{
		Use:   "revoke [ID]",
		Short: "Make an invite unusable",
		Long: `Revoke an unused invite, whichever machine created it. ID comes from
"lockstep invite ls", and can also be the token. After a theft, use --all,
because the stolen machine may have tokens from the others.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Invite = strings.Join(args, "")
			if r.All == (r.Invite != "") {
				return badUsage("invite revoke: give either an ID from `lockstep invite ls` or --all")
			}
			return runInviteRevoke(cmd.Context(), a, r)
		},
	}
	cmd.Flags().BoolVar(&r.All, "all", false, "revoke every unused invite")
	return cmd
}

func runInviteRevoke(ctx context.Context, a *app, r api.InviteRevokeRequest) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	revoked, err := api.OpInviteRevoke.Call(ctx, svc, r)
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSONArray(a.out.Stdout, revoked)
	}
	switch {
	case len(revoked) > 0:
	case r.All:
		fmt.Fprintln(a.out.Stdout, "there are no unused invites")
	default:
		fmt.Fprintln(a.out.Stdout, "that invite has already expired or been revoked")
	}
	for _, inv := range revoked {
		fmt.Fprintf(a.out.Stdout, "revoked invite %s, which was created on %s\n", inv.ID, inv.Node)
	}
	return nil
}
