package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// whereNow is where the entry is now that the author had, from the tombstone that ended it:
// where it was moved, or a rollback, which writes no moves, has brought it back; the path
// is "" if it is nowhere.
func (c *commit) whereNow(tomb version, had target) (id.Path, version, error) {
	at, v, err := c.movedTo(tomb)
	if err != nil || had.base.IsNone() {
		return at, v, err
	}
	p, was, err := c.sameEntry(had.origin, had.base.Revision, c.head.Revision)
	if err != nil || p == "" || p == at {
		return at, v, err
	}
	if p != had.origin && at != "" && v.Revision < c.rev { // of two that it has become, the one that its tombstones lead to
		if same, err := c.oneBirth(at, p); err != nil || same {
			return at, v, err
		}
	}
	now, _, err := c.newest(p)
	if err != nil || now.Revision == was.Revision {
		return p, now, err
	}
	if next, moved, err := c.movedTo(now); err != nil || next != "" && next != p {
		return next, moved, err // this commit has moved it on
	}
	return at, v, nil
}

// another reports whether head, which is where the author's entry was, is another one: a rollback
// has put it in its place, and writes no tombstone.
func (c *commit) another(src target, head version) (bool, error) {
	if head.Revision == c.rev || head.Entry.Kind == Dir {
		return false, nil // of a directory, what is in it counts
	}
	if back, err := c.rolledBack(src.path, src.stood()); err != nil || !back {
		return false, err
	}
	was, err := c.birthOf(src.origin, src.base.Revision)
	if err != nil || was == (birth{}) {
		return false, err
	}
	is, err := c.birthOf(src.path, head.Revision)
	return is != was && is != (birth{}), err
}

// rolledBack reports whether a rollback has changed p after r.
func (c *commit) rolledBack(p id.Path, r id.Revision) (is bool, err error) {
	d, err := c.past()
	if err != nil {
		return false, err
	}
	n := 0
	err = d.versions(c.folder, p, c.head.Revision, r+1, func(v version) (bool, error) {
		h, _, err := c.header(v.Revision)
		is = h.Origin == OriginRollback
		n++
		return !is && n < maxScan, err
	})
	return is, err
}

// movedTo follows a tombstone to where the entry is now, not to what took a place that
// it had meanwhile; the path is "" if it is nowhere.
func (c *commit) movedTo(v version) (id.Path, version, error) {
	last, _, err := c.lastPlace(v)
	if err != nil || !last.live() {
		return "", version{}, err
	}
	return last.Path, last, nil
}

// samePlace reports whether an author who gives an entry the name p gives it the one that it has
// at at: others may have moved the directory.
func (c *commit) samePlace(p, at id.Path) (bool, error) {
	if p == at || p.Base() != at.Base() || p.Dir() == "" {
		return p == at, nil
	}
	d, ok, err := c.newest(c.redirected(p.Dir()))
	if err != nil || !ok {
		return false, err
	}
	if d.live() {
		return d.Path == at.Dir(), nil
	}
	dir, _, err := c.movedTo(d)
	for i := 0; err == nil && dir == "" && d.went() != "" && i < maxHops; i++ { // deleted there, and made again perhaps: see place
		if d, _, err = c.newest(d.went()); d.live() {
			dir = d.Path
		}
	}
	return dir != "" && dir == at.Dir(), err
}

// lastPlace follows a tombstone to what the entry is now, or to the tombstone that it left
// where it was deleted. carried: only directories above it were moved, not the entry itself.
func (c *commit) lastPlace(v version) (last version, carried bool, err error) {
	carried = v.went() != ""
	for i := 0; v.went() != "" && i < maxHops; i++ {
		if carried {
			if carried, err = c.tookAlong(v); err != nil {
				return v, false, err
			}
		}
		end, found, err := c.ended(v.went(), v.Revision)
		if err != nil {
			return v, false, err
		}
		if !found {
			next, ok, err := c.newest(v.went())
			if err != nil || !ok || next.live() {
				return next, carried, err
			}
			end = next
		}
		v = end
	}
	return v, carried, nil
}

