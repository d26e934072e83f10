package service

import (
	"context"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
)

// These paths match packaging/nfpm.yaml and the units in packaging/systemd.
const (
	packagedExecutable = "/usr/bin/lockstep"
	packagedUserUnit   = "/usr/lib/systemd/user/lockstep.service"
	packagedSystemUnit = "/usr/lib/systemd/system/lockstep@.service"
	packagedHome       = ".local/share/lockstep" // relative to the user's home directory
)

// packagedService returns the unit that a package provides for the current user or, if system is
// true, for the owner of home. It returns nil if there is none. The unit always runs that user's
// default node, which need not be the one in home. It counts as installed if it is enabled or active.
func packagedService(ctx context.Context, getenv func(string) string, home string, system bool) *Instance {
	s := &Instance{Manager: "systemd", name: "lockstep", packaged: true, system: system, File: packagedUserUnit}
	dir := getenv("HOME")
	if system {
		st, err := os.Stat(home)
		if err != nil {
			return nil
		}
		owner, err := user.LookupId(strconv.Itoa(OwnerID(st)))
		if err != nil {
			return nil
		}
		s.name = "lockstep@" + owner.Username
		s.File = packagedSystemUnit
		dir = owner.HomeDir
	}
	if _, err := os.Stat(s.File); err != nil {
		return nil
	}
	if s.Home = filepath.Join(dir, packagedHome); isSameFile(s.Home, home) {
		s.Home = home
	}
	s.Installed = s.systemctl(ctx, "is-enabled") == nil || s.systemctl(ctx, "is-active") == nil
	return s
}

// runningPackagedExecutable reports whether the packaged units would run this executable.
func runningPackagedExecutable() bool {
	exe, err := os.Executable()
	return err == nil && isSameFile(exe, packagedExecutable)
}

func isSameFile(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	return errX == nil && errY == nil && os.SameFile(x, y)
}
