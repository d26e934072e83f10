package memfs

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// run is one operation: checks, hook and injected errors first, f under the lock.
func (m *FS) run(c Call, f func() error) error {
	rootOK := c.Op == OpLstat || c.Op == OpReadDir || c.Op == OpSyncDir || c.Op == OpSyncAll || c.Op == OpFreeBytes
	if c.Path != "" || !rootOK {
		if err := vfs.CheckOp(string(c.Op), c.Path); err != nil {
			return err
		}
	}
	if c.Op == OpRename {
		if err := vfs.CheckOp(string(c.Op), c.To); err != nil {
			return err
		}
	}
	return m.guarded(c, f)
}

// guarded is run without the check of the path, for handles too.
func (m *FS) guarded(c Call, f func() error) error {
	err := m.before(c)
	if err == nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		if err = m.stopped; err == nil {
			err = f()
		}
		if err == nil && m.observe != nil && c.Op.Changes() {
			m.observe(c)
		}
	}
	if err != nil {
		return &fs.PathError{Op: string(c.Op), Path: string(c.Path), Err: err}
	}
	return nil
}

// Lstat implements FS.
func (m *FS) Lstat(p id.Path) (s vfs.Stat, err error) {
	err = m.run(Call{Op: OpLstat, Path: p}, func() error {
		pl, err := m.there(p)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
			return nil
		}
		if err == nil {
			s = pl.node.stat()
		}
		return err
	})
	return s, err
}

// ReadDir implements FS.
func (m *FS) ReadDir(p id.Path) (names []string, err error) {
	err = m.run(Call{Op: OpReadDir, Path: p}, func() error {
		d, err := m.dir(p)
		if err != nil {
			return err
		}
		if err := m.may(d, 4); err != nil {
			return err
		}
		names = make([]string, 0, len(d.ents))
		for _, e := range d.ents {
			names = append(names, e.name)
		}
		slices.Sort(names)
		return nil
	})
	return names, err
}

// Open implements FS.
func (m *FS) Open(p id.Path) (vfs.Handle, error) { return m.open(p, false) }

// Reopen implements FS.
func (m *FS) Reopen(p id.Path) (vfs.Handle, error) { return m.open(p, true) }

func (m *FS) open(p id.Path, write bool) (h vfs.Handle, err error) {
	err = m.run(Call{Op: OpOpen, Path: p}, func() error {
		pl, err := m.there(p)
		if err != nil {
			return err
		}
		switch pl.node.kind {
		case vfs.File:
		case vfs.Symlink:
			return vfs.ErrEscape
		default:
			return fmt.Errorf("%w: is a %s", vfs.ErrNotSupported, pl.node.kind)
		}
		access := uint32(4)
		if write {
			access |= 2
		}
		if err := m.may(pl.node, access); err != nil {
			return err
		}
		h = m.newHandle(pl.node, p, write)
		return nil
	})
	return h, err
}

// Create implements FS.
func (m *FS) Create(p id.Path, mode uint32) (h vfs.Handle, err error) {
	err = m.run(Call{Op: OpCreate, Path: p}, func() error {
		n, err := m.make(p, vfs.File, mode&^m.opts.Umask)
		if err == nil {
			h = m.newHandle(n, p, true)
		}
		return err
	})
	return h, err
}

// Mkdir implements FS.
func (m *FS) Mkdir(p id.Path, mode uint32) error {
	return m.run(Call{Op: OpMkdir, Path: p}, func() error {
		_, err := m.make(p, vfs.Dir, mode&^m.opts.Umask)
		return err
	})
}

// Symlink implements FS.
func (m *FS) Symlink(target string, p id.Path) error {
	return m.run(Call{Op: OpSymlink, Path: p}, func() error {
		if target == "" {
			return fs.ErrNotExist
		}
		n, err := m.make(p, vfs.Symlink, 0o777)
		if err == nil {
			n.target = target
		}
		return err
	})
}

// make links a new inode at p, where nothing may be.
func (m *FS) make(p id.Path, k vfs.Kind, mode uint32) (*inode, error) {
	pl, err := m.at(p)
	if err != nil {
		return nil, err
	}
	if pl.node != nil {
		return nil, fs.ErrExist
	}
	if err := m.may(pl.dir, 3); err != nil {
		return nil, err
	}
	n := m.newInode(k, mode)
	m.link(pl, n)
	m.journal(&metaOp{slots: []slot{pl.slot(n)}, nodes: []*inode{n}})
	return n, nil
}

