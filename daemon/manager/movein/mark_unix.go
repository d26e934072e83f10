//go:build linux || darwin

package movein

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// isMarkedIgnored reports whether the entry at path has an attribute that makes Dropbox ignore it.
func isMarkedIgnored(path string) bool {
	if runtime.GOOS == "darwin" {
		return hasAttribute(path, "com.dropbox.ignored") || hasAttribute(path, "com.apple.fileprovider.ignore#P")
	}
	return hasAttribute(path, "user.com.dropbox.ignored")
}

func hasAttribute(path, name string) bool {
	_, err := unix.Lgetxattr(path, name, nil)
	return err == nil
}
