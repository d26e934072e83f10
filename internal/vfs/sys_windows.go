package vfs

import (
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/windows"
)

// OpenReal returns an FS rooted at dir. Symlinks in dir itself are followed. The FS keeps the
// directory open, which prevents unmounting, so close it when idle.
func OpenReal(dir string) (FS, error) { return openRoot(dir) }

// openFlags is empty because Windows directories cannot contain FIFOs.
const openFlags = 0

// statOf leaves the inode and device numbers zero, because FileInfo does not expose them on
// Windows.
func statOf(fi fs.FileInfo) Stat { return basicStat(fi) }

func setFileMTime(f *os.File, t time.Time) error {
	ft := windows.NsecToFiletime(t.UnixNano())
	return onFile(f, func(fd int) error { return windows.SetFileTime(windows.Handle(fd), nil, nil, &ft) })
}

// syncDirFile does nothing, because NTFS journals directory changes and cannot flush a
// directory.
func syncDirFile(*os.File) error { return nil }

func syncFilesystem(*os.File) error { return ErrNotSupported }

func space(f *os.File) (free, total uint64, err error) {
	name, err := windows.UTF16PtrFromString(f.Name())
	if err != nil {
		return 0, 0, err
	}
	err = windows.GetDiskFreeSpaceEx(name, &free, &total, nil)
	return free, total, err
}
