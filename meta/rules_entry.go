package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// broughtBack is w, the trail of what the author has as t, where a rollback has had a hand in it. That writes no moves: the entry is told
// by its birth then. It may be back at its path or elsewhere, and another one in its place.
func (c *commit) broughtBack(t target, w trail) (trail, error) {
	back, err := c.rolledBack(t.path, t.since)
	if err == nil && !back && !w.live() {
		back, err = c.rolledBack(w.Path, w.Revision-1)
	}
	if err != nil || !back || w.first == 0 && (w.isDir() || w.Revision == c.rev) { // of a directory, what is in it counts
		return w, err
	}
	was, err := c.birthOf(t.origin, t.base.Revision)
	if err != nil || was == (birth{}) {
		return w, err
	}
	p, _, err := c.sameEntry(t.origin, t.base.Revision, c.head.Revision)
	if err != nil || p == w.Path && w.live() {
		return w, err
	}
	if w.live() && p != t.path { // of two that it has become, the one that its tombstones lead to
		if is, err := c.birthOf(w.Path, c.head.Revision); err != nil || is == was || is == (birth{}) || w.first != 0 && p == "" {
			return w, err
		}
	}
	if w.first == 0 {
		w.first = w.Revision
	}
	if p == "" {
		return w.deletedAt(w.Path, w.Revision, w.Revision-1), nil
	}
	v, _, err := c.at(p, c.head.Revision)
	if err != nil {
		return w, err
	}
	now, err := c.trackUntil(p, c.head.Revision, v.isDir(), c.rev)
	now.first, now.alone = w.first, true
	return now, err
}

// rolledBack reports whether a rollback has changed p after r.
func (c *commit) rolledBack(p id.Path, r id.Revision) (is bool, err error) {
	n := 0
	err = c.scan(p, c.head.Revision, r+1, func(v version) (bool, error) {
		h, _, err := c.header(v.Revision)
		is = h.Origin == OriginRollback
		n++
		return !is && n < maxScan, err
	})
	return is, err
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
	seen := 0
	for range maxHops {
		b = birth{}
		if _, gone, err := c.prunedRange(r); err != nil {
			return b, err
		} else if gone {
			if _, ok, err := c.at(p, r); err != nil || !ok {
				return b, err
			}
		}
		next := id.Path("")
		err := c.scan(p, r, 0, func(v version) (bool, error) {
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
			return !v.discontinuous, nil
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
	out := []id.Path{p}
	for i := 0; i < len(out); i++ {
		seen := 0
		err := c.scan(out[i], c.head.Revision, 0, func(v version) (bool, error) {
			for _, q := range []id.Path{v.movedTo(), v.From} {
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

// bury deletes v. What this commit has moved there is deleted where the head has it.
func (c *commit) bury(v version) error { return c.joins(v, "") }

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
