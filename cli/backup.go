package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/private"
)

func newBackupCommand(a *app) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Back up this machine's identity and all history to one file",
		Long: `Write a consistent backup of this machine to FILE, or to stdout if FILE is "-".
It contains the history of every folder, the contents of every version and the
machine's identity. Local changes are committed first, and syncing continues
during the backup. FILE appears only once it is complete. Use
"lockstep restore-backup" to restore it.

The backup is not encrypted. Anyone who has it can read all folders and take
this machine's place in the cluster, so protect it like a password.

If some versions are not available from any online machine, the backup is
written without them and the exit code is 5.`,
		Example: `  lockstep backup /mnt/usb/lockstep.backup
  lockstep backup - | ssh nas 'cat > lockstep.backup'`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return runBackup(cmd.Context(), a, args[0], force) },
	}
	cmd.Flags().BoolVar(&force, "force", false, "overwrite FILE if it exists")
	return cmd
}

func runBackup(ctx context.Context, a *app, name string, force bool) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	if name == "-" {
		if a.out.terminal(a.out.stdout) {
			return badUsage("backup: refusing to write a backup to the terminal; redirect stdout or specify a FILE")
		}
		res, err := streamBackup(ctx, a.out, svc, a.out.stdout)
		if err != nil {
			return err
		}
		return reportBackup(a.out, a.out.stderr, name, res)
	}
	f, err := newBackupFile(a, name, force)
	if err != nil {
		return err
	}
	warnIfSynced(ctx, a.out, svc, f.path)
	res, err := streamBackup(ctx, a.out, svc, f)
	if err = errors.Join(err, f.finish(err == nil)); err != nil {
		return err
	}
	return reportBackup(a.out, a.out.stdout, f.path, res)
}

// warnIfSynced warns if a backup at path would be inside a synced folder.
func warnIfSynced(ctx context.Context, out *printer, svc api.Service, path string) {
	folders, err := api.OpFolders.Call(ctx, svc, api.FoldersRequest{})
	if err != nil {
		return // The backup matters more than the warning, and reports its own errors.
	}
	for _, f := range folders {
		if f.Path != "" && isBelow(path, f.Path) {
			out.notice(
				fmt.Sprintf("warning: the backup is inside the synced folder %q", f.Name),
				"unless it is ignored, this machine's secret key will sync and stay in history",
				"move the file out of the folder, and erase its copies with `lockstep history purge`")
		}
	}
}

func streamBackup(ctx context.Context, out *printer, svc api.Service, w io.Writer) (api.BackupResult, error) {
	bar := out.progress("backup")
	defer bar.stop()
	return api.OpBackup.Call(ctx, svc, api.BackupRequest{}, func(i api.BackupInfo) io.Writer {
		bar.set(position{totalBytes: i.Bytes})
		return io.MultiWriter(w, bar)
	})
}

// reportBackup prints a summary to w. It returns an error if the backup is missing versions.
func reportBackup(out *printer, w io.Writer, name string, res api.BackupResult) error {
	if out.json && w == out.stdout {
		if err := printJSON(w, res); err != nil {
			return err
		}
	} else {
		for _, f := range res.Folders {
			fmt.Fprintf(w, "%s: all versions up to revision %d (%s, %s)\n", f.Name, f.Revision, plural(uint64(f.Files), "file", "files"), size(f.Size))
		}
		if name != "-" {
			fmt.Fprintf(w, "wrote %s to %s\nkeep this file secret: it gives access to all folders and to this machine's identity\n", size(res.Bytes), printable(name))
		}
	}
	if len(res.Uncommitted) > 0 {
		fmt.Fprintf(out.stderr, "warning: the backup does not include uncommitted local changes in %s\n", strings.Join(res.Uncommitted, ", "))
	}
	if res.Incomplete > 0 {
		return api.Errorf(api.CodeProblems, "the backup is missing %s that no online machine has, including %s",
			plural(res.Incomplete, "version", "versions"), printable(strings.Join(res.IncompleteNames, ", "))).
			WithHint("everything else was backed up; run the command again when more machines are online")
	}
	return nil
}

// backupFile writes to a temporary file and gives it its final name once it is complete.
type backupFile struct {
	*bufio.Writer
	f     *os.File
	path  string
	force bool
}

