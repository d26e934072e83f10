package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
)

const (
	// stopTimeout limits the wait for a daemon to shut down.
	stopTimeout = time.Minute
	// daemonPollInterval is the polling interval while a daemon starts or stops.
	daemonPollInterval = 25 * time.Millisecond
)

func newStopCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "stop",
		Short: "Stop Lockstep on this machine",
		Long: `Stop the daemon, however it was started, and wait until it has shut down.
Changes that you make in the meantime are synced when it next runs. A service
stays installed and starts again at the next login or boot.

The exit code is 3 if the daemon was not running, and 4 if it is still running
after a minute.`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, _ []string) error { return runStop(cmd.Context(), a) },
	}
}

func runStop(ctx context.Context, a *app) error {
	home, err := a.env.home()
	if err != nil {
		return err
	}
	res, err := stopDaemon(ctx, home)
	if err != nil {
		return err
	}
	if run, unclean := api.ReadLastRun(home); unclean {
		fmt.Fprintf(a.out.Stderr, "warning: %s\n", output.Printable(render.Message(run.Reason(""))))
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, struct {
			Home string `json:"home"`
			PID  int    `json:"pid,omitempty"`
		}{home, res.PID})
	}
	_, err = fmt.Fprintln(a.out.Stdout, "stopped the daemon")
	return err
}

// stopDaemon stops the daemon and waits until it releases the home directory. The error has
// api.CodeNotRunning if there was none. The PID is zero if it was already shutting down.
func stopDaemon(ctx context.Context, home string) (res api.StopResult, _ error) {
	client, deadline := api.NewClient(home), time.Now().Add(stopTimeout)
	for first := true; ; first = false {
		var stopErr error
		if res.PID == 0 { // a daemon that is starting or stopping holds the lock but has no socket
			res, stopErr = api.OpStop.Call(ctx, client, api.StopRequest{})
			if stopErr != nil && api.CodeOf(stopErr) != api.CodeNotRunning {
				return res, stopErr
			}
		}
		switch inUse, err := node.InUse(home); {
		case err != nil:
			return res, err
		case !inUse && first:
			return res, stopErr
		case !inUse:
			return res, nil
		case time.Now().After(deadline):
			return res, api.Errorf(api.CodeTimeout, "the daemon is still running after %s", stopTimeout).
				WithHint("run `lockstep stop` again to keep waiting, or kill the process")
		}
		if err := ctxutil.Sleep(ctx, daemonPollInterval); err != nil {
			return res, err
		}
	}
}

func stopIfRunning(ctx context.Context, home string) error {
	_, err := stopDaemon(ctx, home)
	if api.CodeOf(err) == api.CodeNotRunning {
		return nil
	}
	return err
}
