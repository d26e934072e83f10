package rules

import (
	"fmt"

	"github.com/lockstep-sync/lockstep/meta/entry"
)

// maxLookback limits the search of an entry's versions. Beyond it, both sides are kept.
const maxLookback = 100

// merge applies one change to its entry, regardless of the rest of the tree.
func (d *draft) merge(c entry.Change) error {
	c.Old.Location = d.resolve(c.Old.Location)
	c.New.Location = d.resolve(c.New.Location)
	n, seenAt := d.resolveBase(c)
	if err := checkKind(n, c); err != nil {
		return err
	}
	if !c.New.Exists() {
		d.delete(n, c, seenAt)
		return nil
	}

	alias := Alias{Version: c.Version, Proposed: c.New.Location, Actual: c.New.Location}
	if c.Old.Exists() && !c.Moves() {
		alias.Actual = seenAt
	}
	switch {
	case n.State == 0 && c.Old.Exists():
		return nil
	case n.State == 0:
		d.put(n, c)
	case n.State == entry.Redirected:
		n = d.updateShared(n, c)
	default:
		n = d.update(n, c, seenAt)
	}
	alias.ID = n.ID
	d.targets = append(d.targets, target{node: n, proposedID: c.ID, alias: alias})
	return nil
}

// resolveBase returns the entry that a change's base ended up in, and the location that the entry
// has unless someone else has moved it.
func (d *draft) resolveBase(c entry.Change) (*node, entry.Location) {
	if !c.Old.Exists() {
		return d.node(c.ID), c.New.Location
	}
	alias, ok := d.tree.Alias(c.Base)
	if !ok {
		return d.node(c.ID), c.Old.Location
	}
	n := d.node(alias.ID)
	if c.Old.Location == d.resolve(alias.Proposed) && n.Location == alias.Actual {
		return n, alias.Actual
	}
	return n, c.Old.Location
}

func checkKind(n *node, c entry.Change) error {
	if n.State != 0 && n.Kind != c.Old.Kind && n.Kind != c.New.Kind {
		return fmt.Errorf("%w: entry %s is of another kind", ErrInvalid, c.ID)
	}
	return nil
}

func (d *draft) put(n *node, c entry.Change) {
	d.edit(n, c)
	n.State = entry.Live
	n.Entry = c.New
	n.hideCopy = c.HideCopy
}

// fork puts the new value of c in an entry of its own.
func (d *draft) fork(c entry.Change) *node {
	n := d.node(c.ID)
	for ok := false; !ok; ok = n.State == 0 { // A hostile author can take a derived ID first.
		n = d.node(d.derive("entry", n.ID, c.Version))
	}
	d.put(n, c)
	return n
}

func (d *draft) delete(n *node, c entry.Change, seenAt entry.Location) {
	switch n.State {
	case entry.Redirected:
		if shared := d.node(n.Redirect); shared.IsLive() {
			d.record(DeleteConflict, shared)
		}
	case entry.Live, entry.Hidden:
		if n.Location != seenAt || n.Content != c.Old.Content || attributesDiffer(n.Entry, c.Old) {
			d.record(DeleteConflict, n)
			return
		}
		d.edit(n, c)
		n.State = d.deletedState()
	}
}

// attributesDiffer ignores the modification time, which is never worth a conflict by itself.
func attributesDiffer(a, b entry.Entry) bool { return a.Diff(b.Attributes)&^entry.ModTime != 0 }

// updateShared applies a change through a redirect. Its author does not know that the entry also
// belongs to someone else, so it must not move the entry away.
func (d *draft) updateShared(n *node, c entry.Change) *node {
	shared := d.node(n.Redirect)
	if c.Moves() {
		if n.Kind != entry.Dir {
			return d.fork(c)
		}
		d.record(MoveConflict, shared)
	}
	c.Old.Location = shared.Location
	c.New.Location = shared.Location
	if result := d.update(shared, c, shared.Location); result != shared {
		return result
	}
	return n
}

