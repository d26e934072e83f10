package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// What is in a directory of history need not be in the one that an author deletes or moves: he may have it elsewhere.

// notMeant is movedAway for a deletion of t. Of the directory itself the base may say that its author has it by that name,
// and he may have it by two.
func (c *commit) notMeant(t target, head, v version) (bool, error) {
	if t.carried {
		if both, err := c.hasByItsName(v); err != nil || both {
			return both, err
		}
	}
	if v.Path != head.Path {
		if out, err := c.tookOutside(v); err != nil || out {
			return out, err
		}
	}
	if v.Path != head.Path || v.Entry.Kind != Dir {
		return c.movedAway(head, v)
	}
	if other, err := c.hasToo(t, v); err != nil {
		return false, err
	} else if other {
		if was, _, err := c.at(t.origin, t.base.Revision); err != nil || was.Entry.Kind == Dir {
			return true, err
		}
	}
	if !c.built && t.path == t.name && v.Revision <= t.base.Revision {
		return false, nil
	}
	return c.movedAway(head, v)
}

// noteFound keeps in mind a put that finds its content there, by the author's own name for it.
func (c *commit) noteFound(ch Change, t target, head version, j judgement) {
	if (j.Act == actNothing || j.Act == actMerge) && t.via == Accepted && head.live() && ch.Entry.SameContent(head.Entry) {
		if c.found == nil {
			c.found = make(map[id.Path]bool)
		}
		c.found[t.path] = true
	}
}

// hasByItsName reports whether the author has put v where it is, by that name, and found it there: others had moved the
// directory, and he has copied it. What he deletes by the old name is another file, for him.
func (c *commit) hasByItsName(v version) (bool, error) {
	if v.Path.Within(c.naming.To) {
		return false, nil
	}
	if c.found[v.Path] {
		return true, nil
	}
	later, err := c.unheard()
	for _, o := range slices.Backward(later) {
		n, ok := o.byPath[v.Path]
		if !ok {
			continue
		}
		x := o.Changes[n]
		if x.Kind != Unchanged && x.Kind != Merged || x.Path != v.Path || o.stayed(x) {
			return false, nil
		}
		was, _, err := c.at(v.Path, max(o.Revision, o.head.Revision))
		if err != nil || !was.live() || was.moved && was.Revision == o.Revision { // or it only came along with a directory
			return false, err
		}
		_, ended, err := c.ended(v.Path, was.Revision)
		return !ended, err
	}
	return false, err
}

// stayedIn reports whether others have not moved v back into the directory head since the author saw it there: his disk
// may have followed their first move, and have it elsewhere.
func (c *commit) stayedIn(head, v version) (bool, error) {
	if !v.moved || v.Revision <= c.seen.Revision {
		return true, nil
	}
	if mine, err := c.authored(v); err != nil || mine {
		return true, err
	}
	d, _, err := c.at(head.Path, v.Revision)
	return d.Revision == v.Revision, err
}

// movedAway reports whether v, within the directory head that the change under way names, is what its author has
// elsewhere: he moved it there, but it stayed.
func (c *commit) movedAway(head, v version) (bool, error) {
	if head.Entry.Kind != Dir {
		return false, nil
	}
	name := c.nameOf(v.Path)
	s, err := c.madeAgain(v, name)
	if err != nil {
		return false, err
	}
	if made, err := c.made(v); err != nil {
		return false, err
	} else if made && v.Revision > c.seen.Revision {
		if mine, err := c.named(v); err != nil || mine {
			return false, err
		}
		if h, _, err := c.header(v.Revision); err != nil || s == 0 || s < h.Sequence {
			return true, err
		}
		if still, err := c.hasStill(v); err != nil || still {
			return true, err
		}
	}
	by, err := c.since(v, name, s)
	return by != name, err
}

// hasStill reports whether the author has v, which he made by another name, by that still.
func (c *commit) hasStill(v version) (bool, error) {
	by, err := c.madeAs(v)
	if err != nil || by == "" || c.deletedAs(v, by) {
		return false, err
	}
	end, _, err := c.newest(by) // a deletion that went as he said has no outcome
	if err != nil || end.live() || end.Revision <= v.Revision || end.To != "" {
		return true, err
	}
	mine, err := c.authored(end)
	return !mine, err
}

