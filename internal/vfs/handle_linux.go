package vfs

import (
	"errors"
	"io"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// realHandle is an open file. It uses a raw descriptor to avoid the system calls that
// os.NewFile makes for the poller. It has no finalizer and must be closed.
type realHandle struct {
	path id.Path
	// mu is read-locked by every operation, so that the descriptor cannot be closed and reused
	// while it is in use.
	mu sync.RWMutex
	fd int // -1 once closed. Guarded by mu.

	written atomic.Int64 // total bytes written by WriteAt
}

func newHandle(fd int, p id.Path) *realHandle { return &realHandle{path: p, fd: fd} }

var _ Handle = (*realHandle)(nil)

// withFD calls f with the descriptor, retrying on EINTR.
func (h *realHandle) withFD(op string, f func(fd int) error) error {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.fd < 0 {
		return &fs.PathError{Op: op, Path: string(h.path), Err: fs.ErrClosed}
	}
	return pathError(op, h.path, retry(func() error { return f(h.fd) }))
}

// Close waits for operations in progress and closes the file. A second call returns
// fs.ErrClosed.
func (h *realHandle) Close() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.fd < 0 {
		return &fs.PathError{Op: "close", Path: string(h.path), Err: fs.ErrClosed}
	}
	err := unix.Close(h.fd) // Do not retry on EINTR, because the descriptor is already released.
	h.fd = -1
	if err == unix.EINTR {
		err = nil
	}
	return pathError("close", h.path, err)
}

// Fd returns the descriptor, which is valid until Close.
func (h *realHandle) Fd() uintptr {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return uintptr(h.fd)
}

// maxIO limits the size of one read or write system call, as package os does.
const maxIO = 1 << 30

// Read implements io.Reader.
func (h *realHandle) Read(b []byte) (n int, err error) {
	err = h.withFD("read", func(fd int) error {
		n, err = unix.Read(fd, b[:min(len(b), maxIO)])
		return err
	})
	if n = max(n, 0); n == 0 && err == nil && len(b) > 0 {
		err = io.EOF
	}
	return n, err
}

// ReadAt implements io.ReaderAt.
func (h *realHandle) ReadAt(b []byte, off int64) (n int, err error) {
	if off < 0 {
		return 0, &fs.PathError{Op: "readat", Path: string(h.path), Err: errNegative}
	}
	err = h.withFD("read", func(fd int) error {
		for n < len(b) {
			m, err := unix.Pread(fd, b[n:min(len(b), n+maxIO)], off+int64(n))
			if err != nil {
				return err
			}
			if m == 0 {
				return nil
			}
			n += m
		}
		return nil
	})
	if n < len(b) && err == nil {
		err = io.EOF
	}
	return n, err
}

// Write implements io.Writer.
func (h *realHandle) Write(b []byte) (n int, err error) {
	return h.write(b, func(fd int, b []byte, _ int) (int, error) { return unix.Write(fd, b) })
}

// WriteAt implements io.WriterAt.
func (h *realHandle) WriteAt(b []byte, off int64) (n int, err error) {
	if off < 0 {
		return 0, &fs.PathError{Op: "writeat", Path: string(h.path), Err: errNegative}
	}
	n, err = h.write(b, func(fd int, b []byte, n int) (int, error) { return unix.Pwrite(fd, b, off+int64(n)) })
	if total := h.written.Add(int64(n)); total/writebackInterval != (total-int64(n))/writebackInterval {
		// This is only a hint. Sync reports any write errors.
		_ = h.withFD("write behind", func(fd int) error { return unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WRITE) })
	}
	return n, err
}

// writebackInterval is the number of bytes after which WriteAt starts writeback. Otherwise the
// disk would idle while a large file is received, leaving all the work for Sync.
const writebackInterval = 16 << 20

var errNegative = errors.New("negative offset")

// write calls f until all of b is written, passing the remaining bytes and the count written so
// far.
func (h *realHandle) write(b []byte, f func(fd int, b []byte, n int) (int, error)) (n int, err error) {
	err = h.withFD("write", func(fd int) error {
		for n < len(b) {
			m, err := f(fd, b[n:min(len(b), n+maxIO)], n)
			if err != nil {
				return err
			}
			if m == 0 {
				return io.ErrUnexpectedEOF
			}
			n += m
		}
		return nil
	})
	return n, err
}