// update merges c with a known entry, and returns the entry that has the author's content.
// seenAt is where the entry is unless someone else has moved it.
func (d *draft) update(n *node, c entry.Change, seenAt entry.Location) *node {
	edits := d.bringsContent(n, c)
	if !n.IsLive() {
		// Someone else has deleted the entry, or it is a hidden side of a conflict. Any real change brings
		// it back, so that a deletion never beats work that its author had not seen. A new time alone does
		// not.
		if edits || c.Moves() || attributesDiffer(c.Old, c.New) {
			if n.State != entry.Hidden {
				d.record(DeleteConflict, n)
			}
			if !edits && d.wasEditedBeforeDeletion(n, c) {
				// The author's copy is out of date, and must not replace that edit.
				c.New.Content = n.Content
				c.New.Attributes = c.New.With(c.Old.Diff(n.Attributes)|entry.ModTime, n.Attributes)
			}
			d.put(n, c)
		}
		return n
	}

	// The location, the content and the attributes are merged independently.
	d.edit(n, c)
	switch {
	case !c.Moves() || n.Location == c.New.Location:
	case n.Location == seenAt:
		n.Location = c.New.Location
	default:
		d.record(MoveConflict, n) // Both sides have moved it, and the first commit wins.
	}
	if edits && n.Content != c.Old.Content {
		d.editIndirectly(n, c.Saved) // The change's name goes to the copy.
		// Both sides have edited it. The first commit keeps the entry, and this one becomes a conflict copy.
		loser := d.fork(c)
		loser.original = n
		loser.base = c.Base
		return loser
	}
	if edits {
		n.Content = c.New.Content
		n.ModTime = c.New.ModTime
	}
	// Apply the attributes that only this change has set. If another of them now differs from what it
	// wanted, both sides have set that one.
	ours, theirs := c.Old.Diff(c.New.Attributes), c.Old.Diff(n.Attributes)
	n.Attributes = n.With(ours&^theirs, c.New.Attributes)
	overruled := ours & n.Diff(c.New.Attributes) &^ entry.ModTime
	if overruled != 0 {
		d.record(AttributeConflict, n)
	}
	return n
}

// wasEditedBeforeDeletion reports whether n was deleted with content that came after the old content of c,
// and that history still has. If c were first, that edit would apply and the deletion would not.
func (d *draft) wasEditedBeforeDeletion(n *node, c entry.Change) bool {
	if !d.commit.KeepLastEdit || n.Content == c.Old.Content || !d.tree.CanUndelete(n.ID) {
		return false
	}
	count := 0
	for v := range d.tree.Versions(n.ID) {
		if v.Content == c.Old.Content {
			return true
		}
		count++
		if count == maxLookback {
			break
		}
	}
	return false
}

// bringsContent reports whether c changes the content to one that is new to n.
func (d *draft) bringsContent(n *node, c entry.Change) bool {
	if c.New.Content == c.Old.Content {
		return false
	}
	return n.Content == c.Old.Content || !d.hadContent(n, c)
}

// hadContent reports whether n has the new content of c, or had it after it last had the old. The
// past does not count if the commit takes that content from another entry, which may be its last copy.
func (d *draft) hadContent(n *node, c entry.Change) bool {
	if n.Content == c.New.Content {
		return n.IsLive() || !d.removes(c.New.Content)
	}
	found, count := false, 0
	for v := range d.tree.Versions(n.ID) {
		if v.Content == c.Old.Content {
			return found && !d.removes(c.New.Content)
		}
		found = found || v.Content == c.New.Content
		count++
		if count == maxLookback {
			break
		}
	}
	return false
}

// removes reports whether the commit replaces or deletes a live entry that has the given content.
func (d *draft) removes(content entry.Content) bool {
	if d.removed == nil {
		d.removed = map[entry.Content]bool{}
		for _, c := range d.commit.Changes {
			n, _ := d.resolveBase(c)
			if n.before.IsLive() && n.before.Content == c.Old.Content && c.New.Content != c.Old.Content {
				d.removed[c.Old.Content] = true
			}
		}
	}
	return d.removed[content]
}
