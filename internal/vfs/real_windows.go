package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/windows"

	"github.com/lockstep-sync/lockstep/internal/fileops"
	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// OpenReal returns an FS rooted at dir. Symlinks in dir itself are followed. The FS keeps the
// directory open, which prevents ejecting its disk, so close it when idle.
func OpenReal(dir string) (FS, error) {
	root, err := fileops.Open(dir) // The user may rename or remove the directory meanwhile.
	if err != nil {
		return nil, err
	}
	info, err := root.Stat()
	if err == nil && !info.IsDir() {
		err = syscall.ENOTDIR
	}
	if err != nil {
		root.Close()
		return nil, rootError("open", id.Path(dir), err)
	}
	return &windowsFS{root: root}, nil
}

// windowsFS implements FS by opening one checked path component at a time. It does not use
// os.Root, which cannot stat a locked file, report file IDs or rename without replacing.
//
// It stores no modes and creates no symlinks. An operation on an entry that another program has
// locked fails with ErrBusy.
type windowsFS struct {
	root *os.File
}

// onHandle runs fn on the handle of f.
func onHandle(f *os.File, fn func(ntHandle) error) error {
	err := fs.ErrClosed
	_ = onFile(f, func(fd int) error { err = fn(ntHandle(fd)); return nil })
	return err
}

// walk calls f with the entry at p below the directory h. It stops at a placeholder unless own is true.
func (h ntHandle) walk(p id.Path, own bool, f func(ntHandle, Stat) error) error {
	name, rest, _ := strings.Cut(string(p), "/")
	if err := h.checkName(name); err != nil {
		return err
	}
	next, err := h.open(name, 0)
	if err != nil {
		return err
	}
	defer next.close()
	st, attributes, err := next.statWithAttributes()
	switch {
	case err != nil:
		return err
	case isPlaceholder(attributes) && !own:
		return ErrPlaceholder
	case rest == "":
		return f(next, st)
	case st.Kind != Dir:
		return notDirError(st)
	}
	return next.walk(id.Path(rest), own, f)
}

func notDirError(st Stat) error {
	if st.Kind == Other {
		return ErrEscape
	}
	return syscall.ENOTDIR
}

// onPath calls f with the entry at p, which may be the root.
func (w *windowsFS) onPath(op string, p id.Path, f func(ntHandle, Stat) error) error {
	if err := CheckOp(op, p); err != nil && p != "" {
		return err
	}
	return rootError(op, p, onHandle(w.root, func(root ntHandle) error {
		if p != "" {
			return root.walk(p, isOwn(p), f)
		}
		st, err := root.stat()
		if err != nil {
			return err
		}
		return f(root, st)
	}))
}

// onEntry is like onPath but rejects the root.
func (w *windowsFS) onEntry(op string, p id.Path, f func(ntHandle, Stat) error) error {
	if p == "" {
		return CheckOp(op, p)
	}
	return w.onPath(op, p, f)
}

// onDir is like onPath but requires a directory.
func (w *windowsFS) onDir(op string, p id.Path, f func(ntHandle) error) error {
	return w.onPath(op, p, func(h ntHandle, st Stat) error {
		if st.Kind != Dir {
			return notDirError(st)
		}
		return f(h)
	})
}

// addTo calls f with the directory in which it may create p.
func (w *windowsFS) addTo(op string, p id.Path, f func(dir ntHandle) error) error {
	if err := CheckOp(op, p); err != nil {
		return err
	}
	return rootError(op, p, w.onDir(op, p.Dir(), func(dir ntHandle) error {
		if err := dir.checkName(p.Base()); err != nil {
			return err
		}
		return f(dir)
	}))
}

func (w *windowsFS) Lstat(p id.Path) (s Stat, err error) {
	err = w.onPath("lstat", p, func(_ ntHandle, st Stat) error { s = st; return nil })
	if errors.As(err, new(nameError)) {
		// WSL and file servers can create such names, and the user must learn that they do not sync.
		if names, _ := w.ReadDir(p.Dir()); !slices.Contains(names, p.Base()) {
			return Stat{}, nil
		}
	}
	// Unlike fs.ErrNotExist, these exclude an unreachable network drive.
	if errors.Is(err, windows.ERROR_FILE_NOT_FOUND) || errors.Is(err, syscall.ENOTDIR) {
		return Stat{}, nil
	}
	return s, err
}

func (w *windowsFS) ReadDir(p id.Path) (names []string, err error) {
	err = w.onDir("readdir", p, func(dir ntHandle) error {
		h, err := dir.open("", windows.FILE_LIST_DIRECTORY)
		if err != nil {
			return err
		}
		f := os.NewFile(uintptr(h), string(p))
		defer f.Close()
		names, err = f.Readdirnames(-1)
		return err
	})
	slices.Sort(names)
	return names, err
}

const readWrite = windows.FILE_GENERIC_READ | windows.FILE_GENERIC_WRITE

func (w *windowsFS) Open(p id.Path) (Handle, error) { return w.open(p, windows.FILE_GENERIC_READ) }

func (w *windowsFS) Reopen(p id.Path) (Handle, error) { return w.open(p, readWrite) }

func (w *windowsFS) open(p id.Path, access uint32) (file Handle, err error) {
	err = w.onEntry("open", p, func(entry ntHandle, st Stat) error {
		if st.Kind != File {
			return withSentinel(ErrNotSupported, errors.New("is a "+st.Kind.String()))
		}
		if access != readWrite && !isOwn(p) {
			return w.onDir("open", p.Dir(), func(dir ntHandle) error {
				file, err = openYielding(dir, entry, p, st)
				return err
			})
		}
		h, err := entry.openContent(access)
		if err != nil {
			return err
		}
		now, err := h.stat()
		if err != nil {
			h.close()
			return err
		}
		if now.Ino != st.Ino || now.Dev != st.Dev {
			h.close()
			return ErrEscape
		}
		file = newHandle(h, p, access == readWrite)
		return nil
	})
	return file, err
}