// link puts n at pl in the directory as the process sees it.
func (m *FS) link(pl place, n *inode) {
	n.linked, n.parent = true, pl.dir
	pl.dir.ents[pl.key] = dirent{pl.name, n}
	m.touch(pl.dir)
}

// Readlink implements FS.
func (m *FS) Readlink(p id.Path) (target string, err error) {
	err = m.run(Call{Op: OpReadlink, Path: p}, func() error {
		pl, err := m.there(p)
		if err != nil {
			return err
		}
		if pl.node.kind != vfs.Symlink {
			return fs.ErrInvalid
		}
		target = pl.node.target
		return nil
	})
	return target, err
}

// Unlink implements FS.
func (m *FS) Unlink(p id.Path) error {
	return m.run(Call{Op: OpUnlink, Path: p}, func() error {
		return m.remove(p, func(n *inode) error {
			if n.kind == vfs.Dir {
				return syscall.EISDIR
			}
			return nil
		})
	})
}

// Rmdir implements FS.
func (m *FS) Rmdir(p id.Path) error {
	return m.run(Call{Op: OpRmdir, Path: p}, func() error {
		return m.remove(p, func(n *inode) error {
			switch {
			case n.kind != vfs.Dir:
				return syscall.ENOTDIR
			case len(n.ents) > 0:
				return errNotEmpty
			}
			return nil
		})
	})
}

func (m *FS) remove(p id.Path, allowed func(*inode) error) error {
	pl, err := m.there(p)
	if err != nil {
		return err
	}
	if err := allowed(pl.node); err != nil {
		return err
	}
	if err := m.may(pl.dir, 3); err != nil {
		return err
	}
	delete(pl.dir.ents, pl.key)
	m.touch(pl.dir)
	pl.node.linked = false
	pl.node.attr.ctime = m.now()
	op := &metaOp{slots: []slot{pl.slot(nil)}, nodes: []*inode{pl.node}}
	if pl.node.kind == vfs.Dir {
		op.emptied = []*inode{pl.node}
	}
	m.journal(op)
	m.freed(pl.node)
	return nil
}

// Chmod implements FS.
func (m *FS) Chmod(p id.Path, mode uint32) error {
	return m.run(Call{Op: OpChmod, Path: p}, func() error {
		return m.onInode(p, func(n *inode) { n.attr.mode = mode & 0o7777 })
	})
}

// ChmodSame implements FS.
func (m *FS) ChmodSame(p id.Path, was vfs.Stat, mode uint32) error {
	return m.run(Call{Op: OpChmod, Path: p}, func() error {
		if pl, err := m.there(p); err == nil && !pl.node.stat().Same(was) {
			return vfs.ErrOther
		}
		return m.onInode(p, func(n *inode) { n.attr.mode = mode & 0o7777 })
	})
}

// SetMTime implements FS.
func (m *FS) SetMTime(p id.Path, ns int64) error {
	return m.run(Call{Op: OpSetMTime, Path: p}, func() error {
		return m.onInode(p, func(n *inode) { n.attr.mtime = m.keptTime(ns) })
	})
}

// keptTime is what is left of a time that is set: not every filesystem knows all of them.
func (d *disk) keptTime(ns int64) int64 {
	if d.opts.KeptTime == nil {
		return ns
	}
	return d.opts.KeptTime(ns)
}

func (m *FS) onInode(p id.Path, f func(*inode)) error {
	pl, err := m.there(p)
	if err != nil {
		return err
	}
	if pl.node.kind != vfs.File && pl.node.kind != vfs.Dir {
		return fmt.Errorf("%w: is a %s", vfs.ErrNotSupported, pl.node.kind)
	}
	f(pl.node)
	pl.node.attr.ctime = m.now()
	pl.node.dirty = true
	return nil
}

// SyncDir implements FS.
func (m *FS) SyncDir(p id.Path) error {
	return m.run(Call{Op: OpSyncDir, Path: p}, func() error {
		d, err := m.dir(p)
		if err == nil {
			m.syncDir(d)
		}
		return err
	})
}

