package plain

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// directory is one that an author has put or moved to a name. Several of his may be one thing.
type directory struct {
	name id.Path
	f    *thing
	tree bool // he has moved it, with all that he has in it
	seq  id.Sequence
}

// keepUnheard drops the directories and winners of proposals of which the author has heard, or whose outcome is on his disk.
func (a *author) keepUnheard(acked id.Sequence, seen id.Revision) {
	heard := func(s id.Sequence) bool { return s <= acked || seen != 0 && a.after[s] <= seen }
	a.dirs = slices.DeleteFunc(a.dirs, func(d directory) bool { return heard(d.seq) })
	a.won = slices.DeleteFunc(a.won, func(w winner) bool { return heard(w.seq) })
}

// listDirs does to the author's directories what a change, which has been judged, did on his disk.
func (c *commit) listDirs(ch meta.Change) {
	a := c.a
	switch {
	case ch.Op == meta.OpMove:
		for i, d := range a.dirs {
			if d.name.Within(ch.From) {
				a.dirs[i].name, a.dirs[i].seq = d.name.Rebase(ch.From, ch.Path), c.seq
			}
		}
	case ch.Op == meta.OpDelete || ch.Entry.Kind != meta.Dir:
		a.dirs = slices.DeleteFunc(a.dirs, func(d directory) bool { return d.name.Within(ch.Path) })
		return
	}
	if r, _ := a.said(ch.Path, c.seq); !r.unknown && c.now(r.p).e.Kind == meta.Dir {
		a.dirs = append(a.dirs, directory{ch.Path, c.now(r.p).f, ch.Op == meta.OpMove, c.seq})
	}
}

// madeAgain reports whether f is a directory that the author has put or moved to a name, whatever else he calls it.
func (c *commit) madeAgain(f *thing, name id.Path) bool {
	return slices.ContainsFunc(c.a.dirs, func(d directory) bool { return d.name == name && d.f.is() == f.is() })
}

// hasElsewhere reports whether the author, who deletes r, which is at p, has the directory at q by a name that he does not delete.
func (c *commit) hasElsewhere(q, p id.Path, r ref) bool {
	s := c.now(q)
	mine := c.madeBy(s.rev) == c.node
	brought := q == p && p == c.naming && !r.own && c.seen < s.rev && s.rev <= r.rev && !c.madeAgain(s.f, q)
	for _, d := range c.a.dirs {
		at, newer := d.f.is().at, d.seq != c.seq && s.rev > c.a.after[d.seq]
		switch {
		case c.now(at).f.is() != d.f.is(), at != q && !(d.tree && q.Below(at)):
		case at != q && mine && newer: // he has made it since, by some name
		case brought && (mine || newer): // it has history's name on his disk by now
		case !q.Rebase(at, d.name).Within(c.naming):
			return true
		}
	}
	return false
}

// dirPlaces are where the author's directories are, "" for those that are nowhere.
func (c *commit) dirPlaces() (places []id.Path) {
	for _, d := range c.a.dirs {
		at := d.f.is().at
		if c.now(at).f.is() != d.f.is() {
			at = ""
		}
		places = append(places, at)
	}
	return places
}

// findDirs has the author's directories be what history has at their places: where equal ones have changed places, nothing has.
func (c *commit) findDirs(places []id.Path) {
	for i, at := range places {
		if s := c.at(at, c.head); s.live() {
			c.a.dirs[i].f = s.f
		}
	}
}

// allDirPlaces are the last places of the directories of all authors.
func (f *folder) allDirPlaces() map[*thing]id.Path {
	places := map[*thing]id.Path{}
	for _, a := range f.authors {
		for _, d := range a.dirs {
			places[d.f] = d.f.is().at
		}
	}
	return places
}

// dropDirs forgets the directories that a rollback has taken from their places: if another one brings them back, they are nobody's.
func (f *folder) dropDirs(places map[*thing]id.Path) {
	for _, a := range f.authors {
		a.dirs = slices.DeleteFunc(a.dirs, func(d directory) bool { return !f.at(places[d.f], f.head).live() })
	}
}
