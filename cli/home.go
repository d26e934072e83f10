package cli

import (
	"os"
	"path/filepath"
	"runtime"
)

// home returns the absolute path of the node's home directory. It tries --home, $LOCKSTEP_HOME
// and the user's data directory, in that order.
func (a *app) home() (string, error) {
	dir := a.homeFlag
	if dir == "" {
		dir = a.Getenv("LOCKSTEP_HOME")
	}
	if dir == "" {
		base, err := a.dataDir()
		if err != nil {
			return "", err
		}
		return filepath.Join(base, "lockstep"), nil
	}
	return a.absolute(dir)
}

// dataDir returns $XDG_DATA_HOME or the platform's default. The XDG specification requires
// relative values to be ignored.
func (a *app) dataDir() (string, error) {
	if dir := a.Getenv("XDG_DATA_HOME"); filepath.IsAbs(dir) {
		return dir, nil
	}
	if runtime.GOOS == "windows" {
		if dir := a.Getenv("LOCALAPPDATA"); dir != "" {
			return dir, nil
		}
	}
	if dir := a.Getenv("HOME"); filepath.IsAbs(dir) {
		if runtime.GOOS == "darwin" {
			return filepath.Join(dir, "Library", "Application Support"), nil
		}
		return filepath.Join(dir, ".local", "share"), nil
	}
	return "", badUsage("cannot locate the node's home directory because $HOME is not set; use --home DIR or set LOCKSTEP_HOME")
}

// hasNode reports whether home contains a node. node.json is written last, so an interrupted
// init or join does not count.
func hasNode(home string) bool {
	_, err := os.Stat(filepath.Join(home, "node.json"))
	return err == nil
}

// absolute makes path absolute without resolving symlinks.
func (a *app) absolute(path string) (string, error) {
	if filepath.IsAbs(path) {
		return filepath.Clean(path), nil
	}
	if filepath.VolumeName(path) != "" || path != "" && os.IsPathSeparator(path[0]) {
		return filepath.Abs(path) // D:notes or \notes on Windows
	}
	wd, err := a.Getwd()
	if err != nil {
		return "", err
	}
	return filepath.Join(wd, path), nil
}