func newBackupFile(a *app, name string, force bool) (*backupFile, error) {
	if !filepath.IsAbs(name) {
		var err error
		if name, err = a.env.absolute(name); err != nil {
			return nil, err
		}
	}
	st, err := os.Lstat(name)
	switch {
	case err == nil && st.IsDir():
		return nil, badUsage("backup: %s is a directory; specify a file name", printable(name))
	case err == nil && !force:
		return nil, fmt.Errorf("backup: %s exists; choose another name, or replace it with --force", printable(name))
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("backup: %w", err)
	}
	part := "." + filepath.Base(name) + ".part-"
	removeStaleParts(filepath.Join(filepath.Dir(name), part))
	f, err := os.CreateTemp(filepath.Dir(name), part+"*") // mode 0600
	if err != nil {
		return nil, fmt.Errorf("backup: %w", err)
	}
	_ = private.Restrict(f.Name()) // Windows ignores the mode. Some disks have no permissions at all.
	return &backupFile{Writer: bufio.NewWriterSize(f, 1<<20), f: f, path: name, force: force}, nil
}

// stalePartAge is how long a partial backup must be unmodified before it counts as abandoned.
const stalePartAge = 24 * time.Hour

// removeStaleParts deletes abandoned partial backups whose path starts with prefix. Errors are
// ignored because a leftover only wastes space.
func removeStaleParts(prefix string) {
	all, _ := os.ReadDir(filepath.Dir(prefix))
	for _, e := range all {
		if !strings.HasPrefix(e.Name(), filepath.Base(prefix)) {
			continue
		}
		if st, err := e.Info(); err == nil && st.Mode().IsRegular() && time.Since(st.ModTime()) > stalePartAge {
			_ = os.Remove(filepath.Join(filepath.Dir(prefix), e.Name()))
		}
	}
}

// finish syncs and publishes the file if it is complete, and deletes it otherwise.
func (b *backupFile) finish(complete bool) error {
	var err error
	if complete {
		err = b.Flush()
		if err == nil {
			err = b.f.Sync()
		}
	}
	err = errors.Join(err, b.f.Close())
	if complete && err == nil {
		if err = b.publish(); err == nil {
			return nil
		}
	}
	if rerr := os.Remove(b.f.Name()); rerr != nil && !errors.Is(rerr, fs.ErrNotExist) {
		err = errors.Join(err, rerr)
	}
	if err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	return nil
}

// publish moves the file to its final path. It replaces an existing file only if force is set.
func (b *backupFile) publish() error {
	if err := failpoint.Hit("cli/before-backup"); err != nil {
		return err
	}
	if !b.force {
		if err := os.Link(b.f.Name(), b.path); err == nil {
			return errors.Join(os.Remove(b.f.Name()), atomicfile.SyncDir(filepath.Dir(b.path)))
		} else if errors.Is(err, fs.ErrExist) {
			return fmt.Errorf("%s was created during the backup; choose another name, or replace it with --force", printable(b.path))
		}
		if _, err := os.Lstat(b.path); err == nil { // the filesystem has no hard links
			return fmt.Errorf("%s was created during the backup; choose another name, or replace it with --force", printable(b.path))
		}
	}
	if err := os.Rename(b.f.Name(), b.path); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(b.path))
}

func newRestoreBackupCommand(a *app) *cobra.Command {
	var o node.RestoreOptions
	var n nodeOptions
	cmd := &cobra.Command{
		Use:   "restore-backup FILE",
		Short: "Recreate a machine from a backup file",
		Long: `Set up this machine in an empty home directory from a file written by
"lockstep backup", or from stdin if FILE is "-". It is set up only after
the whole backup has been verified. The exit code is 5 if the backup is damaged
or is missing some versions.

The machine takes the original machine's place in the cluster as soon as it
reaches another one, which can be during this command. To only test a backup,
use --dry-run. If the original is still running or was removed, pass an invite
token with --join. If all other machines are permanently lost, use
--i-know-the-others-are-gone.

To get a folder's files back, run "lockstep up --detach --name FOLDER PATH".
Add --server if the original machine was your server. A backup omits its own
settings, so repeat "lockstep remote add" and "lockstep public on" if it used
them. "lockstep status" then says if any shares are suspended.`,
		Example: `  lockstep restore-backup /mnt/usb/lockstep.backup
  ssh nas cat lockstep.backup | lockstep restore-backup -`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Name = n.name
			o.Listen = n.listen
			o.Advertise = n.advertise
			return runRestoreBackup(cmd.Context(), a, args[0], o)
		},
	}
	n.flags(cmd, "name")
	f := cmd.Flags()
	f.StringVar(&o.Token, "join", "", "join with a `TOKEN` from \"lockstep invite\", or - to read it")
	f.BoolVar(&o.Alone, "i-know-the-others-are-gone", false, "continue as the cluster's only machine")
	f.BoolVar(&o.Partial, "partial", false, "restore the intact parts of a damaged backup")
	f.BoolVar(&o.DryRun, "dry-run", false, "only verify the backup")
	return cmd
}

