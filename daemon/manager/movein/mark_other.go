//go:build !linux && !darwin

package movein

import (
	"os"
	"runtime"
)

// isMarkedIgnored reports whether the entry at path has the alternate data stream that makes Dropbox ignore it on Windows.
func isMarkedIgnored(path string) bool {
	if runtime.GOOS != "windows" {
		return false
	}
	_, err := os.Lstat(path + ":com.dropbox.ignored")
	return err == nil
}
