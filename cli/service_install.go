package cli

import (
	"context"
	"errors"
	"fmt"
	"html"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/kardianos/service"
	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/shell"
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
func withNodeService(a *app, run func(context.Context, *app, *nodeService) error, cmd *cobra.Command) *cobra.Command {
	var o serviceOptions
	cmd.Args = cobra.NoArgs
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	cmd.Flags().BoolVar(&o.user, "user", false, "use a user service (the default)")
	cmd.Flags().BoolVar(&o.system, "system", false, "use a system service (the default for root)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if o.system && o.user {
			return badUsage("--user cannot be combined with --system")
		}
		if s := loginEntryService(cmd.Context(), a, o); s != nil {
			return run(cmd.Context(), a, s)
		}
		s, err := findService(cmd.Context(), a.env, o)
		if errors.Is(err, errNoServiceManager) && cmd.Name() == "uninstall" {
			return printNoService(cmd.Context(), a)
		}
		if err != nil {
			return err
		}
		return run(cmd.Context(), a, s)
	}
	return cmd
}

var errNoServiceManager = errors.New("no supported service manager (systemd or launchd) is running; use `lockstep up --detach`, or have your own supervisor run `lockstep service daemon`")

// serviceManager describes a supported service manager.
type serviceManager struct {
	name       string
	systemFile string
	userFile   string              // relative to $HOME
	quote      func(string) string // encodes an argument as it appears in those files
}

// serviceManagers is keyed by service.Platform. The library supports more, but it reports System V
// even on a machine that has no service manager.
var serviceManagers = map[string]serviceManager{
	"linux-systemd": {"systemd", "/etc/systemd/system/lockstep.service", ".config/systemd/user/lockstep.service", unitQuote},
	"darwin-launchd": {"launchd", "/Library/LaunchDaemons/lockstep.plist", "Library/LaunchAgents/lockstep.plist",
		func(s string) string { return "<string>" + html.EscapeString(s) + "</string>" }},
}

// nodeService is a node's service, which need not be installed.
type nodeService struct {
	manager    string
	name       string
	packaged   bool // file belongs to a package, so it is only enabled and disabled
	system     bool
	home, file string
	installed  bool
	content    string // of file
}

// findService locates the selected node's service. It fails if the service manager is unavailable,
// or if the installed service belongs to another node.
func findService(ctx context.Context, env *environment, o serviceOptions) (*nodeService, error) {
	home, err := env.home()
	if err != nil {
		return nil, err
	}
	m, ok := serviceManagers[service.Platform()]
	if !ok {
		return nil, errNoServiceManager
	}
	s := &nodeService{manager: m.name, name: "lockstep", home: home, file: m.systemFile}
	content, err := os.ReadFile(s.file)
	switch {
	case o.system || o.user:
		s.system = o.system
	case os.Geteuid() == 0 || strings.Contains(string(content), m.quote(home)):
		s.system = true
	default:
		p := packagedService(ctx, env, home, true)
		s.system = p != nil && p.installed && p.home == home
	}
	if !s.system {
		s.file = filepath.Join(env.getenv("HOME"), m.userFile)
		content, err = os.ReadFile(s.file)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the service definition: %w", err)
	}
	s.installed = err == nil
	s.content = string(content)
	runsNode := strings.Contains(s.content, m.quote(home))
	// A generated user unit has the same name as the packaged one, and hides it.
	hidesPackaged := s.installed && !s.system
	if !hidesPackaged && !runsNode {
		switch p := packagedService(ctx, env, home, s.system); {
		case p == nil:
		case p.home == home && p.installed, p.home == home && runningPackagedExecutable():
			return p, p.checkManager(ctx)
		case p.installed && !s.system:
			return nil, fmt.Errorf("the user service runs the machine in %s, not %s; select that machine with --home, or use --system", p.home, home)
		}
	}
	if s.installed && !runsNode {
		return nil, fmt.Errorf("the service in %s does not run the machine in %s; select its machine with --home, or remove that file", s.file, home)
	}
	if s.installed {
		return s, s.checkManager(ctx)
	}
	return s, nil
}

// checkManager fails if systemd cannot be reached, as is usual for a user manager after su. The
// library would report that the service is not installed.
func (s *nodeService) checkManager(ctx context.Context) error {
	if s.systemd() {
		if out, err := systemdCommand(ctx, "systemctl", "--"+s.scope(), "show", "--property=Version").CombinedOutput(); err != nil {
			return fmt.Errorf("cannot reach the systemd %s manager (%s); log in directly as this user, or run the command with sudo and --home %s", s.scope(), strings.TrimSpace(string(out)), shell.Quote(s.home))
		}
	}
	return nil
}

func (s *nodeService) systemd() bool { return s.manager == "systemd" }

func (s *nodeService) scope() string {
	if s.system {
		return "system"
	}
	return "user"
}

// logs returns the command or file that shows the service's log.
func (s *nodeService) logs() string {
	if s.systemd() {
		return "journalctl --" + s.scope() + " -u " + s.name
	}
	return node.Paths(s.home).LogFile
}