func runRestoreBackup(ctx context.Context, a *app, name string, o node.RestoreOptions) (err error) {
	if o.Token != "" && o.Alone {
		return badUsage("restore-backup: --join cannot be combined with --i-know-the-others-are-gone")
	}
	if o.Token == "-" && name == "-" {
		return badUsage("restore-backup: the backup and the token cannot both come from standard input")
	}
	if o.Token, err = a.prompt.token(ctx, o.Token); err != nil {
		return err
	}
	if o.Home, err = a.env.home(); err != nil {
		return err
	}
	in, total := io.Reader(os.Stdin), int64(0)
	if name != "-" {
		if !filepath.IsAbs(name) {
			if name, err = a.env.absolute(name); err != nil {
				return err
			}
		}
		f, err := os.Open(name)
		if err != nil {
			return fmt.Errorf("restore-backup: %w", err)
		}
		defer f.Close()
		if st, err := f.Stat(); err == nil {
			total = st.Size()
		}
		in = f
	}
	bar := a.out.progress("restore-backup")
	o.In = in
	o.Progress = func(n int64) { bar.set(position{bytes: n, totalBytes: total}) }
	res, err := a.node.Restore(ctx, o)
	bar.stop()
	if err != nil {
		return err
	}
	if a.out.json {
		err = printJSON(a.out.stdout, res)
	} else {
		err = printRestored(a.out, res)
	}
	if err == nil && res.Incomplete > 0 {
		return api.Errorf(api.CodeProblems, "restore-backup: the backup is missing %s, including %s",
			plural(res.Incomplete, "version", "versions"), printable(strings.Join(res.IncompleteNames, ", "))).
			WithHint("all other versions are present")
	}
	return err
}

// othersAfterRestore announces warnings that could otherwise lead the user to remove a healthy machine.
const othersAfterRestore = "if the old machine was your server, one of those recovers the cluster and the rest\n" +
	"rejoin by themselves within a minute; expect warnings meanwhile, and alerts about\n" +
	"their new keys\n"

const stepsAfterRestore = "next:\n" +
	"  1. get your files back with `lockstep up --detach --name FOLDER PATH`\n" +
	"     (add --server if the old machine was your server)\n" +
	"  2. repeat `lockstep remote add` and `lockstep public on`, if it used them\n" +
	"  3. see `lockstep status` for suspended shares, phones and links\n"

func printRestored(out *printer, res node.RestoreResult) error {
	fmt.Fprintf(out.stdout, "backup of machine %s, created %s: %s, %s\n", res.Node, formatTime(res.Created), plural(res.Objects, "object", "objects"), size(res.Bytes))
	for _, f := range res.Folders {
		origin := ""
		if f.Path != "" {
			origin = ", originally at " + printable(f.Path)
		}
		fmt.Fprintf(out.stdout, "  %s: all versions up to revision %d (%s, %s%s)\n", f.Name, f.Revision, plural(uint64(f.Files), "file", "files"), size(f.Size), origin)
	}
	for _, d := range res.Corruption {
		fmt.Fprintf(out.stderr, "damage in the backup: %s\n", d)
	}
	if res.DryRun {
		_, err := fmt.Fprintln(out.stdout, "finished verifying the backup; nothing was changed")
		return err
	}
	fmt.Fprintf(out.stdout, "restored the machine to %s\n", printable(res.Home))
	if res.SoleMember {
		fmt.Fprintln(out.stdout, "it is the only member of its cluster")
	} else {
		fmt.Fprintf(out.stdout, "it will rejoin the cluster as soon as it reaches one of: %s\n", strings.Join(res.Members, ", "))
		fmt.Fprint(out.stdout, othersAfterRestore)
	}
	_, err := fmt.Fprint(out.stdout, stepsAfterRestore)
	return err
}
