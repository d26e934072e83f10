package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/cli/service"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
)

// restartTimeout limits the wait for a daemon to shut down and start again.
const restartTimeout = 2 * time.Minute

func newRestartCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "restart",
		Short: "Restart Lockstep, to use new settings or a new version",
		Long: `Restart the daemon, and wait until it answers. It stays where it runs: in its
service, in the background or in its terminal. It also keeps its environment.
If it could not start with the present settings, it is left running.

A daemon that is not running is started, as a service if one is installed.`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, _ []string) error { return runRestart(cmd.Context(), a) },
	}
}

func runRestart(ctx context.Context, a *app) error {
	home, err := a.env.home()
	if err != nil {
		return err
	}
	if _, err := node.LoadSettings(home); err != nil {
		return withSettingsHint(fmt.Errorf("nothing was restarted: %w", err))
	}
	err = requestRestart(ctx, a.daemon, home)
	wasRunning := api.CodeOf(err) != api.CodeNotRunning
	isEarlierRelease := api.CodeOf(err) == api.CodeUsage
	switch {
	case err == nil:
		err = awaitRestart(ctx, a.daemon, home)
	case !wasRunning && !hasNode(home):
		// The error says how to set the machine up.
	case !wasRunning || isEarlierRelease:
		err = startAfresh(ctx, a, home)
	default:
		err = fmt.Errorf("nothing was restarted: %w", err)
	}
	if err != nil {
		return err
	}
	if status, err := a.daemon.status(ctx); err == nil && status.Node.Version != a.node.Version {
		fmt.Fprintf(a.out.Stderr, "warning: the daemon runs another copy of Lockstep, which has version %s\n",
			output.Printable(status.Node.Version))
		fmt.Fprintln(a.out.Stderr,
			"to use this copy, run `lockstep service install` if it is a service, or `lockstep stop` and restart again")
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, output.JSONObject{{Key: "home", Value: home}, {Key: "was_running", Value: wasRunning}})
	}
	outcome := "started the daemon"
	if wasRunning {
		outcome = "restarted the daemon"
	}
	_, err = fmt.Fprintln(a.out.Stdout, outcome)
	return err
}

// requestRestart waits for a daemon that is starting or stopping, which holds the lock but has no socket. Taken for
// stopped, it would be moved out of its terminal or container.
func requestRestart(ctx context.Context, daemon *connector, home string) error {
	for deadline := time.Now().Add(restartTimeout); time.Now().Before(deadline); {
		_, refusal := api.OpRestart.Call(ctx, daemon.serviceAt(home), api.StopRequest{})
		if api.CodeOf(refusal) != api.CodeNotRunning {
			return refusal
		}
		inUse, err := node.InUse(home)
		if err != nil {
			return err
		}
		if !inUse {
			return refusal
		}
		if err := ctxutil.Sleep(ctx, daemonPollInterval); err != nil {
			return err
		}
	}
	return api.Errorf(api.CodeTimeout, "the daemon is still starting or stopping after %s", restartTimeout)
}

func awaitRestart(ctx context.Context, daemon *connector, home string) error {
	deadline := time.Now().Add(restartTimeout)
	for !daemon.responds(ctx, home) {
		if time.Now().After(deadline) {
			return api.Errorf(api.CodeTimeout, "the daemon has not come back after %s", restartTimeout).
				WithHint("run `lockstep doctor`; `lockstep service paths` says where the log is")
		}
		if err := ctxutil.Sleep(ctx, daemonPollInterval); err != nil {
			return err
		}
	}
	return nil
}

// startAfresh starts a daemon where there is none that can restart itself.
func startAfresh(ctx context.Context, a *app, home string) error {
	if err := node.CheckFormat(home); err != nil {
		return err
	}
	// An error means that there is no service for this machine that could be started from here.
	if s, err := service.Find(ctx, a.env.getenv, home, service.AnyScope); err == nil && s.Installed {
		return restartService(ctx, a, s)
	}
	if err := checkOwnHome(home); err != nil {
		return err
	}
	if err := stopIfRunning(ctx, home); err != nil {
		return err
	}
	return runDetached(ctx, a.daemon, home, daemonOptions{}, func(context.Context) error { return nil })
}

func restartService(ctx context.Context, a *app, s *service.Instance) error {
	if err := s.CheckPrivileges(); err != nil {
		return err
	}
	return startService(ctx, a, s)
}

// errRestartRequested is the cause of a shutdown that `lockstep restart` asked for.
var errRestartRequested = errors.New("restart requested")

// checkProgram fails unless program runs and can read home. It may have been replaced or removed since the
// daemon started.
func checkProgram(ctx context.Context, program, home string) error {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, "--home", home, "config")
	cmd.Stderr = &stderr
	cmd.SysProcAttr = detachedProcess() // On Windows, it would open a console.
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s would not start: %s", program, cmp.Or(strings.TrimSpace(stderr.String()), err.Error()))
	}
	return nil
}
