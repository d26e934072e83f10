package plain

import (
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// trail is a fate, and a revision at which the directory of what was deleted was above its last place.
type trail struct {
	fate
	before id.Revision
}

// trace is what became of the thing, a directory or none, that was at p at the revision r.
func (c *commit) trace(p id.Path, r id.Revision, dir bool) trail {
	s := c.then(p, r)
	if !s.live() || s.isDir() != dir {
		return trail{fate{at: p, deleted: max(s.rev, 1)}, r}
	}
	f := s.f.between(p, r, c.rev)
	return trail{f, max(f.deleted, 1) - 1}
}

// traceOf is trace for what the author has as r.
func (c *commit) traceOf(r ref) trail {
	w := c.trace(r.p, r.since, c.of(r).isDir())
	if w.f == nil && r.deleted != 0 {
		w.deleted = r.deleted
	}
	return w
}

// away is what became of r, if a change of it is not of what is at its place: because nothing is there, or another thing that has taken
// the place. But a backup's name is no new one, unless names went round.
func (c *commit) away(r ref) (w trail, away bool) {
	s := c.now(r.p)
	if !c.of(r).live() || s.live() && s.took <= r.since || c.knows(s, r.p, r) {
		return w, false
	}
	w = c.traceOf(r)
	return w, !s.live() || w.at != r.p && (s.rev == c.rev || s.birth != c.of(r).birth) && (!isBackup(r.p, w.at) || c.wentRound(r.p, r.base))
}

// wentRound: what is at p now was elsewhere at the revision r, what is there now elsewhere again, and so on, back to p.
func (c *commit) wentRound(p id.Path, r id.Revision) bool {
	at := p
	for range 64 {
		was := c.born(c.at(at, c.head), at, r)
		if was == "" || was == at || was == p {
			return was == p && was != at
		}
		at = was
	}
	return false
}

// born is where the entry of s was at a revision, at p if it can be; "" if nowhere.
func (c *commit) born(s state, p id.Path, r id.Revision) id.Path {
	for _, q := range append([]id.Path{p}, sorted(c.past)...) {
		if x := c.at(q, r); s.live() && x.live() && x.birth == s.birth {
			return q
		}
	}
	return ""
}

// isBackup: a name with something behind it is that of an old version, of a file or of a
// directory above it.
func isBackup(from, to id.Path) bool {
	for from != to && from.Base() == to.Base() {
		from, to = from.Dir(), to.Dir()
	}
	a, b := from.Base(), to.Base()
	return from != to && from.Dir() == to.Dir() && len(b) >= len(a) && b[:len(a)] == a
}

// home is where what was in the directory p at the revision r belongs: at p unless nothing is there, else where that directory is or was last.
func (c *commit) home(p id.Path, r id.Revision) id.Path {
	if p == "" || c.now(p).live() {
		return p
	}
	return c.lastDir(c.trace(p, r, true))
}

// lastDir is last for a directory: one that was made in its place after its deletion is its heir.
func (c *commit) lastDir(w trail) id.Path {
	if w.deleted == 0 {
		return w.at
	}
	for _, p := range []id.Path{w.at, c.last(w)} {
		if ended := c.dirEnded(p); !c.now(p).live() && ended > w.deleted {
			return c.lastDir(c.trace(p, ended-1, true))
		}
	}
	return c.last(w)
}

// dirEnded is the revision in which the last directory went from p: the one under way if it is there, 0 if none ever was.
func (c *commit) dirEnded(p id.Path) (ended id.Revision) {
	ended = c.rev
	for _, s := range slices.Backward(append(slices.Clone(c.past[p]), c.now(p))) {
		if s.isDir() {
			return ended
		}
		ended = s.rev
	}
	return 0
}

// last is where a thing is, or would be if nobody had deleted it.
func (c *commit) last(w trail) id.Path {
	if w.deleted == 0 {
		return w.at
	}
	return c.home(w.at.Dir(), w.before).Join(w.at.Base())
}

// anew is where something new goes.
func (c *commit) anew(r ref) id.Path {
	if d := r.name.Dir(); r.own != 0 && c.lastOf(d) != nil && c.lastOf(d).seq >= r.own { // he has put its directory elsewhere since
		if x := c.hadAfter(d, c.lastOf(d), false); x.p != d && x.origin != "" && !x.gaveUp {
			return c.home(x.p, x.since).Join(r.name.Base())
		}
	}
	if r.p != r.name && !c.overAbove(r) {
		return c.home(r.p.Dir(), r.since).Join(r.p.Base())
	}
	return c.dirOf(r.name.Dir()).Join(r.name.Base())
}

// overAbove reports whether the author is done with a directory above r, since what r is built on.
func (c *commit) overAbove(r ref) bool {
	for q := r.name.Dir(); q != "" && r.own != 0; q = q.Dir() {
		if o := c.lastOf(q); o != nil && o.seq >= r.own && c.isOver(o.names[q]) {
			return true
		}
	}
	return false
}

// dirOf is where the directory is that the author calls name: the one that this commit speaks of; else the one that is there; else the one that he
// may not have heard to be elsewhere; else the last one that was there, unless he has taken that away himself.
func (c *commit) dirOf(name id.Path) id.Path {
	if name == "" {
		return ""
	}
	ended := c.dirEnded(name)
	for _, o := range c.unheard() {
		r, said := o.names[name]
		if above, _ := o.dirAbove(name); !said && above == "" {
			continue
		}
		if o.after >= ended && (!said || r.origin != "" && !r.gaveUp) {
			r = c.hadAfter(name, o, false)
			return c.home(r.p, r.since)
		}
		if o != c.a[c.seq] {
			break
		}
	}
	switch s := c.now(name); {
	case s.isDir():
		return name
	case ended == 0 || s.live() || c.madeBy(ended) == c.node:
		return c.anew(nothing(name))
	}
	return c.lastDir(c.trace(name, ended-1, true))
}

// clear is p, or where a file is above it the same path in a directory beside that: the one that the author has there, or a new one.
func (c *commit) clear(p id.Path, r ref) (at id.Path, beside bool) {
	for q := p.Dir(); q != "" && !c.now(q).isDir(); q = q.Dir() {
		if c.now(q).live() {
			at, _ = c.clear(p.Rebase(q, c.dirBeside(q, r)), r)
			return at, true
		}
	}
	return p, false
}

func (c *commit) dirBeside(q id.Path, r ref) id.Path {
	var all []meta.Conflict
	for _, n := range slices.Sorted(maps.Keys(c.open)) {
		if c.open[n].LoserNode == c.node {
			all = append(all, c.open[n])
		}
	}
	for _, x := range slices.Backward(append(all, c.want...)) {
		if x.Kind != meta.ConflictKinds || x.Path != q {
			continue
		}
		if c.now(x.CopyPath).isDir() {
			return x.CopyPath
		}
		break
	}
	x := meta.Conflict{Kind: meta.ConflictKinds, Path: q, CopyPath: c.beside(q, true), Winner: c.now(q).rev, Loser: c.rev}
	e := meta.Entry{Kind: meta.Dir, Mode: 0o755}
	if was := c.then(q, r.base); was.isDir() {
		e, x.Base = was.e, was.rev
	}
	c.write(x.CopyPath, e, false)
	c.record(x)
	return x.CopyPath
}
