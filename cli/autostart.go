package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"

	"github.com/lockstep-sync/lockstep/cli/autostart"
	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/cli/tray"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/shell"
	desktopfiles "github.com/lockstep-sync/lockstep/packaging/desktop"
)

// autostarter inspects and changes what starts a machine's daemon after a reboot. That is its service if this user
// can install one. A desktop also gets a login entry, which starts the tray, and the daemon if no service does.
type autostarter struct {
	app  *app
	home string
	mu   sync.Mutex // serializes handle
}

func newAutostarter(a *app, home string) *autostarter { return &autostarter{app: a, home: home} }

// handle handles api.OpAutostart in the daemon. Handing over to the service would interrupt whatever the browser
// is doing, and could change its port, so the service begins at the next login or boot; see takeOver.
func (s *autostarter) handle(ctx context.Context, r api.AutostartRequest) (api.Autostart, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.inspect(ctx)
	if r.Enabled == nil {
		return before, nil
	}
	if !hasNode(s.home) {
		return before, api.NewError(reason.NotSetUp())
	}
	if !before.CanChange {
		return before, reason.Errorf(reason.InvalidRequest(), "Lockstep cannot change how it is started on this machine")
	}
	change := s.turnOff
	if *r.Enabled {
		change = s.turnOn
	}
	if err := change(ctx); err != nil {
		return before, err
	}
	return s.inspect(ctx), nil
}

// optedOut reports whether the user, or a test, starts the daemon in a way of their own.
func (s *autostarter) optedOut() bool {
	return s.app.env.getenv("LOCKSTEP_AUTOSTART") == "external" || s.app.node.Program == ""
}

// autostartFacts is what decides the state of autostart.
type autostartFacts struct {
	external          bool // something that is not Lockstep's own service runs the daemon
	container         bool
	canInstall        bool // this user can install and remove the service
	enabled, atBoot   bool // of the service
	canLinger         bool // the service is a systemd user unit
	desktop, hasEntry bool
	server            bool
}

func (f autostartFacts) decide() (state api.AutostartState, canChange bool) {
	userLogsIn := f.desktop || f.hasEntry
	unattended := f.server || !userLogsIn
	switch {
	case f.enabled && f.atBoot:
		return api.AutostartBoot, f.canInstall
	case f.enabled && f.canLinger && unattended:
		return api.AutostartNeedsLogin, f.canInstall
	case f.enabled:
		return api.AutostartLogin, f.canInstall
	case f.external:
		return api.AutostartExternal, false
	case f.hasEntry:
		return api.AutostartLogin, true
	case f.canInstall, f.desktop:
		return api.AutostartOff, true
	case f.container:
		return api.AutostartExternal, false
	}
	return api.AutostartOff, false
}

func (s *autostarter) inspect(ctx context.Context) api.Autostart {
	if s.optedOut() {
		return api.Autostart{State: api.AutostartExternal, Supervised: true}
	}
	self := autostart.Self(s.app.env.getenv)
	unit, scope := self.Unit()
	facts := autostartFacts{
		external:  self.HasOtherSupervisor() || unitMayStart(ctx, unit, scope),
		container: self.InContainer(),
		desktop:   s.hasDesktop(ctx),
		hasEntry:  s.desktop().StartsAtLogin(),
		server:    s.isServer(ctx),
	}
	service, canInstall := s.service(ctx)
	if service != nil {
		facts.container = false // It boots like any other machine.
		facts.canInstall = canInstall
		facts.enabled = service.enabled(ctx)
		facts.canLinger = service.canLinger()
		facts.atBoot = service.system || lingers()
	}

	res := api.Autostart{Supervised: facts.external || unit != ""}
	res.State, res.CanChange = facts.decide()
	switch {
	case res.State == api.AutostartNeedsLogin:
		res.Command = lingerCommand().String()
	case res.State != api.AutostartOff:
	case res.CanChange:
		res.Command = shell.Commandf("lockstep service install").With(s.homeOption()...).String()
	case service != nil:
		res.Command = shell.Commandf("sudo %s service install --home %s", s.app.node.Program, s.home).String()
	}
	return res
}

