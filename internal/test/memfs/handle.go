package memfs

import (
	"errors"
	"io"
	"io/fs"
	"syscall"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// memHandle is an open file. Its fields are guarded by m.mu.
type memHandle struct {
	m        *FS
	node     *inode
	path     id.Path // as of the open
	writable bool
	pos      int64
	closed   bool
	lease    *memLease
}

var _ vfs.Handle = (*memHandle)(nil)

func (m *FS) newHandle(n *inode, p id.Path, writes bool) *memHandle {
	n.handles++
	if writes {
		n.writers++
	}
	return &memHandle{m: m, node: n, path: p, writable: writes}
}

func (h *memHandle) exec(op Op, f func() error) error {
	var eof bool
	err := h.m.exec(Call{Op: op, Path: h.path}, func() error {
		if h.closed {
			return fs.ErrClosed
		}
		err := f()
		if err == io.EOF {
			eof, err = true, nil
		}
		return err
	})
	if err == nil && eof {
		return io.EOF
	}
	return err
}

func (h *memHandle) Read(b []byte) (n int, err error) {
	err = h.exec(OpRead, func() error {
		n, err = h.node.readAt(b, h.pos)
		h.pos += int64(n)
		if n > 0 {
			return nil
		}
		return err
	})
	return n, err
}

func (h *memHandle) ReadAt(b []byte, off int64) (n int, err error) {
	err = h.exec(OpRead, func() error {
		n, err = h.node.readAt(b, off)
		return err
	})
	return n, err
}

func (n *inode) readAt(b []byte, off int64) (int, error) {
	if off < 0 {
		return 0, fs.ErrInvalid
	}
	if off >= int64(len(n.data)) {
		if len(b) == 0 {
			return 0, nil
		}
		return 0, io.EOF
	}
	k := copy(b, n.data[off:])
	if k < len(b) {
		return k, io.EOF
	}
	return k, nil
}

func (h *memHandle) Write(b []byte) (n int, err error) {
	err = h.exec(OpWrite, func() error {
		if err := h.writeAt(b, h.pos); err != nil {
			return err
		}
		h.pos += int64(len(b))
		n = len(b)
		return nil
	})
	return n, err
}

func (h *memHandle) WriteAt(b []byte, off int64) (n int, err error) {
	err = h.exec(OpWrite, func() error {
		if err := h.writeAt(b, off); err != nil {
			return err
		}
		n = len(b)
		return nil
	})
	return n, err
}

func (h *memHandle) writeAt(b []byte, off int64) error {
	if !h.writable {
		return syscall.EBADF
	}
	return h.m.writeAt(h.node, b, off)
}

func (m *FS) writeAt(n *inode, b []byte, off int64) error {
	if off < 0 {
		return fs.ErrInvalid
	}
	end := off + int64(len(b))
	if grow := end - int64(len(n.data)); grow > 0 && len(b) > 0 {
		if err := m.checkSpace(grow); err != nil {
			return err
		}
		n.data = append(n.data, make([]byte, grow)...)
	}
	copy(n.data[min(off, int64(len(n.data))):], b)
	m.touch(n)
	return nil
}

func (h *memHandle) Truncate(size int64) error {
	return h.exec(OpTruncate, func() error {
		if !h.writable {
			return fs.ErrInvalid
		}
		return h.m.truncate(h.node, size)
	})
}

func (m *FS) truncate(n *inode, size int64) error {
	if size < 0 {
		return fs.ErrInvalid
	}
	grow := size - int64(len(n.data))
	if err := m.checkSpace(grow); err != nil {
		return err
	}
	if grow > 0 {
		n.data = append(n.data, make([]byte, grow)...)
	} else {
		n.data = n.data[:size:size]
	}
	m.touch(n)
	return nil
}

func (h *memHandle) Stat() (s vfs.Stat, err error) {
	err = h.exec(OpStat, func() error {
		s = h.node.stat()
		return nil
	})
	return s, err
}

func (h *memHandle) Chmod(mode uint32) error {
	return h.exec(OpChmod, func() error {
		h.node.attr.mode = mode & 0o7777
		h.node.attr.ctime = h.m.now()
		h.node.dirty = true
		return nil
	})
}

func (h *memHandle) SetMTime(t filetime.Time) error {
	return h.exec(OpSetMTime, func() error {
		h.node.attr.mtime = h.m.clampMTime(t.UnixNano())
		h.node.attr.ctime = h.m.now()
		h.node.dirty = true
		return nil
	})
}

// Sync makes the content and attributes durable, but not the directory entry. After an injected
// error, the file is clean but not durable.
func (h *memHandle) Sync() error {
	err := h.exec(OpSync, func() error {
		h.node.sync()
		return nil
	})
	if err != nil && !errors.Is(err, fs.ErrClosed) {
		h.m.mu.Lock()
		h.node.dirty = false
		h.m.mu.Unlock()
	}
	return err
}

func (n *inode) sync() {
	if n.dirty {
		n.durableData = append([]byte(nil), n.data...)
		n.dirty = false
		n.durableAttr = n.attr
	}
}

func (h *memHandle) Close() error {
	return h.exec(OpClose, func() error {
		h.closed = true
		h.node.handles--
		if h.writable {
			h.node.writers--
		}
		if h.lease != nil {
			h.lease.drop()
		}
		h.m.maybeFree(h.node)
		return nil
	})
}

// CloneFrom implements vfs.Cloner.
func (h *memHandle) CloneFrom(from vfs.Handle) error {
	src, ok := from.(*memHandle)
	if !ok {
		return vfs.ErrNotSupported
	}
	return h.exec(OpWrite, func() error {
		if err := h.m.truncate(h.node, 0); err != nil {
			return err
		}
		return h.writeAt(src.node.data, 0)
	})
}