// tookAlong reports whether the move that left the tombstone v was of a directory above it.
func (c *commit) tookAlong(v version) (bool, error) {
	d := v.Path.Dir()
	if d == "" {
		return false, nil
	}
	above, _, err := c.newest(d)
	if err == nil && above.Revision != v.Revision {
		above, _, err = c.at(d, v.Revision)
	}
	if err != nil || above.Revision != v.Revision || above.went() == "" {
		return false, err
	}
	to := v.Path.Rebase(d, above.went())
	if to == v.went() || to.Dir() != v.went().Dir() {
		return to == v.went(), nil
	}
	x, _, err := c.at(v.went(), v.Revision) // it may have had to go beside what was there
	return x.Revision == v.Revision && x.copied, err
}

// ended is the first tombstone of p after r, or what took the place in the very commit that
// moved its entry away: what ended the entry that was there then, whatever was made and
// moved there since. Where that may have been dropped it is a deletion: nothing is followed.
func (c *commit) ended(p id.Path, r id.Revision) (end version, found bool, err error) {
	d, err := c.past()
	if err != nil {
		return end, false, err
	}
	err = d.versions(c.folder, p, c.head.Revision, r+1, func(v version) (bool, error) {
		ends := !v.live() && !v.hidden()
		if v.live() && v.left != "" {
			ends = v.gap && !v.parted // edits alone: something was there
			if !v.gap {
				was, _, err := d.at(c.folder, p, v.Revision-1)
				if err != nil {
					return false, err
				}
				ends = was.live()
			}
		}
		if ends {
			end, found = v, true
		}
		if v.parted {
			end, found = version{Version: Version{Path: p, Revision: v.Revision}}, true
		}
		return true, nil
	})
	return end, found, err
}

// gaveWay reports whether others have moved what the author had at t.path elsewhere, and h,
// which is there now, into its place: neither is a version of the other.
func (c *commit) gaveWay(t target, h version) (bool, error) {
	if t.base.IsNone() || h.Revision <= t.stood() {
		return false, nil
	}
	d, err := c.past()
	if err != nil {
		return false, err
	}
	took := h.Revision == c.rev && h.left != ""
	err = d.versions(c.folder, t.path, c.head.Revision, t.stood()+1, func(v version) (bool, error) {
		if took {
			return false, nil
		}
		if took = v.live() && v.left != ""; took || !v.live() || v.From != "" || v.parted {
			return false, nil
		}
		by, _, err := c.header(v.Revision)
		return by.Origin != OriginRollback, err // which may have brought back what was here
	})
	if err != nil || !took {
		return false, err
	}
	if known, err := c.knows(h, t.base, t.origin); err != nil || known {
		return false, err
	}
	if was, _, err := c.at(t.origin, t.base.Revision); err != nil || !was.live() {
		return false, err
	}
	end, _, err := c.ended(t.path, t.stood())
	if err != nil {
		return false, err
	}
	last, _, err := c.lastPlace(end)
	if err != nil || last.Path == "" || last.Path == t.path {
		return false, err // it came back
	}
	if h.Revision != c.rev { // also where something was made in the place that it left then
		was, err := c.birthOf(t.origin, t.base.Revision)
		if err != nil {
			return false, err
		}
		if is, err := c.birthOf(t.path, h.Revision); err != nil || is == was && is != (birth{}) {
			return false, err
		}
	}
	if !IsBackup(t.path, last.Path) {
		return true, nil
	}
	return c.wentRound(t.path, t.base.Revision)
}

// wentRound reports whether the names of p and others were exchanged since r: what is at p now
// was elsewhere then, what is there now elsewhere again, and so on, back to p.
func (c *commit) wentRound(p id.Path, r id.Revision) (bool, error) {
	at := p
	for range maxHops {
		was, _, err := c.sameEntry(at, c.head.Revision, r)
		if err != nil || was == "" || was == at {
			return false, err
		}
		if was == p {
			return true, nil
		}
		at = was
	}
	return false, nil
}

// birth is where and when an entry was made: what tells it from others that had its
// paths. Zero is none, or one that is too old to be followed.
type birth struct {
	path id.Path
	rev  id.Revision
}

