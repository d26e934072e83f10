package meta

import (
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// dirPlace is where a directory is that an earlier change of the author's named, and since when.
type dirPlace struct {
	path  id.Path
	since id.Revision
}

// dirPlaces are the places of what the author's proposals, whose outcomes he may not have heard
// of, named otherwise: by his names.
func (c *commit) dirPlaces() (map[id.Path]dirPlace, error) {
	if c.placed != nil {
		return c.placed, nil
	}
	earlier, err := c.unheard()
	if err != nil {
		return nil, err
	}
	c.placed = make(map[id.Path]dirPlace)
	for _, o := range earlier {
		moved := false
		for _, x := range o.Changes {
			if elsewhere := x.Path != "" && x.Path != x.Proposed; elsewhere && (x.Kind != Dropped || moved) {
				c.placed[x.Proposed] = dirPlace{x.Path, max(o.Revision, o.head.Revision)}
			} else {
				delete(c.placed, x.Proposed)
			}
			moved = x.stays()
		}
	}
	return c.placed, nil
}

// inDirectory is for something new in a directory that the author has under another name than
// history, which he may not have heard of: it goes where that is.
func (c *commit) inDirectory(t target) (target, error) {
	if t.path.Dir() == "" {
		return t, nil
	}
	if v, _, err := c.newest(t.path.Dir()); err != nil || v.Entry.Kind == Dir {
		return t, err
	}
	all, err := c.dirPlaces()
	if err != nil || len(all) == 0 {
		return t, err
	}
	for q := t.path.Dir(); q != ""; q = q.Dir() {
		at, ok := all[q]
		if !ok {
			continue
		}
		if made, err := c.dirSince(q, at.since); err != nil || made {
			return t, err // another one was made there, which may be on his disk by now
		}
		v, _, err := c.newest(at.path)
		if err != nil {
			return t, err
		}
		if v.Entry.Kind != Dir {
			end, _, err := c.ended(at.path, at.since)
			if err != nil {
				return t, err
			}
			if _, v, err = c.movedTo(end); err != nil {
				return t, err
			}
		}
		if next := t.path.Rebase(q, v.Path); v.Entry.Kind == Dir && len(next) <= id.MaxPath {
			return t.follow(next), nil
		}
		return t, nil
	}
	return t, nil
}

// dirSince reports whether p is a directory, or has been one after the revision r.
func (c *commit) dirSince(p id.Path, r id.Revision) (is bool, err error) {
	v, _, err := c.newest(p)
	if err != nil || v.isDir() || v.Revision <= r {
		return v.isDir(), err
	}
	if v, _, err = c.at(p, r); err != nil || v.isDir() {
		return true, err
	}
	d, err := c.past()
	if err != nil {
		return false, err
	}
	n := 0
	err = d.versions(c.folder, p, c.head.Revision, r+1, func(v version) (bool, error) {
		n++
		is = v.isDir() || v.parted || n == maxScan
		return !is, nil
	})
	return is, err
}

// stayed is for a directory that is at at, though its author gives it another name: what his earlier proposals, whose
// outcomes he may not have heard of, put elsewhere from it has its new name too, and is there.
func (c *commit) stayed(ch Change, at id.Path) error {
	if c.full() {
		return nil
	}
	below, err := c.saidBelow(ch.From)
	if err != nil || len(below) == 0 {
		return err
	}
	last := make(map[id.Path]ChangeOutcome)
	for _, s := range below {
		all := c.around(s)
		x := all[s.i]
		if x.Kind == Dropped && !all[max(s.i-1, 0)].stays() {
			x.Path = "" // a deletion
		}
		last[x.Proposed] = x
	}
	for _, p := range slices.Sorted(maps.Keys(last)) {
		if err := c.burst(); err != nil {
			return err
		}
		x := last[p]
		if x.Path == "" || x.Kind != Copied && x.Path == p.Rebase(ch.From, at) {
			continue
		}
		to := p.Rebase(ch.From, ch.Path)
		if v, _, err := c.newest(c.redirected(to)); err != nil {
			return err
		} else if v.live() && v.Revision == c.rev {
			continue // it was put there
		}
		if v, _, err := c.newest(x.Path); err != nil {
			return err
		} else if !v.live() {
			if x.Kind != Copied || x.BasePath != "" {
				continue
			}
			end, _, err := c.ended(x.Path, x.Base.Revision)
			if err != nil {
				return err
			}
			now, _, err := c.movedTo(end)
			if err != nil {
				return err
			}
			if now == "" {
				continue
			}
			x.Kind, x.BasePath, x.Path = Dropped, x.Path, now // it went along with the directory
		}
		x.Proposed = to
		c.reportMove(Change{From: p}, x)
	}
	return nil
}

// goneAbove is ch, which an own proposal says of p, or what it says of a directory above p where ch was a deletion: what the
// author put in the place of that directory, later in the proposal, may have had to go elsewhere, and what he makes below it goes there.
func (c *commit) goneAbove(o *ownOutcome, ch ChangeOutcome, made id.Revision, p id.Path) (ChangeOutcome, error) {
	if ch.Proposed != p || ch.Path != "" && ch.Base.Revision != made {
		return ch, nil
	}
	for q := p.Dir(); q != ""; q = q.Dir() {
		if i, ok := o.byPath[q]; ok && i > o.byPath[p] && o.Changes[i].Kind == Copied {
			if ch.Path != "" {
				if v, ok, err := c.at(ch.Path, made); err != nil || !ok || v.live() || v.hidden() {
					return ch, err
				}
			}
			return o.Changes[i], nil
		}
	}
	return ch, nil
}

// place is one step of locate for the ancestors of an absent path.
func (c *commit) place(t target, follow bool) (target, error) {
	for q := t.path.Dir(); q != ""; q = q.Dir() {
		v, ok, err := c.newest(q)
		switch {
		case err != nil:
			return t, err
		case !ok:
		case v.Entry.Kind == Dir:
			return t, nil
		case v.live() && t.moves != "" && q.Below(t.moves):
			return t, nil // it cannot go there, nor beside that
		case v.live():
			return c.renameClash(q, v, t)
		case v.To != "" && follow:
			if v, err = c.dirEnded(q, v); err != nil {
				return t, err
			}
			mine, err := c.authored(v)
			if err != nil {
				return t, err
			}
			if next := t.path.Rebase(q, v.went()); v.went() != "" && !mine && len(next) <= id.MaxPath {
				return t.follow(next), nil
			}
		}
	}
	return t, nil
}

// dirEnded returns what ended the directory that the author had seen at q, of which v is the newest
// tombstone. A file that had taken the directory's place, and was then moved on, took nothing along, and may be now
// where the directory was next: the tombstone leads to where that is.
func (c *commit) dirEnded(q id.Path, v version) (version, error) {
	if file, err := c.endedFile(v); err != nil || !file {
		return v, err
	}
	end, found, err := c.ended(q, c.seen.Revision)
	if err != nil || !found {
		return end, err
	}
	if file, err := c.endedFile(end); err != nil || file {
		return version{}, err
	}
	last, _, err := c.lastPlace(end)
	if last.Path == q {
		last.Path = "" // it was deleted there, or has come back
	}
	return version{Version: Version{Path: q, Revision: end.Revision, To: last.Path}}, err
}

// endedFile reports whether what v ended at its path was no directory.
func (c *commit) endedFile(v version) (bool, error) {
	was, _, err := c.at(v.Path, v.Revision-1)
	return v.gap && v.wasDir == 0 || was.live() && was.Entry.Kind != Dir, err
}
