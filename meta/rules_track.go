package meta

import "github.com/lockstep-sync/lockstep/internal/id"

// maxHops bounds every walk along moves.
const maxHops = 64

// trail is what became of an entry. Its version is the entry's newest one; where it was deleted, that has only its last path and the
// revision of that.
type trail struct {
	version
	// before is a revision at which the directory of a deleted entry was above its last path.
	before id.Revision
	// first is the revision in which it left its path, 0 if it has not.
	first id.Revision
	// alone: it was moved by itself, not only along with a directory.
	alone bool
}

// deletedAt returns w for an entry that ended at p.
func (w trail) deletedAt(p id.Path, r, before id.Revision) trail {
	w.version, w.before = version{Version: Version{Path: p, Revision: r}}, before
	return w
}

// track follows the entry that the author has as t, a directory or none, through the effects so far.
func (c *commit) track(t target, dir bool) (trail, error) {
	w, err := c.trackUntil(t.path, t.since, dir, c.rev)
	if !w.live() && w.first == 0 && t.deleted != 0 {
		w.Revision = t.deleted
	}
	return w, err
}

// trackUntil follows the entry that was at p at the revision r, up to another revision.
func (c *commit) trackUntil(p id.Path, r id.Revision, dir bool, until id.Revision) (trail, error) {
	w, end, ended, err := c.stay(trail{}, p, r, dir, until)
	if err != nil || !ended {
		return w, err
	}
	return c.trackFrom(end, dir, until)
}

// trackFrom is trackUntil from the version that ended an entry at its path.
func (c *commit) trackFrom(end version, dir bool, until id.Revision) (trail, error) {
	w := trail{first: end.Revision}
	for i := 0; end.movedTo() != "" && i < maxHops; i++ {
		if !w.alone {
			along, err := c.tookAlong(end)
			if err != nil {
				return w, err
			}
			w.alone = !along
		}
		var ended bool
		var err error
		if w, end, ended, err = c.stay(w, end.movedTo(), end.Revision, dir, until); err != nil || !ended {
			return w, err
		}
	}
	return w.deletedAt(end.Path, end.Revision, end.Revision-1), nil
}

// stay follows the entry that was at p at the revision r while it is there. It returns the version that ended it, or else w with its last version.
func (c *commit) stay(w trail, p id.Path, r id.Revision, dir bool, until id.Revision) (_ trail, end version, ended bool, err error) {
	v, ok, err := c.at(p, r)
	dropped := false
	if err == nil && !ok {
		_, dropped, err = c.prunedRange(r)
	}
	switch {
	case err != nil:
		return w, end, false, err
	case dropped || v.live() && v.isDir() == dir:
	case w.first == 0:
		return w.deletedAt(p, v.Revision, r), end, false, nil
	case !v.live() && v.Revision == r: // the commit that brought it has taken it on
		return w, v, true, nil
	default:
		return w.deletedAt(p, r, r), end, false, nil
	}
	if end, ended, err = c.ended(p, r, dir); err != nil || ended && end.Revision <= until {
		return w, end, ended, err
	}
	if w.version, _, err = c.at(p, until); !w.live() {
		w = w.deletedAt(p, r, r)
	}
	return w, end, false, err
}

// ended is what ended the entry, a directory or none, that was at p at the revision r: the first tombstone since, or what took the place in
// the very commit that moved it away, or a directory for a file or the other way round. Whatever else a commit puts in its place is another
// state of it. Where the end may have been dropped it is a deletion: nothing is followed.
func (c *commit) ended(p id.Path, r id.Revision, dir bool) (end version, found bool, err error) {
	if r >= c.rev {
		return end, false, nil
	}
	look := func(v version) (bool, error) {
		switch {
		case v.discontinuous:
			end, found = version{Version: Version{Path: p, Revision: v.Revision}}, true
		case !v.live() || v.left != "" || v.isDir() != dir:
			end, found = v, true
		}
		return true, nil
	}
	if v, err := c.final(p); err != nil {
		return end, false, err
	} else if v.Revision == c.rev {
		_, _ = look(v)
	}
	err = c.scan(p, c.head.Revision, r+1, look)
	return end, found, err
}

// tookAlong reports whether the move that ended an entry by v was of a directory above it.
func (c *commit) tookAlong(v version) (bool, error) {
	above, _, err := c.at(v.Path.Dir(), v.Revision)
	if err != nil || above.Revision != v.Revision || above.movedTo() == "" {
		return false, err
	}
	to := v.Path.Rebase(above.Path, above.movedTo())
	if to == v.movedTo() || to.Dir() != v.movedTo().Dir() {
		return to == v.movedTo(), nil
	}
	x, _, err := c.at(v.movedTo(), v.Revision) // it may have had to go beside what was there
	return x.Revision == v.Revision && x.copied, err
}

// tookPlace reports whether the entry of h was moved to its path after the revision r, and another move had left that.
func (c *commit) tookPlace(h version, r id.Revision) (took bool, err error) {
	if h.Revision <= r {
		return false, nil
	}
	n := 0
	look := func(v version) (bool, error) {
		n++
		if took = v.live() && v.left != ""; took || n > maxScan || !v.live() || v.From != "" || v.discontinuous {
			return false, nil
		}
		by, _, err := c.header(v.Revision)
		return by.Origin != OriginRollback, err // which may have brought back what was here
	}
	if h.Revision == c.rev {
		if more, err := look(h); err != nil || !more {
			return took, err
		}
	}
	err = c.scan(h.Path, c.head.Revision, r+1, look)
	return took, err
}

// gaveWay reports whether changes of t follow its entry to w, though h has taken its place: not to a backup's name, unless
// names went round.
func (c *commit) gaveWay(t target, h version, w trail) (bool, error) {
	if w.Path == t.path {
		return false, nil
	}
	if h.Revision != c.rev { // where h is the same entry, come back, the change meets it here
		was, err := c.birthOf(t.origin, t.base.Revision)
		if err != nil {
			return false, err
		}
		if is, err := c.birthOf(t.path, h.Revision); err != nil || is == was && is != (birth{}) {
			return false, err
		}
	}
	if !IsBackup(t.path, w.Path) {
		return true, nil
	}
	return c.wentRound(t.path, t.base.Revision)
}
