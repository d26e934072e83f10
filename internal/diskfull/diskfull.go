// Package diskfull recognizes the errors of a full disk on every platform.
package diskfull

import (
	"errors"
	"runtime"
	"slices"
	"syscall"
)

// Package os returns these on Windows, where they do not match ENOSPC or EDQUOT.
const (
	windowsHandleDiskFull    syscall.Errno = 39
	windowsDiskFull          syscall.Errno = 112
	windowsDiskQuotaExceeded syscall.Errno = 1295
)

// Is reports whether err means that space, inodes or a quota ran out.
func Is(err error) bool {
	codes := []syscall.Errno{syscall.ENOSPC, syscall.EDQUOT}
	if runtime.GOOS == "windows" {
		codes = append(codes, windowsHandleDiskFull, windowsDiskFull, windowsDiskQuotaExceeded)
	}
	return slices.ContainsFunc(codes, func(code syscall.Errno) bool { return errors.Is(err, code) })
}
