//go:build linux || darwin

package mount

import (
	"context"
	"path"
	"strconv"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// directory serves the kernel's requests about the names in a directory. volume.mu guards its fields.
type directory struct {
	inode

	// held has the nodes that differ from what the daemon has, by name. They hide its entries.
	held map[string]*node
	// changes counts the changes to the entries, to tell whether an answer may be out of date.
	changes uint32
	// walk is nil until a name has been looked up.
	walk *walk
}

var (
	_ fs.NodeOnForgetter    = (*directory)(nil)
	_ fs.NodeLookuper       = (*directory)(nil)
	_ fs.NodeOpendirHandler = (*directory)(nil)
	_ fs.NodeCreater        = (*directory)(nil)
	_ fs.NodeMkdirer        = (*directory)(nil)
	_ fs.NodeSymlinker      = (*directory)(nil)
	_ fs.NodeLinker         = (*directory)(nil)
	_ fs.NodeUnlinker       = (*directory)(nil)
	_ fs.NodeRmdirer        = (*directory)(nil)
	_ fs.NodeRenamer        = (*directory)(nil)
)

// startVolume makes d the root of a new volume.
func (d *directory) startVolume(c *client, tree api.DriveTree, modTime time.Time) {
	v := &volume{
		client: c, tree: tree, root: d, defaultTime: modTime,
		directories: make(map[string]*node),
		numbers:     recentMap[uint64]{limit: maxNumbers},
		seen:        seenVersions{files: recentMap[seenFile]{limit: maxSeen}},
		holding:     make(map[*directory]struct{}),
		drafts:      make(map[*node]struct{}),
		writing:     make(map[*node]struct{}),
	}
	entry := api.DriveEntry{Kind: api.DriveDirectory, Mode: 0o755, ModTime: modTime}
	d.node = &node{volume: v, inode: &d.Inode, dir: d, entry: entry}
}

// hold makes child hide what the daemon has at its name. volume.mu must be held.
func (d *directory) hold(child *node) {
	if d.held == nil {
		d.held = make(map[string]*node)
		d.node.volume.holding[d] = struct{}{}
	}
	d.held[child.name] = child
}

// stopHolding undoes hold, unless another node has taken the name. volume.mu must be held.
func (d *directory) stopHolding(child *node) {
	if d.held[child.name] == child {
		delete(d.held, child.name)
	}
	if len(d.held) == 0 {
		d.held = nil
		delete(d.node.volume.holding, d)
	}
}

// pathOf returns the path of an entry of d.
func (d *directory) pathOf(name string) string { return path.Join(d.node.snapshot().path, name) }

// newChild returns a node that is not yet in the tree. volume.mu must be held.
func (d *directory) newChild(name string, entry api.DriveEntry) *node {
	stable := fs.StableAttr{Mode: fileType(entry.Kind), Gen: generation.Add(1)}
	if entry.ID == "" {
		stable.Ino = inodeNumber(startTime, strconv.FormatUint(stable.Gen, 10))
	} else {
		stable.Ino = d.node.volume.numberOf(entry.ID)
	}
	child := &node{volume: d.node.volume, parent: d, name: name, entry: entry}
	if entry.Kind == api.DriveDirectory {
		child.dir = &directory{inode: inode{node: child}}
		child.inode = d.NewInode(context.Background(), child.dir, stable)
	} else {
		child.inode = d.NewInode(context.Background(), &file{inode{node: child}}, stable)
	}
	return child
}

// knownChild returns the node that d has for a name, or nil. volume.mu must be held.
func (d *directory) knownChild(name string) *node {
	if child := d.held[name]; child != nil {
		return child
	}
	known := d.GetChild(name)
	if known == nil {
		return nil
	}
	child := nodeOf(known.Operations())
	if child.parent != d || child.name != name || child.state.isNameless() {
		return nil
	}
	return child
}

// childFor returns the node for what the daemon has at a name in d. volume.mu must be held.
func (d *directory) childFor(name string, entry api.DriveEntry) *node {
	v := d.node.volume
	// A held node has work that the daemon lacks, so it wins.
	if child := d.held[name]; child != nil {
		return child
	}
	child := d.knownChild(name)
	// A directory that was moved elsewhere keeps its node, and with that its held entries.
	if sameDirectory := v.directories[entry.ID]; sameDirectory != nil {
		child = sameDirectory
	}
	// Other content gets a new node, so that open files stay on their version. So does a directory that the
	// mount still has above d, because moving it here would make a cycle.
	if child == nil || !child.canShow(entry) || d.isWithin(child) {
		child = d.newChild(name, entry)
	}
	hasMoved := child.parent != d || child.name != name
	if hasMoved && child.dir != nil {
		child.dir.changes++ // The watch has not found it under its new path.
	}
	child.parent = d
	child.name = name
	child.entry = entry
	if child.draft != nil {
		child.draft.shown = entry // A draft's attributes hide those of the entry.
	}
	if entry.Kind == api.DriveDirectory {
		v.directories[entry.ID] = child
	}
	return child
}

// isWithin reports whether d is other or lies below it. volume.mu must be held.
func (d *directory) isWithin(other *node) bool {
	for at := d; at != nil; at = at.node.parent {
		if at.node == other {
			return true
		}
	}
	return false
}

// lookupAttempts limits how often a lookup starts again because the directory has changed meanwhile.
const lookupAttempts = 3

// lookup returns the node for a name in d.
func (d *directory) lookup(ctx context.Context, name string) (*node, error) {
	v := d.node.volume
	if len(name) > maxName {
		return nil, syscall.ENAMETOOLONG
	}
	for attempt := 1; ; attempt++ {
		dir := d.node.snapshot()
		if child := d.heldChild(name); child != nil {
			return child, nil
		}
		if dir.state != saved {
			return nil, syscall.ENOENT
		}
		entry, err := d.findEntry(ctx, dir, name)
		if toErrno(err) == syscall.EINVAL {
			return nil, syscall.ENOENT
		}
		if err != nil {
			return nil, err
		}
		v.mu.Lock()
		if d.changes == dir.changes || attempt == lookupAttempts {
			child := d.childFor(name, entry)
			v.mu.Unlock()
			return child, nil
		}
		v.mu.Unlock()
	}
}

func (d *directory) heldChild(name string) *node {
	d.node.volume.mu.Lock()
	defer d.node.volume.mu.Unlock()
	return d.held[name]
}

// heldChildren returns nil if d is nil, as node.dir is for a file.
func (d *directory) heldChildren() []*node {
	if d == nil {
		return nil
	}
	d.node.volume.mu.Lock()
	defer d.node.volume.mu.Unlock()
	var children []*node
	for _, child := range d.held {
		children = append(children, child)
	}
	return children
}

// Lookup implements fs.NodeLookuper.
func (d *directory) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	child, err := d.lookup(ctx, name)
	if err != nil {
		return nil, toErrno(err)
	}
	return child.describe(out), 0
}

// OnForget implements fs.NodeOnForgetter. If a lookup revives d meanwhile, childFor registers it again.
func (d *directory) OnForget() {
	v := d.node.volume
	v.mu.Lock()
	defer v.mu.Unlock()
	d.changes++ // The watch no longer finds it.
	if v.directories[d.node.entry.ID] != d.node {
		return
	}
	for dir := range v.holding {
		if dir.isWithin(d.node) {
			return
		}
	}
	delete(v.directories, d.node.entry.ID)
}