// config returns enough configuration to control an installed service.
func (s *nodeService) config() *service.Config {
	return &service.Config{Name: s.name, Option: service.KeyValue{"UserService": !s.system}}
}

// installConfig returns the complete definition of the service.
func (s *nodeService) installConfig() (*service.Config, error) {
	c := s.config()
	st, err := os.Stat(node.Paths(s.home).Node)
	if err != nil {
		return nil, err
	}
	// Running as anyone but the owner would leave files that the owner cannot change.
	uid := ownerID(st)
	if s.system {
		owner, err := user.LookupId(strconv.Itoa(uid))
		if err != nil {
			return nil, fmt.Errorf("look up the owner of %s: %w; see `lockstep service print --help`", s.home, err)
		}
		c.UserName = owner.Username
	} else if uid != os.Geteuid() {
		return nil, fmt.Errorf("the machine in %s belongs to another user; run the command as that user, or use --system", s.home)
	}
	if s.packaged {
		return c, nil
	}
	if !s.systemd() {
		c.Arguments = []string{"--home", s.home, "daemon", "--log-to-file"}
		c.Option["RunAtLoad"] = true
		c.Option["LogDirectory"] = s.home
		c.Option["KeepAlive"] = false // it would undo `lockstep stop`
		return c, nil
	}
	// The unit is passed as a value, so that the library does not expand braces in its paths.
	c.Option["SystemdScript"] = "{{Description}}"
	if c.Description, err = renderUnit(s.home, s.system, c.UserName); err != nil {
		return nil, err
	}
	if s.installed && s.content != c.Description {
		return nil, fmt.Errorf("%s was edited or is for another executable; to replace it, run `lockstep service uninstall` first", s.file)
	}
	return c, nil
}

// checkPrivileges fails if the user may not change the service.
func (s *nodeService) checkPrivileges() error {
	if s.system && os.Geteuid() != 0 {
		return fmt.Errorf("only root can change a system service; run the command with sudo and --home %s", shell.Quote(s.home))
	}
	return nil
}

// install makes the service start automatically.
func (s *nodeService) install(ctx context.Context, svc service.Service) error {
	if s.packaged {
		return s.systemctl(ctx, "enable")
	}
	if s.installed { // it may be disabled, and only Install enables it
		if err := svc.Uninstall(); err != nil {
			return err
		}
	}
	return svc.Install()
}

// canLinger reports whether the service needs lingering to run without a login.
func (s *nodeService) canLinger() bool { return s.systemd() && !s.system }

// enabled reports whether the service starts automatically.
func (s *nodeService) enabled(ctx context.Context) bool {
	if !s.installed || !s.systemd() {
		return s.installed
	}
	return s.systemctl(ctx, "is-enabled") == nil
}

// enable is like install, but keeps an existing definition, from which this process may be running.
func (s *nodeService) enable(ctx context.Context) error {
	if s.enabled(ctx) {
		return nil
	}
	if s.installed {
		return s.systemctl(ctx, "enable")
	}
	_, err := s.define(ctx)
	return err
}

// define installs the service with its current configuration.
func (s *nodeService) define(ctx context.Context) (service.Service, error) {
	c, err := s.installConfig()
	if err != nil {
		return nil, err
	}
	svc, err := service.New(nil, c)
	if err != nil {
		return nil, err
	}
	if err := s.install(ctx, svc); err != nil {
		return nil, fmt.Errorf("install %s: %w", s.file, err)
	}
	return svc, nil
}

// disable keeps an installed service from starting automatically, and leaves it running.
func (s *nodeService) disable(ctx context.Context) error {
	if s.systemd() {
		return s.systemctl(ctx, "disable")
	}
	return os.Remove(s.file)
}

func runServiceInstall(ctx context.Context, a *app, s *nodeService) error {
	if err := errors.Join(s.checkPrivileges(), s.checkManager(ctx)); err != nil {
		return err
	}
	if !hasNode(s.home) {
		return fmt.Errorf("Lockstep is not set up in home directory %q; set it up with `lockstep up --detach PATH`, or select one with --home", s.home) //nolint:staticcheck // It starts with a name.
	}
	if err := node.CheckFormat(s.home); err != nil {
		return err
	}
	if _, err := node.LoadSettings(s.home); err != nil { // before stopping a daemon that works
		return err
	}
	if s.manager == loginEntryManager {
		return installLoginEntry(ctx, a, s)
	}
	svc, err := s.define(ctx)
	if err != nil {
		return err
	}
	s.installed = true
	if err := startService(ctx, a, svc, s.home); err != nil {
		return fmt.Errorf("the service was installed but did not start: %w; check `%s`, then run this command again or `lockstep service uninstall`", err, s.logs())
	}
	if s.system {
		return printService(a.out, s, serviceRunning, true)
	}
	starter := newAutostarter(a, s.home)
	starter.lingerIfUnattended(ctx, s)
	if err := starter.addToDesktop(ctx); err != nil {
		fmt.Fprintf(a.out.Stderr, "warning: could not add Lockstep to your desktop: %s\n", output.OneLine(err.Error()))
	}
	return printInstalled(ctx, a, s)
}

