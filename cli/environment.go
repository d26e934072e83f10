package cli

import (
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/cli/timespec"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/spelling/offer"
)

// environment locates the node's home directory, and interprets paths and times from the point
// of view of the user who runs the command.
type environment struct {
	getenv   func(string) string
	getwd    func() (string, error)
	now      func() time.Time
	homeFlag string // --home
	// service returns a client for the daemon, which some paths in mounts need.
	service func() (api.Service, error)
}

// home returns the absolute path of the node's home directory. It tries --home, $LOCKSTEP_HOME
// and the user's data directory, in that order.
func (e *environment) home() (string, error) {
	dir := e.homeFlag
	if dir == "" {
		dir = e.getenv("LOCKSTEP_HOME")
	}
	if dir == "" {
		base, err := e.dataDir()
		if err != nil {
			return "", err
		}
		return filepath.Join(base, "lockstep"), nil
	}
	return e.absolute(dir)
}

// dataDir returns $XDG_DATA_HOME or the platform's default. The XDG specification requires
// relative values to be ignored.
func (e *environment) dataDir() (string, error) {
	if dir := e.getenv("XDG_DATA_HOME"); filepath.IsAbs(dir) {
		return dir, nil
	}
	if runtime.GOOS == "windows" {
		if dir := e.getenv("LOCALAPPDATA"); dir != "" {
			return dir, nil
		}
	}
	if dir := e.getenv("HOME"); filepath.IsAbs(dir) {
		if runtime.GOOS == "darwin" {
			return filepath.Join(dir, "Library", "Application Support"), nil
		}
		return filepath.Join(dir, ".local", "share"), nil
	}
	return "", badUsage("cannot locate Lockstep's home directory because $HOME is not set; use --home DIR or set LOCKSTEP_HOME")
}

// hasNode reports whether home contains a node. node.json is written last, so an interrupted
// init or join does not count.
func hasNode(home string) bool {
	_, err := os.Stat(filepath.Join(home, "node.json"))
	return err == nil
}

// absolute makes path absolute without resolving symlinks.
func (e *environment) absolute(path string) (string, error) {
	if filepath.IsAbs(path) {
		return filepath.Clean(path), nil
	}
	rooted := path != "" && os.IsPathSeparator(path[0])
	if rooted || filepath.VolumeName(path) != "" {
		return filepath.Abs(path) // D:notes or \notes on Windows
	}
	wd, err := e.getwd()
	if err != nil {
		return "", err
	}
	return filepath.Join(wd, path), nil
}

// belowUserHome returns dir relative to $HOME and reports whether it lies inside $HOME.
func (e *environment) belowUserHome(dir string) (rel string, in bool) {
	user := e.getenv("HOME")
	if !filepath.IsAbs(user) || filepath.Clean(user) == string(filepath.Separator) {
		return "", false
	}
	rel, err := filepath.Rel(user, dir)
	if err != nil || !filepath.IsLocal(rel) {
		return "", false
	}
	if rel == "." {
		rel = ""
	}
	return rel, true
}

// suggestPath returns an example local path for a directory of that name, as an argument of a shell.Command.
func (e *environment) suggestPath(name string) string {
	if path, ok := offer.Known()[strings.ToLower(name)]; ok {
		return path
	}
	if e.getenv("HOME") != "" {
		return "~/" + name
	}
	return name
}

// portablePath returns path as an argument of a shell.Command for another machine. It abbreviates $HOME to ~,
// which may be a different directory there.
func (e *environment) portablePath(path string) string {
	rel, in := e.belowUserHome(path)
	if resolved, err := filepath.EvalSymlinks(e.getenv("HOME")); !in && err == nil {
		if r, err := filepath.Rel(resolved, path); err == nil && filepath.IsLocal(r) {
			rel, in = r, true
		}
	}
	switch {
	case !in:
		return path
	case rel == "" || rel == ".":
		return "~"
	}
	return "~/" + filepath.ToSlash(rel)
}

func (e *environment) parseTimeFlag(flag, s string) (time.Time, error) {
	if s == "" {
		return time.Time{}, nil
	}
	if d, ok := timespec.ParseAge(s); ok {
		return e.now().Add(-d), nil
	}
	if t, ok := timespec.Parse(s, e.now()); ok {
		return t, nil
	}
	return time.Time{}, badUsage("invalid --%s %q: use a time such as 2026-11-23T10:00 or \"yesterday 14:00\", or an age such as 2h or 3d", flag, s)
}

// hasDisplay reports whether the user would see a browser that this process starts.
func (e *environment) hasDisplay() bool {
	if runtime.GOOS == "darwin" || runtime.GOOS == "windows" {
		return e.getenv("SSH_CONNECTION") == ""
	}
	return e.getenv("DISPLAY") != "" || e.getenv("WAYLAND_DISPLAY") != ""
}

// uiPort returns the port that the web UI prefers if ui_listen is not set.
func (e *environment) uiPort() (uint16, error) {
	s := e.getenv("LOCKSTEP_UI_PORT")
	if s == "" {
		return defaultUIPort, nil
	}
	port, err := strconv.ParseUint(s, 10, 16)
	if err != nil {
		return 0, badUsage("invalid LOCKSTEP_UI_PORT %q: use a port number, or 0 for any free port", s)
	}
	return uint16(port), nil
}
