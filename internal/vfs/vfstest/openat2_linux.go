package vfstest

import (
	"testing"

	"golang.org/x/sys/unix"
)

// SkipWithoutOpenat2 skips the test if the kernel or sandbox lacks openat2. The file system then neither verifies
// nor reverses renames.
func SkipWithoutOpenat2(t testing.TB) {
	t.Helper()
	how := unix.OpenHow{Flags: unix.O_PATH | unix.O_DIRECTORY | unix.O_CLOEXEC}
	fd, err := unix.Openat2(unix.AT_FDCWD, ".", &how)
	if err != nil {
		t.Skipf("openat2 is not available: %v", err)
	}
	_ = unix.Close(fd)
}
