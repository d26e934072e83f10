package cli

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/lockfile"
)

func newCommitCommand(a *app) *cobra.Command {
	var r api.TransactionRequest
	cmd := &cobra.Command{
		Use:   "commit PATH -m MESSAGE -- COMMAND...",
		Short: "Run a command and commit its changes as one revision",
		Long: `Bring PATH up to date, run COMMAND in the current directory, and commit all that
changed under PATH as one revision. PATH does not sync in the meantime.

If COMMAND fails, or another machine changed one of the same entries first,
nothing is published and the exit code is 1. PATH then returns to the latest
revision, and the discarded files move to .lockstep/reverted in the folder.

While too few machines are online, COMMAND is not run and the exit code is 4. It
is also 4 if the cluster or the daemon is lost during the commit, whose outcome
is then unknown.`,
		Example: `  lockstep history commit ~/site -m "Rebuild the site" -- make -C ~/site`,
		Args: func(cmd *cobra.Command, args []string) error {
			switch {
			case cmd.ArgsLenAtDash() != 1 || len(args) < 2:
				return badUsage("give one PATH, then -- and the command to run")
			case r.Message == "":
				return badUsage("give a message with -m")
			case r.Timeout <= 0:
				return badUsage("the timeout must be positive")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return runCommit(cmd.Context(), a, r, args[0], args[1:])
		},
	}
	cmd.Flags().StringVarP(&r.Message, "message", "m", "", "describe the revision with `TEXT`")
	cmd.Flags().DurationVar(&r.Timeout, "timeout", time.Minute, "wait up to `TIME` before and after COMMAND")
	return cmd
}

// cleanupTime is how long an interrupted command has before it is terminated. A terminal's Ctrl-C
// reaches it directly, and a second signal would cut its cleanup short.
const cleanupTime = 5 * time.Second

func runCommit(ctx context.Context, a *app, r api.TransactionRequest, path string, command []string) error {
	svc, target, err := a.daemon.serviceAndSyncedTarget(path)
	if err != nil {
		return err
	}
	home, err := a.env.home()
	if err != nil {
		return err
	}
	if _, err := api.OpFolders.Call(ctx, svc, api.FoldersRequest{}); err != nil { // Without a daemon, the home may not exist.
		return err
	}
	child := exec.CommandContext(ctx, command[0], command[1:]...)
	child.Cancel = func() error {
		time.AfterFunc(cleanupTime, func() { _ = terminate(child.Process) }) // It may have exited by then.
		return nil
	}
	child.Stdin = os.Stdin
	child.Stdout = os.Stdout
	child.Stderr = os.Stderr
	if a.out.JSON {
		child.Stdout = os.Stderr
	}
	lock, err := lockfile.Create(home, api.TransactionLockPattern, child)
	if err != nil {
		return fmt.Errorf("create the transaction's lock file: %w", err)
	}
	defer lockfile.Abandon(lock.Name())
	defer lock.Close()

	r.Target = target
	r.Lock = api.RawPath(lock.Name())
	res, err := api.OpBeginTransaction.Call(ctx, svc, r)
	if err != nil {
		return err
	}
	if failure := child.Run(); failure != nil {
		_ = lock.Close()
		return abortTransaction(context.WithoutCancel(ctx), a, svc, r, res, failure)
	}
	r.Commit = true
	switch res, err = api.OpEndTransaction.Call(ctx, svc, r); {
	case api.CodeOf(err) == api.CodeNotRunning:
		return api.Errorf(api.CodeNotRunning, "commit %s: the daemon has stopped, so nothing was published", target).
			WithHint("start it before you edit these files, because it then moves the changes to .lockstep/reverted")
	case err != nil:
		return api.Errorf(api.CodeTimeout, "commit %s: the outcome is unknown: %s", target, err.Error()).
			WithHint("it will be committed or discarded as a whole; run `lockstep wait`, then look for it in `lockstep log`")
	}
	return reportTransaction(a, target, res, describeDiscard(res))
}

// abortTransaction reports what became of a transaction whose command failed. Its lock must be closed.
func abortTransaction(ctx context.Context, a *app, svc api.Service, r api.TransactionRequest, res api.TransactionResult, failure error) error {
	if !lockfile.Abandon(string(r.Lock)) {
		fmt.Fprintf(a.out.Stderr, "waiting for the command's background processes, which have %s open\n", output.Printable(string(r.Lock)))
	}
	consequence := "do not edit the path yet: it does not sync, and all changes to it, including later ones, will move to .lockstep/reverted; " +
		"stop the command's background processes, close its databases, and run `lockstep wait`"
	if ended, err := api.OpEndTransaction.Call(ctx, svc, r); err == nil {
		res, consequence = ended, describeDiscard(ended)
	}
	res.Error = fmt.Sprintf("the command failed (%v)", failure)
	return reportTransaction(a, r.Target, res, consequence)
}

func describeDiscard(res api.TransactionResult) string {
	if res.DiscardedDir == "" {
		return "the path returns to the latest revision"
	}
	return "the path returns to the latest revision, and the discarded files are in " + output.Printable(res.DiscardedDir)
}

// reportTransaction prints a result. If that is a failure, it returns an error that ends with consequence.
func reportTransaction(a *app, target api.Target, res api.TransactionResult, consequence string) (err error) {
	switch {
	case a.out.JSON:
		err = output.PrintJSON(a.out.Stdout, res)
	case res.Revision != 0:
		_, err = fmt.Fprintf(a.out.Stdout, "committed %s to %s as revision %d\n", output.Plural(uint64(res.Changes), "change", "changes"), res.Folder, res.Revision)
	case res.Committed:
		_, err = fmt.Fprintf(a.out.Stdout, "nothing changed under %s, so there is no new revision\n", output.Printable(fmt.Sprint(target)))
	}
	if res.Committed {
		return err
	}
	return api.Errorf(api.CodeFailed, "commit %s: %s", target, res.Error).WithHint("nothing was published; %s", consequence)
}
