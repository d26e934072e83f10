package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/daemon/backup"
	"github.com/lockstep-sync/lockstep/daemon/control"
)

func newRestoreBackupCommand(a *app) *cobra.Command {
	var o backup.RestoreOptions
	var n nodeOptions
	cmd := &cobra.Command{
		Use:   "restore-backup FILE",
		Short: "Make a node out of a backup",
		Long: `Makes a node out of what ` + "`lockstep backup`" + ` wrote, in an empty home. Every byte is
checked, and nothing is there before all of it is. - reads from stdin.

Where other machines of the cluster are left, the node joins them as a new one when
its daemon starts: it gets what is newer, and sends nothing that is older. Where the
machine that the backup was made on is running, or was removed from the cluster, give
a token with --join. Where all others are gone for good, say so with
--i-know-the-others-are-gone: the cluster goes on with this machine alone.

No folder is put on the disk before you say where: ` + "`lockstep folder add PATH --name NAME`" + `
brings all files of NAME to PATH. What is there already is compared, as always.`,
		Example: `  lockstep restore-backup /mnt/usb/lockstep.backup
  ssh nas cat lockstep.backup | lockstep restore-backup -
  lockstep restore-backup --dry-run lockstep.backup    # is the file sound?`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Name, o.Listen, o.Advertise = n.name, n.listen, n.advertise
			return runRestoreBackup(cmd.Context(), a, args[0], o)
		},
	}
	n.flags(cmd, "name")
	f := cmd.Flags()
	f.StringVar(&o.Token, "join", "", "join with a `TOKEN` that `lockstep invite` printed on another machine")
	f.BoolVar(&o.Alone, "i-know-the-others-are-gone", false, "go on without the other machines")
	f.BoolVar(&o.Partial, "partial", false, "take what is whole of a damaged file")
	f.BoolVar(&o.DryRun, "dry-run", false, "read and check the whole file, and change nothing")
	return cmd
}

func runRestoreBackup(ctx context.Context, a *app, name string, o backup.RestoreOptions) (err error) {
	if o.Token != "" && o.Alone {
		return badUsage("restore-backup: --join is for a cluster that is there, --i-know-the-others-are-gone for one that is not")
	}
	if o.Home, err = a.home(); err != nil {
		return err
	}
	in, total := io.Reader(os.Stdin), int64(0)
	if name != "-" {
		if !filepath.IsAbs(name) {
			wd, err := a.Getwd()
			if err != nil {
				return err
			}
			name = filepath.Join(wd, name)
		}
		f, err := os.Open(name)
		if err != nil {
			return errorf("restore-backup: %w", err)
		}
		defer f.Close()
		if st, err := f.Stat(); err == nil {
			total = st.Size()
		}
		in = f
	}
	bar := a.progress("restore-backup")
	o.In = in
	o.Progress = func(n int64) { bar.show(n, total, size(n)) }
	res, err := a.Node.Restore(ctx, o)
	bar.clear()
	if err != nil {
		return err
	}
	if a.json {
		err = printJSON(a.Out, res)
	} else {
		err = a.printRestored(res)
	}
	if err == nil && res.Lacking > 0 {
		return control.Errorf(control.CodeProblems, "restore-backup: the backup lacks %s, the first %s",
			plural(res.Lacking, "version", "versions"), printable(strings.Join(res.Names, ", "))).
			WithHint("everything else is there")
	}
	return err
}

func (a *app) printRestored(res backup.RestoreResult) error {
	fmt.Fprintf(a.Out, "backup of %s, %s: %s of %s\n", res.Node, when(res.Made), plural(res.Objects, "object", "objects"), size(res.Bytes))
	for _, f := range res.Folders {
		was := ""
		if f.Path != "" {
			was = ", was at " + printable(f.Path)
		}
		fmt.Fprintf(a.Out, "  %s: all versions up to revision %d (%s, %s%s)\n", f.Name, f.Revision, plural(uint64(f.Files), "file", "files"), size(f.Size), was)
	}
	for _, d := range res.Damage {
		fmt.Fprintf(a.Err, "in the file: %s\n", d)
	}
	if res.DryRun {
		_, err := fmt.Fprintln(a.Out, "every part is sound; nothing was changed")
		return err
	}
	how := "goes on as its cluster's only machine"
	if !res.Alone {
		how = "joins " + strings.Join(res.Members, ", ") + " as a new machine; where none can be reached now, it does so later"
	}
	_, err := fmt.Fprintf(a.Out, "restored to %s; it %s.\nstart it with `lockstep daemon`, and bring files back with `lockstep folder add PATH --name FOLDER`\n", printable(res.Home), how)
	return err
}
