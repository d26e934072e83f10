package vfs

import (
	"errors"
	"io/fs"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/id"
)

func (r *realFS) dirCache() DirCache { return &realDirCache{r: r, fd: -1} }

// dirCacheTTL limits how long a directory is cached. Reading its files can take hours, and must
// stop soon if the user moves it out of the root.
const dirCacheTTL = 50 * time.Millisecond

// realDirCache implements DirCache for realFS.
type realDirCache struct {
	r        *realFS
	dir      id.Path
	fd       int // descriptor of dir, or -1
	openedAt time.Time
}

func (n *realDirCache) Close() error {
	if n.fd >= 0 {
		unix.Close(n.fd)
		n.fd = -1
	}
	return nil
}

// parent returns the descriptor of p's parent. It returns ok == false for top-level and very
// long paths, which are not cached. The caller must have locked the root.
func (n *realDirCache) parent(p id.Path) (fd int, ok bool, err error) {
	d := p.Dir()
	if d == "" || len(p) > maxSyscallPath {
		return -1, false, nil
	}
	if n.fd >= 0 && n.dir == d && time.Since(n.openedAt) < dirCacheTTL {
		return n.fd, true, nil
	}
	_ = n.Close()
	n.openedAt = time.Now()
	if fd, err = openat2(n.r.fd, string(d), unix.O_PATH|unix.O_DIRECTORY); err != nil {
		return -1, false, err
	}
	n.dir = d
	n.fd = fd
	return fd, true, nil
}

func (n *realDirCache) Lstat(p id.Path) (Stat, error) {
	if err := n.r.lockRoot("lstat", p, true); err != nil {
		return Stat{}, err
	}
	defer n.r.unlockRoot()
	fd, ok, err := n.parent(p)
	var s Stat
	switch {
	case err != nil:
	case ok:
		s, err = statAt(fd, p.Base(), n.r.dev)
	default:
		s, err = n.r.lstat(p)
	}
	return lstatResult(p, s, err)
}

func (n *realDirCache) Open(p id.Path) (Handle, error) {
	if err := n.r.lockRoot("open", p, false); err != nil {
		return nil, err
	}
	defer n.r.unlockRoot()
	fd, ok, err := n.parent(p)
	if err != nil {
		return nil, pathError("open", p, err)
	}
	if !ok {
		fd, err = n.r.openNoAtime(p, fileFlags)
		return openResult(p, fd, err)
	}
	dir, name := fd, p.Base()
	fd, err = openat2(dir, name, fileFlags|unix.O_NOATIME)
	if err == unix.EPERM {
		fd, err = openat2(dir, name, fileFlags)
	}
	return openResult(p, fd, err)
}

func (n *realDirCache) Create(p id.Path, mode uint32) (Handle, error) {
	if err := n.r.lockRoot("create", p, false); err != nil {
		return nil, err
	}
	defer n.r.unlockRoot()
	fd, ok, err := n.parent(p)
	if err != nil {
		return nil, pathError("create", p, err)
	}
	if !ok {
		dir, err := n.r.parent(p)
		if err != nil {
			return nil, pathError("create", p, err)
		}
		defer n.r.release(dir)
		return createIn(dir, p, mode)
	}
	return createIn(fd, p, mode)
}

func (r *realFS) dirPool() DirPool { return &realDirPool{r: r} }

// realDirPool implements DirPool for realFS.
type realDirPool struct {
	r    *realFS
	dirs []openDir // least recently used first
}

// openDir is a directory descriptor and the identity of its inode.
type openDir struct {
	path     id.Path
	fd       int
	ino, dev uint64
}

// maxPooledDirs is enough for the staging, displaced-file and target directories of an install.
const maxPooledDirs = 3

func (h *realDirPool) Close() error {
	for _, d := range h.dirs {
		unix.Close(d.fd)
	}
	h.dirs = h.dirs[:0]
	return nil
}

// parent returns the parent directory of p and reports whether it was already open. The caller
// must have locked the root.
func (h *realDirPool) parent(p id.Path) (d openDir, cached bool, err error) {
	path := p.Dir()
	if path == "" {
		return openDir{fd: h.r.fd}, false, nil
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
	if len(h.dirs) == maxPooledDirs {
		unix.Close(h.dirs[0].fd)
		h.dirs = h.dirs[:copy(h.dirs, h.dirs[1:])]
	}
	d = openDir{path: path, fd: fd, ino: s.Ino, dev: s.Dev}
	h.dirs = append(h.dirs, d)
	return d, false, nil
}

// inParent calls f with the parent directory and base name of p. If a cached directory has no
// such entry, it resolves the path again and retries.
func (h *realDirPool) inParent(p id.Path, f func(dir int, name string) error) error {
	d, cached, err := h.parent(p)
	if err == nil {
		err = retry(func() error { return f(d.fd, p.Base()) })
	}
	if err == unix.ENOENT && cached {
		_ = h.Close()
		if d, _, err = h.parent(p); err == nil {
			err = retry(func() error { return f(d.fd, p.Base()) })
		}
	}
	return err
}

func (h *realDirPool) Lstat(p id.Path) (s Stat, err error) {
	if err := h.r.lockRoot("lstat", p, false); err != nil {
		return Stat{}, err
	}
	defer h.r.unlockRoot()
	err = h.inParent(p, func(dir int, name string) error {
		s, err = statAt(dir, name, h.r.dev)
		return err
	})
	return lstatResult(p, s, err)
}

func (h *realDirPool) Open(p id.Path) (Handle, error) {
	if err := h.r.lockRoot("open", p, false); err != nil {
		return nil, err
	}
	defer h.r.unlockRoot()
	fd := -1
	err := h.inParent(p, func(dir int, name string) (err error) {
		if fd, err = openat2(dir, name, fileFlags|unix.O_NOATIME); err == unix.EPERM {
			fd, err = openat2(dir, name, fileFlags)
		}
		return err
	})
	return openResult(p, fd, err)
}

func (h *realDirPool) Unlink(p id.Path) error {
	if err := h.r.lockRoot("unlink", p, false); err != nil {
		return err
	}
	defer h.r.unlockRoot()
	return pathError("unlink", p, h.inParent(p, func(dir int, name string) error {
		return mountBusy(unix.Unlinkat(dir, name, 0))
	}))
}

// Rename empties the pool if it fails or may have changed the path of an open directory.
func (h *realDirPool) Rename(from, to id.Path, m RenameMode) error {
	if err := CheckOp("rename", to); err != nil {
		return err
	}
	if err := h.r.lockRoot("rename", from, false); err != nil {
		return err
	}
	defer h.r.unlockRoot()
	cached, err := h.rename(from, to, m)
	if cached && errors.Is(err, fs.ErrNotExist) && !errors.Is(err, ErrEscape) { // A cached directory may be stale.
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

func (h *realDirPool) rename(from, to id.Path, m RenameMode) (cached bool, err error) {
	src, cached, err := h.parent(from)
	if err != nil {
		return cached, pathError("rename", from, err)
	}
	dst, dstCached, err := h.parent(to)
	if err != nil {
		return cached || dstCached, pathError("rename", to, err)
	}
	return cached || dstCached, h.r.renameIn(from, src, to, dst, m)
}
