package plain

import (
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// move is a rename, of a directory with all that is in it, whoever put it there.
func (c *commit) move(ch meta.Change) {
	c.moving = ch.Mask != 0 // others are of old logs: see meta.MoveGivesWay
	defer func() { c.moving, c.moves = false, "" }()
	r := c.had(ch.From, ch.Base)
	p, gone := c.source(&r, ch.From)
	if gone {
		c.calls(ch.From, ref{p: ch.From})
		c.moveGone(ch, r)
		c.calls(ch.From, ref{p: ch.From}) // whatever the new name needed
		return
	}
	c.moveFrom(ch, r, p)
}

// moveFrom is move for what is at p, of which its author had r.
func (c *commit) moveFrom(ch meta.Change, r ref, p id.Path) {
	s := c.now(p)
	c.naming, c.moves = ch.Path, p
	to := c.anew(ch.Path)
	dst, _ := c.follow(&to)
	if dst == p || dst.Below(p) || p.Below(dst) {
		c.renames(ch)
		c.calls(ch.From, ref{p: ch.From})
		c.callsIt(ch, r, p)
		return
	}
	over, copied, known := c.now(dst), to.copied, c.knows(s, r, ch.From)
	if over.live() {
		switch {
		case over.e.Kind == meta.Dir && s.e.Kind == meta.Dir: // two directories become one
		case over.e.Kind != meta.Dir && dst == ch.Path && over.by == c.node && !over.unseen && !over.copied && c.called(over.f, ch.Path):
			// its own file, that it moved another one over
		case over.e.SameContent(s.e): // the same is there already: only the old name goes
			c.join(p, s, dst, true)
			c.left(ch, p)
			n := ref{f: over.f, p: dst, rev: c.rev, e: over.e, was: c.rev}
			if !known {
				n.rev, n.e, n.was, n.from = r.rev, r.e, r.was, r.origin()
			}
			c.calls(ch.Path, n)
			return
		default: // two are moved to one place, or others made something there
			dst, copied = c.moveBeside(dst, over, s), true
		}
	}
	c.parents(dst)
	c.tookAlong(ch, p, r)
	c.rename(ch, p, dst, func() { c.moveTree(p, dst, copied, r, ch) })
	c.takeAlong(ch.From, p, dst)
	if over.e.Kind == meta.Dir && !copied || s.e.Kind == meta.Dir && s.wrote == c.rev {
		c.forgets(ch.Path, dst)
	}
	c.left(ch, p)
	n := ref{f: c.now(dst).f, p: dst, rev: c.rev, e: s.e, was: c.rev, copied: copied}
	if !known && c.now(dst).rev == c.rev { // else two directories have become one
		n.rev, n.e, n.was, n.from = r.rev, r.e, r.was, r.origin()
	}
	c.calls(ch.Path, n)
}

// source is where what the author moves is now, which it calls name. gone: others have moved or deleted it.
func (c *commit) source(r *ref, name id.Path) (p id.Path, gone bool) {
	p = r.p
	s := c.now(p)
	if x := c.then(p, r.stood()); r.from != "" && r.f != nil && !r.met && !r.merged && x.live() && x.f.is() != r.f.is() && !s.live() {
		return p, true // what is in its directory by that name is another: others had moved it out before
	}
	if r.f != nil && s.live() && s.rev == c.rev && s.f.is() != r.f && !r.kindOf(s) {
		return p, true // a directory that he has just made, where his file was last
	}
	if c.retyped(*r, name) != 0 {
		return p, true
	}
	f, end := c.heir(*r)
	if s.live() && (r.rev == 0 || c.knows(s, *r, name) || end.rev == 0 || f == nil || s.f.is() == f) {
		return p, false
	}
	if f != nil && r.f != nil { // else history did not know it by that name, whatever came there since
		r.f = f
	}
	between := s.rev == 0 && r.from != "" // it had that name within a commit alone
	if r.f == nil || between || r.f.at == p || c.now(r.f.at).f.is() != r.f || r.f.alone >= end.rev || !r.kindOf(c.now(r.f.at)) {
		return p, true
	}
	r.along = true
	return r.f.at, false // others moved its directory: it is moved from there
}

// retyped is the revision in which others put a directory in the place of the author's file, or the other way round, where
// that is still so; else 0. What he had was deleted by that.
func (c *commit) retyped(r ref, name id.Path) id.Revision {
	s := c.now(r.p)
	if _, end := c.heir(r); end.rev != 0 || r.rev == 0 || r.f == nil || r.p != r.origin() || s.rev == c.rev || r.kindOf(s) || c.knows(s, r, name) {
		return 0
	}
	for _, x := range c.past[r.p] {
		if x.rev > r.stood() && !r.kindOf(x) {
			return x.rev
		}
	}
	return 0
}

// kindOf reports whether s is a directory if the author's is one, and else none.
func (r ref) kindOf(s state) bool { return (s.e.Kind == meta.Dir) == (r.e.Kind == meta.Dir) }

// rename does a move, and then gives what the author has in a directory by its own proposals the names
// that follow from it, where the move itself says nothing of them.
func (c *commit) rename(ch meta.Change, p, dst id.Path, move func()) {
	if c.now(p).e.Kind != meta.Dir {
		move()
		return
	}
	had, said, there := map[id.Path]ref{}, map[id.Path]int{}, map[id.Path]bool{}
	for q := range c.a.names {
		if x, _ := c.a.name(q, c.seq); x.f != nil && q.Below(ch.From) {
			to := q.Rebase(ch.From, ch.Path)
			had[q], said[to], there[q] = x, len(c.a.names[to]), x.p == q.Rebase(ch.From, p) && c.now(x.p).f.is() == x.f
		}
	}
	move()
	for _, q := range sorted(had) {
		x, to := had[q], q.Rebase(ch.From, ch.Path)
		gone := ref{p: q}
		if p == ch.From {
			gone.rev = c.rev
		}
		c.calls(q, gone)
		switch {
		case len(c.a.names[to]) != said[to]:
		case there[q]:
			x.p, x.rev, x.was = x.p.Rebase(p, dst), c.rev, c.rev
			if f := x.f.is(); c.now(f.at).f.is() == f {
				x.p = f.at // a directory above it may have had to go beside what is there
			}
			c.calls(to, x)
		default: // it was elsewhere before, or nowhere: see tookAlong
			x.seq = c.seq
			c.a.lost[to], c.a.things[x.f] = x, called{to, c.seq}
		}
	}
	c.renameThings(ch)
}

// takeAlong: what this commit has put into a directory, or left there, which its author calls otherwise, goes with that.
func (c *commit) takeAlong(name, p, dst id.Path) {
	for q, all := range c.a.names {
		for i, x := range all {
			if x.seq != c.seq || !x.p.Below(p) || q.Within(name) {
				continue
			}
			if x.rev < c.rev {
				all[i].from = x.origin()
			}
			all[i].p = x.p.Rebase(p, dst)
			if f := x.f.is(); f != nil && c.now(f.at).f.is() == f {
				all[i].p = f.at // beside what is there, perhaps
			}
		}
	}
	for i, t := range c.turned {
		if t.to.Below(p) && !t.from.Within(name) {
			c.turned[i].to = t.to.Rebase(p, dst)
		}
	}
}

// left notes what the author has at the old path.
func (c *commit) left(ch meta.Change, p id.Path) {
	if p == ch.From {
		c.calls(ch.From, ref{p: ch.From, rev: c.rev})
	} else {
		c.calls(ch.From, ref{p: ch.From})
	}
}

// join is for a move of what is at its target already. alone: not along with a directory.
func (c *commit) join(p id.Path, s state, to id.Path, alone bool) {
	over := c.now(to)
	c.set(p, state{to: to})
	if f := s.f.is(); f != over.f.is() {
		f.into = over.f.is()
		if alone {
			f.into.alone = max(f.into.alone, c.rev)
		}
		if over.e.Kind == meta.Dir {
			c.a.joined[f.into] = true
		}
		delete(c.a.things, f)
	}
}

// moveBeside: two moved to one place, or what is there was made meanwhile.
func (c *commit) moveBeside(p id.Path, over, s state) id.Path {
	to := c.beside(p, s.e.Kind == meta.Dir)
	kind := meta.ConflictCreateCreate
	if s.e.Kind != over.e.Kind {
		kind = meta.ConflictKinds
	}
	c.record(meta.Conflict{Kind: kind, Path: p, CopyPath: to, Winner: over.rev, Loser: c.rev})
	return to
}

// moveTree moves all that is within p. Two directories become one, and what clashes in them is kept
// apart one by one.
func (c *commit) moveTree(p, dst id.Path, copied bool, r ref, ch meta.Change) {
	var beside []turned
	into := c.now(dst).e.Kind == meta.Dir && c.now(p).e.Kind == meta.Dir
	for _, q := range append([]id.Path{p}, c.under(p)...) {
		s := c.now(q)
		had, known := c.hadIn(q, p, r), c.knowsIn(q, p, r, ch.From)
		name := q.Rebase(p, ch.Path)
		// He had moved it out, and others brought it back; what had to go beside theirs is no such thing.
		elsewhere := !c.called(s.f, q.Rebase(p, ch.From)) && (known || !s.copied || s.by != c.node)
		straight := q.Rebase(p, dst)
		to := straight
		for i := len(beside) - 1; i >= 0; i-- {
			if straight.Within(beside[i].from) {
				to = straight.Rebase(beside[i].from, beside[i].to)
				break
			}
		}
		if over := c.now(to); into && over.live() {
			if over.e.SameContent(s.e) {
				c.join(q, s, to, q == p)
				if q != p && s.e.Kind != meta.Dir {
					if had.from, had.p = had.origin(), to; known {
						had = ref{f: over.f, p: to, rev: c.rev, e: over.e, was: c.rev}
					}
					if elsewhere {
						had = ref{p: name}
					}
					c.calls(name, had)
				}
				continue
			}
			if q != p {
				next := c.moveBeside(to, over, s)
				beside = append(beside, turned{to, next})
				to = next
				n := ref{f: s.f, p: to, rev: c.rev, e: s.e, was: c.rev, copied: true}
				if elsewhere {
					n = ref{p: name}
				}
				c.calls(name, n)
			}
		}
		if q != p && !known {
			if had.from, had.p = had.origin(), to; elsewhere && (had.f == s.f.is() || s.by == c.node && !s.unseen && !s.copied && s.rev > c.seen) {
				had = ref{p: name}
			}
			had.theirs = had.f != s.f.is()                                             // that he had another thing there says nothing of where that is
			had.merged = had.theirs && had.f != nil && c.now(had.f.at).f.is() != had.f // his was deleted: this has its place
			c.calls(name, had)
		}
		c.moveOne(q, to, s, known, copied || to != straight, q == p)
	}
}

func (c *commit) moveOne(p, to id.Path, s state, known, copied, alone bool) {
	over := c.now(to)
	n := state{f: s.f, e: s.e, wrote: s.wrote, writer: s.writer, came: c.rev, mover: c.node, named: alone, unseen: !known, copied: copied}
	if !over.live() && over.to != "" && c.moving {
		n.took = c.rev
	}
	if alone {
		s.f.alone = c.rev
	}
	c.set(to, n)
	c.set(p, state{to: to})
	s.f.at = to
}
