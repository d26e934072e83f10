package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/cli/service"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
)

// serviceStartTimeout limits the wait for a daemon that the service manager has started.
const serviceStartTimeout = time.Minute

func newServiceInstallCommand(a *app) *cobra.Command {
	return withNodeService(a, runServiceInstall, &cobra.Command{
		Use:   "install",
		Short: "Install and start a service for this machine",
		Long: `Install a systemd or launchd service for this machine, and start it. A daemon
that is already running is stopped first. Run this again to restart the service.

A user service starts when you log in. A system service starts at boot and runs
as the owner of Lockstep's home directory. If Lockstep was installed from a
package and the machine is in its default location, the package's unit is
enabled.

On a server, or without a desktop, a user service is made to start at boot if
systemd allows that. On a desktop, this also adds the launcher and starts the
tray at each login. If no service is possible, the desktop starts the daemon.`,
		Example: `  lockstep service install
  sudo lockstep service install --home ~/.local/share/lockstep`,
	})
}

func newServiceUninstallCommand(a *app) *cobra.Command {
	return withNodeService(a, runServiceUninstall, &cobra.Command{
		Use:   "uninstall",
		Short: "Stop and remove this machine's service",
		Long: `Stop and remove the service. Your files, settings and history are kept. A unit
that belongs to a package is disabled instead of removed.`,
	})
}

func newServiceStatusCommand(a *app) *cobra.Command {
	return withNodeService(a, runServiceStatus, &cobra.Command{
		Use:   "status",
		Short: "Show whether this machine's service is installed and running",
		Long:  `Show the state of the service. The exit code is 3 unless it is running.`,
	})
}

// withNodeService makes cmd call run with the service that its flags select.
func withNodeService(a *app, run func(context.Context, *app, *service.Instance) error, cmd *cobra.Command) *cobra.Command {
	var o serviceOptions
	cmd.Args = cobra.NoArgs
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	cmd.Flags().BoolVar(&o.user, "user", false, "use a user service (the default)")
	cmd.Flags().BoolVar(&o.system, "system", false, "use a system service (the default for root)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if o.system && o.user {
			return badUsage("--user cannot be combined with --system")
		}
		home, err := a.env.home()
		if err != nil {
			return err
		}
		if !o.system {
			if s := newAutostarter(a, home).LoginEntry(cmd.Context()); s != nil {
				return run(cmd.Context(), a, s)
			}
		}
		s, err := service.Find(cmd.Context(), a.env.getenv, home, o.scope())
		if errors.Is(err, service.ErrNoManager) && cmd.Name() == "uninstall" {
			return printNoService(cmd.Context(), a, home)
		}
		if err != nil {
			return err
		}
		return run(cmd.Context(), a, s)
	}
	return cmd
}

func runServiceInstall(ctx context.Context, a *app, s *service.Instance) error {
	if err := errors.Join(s.CheckPrivileges(), s.CheckManager(ctx)); err != nil {
		return err
	}
	if !hasNode(s.Home) {
		return fmt.Errorf("Lockstep is not set up in home directory %s; set it up with `lockstep up --detach PATH`, or select one with --home", render.Quoted(s.Home)) //nolint:staticcheck // It starts with a name.
	}
	if err := node.CheckFormat(s.Home); err != nil {
		return err
	}
	if _, err := node.LoadSettings(s.Home); err != nil { // before stopping a daemon that works
		return err
	}
	if s.IsLoginEntry() {
		return installLoginEntry(ctx, a, s)
	}
	if err := s.Install(ctx); err != nil {
		return err
	}
	if err := startService(ctx, a, s); err != nil {
		return fmt.Errorf("the service was installed but did not start: %w; check `%s`, then run this command again or `lockstep service uninstall`", err, s.Logs())
	}
	if s.Scope() == service.System {
		return printService(a.out, s, service.Running, true)
	}
	starter := newAutostarter(a, s.Home)
	starter.LingerIfUnattended(ctx, s)
	if err := starter.AddToDesktop(ctx); err != nil {
		fmt.Fprintf(a.out.Stderr, "warning: could not add Lockstep to your desktop: %s\n", output.OneLine(err.Error()))
	}
	return printInstalled(ctx, a, s)
}

