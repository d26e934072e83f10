//go:build !windows

package backend

import "syscall"

// detachedErrors come from a mount whose device or server has gone.
var detachedErrors = []error{syscall.EIO, syscall.ENODEV, syscall.ENXIO, syscall.ENOTCONN, syscall.ESTALE}

// errBadSector comes from a part of a disk that cannot be read.
const errBadSector = syscall.EIO

// SameDisk reports whether two paths are known to be on one file system.
func SameDisk(a, b string) bool {
	var first, second syscall.Stat_t
	if syscall.Stat(a, &first) != nil || syscall.Stat(b, &second) != nil {
		return false
	}
	return first.Dev == second.Dev
}
