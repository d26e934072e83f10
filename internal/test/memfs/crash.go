package memfs

import (
	"maps"
	"math/rand/v2"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Directory operations are journaled in disk.pending, and the durable entries of a directory
// change only when an operation is committed. Each operation is atomic, even a rename between
// directories. With Options.KeepOldNames, such a rename of a file is two operations.

// A slot is the new value of one directory entry. A nil node removes the entry.
type slot struct {
	dir  *inode
	key  string
	name string
	node *inode
}

func (p location) slot(n *inode) slot { return slot{p.dir, p.key, p.name, n} }

// metaOp is one journaled directory operation.
type metaOp struct {
	slots   []slot
	nodes   []*inode // inodes that were linked, unlinked or moved
	ctimes  []int64  // ctimes of nodes after the operation
	emptied []*inode // removed directories, whose own operations must commit first
	move    bool     // set for a rename, which depends on its directories being durable
	// after holds other inodes whose earlier operations must commit first. For a rename, those are both
	// directories and their ancestors: without their earlier moves, it could create an unreachable cycle.
	after []*inode
}

func (m *FS) journal(op *metaOp) {
	for _, n := range op.nodes {
		op.ctimes = append(op.ctimes, n.attr.ctime)
	}
	for _, s := range op.slots {
		for d := s.dir; op.move && d != m.root; d = d.parent {
			op.after = append(op.after, d)
		}
	}
	m.pending = append(m.pending, op)
}

// apply makes op durable.
func (op *metaOp) apply() {
	for _, s := range op.slots {
		if s.node == nil {
			delete(s.dir.durableEntries, s.key)
		} else {
			s.dir.durableEntries[s.key] = dirent{s.name, s.node}
		}
	}
	for i, n := range op.nodes {
		n.durableAttr.ctime = op.ctimes[i]
	}
}

// drop discards op in a crash, together with the unsynced changes to its inodes.
func (op *metaOp) drop() {
	for _, n := range op.nodes {
		n.lostUpdate = true
	}
}

type slotKey struct {
	dir *inode
	key string
}

// depSet is a set of slots, inodes and directories used to track dependencies between
// operations.
type depSet struct {
	slots map[slotKey]bool
	nodes map[*inode]bool
	dirs  map[*inode]bool
}

func newDepSet() depSet {
	return depSet{map[slotKey]bool{}, map[*inode]bool{}, map[*inode]bool{}}
}

// commit makes the pending operations selected by seed durable, along with the earlier
// operations that they depend on.
func (m *FS) commit(seed func(*metaOp) bool) {
	need := newDepSet()
	keep := make([]bool, len(m.pending))
	for i := len(m.pending) - 1; i >= 0; i-- {
		op := m.pending[i]
		pulled := need.modifiedBy(op)
		if !pulled && !seed(op) {
			continue
		}
		keep[i] = true
		for _, s := range op.slots {
			need.slots[slotKey{s.dir, s.key}] = true
			if pulled {
				need.nodes[s.dir] = true // The entry would be lost without its directory.
			}
		}
		for _, d := range op.after {
			need.nodes[d] = true
		}
		for _, n := range op.nodes {
			need.nodes[n] = true
		}
		for _, d := range op.emptied {
			need.dirs[d] = true
		}
	}
	rest := m.pending[:0]
	for i, op := range m.pending {
		if keep[i] {
			op.apply()
		} else {
			rest = append(rest, op)
		}
	}
	clear(m.pending[len(rest):])
	m.pending = rest
}

// modifiedBy reports whether op modified a member of t.
func (t depSet) modifiedBy(op *metaOp) bool {
	for _, s := range op.slots {
		if t.slots[slotKey{s.dir, s.key}] || t.dirs[s.dir] {
			return true
		}
	}
	for _, n := range op.nodes {
		if t.nodes[n] {
			return true
		}
	}
	return false
}

// commitSome commits a random set of pending operations that is closed under dependencies. Half
// of the time the set is a prefix, as with a sequential journal.
func (m *FS) commitSome(rng *rand.Rand) {
	if rng.IntN(2) == 0 {
		n := rng.IntN(len(m.pending) + 1)
		for _, op := range m.pending[:n] {
			op.apply()
		}
		for _, op := range m.pending[n:] {
			op.drop()
		}
		m.pending = nil
		return
	}
	lost := newDepSet() // everything modified by dropped operations
	p := []float64{0.1, 0.5, 0.9}[rng.IntN(3)]
	for _, op := range m.pending {
		if rng.Float64() < p && !lost.neededBy(op) {
			op.apply()
			continue
		}
		op.drop()
		for _, s := range op.slots {
			lost.slots[slotKey{s.dir, s.key}] = true
			lost.dirs[s.dir] = true
		}
		for _, n := range op.nodes {
			lost.nodes[n] = true
		}
	}
	m.pending = nil
}

// neededBy reports whether op depends on a member of t.
func (t depSet) neededBy(op *metaOp) bool {
	for _, s := range op.slots {
		if t.slots[slotKey{s.dir, s.key}] || t.nodes[s.dir] {
			return true
		}
	}
	for _, n := range op.nodes {
		if t.nodes[n] {
			return true
		}
	}
	for _, d := range op.after {
		if t.nodes[d] {
			return true
		}
	}
	for _, d := range op.emptied {
		if t.dirs[d] {
			return true
		}
	}
	return false
}

// CrashMode selects which changes survive a simulated crash.
type CrashMode uint8

const (
	// Kill simulates the death of the process. All changes survive, and unsynced changes remain
	// unsynced.
	Kill CrashMode = iota
	// PowerLoss preserves only the changes made durable by Sync, SyncDir or SyncAll.
	PowerLoss
	// PartialPowerLoss also preserves a random, consistent subset of the unsynced changes. File
	// content may be old, new, or a mix of old, new and zeroed 4 KiB pages.
	PartialPowerLoss
)

// Crash returns a copy of the filesystem as it would be after a crash. It does not affect m, so
// a hook can take a copy before every operation. The copy has no open handles, leases, hooks or
// injected errors. The seed is only used by PartialPowerLoss.
func (m *FS) Crash(mode CrashMode, seed uint64) *FS {
	m.mu.Lock()
	defer m.mu.Unlock()
	rng := rand.New(rand.NewPCG(seed, 0x6c6f636b73746570))
	c := &copier{seen: map[*inode]*inode{}}
	out := &FS{disk: &disk{opts: m.opts, nextIno: m.nextIno, clock: m.clock}, faults: &faults{}}
	out.root = c.node(m.root)
	for _, op := range m.pending {
		out.pending = append(out.pending, c.op(op))
	}
	if mode != Kill {
		for _, n := range c.seen {
			n.links = 0 // revertToDurable counts the names that survive.
		}
	}
	switch mode {
	case PowerLoss:
		out.pending = nil
		out.root.revertToDurable(out.root, nil)
	case PartialPowerLoss:
		out.commitSome(rng)
		out.root.revertToDurable(out.root, rng)
	}
	if mode == Kill {
		out.free = append(out.free, m.free...)
	}
	return out
}

// syncDir makes the entries of d durable, but not the entry for d in its parent.
func (m *FS) syncDir(d *inode) {
	m.commit(func(op *metaOp) bool {
		for _, s := range op.slots {
			if s.dir == d {
				return true
			}
		}
		return false
	})
	d.durableAttr = d.attr
	d.dirty = false
}

func (m *FS) syncAll() {
	for _, op := range m.pending {
		op.apply()
	}
	m.pending = nil
	m.root.syncTree()
}

func (n *inode) syncTree() {
	n.sync()
	n.durableAttr = n.attr
	for _, e := range n.entries {
		e.node.syncTree()
	}
}

// revertToDurable resets the tree at n to its durable state. If rng is not nil, some unsynced
// data survives.
func (n *inode) revertToDurable(parent *inode, rng *rand.Rand) {
	n.links++
	n.parent = parent
	if rng != nil && n.dirty {
		n.persistSome(rng)
	}
	n.attr = n.durableAttr
	n.data = n.durableData
	n.dirty = false
	n.lostUpdate = false
	n.durableData = append([]byte(nil), n.data...)
	if n.kind != vfs.Dir {
		return
	}
	n.entries = maps.Clone(n.durableEntries)
	for _, k := range sortedKeys(n.entries) {
		n.entries[k].node.revertToDurable(n, rng)
	}
}

// pageSize is the granularity at which a power loss mixes old and new content.
const pageSize = 4096

func (n *inode) persistSome(rng *rand.Rand) {
	// Journaling filesystems write timestamps long before data, so new data never survives with
	// old attributes.
	if n.lostUpdate || rng.IntN(2) == 0 {
		return
	}
	n.durableAttr = n.attr
	switch rng.IntN(4) {
	case 0: // Keep the old content.
	case 1:
		n.durableData = n.data
	default:
		mixed := make([]byte, len(n.data))
		copy(mixed, n.durableData)
		for off := 0; off < len(mixed); off += pageSize {
			if rng.IntN(2) == 0 {
				end := min(off+pageSize, len(mixed))
				copy(mixed[off:end], n.data[off:end])
			}
		}
		n.durableData = mixed
	}
}

// copier copies the graph of inodes.
type copier struct{ seen map[*inode]*inode }

func (c *copier) node(n *inode) *inode {
	if n == nil {
		return nil
	}
	if got := c.seen[n]; got != nil {
		return got
	}
	out := &inode{
		ino: n.ino, kind: n.kind, links: n.links, mount: n.mount, target: n.target,
		attr: n.attr, durableAttr: n.durableAttr, dirty: n.dirty,
		data: append([]byte(nil), n.data...), durableData: append([]byte(nil), n.durableData...),
	}
	c.seen[n] = out
	out.parent = c.node(n.parent)
	out.entries = c.ents(n.entries)
	out.durableEntries = c.ents(n.durableEntries)
	return out
}

func (c *copier) ents(m map[string]dirent) map[string]dirent {
	if m == nil {
		return nil
	}
	out := make(map[string]dirent, len(m))
	for k, e := range m {
		out[k] = dirent{e.name, c.node(e.node)}
	}
	return out
}

func (c *copier) op(op *metaOp) *metaOp {
	out := &metaOp{ctimes: op.ctimes, move: op.move}
	for _, s := range op.slots {
		out.slots = append(out.slots, slot{c.node(s.dir), s.key, s.name, c.node(s.node)})
	}
	for _, n := range op.nodes {
		out.nodes = append(out.nodes, c.node(n))
	}
	for _, n := range op.emptied {
		out.emptied = append(out.emptied, c.node(n))
	}
	for _, n := range op.after {
		out.after = append(out.after, c.node(n))
	}
	return out
}
