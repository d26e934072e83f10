package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
)

func newWaitCommand(a *app) *cobra.Command {
	var r api.WaitRequest
	cmd := &cobra.Command{
		Use:   "wait [FOLDER]",
		Short: "Wait until local changes are committed and folders are in sync",
		Long: `Wait until this machine's changes in FOLDER, or in all folders, are committed
and stored in history, and this machine is up to date. You can then overwrite
the files and still restore them. Files that are still being written may be
skipped with a warning, which does not affect the exit code. Open SQLite
databases are waited for if they are between transactions or in WAL mode.

With --all, also wait for the machines that are online or come online meanwhile.
Those that stay offline are named. This still covers only this machine's changes
and what the others have already committed, so run it where you edited.

With --copies N, also wait until N machines or backups have durably stored all
history up to that revision. That fails at once if fewer are planned.

Without FOLDER, --all and --copies cover every folder of your machines, including
people's own and others that have no directory here.

With --peers, wait instead until the reachable machines that sync the folder have
this machine's saves. That also works while too few machines are online to add
the saves to history. It fails if no such machine is reachable, or if some saves,
such as a Git commit, cannot be applied there until more machines are back.

The exit code is 4 after a timeout. It is 1 if waiting cannot help, for example
because the folder is paused, a path is blocked, or there is no room to store a
version. With --all, this includes blocked paths and changes that need your
decision on the other machines.`,
		Example: `  lockstep wait
  lockstep wait docs --all --timeout 10m
  lockstep wait --copies 2
  lockstep wait --peers`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				r.Folder = args[0]
			}
			return runWait(cmd.Context(), a, r)
		},
	}
	f := cmd.Flags()
	f.DurationVar(&r.Timeout, "timeout", time.Minute, "give up after `TIME`, such as 10m")
	f.BoolVar(&r.All, "all", false, "also wait for every machine that is online")
	f.BoolVar(&r.Peers, "peers", false, "wait until the reachable machines have this machine's saves")
	f.IntVar(&r.Copies, "copies", 0, "also wait until `N` keepers hold the history")
	f.BoolVar(&r.Linearizable, "linearizable", false, "catch up with the cluster first")
	return cmd
}