// printInstalled reports a user service that has been installed, and when it starts.
func printInstalled(ctx context.Context, a *app, s *nodeService) error {
	if err := printService(a.out, s, serviceRunning, true); err != nil {
		return err
	}
	starter := newAutostarter(a, s.home)
	if a.out.JSON || starter.optedOut() {
		return nil
	}
	_, err := fmt.Fprintln(a.out.Stdout, output.Printable(starter.advice(ctx)))
	return err
}

// startService replaces any running daemon with the service, and waits until that responds.
func startService(ctx context.Context, a *app, svc service.Service, home string) error {
	_ = svc.Stop() // launchd reports an error if it was not started
	if _, err := stopDaemon(ctx, home); err == nil {
		a.out.Notice("stopped the running daemon so that the service can take over")
	} else if api.CodeOf(err) != api.CodeNotRunning {
		return err
	}
	if err := svc.Start(); err != nil {
		return err
	}
	return waitForDaemon(ctx, a, home)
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

func runServiceUninstall(ctx context.Context, a *app, s *nodeService) error {
	if s.installed && s.manager == loginEntryManager {
		if err := stopIfRunning(ctx, s.home); err != nil {
			return err
		}
		s.installed = false
	}
	if s.installed {
		if err := s.checkPrivileges(); err != nil {
			return err
		}
		svc, err := service.New(nil, s.config())
		if err != nil {
			return err
		}
		if s.systemd() { // with launchd, Uninstall does this
			if err := svc.Stop(); err != nil {
				return fmt.Errorf("stop the service: %w; check `%s`", err, s.logs())
			}
		}
		notice := "removed " + s.file
		if s.packaged {
			notice, err = "disabled "+s.name+".service", s.systemctl(ctx, "disable")
		} else {
			err = svc.Uninstall()
		}
		if err != nil {
			return fmt.Errorf("uninstall %s: %w", s.file, err)
		}
		s.installed = false
		a.out.Notice(notice)
	}
	if err := newAutostarter(a, s.home).removeFromDesktop(); err != nil {
		return fmt.Errorf("remove Lockstep from your desktop: %w", err)
	}
	return printService(a.out, s, serviceNotInstalled, a.daemon.responds(ctx, s.home))
}

// printNoService is the result of uninstalling on a machine that has no service manager.
func printNoService(ctx context.Context, a *app) error {
	home, err := a.env.home()
	if err != nil {
		return err
	}
	if a.out.JSON {
		return printService(a.out, &nodeService{home: home}, serviceNotInstalled, a.daemon.responds(ctx, home))
	}
	_, err = fmt.Fprintln(a.out.Stdout, "no service is installed: neither systemd nor launchd is running")
	return err
}

// serviceState is the value of "state" in the JSON output.
type serviceState string

const (
	serviceNotInstalled serviceState = "not_installed"
	serviceStopped      serviceState = "stopped"
	serviceStarting     serviceState = "starting"
	serviceRunning      serviceState = "running"
	serviceFailed       serviceState = "failed"
)

func runServiceStatus(ctx context.Context, a *app, s *nodeService) error {
	state, responds := serviceNotInstalled, a.daemon.responds(ctx, s.home)
	switch {
	case !s.installed:
	case s.manager == loginEntryManager && responds:
		state = serviceRunning
	case s.manager == loginEntryManager:
		state = serviceStopped
	default:
		svc, err := service.New(nil, s.config())
		if err != nil {
			return err
		}
		switch st, err := svc.Status(); {
		case st == service.StatusRunning && responds:
			state = serviceRunning
		case st == service.StatusRunning:
			state = serviceStarting
		case err == nil, errors.Is(err, service.ErrNotInstalled): // also returned during shutdown
			state = serviceStopped
		default:
			state = serviceFailed
		}
	}
	if err := printService(a.out, s, state, responds); err != nil {
		return err
	}
	if state == serviceRunning {
		return nil
	}
	return api.Errorf(api.CodeNotRunning, "the service is not running").WithHint("start it with `lockstep service install`")
}

func printService(out *output.Printer, s *nodeService, state serviceState, daemonRunning bool) error {
	if out.JSON {
		return output.PrintJSON(out.Stdout, struct {
			Home          string       `json:"home"`
			Manager       string       `json:"manager"`
			Scope         string       `json:"scope"`
			File          string       `json:"file"`
			State         serviceState `json:"state"`
			DaemonRunning bool         `json:"daemon_running"`
		}{s.home, s.manager, s.scope(), s.file, state, daemonRunning})
	}
	text := fmt.Sprintf("%s %s service: %s\n", s.manager, s.scope(), strings.ReplaceAll(string(state), "_", " "))
	if s.installed {
		text += fmt.Sprintf("file: %s\nlogs: %s\n", output.Printable(s.file), output.Printable(s.logs()))
	}
	if daemonRunning && state != serviceRunning {
		text += "the daemon is running outside this service\n"
	}
	_, err := fmt.Fprint(out.Stdout, text)
	return err
}
