//go:build !windows && !(linux && (386 || arm))

package vfs

import (
	"os"
	"time"

	"github.com/lockstep-sync/lockstep/internal/filetime"
)

// Package os handles times after 2038 here. See time64_linux.go.

func widenFileTimes(_ *os.File, s Stat) (Stat, error) { return s, nil }

func widenEntryTimes(_ *os.Root, _ string, s Stat) (Stat, error) { return s, nil }

func setEntryMTime(dir *os.Root, name string, t filetime.Time) error {
	return dir.Chtimes(name, time.Time{}, t.Time())
}
