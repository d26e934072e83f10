package plain

import (
	"cmp"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// put is an edit of what its author had, or something new.
func (c *commit) put(ch meta.Change) { c.putAs(ch, c.had(ch.Path, ch.Base, false), true) }

// putting is a put under way.
type putting struct {
	ch  meta.Change
	r   ref        // what its author had
	p   id.Path    // where it goes
	s   state      // what is there
	was meta.Entry // what the author changed
	// mask is what it changed in that: the content too where it says so or not, if history may not have it.
	mask    meta.Fields
	none    bool        // its author knew nothing of what is there
	deleted id.Revision // others have deleted what he had
	other   bool        // and something else is at its last place; directories are all alike
	beside  bool        // a directory above it had to go beside what others have
}

func (x putting) content() bool { return x.mask&meta.FieldContent != 0 }

// locate finds where a put goes: it meets what is at its place, or follows its thing, to the last place of that if it was deleted.
func (c *commit) locate(ch meta.Change, r ref) putting {
	x := putting{ch: ch, r: r, p: r.p, mask: ch.Mask}
	w, away := c.away(r)
	if x.deleted = r.deleted; away {
		x.p, x.deleted = c.last(w), w.deleted
	} else if r.origin == "" || !c.now(r.p).live() {
		x.p = c.anew(r)
	}
	x.p, x.beside = c.clear(x.p, r)
	x.s = c.now(x.p)
	x.other = away && x.deleted != 0 && x.s.live() && !(x.s.isDir() && c.of(r).isDir())
	x.none = r.none() || x.other || x.s.live() && r.origin == ""
	return x
}

// putAs is put for what r says that the author had. again: it is nothing where the path had it
// since then.
func (c *commit) putAs(ch meta.Change, r ref, again bool) {
	x := c.locate(ch, r)
	seen := x.s.live() && !x.other && c.knows(x.s, x.p, r) || !x.s.live() && x.beside
	switch {
	case seen:
		x.was = x.s.e
	case !x.none && (x.s.live() || x.deleted != 0):
		x.was = c.of(r).e
	}
	if !ch.Entry.SameContent(x.was) {
		x.mask |= meta.FieldContent
	}
	if seen {
		c.replace(x, over(x.s.e, ch.Entry, x.mask))
		return
	}
	// An older state that comes back must not undo what came after.
	again = again && x.s.rev != c.rev && !(x.s.live() && (x.other || r.origin == "" && x.p != r.name))
	if again && (!x.none && (!x.content() || !ch.Entry.SameContent(x.s.e)) || x.clashes()) {
		if old := c.since(x); old != 0 {
			c.says(ch.Path, version(x.p, old))
			return
		}
	}
	c.against(x)
}

// clashes: both made something there, and neither is a version of the other.
func (x putting) clashes() bool {
	e, s := x.ch.Entry, x.s
	return s.live() && x.content() && !e.SameContent(s.e) && (x.was.Kind == meta.Absent || !x.was.SameContent(s.e))
}

// against is a put whose author had not seen what is there.
func (c *commit) against(x putting) {
	e, s, mask := x.ch.Entry, x.s, x.mask
	switch {
	case !s.live():
		if x.was.Kind != meta.Absent { // an edit against a deletion wins
			c.record(meta.Conflict{Kind: meta.ConflictEditDelete, Path: x.p, Base: c.of(x.r).rev, Winner: c.rev, Loser: x.deleted})
		}
		c.replace(x, e)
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
		c.replace(x, s.e)
	case !x.content() || !e.SameContent(s.e) || s.isDir(): // attributes against content, or the other way round: merged
		c.replace(x, over(s.e, e, mask))
	default: // the same content on both sides: of the attributes, what the other one left alone
		if s.e.Mode != x.was.Mode {
			mask &^= meta.FieldMode
		}
		if s.e.MTime != x.was.MTime {
			mask &^= meta.FieldMTime
		}
		c.replace(x, over(s.e, e, mask))
	}
}

// putBeside: the first committed stays, the other is committed beside it.
func (c *commit) putBeside(x putting, kind meta.ConflictKind) {
	k := meta.Conflict{Kind: kind, Path: x.p, CopyPath: c.beside(x.p, x.ch.Entry.Kind == meta.Dir), Winner: x.s.rev, Loser: c.rev}
	if x.was.Kind != meta.Absent {
		k.Base = c.of(x.r).rev
	}
	c.write(k.CopyPath, x.ch.Entry, false)
	c.record(k)
	c.has(x.ch.Path, k.CopyPath, false)
}

// replace makes e what is at x's place. Where that does not make way it goes beside.
func (c *commit) replace(x putting, e meta.Entry) {
	r := x.r
	if r.p = x.p; x.s.live() && !e.SameContent(x.s.e) && !c.makeWay(r) {
		kind := meta.ConflictKinds
		if x.was = (meta.Entry{}); e.Kind == x.s.e.Kind {
			kind = meta.ConflictCreateCreate
		}
		c.putBeside(x, kind)
		return
	}
	his, named := x.ch.Entry.SameContent(e), x.p == x.ch.Path
	if e != x.s.e {
		c.parents(x.p, named)
		both := x.s.isDir() && e.Kind == meta.Dir && x.s.rev == c.rev && x.s.own == c.node // he has just made it by that name
		c.write(x.p, e, his && (named || both))
	}
	if his {
		c.has(x.ch.Path, x.p, e != x.s.e && (!x.s.live() && x.deleted == 0 || c.knows(x.s, x.p, x.r)))
	} else {
		c.says(x.ch.Path, x.r.still(x.p))
	}
}

// since finds the newest revision after x's base at which the path was what x puts, 0 if there is none.
func (c *commit) since(x putting) id.Revision {
	e, mask := x.ch.Entry, x.mask
	if x.content() {
		mask = 0
	}
	for _, s := range slices.Backward(c.past[x.p]) {
		if s.rev <= x.r.base {
			break
		}
		other := !s.isDir() && !s.back && s.own != c.node && c.madeBy(s.rev) == c.node // he has brought it here by another name
		if s.e.SameContent(e) && over(s.e, e, mask) == s.e && !(other && !x.s.live() && x.p == x.r.name) {
			return s.rev
		}
		if s.from != "" && x.p != cmp.Or(x.r.origin, x.r.name) {
			break // before it another thing was here
		}
	}
	return 0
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
