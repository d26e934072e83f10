package vfs

import (
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// BootID returns an identifier for the current boot and the mount that contains dir, or "" if
// it is unknown. While the identifier stays the same, no reboot or remount can have discarded
// unsynced writes.
func BootID(dir string) string {
	run, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	var x unix.Statx_t
	// Linux 6.8 and later return a unique mount ID. Older kernels may reuse IDs.
	if err := unix.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_MNT_ID|unix.STATX_MNT_ID_UNIQUE, &x); err != nil {
		return ""
	}
	return fmt.Sprintf("%s/%d", strings.TrimSpace(string(run)), x.Mnt_id)
}

// BootTime returns when the system started, by the present clock, or zero if that is unknown.
func BootTime() time.Time {
	var uptime unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &uptime); err != nil {
		return time.Time{}
	}
	return time.Now().Add(-time.Duration(uptime.Nano()))
}
