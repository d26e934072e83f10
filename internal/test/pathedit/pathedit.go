// Package pathedit turns operations on paths into the changes of a commit, for tests.
package pathedit

import (
	"encoding/binary"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// Editor collects the changes of one commit. Each operation sees the earlier ones and creates any
// missing parent directories. An Editor is not safe for concurrent use.
type Editor struct {
	tree    *history.Tree
	prefix  [8]byte
	counter uint64
	names   map[entry.Location]entry.ID // Root marks a vacated name
	byID    map[entry.ID]*entry.Change
	changes []*entry.Change
}

// New returns an Editor of the head of tree, or of an empty folder if tree is nil. The IDs that it
// assigns depend only on seed, which must differ between commits.
func New(tree *history.Tree, seed string) *Editor {
	return &Editor{tree: tree, prefix: id.Sum([]byte(seed)).Prefix(), names: map[entry.Location]entry.ID{}, byID: map[entry.ID]*entry.Change{}}
}

func (e *Editor) newID() [16]byte {
	e.counter++
	return [16]byte(binary.BigEndian.AppendUint64(e.prefix[:], e.counter))
}

func (e *Editor) change(i entry.ID) *entry.Change {
	if e.byID[i] == nil {
		var head entry.Version
		if e.tree != nil {
			head = e.tree.Head(i)
		}
		e.byID[i] = &entry.Change{ID: i, Version: e.newID(), Base: head.Version, Old: head.Entry, New: head.Entry}
		e.changes = append(e.changes, e.byID[i])
	}
	return e.byID[i]
}

// find returns the location of p and the change of the entry there, or nil.
func (e *Editor) find(p id.Path) (entry.Location, *entry.Change) {
	l := entry.Location{Name: p.Base()}
	if p.Dir() != "" {
		at, parent := e.find(p.Dir())
		if parent == nil || parent.New.Kind != entry.Dir {
			e.remove(parent)
			parent = e.place(e.change(e.newID()), at, entry.Entry{Kind: entry.Dir, Attributes: entry.Attributes{Mode: 0o755}})
		}
		l.Parent = parent.ID
	}
	i, ok := e.names[l]
	if !ok && e.tree != nil {
		i, _ = e.tree.Child(l)
	}
	if i == entry.Root {
		return l, nil
	}
	return l, e.change(i)
}

func (e *Editor) place(c *entry.Change, l entry.Location, value entry.Entry) *entry.Change {
	value.Location = l
	c.New = value
	e.names[l] = c.ID
	return c
}

func (e *Editor) remove(c *entry.Change) {
	if c == nil {
		return
	}
	if c.New.Kind == entry.Dir {
		if e.tree != nil {
			for child := range e.tree.Children(c.ID) {
				e.change(child)
			}
		}
		for _, child := range slices.Clone(e.changes) {
			if child.New.Parent == c.ID {
				e.remove(child)
			}
		}
	}
	e.names[c.New.Location] = entry.Root
	c.New = entry.Entry{}
}

// Create adds an entry at p, like a node that does not know what is already there. It ignores the
// location of value.
func (e *Editor) Create(p id.Path, value entry.Entry) {
	l, _ := e.find(p)
	e.place(e.change(e.newID()), l, value)
}

// Put updates the entry at p. If there is none of the same kind, a new one takes the path.
func (e *Editor) Put(p id.Path, value entry.Entry) {
	l, c := e.find(p)
	if c == nil || c.New.Kind != value.Kind {
		e.remove(c)
		c = e.change(e.newID())
	}
	e.place(c, l, value)
}

// Remove deletes p and its descendants, if it exists.
func (e *Editor) Remove(p id.Path) {
	_, c := e.find(p)
	e.remove(c)
}

// Move renames from and deletes what is at to. It does nothing if from does not exist or if one path
// is within the other.
func (e *Editor) Move(from, to id.Path) {
	if source, c := e.find(from); c != nil && !from.Within(to) && !to.Within(from) {
		l, replaced := e.find(to)
		e.remove(replaced)
		e.names[source] = entry.Root
		e.place(c, l, c.New)
	}
}

// Changes returns the net effect of the operations.
func (e *Editor) Changes() (out []entry.Change) {
	for _, c := range e.changes {
		if c.Old != c.New {
			out = append(out, *c)
		}
	}
	return out
}
