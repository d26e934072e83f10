//go:build linux || darwin

package mount

import (
	"context"
	"io"
	"path"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// maxNumbers is the number of new entries that at least keep the inode number that they were created with.
const maxNumbers = 100_000

// volume is one state of a folder, as a tree of nodes.
type volume struct {
	*client
	tree     api.DriveTree
	readOnly bool
	// salt keeps the inode numbers of the volumes in one mount apart.
	salt string
	root *node
	// defaultTime is shown for entries that have no time of their own.
	defaultTime time.Time
	// accepting is set once the daemon is known to accept changes.
	accepting atomic.Bool

	// mu guards the following fields and those of all nodes. It is never held while waiting for the daemon.
	mu sync.Mutex
	// directories has the node of every directory that the kernel knows or that leads to a held entry, by
	// ID. So a directory keeps its held entries if it is moved, or if the kernel forgets it.
	directories map[string]*node
	// numbers has the inode numbers that were given out before their entries had these IDs. They outlast
	// their nodes, because the kernel forgets a file whenever it changes.
	numbers recentMap[uint64]
	// held has the nodes that differ from what the daemon has, by directory and name. They hide its entries.
	held map[*node]map[string]*node
	// drafts has every node with a draft, even if it is no longer in the tree.
	drafts map[*node]struct{}
	seen   seenVersions
	// writing has the nodes that are open for writing, even if their name has gone to a newer version.
	writing map[*node]struct{}
}

// node is a directory, a symlink, or a file with one content. If the content is changed elsewhere, the
// name gets a new node, so an open file and its pages in the kernel stay on their version.
type node struct {
	fs.Inode
	volume *volume

	// parent is nil for the root.
	parent *node
	name   string
	// entry is the version that the node shows. Its ID is empty if the daemon does not have the node.
	entry api.DriveEntry
	// draft has the content of a file that is being written, or is ignored.
	draft *draft
	state nodeState
	// handles counts the open files, and writers those that can write.
	handles, writers int32
	// changes counts the changes to a directory's entries, to tell whether an answer may be out of date.
	changes uint32
	// saveTimer is set while a database waits to be saved with what was written to its WAL.
	saveTimer *time.Timer
	// walk is nil until a name has been looked up in a directory.
	walk *walk
	// unlocked is set while the node is locked, and is closed afterwards. See lock.
	unlocked chan struct{}
}

// nodeState says how a node relates to the daemon's entry.
type nodeState uint8

const (
	// saved means that the daemon has everything.
	saved nodeState = iota
	// edited means that the node is held until it is saved.
	edited
	// ignored means that the folder's rules refuse the path, so the node is held for as long as it is there.
	ignored
	// removed means that the node has no name. It serves the files that are still open, and is never saved.
	removed
	// abandoned means that saving has failed, and the draft was left to the user. The node cannot be used again.
	abandoned
)

func (s nodeState) isNameless() bool { return s == removed || s == abandoned }

var (
	_ io.Closer             = (*folderRoot)(nil)
	_ fs.NodeOnAdder        = (*folderRoot)(nil)
	_ fs.NodeOnForgetter    = (*node)(nil)
	_ fs.NodeLookuper       = (*node)(nil)
	_ fs.NodeGetattrer      = (*node)(nil)
	_ fs.NodeSetattrer      = (*node)(nil)
	_ fs.NodeReadlinker     = (*node)(nil)
	_ fs.NodeStatfser       = (*node)(nil)
	_ fs.NodeOpendirHandler = (*node)(nil)
	_ fs.NodeOpener         = (*node)(nil)
	_ fs.NodeCreater        = (*node)(nil)
	_ fs.NodeFsyncer        = (*node)(nil)
	_ fs.NodeMkdirer        = (*node)(nil)
	_ fs.NodeSymlinker      = (*node)(nil)
	_ fs.NodeLinker         = (*node)(nil)
	_ fs.NodeUnlinker       = (*node)(nil)
	_ fs.NodeRmdirer        = (*node)(nil)
	_ fs.NodeRenamer        = (*node)(nil)
)

// generation numbers nodes, so that go-fuse tells apart those that have the same inode number.
var generation atomic.Uint64

// folderRoot is the root of a folder's current state.
type folderRoot struct {
	node
	// lifetime ends the watch for changes.
	lifetime context.Context
}

// NewFolderRoot returns the root of a read-write file system with the current state of a folder. It
// follows changes until ctx is done. The root is an io.Closer, and must be closed after it has been
// unmounted, so that nothing unsaved is left unreported.
func NewFolderRoot(ctx context.Context, o Options) fs.InodeEmbedder {
	root := &folderRoot{lifetime: ctx}
	root.startVolume(newClient(o), api.DriveTree{Folder: o.Folder}, time.Now())
	return root
}

// OnAdd implements fs.NodeOnAdder.
func (r *folderRoot) OnAdd(context.Context) {
	r.volume.loadTrash()
	go r.volume.watch(r.lifetime)
}

// newReadOnlyTree returns a directory with a state of the folder that never changes, for fs.Inode.NewInode.
// salt must differ between the trees of a mount. modTime is that of the directory itself.
func newReadOnlyTree(c *client, tree api.DriveTree, salt string, modTime time.Time) *node {
	root := new(node)
	root.startVolume(c, tree, modTime)
	root.volume.readOnly = true
	root.volume.salt = salt
	return root
}

// startVolume makes n the root of a new volume.
func (n *node) startVolume(c *client, tree api.DriveTree, modTime time.Time) {
	n.entry = api.DriveEntry{Kind: api.DriveDirectory, Mode: 0o755, ModTime: modTime}
	n.volume = &volume{
		client: c, tree: tree, root: n, defaultTime: modTime,
		directories: make(map[string]*node),
		numbers:     recentMap[uint64]{limit: maxNumbers},
		seen:        seenVersions{files: recentMap[seenFile]{limit: maxSeen}},
		held:        make(map[*node]map[string]*node),
		drafts:      make(map[*node]struct{}),
		writing:     make(map[*node]struct{}),
	}
}

// lock gives the caller the sole right to change n, and to use its draft. Unlike volume.mu, it may be
// held while waiting for the daemon. It fails if the request is interrupted.
func (n *node) lock(request context.Context) error {
	unlocked := n.tryLock()
	if unlocked == nil {
		return nil
	}
	ctx, cancel := withGrace(request)
	defer cancel()
	for ; unlocked != nil; unlocked = n.tryLock() {
		select {
		case <-unlocked:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// lockPatiently is lock for work that must not be given up.
func (n *node) lockPatiently() {
	for unlocked := n.tryLock(); unlocked != nil; unlocked = n.tryLock() {
		<-unlocked
	}
}

// tryLock returns nil if it has locked n, and otherwise a channel that is closed when n is unlocked.
func (n *node) tryLock() <-chan struct{} {
	n.volume.mu.Lock()
	defer n.volume.mu.Unlock()
	if n.unlocked != nil {
		return n.unlocked
	}
	n.unlocked = make(chan struct{})
	return nil
}

func (n *node) unlock() {
	n.volume.mu.Lock()
	defer n.volume.mu.Unlock()
	close(n.unlocked)
	n.unlocked = nil
}

// snapshot is the state of a node at one moment.
type snapshot struct {
	parent *node
	name   string
	path   string
	// entry is the daemon's version, and shown is that with the attributes of the draft.
	entry, shown     api.DriveEntry
	draft            *draft
	state            nodeState
	handles, writers int32
	changes          uint32
}

func (n *node) snapshot() snapshot {
	n.volume.mu.Lock()
	defer n.volume.mu.Unlock()
	s := snapshot{
		parent: n.parent, name: n.name, entry: n.entry, shown: n.entry, draft: n.draft, state: n.state,
		handles: n.handles, writers: n.writers, changes: n.changes,
	}
	for at := n; at.parent != nil; at = at.parent {
		s.path = path.Join(at.name, s.path)
	}
	if n.draft != nil {
		s.shown = n.draft.shown
	}
	if s.shown.ModTime.IsZero() {
		s.shown.ModTime = n.volume.defaultTime
	}
	return s
}

// pathOf returns the path of an entry of the directory n.
func (n *node) pathOf(name string) string { return path.Join(n.snapshot().path, name) }

// numberOf returns the inode number of the entry with the given ID. v.mu must be held.
func (v *volume) numberOf(id string) uint64 {
	if number := v.numbers.get(id); number != 0 {
		return number
	}
	return inodeNumber(v.salt, id)
}

// newChild returns a node that is not yet in the tree. volume.mu must be held.
func (n *node) newChild(name string, entry api.DriveEntry) *node {
	stable := fs.StableAttr{Mode: fileType(entry.Kind), Gen: generation.Add(1)}
	if entry.ID == "" {
		stable.Ino = inodeNumber(startTime, strconv.FormatUint(stable.Gen, 10))
	} else {
		stable.Ino = n.volume.numberOf(entry.ID)
	}
	child := &node{volume: n.volume, parent: n, name: name, entry: entry}
	n.NewInode(context.Background(), child, stable)
	return child
}

// startTime keeps the inode numbers of new entries apart from those in other mounts.
var startTime = time.Now().String()

// knownChild returns the node that the directory n has for a name, or nil. volume.mu must be held.
func (n *node) knownChild(name string) *node {
	if child := n.volume.held[n][name]; child != nil {
		return child
	}
	inode := n.GetChild(name)
	if inode == nil {
		return nil
	}
	child := asNode(inode.Operations())
	if child.parent != n || child.name != name || child.state.isNameless() {
		return nil
	}
	return child
}

func asNode(operations fs.InodeEmbedder) *node {
	if root, ok := operations.(*folderRoot); ok {
		return &root.node
	}
	return operations.(*node)
}

// childFor returns the node for what the daemon has at a name in the directory n. volume.mu must be held.
func (n *node) childFor(name string, entry api.DriveEntry) *node {
	v := n.volume
	if child := v.held[n][name]; child != nil {
		return child
	}
	child := n.knownChild(name)
	if dir := v.directories[entry.ID]; dir != nil {
		child = dir
	}
	if child == nil || !child.canShow(entry) || n.isWithin(child) {
		child = n.newChild(name, entry)
	}
	if child.parent != n || child.name != name {
		child.changes++ // The watch has not found it under its new path.
	}
	child.parent = n
	child.name = name
	child.entry = entry
	if child.draft != nil {
		child.draft.shown = entry
	}
	if entry.Kind == api.DriveDirectory {
		v.directories[entry.ID] = child
	}
	return child
}

// canShow reports whether entry differs from n only in its place or attributes.
func (n *node) canShow(entry api.DriveEntry) bool {
	return n.state == saved && n.entry.ID == entry.ID && sameContent(n.entry, entry)
}

func sameContent(a, b api.DriveEntry) bool {
	return a.Kind == b.Kind && a.DriveContent == b.DriveContent && a.Target == b.Target
}

// isWithin reports whether n is dir or lies below it. volume.mu must be held.
func (n *node) isWithin(dir *node) bool {
	for at := n; at != nil; at = at.parent {
		if at == dir {
			return true
		}
	}
	return false
}

// lookupAttempts limits how often a lookup starts again because the directory has changed meanwhile.
const lookupAttempts = 3

// lookup returns the node for a name in the directory n.
func (n *node) lookup(ctx context.Context, name string) (*node, error) {
	v := n.volume
	if len(name) > maxName {
		return nil, syscall.ENAMETOOLONG
	}
	for attempt := 1; ; attempt++ {
		dir := n.snapshot()
		if child := n.heldChild(name); child != nil {
			return child, nil
		}
		if dir.state != saved {
			return nil, syscall.ENOENT
		}
		entry, err := n.findEntry(ctx, dir, name)
		if toErrno(err) == syscall.EINVAL {
			return nil, syscall.ENOENT
		}
		if err != nil {
			return nil, err
		}
		v.mu.Lock()
		if n.changes == dir.changes || attempt == lookupAttempts {
			child := n.childFor(name, entry)
			v.mu.Unlock()
			return child, nil
		}
		v.mu.Unlock()
	}
}

func (n *node) heldChild(name string) *node {
	n.volume.mu.Lock()
	defer n.volume.mu.Unlock()
	return n.volume.held[n][name]
}

// describe completes the answer to a request that has found or made n.
func (n *node) describe(out *fuse.EntryOut) *fs.Inode {
	fillAttr(&out.Attr, n.snapshot().shown)
	return &n.Inode
}

// Lookup implements fs.NodeLookuper.
func (n *node) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	child, err := n.lookup(ctx, name)
	if err != nil {
		return nil, toErrno(err)
	}
	return child.describe(out), 0
}

// OnForget implements fs.NodeOnForgetter. If a lookup revives n meanwhile, childFor registers it again.
func (n *node) OnForget() {
	v := n.volume
	v.mu.Lock()
	defer v.mu.Unlock()
	n.changes++ // The watch no longer finds it.
	if v.directories[n.entry.ID] != n {
		return
	}
	for dir := range v.held {
		if dir.isWithin(n) {
			return
		}
	}
	delete(v.directories, n.entry.ID)
}

// Getattr implements fs.NodeGetattrer. It need not ask the daemon, because lookups keep nodes current.
func (n *node) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	s := n.snapshot()
	fillAttr(&out.Attr, s.shown)
	if s.state == removed {
		out.Nlink = 0
	}
	return 0
}

// Readlink implements fs.NodeReadlinker.
func (n *node) Readlink(context.Context) ([]byte, syscall.Errno) {
	return []byte(n.snapshot().entry.Target), 0
}

// Statfs implements fs.NodeStatfser.
func (n *node) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	return n.volume.statfs(out)
}