// SyncAll implements FS.
func (m *FS) SyncAll() error {
	return m.run(Call{Op: OpSyncAll}, func() error {
		if m.opts.NoSyncAll {
			return vfs.ErrNotSupported
		}
		m.syncAll()
		return nil
	})
}

// Space implements FS. A filesystem without capacity has 1 TiB.
func (m *FS) Space() (free, total uint64, err error) {
	err = m.run(Call{Op: OpFreeBytes}, func() error {
		if total = m.opts.Capacity; total == 0 {
			free, total = 1<<40, 1<<40
		} else if used := m.root.used(); used < total {
			free = total - used
		}
		return nil
	})
	return free, total, err
}

// Close implements FS by doing nothing: a Mem lasts as long as it is referenced,
// and stands for the disk, not for one opening of it. See Stop.
func (m *FS) Close() error { return nil }

// Rename implements FS. It is atomic in a crash: all of it is durable or nothing.
func (m *FS) Rename(from, to id.Path, mode vfs.RenameMode) error {
	return m.run(Call{Op: OpRename, Path: from, To: to}, func() error { return m.rename(from, to, mode) })
}

func (m *FS) rename(from, to id.Path, mode vfs.RenameMode) error {
	if mode == vfs.Exchange && m.opts.NoExchange {
		return vfs.ErrNotSupported
	}
	src, err := m.at(from)
	if err != nil {
		return err
	}
	dst, err := m.at(to)
	if err != nil {
		return err
	}
	if src.node == nil || mode == vfs.Exchange && dst.node == nil {
		return fs.ErrNotExist
	}
	if mode == vfs.NoReplace && dst.node != nil {
		return fs.ErrExist
	}
	if err := errors.Join(m.may(src.dir, 3), m.may(dst.dir, 3)); err != nil {
		return err
	}
	if dst.dir.within(src.node) || mode == vfs.Exchange && src.dir.within(dst.node) {
		return syscall.EINVAL // a directory into itself
	}
	if src.node == dst.node && src.name == dst.name {
		return nil
	}
	if src.dir.within(dst.node) {
		return errNotEmpty // of the source, whatever kind that is
	}
	if mode == vfs.Exchange {
		m.exchange(src, dst)
		return nil
	}
	return m.move(src, dst)
}

func (m *FS) exchange(src, dst place) {
	m.link(place{dir: dst.dir, name: dst.name, key: dst.key}, src.node)
	m.link(place{dir: src.dir, name: src.name, key: src.key}, dst.node)
	now := m.now()
	src.node.attr.ctime, dst.node.attr.ctime = now, now
	m.journal(&metaOp{
		slots: []slot{dst.slot(src.node), src.slot(dst.node)},
		nodes: []*inode{src.node, dst.node}, move: true,
	})
}

func (m *FS) move(src, dst place) error {
	op := &metaOp{nodes: []*inode{src.node}, move: true}
	if old := dst.node; old != nil && old != src.node {
		switch {
		case old.kind == vfs.Dir && src.node.kind != vfs.Dir:
			return syscall.EISDIR
		case old.kind != vfs.Dir && src.node.kind == vfs.Dir:
			return syscall.ENOTDIR
		case len(old.ents) > 0:
			return errNotEmpty
		case old.kind == vfs.Dir:
			op.emptied = []*inode{old}
		}
		op.nodes = append(op.nodes, old)
		old.linked = false
		old.attr.ctime = m.now()
		defer m.freed(old)
	}
	delete(src.dir.ents, src.key)
	m.touch(src.dir)
	m.link(place{dir: dst.dir, name: dst.name, key: dst.key}, src.node)
	src.node.attr.ctime = m.now()
	if src.dir != dst.dir || src.key != dst.key {
		op.slots = append(op.slots, src.slot(nil))
	}
	op.slots = append(op.slots, dst.slot(src.node))
	m.journal(op)
	return nil
}

// within reports whether directory n is top or below it.
func (n *inode) within(top *inode) bool {
	for top != nil && top.kind == vfs.Dir {
		if n == top {
			return true
		}
		if n.parent == n || n.parent == nil {
			return false
		}
		n = n.parent
	}
	return false
}
