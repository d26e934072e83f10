package autostart

import (
	"fmt"
	"strings"
	"syscall"

	"golang.org/x/sys/windows/registry"
)

const (
	runKey   = `Software\Microsoft\Windows\CurrentVersion\Run`
	runValue = "Lockstep"
)

// LoginEntry says where the login entry is.
func (Desktop) LoginEntry() string { return `HKEY_CURRENT_USER\` + runKey }

// StartsAtLogin reports whether the desktop starts the daemon of Home.
func (d Desktop) StartsAtLogin() bool { return strings.HasSuffix(loginCommand(), d.loginArguments()) }

// AddLoginEntry makes the desktop start the daemon and the tray at login.
func (d Desktop) AddLoginEntry() error {
	if loginCommand() != "" && !d.StartsAtLogin() {
		return fmt.Errorf("%w; see %s", errOtherHome, d.LoginEntry())
	}
	key, _, err := registry.CreateKey(registry.CURRENT_USER, runKey, registry.SET_VALUE)
	if err != nil {
		return fmt.Errorf("open %s: %w", d.LoginEntry(), err)
	}
	defer key.Close()
	return key.SetStringValue(runValue, `"`+d.Program+`"`+d.loginArguments())
}

// RemoveLoginEntry undoes AddLoginEntry.
func (d Desktop) RemoveLoginEntry() error {
	if !d.StartsAtLogin() {
		return nil
	}
	key, err := registry.OpenKey(registry.CURRENT_USER, runKey, registry.SET_VALUE)
	if err != nil {
		return fmt.Errorf("open %s: %w", d.LoginEntry(), err)
	}
	defer key.Close()
	return key.DeleteValue(runValue)
}

func (d Desktop) loginArguments() string {
	return " --home " + syscall.EscapeArg(d.Home) + " launch --no-browser"
}

// loginCommand returns the command line of the login entry, which is empty if there is none.
func loginCommand() string {
	key, err := registry.OpenKey(registry.CURRENT_USER, runKey, registry.QUERY_VALUE)
	if err != nil {
		return ""
	}
	defer key.Close()
	command, _, _ := key.GetStringValue(runValue)
	return command
}
