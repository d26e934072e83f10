package revisions

import (
	"errors"
	"iter"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Counter turns the paths that a change affects into what happens to each entry. A preview, a result and the
// log all count with it, so they agree. The zero value is ready to use.
type Counter struct {
	paths []changedPath
	// left has the index in paths of the path that an entry leaves, and arrived the entries that come to one.
	left    map[entry.ID]int
	arrived map[entry.ID]bool
}

type changedPath struct {
	path          id.Path
	before, after pathState
	action        string // if no entry has moved
}

type pathState struct {
	id      entry.ID
	kind    entry.Kind
	content entry.Content
}

func (s pathState) exists() bool { return s.kind != entry.Absent }

func (s pathState) isSameEntry(other pathState) bool { return s.id == other.id && s.kind == other.kind }

func (s pathState) entry() entry.Entry { return entry.Entry{Kind: s.kind, Content: s.content} }

func stateOf(x meta.Version) pathState { return pathState{x.ID, x.Entry.Kind, x.Entry.Content} }

// Add records the states of one path, of which only Path, ID and Entry matter. Moving a directory changes
// all paths below it.
func (c *Counter) Add(before, after meta.Version) {
	if c.left == nil {
		c.left = map[entry.ID]int{}
		c.arrived = map[entry.ID]bool{}
	}
	p := changedPath{
		path: after.Path, before: stateOf(before), after: stateOf(after),
		action: Action(before.Entry, after.Entry, ""),
	}
	c.paths = append(c.paths, p)
	if p.before.isSameEntry(p.after) {
		return
	}
	if p.before.exists() {
		c.left[before.ID] = len(c.paths) - 1
	}
	if p.after.exists() {
		c.arrived[after.ID] = true
	}
}

// EntryChange is what a change does to one entry.
type EntryChange struct {
	ID     entry.ID
	Action string
	Kind   entry.Kind
	Size   int64
	// From is the path that the entry leaves for Path, if Action is "rename".
	Path, From id.Path
	// Edited marks a rename that also changes the content.
	Edited bool
}

// Entries yields each entry that changes, once. A file that takes the place of another is one modification.
func (c *Counter) Entries() iter.Seq[EntryChange] {
	return func(yield func(EntryChange) bool) {
		for _, p := range c.paths {
			for _, x := range c.entriesAt(p) {
				if !yield(x) {
					return
				}
			}
		}
	}
}

func (c *Counter) entriesAt(p changedPath) (changes []EntryChange) {
	add := func(s pathState, action string) {
		x := EntryChange{ID: s.id, Action: action, Kind: s.kind, Size: s.content.Size, Path: p.path}
		if action == "rename" {
			origin := c.paths[c.left[s.id]]
			x.From = origin.path
			x.Edited = !origin.before.entry().SameContent(s.entry())
		}
		changes = append(changes, x)
	}
	_, hasMoved := c.left[p.after.id]
	isLost := p.before.exists() && !c.arrived[p.before.id]
	isNew := p.after.exists() && !hasMoved
	isSameSort := (p.before.kind == entry.Dir) == (p.after.kind == entry.Dir)
	isReplaced := isLost && isNew && isSameSort
	if p.before.isSameEntry(p.after) || isReplaced {
		add(p.after, p.action)
		return changes
	}
	if isLost {
		add(p.before, "delete")
	}
	if isNew {
		add(p.after, "create")
	} else if p.after.exists() {
		add(p.after, "rename")
	}
	return changes
}

// Tally adds up Entries.
func (c *Counter) Tally() (t api.Tally) {
	for x := range c.Entries() {
		t.Add(x.Action, x.Kind == entry.Dir)
	}
	return t
}

// CountRevision counts what revision r has changed within p.
func CountRevision(folder *meta.FolderView, p id.Path, r id.Revision) (*Counter, error) {
	c := new(Counter)
	return c, folder.Compare(p, r-1, r, func(before, after meta.Version) error {
		c.Add(before, after)
		return nil
	})
}

// maxCounted is the number of paths that one listing of revisions reads in order to count them. It is enough for
// both ends of a full commit of moves.
const maxCounted = 2 * command.MaxChanges

var errOverBudget = errors.New("too many paths to count")

// Budget keeps a listing quick although its revisions may be of any size. The zero value is unspent.
type Budget struct{ spent uint64 }

// Count is like CountRevision for a whole commit, but returns nil if that would take too long.
func (b *Budget) Count(folder *meta.FolderView, commit meta.Commit) (*Counter, error) {
	if b.spent+commit.Changes > maxCounted {
		return nil, nil
	}
	c := new(Counter)
	err := folder.Compare("", commit.Revision-1, commit.Revision, func(before, after meta.Version) error {
		b.spent++
		if b.spent > maxCounted {
			return errOverBudget
		}
		c.Add(before, after)
		return nil
	})
	if errors.Is(err, errOverBudget) {
		return nil, nil
	}
	return c, err
}
