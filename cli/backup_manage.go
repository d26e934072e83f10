package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/internal/shell"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

func newBackupAddCommand(a *app) *cobra.Command {
	var r api.BackupAddRequest
	var keyFile string
	var onlyCopy bool
	cmd := &cobra.Command{
		Use:   "add NAME LOCATION",
		Short: "Add a disk, an SFTP server or a bucket, or change its settings",
		Long: `Check access to LOCATION and start copying to it from this machine. The command
prints a recovery key once. Without that key, nobody can read the backup. To
change its credentials or the path of a disk, run the command again.

A directory, such as /media/usb/backup or ./backup, may be unplugged, and
catches up when it returns. It counts towards a folder's copies only with
--stays-attached.

For sftp://USER@HOST[:PORT]/PATH, the daemon uses the keys in its user's ~/.ssh
or your SSH agent. The server must be in ~/.ssh/known_hosts. Write /~/PATH for a
path in the home directory on the server.

For s3://BUCKET/PREFIX, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY are saved in
the machine's home directory if they are set. Otherwise the daemon uses its own
environment, its user's ~/.aws files or the machine's IAM role.

With --only-copy, a server can hold more than fits on its disk. The backup then
has the only copy of each folder that the server does not sync to a directory,
such as people's own folders, and the server's disk is a cache. To change this
for an existing backup, leave out LOCATION.

If the backup already holds this cluster's history, this machine continues
the backup. That needs the recovery key, which is read from --key-file,
$LOCKSTEP_RECOVERY_KEY or the terminal.`,
		Example: `  lockstep backup add usb /media/usb/backup
  lockstep backup add sam sftp://me@sam.example.org/~/backup
  lockstep backup add cloud s3://my-bucket/lockstep
  lockstep backup add cloud --only-copy`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && cmd.Flags().Changed("only-copy") {
				return nil
			}
			return cobra.ExactArgs(2)(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Name = args[0]
			if len(args) > 1 {
				r.URL = args[1]
			}
			if cmd.Flags().Changed("only-copy") {
				r.OnlyCopy = &onlyCopy
			}
			if err := resolveLocation(a.env, &r); err != nil {
				return err
			}
			return runBackupAdd(cmd.Context(), a, r, keyFile)
		},
	}
	f := cmd.Flags()
	f.StringVar(&r.Endpoint, "endpoint", "", "`URL` of the S3 server (default: $AWS_ENDPOINT_URL or AWS)")
	f.StringVar(&r.Region, "region", "", "the bucket's `REGION` (default: $AWS_REGION or detected)")
	f.StringVar(&keyFile, "key-file", "", "read the backup's existing recovery key from `FILE`")
	f.BoolVar(&onlyCopy, "only-copy", false, "leave unsynced folders to the backup, and only cache them")
	addLocationFlags(cmd, &r)
	return cmd
}

// addLocationFlags adds the flags for directories and SFTP servers.
func addLocationFlags(cmd *cobra.Command, r *api.BackupAddRequest) {
	f := cmd.Flags()
	f.StringVar(&r.SSHKey, "ssh-key", "", "log in with the private key in `FILE`")
	f.BoolVar(&r.StaysAttached, "stays-attached", false, "count the directory as a copy of history")
}

// resolveLocation completes r for a daemon, which has neither the user's working directory nor their agent.
func resolveLocation(env *environment, r *api.BackupAddRequest) (err error) {
	// Other relative paths are more likely a bucket's name or HOST:PATH, so the daemon refuses them.
	if strings.HasPrefix(r.URL, ".") {
		if r.URL, err = env.absolute(r.URL); err != nil {
			return err
		}
	}
	if r.StaysAttached && !filepath.IsAbs(r.URL) {
		return badUsage("--stays-attached needs the full path of a directory")
	}
	if r.SSHKey != "" && !strings.HasPrefix(r.URL, "sftp://") {
		return badUsage("--ssh-key needs an sftp:// location")
	}
	r.SSHAgent = env.getenv("SSH_AUTH_SOCK")
	if r.SSHKey != "" {
		r.SSHKey, err = env.absolute(r.SSHKey)
	}
	return err
}

// readAWSEnvironment sets the credentials in r, and the settings that no flag has given.
func readAWSEnvironment(env *environment, r *api.BackupAddRequest) {
	r.Endpoint = cmp.Or(r.Endpoint, env.getenv("AWS_ENDPOINT_URL_S3"), env.getenv("AWS_ENDPOINT_URL"))
	r.Region = cmp.Or(r.Region, env.getenv("AWS_REGION"), env.getenv("AWS_DEFAULT_REGION"))
	r.Profile = env.getenv("AWS_PROFILE")
	r.AccessKey = env.getenv("AWS_ACCESS_KEY_ID")
	r.SecretKey = env.getenv("AWS_SECRET_ACCESS_KEY")
	r.SessionToken = env.getenv("AWS_SESSION_TOKEN")
}

