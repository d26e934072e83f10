package plain

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// move is a rename, of a directory with all that is in it, whoever put it there.
func (c *commit) move(ch meta.Change) {
	c.gives = ch.Mask != 0 // others are of old logs: see meta.MoveGivesWay
	defer func() { c.gives = false }()
	r := c.had(ch.From, ch.Base, true)
	delete(c.a[c.seq].dirs, ch.From)
	c.a[c.seq].movedAway = append(c.a[c.seq].movedAway, ch.From)
	s := c.now(r.p)
	defer func() { // for him the old name is free
		c.says(ch.From, ref{p: ch.From, freed: true, asSaid: r.p == ch.From && s.live() && !c.now(r.p).live()})
	}()
	if s.live() && (c.knows(s, r.p, r) || r.none() && r.own == 0) {
		c.moveFrom(ch, r)
		return
	}
	if !c.of(r).live() { // history does not know it by that name: he proposes it anew
		c.says(ch.Path, nothing(ch.Path))
		return
	}
	w := c.entryOf(r)
	if w.deleted == 0 && (!w.alone || w.at == r.p) { // with its directory: it is moved from there
		r.p = w.at
		c.moveFrom(ch, r)
		return
	}
	c.moveGone(ch, r, w)
}

// entryOf is what became of r. A rollback makes new things: where one has had a hand in it, the entry of the same birth is it.
func (c *commit) entryOf(r ref) trail {
	w, was := c.traceOf(r), c.of(r)
	back := func(p id.Path, since id.Revision) bool {
		return slices.ContainsFunc(c.past[p], func(s state) bool { return s.back && s.rev > since })
	}
	s := c.now(w.at)
	if !back(r.p, r.since) && (w.deleted == 0 || !back(w.at, w.deleted-1)) || w.first == 0 && w.deleted == 0 && (s.isDir() || s.rev == c.rev) {
		return w
	}
	p := c.born(was, r.origin, c.head)
	if w.deleted == 0 && (p == w.at || p != r.p && (s.birth == was.birth || w.first != 0 && p == "")) {
		return w
	}
	if w.deleted == 0 && w.first == 0 {
		w.first = s.rev
	}
	if p == "" {
		w.deleted = max(w.deleted, w.first)
		return w
	}
	now := c.trace(p, c.head, c.at(p, c.head).isDir())
	now.first, now.alone = w.first, true
	return now
}

// moveGone is a move of what others moved or deleted first. Their move stays; where it has another content by now, or is nowhere, his is
// put at his target.
func (c *commit) moveGone(ch meta.Change, r ref, w trail) {
	was := c.of(r)
	x := meta.Conflict{Kind: meta.ConflictEditDelete, Path: r.p, Base: was.rev, Winner: c.rev, Loser: w.deleted}
	if w.deleted == 0 {
		x.Kind, x.Winner, x.Loser = meta.ConflictRenameRename, w.first, c.rev
		if c.anew(nothing(ch.Path)) == w.at { // both gave it one name
			c.callsIt(ch, r, w.at)
			return
		}
	}
	c.record(x)
	if w.deleted == 0 && (was.isDir() || c.now(w.at).e.SameContent(was.e)) {
		c.callsIt(ch, r, w.at)
		return
	}
	c.restore(ch.Path, r)
}

// callsIt notes what the author has by the new name of a move, though that is at p and stays there.
func (c *commit) callsIt(ch meta.Change, r ref, p id.Path) {
	if c.says(ch.Path, r.still(p)); c.now(p).isDir() {
		c.movedDir(ch.Path, c.wholeOf(r), p)
	}
}

func (c *commit) movedDir(name id.Path, d whole, at id.Path) {
	d.at = at
	c.a[c.seq].dirs[name] = d
}

// restore puts r at name as the author has it, but for files in it that others have moved elsewhere and are as he has them.
func (c *commit) restore(name id.Path, r ref) {
	put := func(p id.Path, e meta.Entry) {
		c.putAs(meta.Change{Op: meta.OpPut, Path: p, Entry: e, Mask: meta.FieldsAll}, nothing(p), false)
	}
	was, d := c.of(r), c.wholeOf(r)
	put(name, was.e)
	top := c.a[c.seq].names[name]
	top.asSaid = false
	if c.says(name, top); !was.isDir() {
		return
	}
	for _, p := range sorted(c.past) {
		x := c.hadIn(d, p)
		if !p.Below(d.origin) || x.origin == "" {
			continue
		}
		if had := c.of(x); had.isDir() {
			put(p.Rebase(d.origin, name), had.e)
		} else if w := c.entryOf(x); w.deleted != 0 || w.first == 0 || !c.now(w.at).e.SameContent(had.e) {
			put(p.Rebase(d.origin, name), had.e)
		}
	}
	c.movedDir(name, d, top.p)
}

