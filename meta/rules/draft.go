package rules

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/meta/entry"
)

// draft is a Tree with the edits of one commit on top.
type draft struct {
	tree      Tree
	commit    Commit // without dirTimes
	dirTimes  []entry.Change
	nodes     map[entry.ID]*node
	edited    []*node // in order of first edit
	targets   []target
	conflicts []Conflict
	removed   map[entry.Content]bool // computed on demand by removes
	steps     int                    // see Commit.MaxSteps
}

// node is an entry's value in a draft.
type node struct {
	entry.Version
	before   entry.Version
	isEdited bool
	// original and base are set for a new conflict copy.
	original *node
	base     entry.VersionID
	// renamed is true if the entry got a conflict name in this commit.
	renamed bool
	// hideCopy is Change.HideCopy of the change that made the entry live.
	hideCopy bool
	// depth is the distance from the root. See measure.
	depth int
}

// target is the entry that received a change's new value. Its alias is complete after the repair.
type target struct {
	node       *node
	proposedID entry.ID
	alias      Alias
}

func newDraft(t Tree, c Commit) (*draft, error) {
	seen := make(map[entry.ID]bool, len(c.Changes))
	for i, change := range c.Changes {
		if err := change.Check(); err != nil {
			return nil, fmt.Errorf("%w: change %d: %w", ErrInvalid, i, err)
		}
		if seen[change.ID] {
			return nil, fmt.Errorf("%w: entry %s is changed twice", ErrInvalid, change.ID)
		}
		seen[change.ID] = true
	}
	d := &draft{tree: t, commit: c, nodes: make(map[entry.ID]*node, len(c.Changes))}
	d.nodes[entry.Root] = &node{Version: entry.Version{State: entry.Live, Entry: entry.Entry{Kind: entry.Dir}}}
	for _, change := range c.Changes {
		if onlyDirTime(change) {
			d.dirTimes = append(d.dirTimes, change)
		}
	}
	if len(d.dirTimes) > 0 {
		d.commit.Changes = slices.DeleteFunc(slices.Clone(c.Changes), onlyDirTime)
	}
	return d, nil
}

func onlyDirTime(c entry.Change) bool { return entry.OnlyDirTime(c.Old, c.New) }

// setDirTimes applies the times of directories, unless the changes that they accompany had no effect.
func (d *draft) setDirTimes() {
	if len(d.commit.Changes) > 0 && !slices.ContainsFunc(d.edited, (*node).differs) {
		return
	}
	for _, c := range d.dirTimes {
		if n := d.node(d.resolve(entry.Location{Parent: c.ID}).Parent); n.IsLive() && n.Kind == entry.Dir {
			d.edit(n, entry.Change{Version: n.Version.Version, Saved: c.Saved})
			n.ModTime = c.New.ModTime
		}
	}
}

func (n *node) differs() bool { return n.State != n.before.State || n.Entry != n.before.Entry }

// node returns an entry. Its State is zero if it is unknown.
func (d *draft) node(id entry.ID) *node {
	n := d.nodes[id]
	if n == nil {
		head := d.tree.Head(id)
		head.ID = id
		n = &node{Version: head, before: head}
		d.nodes[id] = n
	}
	return n
}

// edit must be called before n is modified on behalf of c.
func (d *draft) edit(n *node, c entry.Change) {
	if !n.isEdited {
		n.isEdited = true
		d.edited = append(d.edited, n)
	}
	n.Version.Version = c.Version
	n.Saved = c.Saved
}

// editIndirectly is like edit for a version that no change names.
func (d *draft) editIndirectly(n *node, saved entry.Time) {
	d.edit(n, entry.Change{Version: d.derive("version", n.ID, n.before.Version), Saved: saved})
}

// derive returns a new identifier that is the same on every node.
func (d *draft) derive(purpose string, id entry.ID, version entry.VersionID) [16]byte {
	input := slices.Concat([]byte(purpose), id[:], version[:])
	sum := blake3.Sum256(binary.BigEndian.AppendUint64(input, uint64(d.commit.Revision)))
	return [16]byte(sum[:])
}

// resolve follows a redirect of a location's parent.
func (d *draft) resolve(l entry.Location) entry.Location {
	if parent := d.node(l.Parent); parent.State == entry.Redirected {
		l.Parent = parent.Redirect
	}
	return l
}

func (d *draft) record(kind ConflictKind, n *node) {
	d.conflicts = append(d.conflicts, Conflict{Kind: kind, ID: n.ID})
}

func (d *draft) deletedState() entry.State {
	if d.commit.Forget {
		return entry.Forgotten
	}
	return entry.Deleted
}

func (n *node) isNew() bool { return n.before.State == 0 }

// arrives reports whether n needs a name that it did not have before the commit.
func (n *node) arrives() bool {
	hadName := n.before.IsLive() && n.Location == n.before.Location
	return n.IsLive() && !hadName
}

func (d *draft) result() Result {
	d.setDirTimes()
	r := Result{Versions: make([]entry.Version, 0, len(d.edited)), Conflicts: d.conflicts}
	for _, n := range d.edited {
		if n.differs() {
			r.Versions = append(r.Versions, n.Version)
		}
	}
	for _, t := range d.targets {
		if t.node.renamed {
			t.alias.Actual = t.node.Location
		}
		if t.alias.ID != t.proposedID || t.alias.Actual != t.alias.Proposed {
			r.Aliases = append(r.Aliases, t.alias)
		}
	}
	return r
}
