package cli

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/client/restore"
)

func newRestoreCommand(a *app) *cobra.Command {
	var r api.TreeRequest
	var o restore.Options
	var checkpoint string
	cmd := &cobra.Command{
		Use:   "restore PATH@REV --to DEST",
		Short: "Make a separate copy of an old version",
		Long: `Write PATH as it was at revision REV to DEST, creating DEST if necessary. A
single file is written inside DEST if DEST is a directory or ends in a slash.
Permissions, modification times and synced extended attributes are restored,
except for setuid and setgid bits.

Identical files are skipped, so you can rerun an interrupted restore. Files that
differ are reported and left alone, with exit code 1, unless you use --force.
Other files in DEST are never deleted.

Inside a synced folder, restored files sync like any other change, and files
replaced by --force are moved to .lockstep/reverted until you delete them.
Anywhere else, --force overwrites files permanently. To return a synced folder
to an earlier state, use "lockstep rollback". For a version that only a
checkpoint has, restore it into the synced folder with --force instead.`,
		Example: `  lockstep restore docs:letters/tax.txt@12 --to ~/Desktop/
  lockstep restore "docs@yesterday 14:00" --to /tmp/docs-then`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if r.Target, r.Rev, err = a.env.targetRev(args[0]); err != nil {
				return err
			}
			if o.Dest == "" {
				return badUsage("restore: --to DEST is required")
			}
			r.Target.Checkpoint = checkpoint
			return runRestore(cmd.Context(), a, r, o)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Dest, "to", "", "write to the file or directory `DEST` (required)")
	f.BoolVar(&o.Force, "force", false, "replace existing files that differ")
	f.BoolVar(&o.Privileged, "privileged", false, "also restore owners and privileged extended attributes (needs root)")
	f.BoolVar(&o.DryRun, "dry-run", false, "list what would be written without changing anything")
	addCheckpointFlag(cmd, &checkpoint)
	return cmd
}

func runRestore(ctx context.Context, a *app, r api.TreeRequest, o restore.Options) (err error) {
	if o.Home, err = a.env.home(); err != nil {
		return err
	}
	o.WorkDir, _ = a.env.getwd() // only a relative DEST needs it, and Run reports that
	o.Now = a.env.now
	o.Notice = func(s string) { a.out.Notice(s) }
	bar := a.out.StartProgress("restore")
	o.Progress = showRestore(bar)

	var planned []restore.PlannedEntry
	t := output.NewTable("ACTION", "KIND", "SIZE", "PATH")
	t.Right = map[int]bool{2: true}
	o.Planned = func(e restore.PlannedEntry) {
		if a.out.JSON {
			planned = append(planned, e)
			return
		}
		length := ""
		if e.Kind == "file" {
			length = output.Size(e.Size)
		}
		_ = t.AddTo(a.out.Results(), e.Action, e.Kind, length, output.Printable(e.Path)) // the final print reports a broken pipe
	}

	res, err := restore.Run(ctx, a.daemon.serviceAt(o.Home), r, o)
	bar.Stop()
	for _, dir := range res.DisplacedDirs {
		a.out.Notice(fmt.Sprintf("moved the replaced files to %s; delete them when you no longer need them", dir))
	}
	if err != nil {
		if n := res.Files + res.Symlinks; n > 0 && !o.DryRun {
			fmt.Fprintf(a.out.Stderr, "restored %s so far; run the same command again to continue\n", output.Plural(n, "file", "files"))
		}
		return err
	}
	if a.out.JSON {
		res.List = planned
		err = output.PrintJSON(a.out.Stdout, res)
	} else {
		err = printRestoreResult(a.out.Stdout, res, t)
	}
	if err != nil {
		return err
	}
	if res.Failed == 0 {
		return nil
	}
	paths := res.Problems
	if more := res.Failed - uint64(len(paths)); more > 0 {
		paths = append(paths, api.BlockedPath{Path: "…", Reason: output.Count(more) + " more"})
	}
	return api.Errorf(api.CodeFailed, "restore to %s: %s could not be written",
		output.Printable(res.To), output.Plural(res.Failed, "path", "paths")).WithPaths(paths)
}

// printRestoreResult prints a summary line, preceded by the plan for a dry run.
func printRestoreResult(w io.Writer, r restore.Result, plan *output.Table) error {
	format := "restored %s@%s to %s: %s\n"
	if r.Failed > 0 {
		format = "incomplete restore of %s@%s to %s: %s\n"
	}
	if r.DryRun {
		format = "would restore %s@%s to %s: %s\n"
		if err := plan.Print(w); err != nil {
			return err
		}
	}
	source := r.Folder
	if r.Path != "" {
		source += ":" + output.Printable(r.Path)
	}
	counts := []string{output.Plural(r.Files+r.Symlinks, "file", "files"), output.Size(r.Bytes)}
	if r.Replaced > 0 {
		counts = append(counts, output.Count(r.Replaced)+" replaced")
	}
	if r.Unchanged > 0 {
		counts = append(counts, output.Count(r.Unchanged)+" already up to date")
	}
	_, err := fmt.Fprintf(w, format, source, api.FormatRevision(r.Revision), output.Printable(r.To), strings.Join(counts, ", "))
	return err
}

// showRestore returns a function that shows the progress of a restore or a bisect checkout on bar.
func showRestore(bar *output.Progress) func(restore.Progress) {
	return func(r restore.Progress) {
		bar.Set(output.Position{
			Bytes: r.Bytes, TotalBytes: r.TotalBytes, Files: r.Files, TotalFiles: r.TotalFiles,
			Detail: output.Count(r.Files) + " of " + output.Plural(r.TotalFiles, "file", "files"),
		})
	}
}