// Truncate implements Handle.
func (h *realHandle) Truncate(size int64) error {
	return h.withFD("truncate", func(fd int) error { return unix.Ftruncate(fd, size) })
}

// Sync implements Handle.
func (h *realHandle) Sync() error { return h.withFD("sync", unix.Fsync) }

func (h *realHandle) Stat() (s Stat, err error) {
	err = h.withFD("stat", func(fd int) error {
		s, err = fstat(fd)
		return err
	})
	return s, err
}

func (h *realHandle) Chmod(mode uint32) error {
	return h.withFD("chmod", func(fd int) error { return unix.Fchmod(fd, mode&0o7777) })
}

func (h *realHandle) SetMTime(t filetime.Time) error {
	return h.withFD("setmtime", func(fd int) error { return setMTime(fd, t) })
}

// Lease takes a read lease. A writable handle counts as a writer itself and gets ErrBusy.
// Breaking the lease sends SIGIO to the process, which the Go runtime ignores unless it was
// requested with signal.Notify.
func (h *realHandle) Lease() (Lease, error) {
	err := h.withFD("lease", func(fd int) error {
		var st unix.Statfs_t
		err := fcntl(fd, unix.F_SETLEASE, unix.F_RDLCK)
		if err == unix.EAGAIN && unix.Fstatfs(fd, &st) == nil {
			return leaseError(err, uint32(st.Type))
		}
		return leaseError(err, 0)
	})
	if err != nil {
		return nil, err
	}
	return &realLease{h}, nil
}

// leaseError translates an F_SETLEASE error. EAGAIN normally means that there is a writer, but
// NFS and SMB also return it, possibly forever, if the server has granted no delegation or
// oplock.
func leaseError(err error, fsType uint32) error {
	switch err {
	case unix.EAGAIN:
		switch fsType {
		case unix.NFS_SUPER_MAGIC, unix.SMB_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC:
			return withSentinel(ErrNotSupported, err)
		}
		return withSentinel(ErrBusy, err)
	case unix.EACCES, unix.EINVAL, unix.EPERM, unix.ENOLCK:
		return withSentinel(ErrNotSupported, err)
	}
	return err
}

type realLease struct{ h *realHandle }

// Held implements Lease. While a lease is being broken, F_GETLEASE returns the target type
// instead of F_RDLCK.
func (l *realLease) Held() bool {
	held := false
	err := l.h.withFD("lease", func(fd int) error {
		got, err := unix.FcntlInt(uintptr(fd), unix.F_GETLEASE, 0)
		held = got == unix.F_RDLCK
		return err
	})
	return err == nil && held
}

// Release may be called more than once and after the handle was closed, which
// releases the lease too.
func (l *realLease) Release() {
	_ = l.h.withFD("lease", func(fd int) error { return fcntl(fd, unix.F_SETLEASE, unix.F_UNLCK) })
}

func fcntl(fd, cmd, arg int) error {
	_, err := unix.FcntlInt(uintptr(fd), cmd, arg)
	return err
}

// birthTime implements birthTimer.
func (h *realHandle) birthTime() (born int64) {
	_ = h.withFD("statx", func(fd int) error { // After an error, the time is unknown.
		born = pathInode(fd).birthTime()
		return nil
	})
	return born
}

// birthTime implements birthTimer.
func (n pathInode) birthTime() int64 {
	var st unix.Statx_t
	err := unix.Statx(int(n), "", unix.AT_EMPTY_PATH, unix.STATX_BTIME, &st)
	if err != nil || st.Mask&unix.STATX_BTIME == 0 || st.Btime.Sec <= 0 { // Disk image tools leave it zero.
		return 0
	}
	return time.Unix(st.Btime.Sec, int64(st.Btime.Nsec)).UnixNano()
}

// CloneFrom implements Cloner with the FICLONE ioctl.
func (h *realHandle) CloneFrom(from Handle) error {
	src, ok := from.(*realHandle)
	if !ok {
		return ErrNotSupported
	}
	return h.withFD("clone", func(to int) error {
		return src.withFD("clone", func(fd int) error {
			err := unix.IoctlFileClone(to, fd)
			switch err {
			case unix.EOPNOTSUPP, unix.ENOTTY, unix.EINVAL, unix.EXDEV, unix.ENOSYS:
				return withSentinel(ErrNotSupported, err)
			}
			return err
		})
	})
}
