package plain

import (
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// put is an edit of what its author had, or something new.
func (c *commit) put(ch meta.Change) {
	r := c.had(ch.Path, ch.Base)
	c.putAs(ch, r, !r.unknown)
}

// putting is a put under way.
type putting struct {
	ch  meta.Change
	r   ref        // what its author had
	p   id.Path    // where it goes
	s   state      // what is there
	was meta.Entry // what the author changed
	// mask is what it changed in that: the content too where it says so or not, if history may not have it.
	mask meta.Fields
	none bool // its author knew nothing of what is there
}

func (x putting) content() bool { return x.mask&meta.FieldContent != 0 }

// putAs is put for what r says that the author had. again: it is nothing where the path had it
// since then.
func (c *commit) putAs(ch meta.Change, r ref, again bool) {
	c.naming = ch.Path
	p, other := c.follow(&r)
	x := putting{ch: ch, r: r, p: p, s: c.now(p), mask: ch.Mask}
	if !x.s.live() && x.s.rev < r.deleted && p != r.p {
		x.s = state{rev: r.deleted} // others deleted it, and moved its directory then
	}
	if r.beside && !x.s.live() {
		x.s = state{}
	}
	other = x.s.live() && (other || (p != ch.Path || r.own && x.s.rev > c.seen) && c.mine(x.s, p, ch.Path, r.own))
	x.none = r.rev == 0 || other
	seen := !other && c.knows(x.s, r, ch.Path)
	switch {
	case seen:
		x.was = x.s.e
	case !x.none && !c.otherwise(r, p, ch.Path):
		x.was = r.e
	}
	if !ch.Entry.SameContent(x.was) {
		x.mask |= meta.FieldContent
	}
	if seen {
		if x.content() && c.full(x) {
			x.was = meta.Entry{} // then no base is named
			c.putBeside(x, meta.ConflictKinds)
			return
		}
		c.write(x, over(x.s.e, ch.Entry, x.mask), false)
		return
	}
	again = again && !(x.s.rev == c.rev && x.s.live() && !c.called(x.s.f, ch.Path)) // he has put another file of his there, just now
	// An older state that comes back must not undo what came after.
	if again && !x.none && (!x.content() || !ch.Entry.SameContent(x.s.e)) || again && !other && x.clashes() {
		if old, ok := c.since(x); ok {
			c.calls(ch.Path, ref{f: old.f, p: p, rev: old.rev, e: old.e, was: old.rev, copied: r.copied, theirs: p == ch.Path || !x.content() && old.f.is() == x.s.f.is()})
			if x.s.f.is() != old.f.is() { // it was there then, not now
				all := c.a.names[ch.Path]
				all[len(all)-1].since = old.rev
			}
			return
		}
	}
	c.against(x)
}

// mine reports whether s, which is at p, is the author's own work that it calls otherwise than name.
func (c *commit) mine(s state, p, name id.Path, own bool) bool {
	named := own && s.named && s.came == s.rev // whatever is in it
	return s.by == c.node && (!s.unseen || named) && !s.copied && c.nameOf(p) != name && !c.madeAgain(s.f, name)
}

// otherwise reports whether r, at which an earlier proposal ended, is what the author made at p by another name than that: no base.
func (c *commit) otherwise(r ref, p, name id.Path) bool {
	s := c.then(r.origin(), r.rev)
	return r.own && r.origin() == p && s.live() && s.rev > c.seen && s.by == c.node && !s.unseen && !s.copied && !c.called(s.f, name)
}

// clashes: both made something there, and neither is a version of the other.
func (x putting) clashes() bool {
	e, s := x.ch.Entry, x.s
	return s.live() && x.content() && !e.SameContent(s.e) && !(s.e.Kind == meta.Dir && e.Kind == meta.Dir) &&
		(x.was.Kind == meta.Absent || !x.was.SameContent(s.e))
}

// against is a put whose author had not seen what is there.
func (c *commit) against(x putting) {
	e, s, mask := x.ch.Entry, x.s, x.mask
	switch {
	case !s.live():
		if x.was.Kind != meta.Absent { // an edit against a deletion wins
			c.record(meta.Conflict{Kind: meta.ConflictEditDelete, Path: x.p, Base: x.r.was, Winner: c.rev, Loser: s.rev})
		}
		c.write(x, e, false)
	case x.clashes():
		kind := meta.ConflictEditEdit
		switch {
		case e.Kind != s.e.Kind:
			kind = meta.ConflictKinds
		case x.was.Kind == meta.Absent:
			kind = meta.ConflictCreateCreate
		}
		c.putBeside(x, kind)
	case x.none: // the same on both sides: what is there stays
		if e.Kind != meta.Dir && c.mine(s, x.p, x.ch.Path, x.r.own) { // he has two files that are equal
			c.a.things[s.f.is()] = called{c.nameOf(x.p), c.seq}
		}
		c.write(x, s.e, false)
	case !x.content(): // attributes against content: merged
		c.write(x, over(s.e, e, mask), !e.SameContent(s.e))
	case !e.SameContent(s.e): // content against attributes: merged
		if c.full(x) {
			x.was = meta.Entry{}
			c.putBeside(x, meta.ConflictKinds)
			return
		}
		c.write(x, over(s.e, e, mask), false)
	default: // the same content on both sides: of the attributes, what the other one left alone
		mask &^= meta.FieldContent
		if e.Kind != meta.Dir && s.e.Mode != x.was.Mode {
			mask &^= meta.FieldMode
		}
		if e.Kind != meta.Dir && s.e.MTime != x.was.MTime {
			mask &^= meta.FieldMTime
		}
		c.write(x, over(s.e, e, mask), false)
	}
}

// full reports whether a directory has to stay for an entry of another kind: it gives way with all that is
// in it, as in a deletion, if the author had seen that.
func (c *commit) full(x putting) bool {
	return x.s.e.Kind == meta.Dir && x.ch.Entry.Kind != meta.Dir && !c.clear(x.p, x.r, x.ch.Path)
}

// clear removes a directory for an entry of another kind; false if there is something in it that
// the author had not seen.
func (c *commit) clear(p id.Path, r ref, name id.Path) bool {
	saved := map[id.Path]state{}
	for q, s := range c.draft {
		saved[q] = s
	}
	if len(c.clearBut(p, r, name)) == 0 {
		return true
	}
	c.draft = saved
	return false
}

// putBeside: the first committed stays, the other is committed beside it.
func (c *commit) putBeside(x putting, kind meta.ConflictKind) {
	e := x.ch.Entry
	to := c.beside(x.p, e.Kind == meta.Dir)
	c.parents(to)
	f := new(thing)
	c.set(to, state{f: f, e: e, wrote: c.rev, copied: true})
	k := meta.Conflict{Kind: kind, Path: x.p, CopyPath: to, Winner: x.s.rev, Loser: c.rev}
	if x.was.Kind != meta.Absent {
		k.Base = x.r.was
	}
	c.record(k)
	c.calls(x.ch.Path, ref{f: f, p: to, rev: c.rev, e: e, was: c.rev, copied: true})
}

// write makes e what is at x's place: another state of what is there, or something new. unseen: its
// content is not the author's.
func (c *commit) write(x putting, e meta.Entry, unseen bool) {
	if s := c.now(x.p); e != x.s.e {
		if !s.live() {
			c.parents(x.p)
			was := s
			if s = c.fresh(x.p, s); c.moving && was.to != "" {
				s.took = c.rev
			}
		}
		s.e, s.wrote, s.writer, s.unseen, s.copied, s.to = e, c.rev, c.node, unseen, x.r.copied, ""
		if unseen || x.r.copied {
			s.writer = id.Node{}
		}
		c.set(x.p, s)
	}
	r := ref{f: c.now(x.p).f, p: x.p, rev: c.rev, e: e, was: c.now(x.p).rev, copied: x.r.copied}
	if unseen || !x.ch.Entry.SameContent(e) {
		r.f, r.rev, r.e, r.was, r.from = x.r.f, x.r.rev, x.r.e, x.r.was, x.r.origin()
		r.merged = e.Kind == x.ch.Entry.Kind
	}
	r.found = x.p == x.ch.Path && x.s.live() && x.ch.Entry.SameContent(x.s.e) && x.r.f.is() != x.s.f.is()
	r.theirs = x.p == x.ch.Path && unseen || e == x.s.e // what is there says nothing of the author's name for it
	c.calls(x.ch.Path, r)
	if e == x.s.e && r.f != nil && r.f.is() != x.s.f.is() { // attributes that another kind has no use for: he has what was there before
		all := c.a.names[x.ch.Path]
		all[len(all)-1].since = x.r.stood()
	}
}

// fresh is what is made at p, which is absent as s says: what a commit deletes and makes anew is one
// thing, for history.
func (c *commit) fresh(p id.Path, s state) state {
	if was := c.at(p, c.head); s.rev == c.rev && s.to == "" && was.live() {
		return was
	}
	return state{f: new(thing)}
}

// since finds what x puts among what the path was after x's base, up to the head.
func (c *commit) since(x putting) (state, bool) {
	e, mask := x.ch.Entry, x.mask
	if x.content() {
		mask = 0
	}
	all := c.past[x.p]
	for i := len(all) - 1; i >= 0 && all[i].rev > x.r.rev; i-- {
		if s := all[i]; s.e.SameContent(e) && over(s.e, e, mask) == s.e {
			return s, true
		}
		if all[i].came == all[i].rev && x.p != x.r.origin() {
			break // before it another thing was here
		}
	}
	return state{}, false
}

// over is what was with the masked fields of e.
func over(was, e meta.Entry, mask meta.Fields) meta.Entry {
	if was.Kind != e.Kind {
		if mask&meta.FieldContent == 0 {
			return was
		}
		return e
	}
	if mask&meta.FieldContent != 0 {
		was.Size, was.Content, was.Manifest, was.Target = e.Size, e.Content, e.Manifest, e.Target
	}
	if mask&meta.FieldMode != 0 {
		was.Mode = e.Mode
	}
	if mask&meta.FieldMTime != 0 {
		was.MTime = e.MTime
	}
	return was
}

// parents makes the directories above p that are not there.
func (c *commit) parents(p id.Path) { c.parentsOf(p, c.naming) }

// parentsOf is parents for what the author calls name: it gives its names to what is made.
func (c *commit) parentsOf(p, name id.Path) {
	d := p.Dir()
	if d == "" || c.now(d).live() {
		return
	}
	by := d
	if p.Base() == name.Base() && name.Dir() != "" {
		by = name.Dir()
	}
	c.parentsOf(d, by)
	mode := uint32(0o755)
	if s := c.now(d); s.rev != 0 {
		if was := c.then(d, s.rev-1); was.e.Kind == meta.Dir {
			mode = was.e.Mode
		}
	}
	s := c.fresh(d, c.now(d))
	s.e, s.wrote, s.writer, s.unseen, s.copied = meta.Entry{Kind: meta.Dir, Mode: mode}, c.rev, c.node, false, false
	c.set(d, s)
	if by != d {
		c.a.things[s.f.is()] = called{by, c.seq}
	}
}
