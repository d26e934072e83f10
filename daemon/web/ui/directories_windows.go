package ui

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"
)

// drives lists the drive letters that are in use. It does not touch the drives, because one on the network may hang.
func drives() []directory {
	inUse, _ := windows.GetLogicalDrives() // After a failure there are none, and the user can still type a path.
	var found []directory
	for letter := 'A'; letter <= 'Z'; letter++ {
		if inUse&(1<<(letter-'A')) != 0 {
			name := string(letter) + ":"
			found = append(found, directory{Name: name, Path: name + `\`})
		}
	}
	return found
}

// hasHiddenAttribute reports whether Explorer hides an entry, as it does AppData and the unreadable "My Documents".
func hasHiddenAttribute(entry fs.DirEntry) bool {
	info, err := entry.Info()
	if err != nil {
		return false
	}
	data, ok := info.Sys().(*syscall.Win32FileAttributeData)
	return ok && data.FileAttributes&windows.FILE_ATTRIBUTE_HIDDEN != 0
}

// expandShorthand reads a path as Explorer does: variables such as %USERPROFILE% are replaced, and D: means D:\.
func expandShorthand(path string) string {
	if strings.Contains(path, "%") && !isDir(path) { // A directory's real name may look like a variable.
		if expanded, err := registry.ExpandString(path); err == nil {
			path = expanded
		}
	}
	if strings.HasSuffix(path, ":") && path == filepath.VolumeName(path) {
		return path + `\`
	}
	return path
}

// windowsProfile returns the user's home directory, which nobody on Windows knows as ~. It is "" if that is unknown.
func windowsProfile() string {
	home, _ := os.UserHomeDir()
	return home
}