// tookOutside reports whether the author's last word of v is by a name outside of the directory that the change under way
// names: whatever is in it, whether or not it had to go beside what others have, and also where that was a move that stayed.
func (c *commit) tookOutside(v version) (bool, error) {
	if x, ok := c.called[v.Path]; ok {
		return !x.by.Within(c.naming.To), nil
	}
	by, ok, err := c.stayedAs(v)
	if err == nil && !ok {
		if mine, err := c.authored(v); err != nil || !mine || v.Revision <= c.seen.Revision {
			return false, err
		}
		by, err = c.madeAs(v)
	}
	return by != "" && !by.Within(c.naming.To), err
}

// hasToo reports whether v is a directory that its author has made by another name too than the change under way has for it,
// and has by that still.
func (c *commit) hasToo(t target, v version) (bool, error) {
	if v.Entry.Kind != Dir {
		return false, nil
	}
	if by, ok := c.joined[v.Path]; ok && !by.Within(c.naming.To) {
		return true, nil
	}
	later, err := c.unheard()
	if err != nil {
		return false, err
	}
	for i, o := range slices.Backward(later) {
		if v.Path.Within(c.naming.To) { // he deletes it by history's name
			by, ok := o.called[v.Path]
			if !ok || by.stayed || by.by.Within(c.naming.To) {
				continue
			}
			if x := o.Changes[o.byPath[by.by]]; x.Kind != Followed || x.Path != v.Path || c.gaveUp(by.by, later[i+1:]) {
				return false, nil
			}
			if !c.built && v.Revision == o.Revision && t.base.Revision >= o.Revision { // he has it from there, unless there was one before
				if before, _, err := c.at(v.Path, o.Revision-1); err != nil || !before.isDir() {
					return false, err
				}
			}
		} else if n, ok := o.byPath[v.Path]; !ok {
			continue
		} else if x := o.Changes[n]; x.Kind != Unchanged || x.Path != v.Path || o.stayed(x) || c.deletedAs(v, v.Path) {
			return false, nil
		}
		was, _, err := c.at(v.Path, max(o.Revision, o.head.Revision))
		if err != nil || was.Entry.Kind != Dir {
			return false, err
		}
		_, ended, err := c.ended(v.Path, was.Revision)
		return !ended, err
	}
	return false, nil
}

// gaveUp reports whether the author has deleted or moved away what he called by, in one of some proposals or in this one,
// though it is there still.
func (c *commit) gaveUp(by id.Path, since []*ownOutcome) bool {
	of := func(x ChangeOutcome) bool { return x.Kind == Dropped && by.Within(x.Proposed) }
	return slices.ContainsFunc(c.outcomes, of) || slices.ContainsFunc(since, func(o *ownOutcome) bool {
		x, ok := o.find(by)
		return ok && of(x)
	})
}

// madeAgain is the last of the author's proposals, if he may not have heard of it, by which he made a directory of
// that name where v is one already: it is his since, whatever he had moved away from there before. 0 is none.
func (c *commit) madeAgain(v version, name id.Path) (id.Sequence, error) {
	if v.Entry.Kind != Dir {
		return 0, nil
	}
	later, err := c.unheard()
	for _, o := range slices.Backward(later) {
		if n, ok := o.byPath[name]; ok {
			if x := o.Changes[n]; (x.Kind == Unchanged || x.Kind == Merged) && x.Path == v.Path {
				// Unchanged is also said of a deletion of what was gone.
				if was, _, err := c.at(v.Path, max(o.Revision, o.head.Revision)); err != nil || was.live() {
					return o.Sequence, err
				}
			}
			break
		}
	}
	return 0, err
}

// deletedAs reports whether the author has deleted v by the name by, though it is there still, or again.
func (c *commit) deletedAs(v version, by id.Path) bool {
	for i, x := range slices.Backward(c.outcomes) {
		if x.Proposed == by {
			return x.Path == "" || x.Kind == Dropped && !c.outcomes[max(i-1, 0)].stays()
		}
	}
	for _, o := range slices.Backward(c.later) {
		if n, ok := o.byPath[by]; ok {
			x := o.Changes[n]
			gone := x.Kind == Unchanged && x.Path != v.Path // his deletion found nothing by that name
			return x.Path == "" || (gone || x.Kind == Dropped) && !o.stayed(x) || x.Kind == Followed && x.Base.Revision > v.Revision
		}
	}
	return false
}

// madeThere reports whether v, within the directory that the change under way names, is the author's own work by his
// name for it, also where it had to go beside what others have: he may not have heard of that.
func (c *commit) madeThere(v version) (bool, error) {
	v.copied = false
	return c.own(v)
}
