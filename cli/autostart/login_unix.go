//go:build unix

package autostart

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
)

// loginEntry follows the Desktop Application Autostart Specification. TryExec disables it once the program is gone.
const loginEntry = `[Desktop Entry]
Type=Application
Name=Lockstep
Comment=Sync your folders, and show their state in the tray
Icon=lockstep
TryExec=%s
Exec=%slaunch --no-browser
Terminal=false
`

// switchedOff matches what a desktop's own settings write to disable an entry.
var switchedOff = regexp.MustCompile(`(?m)^(Hidden *= *true|X-(GNOME|MATE)-Autostart-enabled *= *false)`)

// LoginEntry says where the login entry is.
func (d Desktop) LoginEntry() string {
	return filepath.Join(d.ConfigDir, "autostart", "lockstep.desktop")
}

// StartsAtLogin reports whether the desktop starts the daemon of Home.
func (d Desktop) StartsAtLogin() bool {
	entry, err := os.ReadFile(d.LoginEntry())
	return err == nil && d.owns(entry) && !switchedOff.Match(entry)
}

// AddLoginEntry makes the desktop start the daemon and the tray at login.
func (d Desktop) AddLoginEntry() error {
	entry, err := os.ReadFile(d.LoginEntry())
	if err == nil && !d.owns(entry) {
		return fmt.Errorf("%w; see %s", errOtherHome, d.LoginEntry())
	}
	return writeFile(d.LoginEntry(), fmt.Sprintf(loginEntry, escapeValue(d.Program), d.execPrefix()), 0o644)
}

// RemoveLoginEntry undoes AddLoginEntry.
func (d Desktop) RemoveLoginEntry() error {
	entry, _ := os.ReadFile(d.LoginEntry()) // The desktop cannot run what is unreadable either.
	if !d.owns(entry) {
		return nil
	}
	return os.Remove(d.LoginEntry())
}