func (w *windowsFS) Create(p id.Path, _ uint32) (file Handle, err error) {
	err = w.addTo("create", p, func(dir ntHandle) error {
		h, err := dir.createFile(p.Base(), readWrite, shareAll, windows.FILE_CREATE, noFollow)
		if err == nil {
			file = newHandle(h, p, true)
		}
		return err
	})
	return file, err
}

func (w *windowsFS) Mkdir(p id.Path, _ uint32) error {
	return w.addTo("mkdir", p, func(dir ntHandle) error {
		h, err := dir.createFile(p.Base(), 0, shareAll, windows.FILE_CREATE, noFollow|windows.FILE_DIRECTORY_FILE)
		if err == nil {
			h.close()
		}
		return err
	})
}

// Symlink always fails. A Windows symlink needs a privilege and must know the kind of its target,
// and one that names a server can make Explorer send the user's credentials there.
func (w *windowsFS) Symlink(_ string, p id.Path) error {
	return rootError("symlink", p, ErrNotSupported)
}

func (w *windowsFS) Readlink(p id.Path) (string, error) {
	return "", w.onEntry("readlink", p, func(ntHandle, Stat) error { return ErrNotSupported })
}

func (w *windowsFS) Unlink(p id.Path) error { return w.remove("unlink", p, false) }

func (w *windowsFS) Rmdir(p id.Path) error { return w.remove("rmdir", p, true) }

func (w *windowsFS) remove(op string, p id.Path, dir bool) error {
	return w.onEntry(op, p, func(h ntHandle, st Stat) error {
		switch {
		case dir && st.Kind != Dir:
			return syscall.ENOTDIR
		case !dir && st.Kind == Dir:
			return syscall.EISDIR
		}
		var err error
		lockPatience.retry(st, func() (held bool) {
			err = h.with(windows.DELETE, ntHandle.remove)
			return errors.Is(err, ErrBusy)
		})
		return err
	})
}

// lockPatience is shared, because each FS is open only briefly.
var lockPatience = new(patience)

func (w *windowsFS) Rename(from, to id.Path, m RenameMode) error {
	return w.addTo("rename", to, func(dir ntHandle) error {
		return w.onEntry("rename", from, func(h ntHandle, st Stat) error {
			switch {
			case m == Exchange:
				return ErrNotSupported
			case to.Below(from):
				return syscall.EINVAL
			case m == NoReplace && from == to:
				return syscall.EEXIST
			case m == Replace && st.Kind == Dir && !strings.EqualFold(string(from), string(to)):
				if err := w.Rmdir(to); err != nil && !errors.Is(err, fs.ErrNotExist) {
					return err
				}
			}
			rename := func(h ntHandle) error {
				err := h.setName(windows.FileRenameInformation, dir, to.Base(), m == Replace && st.Kind != Dir)
				if st.Kind == Dir && errors.Is(err, fs.ErrPermission) && dir.with(windows.FILE_APPEND_DATA, func(ntHandle) error { return nil }) == nil {
					return ErrBusy // Both ends allow it, so something in the directory is open.
				}
				return err
			}
			var err error
			lockPatience.retry(st, func() (held bool) {
				err = h.with(windows.DELETE, rename)
				targetMayBeOpen := m == Replace && errors.Is(err, fs.ErrPermission) // Windows says no more than that.
				return targetMayBeOpen || errors.Is(err, ErrBusy)
			})
			return err
		})
	})
}

func (w *windowsFS) Chmod(p id.Path, _ uint32) error {
	return w.onEntry("chmod", p, func(ntHandle, Stat) error { return nil })
}

func (w *windowsFS) ChmodSame(p id.Path, was Stat, _ uint32) error {
	return w.onEntry("chmod", p, func(_ ntHandle, st Stat) error {
		if !st.Same(was) {
			return ErrChanged
		}
		return nil
	})
}

func (w *windowsFS) SetMTime(p id.Path, t filetime.Time) error {
	return w.onEntry("setmtime", p, func(h ntHandle, _ Stat) error { return h.setMTime(t) })
}

func (w *windowsFS) SyncDir(p id.Path) error { return w.onDir("syncdir", p, ntHandle.flush) }

// SyncAll flushes only the root, because flushing a volume needs an administrator.
func (w *windowsFS) SyncAll() error { return w.SyncDir("") }

func (w *windowsFS) capabilities() Capabilities {
	drive, _ := windows.UTF16PtrFromString(filepath.VolumeName(w.root.Name()) + `\`)
	return Capabilities{NoSyncAll: true, NoXattrs: true, NoEvents: windows.GetDriveType(drive) == windows.DRIVE_REMOTE}
}

// probeLink fails on FAT and exFAT, where a file's ID is its position in the directory.
func (w *windowsFS) probeLink(from, to id.Path) error {
	return w.addTo("link", to, func(dir ntHandle) error {
		return w.onEntry("link", from, func(h ntHandle, _ Stat) error { return h.setName(windows.FileLinkInformation, dir, to.Base(), false) })
	})
}

func (w *windowsFS) Space() (free, total uint64, err error) {
	name, err := windows.UTF16PtrFromString(w.root.Name() + `\`)
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(name, &free, &total, nil)
	}
	return free, total, rootError("statfs", "", err)
}

func (w *windowsFS) Close() error {
	_ = w.root.Close() // It fails only if it is already closed.
	return nil
}
