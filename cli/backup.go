package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
)

func newBackupCommand(a *app) *cobra.Command {
	cmd := newBackupGroup(a, "backup")
	refuse := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 && !slices.Contains(likelySubcommands, args[0]) {
			return nil
		}
		return refuse(cmd, args)
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return refuseArchive(cmd.Context(), a) }
	cmd.Flags().Bool("force", false, "") // A scheduled "backup --force FILE" must get as far as the alert.
	cmd.Flags().Lookup("force").Hidden = true
	return cmd
}

// likelySubcommands are guesses at a subcommand, which must not be taken for the FILE of "backup FILE".
var likelySubcommands = []string{"list", "remove", "delete", "restore", "status", "verify", "check", "create", "now", "help"}

// newRemoteCommand returns the former name of the backup command.
func newRemoteCommand(a *app) *cobra.Command {
	cmd := newBackupGroup(a, "remote")
	cmd.Hidden = true
	return cmd
}

func newBackupGroup(a *app, name string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   name,
		Short: "Keep an encrypted copy of everything on a disk or a server",
		Long: `A backup stores every folder with its history, in a directory such as one on a
USB disk, on an SFTP server or in an S3-compatible bucket. The machine on which
you add it keeps it up to date, and encrypts everything before storing it there.`,
	}
	cmd.AddCommand(newBackupAddCommand(a), newBackupRmCommand(a), newBackupTestCommand(a), newBackupRecoverCommand(a), &cobra.Command{
		Use:   "ls",
		Short: "List the backups and their state",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return runBackupLs(cmd.Context(), a) },
	})
	return requireSubcommand(cmd)
}

func newBackupTestCommand(a *app) *cobra.Command {
	var keyFile string
	cmd := &cobra.Command{
		Use:   "test NAME",
		Short: "Check your recovery key, and restore a sample of files",
		Long: `Open a backup with your copy of its recovery key, download up to 20 files of
each folder from it, and check their content. Nothing is changed. Run this on
the machine that makes the backup.

The key is read from --key-file, $LOCKSTEP_RECOVERY_KEY or the terminal. The
exit code is 5 if something in the backup is missing or damaged.`,
		Example: "  lockstep backup test usb",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runBackupTest(cmd.Context(), a, args[0], keyFile)
		},
	}
	cmd.Flags().StringVar(&keyFile, "key-file", "", "read the recovery key from `FILE`")
	return cmd
}

func runBackupTest(ctx context.Context, a *app, name, keyFile string) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	key, err := recoveryKey(ctx, a, keyFile)
	if err != nil {
		return err
	}
	bar := a.out.StartProgress("testing the backup")
	res, err := api.OpBackupTest.Call(ctx, svc, api.BackupTestRequest{Name: name, Key: key})
	bar.Stop()
	if err != nil {
		return err
	}
	if a.out.JSON {
		err = output.PrintJSON(a.out.Stdout, res)
	} else {
		_, err = fmt.Fprintf(a.out.Stdout, "the recovery key works\nrestored a sample of %s (%s) from the copy of %s\n",
			output.Plural(uint64(res.Files), "file", "files"), output.Size(res.Bytes), output.Time(res.Saved))
	}
	const hint = "let the backup catch up if `lockstep backup ls` says that it is behind; otherwise run `lockstep history verify --repair`"
	switch {
	case len(res.Failed) > 0:
		return api.Errorf(api.CodeProblems, "the backup cannot restore %s", output.Printable(strings.Join(res.Failed, ", "))).WithHint(hint)
	case res.Outdated:
		return api.Errorf(api.CodeProblems, "the newest copy in the backup is damaged, so an older one was tested").WithHint(hint)
	}
	return err
}

// refuseArchive answers "backup FILE". It also tells the daemon, because nobody reads the errors of a scheduled job.
func refuseArchive(ctx context.Context, a *app) error {
	return api.Errorf(api.CodeUsage, "nothing was backed up: Lockstep no longer writes backup files, and version 0.4 reads the old ones").
		WithHint("add an encrypted backup that stays up to date with `lockstep backup add NAME LOCATION`")
}

// newRestoreBackupCommand returns a command that only says what has replaced it.
func newRestoreBackupCommand() *cobra.Command {
	const advice = "Lockstep no longer reads backup files; restore one with version 0.4, and then upgrade; " +
		"to recover from a disk, an SFTP server or a bucket, run `lockstep backup recover LOCATION`"
	cmd := &cobra.Command{
		Use:    "restore-backup",
		Short:  "Say how to restore an old backup file",
		Hidden: true,
		RunE:   func(*cobra.Command, []string) error { return api.Errorf(api.CodeUsage, "%s", advice) },
	}
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return fmt.Errorf("%w: %s", err, advice) })
	return cmd
}
