package service

import (
	"context"
	"errors"
	"fmt"
	"html"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	kardianos "github.com/kardianos/service"

	"github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

// ErrNoManager means that neither systemd nor launchd is running.
var ErrNoManager = errors.New("no supported service manager (systemd or launchd) is running; use `lockstep up --detach`, or have your own supervisor run `lockstep service daemon`")

// manager describes a supported service manager.
type manager struct {
	name       string
	systemFile string
	userFile   string              // relative to $HOME
	quote      func(string) string // encodes an argument as it appears in those files
}

// managers is keyed by the platform that the library detects. The library supports more, but it reports System V
// even on a machine that has no service manager.
var managers = map[string]manager{
	"linux-systemd": {"systemd", "/etc/systemd/system/lockstep.service", ".config/systemd/user/lockstep.service", unitQuote},
	"darwin-launchd": {"launchd", "/Library/LaunchDaemons/lockstep.plist", "Library/LaunchAgents/lockstep.plist",
		func(s string) string { return "<string>" + html.EscapeString(s) + "</string>" }},
}

// loginEntryManager is the manager of a "service" that is only a desktop's login entry.
const loginEntryManager = "desktop"

// Scope says whose service manager runs a service.
type Scope string

// The scopes, named as systemd's tools name them.
const (
	AnyScope Scope = ""       // lets Find choose
	User     Scope = "user"   // starts when the user logs in
	System   Scope = "system" // starts at boot, and only root can change it
)

// Instance is a machine's service, which need not be installed.
type Instance struct {
	Manager   string // "systemd", "launchd", or "desktop" for a login entry
	Home      string // the machine's home directory
	File      string // where the definition is, or would be
	Installed bool

	name     string
	packaged bool // File belongs to a package, so it is only enabled and disabled
	system   bool
	content  string // of File
}

// Find locates the service of the machine in home. It fails if the service manager is unavailable,
// or if the installed service belongs to another machine. If the service is found but its manager cannot be
// reached, Find returns both the service and an error.
//
// With AnyScope, it returns the system service to root, or if that runs the machine, and otherwise the user service.
func Find(ctx context.Context, getenv func(string) string, home string, scope Scope) (*Instance, error) {
	m, ok := managers[kardianos.Platform()]
	if !ok {
		return nil, ErrNoManager
	}
	s := &Instance{Manager: m.name, name: "lockstep", Home: home, File: m.systemFile}
	content, err := os.ReadFile(s.File)
	switch {
	case scope != AnyScope:
		s.system = scope == System
	case os.Geteuid() == 0 || strings.Contains(string(content), m.quote(home)):
		s.system = true
	default:
		p := packagedService(ctx, getenv, home, true)
		s.system = p != nil && p.Installed && p.Home == home
	}
	if !s.system {
		s.File = filepath.Join(getenv("HOME"), m.userFile)
		content, err = os.ReadFile(s.File)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the service definition: %w", err)
	}
	s.Installed = err == nil
	s.content = string(content)
	runsNode := strings.Contains(s.content, m.quote(home))
	// A generated user unit has the same name as the packaged one, and hides it.
	hidesPackaged := s.Installed && !s.system
	if !hidesPackaged && !runsNode {
		switch p := packagedService(ctx, getenv, home, s.system); {
		case p == nil:
		case p.Home == home && p.Installed, p.Home == home && runningPackagedExecutable():
			return p, p.CheckManager(ctx)
		case p.Installed && !s.system:
			return nil, fmt.Errorf("the user service runs the machine in %s, not %s; select that machine with --home, or use --system", p.Home, home)
		}
	}
	if s.Installed && !runsNode {
		return nil, fmt.Errorf("the service in %s does not run the machine in %s; select its machine with --home, or remove that file", s.File, home)
	}
	if s.Installed {
		return s, s.CheckManager(ctx)
	}
	return s, nil
}

// CheckManager fails if systemd cannot be reached, as is usual for a user manager after su. The
// library would report that the service is not installed.
func (s *Instance) CheckManager(ctx context.Context) error {
	if s.systemd() {
		if out, err := systemdCommand(ctx, "systemctl", "--"+string(s.Scope()), "show", "--property=Version").CombinedOutput(); err != nil {
			return fmt.Errorf("cannot reach the systemd %s manager (%s); log in directly as this user, or run the command with sudo and --home %s", s.Scope(), strings.TrimSpace(string(out)), shell.Quote(s.Home))
		}
	}
	return nil
}

// CheckPrivileges fails if the user may not change the service.
func (s *Instance) CheckPrivileges() error {
	if s.system && os.Geteuid() != 0 {
		return fmt.Errorf("only root can change a system service; run the command with sudo and --home %s", shell.Quote(s.Home))
	}
	return nil
}

func (s *Instance) systemd() bool { return s.Manager == "systemd" }

// IsLoginEntry reports whether the service is only a desktop's login entry. No manager controls such a service:
// [Autostarter.AddToDesktop] and [Autostarter.RemoveFromDesktop] change it, and the caller starts and stops the daemon.
func (s *Instance) IsLoginEntry() bool { return s.Manager == loginEntryManager }

// Scope returns User or System.
func (s *Instance) Scope() Scope {
	if s.system {
		return System
	}
	return User
}

// Logs returns the command or file that shows the service's log.
func (s *Instance) Logs() string {
	if s.systemd() {
		return "journalctl --" + string(s.Scope()) + " -u " + s.name
	}
	return node.Paths(s.Home).LogFile
}
