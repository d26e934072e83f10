package rules

import (
	"cmp"
	"slices"

	"github.com/lockstep-sync/lockstep/meta/entry"
)

// repair turns the merged entries into a valid tree. No step undoes the work of an earlier one.
func (d *draft) repair() {
	d.connect()
	if d.exhausted() {
		return
	}
	d.restoreDirectories()
	d.assignNames()
}

// connect gives every edited entry a path from the root, by skipping moves that form a cycle or
// lead into an unknown directory. New entries that still have no path are dropped.
func (d *draft) connect() {
	for _, n := range d.edited {
		if n.original != nil {
			n.Location = n.original.Location // The original comes earlier, so this is final.
		}
		// Undoing a move can close another cycle, so repeat until n has a path or is dropped.
		for n.State != 0 && !d.exhausted() {
			broken := d.measure(n)
			if broken == nil {
				break
			}
			// The tree was valid before the commit, so an existing entry can only be at fault by having
			// moved.
			if i := slices.IndexFunc(broken, (*node).changesParent); i >= 0 {
				broken[i].Location = broken[i].before.Location
				d.record(MoveConflict, broken[i])
				continue
			}
			for _, b := range broken {
				b.Version = entry.Version{ID: b.ID}
			}
		}
	}
}

func (d *draft) exhausted() bool { return d.commit.MaxSteps != 0 && d.steps > d.commit.MaxSteps }

func (n *node) changesParent() bool { return !n.isNew() && n.Parent != n.before.Parent }

// measure sets the depth of n and its ancestors. If they do not lead to the root, it returns the
// entries at fault instead: a cycle, or one entry whose parent is not a directory.
func (d *draft) measure(n *node) (broken []*node) {
	const visiting = -1
	var chain []*node
	for broken == nil && n.ID != entry.Root && n.depth == 0 {
		n.depth = visiting
		chain = append(chain, n)
		n = d.node(n.Parent)
		switch {
		case n.Kind != entry.Dir:
			broken = chain[len(chain)-1:]
		case n.depth == visiting:
			broken = chain[slices.Index(chain, n):]
		}
	}
	d.steps += len(chain)
	for i, c := range chain {
		c.depth = 0
		if broken == nil {
			c.depth = n.depth + len(chain) - i
		}
	}
	return broken
}

// restoreDirectories restores every deleted directory that has a live descendant.
func (d *draft) restoreDirectories() {
	for _, n := range slices.Clone(d.edited) {
		switch {
		case n.IsLive():
			d.restore(d.node(n.Parent), n.Saved)
		case n.Kind == entry.Dir && d.keepsChild(n):
			d.restore(n, n.Saved)
		}
	}
}

func (d *draft) keepsChild(dir *node) bool {
	for id := range d.tree.Children(dir.ID) {
		if child := d.node(id); child.IsLive() && child.Parent == dir.ID {
			return true
		}
	}
	return false
}

// restore makes dir and its ancestors live. It records one conflict, for the topmost of them.
func (d *draft) restore(dir *node, saved entry.Time) {
	var top *node
	for ; !dir.IsLive(); dir = d.node(dir.Parent) {
		d.editIndirectly(dir, saved)
		dir.State = entry.Live
		top = dir
	}
	if top != nil {
		d.record(DeleteConflict, top)
	}
}

// assignNames gives each arriving entry a name of its own, or redirects it.
func (d *draft) assignNames() {
	// Parents come first, because redirecting a directory moves its children. Existing entries come
	// before new ones, which can be redirected to them.
	rank := func(n *node) int {
		if n.isNew() {
			return 2*n.depth + 1
		}
		return 2 * n.depth
	}
	sorted := slices.Clone(d.edited)
	slices.SortStableFunc(sorted, func(a, b *node) int { return cmp.Compare(rank(a), rank(b)) })
	names := nameTable{draft: d, assigned: map[entry.Location]*node{}, lastNumber: map[entry.Location]int{}}
	var losers []Conflict
	for _, n := range sorted {
		n.Location = d.resolve(n.Location)
		if !n.arrives() {
			continue
		}
		switch occupant := names.occupant(n.Location); {
		case n.original != nil:
			losers = append(losers, Conflict{Kind: ContentConflict, ID: n.original.ID, Copy: n.ID, Base: n.base})
		case occupant == nil:
			names.assigned[n.Location] = n
		case n.isNew() && d.duplicates(n, occupant):
			n.State = entry.Redirected
			n.Redirect = occupant.ID
		default:
			losers = append(losers, Conflict{Kind: NameConflict, ID: occupant.ID, Copy: n.ID})
		}
	}
	for i, conflict := range losers {
		n := d.node(conflict.Copy)
		names.rename(n)
		hide := d.commit.HideCopies || n.hideCopy
		if hide && n.Kind != entry.Dir && !n.before.IsLive() {
			n.State = entry.Hidden
			losers[i].Automatic = n.hideCopy
		}
	}
	d.conflicts = append(d.conflicts, losers...)
}

// duplicates reports whether the new entry n can be merged into the occupant of its name.
func (d *draft) duplicates(n, occupant *node) bool {
	if n.Kind != occupant.Kind || n.Content != occupant.Content {
		return false
	}
	count := 0
	for v := range d.tree.Versions(occupant.ID) {
		if v.Location != n.Location {
			return false // The author may have the occupant elsewhere, and n may be its backup.
		}
		count++
		if count == maxLookback {
			break
		}
	}
	return true
}
