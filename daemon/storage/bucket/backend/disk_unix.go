//go:build !windows

package backend

import "syscall"

// detachedErrors come from a mount whose device or server has gone.
var detachedErrors = []error{syscall.EIO, syscall.ENODEV, syscall.ENXIO, syscall.ENOTCONN, syscall.ESTALE}

// SameDisk reports whether two paths are known to be on one file system.
func SameDisk(a, b string) bool {
	var first, second syscall.Stat_t
	if syscall.Stat(a, &first) != nil || syscall.Stat(b, &second) != nil {
		return false
	}
	return first.Dev == second.Dev
}
