package memfs

import (
	"io/fs"
	"syscall"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// memLease is a read lease on an inode. Guarded by m.mu.
type memLease struct {
	h      *memHandle
	broken bool
	done   bool
}

// Lease implements vfs.Handle.
func (h *memHandle) Lease() (l vfs.Lease, err error) {
	err = h.exec(OpLease, func() error {
		if h.m.opts.NoLeases {
			return vfs.ErrNotSupported
		}
		if h.node.writers > 0 || len(h.node.waiting) > 0 {
			return vfs.ErrBusy
		}
		if h.lease != nil {
			h.lease.drop()
		}
		ml := &memLease{h: h}
		if h.node.leases == nil {
			h.node.leases = map[*memLease]struct{}{}
		}
		h.node.leases[ml] = struct{}{}
		h.lease = ml
		l = ml
		return nil
	})
	return l, err
}

// Held implements vfs.Lease.
func (l *memLease) Held() bool {
	l.h.m.mu.Lock()
	defer l.h.m.mu.Unlock()
	return !l.broken && !l.done
}

// Release implements vfs.Lease.
func (l *memLease) Release() {
	l.h.m.mu.Lock()
	defer l.h.m.mu.Unlock()
	l.drop()
}

// drop releases the lease. If it was the last one, blocked writers proceed.
func (l *memLease) drop() {
	if l.done {
		return
	}
	l.done = true
	l.h.lease = nil
	n := l.h.node
	delete(n.leases, l)
	if len(n.leases) > 0 {
		return
	}
	waiting := n.waiting
	n.waiting = nil
	for _, w := range waiting {
		w.grant()
	}
}

// Writer simulates another program that has a file open for writing. It bypasses hooks and
// injected errors, so a hook may use it.
//
// Its methods never block. While a lease delays the open, operations are queued. They apply to
// the original inode after the release, even if it has been renamed.
type Writer struct {
	m       *FS
	node    *inode
	path    id.Path // as of the open
	granted bool
	closed  bool
	todo    []func()
}

// OpenWriter opens p for writing without truncating it, and starts breaking any leases on it.
func (m *FS) OpenWriter(p id.Path) (*Writer, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	loc, err := m.lookupExisting(p)
	if err == nil && loc.node.kind == vfs.Dir {
		err = syscall.EISDIR
	}
	if err == nil && loc.node.kind != vfs.File {
		err = vfs.ErrEscape
	}
	if err != nil {
		return nil, &fs.PathError{Op: "open for writing", Path: string(p), Err: err}
	}
	w := &Writer{m: m, node: loc.node, path: p}
	loc.node.handles++
	if len(loc.node.leases) == 0 {
		w.grant()
		return w, nil
	}
	for l := range loc.node.leases {
		l.broken = true
	}
	loc.node.waiting = append(loc.node.waiting, w)
	return w, nil
}

// Granted reports whether the open has completed.
func (w *Writer) Granted() bool {
	w.m.mu.Lock()
	defer w.m.mu.Unlock()
	return w.granted
}

func (w *Writer) grant() {
	w.granted = true
	w.node.writers++
	for _, f := range w.todo {
		f()
	}
	w.todo = nil
}

func (w *Writer) do(f func()) {
	w.m.mu.Lock()
	defer w.m.mu.Unlock()
	if w.granted {
		f()
	} else {
		w.todo = append(w.todo, f)
	}
}

// WriteAt writes b at off, ignoring the capacity limit.
func (w *Writer) WriteAt(b []byte, off int64) {
	b = append([]byte(nil), b...)
	w.do(func() {
		if grow := off + int64(len(b)) - int64(len(w.node.data)); grow > 0 {
			w.node.data = append(w.node.data, make([]byte, grow)...)
		}
		copy(w.node.data[off:], b)
		w.m.touch(w.node)
		w.notify(OpWrite)
	})
}

// notify reports op to the function set by Observe.
func (w *Writer) notify(op Op) {
	if w.m.observe != nil {
		w.m.observe(Call{Op: op, Path: w.path})
	}
}

// Truncate changes the size of the file.
func (w *Writer) Truncate(size int64) {
	w.do(func() {
		_ = w.m.truncate(w.node, size)
		w.notify(OpTruncate)
	})
}

// SetMTime sets the modification time in Unix nanoseconds.
func (w *Writer) SetMTime(ns int64) {
	w.do(func() {
		w.node.attr.mtime = ns
		w.node.attr.ctime = w.m.now()
		w.notify(OpSetMTime)
	})
}

// Close closes the file; a second Close does nothing.
func (w *Writer) Close() {
	w.do(func() {
		if !w.closed {
			w.closed = true
			w.node.writers--
			w.node.handles--
			w.m.maybeFree(w.node)
		}
	})
}
