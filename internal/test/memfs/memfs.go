package memfs

import (
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"syscall"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Options configures an FS. The zero value behaves like ext4 used by root: it is
// case-sensitive, supports exchange and leases, and ignores permissions.
type Options struct {
	// Now returns the time for timestamps in Unix nanoseconds. The default is a logical clock
	// that starts at 2026-01-01 and advances 1 µs per reading. Returning the same value
	// repeatedly simulates coarse timestamps.
	Now func() int64
	// FoldCase makes names case-insensitive.
	FoldCase bool
	// NoExchange, NoLeases and NoSyncAll make the respective operation fail with
	// vfs.ErrNotSupported.
	NoExchange, NoLeases, NoSyncAll bool
	// ReuseInodes gives a new entry the most recently freed inode number, as ext4 does.
	ReuseInodes bool
	// KeepOldNames lets a power loss keep both names of a file or symlink that was renamed between
	// directories, until the old directory is synced. They are then hard links. Btrfs does this.
	KeepOldNames bool
	// EnforceModes enables checks of the owner's permission bits.
	EnforceModes bool
	// Capacity limits the total size of all files in bytes. Zero means no limit.
	Capacity uint64
	// ClampMTime, if set, maps a requested mtime to the one that is stored.
	ClampMTime func(ns int64) int64
	// Umask is applied to the modes passed to Create and Mkdir.
	Umask uint32
}

// FS is an in-memory vfs.FS that tracks which changes are durable. It is safe for concurrent
// use.
type FS struct {
	*disk
	stopped error   // set by Stop. Guarded by disk.mu.
	faults  *faults // nil in the views returned by Plain and Root
	// privileged disables permission checks for this view.
	privileged bool
}

// disk is the state shared by all views of an FS.
type disk struct {
	opts Options

	mu      sync.Mutex // guards the fields below and all inodes
	root    *inode
	nextIno uint64
	free    []uint64  // inode numbers available for reuse
	clock   int64     // the logical clock
	pending []*metaOp // directory operations that are not yet durable, oldest first
	observe func(Call)
}

var _ vfs.FS = (*FS)(nil)

// Plain returns a view of the same filesystem that bypasses hooks, injected errors, counters
// and Stop. Tests use it to act as the user.
func (m *FS) Plain() *FS { return &FS{disk: m.disk} }

// Root is like Plain but also bypasses permission checks.
func (m *FS) Root() *FS { return &FS{disk: m.disk, privileged: true} }

// memDev is the device number of every FS.
const memDev = 0x4d

// memEpoch is 2026-01-01 in nanoseconds since 1970.
const memEpoch = 1767225600 * 1e9

// New returns an empty filesystem whose root directory is durable.
func New(opts Options) *FS {
	m := &FS{disk: &disk{opts: opts, nextIno: 2, clock: memEpoch}, faults: &faults{}}
	m.root = m.newInode(vfs.Dir, 0o755)
	m.root.links = 1
	m.root.parent = m.root
	return m
}

// attr holds the mutable attributes of an inode.
type attr struct {
	mode         uint32
	mtime, ctime int64
}

// dirent is a directory entry. Its name preserves the original case.
type dirent struct {
	name string
	node *inode
}

// inode is a file, directory, symlink or special file. Its durable fields hold the state that
// survives a power loss.
type inode struct {
	ino    uint64
	kind   vfs.Kind
	links  uint32 // the number of its names; 1 for the root
	parent *inode // of a linked directory
	mount  bool   // another filesystem is mounted here
	target string // of a symlink

	attr, durableAttr attr
	data, durableData []byte
	// dirty is set if data or attr changed since the last sync. As on Linux, a failed sync also
	// clears it, so a second sync succeeds without writing anything.
	dirty                   bool
	lostUpdate              bool              // the crash lost a directory operation on it, and so all later changes
	entries, durableEntries map[string]dirent // directory entries, keyed by FS.key

	handles int // open handles of any kind
	writers int // handles open for writing
	leases  map[*memLease]struct{}
	waiting []*Writer // writers blocked on a lease
}

func (m *FS) newInode(k vfs.Kind, mode uint32) *inode {
	n := &inode{kind: k}
	if len(m.free) > 0 {
		n.ino = m.free[len(m.free)-1]
		m.free = m.free[:len(m.free)-1]
	} else {
		n.ino = m.nextIno
		m.nextIno++
	}
	now := m.now()
	n.attr = attr{mode: mode & 0o7777, mtime: now, ctime: now}
	n.durableAttr = n.attr
	if k == vfs.Dir {
		n.entries = map[string]dirent{}
		n.durableEntries = map[string]dirent{}
	}
	return n
}

func (m *FS) now() int64 {
	if m.opts.Now != nil {
		return m.opts.Now()
	}
	m.clock += 1000
	return m.clock
}

// touch marks the content of n as changed.
func (m *FS) touch(n *inode) {
	now := m.now()
	n.attr.mtime = now
	n.attr.ctime = now
	if n.kind != vfs.Dir {
		n.dirty = true
	}
}

// maybeFree recycles the number of n if it is unlinked and has no open handles.
func (m *FS) maybeFree(n *inode) {
	if m.opts.ReuseInodes && n.links == 0 && n.handles == 0 {
		m.free = append(m.free, n.ino)
	}
}

func (n *inode) stat() vfs.Stat {
	s := vfs.Stat{Kind: n.kind, Mode: n.attr.mode, MTime: filetime.Unix(0, n.attr.mtime), CTime: n.attr.ctime, Ino: n.ino, Dev: memDev}
	switch n.kind {
	case vfs.File:
		s.Size = int64(len(n.data))
		s.Allocated = uint64(len(n.data))
	case vfs.Symlink:
		s.Size = int64(len(n.target))
	}
	s.Nlink = n.links
	return s
}

func (m *FS) key(name string) string {
	if m.opts.FoldCase {
		return strings.ToLower(name)
	}
	return name
}

var errNotEmpty = fmt.Errorf("directory not empty: %w", fs.ErrExist)

// checkAccess checks that the owner has the given permissions: 4 is read, 2 is write and 1 is
// search.
func (m *FS) checkAccess(n *inode, bits uint32) error {
	if m.opts.EnforceModes && !m.privileged && n.attr.mode>>6&bits != bits {
		return fs.ErrPermission
	}
	return nil
}

// dir resolves the directory p.
func (m *FS) dir(p id.Path) (*inode, error) {
	cur := m.root
	for rest := p; rest != ""; {
		name := rest.First()
		rest = rest[min(len(name)+1, len(rest)):]
		if err := m.checkAccess(cur, 1); err != nil {
			return nil, err
		}
		e, ok := cur.entries[m.key(name)]
		switch {
		case !ok:
			return nil, fs.ErrNotExist
		case e.node.mount:
			return nil, vfs.ErrMount
		case e.node.kind == vfs.Symlink:
			return nil, vfs.ErrEscape
		case e.node.kind != vfs.Dir:
			return nil, syscall.ENOTDIR
		}
		cur = e.node
	}
	return cur, nil
}

// location is a resolved name in a directory. Its node is nil if the name is unused.
type location struct {
	dir  *inode
	name string
	key  string
	node *inode
}

// lookup resolves p. Only the parent of p has to exist.
func (m *FS) lookup(p id.Path) (location, error) {
	if p == "" {
		return location{dir: m.root, node: m.root}, nil
	}
	d, err := m.dir(p.Dir())
	if err != nil {
		return location{}, err
	}
	if err := m.checkAccess(d, 1); err != nil {
		return location{}, err
	}
	loc := location{dir: d, name: p.Base(), key: m.key(p.Base())}
	loc.node = d.entries[loc.key].node
	if loc.node != nil && loc.node.mount {
		return location{}, vfs.ErrMount
	}
	return loc, nil
}

// lookupExisting is like lookup but fails if p does not exist.
func (m *FS) lookupExisting(p id.Path) (location, error) {
	loc, err := m.lookup(p)
	if err == nil && loc.node == nil {
		err = fs.ErrNotExist
	}
	return loc, err
}

// used returns the total size in bytes of the files at or below n.
func (n *inode) used() (sum uint64) {
	sum = uint64(len(n.data))
	for _, e := range n.entries {
		sum += e.node.used()
	}
	return sum
}

// checkSpace returns ENOSPC if growing by more bytes would exceed the capacity.
func (m *FS) checkSpace(more int64) error {
	if m.opts.Capacity > 0 && more > 0 && m.root.used()+uint64(more) > m.opts.Capacity {
		return syscall.ENOSPC
	}
	return nil
}
