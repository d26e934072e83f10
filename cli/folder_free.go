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
	"github.com/lockstep-sync/lockstep/internal/shell"
)

func newFolderFreeCommand(a *app) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "free PATH",
		Short: "Take a directory off this machine, and leave it on the others",
		Long: `Remove PATH and its history from this machine, without deleting it anywhere
else. Another machine must be online and hold both. "lockstep folder keep"
brings it back.

Pending changes are sent first. Ignored files, open conflicts and changes that
cannot be sent stay on disk, and are listed.

This machine then stops storing the folder's whole history. If that leaves fewer
copies than the folder's "copies" setting, or than two with copies=auto, you are
asked first.`,
		Example: `  lockstep folder free ~/docs/videos`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runFolderFree(cmd.Context(), a, args[0], dryRun)
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would be removed without removing it")
	cmd.Flags().BoolVarP(&a.prompt.Yes, "yes", "y", false, "accept fewer copies of history without asking")
	return cmd
}

func runFolderFree(ctx context.Context, a *app, path string, dryRun bool) error {
	svc, t, err := a.daemon.serviceAndSyncedTarget(path)
	if err != nil {
		return err
	}
	r := api.FolderFreeRequest{Target: t, AcceptFewerCopies: a.prompt.Yes, DryRun: dryRun}
	if !dryRun && a.prompt.ShouldAsk() {
		r.AcceptFewerCopies, err = confirmFewerCopies(ctx, a, svc, t)
		if err != nil {
			return err
		}
	}
	bar := a.out.StartProgress("folder free")
	res, err := api.OpFolderFree.Call(ctx, svc, r)
	bar.Stop()
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	printFreed(a.out.Stdout, res, titlesOf(ctx, svc))
	return nil
}

// confirmFewerCopies asks if freeing t would leave too few copies, and reports whether the user has accepted that.
func confirmFewerCopies(ctx context.Context, a *app, svc api.Service, t api.Target) (bool, error) {
	bar := a.out.StartProgress("checking the other machines")
	preview, err := api.OpFolderFree.Call(ctx, svc, api.FolderFreeRequest{Target: t, DryRun: true})
	bar.Stop()
	if err != nil || !preview.TooFewCopies() {
		return false, err
	}
	printFreed(a.out.Stderr, preview, titlesOf(ctx, svc))
	return true, a.prompt.Confirm(ctx, "Free the space anyway?", errors.New("free: nothing was removed"))
}

// inFolder formats a path as an argument.
func inFolder(folder, path string) string {
	return output.Printable(api.Target{Folder: folder, Rel: api.RawPath(path)}.String())
}

func printFreed(w io.Writer, res api.FolderFreeResult, titles folderTitles) {
	what := inFolder(res.Folder, res.Path)
	files := fmt.Sprintf("%s (%s)", output.Plural(uint64(res.Files), "file", "files"), output.Size(res.Bytes))
	holders := strings.Join(res.Holders, ", ")
	if res.DryRun {
		fmt.Fprintf(w, "would remove %s of %s and their history from this machine; they stay on %s\n", files, what, holders)
	} else {
		fmt.Fprintf(w, "removed %s of %s and %s of history from this machine; they stay on %s\n", files, what, output.Size(res.HistoryBytes), holders)
	}
	if res.StayedCount > 0 {
		fmt.Fprintln(w, "these stay on disk, but do not sync while the directory is freed:")
	}
	for _, p := range res.Stayed {
		fmt.Fprintf(w, "  %s: %s\n", output.Printable(p.Path), output.Printable(p.Reason))
	}
	if more := res.StayedCount - len(res.Stayed); more > 0 {
		fmt.Fprintf(w, "  and %s more\n", output.Count(uint64(more)))
	}
	if res.WasKeeper && res.DryRun {
		fmt.Fprintf(w, "this machine would stop storing the whole history of %s\n", titles.of(res.Folder))
	} else if res.WasKeeper {
		fmt.Fprintf(w, "this machine no longer stores the whole history of %s\n", titles.of(res.Folder))
	}
	if res.TooFewCopies() {
		fmt.Fprintf(w, "warning: that leaves %d of %d copies; if you lose %s, you lose these files and old versions\n", len(res.Holders), res.Copies, holders)
	}
	if !res.DryRun {
		fmt.Fprintf(w, "to bring it back, run `%s`\n", shell.Commandf("lockstep folder keep %s", what))
	}
}

func newFolderKeepCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "keep PATH",
		Short: "Bring a freed directory back to this machine",
		Long: `Sync PATH and everything below it on this machine again, after "lockstep folder
free" or the "only" setting has left it out. PATH can be inside a freed
directory. The files arrive in the background; "lockstep wait" waits for them.`,
		Example: `  lockstep folder keep ~/docs/videos/2026`,
		Args:    cobra.ExactArgs(1),
		RunE:    func(cmd *cobra.Command, args []string) error { return runFolderKeep(cmd.Context(), a, args[0]) },
	}
}

func runFolderKeep(ctx context.Context, a *app, path string) error {
	svc, t, err := a.daemon.serviceAndSyncedTarget(path)
	if err != nil {
		return err
	}
	res, err := api.OpFolderKeep.Call(ctx, svc, api.FolderKeepRequest{Target: t})
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	what := inFolder(res.Folder, res.Path)
	if res.Ignored > 0 {
		fmt.Fprintf(a.out.Stdout, "the rules in .lockstep/ignore still leave out %s of %s\n", output.Plural(uint64(res.Ignored), "file", "files"), what)
		if res.Files == 0 {
			return nil
		}
	}
	if res.Files == 0 {
		_, err = fmt.Fprintf(a.out.Stdout, "%s syncs on this machine, and no files were left out\n", what)
		return err
	}
	_, err = fmt.Fprintf(a.out.Stdout, "bringing back %s (%s) of %s; `%s` waits for that\n",
		output.Plural(uint64(res.Files), "file", "files"),
		output.Size(res.Bytes),
		what,
		shell.Commandf("lockstep wait %s", res.Folder))
	return err
}

// warnUnmatched reports "only" patterns that match nothing.
func warnUnmatched(w io.Writer, patterns []string) {
	for _, p := range patterns {
		fmt.Fprintf(w, "warning: the pattern %s matches nothing in this folder; check its spelling, including capital letters\n", output.Printable(p))
	}
}
