//go:build unix

package attrs

import "syscall"

// umask can be read only by changing it, so that happens at the start, before anything creates files.
var umask = func() uint32 {
	mask := syscall.Umask(0o077)
	syscall.Umask(mask)
	return uint32(mask)
}()
