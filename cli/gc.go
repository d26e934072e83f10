package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
)

func newGCCommand(a *app) *cobra.Command {
	var r api.GCRequest
	cmd := &cobra.Command{
		Use:   "gc",
		Short: "Free disk space that history no longer needs",
		Long: `Apply each folder's retention policy, then delete stored data on this machine
that no version, queued change or transfer needs. Syncing continues, and it is
safe to interrupt the command.

History that was pruned, or that another machine erased, stays in this machine's
checkpoints for erase_delay, by default seven days. --now lists the checkpoints,
asks for confirmation and drops them. It also drops the old snapshots in the
backups that this machine writes. It does not affect other machines.

If a version's manifest (the list of its chunks) is damaged and no online
machine has a copy, nothing is freed and the error names the version. Start any
machines that may have it. As a last resort, --accept-loss discards such
versions, but only after every machine has confirmed that it has no copy.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runGC(cmd.Context(), a, r) },
	}
	cmd.Flags().BoolVar(&r.DryRun, "dry-run", false, "show how much would be freed without changing anything")
	cmd.Flags().BoolVar(&r.Now, "now", false, "also drop this machine's checkpoints, and free what they hold back")
	cmd.Flags().BoolVar(&r.DestroyRemoved, "destroy-removed", false, "first destroy all removed folders, on every machine")
	cmd.Flags().BoolVar(&r.AcceptLoss, "accept-loss", false, "discard versions whose manifest is lost on all machines")
	cmd.Flags().BoolVarP(&a.prompt.Yes, "yes", "y", false, "do not ask for confirmation of --now or --destroy-removed")
	return cmd
}

// confirmDestroyRemoved asks whether to destroy the removed folders. It returns false if there are none.
func confirmDestroyRemoved(ctx context.Context, a *app, svc api.Service) (bool, error) {
	removed, err := api.OpRemovedFolders.Call(ctx, svc, api.FoldersRequest{})
	if err != nil {
		return false, err
	}
	if len(removed) == 0 {
		return false, nil
	}
	var names []string
	for _, f := range removed {
		names = append(names, f.Name)
	}
	question := fmt.Sprintf("Erase the history of all removed folders (%s) on every machine and backup?", strings.Join(names, ", "))
	return true, a.prompt.ConfirmDestruction(ctx, "gc --destroy-removed", question)
}

// confirmNow lists the checkpoints and asks whether to drop them. It returns the value for GCRequest.Plan.
func confirmNow(ctx context.Context, a *app, svc api.Service, r api.GCRequest) (plan string, err error) {
	question := "Drop this machine's checkpoints and its backups' old snapshots, and erase the history that only they hold?"
	if !a.prompt.ShouldAsk() {
		return "", a.prompt.ConfirmDestruction(ctx, "gc --now", question)
	}
	r.DryRun = true
	bar := a.out.StartProgress("gc")
	preview, err := api.OpGC.Call(ctx, svc, r)
	bar.Stop()
	if err != nil {
		return "", err
	}
	list, err := api.OpCheckpoints.Call(ctx, svc, api.CheckpointsRequest{Sizes: true})
	if err != nil {
		return "", err
	}
	list = slices.DeleteFunc(list, func(c api.Checkpoint) bool { return c.Share != "" }) // Those stay.
	var text strings.Builder
	for _, c := range list {
		writeCheckpoint(&text, c)
	}
	if len(list) == 0 {
		text.WriteString("this machine has no checkpoints at the moment\n")
		question = "Go ahead?"
	}
	for _, x := range preview.Retention {
		fmt.Fprintf(&text, "%s: would prune %s without keeping a checkpoint\n", x.Folder, output.Plural(x.Pruned, "revision", "revisions"))
	}
	for _, name := range preview.Backups {
		fmt.Fprintf(&text, "backup %s would lose all of its old snapshots\n", name)
	}
	fmt.Fprintf(&text, "would free %s\n", output.Size(preview.Freed))
	if _, err := io.WriteString(a.out.Stderr, text.String()); err != nil {
		return "", err
	}
	return preview.Plan, a.prompt.ConfirmDestruction(ctx, "gc --now", question)
}

const hintHeldBack = "see `lockstep history checkpoints`, and if you need nothing from there, free it with `lockstep history gc --now`"

// printHeldBack says what checkpoints hold back, and how to free it.
func printHeldBack(w io.Writer, held *api.HeldBack) error {
	if held == nil {
		return nil
	}
	_, err := fmt.Fprintf(w, "checkpoints hold back %s of that %s; %s\n",
		output.Size(held.Bytes), heldUntil(held), hintHeldBack)
	return err
}

func heldUntil(held *api.HeldBack) string {
	if held.Until.IsZero() {
		return "until you drop them"
	}
	return "until " + output.Time(held.Until)
}

func runGC(ctx context.Context, a *app, r api.GCRequest) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	if r.DestroyRemoved && !r.DryRun && !a.prompt.Yes {
		if r.DestroyRemoved, err = confirmDestroyRemoved(ctx, a, svc); err != nil {
			return err
		}
	}
	if r.Now && !r.DryRun && !a.prompt.Yes {
		if r.Plan, err = confirmNow(ctx, a, svc, r); err != nil {
			return err
		}
	}
	bar := a.out.StartProgress("gc")
	res, err := api.OpGC.Call(ctx, svc, r)
	bar.Stop()
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	a.out.Notice(res.Notice)
	discarded := "discarded %s because its manifest is lost\n"
	pruned := "%s: pruned %s (retention=%s)\n"
	dropped := "dropped checkpoint %s\n"
	expired := "backup %s drops its old snapshots in the background\n"
	freed := "freed %s; %s is still in use\n"
	if r.DryRun {
		discarded = "would discard %s because its manifest is lost\n"
		pruned = "%s: would prune %s (retention=%s)\n"
		dropped = "would drop checkpoint %s\n"
		expired = "would drop the old snapshots in backup %s\n"
		freed = "would free %s; %s is still in use\n"
	}
	for _, x := range res.Abandoned {
		if _, err := fmt.Fprintf(a.out.Stdout, discarded, x); err != nil {
			return err
		}
	}
	for _, x := range res.Retention {
		if _, err := fmt.Fprintf(a.out.Stdout, pruned, x.Folder, output.Plural(x.Pruned, "revision", "revisions"), x.Policy); err != nil {
			return err
		}
	}
	for _, name := range res.Dropped {
		if _, err := fmt.Fprintf(a.out.Stdout, dropped, name); err != nil {
			return err
		}
	}
	for _, name := range res.Backups {
		if _, err := fmt.Fprintf(a.out.Stdout, expired, name); err != nil {
			return err
		}
	}
	for _, x := range res.NotApplied {
		if _, err := fmt.Fprintf(a.out.Stderr, "lockstep: the retention policy of %s was not applied: %s\n", x.Folder, output.OneLine(x.Reason)); err != nil {
			return err
		}
	}
	_, err = fmt.Fprintf(a.out.Stdout, freed, output.Size(res.Freed), output.Size(res.Needed))
	if err == nil {
		err = printHeldBack(a.out.Stdout, res.HeldBack)
	}
	switch {
	case err != nil:
	case res.Erasing:
		_, err = fmt.Fprintln(a.out.Stdout, "this machine is still erasing purged content; `lockstep history purge --list` shows when it is gone")
	case res.Kept > 0:
		_, err = fmt.Fprintf(a.out.Stdout, "%s of unused data remains in pack files that are not yet worth rewriting\n", output.Size(res.Kept))
	}
	return err
}
