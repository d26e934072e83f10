package catalog

import (
	"encoding/binary"
	"slices"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// Catalog describes the directories of all folders, as of their newest committed revisions. It is safe for concurrent
// use. Its methods fail only if the metadata cannot be read.
type Catalog struct {
	machine *meta.StateMachine

	mu      sync.Mutex
	folders map[id.Folder]*folder // guarded by mu
}

// folder is what the catalog knows of one folder.
type folder struct {
	mu sync.Mutex // guards the fields below
	// cursor is the last revision that has been read, and purges is meta.Folder.Purges at that time.
	cursor meta.Commit
	purges uint64
	// marks has the directories that have changed since the catalog started on this folder. It is nil before that.
	marks map[entry.ID]id.Digest
	// firstMark is the mark of all other directories.
	firstMark id.Digest
	// sizes is as of the cursor.
	sizes sizes
}

// New returns an empty Catalog.
func New(machine *meta.StateMachine) *Catalog {
	return &Catalog{machine: machine, folders: make(map[id.Folder]*folder)}
}

// Mark returns a value that changes whenever anything below a directory does. It may also change at other times.
//
// A mark is the hash of a revision since which nothing below the directory has changed. So equal marks mean equal
// contents, even across restarts, machines and recoveries. A hash of the contents would not do: it would return to its
// old value if an app added a file and someone else deleted that, and the app would not notice the deletion.
func (c *Catalog) Mark(f id.Folder, dir entry.ID) (mark id.Digest, _ error) {
	err := c.read(f, func(known *folder, _ *history.Tree) {
		var hasChanged bool
		if mark, hasChanged = known.marks[dir]; !hasChanged {
			mark = known.firstMark
		}
	})
	return mark, err
}

// Size returns the total size, in bytes, of the files below a directory. The first call for a directory reads all
// entries below it. Later ones read only the entries that have changed.
func (c *Catalog) Size(f id.Folder, dir entry.ID) (size int64, _ error) {
	err := c.read(f, func(known *folder, tree *history.Tree) { size = known.sizes.measure(tree, dir).bytes })
	return size, err
}

// read calls fn once the catalog has caught up with a folder's head.
func (c *Catalog) read(f id.Folder, fn func(*folder, *history.Tree)) error {
	known := c.folder(f)
	known.mu.Lock()
	defer known.mu.Unlock()
	// Take the view only now. An earlier one could be older than the cursor, which would look like a rollback.
	v := c.machine.View()
	defer v.Close()
	tree := v.In(f).Entries()
	tree.Fail(known.catchUp(v, f, tree))
	if tree.Err() == nil {
		fn(known, tree)
	}
	if tree.Err() != nil {
		known.marks = nil // A failed read looks like an empty directory, which must not be remembered.
	}
	return tree.Err()
}

func (c *Catalog) folder(f id.Folder) *folder {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.folders[f] == nil {
		c.folders[f] = &folder{}
	}
	return c.folders[f]
}

func (known *folder) catchUp(v *meta.View, f id.Folder, tree *history.Tree) error {
	record, _, err := v.Folder(f)
	if err != nil {
		return err
	}
	head, err := v.In(f).Head()
	if err != nil {
		return err
	}
	// A purge changes what is listed without adding a revision.
	isUsable := known.marks != nil && known.purges == record.Purges
	if isUsable && head.Hash == known.cursor.Hash {
		return nil
	}
	if isUsable {
		if isUsable, err = continuesFrom(v.In(f), known.cursor); err != nil {
			return err
		}
	}
	mark := id.Sum(binary.BigEndian.AppendUint64(slices.Concat(f[:], head.Hash[:]), record.Purges))
	if isUsable {
		known.markChanges(tree, head.Revision, mark)
		known.sizes.update(tree, known.cursor.Revision)
	} else {
		known.marks = make(map[entry.ID]id.Digest)
		known.firstMark = mark
		known.sizes = make(sizes)
	}
	known.cursor = head
	known.purges = record.Purges
	return nil
}

// continuesFrom reports whether a folder's history still has the revision cursor and all that follow it.
func continuesFrom(folder *meta.FolderView, cursor meta.Commit) (bool, error) {
	same, _, err := folder.Commit(cursor.Revision)
	if err != nil || same.Hash != cursor.Hash {
		return false, err
	}
	pruned, err := folder.PrunedRanges()
	if err != nil {
		return false, err
	}
	return len(pruned) == 0 || pruned[len(pruned)-1].Last < cursor.Revision, nil
}

// markChanges gives mark to each directory in which something has changed since the cursor.
func (known *folder) markChanges(tree *history.Tree, head id.Revision, mark id.Digest) {
	markUpwards := func(dir entry.ID) {
		for known.marks[dir] != mark { // The parent of the root is the root.
			known.marks[dir] = mark
			dir = tree.Head(dir).Parent
		}
	}
	for position := range tree.Between(known.cursor.Revision+1, head) {
		after := tree.Get(position)
		before := tree.At(position.ID, position.Revision-1)
		markUpwards(before.Parent)
		markUpwards(after.Parent)
		if after.Kind == entry.Dir { // It may have been deleted, and come back with fewer entries.
			markUpwards(after.ID)
		}
	}
}
