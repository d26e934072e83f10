package memfs

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// run validates the paths of c and then executes the operation.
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
	return m.exec(c, f)
}

// exec applies hooks and injected errors and then calls f with m.mu held.
func (m *FS) exec(c Call, f func() error) error {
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

// Lstat implements vfs.FS.
func (m *FS) Lstat(p id.Path) (s vfs.Stat, err error) {
	err = m.run(Call{Op: OpLstat, Path: p}, func() error {
		loc, err := m.lookupExisting(p)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
			return nil
		}
		if err == nil {
			s = loc.node.stat()
		}
		return err
	})
	return s, err
}

// ReadDir implements vfs.FS.
func (m *FS) ReadDir(p id.Path) (names []string, err error) {
	err = m.run(Call{Op: OpReadDir, Path: p}, func() error {
		d, err := m.dir(p)
		if err != nil {
			return err
		}
		if err := m.checkAccess(d, 4); err != nil {
			return err
		}
		names = make([]string, 0, len(d.entries))
		for _, e := range d.entries {
			names = append(names, e.name)
		}
		slices.Sort(names)
		return nil
	})
	return names, err
}

// Open implements vfs.FS.
func (m *FS) Open(p id.Path) (vfs.Handle, error) { return m.open(p, false) }

// Reopen implements vfs.FS.
func (m *FS) Reopen(p id.Path) (vfs.Handle, error) { return m.open(p, true) }

func (m *FS) open(p id.Path, write bool) (h vfs.Handle, err error) {
	err = m.run(Call{Op: OpOpen, Path: p}, func() error {
		loc, err := m.lookupExisting(p)
		if err != nil {
			return err
		}
		switch loc.node.kind {
		case vfs.File:
		case vfs.Symlink:
			return vfs.ErrEscape
		default:
			return fmt.Errorf("%w: is a %s", vfs.ErrNotSupported, loc.node.kind)
		}
		access := uint32(4)
		if write {
			access |= 2
		}
		if err := m.checkAccess(loc.node, access); err != nil {
			return err
		}
		h = m.newHandle(loc.node, p, write)
		return nil
	})
	return h, err
}

// Create implements vfs.FS.
func (m *FS) Create(p id.Path, mode uint32) (h vfs.Handle, err error) {
	err = m.run(Call{Op: OpCreate, Path: p}, func() error {
		n, err := m.createInode(p, vfs.File, mode&^m.opts.Umask)
		if err == nil {
			h = m.newHandle(n, p, true)
		}
		return err
	})
	return h, err
}

// Mkdir implements vfs.FS.
func (m *FS) Mkdir(p id.Path, mode uint32) error {
	return m.run(Call{Op: OpMkdir, Path: p}, func() error {
		_, err := m.createInode(p, vfs.Dir, mode&^m.opts.Umask)
		return err
	})
}

// Symlink implements vfs.FS.
func (m *FS) Symlink(target string, p id.Path) error {
	return m.run(Call{Op: OpSymlink, Path: p}, func() error {
		if target == "" {
			return fs.ErrNotExist
		}
		n, err := m.createInode(p, vfs.Symlink, 0o777)
		if err == nil {
			n.target = target
		}
		return err
	})
}

// createInode links a new inode at p, which must not exist.
func (m *FS) createInode(p id.Path, k vfs.Kind, mode uint32) (*inode, error) {
	loc, err := m.lookup(p)
	if err != nil {
		return nil, err
	}
	if loc.node != nil {
		return nil, fs.ErrExist
	}
	if err := m.checkAccess(loc.dir, 3); err != nil {
		return nil, err
	}
	n := m.newInode(k, mode)
	n.links = 1
	m.link(loc, n)
	m.journal(&metaOp{slots: []slot{loc.slot(n)}, nodes: []*inode{n}})
	return n, nil
}

// link adds n to a directory without journaling the change or counting the name.
func (m *FS) link(loc location, n *inode) {
	n.parent = loc.dir
	loc.dir.entries[loc.key] = dirent{loc.name, n}
	m.touch(loc.dir)
}

