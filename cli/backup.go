package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
)

func newBackupCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backup",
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
