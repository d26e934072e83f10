//go:build linux || darwin

package mount

import (
	"context"
	"io"
	"path"
	"sync"
	"sync/atomic"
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
	root *directory
	// defaultTime is shown for entries that have no time of their own.
	defaultTime time.Time
	// accepting is set once the daemon is known to accept changes.
	accepting atomic.Bool

	// mu guards the following fields and those of all nodes and directories. It is never held while waiting
	// for the daemon.
	mu sync.Mutex
	// directories has the node of every directory that the kernel knows or that leads to a held entry, by
	// ID. So a directory keeps its held entries if it is moved, or if the kernel forgets it.
	directories map[string]*node
	// numbers has the inode numbers that were given out before their entries had these IDs. They outlast
	// their nodes, because the kernel forgets a file whenever it changes.
	numbers recentMap[uint64]
	// holding has the directories that have held entries.
	holding map[*directory]struct{}
	// drafts has every node with a draft, even if it is no longer in the tree.
	drafts map[*node]struct{}
	seen   seenVersions
	// writing has the nodes that are open for writing, even if their name has gone to a newer version.
	writing map[*node]struct{}
}

// node is a directory, a symlink, or a file with one content. If the content is changed elsewhere, the
// name gets a new node, so an open file and its pages in the kernel stay on their version. The kernel
// reaches a node through a file or a directory.
type node struct {
	volume *volume
	// inode is how go-fuse knows the node. dir is nil unless it is a directory. Neither changes.
	inode *fs.Inode
	dir   *directory
	lock  nodeLock

	// parent is nil for the root.
	parent *directory
	name   string
	// entry is the version that the node shows. Its ID is empty if the daemon does not have the node.
	entry api.DriveEntry
	// draft has the content of a file that is being written, or is ignored.
	draft *draft
	state nodeState
	// handles counts the open files, and writers those that can write.
	handles, writers int32
	// saveTimer is set while a database waits to be saved with what was written to its WAL.
	saveTimer *time.Timer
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
	_ io.Closer      = (*folderRoot)(nil)
	_ fs.NodeOnAdder = (*folderRoot)(nil)
)

// generation numbers nodes, so that go-fuse tells apart those that have the same inode number.
var generation atomic.Uint64

// folderRoot is the root of a folder's current state.
type folderRoot struct {
	directory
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
	r.node.volume.loadTrash()
	go r.node.volume.watch(r.lifetime)
}

// newReadOnlyTree returns a directory with a state of the folder that never changes, for fs.Inode.NewInode.
// salt must differ between the trees of a mount. modTime is that of the directory itself.
func newReadOnlyTree(c *client, tree api.DriveTree, salt string, modTime time.Time) *directory {
	root := new(directory)
	root.startVolume(c, tree, modTime)
	root.node.volume.readOnly = true
	root.node.volume.salt = salt
	return root
}

// snapshot is the state of a node at one moment.
type snapshot struct {
	parent *directory
	name   string
	path   string
	// entry is the daemon's version, and shown is that with the attributes of the draft.
	entry, shown     api.DriveEntry
	draft            *draft
	state            nodeState
	handles, writers int32
	changes          uint32 // 0 unless it is a directory
}

func (n *node) snapshot() snapshot {
	n.volume.mu.Lock()
	defer n.volume.mu.Unlock()
	s := snapshot{
		parent: n.parent, name: n.name, entry: n.entry, shown: n.entry, draft: n.draft, state: n.state,
		handles: n.handles, writers: n.writers,
	}
	if n.dir != nil {
		s.changes = n.dir.changes
	}
	for at := n; at.parent != nil; at = at.parent.node {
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

// numberOf returns the inode number of the entry with the given ID. v.mu must be held.
func (v *volume) numberOf(id string) uint64 {
	if number := v.numbers.get(id); number != 0 {
		return number
	}
	return inodeNumber(v.salt, id)
}

// startTime keeps the inode numbers of new entries apart from those in other mounts.
var startTime = time.Now().String()

// canShow reports whether entry differs from n only in its place or attributes.
func (n *node) canShow(entry api.DriveEntry) bool {
	return n.state == saved && n.entry.ID == entry.ID && sameContent(n.entry, entry)
}

func sameContent(a, b api.DriveEntry) bool {
	return a.Kind == b.Kind && a.DriveContent == b.DriveContent && a.Target == b.Target
}

// describe completes the answer to a request that has found or made n.
func (n *node) describe(out *fuse.EntryOut) *fs.Inode {
	fillAttr(&out.Attr, n.snapshot().shown)
	return n.inode
}
