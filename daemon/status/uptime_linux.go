package status

import (
	"time"

	"golang.org/x/sys/unix"
)

// readUptime measures sleep as the difference between CLOCK_BOOTTIME and
// CLOCK_MONOTONIC. Neither is affected by setting the wall clock.
func readUptime() uptime {
	var total, awake unix.Timespec
	if unix.ClockGettime(unix.CLOCK_MONOTONIC, &awake) != nil || unix.ClockGettime(unix.CLOCK_BOOTTIME, &total) != nil {
		return uptime{total: time.Since(processStart)}
	}
	return uptime{total: time.Duration(total.Nano()), slept: time.Duration(total.Nano() - awake.Nano())}
}
