package catalog

import (
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// sizes has the directories that have been measured. With a directory, it has all the directories below that.
type sizes map[entry.ID]*directory

type directory struct {
	// bytes is the total size of the files below the directory.
	bytes int64
	// parent is the directory whose bytes include these, or nil.
	parent *directory
}

// grow adds bytes, which may be negative, to d and to all directories above it.
func (d *directory) grow(bytes int64) {
	for ; d != nil; d = d.parent {
		d.bytes += bytes
	}
}

// measure returns a directory of the head. It reads the directory's entries only the first time.
func (s sizes) measure(tree *history.Tree, dir entry.ID) *directory {
	if d := s[dir]; d != nil {
		return d
	}
	d := &directory{}
	s[dir] = d
	for child := range tree.Children(dir) {
		s.attach(tree, tree.Head(child))
	}
	return d
}

// update applies the changes after the revision since. It detaches all changed entries before it attaches any.
// Otherwise two directories that have swapped places could be each other's parent for a moment.
func (s sizes) update(tree *history.Tree, since id.Revision) {
	var arrived []entry.ID
	for _, i := range tree.ChangedSince(since) {
		s.detach(tree.At(i, since).Version)
		x := tree.Head(i)
		if x.IsLive() && s[x.Parent] != nil { // Any other parent finds x when it is measured.
			arrived = append(arrived, i)
		}
		if !x.IsLive() {
			delete(s, i)
		}
	}
	for _, i := range arrived {
		s.attach(tree, tree.Head(i))
	}
}

// attach adds a live entry of the head to its parent, which must be in s.
func (s sizes) attach(tree *history.Tree, x entry.Version) {
	parent := s[x.Parent]
	if x.Kind != entry.Dir {
		parent.grow(x.Size)
		return
	}
	d := s.measure(tree, x.ID)
	d.parent = parent
	parent.grow(d.bytes)
}

// detach takes an outdated version out of its parent, if it has counted there.
func (s sizes) detach(x entry.Version) {
	if !x.IsLive() {
		return
	}
	if x.Kind != entry.Dir {
		s[x.Parent].grow(-x.Size)
		return
	}
	if d := s[x.ID]; d != nil {
		d.parent.grow(-d.bytes)
		d.parent = nil
	}
}