func runBackupAdd(ctx context.Context, a *app, r api.BackupAddRequest, keyFile string) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	// A daemon that runs as a service does not see the user's environment.
	readAWSEnvironment(a.env, &r)
	add := func(withKey bool) (res api.BackupAddResult, err error) {
		if withKey {
			if r.Key, err = recoveryKey(ctx, a, keyFile); err != nil {
				return res, err
			}
		}
		defer a.out.StartProgress("checking the backup").Stop()
		return api.OpBackupAdd.Call(ctx, svc, r)
	}
	res, err := add(keyFile != "" || a.env.getenv("LOCKSTEP_RECOVERY_KEY") != "")
	if e, ok := errors.AsType[*api.Error](err); ok && e.Cause.Is(reason.BackupInUse) && a.prompt.ShouldAsk() {
		a.out.Notice(e.Message)
		res, err = add(true)
	}
	if err != nil {
		return err
	}
	if !spelling.Resembles(r.Name, res.Name) {
		a.out.Paragraph(fmt.Sprintf("%q is listed as %s; commands take either name", r.Name, res.Name))
	}
	if res.Versioned {
		a.out.Paragraph("this bucket keeps deleted objects, so retention and purge free nothing unless " +
			"a lifecycle rule expires noncurrent versions")
	}
	if res.OnlyCopy {
		a.out.Paragraph("this backup will hold the only copy of each folder that this server does not sync to a directory; " +
			"if the backup or its recovery key is lost, so are those files, and only the bucket's object lock protects them from ransomware")
	}
	if res.SameDisk {
		a.out.Paragraph(fmt.Sprintf("this directory is on the same disk as your files or their history, and would be lost with "+
			"it; if you meant another disk, run `%s`, mount the disk and add it again", shell.Commandf("lockstep backup rm %s", res.Name)))
	}
	if res.Removable {
		a.out.Paragraph("this disk may be unplugged, so it is an extra copy; to count it towards a folder's copies, " +
			"run this command again with --stays-attached")
	}
	if r.SessionToken != "" && strings.HasPrefix(r.URL, "s3://") {
		a.out.Paragraph("these credentials are temporary; when they expire, run this command again with new ones")
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	writeRescued(a.out.Stdout, res.Rescued)
	format := "added backup %s (%s); follow the upload with `lockstep backup ls`\n"
	if res.Action == "updated" {
		format = "updated backup %s (%s)\n"
	}
	if _, err := fmt.Fprintf(a.out.Stdout, format, res.Name, res.URL); err != nil {
		return err
	}
	if res.Key == "" {
		return nil
	}
	_, err = fmt.Fprintf(a.out.Stdout, `
Recovery key:

  %s

It is not shown again. Store it away from this machine, for example in a
password manager. Without it, nobody can recover anything from the backup.
`, res.Key)
	return err
}

func newBackupRmCommand(a *app) *cobra.Command {
	var r api.BackupRemoveRequest
	cmd := &cobra.Command{
		Use:   "rm NAME",
		Short: "Stop using a backup, without deleting its objects",
		Long: `Stop using a backup, and delete its credentials and recovery key from this
machine. Run this on the machine that makes it. Its data stays where it is.
The command fails if the backup has the only copy of some versions.

If another cluster was recovered from the backup, --force makes this cluster
continue separately and stop reporting that. This works on any member.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			svc, err := a.daemon.service()
			if err != nil {
				return err
			}
			r.Name = args[0]
			res, err := api.OpBackupRemove.Call(cmd.Context(), svc, r)
			if err != nil {
				return err
			}
			if a.out.JSON {
				return output.PrintJSON(a.out.Stdout, res)
			}
			if res.Lost {
				_, err = fmt.Fprintf(a.out.Stdout, "forgot backup %s; its objects were not deleted\n", res.Name)
				return err
			}
			if res.URL == "" {
				_, err = fmt.Fprintf(a.out.Stdout, "this cluster continues separately from the one that was recovered from backup %s\n", res.Name)
				return err
			}
			_, err = fmt.Fprintf(a.out.Stdout, "removed backup %s; the objects in %s were not deleted\n", res.Name, res.URL)
			return err
		},
	}
	cmd.Flags().BoolVar(&r.Force, "force", false, "remove it even if it has the only copy of some versions")
	return cmd
}

func runBackupLs(ctx context.Context, a *app) error {
	st, err := a.daemon.status(ctx)
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSONArray(a.out.Stdout, st.Backups)
	}
	var sb strings.Builder
	if len(st.Backups) == 0 {
		sb.WriteString("no backups: add one with `lockstep backup add NAME LOCATION`\n")
	} else if err := writeBackups(&sb, st.Backups, st.Cluster.Titles); err != nil {
		return err
	}
	writeProblems(&sb, summary.ProblemsOf(st, a.env.now()).Where(func(p api.Problem) bool { return p.Subject.Backup != "" }))
	_, err = fmt.Fprint(a.out.Stdout, sb.String())
	return err
}

// writeBackups prints a table of backups, followed by notes on them.
func writeBackups(w *strings.Builder, backups []api.Backup, machines spelling.Titles) error {
	t := output.NewTable("BACKUP", "MACHINE", "STATE", "STORED", "LAST SAVED", "URL")
	for _, r := range backups {
		state, stored, saved := string(r.State), "-", "-"
		if r.State == api.BackupBehind && r.Behind > 0 {
			state = output.Plural(r.Behind, "revision behind", "revisions behind")
		}
		if r.Cause.Is(reason.BackupFull) {
			state = "full"
		}
		if r.Bytes > 0 {
			stored = output.Size(r.Bytes)
		}
		if !r.Saved.IsZero() {
			saved = output.Time(r.Saved)
		}
		t.Add(output.Printable(r.Name), machines.Of(r.Writer), state, stored, saved, cmp.Or(output.Printable(r.URL), "-"))
	}
	err := t.Print(w)
	for _, r := range backups {
		if r.State == api.BackupUnplugged {
			output.Wrap(w, "", 2, output.Printable("backup "+r.Name+": "+render.Unplugged(machines.Of(r.Writer), r.Saved, time.Now())))
		}
		if r.OnlyCopy {
			note := "it has the only copy of the folders that " + machines.Of(r.Writer) + " does not sync to a directory"
			output.Wrap(w, "", 2, output.Printable("backup "+r.Name+": "+note))
		}
		if r.KeyUnconfirmed {
			const advice = "its recovery key is not stored yet; run `lockstep ui`, and choose Backup to see the key"
			output.Wrap(w, "", 2, output.Printable("backup "+r.Name+": "+advice))
		}
	}
	return err
}
