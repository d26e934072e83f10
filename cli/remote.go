package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
)

func newRemoteCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remote",
		Short: "Store an encrypted copy of all history in an S3 bucket",
		Long: `A remote is an S3-compatible bucket that stores every folder with its history,
and counts as one of its copies. One machine, the writer, has the credentials
and encrypts everything before uploading it. Other machines read through that
machine.`,
	}
	cmd.AddCommand(newRemoteAddCommand(a), newRemoteRmCommand(a), newRemoteRecoverCommand(a), &cobra.Command{
		Use:   "ls",
		Short: "List the cluster's remotes and their state",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return runRemoteLs(cmd.Context(), a) },
	})
	return requireSubcommand(cmd)
}

func newRemoteAddCommand(a *app) *cobra.Command {
	var r api.RemoteAddRequest
	var keyFile string
	cmd := &cobra.Command{
		Use:   "add NAME s3://BUCKET/PREFIX",
		Short: "Add a bucket, or replace its credentials",
		Long: `Check access to a bucket and start uploading to it from this machine. The
command prints a recovery key once. Without that key, nobody can read the
bucket.

If AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY are set, they are saved in the
machine's home directory. Otherwise the daemon uses its own environment, its
user's ~/.aws files or the machine's IAM role. To replace the credentials, run
the command again.

If the bucket already holds this cluster's history, this machine takes over as
its writer. That needs the recovery key, which is read from --key-file,
$LOCKSTEP_RECOVERY_KEY or the terminal.`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Name = args[0]
			r.URL = args[1]
			return runRemoteAdd(cmd.Context(), a, r, keyFile)
		},
	}
	f := cmd.Flags()
	f.StringVar(&r.Endpoint, "endpoint", "", "`URL` of the S3 server (default: $AWS_ENDPOINT_URL or AWS)")
	f.StringVar(&r.Region, "region", "", "the bucket's `REGION` (default: $AWS_REGION or detected)")
	f.StringVar(&keyFile, "key-file", "", "read the bucket's existing recovery key from `FILE`")
	return cmd
}

// readAWSEnvironment sets the credentials in r, and the settings that no flag has given.
func readAWSEnvironment(env *environment, r *api.RemoteAddRequest) {
	r.Endpoint = cmp.Or(r.Endpoint, env.getenv("AWS_ENDPOINT_URL_S3"), env.getenv("AWS_ENDPOINT_URL"))
	r.Region = cmp.Or(r.Region, env.getenv("AWS_REGION"), env.getenv("AWS_DEFAULT_REGION"))
	r.Profile = env.getenv("AWS_PROFILE")
	r.AccessKey = env.getenv("AWS_ACCESS_KEY_ID")
	r.SecretKey = env.getenv("AWS_SECRET_ACCESS_KEY")
	r.SessionToken = env.getenv("AWS_SESSION_TOKEN")
}

func runRemoteAdd(ctx context.Context, a *app, r api.RemoteAddRequest, keyFile string) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	// A daemon that runs as a service does not see the user's environment.
	readAWSEnvironment(a.env, &r)
	add := func(withKey bool) (res api.RemoteAddResult, err error) {
		if withKey {
			if r.Key, err = recoveryKey(ctx, a, keyFile); err != nil {
				return res, err
			}
		}
		defer a.out.progress("checking the bucket").stop()
		return api.OpRemoteAdd.Call(ctx, svc, r)
	}
	res, err := add(keyFile != "" || a.env.getenv("LOCKSTEP_RECOVERY_KEY") != "")
	if e, ok := errors.AsType[*api.Error](err); ok && e.Cause.Is(reason.RemoteInUse) && a.prompt.shouldAsk() {
		a.out.notice(e.Message)
		res, err = add(true)
	}
	if err != nil {
		return err
	}
	if res.Versioned {
		a.out.notice("this bucket keeps deleted objects, so retention and purge free nothing unless a lifecycle rule expires noncurrent versions")
	}
	if r.SessionToken != "" {
		a.out.notice("these credentials are temporary; when they expire, run this command again with new ones")
	}
	if a.out.json {
		return printJSON(a.out.stdout, res)
	}
	format := "added remote %s (%s); follow the upload with `lockstep remote ls`\n"
	if res.Action == "updated" {
		format = "updated the credentials of remote %s (%s)\n"
	}
	if _, err := fmt.Fprintf(a.out.stdout, format, res.Name, res.URL); err != nil {
		return err
	}
	if res.Key == "" {
		return nil
	}
	_, err = fmt.Fprintf(a.out.stdout, `
Recovery key:

  %s

It is not shown again. Store it away from this machine, for example in a
password manager. Without it, nobody can recover anything from the bucket.
`, res.Key)
	return err
}

func newRemoteRmCommand(a *app) *cobra.Command {
	var r api.RemoteRemoveRequest
	cmd := &cobra.Command{
		Use:   "rm NAME",
		Short: "Stop using a bucket, without deleting its objects",
		Long: `Stop using a bucket, and delete its credentials and recovery key from this
machine. Run this on the remote's writer. The objects stay in the bucket. The
command fails if the bucket has the only copy of some versions.

If another cluster was recovered from the bucket, --force makes this cluster
continue separately and stop reporting that. This works on any member.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			svc, err := a.daemon.service()
			if err != nil {
				return err
			}
			r.Name = args[0]
			res, err := api.OpRemoteRemove.Call(cmd.Context(), svc, r)
			if err != nil {
				return err
			}
			if a.out.json {
				return printJSON(a.out.stdout, res)
			}
			if res.URL == "" {
				_, err = fmt.Fprintf(a.out.stdout, "this cluster continues separately from the one that was recovered from remote %s\n", res.Name)
				return err
			}
			_, err = fmt.Fprintf(a.out.stdout, "removed remote %s; the objects in %s were not deleted\n", res.Name, res.URL)
			return err
		},
	}
	cmd.Flags().BoolVar(&r.Force, "force", false, "remove it even if it has the only copy of some versions")
	return cmd
}

func runRemoteLs(ctx context.Context, a *app) error {
	st, err := a.daemon.status(ctx)
	if err != nil {
		return err
	}
	if a.out.json {
		return printArray(a.out.stdout, st.Remotes)
	}
	var sb strings.Builder
	if len(st.Remotes) == 0 {
		sb.WriteString("no remotes: add one with `lockstep remote add NAME s3://BUCKET/PREFIX`\n")
	} else if err := writeRemotes(&sb, st.Remotes); err != nil {
		return err
	}
	_, err = fmt.Fprint(a.out.stdout, sb.String())
	return err
}

// writeRemotes prints a table of remotes, followed by their problems.
func writeRemotes(w *strings.Builder, remotes []api.Remote) error {
	t := newTable("REMOTE", "WRITER", "STATE", "STORED", "LAST SAVED", "URL")
	for _, r := range remotes {
		state, stored, saved := string(r.State), "-", "-"
		if r.State == api.RemoteBehind && r.Behind > 0 {
			state = plural(r.Behind, "revision behind", "revisions behind")
		}
		if r.Bytes > 0 {
			stored = size(r.Bytes)
		}
		if !r.Saved.IsZero() {
			saved = formatTime(r.Saved)
		}
		t.add(printable(r.Name), r.Writer, state, stored, saved, cmp.Or(printable(r.URL), "-"))
	}
	err := t.print(w)
	for _, r := range remotes {
		if p := summary.RemoteProblem(r); p != nil {
			wrapPhrase(w, "", 2, printable(oneLine(render.Text(p))))
		}
	}
	return err
}
