package service

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/shell"
)

// systemctl runs a command such as "enable" on the service's unit.
func (s *Instance) systemctl(ctx context.Context, command string) error {
	out, err := systemdCommand(ctx, "systemctl", "--"+string(s.Scope()), command, s.name+".service").CombinedOutput()
	if err != nil {
		return fmt.Errorf("systemctl %s %s: %w: %s", command, s.name, err, strings.TrimSpace(string(out)))
	}
	return nil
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

// canLinger reports whether the service needs lingering to run without a login.
func (s *Instance) canLinger() bool { return s.systemd() && !s.system }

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
