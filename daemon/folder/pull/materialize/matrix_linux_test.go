package materialize

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/internal/vfs/vfstest"
)

func init() {
	openModes = slices.Sorted(maps.Keys(vfstest.OpenModes))
	systems["linux"] = func(t testing.TB, s *store) (*fixture, disk) {
		d, root := realDisk(t)
		return initFixture(t, s, d, &fixture{dir: root, fs: d.in}), d
	}
	systems["linux without exchange and leases"] = func(t testing.TB, s *store) (*fixture, disk) {
		d, _ := realDisk(t)
		return initFixture(t, s, d, &fixture{fs: basicFS{d.in}}), d
	}
}

// basicFS is a filesystem without exchange and leases.
type basicFS struct{ vfs.FS }

func (b basicFS) Rename(from, to id.Path, m vfs.RenameMode) error {
	if m == vfs.Exchange {
		return vfs.ErrNotSupported
	}
	return b.FS.Rename(from, to, m)
}

func (b basicFS) Open(p id.Path) (vfs.Handle, error) {
	h, err := b.FS.Open(p)
	if err != nil {
		return nil, err
	}
	return noLeaseHandle{h}, nil
}

type noLeaseHandle struct{ vfs.Handle }

func (noLeaseHandle) Lease() (vfs.Lease, error) { return nil, vfs.ErrNotSupported }

// fastTempDir returns a tmpfs directory, where the matrix runs much faster, or "" if there is
// none.
func fastTempDir() string {
	if st, err := os.Stat("/dev/shm"); err == nil && st.IsDir() {
		return "/dev/shm"
	}
	return ""
}

// realDisk creates a folder on the real filesystem and returns the user's view and the root
// path.
func realDisk(t testing.TB) (disk, string) {
	base, err := os.MkdirTemp(fastTempDir(), "lockstep-races-")
	if err != nil {
		t.Fatal(err)
	}
	root, outside := filepath.Join(base, "root"), filepath.Join(base, "outside")
	if err := errors.Join(os.Mkdir(root, 0o755), os.Mkdir(outside, 0o755)); err != nil {
		t.Fatal(err)
	}
	in, err := vfs.OpenReal(root)
	if err != nil {
		t.Fatal(err)
	}
	out, err := vfs.OpenReal(outside)
	if err != nil {
		t.Fatal(err)
	}
	var writers, opening sync.WaitGroup
	for _, n := range []string{"p", "q"} {
		if err := os.WriteFile(filepath.Join(outside, n), []byte("outside"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return disk{
		cleanup: func() {
			if err := errors.Join(in.Close(), out.Close(), os.RemoveAll(base)); err != nil {
				t.Fatal(err)
			}
		},
		in: in, out: out, target: outside, wait: writers.Wait, ready: opening.Wait,
		open: func(p id.Path) (writer, error) { return openWriter(filepath.Join(root, string(p)), &writers, &opening) },
		openAs: func(how string, p id.Path) (func(string, int64), error) {
			return vfstest.OpenModes[how](filepath.Join(root, string(p)))
		},
		moveOutside: func(p id.Path, name string) error {
			return os.Rename(filepath.Join(root, string(p)), filepath.Join(outside, name))
		},
	}, root
}

// realWriter implements writer for a real file. If a lease blocks the open, a goroutine runs
// the queued operations once it is released.
type realWriter struct {
	f    *os.File
	page []byte                      // set by Map
	todo chan func(f *os.File) error // nil if the open did not block
}

func openWriter(path string, all, opening *sync.WaitGroup) (writer, error) {
	// Pin the inode now, because the path may name another file once the lease is released.
	fd, err := unix.Open(path, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	file := fmt.Sprintf("/proc/self/fd/%d", fd)
	now, err := unix.Open(file, unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0) // This starts breaking any lease.
	if err != unix.EAGAIN {
		unix.Close(fd)
		if err != nil {
			return nil, err
		}
		return &realWriter{f: os.NewFile(uintptr(now), path)}, nil
	}
	w := &realWriter{todo: make(chan func(*os.File) error, 16)}
	opening.Add(1)
	all.Go(func() {
		f, err := os.OpenFile(file, os.O_RDWR, 0)
		opening.Done()
		unix.Close(fd)
		for do := range w.todo {
			err = errors.Join(err, do(f))
		}
		if err = errors.Join(err, f.Close()); err != nil {
			panic(err)
		}
	})
	return w, nil
}

func (w *realWriter) do(f func(*os.File) error) {
	if w.todo != nil {
		w.todo <- f
	} else if err := f(w.f); err != nil {
		panic(err)
	}
}

func (w *realWriter) WriteAt(b []byte, off int64) {
	w.do(func(f *os.File) error {
		if w.page != nil {
			copy(w.page[off:], b)
			return unix.Munmap(w.page)
		}
		_, err := f.WriteAt(b, off)
		return err
	})
}

// Map makes the next write go through an already dirty mapped page, so that it changes no
// timestamp.
func (w *realWriter) Map() {
	w.do(func(f *os.File) (err error) {
		w.page, err = unix.Mmap(int(f.Fd()), 0, 64, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		if err == nil {
			copy(w.page[63:], padding)
		}
		return err
	})
}

func (w *realWriter) Truncate(size int64) { w.do(func(f *os.File) error { return f.Truncate(size) }) }

func (w *realWriter) SetMTime(ns int64) { w.do(func(f *os.File) error { return setMTimeOf(f, ns) }) }

func setMTimeOf(f *os.File, ns int64) error {
	return unix.UtimesNanoAt(unix.AT_FDCWD, fmt.Sprintf("/proc/self/fd/%d", f.Fd()), []unix.Timespec{{Nsec: unix.UTIME_OMIT}, unix.NsecToTimespec(ns)}, 0)
}

func (w *realWriter) Close() {
	if w.todo != nil {
		close(w.todo)
	} else if err := w.f.Close(); err != nil {
		panic(err)
	}
}