// moveFrom is move for what is at r's place.
func (c *commit) moveFrom(ch meta.Change, r ref) {
	s := c.now(r.p)
	if !s.isDir() && c.hasTwice(r, r.p) && c.of(r).live() { // the other one stays
		c.restore(ch.Path, r)
		return
	}
	dst := c.anew(nothing(ch.Path))
	if dst.Within(r.p) || r.p.Below(dst) {
		c.callsIt(ch, r, r.p)
		return
	}
	if dst, _ = c.clear(dst, ref{}); dst.Within(r.p) || r.p.Below(dst) || c.isBeside(r, dst) {
		c.callsIt(ch, r, r.p)
		return
	}
	known, d, below := c.knows(s, r.p, r), c.wholeOf(r), c.under(r.p)
	c.parents(dst, dst == ch.Path)
	into := c.now(dst).e.SameContent(s.e)
	dst = c.moveOne(r.p, dst, ch.Path, known, true)
	if s.isDir() {
		c.moveBelow(ch, r.p, dst, d, below)
		c.movedDir(ch.Path, d, dst)
	}
	if known || into && s.isDir() {
		c.has(ch.Path, dst, !into && r.p == ch.From)
	} else {
		c.says(ch.Path, r.still(dst))
	}
}

// isBeside reports whether r, unknown to its author, is the copy of an open conflict of his with what is at p: there is one a lineage.
func (c *commit) isBeside(r ref, p id.Path) bool {
	for _, x := range c.open {
		if x.Path == p && x.CopyPath == r.p && x.LoserNode == c.node {
			return r.p != r.name && r.p.Dir() == p.Dir() && c.now(p).live() && !c.now(p).e.SameContent(c.now(r.p).e)
		}
	}
	return false
}

// moveBelow moves what is in the directory d, which has gone from one path to another. What earlier changes of the commit have put or left there goes along.
func (c *commit) moveBelow(ch meta.Change, from, dst id.Path, d whole, below []id.Path) {
	names, went := c.a[c.seq].names, map[id.Path]id.Path{from: dst}
	earlier := sorted(names)
	for _, p := range below {
		_, known := c.knowsIn(d, from, p)
		away := c.gaveUpIn(ch.From, from, p)
		name, dir, straight := p.Rebase(from, ch.Path), c.now(p).isDir(), went[p.Dir()].Join(p.Base())
		taken := c.now(straight).live()
		if went[p] = c.moveOne(p, straight, name, known && !away, false); away {
			c.says(name, nothing(name))
		} else if known && taken && (!dir || went[p] != straight) {
			c.has(name, went[p], false)
		}
	}
	for _, name := range earlier {
		if x := names[name]; x.p.Below(from) && went[x.p] != "" && !x.asSaid {
			if x.origin == x.p && x.base == c.rev {
				x.origin = went[x.p]
			}
			x.p = went[x.p]
			names[name] = x
		}
	}
}

// moveOne moves the thing at p, which its author calls name from now on, and returns where to. With its equal it becomes one; where
// something else is, it goes beside that.
func (c *commit) moveOne(p, to, name id.Path, known, alone bool) id.Path {
	s, over := c.now(p), c.now(to)
	if over.live() && over.e.SameContent(s.e) {
		c.leave(p, step{to: to, alone: alone, into: over.f})
		return to
	}
	if over.live() {
		x := meta.Conflict{Kind: meta.ConflictCreateCreate, Path: to, CopyPath: c.beside(to, s.isDir()), Winner: over.rev, Loser: c.rev}
		if s.e.Kind != over.e.Kind {
			x.Kind = meta.ConflictKinds
		}
		c.record(x)
		to, over = x.CopyPath, c.now(x.CopyPath)
	}
	n := state{rev: c.rev, f: s.f, e: s.e, wrote: s.wrote, from: p}
	if s.rev == c.rev {
		n.from = s.from
	}
	if known && to == name {
		n.own = c.node
	}
	c.leave(p, step{to: to, alone: alone})
	c.arrive(to, &n, over)
	c.draft[to] = n
	return to
}