// Readlink implements vfs.FS.
func (m *FS) Readlink(p id.Path) (target string, err error) {
	err = m.run(Call{Op: OpReadlink, Path: p}, func() error {
		loc, err := m.lookupExisting(p)
		if err != nil {
			return err
		}
		if loc.node.kind != vfs.Symlink {
			return fs.ErrInvalid
		}
		target = loc.node.target
		return nil
	})
	return target, err
}

// Unlink implements vfs.FS.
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

// Rmdir implements vfs.FS.
func (m *FS) Rmdir(p id.Path) error {
	return m.run(Call{Op: OpRmdir, Path: p}, func() error {
		return m.remove(p, func(n *inode) error {
			switch {
			case n.kind != vfs.Dir:
				return syscall.ENOTDIR
			case len(n.entries) > 0:
				return errNotEmpty
			}
			return nil
		})
	})
}

func (m *FS) remove(p id.Path, allowed func(*inode) error) error {
	loc, err := m.lookupExisting(p)
	if err != nil {
		return err
	}
	if err := allowed(loc.node); err != nil {
		return err
	}
	if err := m.checkAccess(loc.dir, 3); err != nil {
		return err
	}
	delete(loc.dir.entries, loc.key)
	m.touch(loc.dir)
	loc.node.links--
	loc.node.attr.ctime = m.now()
	op := &metaOp{slots: []slot{loc.slot(nil)}, nodes: []*inode{loc.node}}
	if loc.node.kind == vfs.Dir {
		op.emptied = []*inode{loc.node}
	}
	m.journal(op)
	m.maybeFree(loc.node)
	return nil
}

// Chmod implements vfs.FS.
func (m *FS) Chmod(p id.Path, mode uint32) error {
	return m.run(Call{Op: OpChmod, Path: p}, func() error {
		return m.onInode(p, func(n *inode) { n.chmod(mode) })
	})
}

func (n *inode) chmod(mode uint32) {
	if n.stat().Kind != vfs.Dir {
		mode = vfs.WithoutSetID(mode)
	}
	n.attr.mode = mode & 0o7777
}

// ChmodSame implements vfs.FS.
func (m *FS) ChmodSame(p id.Path, was vfs.Stat, mode uint32) error {
	return m.run(Call{Op: OpChmod, Path: p}, func() error {
		if loc, err := m.lookupExisting(p); err == nil && !loc.node.stat().Same(was) {
			return vfs.ErrChanged
		}
		return m.onInode(p, func(n *inode) { n.chmod(mode) })
	})
}

// SetMTime implements vfs.FS.
func (m *FS) SetMTime(p id.Path, t filetime.Time) error {
	return m.run(Call{Op: OpSetMTime, Path: p}, func() error {
		return m.onInode(p, func(n *inode) { n.attr.mtime = m.clampMTime(t.UnixNano()) })
	})
}

func (d *disk) clampMTime(ns int64) int64 {
	if d.opts.ClampMTime == nil {
		return ns
	}
	return d.opts.ClampMTime(ns)
}

func (m *FS) onInode(p id.Path, f func(*inode)) error {
	loc, err := m.lookupExisting(p)
	if err != nil {
		return err
	}
	if loc.node.kind != vfs.File && loc.node.kind != vfs.Dir {
		return fmt.Errorf("%w: is a %s", vfs.ErrNotSupported, loc.node.kind)
	}
	f(loc.node)
	loc.node.attr.ctime = m.now()
	loc.node.dirty = true
	return nil
}

// OpenInode implements vfs.FS. The disk has no owners or extended attributes.
func (m *FS) OpenInode(p id.Path) (vfs.Inode, error) {
	return nil, &fs.PathError{Op: "open", Path: string(p), Err: vfs.ErrNotSupported}
}

// SyncDir implements vfs.FS.
func (m *FS) SyncDir(p id.Path) error {
	return m.run(Call{Op: OpSyncDir, Path: p}, func() error {
		d, err := m.dir(p)
		if err == nil {
			m.syncDir(d)
		}
		return err
	})
}

