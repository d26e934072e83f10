//go:build !linux && !darwin && !freebsd && !windows

package vfs

import (
	"io/fs"
	"os"
	"time"
)

// OpenReal returns an FS rooted at dir. Symlinks in dir itself are followed. The FS keeps the
// directory open, which prevents unmounting, so close it when idle.
func OpenReal(dir string) (FS, error) { return openRoot(dir) }

const openFlags = 0

func statOf(fi fs.FileInfo) Stat { return basicStat(fi) }

func setFileMTime(*os.File, time.Time) error { return ErrNotSupported }

func syncDirFile(f *os.File) error { return f.Sync() }

func syncFilesystem(*os.File) error { return ErrNotSupported }

func space(*os.File) (free, total uint64, err error) { return 0, 0, ErrNotSupported }
