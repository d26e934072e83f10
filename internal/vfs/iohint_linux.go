package vfs

import "golang.org/x/sys/unix"

// DropFileCache is like DropCache for a file that was not opened through an FS.
func DropFileCache(f interface{ Fd() uintptr }) {
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) // best effort
}

// dropCache implements cacheDropper.
func (h *realHandle) dropCache() {
	// On failure, reads are simply served from the cache.
	_ = h.withFD("refresh", func(fd int) error { return unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) })
}

// See ioprio_set(2).
const (
	ioprioThread = 1         // IOPRIO_WHO_PROCESS; ID 0 is the calling thread
	ioprioLowest = 2<<13 | 7 // lowest best-effort level, which unlike the idle class cannot starve
)

// lowerIOPriority lowers the I/O priority of the calling thread.
func lowerIOPriority() {
	_, _, _ = unix.Syscall(unix.SYS_IOPRIO_SET, ioprioThread, 0, ioprioLowest) // best effort
}
