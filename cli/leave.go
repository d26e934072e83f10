package cli

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

func newLeaveCommand(a *app) *cobra.Command {
	var r api.LeaveRequest
	cmd := &cobra.Command{
		Use:   "leave",
		Short: "Take this machine out of its cluster",
		Long: `Send this machine's last changes, hand its history and its vote over to the
other machines, leave the cluster and stop the daemon. Your files stay where
they are. Afterwards, "lockstep up" or "lockstep ui" begins or joins afresh.

The command refuses if this machine has changes that it cannot send, has the
only copy of some files or history, or cannot reach the others. With --force it
leaves anyway. Its history is not deleted, but moves to a separate directory.

It asks first. Without a terminal, it needs --yes.`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, _ []string) error { return runLeave(cmd.Context(), a, r) },
	}
	cmd.Flags().BoolVar(&r.Force, "force", false, "leave even if the others lack some data or cannot be told")
	cmd.Flags().BoolVar(&r.DryRun, "dry-run", false, "show what would happen without changing anything")
	cmd.Flags().BoolVarP(&a.prompt.Yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

func runLeave(ctx context.Context, a *app, r api.LeaveRequest) error {
	home, err := a.env.home()
	if err != nil {
		return err
	}
	svc := a.daemon.serviceAt(home)
	if !r.DryRun && !a.prompt.Yes {
		if err := confirmLeave(ctx, a, svc, r); err != nil {
			return err
		}
	}
	res, err := callLeave(ctx, a, svc, r)
	if err != nil {
		return err
	}
	if !r.DryRun {
		if err := finishLeaving(ctx, home, res); err != nil {
			return fmt.Errorf("this machine has left the cluster, but: %w", err)
		}
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	defer fmt.Fprint(a.out.Stderr, explainWarnings(res.Warnings))
	return printDeparture(a.out.Stdout, res)
}

func callLeave(ctx context.Context, a *app, svc api.Service, r api.LeaveRequest) (api.LeaveResult, error) {
	bar := a.out.StartProgress("leave")
	defer bar.Stop()
	bar.Set(output.Position{Detail: "the other machines may need to copy its data first"})
	return api.OpLeave.Call(ctx, svc, r)
}

// confirmLeave shows what r would do, and asks.
func confirmLeave(ctx context.Context, a *app, svc api.Service, r api.LeaveRequest) error {
	if !a.prompt.ShouldAsk() {
		return badUsage("leave: there is no terminal to ask for confirmation; use --yes to proceed")
	}
	r.DryRun = true
	preview, err := callLeave(ctx, a, svc, r)
	if err != nil {
		return err
	}
	if err := checkPreview(preview, r.Force); err != nil {
		return err
	}
	preview.Name = machineTitlesOf(ctx, svc).Of(preview.Name)
	if err := printDeparture(a.prompt.Stderr, preview); err != nil {
		return err
	}
	question := "Leave? This machine keeps its files, but needs a new invite to come back."
	if preview.HistoryLost {
		question = "Leave? This machine keeps its files, and can then be set up again."
	}
	if len(preview.OnlyCopies) > 0 {
		question = "Leave, although this machine may have the only copy of those files?"
	}
	return a.prompt.Confirm(ctx, question, api.Errorf(api.CodeFailed, "leave: nothing was changed"))
}

// checkPreview refuses a departure that needs --force because of risks which a dry run only reports.
func checkPreview(preview api.LeaveResult, force bool) error {
	switch {
	case force:
		return nil
	case len(preview.OnlyCopies) > 0:
		return summary.OnlyCopiesError("leave", preview.Name, preview.OnlyCopies)
	case len(preview.FilesAtRisk) > 0:
		return summary.FilesAtRiskError("leave", preview.Name, preview.FilesAtRisk, preview.Last)
	case len(preview.HistoryAtRisk) > 0:
		// A dry run does not ask the others to take over, and waits only briefly.
		return api.Errorf(api.CodeFailed, "leave: some old versions of %s may exist only on %s", strings.Join(preview.HistoryAtRisk, ", "), preview.Name).
			WithHint("`lockstep machine leave --yes` has the others copy them first, and refuses if they cannot; or use --force to leave anyway")
	}
	return nil
}

// finishLeaving waits until the daemon has archived the node. It then stops the daemon, unless that still
// has shares to sync.
func finishLeaving(ctx context.Context, home string, res api.LeaveResult) error {
	keepsRunning := len(res.Shares) > 0
	isArchived := func() bool { return !hasNode(home) }
	if keepsRunning {
		isArchived = func() bool { return hasNode(res.PreviousHome) }
	}
	wait, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	for !isArchived() {
		if ctxutil.Sleep(wait, daemonPollInterval) != nil {
			return api.Errorf(api.CodeTimeout, "its home directory is not cleared yet").WithHint("see `lockstep status`")
		}
	}
	if keepsRunning {
		return nil
	}
	_, err := stopDaemon(ctx, home)
	return err
}

func printDeparture(w io.Writer, res api.LeaveResult) error {
	var sb strings.Builder
	if res.DryRun {
		fmt.Fprintf(&sb, "%s would leave the cluster\n", res.Name)
	} else {
		fmt.Fprintf(&sb, "%s has left the cluster; your files were not touched\n", res.Name)
	}
	warn := func(what string, folders []string) {
		if len(folders) > 0 {
			fmt.Fprintf(&sb, "warning: this machine may have %s in %s\n", what, strings.Join(folders, ", "))
		}
	}
	warn("unsent changes", res.Unsent)
	warn("files that no other online machine has", res.FilesAtRisk)
	warn("the only copy of old versions", res.HistoryAtRisk)
	printOnlyCopies(&sb, res.Name, res.OnlyCopies)
	if res.CutOff {
		fmt.Fprintf(&sb, "warning: the other machines cannot be told; run `%s` on one of them,\n"+
			"or `lockstep recover` if they cannot sync without this one\n", shell.Commandf("lockstep machine rm %s --force", res.Name))
	}
	if res.Removed {
		sb.WriteString("warning: this machine was removed earlier, so it cannot check that the others have its files and history\n")
	}
	if !res.Last {
		sb.WriteString(explainLostSite(res.Name, res.PublicURL))
		printSuspendedShares(&sb, res.Suspended, res.DryRun)
	}
	if len(res.NotArchived) > 0 {
		fmt.Fprintf(&sb, "warning: some history of %s could not be archived; keep the files and the .lockstep directory there\n", strings.Join(res.NotArchived, ", "))
	}
	if res.HistoryLost && !res.DryRun {
		fmt.Fprintf(&sb, "what is left of its lost history is kept in %s\n", output.Printable(res.PreviousHome))
		sb.WriteString("to get the history back from a backup: lockstep backup recover LOCATION --to NEW-DIRECTORY\n")
	} else if !res.DryRun {
		advice := "which may be the only copy"
		if res.HandedOver {
			advice = "which you can delete"
		}
		fmt.Fprintf(&sb, "its history is kept in %s, %s\n", output.Printable(res.PreviousHome), advice)
	}
	if len(res.Shares) > 0 {
		fmt.Fprintf(&sb, "the folders that others share with it keep syncing: %s\n", strings.Join(res.Shares, ", "))
	} else if !res.DryRun {
		sb.WriteString("to begin or join afresh: lockstep up PATH, or lockstep ui\n")
		sb.WriteString("otherwise, if you installed the service: lockstep service uninstall\n")
	}
	_, err := io.WriteString(w, sb.String())
	return err
}
