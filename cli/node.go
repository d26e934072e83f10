package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

func newMachineCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "machine",
		Short: "List and manage your machines",
		Long: `Every machine syncs files. One, three or five of them are also voters: a change
is committed once a majority of the voters, called a quorum, has recorded it.
The voters elect a leader to order the commits. The remaining machines are
learners, which can be offline without delaying commits. Votes move
automatically to the machines that are online the most. If exactly one machine
is a server, it is the only voter.`,
	}
	cmd.AddCommand(
		&cobra.Command{
			Use:   "ls",
			Short: "List the machines with their roles, connections and versions",
			Args:  cobra.NoArgs,
			RunE:  func(cmd *cobra.Command, _ []string) error { return runNodeLs(cmd.Context(), a) },
		},
		newNodeRmCommand(a), newNodeSetCommand(a), newNodeTransferCommand(a),
		newNodeVoteCommand(a, "promote", "always", "Make a machine a voter"),
		newNodeVoteCommand(a, "demote", "never", "Make a machine a learner (non-voter)"),
	)
	cmd.AddCommand(newInitCommand(a), newJoinCommand(a), newLeaveCommand(a), newRejoinCommand(a), newUpgradeCommand(a))
	return requireSubcommand(cmd)
}

func runNodeLs(ctx context.Context, a *app) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	nodes, err := api.OpNodes.Call(ctx, svc, api.NodesRequest{})
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSONArray(a.out.Stdout, nodes)
	}
	var sb strings.Builder
	if err := writeNodes(&sb, nodes, tableStyle{colour: a.out.UsesColour(a.out.Stdout), roles: true}); err != nil {
		return err
	}
	st, err := api.OpStatus.Call(ctx, svc, api.StatusRequest{})
	if err != nil {
		return err
	}
	// The voters also appear offline to a removed node, and the notice tells the two apart.
	votersOffline := summary.QuorumAdvice(api.ClusterStatus{Nodes: nodes}) != nil
	if votersOffline && st.Cluster.Notice != "" {
		output.Wrap(&sb, "\n", 0, output.OneLine(withCommands(st.Cluster.Notice, st.Cluster.Reasons...)))
	}
	if st.Cluster.Upgrade != nil {
		output.Wrap(&sb, "\n", 0, output.OneLine(render.ForTerminal(st.Cluster.Upgrade)))
	}
	_, err = fmt.Fprint(a.out.Stdout, sb.String())
	return err
}

