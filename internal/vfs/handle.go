package vfs

import (
	"errors"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// birthTimer is implemented by handles and inodes that can report a file's creation time.
type birthTimer interface{ birthTime() int64 }

// BirthTime returns when the inode of the regular file or directory p was created, in Unix nanoseconds, or 0 if
// that is unknown. It is comparable with the ctime and is unaffected by renames and writes.
func BirthTime(f FS, p id.Path) int64 {
	if CapabilitiesOf(f).NoCTime {
		return 0
	}
	h, err := f.Open(p)
	if errors.Is(err, ErrNotSupported) {
		return directoryBirthTime(f, p)
	}
	if err != nil {
		return 0
	}
	defer h.Close()
	if b, ok := unadapted(h).(birthTimer); ok {
		return b.birthTime()
	}
	return 0
}

func directoryBirthTime(f FS, p id.Path) int64 {
	n, err := f.OpenInode(p)
	if err != nil {
		return 0
	}
	defer n.Close()
	if st, err := n.Stat(); err != nil || st.Kind != Dir {
		return 0
	}
	if adapted, ok := n.(adaptedInode); ok {
		n = adapted.Inode
	}
	if b, ok := n.(birthTimer); ok {
		return b.birthTime()
	}
	return 0
}

// Control calls fn with the operating system's descriptor of h, which fn must not keep. It returns
// ErrNotSupported if there is none.
func Control(h Handle, fn func(fd uintptr) error) error {
	if file, ok := unadapted(h).(interface{ Fd() uintptr }); ok {
		return fn(file.Fd())
	}
	return ErrNotSupported
}

// KeepOpen makes h keep its access to the file until it is closed, or returns ErrBusy if the file is locked.
//
// It matters only on Windows. There, other programs can otherwise open the file exclusively, or replace,
// rename or delete it, between two uses of h. The next use then fails with ErrChanged.
func KeepOpen(h Handle) error {
	if yielding, ok := unadapted(h).(interface{ keepOpen() error }); ok {
		return yielding.keepOpen()
	}
	return nil
}

// Cloner is implemented by handles whose filesystem may support reflinks. See Clone.
type Cloner interface {
	CloneFrom(from Handle) error
}

// Clone gives to, which must be writable, the content of from using a copy-on-write reflink. It
// returns ErrNotSupported if the filesystem has no reflinks. After any error, the content of to
// is undefined.
func Clone(to, from Handle) error {
	if c, ok := unadapted(to).(Cloner); ok {
		return c.CloneFrom(unadapted(from))
	}
	return ErrNotSupported
}

// IsSameInode reports whether the file at p is the inode that the earlier stat was describes.
// It uses the creation time to detect reuse of the inode number. If the answer cannot be
// determined, known is false.
func IsSameInode(f FS, p id.Path, was Stat) (same, known bool) {
	st, err := f.Lstat(p)
	born := BirthTime(f, p)
	if err != nil || born == 0 || was.CTime == 0 || st.Kind != File {
		return false, false
	}
	return st.Ino == was.Ino && born <= was.CTime, true // The times are equal within one clock tick.
}
