package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// hadBelow is what the author of a directory's move had at the path of v last: what he made there
// himself, or what was there at the base.
func (c *commit) hadBelow(base Base, v version) (t target, ok bool, err error) {
	t = target{path: v.Path, name: v.Path, origin: v.Path}
	d, err := c.past()
	if err != nil {
		return t, false, err
	}
	n, mine := 0, false
	err = d.versions(c.folder, v.Path, c.head.Revision, base.Revision+1, func(x version) (bool, error) {
		if n++; n > maxScan || x.parted {
			return false, nil
		}
		h, _, err := c.header(x.Revision)
		if err != nil || h.Origin == OriginRollback {
			return true, err
		}
		if mine, err = c.isAuthor(h.Node); err != nil || !mine || !x.live() {
			return !mine, err
		}
		t.base, t.since, ok = h.Base(), x.Revision, true
		if x.unseen || x.copied {
			ok, err = c.hadUnseen(&t, x, h.Sequence)
		}
		return false, err
	})
	if err != nil || mine || base.IsNone() {
		return t, ok, err
	}
	was, _, err := c.at(v.Path, base.Revision)
	t.base = base
	return t, was.live(), err
}

// hadUnseen is hadBelow for what the author's proposal s brought to t's path though he had not put it there, or not
// with what is in it: he had what the outcome names, by the name that he proposed.
func (c *commit) hadUnseen(t *target, v version, s id.Sequence) (bool, error) {
	o, err := c.ownOutcome(s)
	if err != nil || o == nil {
		return err == nil && !c.withheld(s), err // he has heard of it, and has what history has there
	}
	for _, x := range slices.Backward(o.Changes) {
		if x.Path != t.path {
			continue
		}
		if t.name = x.Proposed; v.unseen && !x.Base.IsNone() {
			if t.base = x.Base; x.BasePath != "" {
				t.origin = x.BasePath
			}
		}
		return true, nil
	}
	return !v.unseen, nil
}

// restoreBelow is restoreAt for what was below a directory: what its author did there last, and
// else the state at Seen.
func (c *commit) restoreBelow(ch Change, src target) error {
	d, err := c.past()
	if err != nil {
		return err
	}
	until, err := c.stoodUntil(src)
	if err != nil {
		return err
	}
	return c.walk(d, src.origin, until, func(v version) error {
		had, ok, err := c.hadBelow(c.seen, v)
		p := v.Path.Rebase(src.origin, ch.Path)
		if had.name.Below(src.origin) {
			p = had.name.Rebase(src.origin, ch.Path)
		}
		if err != nil || !ok || p.Check() != nil || had.base.Revision > until {
			return err // what cannot be named there stays at its old path, and what he put there when the directory was gone
		}
		if v, _, err = c.at(had.origin, had.base.Revision); err != nil || !v.live() {
			return err
		}
		if elsewhere, err := c.elsewhere(v); err != nil || elsewhere {
			return err
		}
		return c.putBack(p, v.Entry)
	})
}

// madeSince reports what the author of a directory's move had put into another one, which others had made where they had
// deleted his: that stays there, and has its new name for him. Of what an outcome speaks, stayed does.
func (c *commit) madeSince(ch Change, src target) error {
	if now, _, err := c.newest(ch.From); err != nil || now.Entry.Kind != Dir || src.origin != ch.From {
		return err
	}
	until, err := c.stoodUntil(src)
	if err != nil {
		return err
	}
	said, err := c.saidBelow(ch.From)
	if err != nil {
		return err
	}
	known := make(map[id.Path]bool, len(said))
	for _, s := range said {
		known[s.path], known[c.around(s)[s.i].Path] = true, true
	}
	d, err := c.past()
	if err != nil {
		return err
	}
	return c.walk(d, ch.From, c.head.Revision, func(v version) error {
		if !v.live() || v.Revision <= until || known[v.Path] {
			return nil
		}
		if mine, err := c.made(v); err != nil || !mine {
			return err
		}
		to := v.Path.Rebase(ch.From, ch.Path)
		if there, _, err := c.newest(c.redirected(to)); err != nil || there.live() && there.Revision == c.rev {
			return err
		}
		h, _, err := c.header(v.Revision)
		c.reportMove(Change{From: v.Path}, ChangeOutcome{Proposed: to, Kind: Followed, Path: v.Path, Base: h.Base()})
		return err
	})
}

// stoodUntil is the last revision with the directory that the author of a move had, which others
// have moved or deleted.
func (c *commit) stoodUntil(src target) (id.Revision, error) {
	last := max(c.seen.Revision, src.base.Revision)
	end, found, err := c.ended(src.origin, src.base.Revision)
	if found {
		last = max(last, end.Revision-1)
	}
	return last, err
}

// elsewhere reports whether v, a file that its author took along with a directory, is
// where somebody else has moved it, with the same content: the first move stays.
func (c *commit) elsewhere(v version) (bool, error) {
	if v.Entry.Kind == Dir {
		return false, nil
	}
	end, found, err := c.ended(v.Path, v.Revision)
	if err != nil || !found {
		return false, err
	}
	_, now, err := c.whereNow(end, target{origin: v.Path, base: Base{Revision: v.Revision}})
	return now.live() && now.Entry.SameContent(v.Entry), err
}
