package plain

import (
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// author is what the Judge knows of one node's proposals.
type author map[id.Sequence]*proposal

func (f *folder) author(n id.Node) author {
	if f.authors[n] == nil {
		f.authors[n] = author{}
	}
	return f.authors[n]
}

// done is for the proposal s, after which the head is a revision; the author has heard of those up to acked.
func (a author) done(s, acked id.Sequence, head id.Revision) {
	o := a[s]
	o.after = head
	for name, r := range o.names {
		r.base = min(r.base, head)
		o.names[name] = r
	}
	maps.DeleteFunc(a, func(n id.Sequence, _ *proposal) bool { return n <= acked && n != s })
}

// proposal is what its author has after one, by all the names that it has spoken of.
type proposal struct {
	seq           id.Sequence
	before, after id.Revision // the head
	names         map[id.Path]ref
	dirs          map[id.Path]whole // that he has moved, by their new names
	movedAway     []id.Path         // the old names of what he has moved
	other         bool              // it was refused, or no commit
}

// ref is what an author has by a name.
type ref struct {
	name id.Path
	// origin at base is the version that he has; "" if he has nothing. base is 0 where he knows nothing of the path.
	origin id.Path
	base   id.Revision
	// p is where that was at the revision since, or where something new of the name goes.
	p       id.Path
	since   id.Revision
	deleted id.Revision // others had deleted it before that
	own     id.Sequence // the proposal that says so, if one does
	lost    bool        // whose outcome is not kept any more
	gaveUp  bool        // he has deleted it, though it has stayed
	freed   bool        // he has moved it away, or deleted what others had moved
	asSaid  bool        // the change went as he said
}

func nothing(p id.Path) ref { return ref{name: p, p: p} }

func version(p id.Path, r id.Revision) ref { return ref{name: p, origin: p, base: r, p: p, since: r} }

// none reports whether the author knows nothing of the path.
func (r ref) none() bool { return r.base == 0 && !r.lost }

// still is r for what is at p now, and is not what the author has.
func (r ref) still(p id.Path) ref {
	return ref{origin: r.origin, base: r.base, p: p}
}

// whole is a directory with all that its author has in it: what was below origin at seen, and his own work up to until.
type whole struct {
	origin, at  id.Path
	seen, until id.Revision
}

// says notes what the author has by a name from now on.
func (c *commit) says(name id.Path, r ref) {
	if was, ok := c.a[c.seq].names[name]; ok && !was.asSaid {
		r.asSaid = false
	}
	r.name = name
	c.a[c.seq].names[name] = r
}

// has notes that the author has what is at p, as name.
func (c *commit) has(name, p id.Path, asSaid bool) {
	r := version(p, c.rev)
	if r.asSaid = asSaid && p == name; c.now(p).rev != c.rev {
		r.base = c.head // a later change of the commit may make it something else
	}
	c.says(name, r)
}

// had is what the author has at p: what a base names is the thing that was there then.
func (c *commit) had(p id.Path, b meta.Base, moves bool) ref {
	if b.Own == 0 {
		if h, ok, err := c.view.Commit(c.id, b.Revision); err != nil || !ok || h.Hash.Prefix() != b.Hash {
			return nothing(p)
		}
		return version(p, b.Revision)
	}
	if o := c.a[b.Own]; o != nil {
		return c.hadAfter(p, o, moves)
	}
	return ref{name: p, p: p, own: b.Own, lost: true}
}

// hadAfter is what the author has at p after a proposal. moves: he moves it, so he has something.
func (c *commit) hadAfter(p id.Path, o *proposal, moves bool) ref {
	r, said := o.names[p]
	if !said {
		r = c.hadUnsaid(p, o, moves)
	}
	if said && c.isOver(r) {
		r = nothing(p)
	}
	if r.origin == "" {
		r.base = o.after
	}
	if r.name, r.own = p, o.seq; said || r.since == 0 {
		r.since = o.after
	}
	return r
}

// isOver reports whether the author is done with r: he has freed its name, or deleted a conflict copy whose record has ended.
func (c *commit) isOver(r ref) bool {
	if r.freed || r.origin != "" || r.gaveUp || r.p.Base() == r.name.Base() || !isCopy(r.p) {
		return r.freed && !r.asSaid
	}
	for _, x := range c.open {
		if x.Path == r.p || x.CopyPath == r.p {
			return false
		}
	}
	return true
}

// hadUnsaid is hadAfter for a name that the proposal has not spoken of: his own work there, or what he had in a directory that he has moved.
func (c *commit) hadUnsaid(p id.Path, o *proposal, moves bool) ref {
	name, d := o.dirAbove(p)
	there := c.then(p, o.after)
	if there.live() && there.own == c.node {
		if name == "" && !o.spokeAbove(p) || (name == "" || name == d.at) && c.madeIn(o, there) {
			return version(p, o.after)
		}
	}
	if name == "" {
		return nothing(p)
	}
	r := nothing(p.Rebase(name, d.at))
	x := c.hadIn(d, p.Rebase(name, d.origin))
	was := c.of(x)
	switch {
	case !was.live():
		return r
	case r.p == p && there.e == was.e && !was.isDir():
		return version(p, o.after)
	case moves:
		return x
	}
	switch f := was.f.between(x.p, x.base, o.after); {
	case f.alone: // what he writes by that name may be a new file
	case f.deleted != 0:
		r.origin, r.base, r.deleted = x.origin, x.base, f.deleted
	default:
		r.origin, r.base, r.p = x.origin, x.base, f.at
	}
	return r
}

// madeIn reports whether s is of the revision that o has made.
func (c *commit) madeIn(o *proposal, s state) bool { return s.rev == o.after && s.rev > o.before }

// dirAbove is the nearest directory above p that the proposal has moved there; its name is "" if there is none.
func (o *proposal) dirAbove(p id.Path) (id.Path, whole) {
	for q := p.Dir(); q != ""; q = q.Dir() {
		if d, ok := o.dirs[q]; ok {
			return q, d
		}
	}
	return "", whole{}
}

// spokeAbove reports whether a change of a directory above p did not go as the author said.
func (o *proposal) spokeAbove(p id.Path) bool {
	for q := p.Dir(); q != ""; q = q.Dir() {
		if r, ok := o.names[q]; ok && !r.asSaid {
			return true
		}
	}
	return false
}

// of is the version that r names.
func (c *commit) of(r ref) state {
	if r.origin == "" {
		return state{}
	}
	return c.then(r.origin, r.base)
}

// wholeOf is the directory r with what is in it.
func (c *commit) wholeOf(r ref) whole {
	d := whole{origin: r.origin, seen: c.seen, until: c.head}
	if was := c.of(r); was.live() && r.own != 0 { // he may have made another one by its old name
		if f := was.f.between(r.origin, r.base, c.rev); f.first != 0 {
			d.until = max(c.seen, f.first-1)
		}
	}
	return d
}

// hadIn is what the author of d had at p, below its origin.
func (c *commit) hadIn(d whole, p id.Path) ref {
	r := d.seen
	for _, s := range c.past[p] {
		if s.rev > d.seen && s.rev <= d.until && s.own == c.node {
			r = s.rev
		}
	}
	if d.origin == "" || !c.at(p, r).live() {
		return nothing(p)
	}
	return version(p, r)
}

// knows reports whether the author had seen s, which is at p, when he changed r: rule "what a change replaces or deletes, its author had seen".
func (c *commit) knows(s state, p id.Path, r ref) bool {
	return c.same(s, p, r) || p == r.name && s.own == c.node && s.rev > max(r.base, r.since) && (!r.none() || s.rev == c.rev)
}

// same reports whether s, which is at p, is the version r, wherever it was moved.
func (c *commit) same(s state, p id.Path, r ref) bool {
	if r.origin == "" || s.rev <= r.base {
		return r.origin == p
	}
	f := s.f
	for f != nil && f.parted > r.base {
		f = f.of
	}
	return s.live() && f == c.of(r).f && s.wrote <= r.base
}

// knowsIn is knows for what is at p, in the directory d, which is at top; had is what the author has by its name.
func (c *commit) knowsIn(d whole, top, p id.Path) (had ref, known bool) {
	s := c.now(p)
	if d.origin == top && (s.rev <= d.seen || s.own == c.node) {
		return ref{}, true
	}
	had = c.hadIn(d, p.Rebase(top, d.origin))
	return had, c.same(s, p, had) && !c.traceOf(had).alone // what others have moved by itself he has not seen, though it be back
}

// unheard are the author's proposals of which he may not have heard, this one first.
func (c *commit) unheard() (all []*proposal) {
	all = append(all, c.a[c.seq])
	for s := c.seq - 1; s > c.acked && c.a[s] != nil; s-- {
		if o := c.a[s]; !o.other && c.seen != 0 && o.after <= c.seen {
			break
		} else if !o.other {
			all = append(all, o)
		}
	}
	return all
}

// lastOf is the newest of those in which a change of a name did not go as he said; nil if there is none, or a later one has given the name to a directory.
func (c *commit) lastOf(name id.Path) *proposal {
	for _, o := range c.unheard() {
		if r, ok := o.names[name]; ok && !r.asSaid {
			return o
		}
		if _, ok := o.dirs[name]; ok && o.seq != c.seq {
			break
		}
	}
	return nil
}

// gaveUpIn reports whether what is at p, in the directory that the author calls top and that is at at, is not what he has by its name there.
func (c *commit) gaveUpIn(top, at, p id.Path) bool {
	for q := p; q.Below(at); q = q.Dir() {
		if o := c.lastOf(q.Rebase(at, top)); o != nil {
			if x := o.names[q.Rebase(at, top)]; x.origin == "" || x.gaveUp || x.p != q && o.after >= c.now(p).rev {
				return true
			}
		}
	}
	return false
}

// hasTwice reports whether the author has what is at p, which is r or in it, by a name outside of r too.
func (c *commit) hasTwice(r ref, p id.Path) bool {
	if r.name == r.p && r.own == 0 {
		return false
	}
	s, last, spoke := c.now(p), map[id.Path]bool{}, id.Revision(0)
	var movedAway []id.Path
	for _, o := range c.unheard() {
		for name, x := range o.names {
			// A later change that went as he said has no outcome, so it ends only what had none either. So does a move of its directory.
			if told, changed := last[name]; told || x.asSaid && (changed || slices.ContainsFunc(movedAway, name.Below)) {
				continue
			}
			if last[name] = !x.asSaid; name == p && !x.asSaid {
				spoke = o.after
			}
			if !name.Within(r.name) && x.p == p && !x.gaveUp && c.same(s, p, x) {
				return true
			}
		}
		movedAway = append(movedAway, o.movedAway...)
	}
	return s.own == c.node && !p.Within(r.name) && s.rev > max(c.seen, spoke)
}
