package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

// recoverTimeout limits how long recover waits for the node to restart.
const recoverTimeout = 30 * time.Second

type recoverOptions struct {
	confirmed, removeOthers, dryRun, restored bool
	// continueWith is the side of a split that goes on: sideThis, sideOthers, or empty to ask.
	continueWith string
}

func newRecoverCommand(a *app) *cobra.Command {
	var o recoverOptions
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Carry on after losing machines, or after they have split",
		Long: `Run this after an accident. It finds out what has happened, and asks the rest.
On a machine that is not set up, it asks for your backup and its recovery key.
On one that has stopped as a copy of another, it asks which of them continues.

If machines are gone for good, it carries on without them, so that changes are
added to history again. Switch on all that are left, and run this on any one. It
first takes the newer history of those that it can reach, and they then follow
by themselves. It is refused while enough machines are online, and on a machine
that is about to follow. Leave the recovered machine on until all have followed.

On a terminal, it has you type the lost machine's name, offers to resume each
share, and asks for the location and keys of that machine's backups. With
--i-know-the-others-are-gone, it asks nothing.

If an excluded machine comes back, it rejoins automatically and keeps its files.
If it has a quorum or newer history, both sides report a split instead. This
command then asks which side continues; without a terminal, use --continue-with.
The other side keeps its files, and sends its edits.

After a theft, add --remove-others. Every other machine then needs a new invite,
and the command works even if a majority is online. This is implied on a machine
that was removed.

All shares are suspended, because this machine may have missed a revocation.
Resume those that you still want with "lockstep share set".

A server that was restored from a snapshot may list files whose content it has
lost. --restored removes those from the folders that people's apps sync, so that
the apps send them again.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runRecover(cmd.Context(), a, o) },
	}
	cmd.Flags().BoolVar(&o.confirmed, "i-know-the-others-are-gone", false, "confirm the loss, and ask no questions")
	cmd.Flags().BoolVar(&o.removeOthers, "remove-others", false, "keep all other machines out until they get new invites")
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "only list the machines that would be excluded")
	cmd.Flags().StringVar(&o.continueWith, "continue-with", "", "in a split, the `SIDE` whose history continues: this or others")
	cmd.Flags().BoolVar(&o.restored, "restored", false, "only have people's apps send the files whose content a restored server has lost")
	return cmd
}

func unconfirmedRecovery() error {
	return badUsage("recover excludes other machines from the cluster; " +
		"confirm with --i-know-the-others-are-gone, or preview with --dry-run")
}

func runRecover(ctx context.Context, a *app, o recoverOptions) error {
	if o.restored {
		return runRestored(ctx, a, o)
	}
	guided := !o.confirmed && !o.dryRun
	canGuide := a.prompt.ShouldAsk() && !a.out.JSON && !o.removeOthers
	if guided && !o.removeOthers {
		if isHandled, err := recoverFromOtherAccident(ctx, a, o.continueWith); isHandled {
			return err
		}
	} else if o.continueWith != "" {
		return badUsage("recover: --continue-with cannot be combined with other flags")
	}
	if guided && !canGuide {
		return unconfirmedRecovery()
	}
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	if guided {
		if o.removeOthers, err = confirmRecovery(ctx, a, svc); err != nil {
			return err
		}
	}
	titles := machineTitlesOf(ctx, svc) // Afterwards, the others are gone.
	began := time.Now()
	res, err := requestRecovery(ctx, a, svc, api.RecoverRequest{RemoveOthers: o.removeOthers, DryRun: o.dryRun})
	if err != nil {
		return err
	}
	if !o.dryRun {
		if err := waitForRecovery(ctx, svc, began); err != nil {
			return err
		}
	}
	if a.out.JSON {
		if res.Others == nil {
			res.Others = []string{}
		}
		return output.PrintJSON(a.out.Stdout, res)
	}
	printRecoveredMembers(a.out.Stdout, withTitles(res, titles))
	writeLostFolders(a.out.Stdout, res.LostFolders)
	if !res.DryRun {
		printRelayAdvice(a.out.Stdout, res.Relay)
	}
	if guided {
		if res.Suspended, err = offerShares(ctx, a, svc); err != nil {
			return err
		}
		if res.LostBackups, err = offerBackups(ctx, a, svc, res.LostBackups); err != nil {
			return err
		}
	}
	return printRecoveryAdvice(a.out.Stdout, res)
}

func runRestored(ctx context.Context, a *app, o recoverOptions) error {
	if o != (recoverOptions{restored: true}) {
		return badUsage("recover: --restored cannot be combined with other flags")
	}
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	res, err := api.OpRestored.Call(ctx, svc, api.RestoredRequest{})
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	text := "at their next sync, people's apps send the files that the server lacks"
	if res.Apps == 0 {
		text = "no person has an app, so nothing was changed"
	}
	if res.Removed > 0 {
		text = fmt.Sprintf("removed %s; %s", output.Plural(uint64(res.Removed), "lost file", "lost files"), text)
	}
	if res.Obstacle != "" {
		text += "\nfiles that seem lost were not removed: " + output.OneLine(res.Obstacle)
	} else if res.Incomplete {
		text += "\nsome lost files may be left: switch on all your machines, and run this again"
	}
	_, err = fmt.Fprintln(a.out.Stdout, text)
	return err
}

func requestRecovery(ctx context.Context, a *app, svc api.Service, r api.RecoverRequest) (api.RecoverResult, error) {
	defer a.out.StartProgress("asking the other machines").Stop()
	return api.OpRecover.Call(ctx, svc, r)
}

// withTitles returns res with titles in place of the names of its machines, for printing.
func withTitles(res api.RecoverResult, titles spelling.Titles) api.RecoverResult {
	res.Lost = titles.Of(res.Lost)
	res.Others = titles.OfAll(res.Others)
	res.Following = titles.OfAll(res.Following)
	res.Unreachable = titles.OfAll(res.Unreachable)
	return res
}

func printRecoveredMembers(w io.Writer, res api.RecoverResult) {
	excluded := res.Others
	outcome := "this machine is now the only member"
	if res.DryRun {
		outcome = "this machine would become the only member"
	}
	if len(res.Following) > 0 {
		excluded = res.Unreachable
		format := "this machine carries on; leave %s on, to follow within a minute"
		if res.DryRun {
			format = "this machine would carry on, and %s would follow"
		}
		outcome = fmt.Sprintf(format, strings.Join(res.Following, ", "))
	}
	fmt.Fprintf(w, "%s; excluded machines: %s\n", outcome, cmp.Or(strings.Join(excluded, ", "), "none"))
}

// printRecoveryAdvice says what is left to do.
func printRecoveryAdvice(w io.Writer, res api.RecoverResult) error {
	printSuspendedShares(w, res.Suspended, res.DryRun)
	if res.DryRun || len(res.Others) == 0 {
		return nil
	}
	for _, backup := range res.LostBackups {
		writeParagraph(w, "%s", render.ForTerminal(reason.BackupWriterLost(backup.Writer, backup.Name)))
	}
	advice := "an excluded machine can rejoin if it comes back; use `lockstep machine rm NAME` to prevent that\n" +
		"a server rejoins as an ordinary machine; `lockstep machine set NAME server=true` makes it the server again"
	if res.OthersRemoved {
		advice = "to bring back each machine that you trust, run `lockstep invite` here and `lockstep machine join TOKEN` there"
	}
	_, err := fmt.Fprintln(w, advice)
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
