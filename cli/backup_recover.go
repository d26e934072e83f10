package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/node"
)

func newBackupRecoverCommand(a *app) *cobra.Command {
	var o node.RecoverOptions
	var n nodeOptions
	var keyFile, before string
	var list bool
	cmd := &cobra.Command{
		Use:   "recover LOCATION",
		Short: "Get all folders and their history back from a backup",
		Long: `Set up this machine in an empty home directory from a backup, after every
machine has been lost. The command brings back all folders with their files,
history and tags. The machine becomes its cluster's only member and continues the
backup. If the command is interrupted, run it again to continue.

The recovery key is read from --key-file, $LOCKSTEP_RECOVERY_KEY or the
terminal. LOCATION and its credentials are as for "lockstep backup add".

If anything was lost to damage or an unfinished upload, everything else is
recovered, the lost versions are listed and the exit code is 5.

If a former member returns, run "lockstep invite" on the new machine and
"lockstep machine join TOKEN" on that member. It keeps its files and edits.

The backup keeps earlier snapshots for its machine's erase_delay, which is seven
days by default. To get back what was purged or destroyed, use --list to see
their times and --before to choose one.

To test a recovery while the cluster still exists, use --read-only.

LOCATION can also be a backup file that version 0.4 or earlier wrote. That needs
no recovery key, and is not continued, so add a new backup afterwards.`,
		Example: `  lockstep backup recover /media/usb/backup --to ~/Sync
  lockstep backup recover s3://backups/lockstep --list
  lockstep backup recover s3://backups/lockstep --to ~/Sync --before 2d`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			o.Name = n.name
			o.Listen = n.listen
			o.Advertise = n.advertise
			if file, isFile := backupFile(a.env, args[0]); isFile {
				if err := refuseRepositoryFlags(cmd); err != nil {
					return err
				}
				o.Backup.URL = file
				return runBackupRecover(cmd.Context(), a, o)
			}
			o.Backup.URL = args[0]
			if err := resolveLocation(a.env, &o.Backup); err != nil {
				return err
			}
			if o.Before, err = a.env.parseTimeFlag("before", before); err != nil {
				return err
			}
			if list && before != "" {
				return badUsage("backup recover: use either --list or --before")
			}
			if err := checkExists(o.Backup.URL); err != nil {
				return err
			}
			readAWSEnvironment(a.env, &o.Backup)
			if o.Backup.Key, err = recoveryKey(cmd.Context(), a, keyFile); err != nil {
				return err
			}
			if list {
				return runSnapshotList(cmd.Context(), a, o.Backup)
			}
			return runBackupRecover(cmd.Context(), a, o)
		},
	}
	n.flags(cmd, "name")
	f := cmd.Flags()
	f.Lookup("name").Usage = "`NAME` of this machine (default: that of the machine that made the backup)"
	f.StringVar(&o.Backup.Endpoint, "endpoint", "", "`URL` of the S3 server\n(default: $AWS_ENDPOINT_URL or AWS)")
	f.StringVar(&o.Backup.Region, "region", "", "the bucket's `REGION` (default: $AWS_REGION or detected)")
	f.StringVar(&keyFile, "key-file", "", "read the recovery key from `FILE`")
	f.StringVar(&o.To, "to", "", "put each folder in `DIR`/NAME (default: its former path)")
	f.BoolVar(&o.ReadOnly, "read-only", false, "do not change the backup or continue it")
	f.StringVar(&before, "before", "", "use the newest snapshot that is older than `TIME`")
	f.BoolVar(&list, "list", false, "only list the times of the backup's snapshots")
	addLocationFlags(cmd, &o.Backup)
	return cmd
}

// backupFile returns the absolute path of location, and whether that is a file.
func backupFile(env *environment, location string) (string, bool) {
	path, err := env.absolute(location)
	return path, err == nil && node.IsBackupFile(path)
}

// checkExists fails for a path at which there is nothing, so that a mistyped file is not asked for a recovery key.
func checkExists(location string) error {
	if _, err := os.Stat(location); filepath.IsAbs(location) && errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("there is no backup at %s; check the path, and that its disk is plugged in", output.Printable(location))
	}
	return nil
}

// refuseRepositoryFlags fails if cmd was given a flag that means nothing for a backup in one file.
func refuseRepositoryFlags(cmd *cobra.Command) error {
	for _, name := range []string{"list", "before", "key-file", "endpoint", "region", "ssh-key", "stays-attached"} {
		if cmd.Flags().Changed(name) {
			return badUsage("backup recover: --%s cannot be used with a file, which has one snapshot and needs no key or login", name)
		}
	}
	return nil
}

func runSnapshotList(ctx context.Context, a *app, r api.BackupAddRequest) error {
	times, err := node.SnapshotTimes(ctx, r)
	if err != nil {
		return err
	}
	if a.out.JSON {
		type snapshot struct {
			Time time.Time `json:"time"`
		}
		var list []snapshot
		for _, t := range times {
			list = append(list, snapshot{Time: t})
		}
		return output.PrintJSONArray(a.out.Stdout, list)
	}
	table := output.NewTable("SAVED")
	for _, t := range times {
		table.Add(t.Local().Format(time.RFC3339))
	}
	return table.Print(a.out.Stdout)
}

