package meta

import "github.com/lockstep-sync/lockstep/internal/id"

// restoreAt puts what the author moved at the new path: e, as he has it, and for a directory what he had in d.
func (c *commit) restoreAt(ch Change, e Entry, d movedDir, conflict uint64) error {
	said := len(c.said.Changes)
	if err := c.putBack(ch.Path, e); err != nil {
		return err
	}
	o := ChangeOutcome{Proposed: ch.Path, Kind: Merged, Path: ch.Path, Base: Base{Revision: c.rev}, Conflict: conflict}
	if len(c.said.Changes) > said {
		x := c.said.Changes[said]
		if o.Path, o.Base = x.Path, x.Base; o.Path != ch.Path {
			o.Kind = x.via()
		}
	}
	c.reportMove(ch, o)
	if e.Kind != Dir {
		return nil
	}
	if err := c.restoreBelow(ch.Path, d); err != nil {
		return err
	}
	c.noteDir(ch, d, o.Path)
	return nil
}

// restoreBelow is restoreAt for what was below a directory, which he calls name now. A file that others have moved elsewhere, and that is as he
// has it, stays there alone: the first move stays.
func (c *commit) restoreBelow(name id.Path, d movedDir) error {
	past, err := c.past()
	if err != nil {
		return err
	}
	return c.walk(past, d.origin, d.until, func(v version) error {
		had, base, err := c.hadIn(d, v.Path)
		p := v.Path.Rebase(d.origin, name)
		if err != nil || !had.live() || p.Check() != nil {
			return err
		}
		if !had.isDir() {
			w, err := c.entryOf(named(had.Path, base), had)
			if err != nil || w.live() && w.first != 0 && w.Entry.SameContent(had.Entry) {
				return err
			}
		}
		return c.putBack(p, had.Entry)
	})
}