func runWait(ctx context.Context, a *app, r api.WaitRequest) error {
	if r.Timeout <= 0 {
		return badUsage("--timeout %s: the timeout must be positive", r.Timeout)
	}
	if r.Copies < 0 {
		return badUsage("--copies %d: the number of copies must be positive", r.Copies)
	}
	needsHistory := r.All || r.Linearizable || r.Copies > 0
	if r.Peers && needsHistory {
		return badUsage("--peers cannot be combined with --all, --copies or --linearizable")
	}
	if r.Folder != "" && !isName(r.Folder) {
		return badUsage("wait: %q is not a valid folder name; see `lockstep folder ls`", r.Folder)
	}
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	stop := syncProgress(ctx, a.out, svc, "wait", r.Folder)
	res, err := api.OpWait.Call(ctx, svc, r)
	stop()
	if err != nil {
		return err
	}
	if len(res.Warnings) > 0 {
		fmt.Fprintln(a.out.Stderr, "these paths are never synced:")
		printPaths(a.out.Stderr, res.Warnings)
	}
	for _, f := range res.Folders {
		if len(f.Unsettled) > 0 {
			fmt.Fprintln(a.out.Stderr, "did not wait for these files; wait again once they are written:")
			printPaths(a.out.Stderr, f.Unsettled)
		}
	}
	var members []api.ClusterMember
	if !a.out.JSON {
		members = membersOf(ctx, svc)
	}
	machines := api.MachineTitles(members)
	if len(res.Disconnected) > 0 {
		fmt.Fprintf(a.out.Stderr, "stopped waiting for machines that went offline: %s\n", strings.Join(machines.OfAll(res.Disconnected), ", "))
	}
	neverOnline := slices.DeleteFunc(slices.Clone(res.LeftOut), func(name string) bool { return slices.Contains(res.Disconnected, name) })
	if len(neverOnline) > 0 {
		fmt.Fprintf(a.out.Stderr, "did not wait for machines that are offline: %s\n", strings.Join(machines.OfAll(neverOnline), ", "))
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	if len(res.Folders) == 0 {
		fmt.Fprintln(a.out.Stderr, "this machine has no folders; add one with `lockstep folder add PATH`")
	}
	titles := titlesOf(ctx, svc)
	for _, f := range res.Folders {
		title := titles.of(f.Name)
		f.Unreported = machines.OfAll(f.Unreported)
		f.Peers = machines.OfAll(f.Peers)
		for i, n := range f.Nodes {
			f.Nodes[i].Name = machines.Of(n.Name)
		}
		if _, err := fmt.Fprintf(a.out.Stdout, "%s: %s (%s)\n", title, waitOutcome(f, r.All), output.Seconds(res.ElapsedS)); err != nil {
			return err
		}
		if f.Replication != nil {
			copies := cmp.Or(render.Text(summary.WithMachineTitles(members, summary.Copies(f.Replication)...)...), f.Replication.Summary)
			fmt.Fprintf(a.out.Stdout, "%s: %s\n", title, output.Printable(withCommands(copies, f.Replication.Reasons...)))
		}
	}
	return nil
}

// waitOutcome describes the state that a folder reached. Even with --all, offline
// nodes may still be behind.
func waitOutcome(f api.WaitFolder, all bool) string {
	if len(f.Peers) > 0 {
		outcome := "this machine's saves have reached " + strings.Join(f.Peers, ", ")
		if len(f.Unsettled) > 0 {
			outcome += ", except files that are still being written"
		}
		for _, n := range f.Nodes {
			if notice := peerNotice(n, f.Peers); notice != nil {
				outcome += "; " + render.ForTerminal(notice)
			}
		}
		return outcome + offlineClause(f)
	}
	if f.Unsubscribed {
		outcome := fmt.Sprintf("in history as of revision %d, with no directory on this machine", f.Revision)
		if f.Caveat != nil {
			outcome += "; " + render.ForTerminal(f.Caveat)
		}
		return outcome
	}
	if f.Caveat != nil {
		return fmt.Sprintf("revision %d is applied on this machine; %s", f.Revision, render.ForTerminal(f.Caveat))
	}
	if len(f.Unsettled) > 0 || f.Skipped > 0 {
		return partialOutcome(f, all)
	}
	if f.Owner != "" {
		return render.ForTerminal(reason.InSyncWithOwner([]string{f.Owner}, f.Revision))
	}
	if !all || machineCount(f) == 1 {
		return fmt.Sprintf("in sync at revision %d on this machine", f.Revision)
	}
	return render.ForTerminal(summary.Wait(f)...)
}

// machineCount returns how many members sync the folder or may do so.
func machineCount(f api.WaitFolder) int {
	return len(f.Nodes) + len(f.Unreported)
}

// offlineClause returns a suffix that names the offline members, or "".
func offlineClause(f api.WaitFolder) string {
	offline := summary.Offline(f)
	if offline == nil {
		return ""
	}
	return "; " + render.ForTerminal(offline)
}

// peerNotice returns why n may lack some of the saves that have reached the named nodes, or nil.
func peerNotice(n api.FolderNode, reached []string) *reason.Reason {
	name := []string{n.Name}
	isReached := slices.Contains(reached, n.Name)
	switch {
	case isReached && n.Partial:
		return reason.NodesPartial(name)
	case isReached || n.Self:
		return nil
	case !n.Online: // See offlineClause.
		return nil
	case n.Skipped > 0: // Resuming such a node would not help.
		return reason.PeerSkipped(name, n.Skipped)
	case n.Paused:
		return reason.PausedOnNodes(name)
	}
	return nil
}

// partialOutcome is the waitOutcome of a folder in which some local files differ from the revision.
func partialOutcome(f api.WaitFolder, all bool) string {
	outcome := fmt.Sprintf("all local changes are committed as of revision %d", f.Revision)
	if len(f.Unsettled) > 0 {
		outcome = fmt.Sprintf("local changes are committed as of revision %d, except files that are still being written", f.Revision)
	}
	var notices []*reason.Reason
	if f.Skipped > 0 {
		notices = append(notices, reason.RemoteChangesSkipped(f.Skipped))
	}
	if all && f.Owner == "" && machineCount(f) > 1 {
		reached := summary.CountReached(f.Revision, f.Nodes)
		outcome += fmt.Sprintf("; this machine's committed changes have reached %d of %d machines", reached, machineCount(f))
	}
	if all && f.Owner == "" {
		aboutPeers := summary.Wait(f)[1:] // The first reason is the verdict, which would say "in sync".
		notices = append(notices, aboutPeers...)
	}
	if len(notices) == 0 {
		return outcome
	}
	return outcome + "; " + render.ForTerminal(notices...)
}
