package meta

import (
	"github.com/lockstep-sync/lockstep/internal/id"
)

// target is what the author of a change has by a name, and where that is in this history.
type target struct {
	name id.Path // what the author calls it
	// origin at base is the version that he has. origin is "" where he has nothing; base is then up to where he knows that, or none.
	origin id.Path
	base   Base
	// path is where the entry was at the revision since. What became of it after that has to be followed.
	path  id.Path
	since id.Revision
	// via is Accepted while path is what the author named, else Copied or Followed; conflict is the record that sent it elsewhere.
	via      OutcomeKind
	conflict uint64
	// deleted is the revision in which others deleted the entry, 0 if that is not known.
	deleted id.Revision
	// other: a live entry at path is not the one that the author had.
	other bool
	// beside: a directory above it had to go beside what others have.
	beside bool
	// own is the proposal that the change is built on, 0 if its base is none or a revision.
	own id.Sequence
	// unknown: the author has there what history did not know any more when it was moved, or whose outcome is withheld.
	unknown bool
}

// unnamed is the target of a name by which the author has nothing.
func unnamed(p id.Path) target { return target{name: p, path: p, via: Accepted} }

// named is the target of the version of p at b.
func named(p id.Path, b Base) target {
	return target{name: p, origin: p, base: b, path: p, since: b.Revision, via: Accepted}
}

// to returns t at another path.
func (t target) to(p id.Path) target {
	if p != t.path && t.via == Accepted {
		t.via = Followed
	}
	t.path = p
	return t
}

// resolve turns the path and base that the author named for op into those of this history. A base that it does not hold is none.
func (c *commit) resolve(p id.Path, b Base, op Op) (target, error) {
	if b.Own == 0 {
		if ok, err := c.holds(b); err != nil || !ok {
			return unnamed(p), err
		}
		return named(p, b), nil
	}
	if b.Own == c.seq {
		return c.resolveOwn(p, &c.said, op)
	}
	t := unnamed(p)
	if t.base, t.own = b, b.Own; b.Own > c.seq {
		return t, nil
	}
	o, err := c.ownOutcome(b.Own)
	if err != nil || o == nil {
		if t.unknown = c.withheld(b.Own); t.unknown {
			t.base = Base{}
		}
		return t, err
	}
	return c.resolveOwn(p, o, op)
}

// resolveOwn is what the author has at p after his proposal o: what its outcome says of that name; else what he had by it in a directory
// that he moved; else what he has made there as he said; else nothing.
func (c *commit) resolveOwn(p id.Path, o *ownOutcome, op Op) (target, error) {
	t := unnamed(p)
	t.base, t.since, t.own = o.head, o.head.Revision, o.Sequence
	if x, ok := o.of(p); ok {
		return c.resolveSaid(t, x)
	}
	d, moved := o.movedAbove(p)
	v, _, err := c.at(p, o.head.Revision)
	if err != nil {
		return t, err
	}
	if v.live() && (!moved || d.at == d.name) && (v.Revision == o.Revision || !moved && !o.spokeAbove(p)) {
		if mine, err := c.made(v); err != nil || mine {
			t.origin = p
			return t, err
		}
	}
	if !moved {
		return t, nil
	}
	if x, ok := o.of(d.name); ok && d.at != d.name {
		t.via, t.conflict = x.via(), x.Conflict
	}
	return c.resolveBelow(t.to(p.Rebase(d.name, d.at)), d, v, op)
}

// resolveSaid is resolveOwn for a name of which the outcome speaks.
func (c *commit) resolveSaid(t target, x ChangeOutcome) (_ target, err error) {
	if x.Kind == Refused {
		t.unknown, err = c.hasPruned()
		return t, err
	}
	if over, err := c.isOver(x); err != nil || over {
		return t, err
	}
	if x.Path != "" && x.Path != t.name {
		t.path, t.via, t.conflict = x.Path, x.via(), x.Conflict
	}
	if x.role == lacks || x.Path == "" || x.Base.IsNone() {
		return t, nil
	}
	t.origin, t.base = x.origin(), x.Base
	if x.Kind == Dropped && t.origin == t.path && t.via == Followed { // a deletion of what lost says so by its base alone
		if v, _, err := c.at(t.origin, t.base.Revision); err != nil || v.copied {
			t.via = Copied
			return t, err
		}
	}
	return t, nil
}

// resolveBelow is resolveOwn for a name in the directory d, which the author has moved; atName is what history had by that name then.
// He has what he had by the old name, wherever directories have taken it. What others had moved out is his for a move alone, which says
// that he has something: a put may be of a new file, and must not go over that one.
func (c *commit) resolveBelow(t target, d movedDir, atName version, op Op) (target, error) {
	had, base, err := c.hadIn(d, t.name.Rebase(d.name, d.origin))
	switch {
	case err != nil || !had.live():
		return t, err
	case t.path == t.name && atName.Entry == had.Entry && !had.isDir():
		t.origin = t.path
		return t, nil
	case op == OpMove:
		t.origin, t.base, t.path, t.since = had.Path, base, had.Path, base.Revision
		return t, nil
	}
	w, err := c.trackUntil(had.Path, base.Revision, had.isDir(), t.since)
	if err != nil || w.alone {
		return t, err
	}
	if t.origin, t.base = had.Path, base; w.live() {
		return t.to(w.Path), nil
	}
	t.deleted = w.Revision
	return t, nil
}

// movedDir is a directory that an author has moved or deleted with all that is in it.
type movedDir struct {
	name   id.Path // his new one
	at     id.Path // where it is after the proposal
	origin id.Path // where he had it from
	// He had in it what was there at seen, and his own work up to until.
	seen, until id.Revision
}

// wholeOf is the directory that t names, before it is moved. Where he may have given it another name, what he made by the old one after
// others had ended it is not in it.
func (c *commit) wholeOf(t target) (movedDir, error) {
	d := movedDir{origin: t.origin, seen: c.seen.Revision, until: c.head.Revision}
	if t.own == 0 {
		return d, nil
	}
	end, found, err := c.ended(t.origin, t.base.Revision, true)
	if found {
		d.until = max(d.seen, end.Revision-1)
	}
	return d, err
}

// hadIn is the version that the author of d had at p, which is below its origin, and the base that names it.
func (c *commit) hadIn(d movedDir, p id.Path) (had version, base Base, err error) {
	if d.origin == "" {
		return had, base, nil
	}
	n, r := 0, d.seen
	err = c.scan(p, d.until, d.seen+1, func(v version) (bool, error) {
		mine, err := c.made(v)
		if n++; mine {
			r = v.Revision
		} else if n == maxScan || v.discontinuous {
			r = 0
		}
		return r == d.seen && n < maxScan, err
	})
	if err != nil || r == 0 {
		return had, base, err
	}
	if had, _, err = c.at(p, r); err != nil {
		return had, base, err
	}
	h, _, err := c.header(r)
	return had, h.Base(), err
}

// holds reports whether b names a revision of this history.
func (c *commit) holds(b Base) (bool, error) {
	switch {
	case b.Revision == 0 || b.Revision > c.head.Revision:
		return false, nil
	case b.Revision == c.head.Revision:
		return b.Hash == c.head.Hash, nil
	}
	h, ok, err := c.header(b.Revision)
	return ok && h.Hash.Prefix() == b.Hash, err
}

// baseOf is the version that the author has as t; none where he has nothing, or history has dropped it.
func (c *commit) baseOf(t target) (version, error) {
	if t.origin == "" {
		return version{}, nil
	}
	v, _, err := c.at(t.origin, t.base.Revision)
	return v, err
}
