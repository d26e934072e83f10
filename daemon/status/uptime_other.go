//go:build !linux

package status

import "time"

// readUptime cannot detect sleep on this platform.
func readUptime() uptime { return uptime{total: time.Since(processStart)} }