// birthOf follows the entry that is at p at revision r back to where it was made: along the
// moves that brought it, and for what a rollback wrote, which writes no moves, on at that
// one's target.
func (c *commit) birthOf(p id.Path, r id.Revision) (b birth, err error) {
	d, err := c.past()
	if err != nil {
		return b, err
	}
	seen := 0
	for range maxHops {
		b = birth{}
		if _, gone, err := c.wasDropped(r); err != nil {
			return b, err
		} else if gone {
			if _, ok, err := c.at(p, r); err != nil || !ok {
				return b, err
			}
		}
		next := id.Path("")
		err := d.versions(c.folder, p, r, 0, func(v version) (bool, error) {
			if seen++; !v.live() || seen > maxScan {
				return false, nil
			}
			if v.moved {
				next, r = v.From, v.Revision-1
				return false, nil
			}
			if v.left != "" {
				b = birth{p, v.Revision}
				return false, nil
			}
			h, ok, err := c.header(v.Revision)
			if err != nil {
				return false, err
			}
			if ok && h.Origin == OriginRollback {
				next, r = p, h.Target
				return false, nil
			}
			b = birth{p, v.Revision}
			return !v.parted, nil
		})
		if err != nil || seen > maxScan {
			return birth{}, err
		}
		if next == "" {
			return b, nil
		}
		p = next
	}
	return birth{}, nil
}

// oneBirth reports whether what the head has at p and at q was one entry once.
func (c *commit) oneBirth(p, q id.Path) (bool, error) {
	one, err := c.birthOf(p, c.head.Revision)
	if err != nil {
		return false, err
	}
	other, err := c.birthOf(q, c.head.Revision)
	return one == other, err
}

// sameEntry is where the entry that was at p at revision r was, or is, at another
// revision: at p, or else at the first of its names in byte order. The path is "" if it was
// nowhere then.
func (c *commit) sameEntry(p id.Path, r, when id.Revision) (id.Path, version, error) {
	want, err := c.birthOf(p, r)
	if err != nil || want == (birth{}) {
		return "", version{}, err
	}
	names, err := c.names(p)
	if err != nil {
		return "", version{}, err
	}
	for _, q := range names {
		v, ok, err := c.at(q, when)
		if err != nil {
			return "", v, err
		}
		if !ok || !v.live() {
			continue
		}
		if b, err := c.birthOf(q, when); err != nil || b == want {
			return q, v, err
		}
	}
	return "", version{}, nil
}

// names are p and then, in byte order, paths that moves ever joined to it: the nearest
// maxHops of them.
func (c *commit) names(p id.Path) ([]id.Path, error) {
	d, err := c.past()
	if err != nil {
		return nil, err
	}
	out := []id.Path{p}
	for i := 0; i < len(out); i++ {
		seen := 0
		err := d.versions(c.folder, out[i], c.head.Revision, 0, func(v version) (bool, error) {
			for _, q := range []id.Path{v.went(), v.From} {
				if q != "" && len(out) < maxHops && !slices.Contains(out, q) {
					out = append(out, q)
				}
			}
			seen++
			return seen < maxScan, nil
		})
		if err != nil {
			return nil, err
		}
	}
	slices.Sort(out[1:])
	return out, nil
}

// joins is for a move of what is at its target already: only the old name goes.
func (c *commit) joins(v version, to id.Path) error {
	if v.Revision == c.rev && v.moved {
		if err := c.leadOn(v, to); err != nil {
			return err
		}
	}
	return c.leave(v, to)
}

// leadOn makes the place where the head has v, which this commit has moved already, lead to
// its next one: the one between is in no history.
func (c *commit) leadOn(v version, to id.Path) error {
	old, ok, err := c.newest(v.From)
	switch {
	case err != nil || !ok || old.Path == to:
		return err
	case !old.live():
		old = version{Version: Version{Path: v.From, To: to}}
	case old.Revision == c.rev && old.left == v.Path:
		old.left = to
	default:
		return nil
	}
	return c.set(old)
}

// leave writes what a move of v leaves at its path.
func (c *commit) leave(v version, to id.Path) error {
	left := version{Version: Version{Path: v.Path, To: to}}
	if v.Revision == c.rev && v.left != "" {
		left.To = v.left // v only passed: the head has another entry there
	}
	return c.replace(left, v, true)
}

// nodeOf is who made a revision, zero for none.
func (c *commit) nodeOf(r id.Revision) (id.Node, error) {
	switch r {
	case c.rev:
		return c.node, nil
	case 0:
		return id.Node{}, nil
	}
	h, _, err := c.header(r)
	return h.Node, err
}