// printInstalled reports a user service that has been installed, and when it starts.
func printInstalled(ctx context.Context, a *app, s *service.Instance) error {
	if err := printService(a.out, s, service.Running, true); err != nil {
		return err
	}
	starter := newAutostarter(a, s.Home)
	if a.out.JSON || starter.OptedOut() {
		return nil
	}
	_, err := fmt.Fprintln(a.out.Stdout, output.Printable(starter.Advice(ctx)))
	return err
}

// startService replaces any running daemon with the service, and waits until that responds.
func startService(ctx context.Context, a *app, s *service.Instance) error {
	_ = s.Stop() // launchd reports an error if it was not started
	if _, err := stopDaemon(ctx, s.Home); err == nil {
		a.out.Notice("stopped the running daemon so that the service can take over")
	} else if api.CodeOf(err) != api.CodeNotRunning {
		return err
	}
	if err := s.Start(); err != nil {
		return err
	}
	return waitForDaemon(ctx, a, s.Home)
}

// waitForDaemon waits until a daemon that is starting responds.
func waitForDaemon(ctx context.Context, a *app, home string) error {
	ctx, cancel := context.WithTimeout(ctx, serviceStartTimeout)
	defer cancel()
	for !a.daemon.responds(ctx, home) {
		if err := ctxutil.Sleep(ctx, daemonPollInterval); err != nil {
			return err
		}
	}
	return nil
}

func runServiceUninstall(ctx context.Context, a *app, s *service.Instance) error {
	if s.Installed && s.IsLoginEntry() {
		if err := stopIfRunning(ctx, s.Home); err != nil {
			return err
		}
		s.Installed = false
	}
	if s.Installed {
		notice, err := s.Uninstall(ctx)
		if err != nil {
			return err
		}
		a.out.Notice(notice)
	}
	startedAtLogin, err := newAutostarter(a, s.Home).RemoveFromDesktop()
	if startedAtLogin {
		a.out.Notice("Lockstep no longer starts when you log in")
	}
	if err != nil {
		return fmt.Errorf("remove Lockstep from your desktop: %w", err)
	}
	return printService(a.out, s, service.NotInstalled, a.daemon.responds(ctx, s.Home))
}

// printNoService is the result of uninstalling on a machine that has no service manager.
func printNoService(ctx context.Context, a *app, home string) error {
	if a.out.JSON {
		return printService(a.out, &service.Instance{Home: home}, service.NotInstalled, a.daemon.responds(ctx, home))
	}
	_, err := fmt.Fprintln(a.out.Stdout, "no service is installed: neither systemd nor launchd is running")
	return err
}

func runServiceStatus(ctx context.Context, a *app, s *service.Instance) error {
	responds := a.daemon.responds(ctx, s.Home)
	state, err := s.State(responds)
	if err != nil {
		return err
	}
	if err := printService(a.out, s, state, responds); err != nil {
		return err
	}
	if state == service.Running {
		return nil
	}
	return api.Errorf(api.CodeNotRunning, "the service is not running").WithHint("start it with `lockstep service install`")
}

func printService(out *output.Printer, s *service.Instance, state service.State, daemonRunning bool) error {
	if out.JSON {
		return output.PrintJSON(out.Stdout, struct {
			Home          string        `json:"home"`
			Manager       string        `json:"manager"`
			Scope         service.Scope `json:"scope"`
			File          string        `json:"file"`
			State         service.State `json:"state"`
			DaemonRunning bool          `json:"daemon_running"`
		}{s.Home, s.Manager, s.Scope(), s.File, state, daemonRunning})
	}
	text := fmt.Sprintf("%s %s service: %s\n", s.Manager, s.Scope(), strings.ReplaceAll(string(state), "_", " "))
	if s.Installed {
		text += fmt.Sprintf("file: %s\nlogs: %s\n", output.Printable(s.File), output.Printable(s.Logs()))
	}
	if daemonRunning && state != service.Running {
		text += "the daemon is running outside this service\n"
	}
	_, err := fmt.Fprint(out.Stdout, text)
	return err
}

func installLoginEntry(ctx context.Context, a *app, s *service.Instance) error {
	if err := newAutostarter(a, s.Home).AddToDesktop(ctx); err != nil {
		return err
	}
	s.Installed = true
	if err := stopIfRunning(ctx, s.Home); err != nil {
		return err
	}
	if err := ensureRunning(ctx, a, s.Home); err != nil {
		return fmt.Errorf("the login entry was installed, but %w", err)
	}
	return printInstalled(ctx, a, s)
}
