//go:build !386 && !arm

package vfs

import "github.com/lockstep-sync/lockstep/internal/filetime"

// Times already have 64 bits here. See time64_linux.go.

func widenTimes(_ int, s Stat) (Stat, error) { return s, nil }

func setMTimeAt(dir int, name string, t filetime.Time, flags int) error {
	return setNativeMTime(dir, name, t, flags)
}