// homeOption returns what a command needs to select the machine in a new shell.
func (s *autostarter) homeOption() []string {
	data, err := s.app.env.dataDir()
	if err == nil && s.home == filepath.Join(data, "lockstep") {
		return nil
	}
	return []string{"--home", s.home}
}

// service returns the machine's service, or nil if it cannot have one, and whether this user can change it.
func (s *autostarter) service(ctx context.Context) (_ *nodeService, canInstall bool) {
	service, err := findService(ctx, s.app.env, serviceOptions{})
	if err != nil {
		return service, false
	}
	return service, service.checkPrivileges() == nil && service.checkManager(ctx) == nil
}

func (s *autostarter) isServer(ctx context.Context) bool {
	st, err := s.app.daemon.status(ctx)
	return err == nil && isServer(st)
}

var displayVariable = regexp.MustCompile(`(?m)^(DISPLAY=:|WAYLAND_DISPLAY=.)`)

// hasDesktop reports whether the user is logged in to a desktop that runs login entries.
func (s *autostarter) hasDesktop(ctx context.Context) bool {
	env := s.app.env
	// macOS has launchd and no tray. After sudo, the display belongs to another user.
	if runtime.GOOS == "darwin" || env.getenv("SUDO_USER") != "" {
		return false
	}
	if !filepath.IsAbs(s.desktop().DataDir) {
		return false
	}
	// SSH and WSL show windows on a desktop that is elsewhere.
	if env.getenv("WSL_DISTRO_NAME") != "" {
		return false
	}
	if env.hasDisplay() && env.getenv("SSH_CONNECTION") == "" {
		return true
	}
	// A service starts before the desktop, which then tells the manager about its display.
	variables, err := systemdCommand(ctx, "systemctl", "--user", "show-environment").Output()
	return err == nil && displayVariable.Match(variables)
}

func (s *autostarter) desktop() autostart.Desktop {
	env := s.app.env
	d := autostart.Desktop{Program: s.app.node.Program, Home: s.home, ConfigDir: env.getenv("XDG_CONFIG_HOME")}
	if !filepath.IsAbs(d.ConfigDir) {
		d.ConfigDir = filepath.Join(env.getenv("HOME"), ".config")
	}
	d.DataDir, _ = env.dataDir() // Without it, hasDesktop is false.
	return d
}

// turnOn makes the daemon start automatically, without starting or stopping it now.
func (s *autostarter) turnOn(ctx context.Context) error {
	if service, canInstall := s.service(ctx); canInstall {
		if err := service.enable(ctx); err != nil {
			return err
		}
		s.lingerIfUnattended(ctx, service)
	}
	return s.addToDesktop(ctx)
}

// turnOff leaves the daemon running, and the launcher, which is then the way to start it.
func (s *autostarter) turnOff(ctx context.Context) error {
	if service, canInstall := s.service(ctx); canInstall && service.installed {
		if err := service.disable(ctx); err != nil {
			return err
		}
	}
	return s.desktop().RemoveLoginEntry()
}

// lingerIfUnattended has systemd run a user service from boot, if nobody would log in. A laptop must not linger,
// because its user's files may be encrypted until the login.
func (s *autostarter) lingerIfUnattended(ctx context.Context, service *nodeService) {
	if !service.canLinger() || s.inspect(ctx).State != api.AutostartNeedsLogin {
		return
	}
	// Some systems allow this only to root. The state then stays, and has the command for that.
	_ = systemdCommand(ctx, "loginctl", "--no-ask-password", "enable-linger", loginName()).Run()
}

// addToDesktop installs the login entry and the launcher, and starts the tray. It does nothing without a desktop.
func (s *autostarter) addToDesktop(ctx context.Context) error {
	if !s.hasDesktop(ctx) {
		return nil
	}
	if err := s.desktop().AddLoginEntry(); err != nil {
		return err
	}
	if runtime.GOOS != "windows" && !runningPackagedExecutable() {
		if err := s.desktop().InstallFiles(desktopfiles.Share()); err != nil {
			return err
		}
	}
	tray.ExplainAbsence(ctx)
	return startTray(s.app, s.home)
}