func runBackupRecover(ctx context.Context, a *app, o node.RecoverOptions) (err error) {
	if o.Home, err = a.env.home(); err != nil {
		return err
	}
	if o.To != "" && !filepath.IsAbs(o.To) {
		if o.To, err = a.env.absolute(o.To); err != nil {
			return err
		}
	}
	if o.To != "" {
		if err := confirmDirectory(ctx, a, o.To); err != nil {
			return err
		}
	}
	activity := "downloading"
	if node.IsBackupFile(o.Backup.URL) {
		activity = "reading"
	}
	bar := a.out.StartProgress(activity)
	stop := sync.OnceFunc(bar.Stop)
	defer stop()
	o.Progress = func(done, total int64) { bar.Set(output.Position{Bytes: done, TotalBytes: total}) }
	o.WriteFiles = func(res node.RestoreResult) error {
		stop()
		return writeRecoveredFiles(ctx, a, res)
	}
	res, err := node.Recover(ctx, o)
	if err != nil {
		return err
	}
	if err := printRecovered(a.out, res, o.ReadOnly); err != nil {
		return err
	}
	switch {
	case res.Incomplete > 0:
		return api.Errorf(api.CodeProblems, "backup recover: the backup is missing %s", output.Plural(res.Incomplete, "version", "versions")).
			WithHint("everything else was recovered; if a file's newest version is lost, go back to an older one with `lockstep rollback`")
	case res.Outdated:
		return api.Errorf(api.CodeProblems, "backup recover: a newer snapshot in the backup is corrupt").
			WithHint("everything up to %s was recovered", output.Time(res.Created))
	}
	return nil
}

// writeRecoveredFiles waits until the folders are on disk, and runs the node for that long if necessary.
func writeRecoveredFiles(ctx context.Context, a *app, res node.RestoreResult) error {
	const noTimeout = 365 * 24 * time.Hour
	wait := func(ctx context.Context) (first error) {
		svc := a.daemon.serviceAt(res.Home)
		defer syncProgress(ctx, a.out, svc, "writing files", "")()
		for _, f := range res.Folders { // a blocked folder must not cut the others short
			if f.Path == "" {
				continue
			}
			_, err := api.OpWait.Call(ctx, svc, api.WaitRequest{Folder: f.Name, Timeout: noTimeout, Attempted: res.Incomplete > 0})
			if first == nil {
				first = err
			}
		}
		return first
	}
	if a.daemon.responds(ctx, res.Home) {
		return wait(ctx)
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	result := errors.New("backup recover: stopped before all files were written; run the command again")
	err := runDaemon(running, a, daemonOptions{toFile: true, temporary: true}, func(ctx context.Context) error {
		result = wait(ctx)
		stop()
		return nil
	})
	if err != nil {
		return err
	}
	return result
}

func printRecovered(out *output.Printer, res node.RestoreResult, readOnly bool) error {
	if out.JSON {
		return output.PrintJSON(out.Stdout, res)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "recovered the state that %s saved at %s\n", res.Node, output.Time(res.Created))
	for _, f := range res.Folders {
		place := "in " + output.Printable(f.Path)
		if f.InBackup {
			place = "in the backup, which this machine reads on demand"
		} else if f.PrivateTo != "" {
			place = "in no directory, because it is private"
		}
		fmt.Fprintf(&b, "  %s: revision %d %s (%s, %s)\n", f.Name, f.Revision, place, output.Plural(uint64(f.Files), "file", "files"), output.Size(f.Size))
	}
	if slices.ContainsFunc(res.Folders, func(f node.RestoredFolder) bool { return f.PrivateTo != "" }) {
		b.WriteString("people can use their folders again once you resume their shares; see `lockstep share ls`\n")
		b.WriteString("if a private folder is your own, get its files with `lockstep up --name NAME PATH`\n")
	}
	for _, name := range res.Corruption {
		fmt.Fprintf(&b, "corrupt object: %s\n", name)
	}
	switch {
	case res.Outdated:
		b.WriteString("lost: any later changes, because a newer snapshot is corrupt\n")
	case len(res.Corruption) > 0 && res.Incomplete == 0:
		// A repair uploads the content again, and leaves the damaged pack until the next collection.
		b.WriteString("all of that state was recovered from intact copies\n")
	}
	for _, name := range res.IncompleteNames {
		fmt.Fprintf(&b, "lost: %s\n", output.Printable(name))
	}
	if more := res.Incomplete - uint64(len(res.IncompleteNames)); more > 0 {
		fmt.Fprintf(&b, "lost: %d more\n", more)
	}
	next := "next: run `lockstep up` to start syncing and to add other machines"
	if readOnly {
		next = "the backup is unchanged; if this was a test, delete the folders and " + output.Printable(res.Home)
	}
	_, err := fmt.Fprintln(out.Stdout, b.String()+next)
	return err
}
