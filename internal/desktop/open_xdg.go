//go:build !windows && !darwin

package desktop

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/godbus/dbus/v5"
)

const (
	systemdName    = "org.freedesktop.systemd1"
	systemdPath    = "/org/freedesktop/systemd1"
	systemdManager = systemdName + ".Manager"
)

func open(target string) error {
	program, err := findOpener()
	if err != nil {
		return err
	}
	// A child of a service ends with it, and inherits a sandbox in which no browser runs.
	isService := os.Getenv("SYSTEMD_EXEC_PID") == strconv.Itoa(os.Getpid()) || os.Getenv("NOTIFY_SOCKET") != ""
	hasDisplay := namesDisplay(os.Environ())
	if isService || !hasDisplay {
		if err := startInSession(program, target); err == nil || !hasDisplay {
			return err
		}
	}
	cmd := exec.Command(program, target)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // Ctrl-C must not reach the browser.
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("run %s: %w", program, err)
	}
	return nil
}

func findOpener() (string, error) {
	for _, name := range []string{"xdg-open", "x-www-browser", "www-browser", "wslview"} {
		if program, err := exec.LookPath(name); err == nil {
			return program, nil
		}
	}
	return "", errors.New("xdg-open is not installed")
}

// startInSession has the user's systemd run a program, with the environment that the desktop has given it.
func startInSession(program, argument string) error {
	conn, err := SessionBus()
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	if !sessionHasDisplay(ctx, conn) {
		return ErrNoDesktop
	}
	type command struct {
		Path          string
		Args          []string
		IgnoreFailure bool
	}
	type property struct {
		Name  string
		Value any
	}
	type unit struct {
		Name       string
		Properties []property
	}
	literal := strings.ReplaceAll(argument, "$", "$$") // systemd expands variables.
	properties := []property{
		{"Description", "Opened by Lockstep"},
		{"ExecStart", []command{{program, []string{program, literal}, true}}},
		{"KillMode", "process"}, // The opener may exit and leave the browser running.
	}
	name := "lockstep-open-" + rand.Text() + ".service"
	call := conn.Object(systemdName, systemdPath).CallWithContext(
		ctx, systemdManager+".StartTransientUnit", dbus.FlagNoAutoStart, name, "fail", properties, []unit{})
	if call.Err != nil {
		return fmt.Errorf("start %s through systemd: %w", program, call.Err)
	}
	return nil
}

// sessionHasDisplay reports whether a desktop has announced itself to the user's systemd.
func sessionHasDisplay(ctx context.Context, conn *dbus.Conn) bool {
	var environment []string
	call := conn.Object(systemdName, systemdPath).CallWithContext(
		ctx, "org.freedesktop.DBus.Properties.Get", dbus.FlagNoAutoStart, systemdManager, "Environment")
	if err := call.Store(&environment); err != nil {
		return false
	}
	return namesDisplay(environment)
}

func namesDisplay(environment []string) bool {
	return slices.ContainsFunc(environment, func(variable string) bool {
		name, value, _ := strings.Cut(variable, "=")
		isDisplay := name == "DISPLAY" || name == "WAYLAND_DISPLAY"
		return isDisplay && value != ""
	})
}