func newNodeRmCommand(a *app) *cobra.Command {
	var r api.NodeRemoveRequest
	cmd := &cobra.Command{
		Use:   "rm NAME",
		Short: "Remove a machine from the cluster",
		Long: `Remove a machine, for example because the machine was retired or stolen. Run
this on any other machine. NAME can also be the first 8 characters of the
machine's ID.

The cluster then rejects the machine's connections and its unused invite tokens.
Its files and history are not erased. If it is a voter, another machine must be
able to take over its vote. The machines that it invited remain members, and
the command lists them. The shares that it created or last changed are suspended
until you resume them with "lockstep share set". A warning names each machine
that has not heard of the removal, and so would still sync with the removed one.

Data that only that machine stores is first copied to the remaining machines. If
that cannot be completed, the command fails; run it again to continue, or use
--force. If the machine keeps committing changes, pause its folders first.

On a terminal, the command shows what will happen and asks first.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Name = args[0]
			return runNodeRm(cmd.Context(), a, r)
		},
	}
	cmd.Flags().BoolVar(&r.Force, "force", false, "remove the machine even if data stored only there is lost")
	cmd.Flags().BoolVar(&r.DryRun, "dry-run", false, "show what would happen without changing anything")
	cmd.Flags().BoolVarP(&a.prompt.Yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

func runNodeRm(ctx context.Context, a *app, r api.NodeRemoveRequest) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	if !r.DryRun && a.prompt.ShouldAsk() {
		if err := confirmNodeRm(ctx, a, svc, r); err != nil {
			return err
		}
	}
	titles := machineTitlesOf(ctx, svc) // Afterwards, the machine is gone.
	bar := a.out.StartProgress("machine rm")
	bar.Set(output.Position{Detail: "the other machines may need to copy its data first"})
	res, err := api.OpNodeRemove.Call(ctx, svc, r)
	bar.Stop()
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	defer fmt.Fprint(a.out.Stderr, explainWarnings(res.Warnings))
	res.Name = titles.Of(res.Name)
	res.Voters = titles.OfAll(res.Voters)
	return printNodeRemoval(a.out.Stdout, res)
}

// confirmNodeRm shows what r would do, and asks.
func confirmNodeRm(ctx context.Context, a *app, svc api.Service, r api.NodeRemoveRequest) error {
	r.DryRun = true
	preview, err := api.OpNodeRemove.Call(ctx, svc, r)
	if err != nil {
		return err
	}
	preview.Name = machineTitlesOf(ctx, svc).Of(preview.Name)
	if err := printNodeRemoval(a.prompt.Stderr, preview); err != nil {
		return err
	}
	question := fmt.Sprintf("Remove %s? It keeps its files, but stops syncing and needs a new invite to come back.", preview.Name)
	if len(preview.OnlyCopies) > 0 {
		question = fmt.Sprintf("Remove %s, although it may have the only copy of those files?", preview.Name)
	}
	return a.prompt.Confirm(ctx, question, errors.New("machine rm: nothing was changed"))
}

func printNodeRemoval(w io.Writer, res api.NodeRemoveResult) error {
	format := "removed machine %s (%s)\n"
	switch {
	case res.DryRun && res.Voter:
		format = "would remove machine %s (%s) after transferring its vote to another machine\n"
	case res.DryRun:
		format = "would remove machine %s (%s)\n"
	}
	fmt.Fprintf(w, format, res.Name, short(res.ID))
	if len(res.FilesAtRisk) > 0 {
		fmt.Fprintf(w, "warning: %s may have data in %s that no other online machine has\n", res.Name, strings.Join(res.FilesAtRisk, ", "))
	}
	if len(res.HistoryAtRisk) > 0 {
		fmt.Fprintf(w, "warning: %s may have the only copy of old versions in %s\n", res.Name, strings.Join(res.HistoryAtRisk, ", "))
	}
	printOnlyCopies(w, res.Name, res.OnlyCopies)
	if !res.DryRun {
		fmt.Fprintf(w, "the cluster now rejects its connections; its files were not deleted\n")
	}
	fmt.Fprint(w, explainLostSite(res.Name, res.PublicURL))
	if res.Voter {
		noteSoleVoter(w, res.Voters)
	}
	printSuspendedShares(w, res.Suspended, res.DryRun)
	return printRemainingAccess(w, res)
}

func printOnlyCopies(w io.Writer, machine string, folders []api.OnlyCopy) {
	for _, clause := range summary.OnlyCopies(machine, folders) {
		fmt.Fprintf(w, "warning: %s\n", clause)
	}
}

// printRemainingAccess lists the ways in that a thief may have left behind.
func printRemainingAccess(w io.Writer, res api.NodeRemoveResult) error {
	if len(res.Admitted) > 0 {
		fmt.Fprintf(w, "\nthese machines joined through %s and keep their access; remove any that you do not know:\n", res.Name)
		t := output.NewTable("MACHINE", "INVITED BY", "INVITED", "TO REMOVE IT")
		for _, n := range res.Admitted {
			t.Add(n.Name, n.InvitedBy, output.Time(n.Invited), shell.Commandf("lockstep machine rm %s --force", n.Name).String())
		}
		if err := t.Print(w); err != nil {
			return err
		}
	}
	printRelayAdvice(w, res.Relay)
	if res.OpenInvites > 0 {
		invites := output.Plural(uint64(res.OpenInvites), "unused invite", "unused invites")
		fmt.Fprintf(w, "other machines have %s; if %s was stolen, run `lockstep invite revoke --all`\n", invites, res.Name)
	}
	return nil
}

func printRelayAdvice(w io.Writer, steps []*reason.Reason) {
	for _, advice := range steps {
		fmt.Fprintf(w, "%s\n  %s\n", render.Message(advice), withCommands(render.Hint(advice), advice))
	}
}

func newNodeTransferCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "transfer-leadership [NAME]",
		Short: "Make another voter the leader",
		Long: `Hand leadership to NAME, or to any other online voter, for example before
maintenance. Run this on the current leader. The only server has no other voter
to hand over to, so set server=false first.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runNodeTransfer(cmd.Context(), a, strings.Join(args, ""))
		},
	}
}

func runNodeTransfer(ctx context.Context, a *app, to string) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	res, err := api.OpNodeLead.Call(ctx, svc, api.NodeLeadRequest{To: to})
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	_, err = fmt.Fprintf(a.out.Stdout, "%s is now the leader\n", machineTitlesOf(ctx, svc).Of(res.Leader))
	return err
}