// SyncAll implements vfs.FS.
func (m *FS) SyncAll() error {
	return m.run(Call{Op: OpSyncAll}, func() error {
		if m.opts.NoSyncAll {
			return vfs.ErrNotSupported
		}
		m.syncAll()
		return nil
	})
}

// Space implements vfs.FS. It reports 1 TiB if no capacity is set.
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

// Close does nothing, because an FS represents the disk and can be opened repeatedly. Use Stop
// to make operations fail.
func (m *FS) Close() error { return nil }

// Rename implements vfs.FS. It is atomic across crashes, unless Options.KeepOldNames is set.
func (m *FS) Rename(from, to id.Path, mode vfs.RenameMode) error {
	return m.run(Call{Op: OpRename, Path: from, To: to}, func() error { return m.rename(from, to, mode) })
}

func (m *FS) rename(from, to id.Path, mode vfs.RenameMode) error {
	if mode == vfs.Exchange && m.opts.NoExchange {
		return vfs.ErrNotSupported
	}
	src, err := m.lookup(from)
	if err != nil {
		return err
	}
	dst, err := m.lookup(to)
	if err != nil {
		return err
	}
	if src.node == nil {
		return fs.ErrNotExist
	}
	if mode == vfs.Exchange && dst.node == nil {
		return fs.ErrNotExist
	}
	if mode == vfs.NoReplace && dst.node != nil {
		return fs.ErrExist
	}
	if err := errors.Join(m.checkAccess(src.dir, 3), m.checkAccess(dst.dir, 3)); err != nil {
		return err
	}
	swapsWithAncestor := mode == vfs.Exchange && src.dir.within(dst.node)
	if dst.dir.within(src.node) || swapsWithAncestor {
		return syscall.EINVAL // A directory cannot move into itself.
	}
	changesOnlyCase := src.dir == dst.dir && src.key == dst.key && src.name != dst.name
	if src.node == dst.node && !changesOnlyCase {
		return nil
	}
	if src.dir.within(dst.node) {
		return errNotEmpty // The target contains the source.
	}
	if mode == vfs.Exchange {
		m.exchange(src, dst)
		return nil
	}
	return m.move(src, dst)
}

func (m *FS) exchange(src, dst location) {
	m.link(location{dir: dst.dir, name: dst.name, key: dst.key}, src.node)
	m.link(location{dir: src.dir, name: src.name, key: src.key}, dst.node)
	now := m.now()
	src.node.attr.ctime = now
	dst.node.attr.ctime = now
	m.journal(&metaOp{
		slots: []slot{dst.slot(src.node), src.slot(dst.node)},
		nodes: []*inode{src.node, dst.node}, move: true,
	})
}

func (m *FS) move(src, dst location) error {
	op := &metaOp{nodes: []*inode{src.node}, move: true}
	if old := dst.node; old != nil && old != src.node {
		switch {
		case old.kind == vfs.Dir && src.node.kind != vfs.Dir:
			return syscall.EISDIR
		case old.kind != vfs.Dir && src.node.kind == vfs.Dir:
			return syscall.ENOTDIR
		case len(old.entries) > 0:
			return errNotEmpty
		case old.kind == vfs.Dir:
			op.emptied = []*inode{old}
		}
		op.nodes = append(op.nodes, old)
		old.links--
		old.attr.ctime = m.now()
		defer m.maybeFree(old)
	}
	delete(src.dir.entries, src.key)
	m.touch(src.dir)
	m.link(location{dir: dst.dir, name: dst.name, key: dst.key}, src.node)
	src.node.attr.ctime = m.now()
	if m.opts.KeepOldNames && src.dir != dst.dir && src.node.kind != vfs.Dir {
		op.slots = []slot{dst.slot(src.node)}
		m.journal(op)
		m.journal(&metaOp{slots: []slot{src.slot(nil)}, after: []*inode{src.node}})
		return nil
	}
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
