package vfs

import (
	"errors"
	"io/fs"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/id"
)

func (r *realFS) held() Held { return &realHeld{r: r} }

// realHeld is the Held of realFS.
type realHeld struct {
	r    *realFS
	dirs []heldDir // the one that was asked for last is the last
}

// heldDir is an open directory, and which one it is.
type heldDir struct {
	path     id.Path
	fd       int
	ino, dev uint64
}

// maxHeld directories are open: where stages are, what is displaced, the user's.
const maxHeld = 3

func (h *realHeld) Close() error {
	for _, d := range h.dirs {
		unix.Close(d.fd)
	}
	h.dirs = h.dirs[:0]
	return nil
}

// in returns p's directory; between begin and end. old: it was open before.
func (h *realHeld) in(p id.Path) (d heldDir, old bool, err error) {
	path := p.Dir()
	if path == "" {
		return heldDir{fd: h.r.fd}, false, nil
	}
	for i, d := range h.dirs {
		if d.path == path {
			copy(h.dirs[i:], h.dirs[i+1:])
			h.dirs[len(h.dirs)-1] = d
			return d, true, nil
		}
	}
	fd, err := h.r.resolve(path, unix.O_PATH|unix.O_DIRECTORY)
	if err != nil {
		return d, false, err
	}
	s, err := fstat(fd)
	if err != nil {
		unix.Close(fd)
		return d, false, err
	}
	if len(h.dirs) == maxHeld {
		unix.Close(h.dirs[0].fd)
		h.dirs = h.dirs[:copy(h.dirs, h.dirs[1:])]
	}
	d = heldDir{path: path, fd: fd, ino: s.Ino, dev: s.Dev}
	h.dirs = append(h.dirs, d)
	return d, false, nil
}

// on runs f on p's directory, and on the one that is at its path now where one that was
// open has no such name.
func (h *realHeld) on(p id.Path, f func(dir int, name string) error) error {
	d, old, err := h.in(p)
	if err == nil {
		err = retry(func() error { return f(d.fd, p.Base()) })
	}
	if err == unix.ENOENT && old {
		_ = h.Close()
		if d, _, err = h.in(p); err == nil {
			err = retry(func() error { return f(d.fd, p.Base()) })
		}
	}
	return err
}

func (h *realHeld) Lstat(p id.Path) (s Stat, err error) {
	if err := h.r.begin("lstat", p, false); err != nil {
		return Stat{}, err
	}
	defer h.r.end()
	err = h.on(p, func(dir int, name string) error {
		s, err = statAt(dir, name, h.r.dev)
		return err
	})
	return lstatResult(p, s, err)
}

func (h *realHeld) Open(p id.Path) (Handle, error) {
	if err := h.r.begin("open", p, false); err != nil {
		return nil, err
	}
	defer h.r.end()
	fd := -1
	err := h.on(p, func(dir int, name string) (err error) {
		if fd, err = openat2(dir, name, fileFlags|unix.O_NOATIME); err == unix.EPERM {
			fd, err = openat2(dir, name, fileFlags)
		}
		return err
	})
	return opened(p, fd, err)
}

func (h *realHeld) Unlink(p id.Path) error {
	if err := h.r.begin("unlink", p, false); err != nil {
		return err
	}
	defer h.r.end()
	return pathError("unlink", p, h.on(p, func(dir int, name string) error {
		return mountBusy(unix.Unlinkat(dir, name, 0))
	}))
}

// Rename keeps no directory open whose path it may have changed, and none after an error.
func (h *realHeld) Rename(from, to id.Path, m RenameMode) error {
	if err := CheckOp("rename", to); err != nil {
		return err
	}
	if err := h.r.begin("rename", from, false); err != nil {
		return err
	}
	defer h.r.end()
	old, err := h.rename(from, to, m)
	if old && errors.Is(err, fs.ErrNotExist) && !errors.Is(err, ErrEscape) { // a directory is another one by now
		_ = h.Close()
		_, err = h.rename(from, to, m)
	}
	if err != nil {
		_ = h.Close()
		return err
	}
	for _, d := range h.dirs {
		if d.path.Within(from) || d.path.Within(to) {
			_ = h.Close()
			break
		}
	}
	return nil
}

func (h *realHeld) rename(from, to id.Path, m RenameMode) (old bool, err error) {
	src, old, err := h.in(from)
	if err != nil {
		return old, pathError("rename", from, err)
	}
	dst, was, err := h.in(to)
	if err != nil {
		return old || was, pathError("rename", to, err)
	}
	return old || was, h.r.renameIn(from, src, to, dst, m)
}
