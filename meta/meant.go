package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// What is in a directory of history need not be in the one that an author deletes or moves: he may have it elsewhere.

// notMeant reports whether the author of a deletion of t, which finds head there, has v by a name that he does not delete.
func (c *commit) notMeant(t target, head, v version) (bool, error) {
	if v.isDir() {
		named, err := c.gaveName(v)
		if err != nil {
			return false, err
		}
		brought := v.Path == t.name && v.Path == head.Path && !c.built && c.seen.Revision < v.Revision && v.Revision <= t.base.Revision
		return c.hasElsewhere(v, brought && !named)
	}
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
		if err != nil || !was.live() || (was.moved || was.unseen) && was.Revision == o.Revision { // or it is not his content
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
	if named, err := c.gaveName(v); err != nil || named {
		return false, err
	}
	if made, err := c.made(v); err != nil {
		return false, err
	} else if made && v.Revision > c.seen.Revision {
		mine, err := c.named(v)
		return !mine, err
	}
	name := c.nameOf(v.Path)
	by, err := c.since(v, name, 0)
	return by != name, err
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

// madeThere reports whether v, within the directory that the change under way names, is the author's own work by his
// name for it, also where it had to go beside what others have: he may not have heard of that.
func (c *commit) madeThere(v version) (bool, error) {
	v.copied = false
	return c.own(v)
}
