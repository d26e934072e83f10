package plain

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// remove is a deletion: of one path, or of a directory with all that its author had seen in it.
func (c *commit) remove(ch meta.Change) {
	r := c.had(ch.Path, ch.Base, false)
	delete(c.a[c.seq].dirs, ch.Path)
	w, away := c.away(r)
	if away && w.deleted != 0 || !away && !c.now(r.p).live() { // both deleted it
		c.says(ch.Path, nothing(r.p))
		return
	}
	if away && w.alone { // a move is an edit of its place, and the edit wins
		c.says(ch.Path, ref{p: ch.Path, freed: true})
		return
	}
	if away {
		if r.p = w.at; c.origin == meta.OriginForget {
			c.stays(ch.Path, r, r.p)
			return
		}
	}
	all, d := append([]id.Path{r.p}, c.under(r.p)...), c.wholeOf(r)
	kept := map[id.Path]bool{}
	if ch.Mask != 0 { // he means nothing that is in it
		all, kept[r.p] = all[:1], len(all) > 1
	}
	top, other := false, map[id.Path]bool{}
	for _, p := range all {
		other[p] = c.gaveUpIn(r.name, r.p, p) || c.hasTwice(r, p)
	}
	for _, p := range all {
		if other[p] { // he has it by another name
			c.says(p.Rebase(r.p, r.name), nothing(p.Rebase(r.p, r.name)))
		}
		if other[p] || c.survives(r, d, p) {
			top = top || p == r.p
			for ; p != "" && p.Within(r.p); p = p.Dir() {
				kept[p] = true
			}
		}
	}
	for _, p := range all {
		if !kept[p] {
			c.leave(p, step{})
		}
	}
	if !kept[r.p] {
		c.says(ch.Path, ref{p: r.p, asSaid: r.p == ch.Path})
	} else if !top {
		c.stays(ch.Path, r, r.p)
	}
}

// stays notes that the author has deleted r, as name, and that something has stayed at p.
func (c *commit) stays(name id.Path, r ref, p id.Path) {
	r = r.still(p)
	r.gaveUp = true
	c.says(name, r)
}

// survives reports whether what is at p stays for its own sake against a deletion of r, which is d, and notes that.
func (c *commit) survives(r ref, d whole, p id.Path) bool {
	had, unseen := c.unseen(r, d, p)
	if !unseen {
		return false
	}
	if was := c.of(had); was.live() { // an edit against a deletion wins
		c.record(meta.Conflict{Kind: meta.ConflictEditDelete, Path: p, Base: was.rev, Winner: c.now(p).rev, Loser: c.rev})
	}
	c.stays(p.Rebase(r.p, r.name), had, p)
	return true
}

// unseen reports whether the author, who takes r away, has not seen what is at p, or others have moved that by itself. Other attributes on a
// directory do not count. had is what he has by its name.
func (c *commit) unseen(r ref, d whole, p id.Path) (had ref, unseen bool) {
	s := c.now(p)
	had, known := r, c.knows(s, p, r)
	if p != r.p {
		had, known = c.knowsIn(d, r.p, p)
	}
	return had, !known && !(s.isDir() && c.of(had).isDir())
}

// makeWay removes what is in r, if that is a directory, for another content, unless anything would stay against its deletion.
// Where it is elsewhere than he says it has to be empty.
func (c *commit) makeWay(r ref) bool {
	below, d := c.under(r.p), c.wholeOf(r)
	if c.hasTwice(r, r.p) || slices.ContainsFunc(below, func(p id.Path) bool {
		_, unseen := c.unseen(r, d, p)
		return unseen || r.p != r.name || c.gaveUpIn(r.name, r.p, p) || c.hasTwice(r, p)
	}) {
		return false
	}
	for _, p := range below {
		c.leave(p, step{})
	}
	return true
}
