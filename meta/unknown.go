package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// moveUnknown is for a move of what history does not know by the name that its author has for it. He may
// have it from a directory that he renamed, where others had moved it out of that before: then their move
// stays. Anything else is not known at its new name either, and he proposes it anew.
func (c *commit) moveUnknown(ch Change, src target) error {
	had, ok, err := c.hadBefore(ch.From, ch.Base.Own)
	if err != nil {
		return err
	}
	if ok {
		was, _, err := c.at(had.origin, had.base.Revision)
		if err != nil {
			return err
		}
		end, found, err := c.ended(had.path, had.stood())
		if err != nil {
			return err
		}
		last, _, err := c.newest(had.path)
		if !found {
			end = last
		}
		if err == nil && !found && last.live() && last.Entry.Kind == was.Entry.Kind { // nobody has moved it: it is beside what others have
			c.naming = redirect{had.path, ch.From}
			return c.moveFrom(ch, had, last)
		}
		at, now := end.Path, end
		if err == nil && (found || !end.live()) {
			at, now, err = c.whereNow(end, had)
		}
		if err != nil {
			return err
		}
		// Where something else was there since, that may be what he moved.
		if was.live() && at != "" && now.Entry.Kind == was.Entry.Kind && last.Revision == end.Revision {
			return c.moveSecond(ch, had, was, now, had.path, end.Revision)
		}
	}
	c.reportMove(ch, ChangeOutcome{Proposed: ch.Path, Kind: Refused, Base: src.base, BasePath: src.origin})
	return nil
}

// maxTraced is the longest queue of proposals through which a file is traced back.
const maxTraced = 256

// hadBefore is what the author calls p since his proposal s, from before the directories above it had
// the names that he has given them: what an earlier outcome says of it, or what was there at Seen.
func (c *commit) hadBefore(p id.Path, s id.Sequence) (t target, ok bool, err error) {
	earlier, err := c.unheard()
	if err != nil || s == 0 || len(earlier) > maxTraced {
		return t, false, err
	}
	if s == c.seq {
		if p, err = c.nameBefore(c.outcomes, c.rev, p); err != nil {
			return t, false, err
		}
	}
	for i := len(earlier) - 1; i >= 0; i-- {
		o := earlier[i]
		if o.Sequence > s {
			continue
		}
		if n, ok := o.byPath[p]; ok {
			x := o.Changes[n]
			t = target{path: x.Path, name: p, origin: x.Path, base: x.Base, since: max(o.Revision, o.head.Revision)}
			if x.BasePath != "" {
				t.origin = x.BasePath // there may be more in it now than he has seen
			}
			deleted := x.Kind == Dropped && !o.stayed(x) // so what he has by that name now is another
			return t, x.Path != "" && x.Kind != Refused && !deleted, nil
		}
		left := false // he has taken away what he had by that name before
		if o.Revision != 0 {
			v, _, err := c.at(p, o.Revision)
			if err != nil {
				return t, false, err
			}
			left = v.Revision == o.Revision
			if v.live() && v.Revision == o.Revision { // he put it there
				return target{path: p, name: p, origin: p, base: Base{Revision: o.Revision, Hash: o.Hash}}, true, nil
			}
		}
		name := p
		if p, err = c.nameBefore(o.Changes, o.Revision, p); err != nil || left && p == name {
			return t, false, err
		}
	}
	if c.seen.IsNone() {
		return t, false, nil
	}
	v, _, err := c.at(p, c.seen.Revision)
	return target{path: p, name: p, origin: p, base: c.seen}, v.live(), err
}

// putBy reports whether the author's proposal o itself put there what was at p then. What it says of a directory above p, which
// may be elsewhere, says nothing of that.
func (c *commit) putBy(o *ownOutcome, p id.Path) (bool, error) {
	if by, _ := o.called.made(p); o.Revision == 0 || by != p {
		return false, nil // or it put there what he calls something else
	}
	v, _, err := c.at(p, o.Revision)
	return v.live() && v.Revision == o.Revision && !v.unseen && !v.copied, err
}

// putThere is what the author calls p since his proposal s, which gave a directory above it a new name, if an
// earlier one put that there: at the place that it had then, from where it is followed, for others may have moved it out
// of the directory.
func (c *commit) putThere(p id.Path, s id.Sequence) (t target, ok bool, err error) {
	earlier, err := c.unheard()
	if err != nil || len(earlier) > maxTraced {
		return t, false, err
	}
	name := p
	for _, o := range slices.Backward(earlier) {
		if o.Sequence > s {
			continue
		}
		if n, said := o.byPath[p]; said {
			if x := o.Changes[n]; x.Path == "" || x.Path == x.Proposed {
				return t, false, nil
			}
			t, err = c.resolveOwn(p, o.Sequence)
			t.name = name
			return t, true, err
		}
		if o.Revision != 0 && o.Sequence != s {
			if v, _, err := c.at(p, o.Revision); err != nil {
				return t, false, err
			} else if v.live() && v.Revision == o.Revision && !v.unseen {
				return target{path: p, name: name, via: Followed, origin: p, base: Base{Revision: o.Revision, Hash: o.Hash}}, true, nil
			} else if !v.live() && v.Revision == o.Revision && v.To == "" {
				return t, false, nil // he deleted what an earlier one had put there
			}
		}
		if p, err = c.nameBefore(o.Changes, o.Revision, p); err != nil {
			return t, false, err
		}
	}
	return t, false, nil
}

// nameBefore is what the author called p before a proposal that made the revision r, 0 if none.
func (c *commit) nameBefore(changes []ChangeOutcome, r id.Revision, p id.Path) (id.Path, error) {
	now := p
	for i := len(changes) - 1; i >= 0; i-- {
		x := changes[i]
		if !p.Below(x.Proposed) || x.Path == "" {
			continue
		}
		if i > 0 && changes[i-1].stays() { // a move that did not go as he said
			p = p.Rebase(x.Proposed, changes[i-1].Proposed)
			continue
		}
		if from, err := c.cameBy(x.Path, r); err != nil || from != "" {
			return p.Rebase(x.Proposed, from), err
		}
	}
	if p != now {
		return p, nil
	}
	for q := p.Dir(); q != ""; q = q.Dir() {
		if from, err := c.cameBy(q, r); err != nil || from != "" {
			return p.Rebase(q, from), err
		}
	}
	return p, nil
}

// cameBy is from where the revision r, 0 for none, moved what is at p, "" if it did not.
func (c *commit) cameBy(p id.Path, r id.Revision) (id.Path, error) {
	if r == 0 {
		return "", nil
	}
	v, _, err := c.newest(p)
	if err == nil && v.Revision != r {
		v, _, err = c.at(p, r)
	}
	if err != nil || !v.live() || v.Revision != r || !v.moved {
		return "", err
	}
	return v.From, nil
}