func (s *autostarter) removeFromDesktop() error {
	d := s.desktop()
	if d.StartsAtLogin() {
		s.app.out.Notice("Lockstep no longer starts when you log in")
	}
	return errors.Join(d.RemoveLoginEntry(), d.RemoveFiles(desktopfiles.Share()))
}

// offer asks on a terminal whether to turn autostart on. It returns false if nobody can answer.
func (s *autostarter) offer(ctx context.Context) (bool, error) {
	if !s.app.prompt.ShouldAsk() || s.app.out.JSON {
		return false, nil
	}
	if isBelow(s.home, os.TempDir()) { // An experiment must not take the place of the real machine's service.
		return false, nil
	}
	if now := s.inspect(ctx); now.State != api.AutostartOff || !now.CanChange {
		return false, nil
	}
	return s.app.prompt.AskDefaultYes(ctx, "Start Lockstep automatically, so that it keeps syncing after a reboot?")
}

// advice says whether the daemon starts automatically, or else how to make it.
func (s *autostarter) advice(ctx context.Context) string {
	now := s.inspect(ctx)
	switch {
	case now.State == api.AutostartBoot:
		return "it starts automatically when this machine does"
	case now.State == api.AutostartLogin:
		return "it starts automatically when you log in"
	case now.State == api.AutostartNeedsLogin:
		return "it runs only while you are logged in; to change that: " + now.Command
	case now.Command != "":
		return "to start it automatically: " + now.Command
	}
	return "to start it automatically: lockstep service install"
}

// finishSetUp turns autostart on if it is wanted, and returns the advice. A failure is only a warning, because the
// machine syncs all the same.
func (s *autostarter) finishSetUp(ctx context.Context, wanted bool) string {
	if wanted {
		if err := s.turnOn(ctx); err != nil {
			fmt.Fprintf(s.app.out.Stderr, "warning: could not set up autostart: %s\n", output.OneLine(api.ErrorText(err)))
		}
	}
	return s.advice(ctx)
}

// takeOver stops a daemon that was started by hand. systemd would otherwise fail to start this one, and keep trying.
func (s *autostarter) takeOver(ctx context.Context) error {
	if unit, _ := autostart.Self(s.app.env.getenv).Unit(); unit == "" || s.optedOut() {
		return nil
	}
	other, err := api.OpAutostart.Call(ctx, s.app.daemon.serviceAt(s.home), api.AutostartRequest{})
	if startedByHand := err == nil && !other.Supervised; !startedByHand {
		return nil
	}
	_, err = stopDaemon(ctx, s.home)
	return err
}

// unitMayStart reports whether systemd may start a unit after a reboot. A doubt must not cause a warning.
func unitMayStart(ctx context.Context, unit, scope string) bool {
	if unit == "" {
		return false
	}
	out, _ := systemdCommand(ctx, "systemctl", "--"+scope, "is-enabled", unit).Output() // It fails unless enabled.
	switch strings.TrimSpace(string(out)) {
	case "disabled", "transient", "masked", "not-found":
		return false
	}
	return true
}

// systemdCommand runs one of systemd's tools. They would report their own exit to the daemon's $NOTIFY_SOCKET.
func systemdCommand(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(os.Environ(), "NOTIFY_SOCKET=")
	return cmd
}

// lingers reports whether systemd runs this user's services without a login.
func lingers() bool {
	st, err := os.Stat(filepath.Join("/var/lib/systemd/linger", loginName()))
	return err == nil && !st.IsDir()
}

func lingerCommand() shell.Command {
	return shell.Commandf("sudo loginctl enable-linger %s", loginName())
}

func loginName() string {
	me, err := user.Current()
	if err != nil {
		return os.Getenv("USER")
	}
	return me.Username
}
