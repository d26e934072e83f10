package meta

import (
	"github.com/lockstep-sync/lockstep/internal/id"
)

// move judges and applies one move, of a whole subtree for a directory: all that
// is there at the head moves, what others changed or added meanwhile too.
func (c *commit) move(ch Change) error {
	c.gives = ch.Mask != 0
	defer func() { c.gives = false }()
	src, err := c.resolve(ch.From, ch.Base, ch.Op)
	if err != nil {
		return err
	}
	delete(c.said.dirs, ch.From)
	head, _, err := c.newest(src.path)
	if err != nil {
		return err
	}
	if known, err := c.knows(head, src); err != nil {
		return err
	} else if head.live() && (known || src.base.IsNone() && src.own == 0) {
		return c.moveFrom(ch, src, head)
	}
	had, err := c.baseOf(src)
	switch {
	case err != nil:
		return err
	case had.hidden() && src.path != ch.From: // the author gives what lost without a copy a name of its own
		return c.restoreAt(ch, had.Lost, movedDir{}, src.conflict)
	case !had.live():
		return c.moveUnknown(ch, src, head)
	}
	w, err := c.entryOf(src, had)
	switch {
	case err != nil:
		return err
	case w.live() && (!w.alone || w.Path == src.path): // with its directory: it is moved from there
		return c.moveFrom(ch, src.to(w.Path), w.version)
	}
	return c.moveGone(ch, src, had, w)
}

// entryOf is what became of had, which the author moves as t.
func (c *commit) entryOf(t target, had version) (trail, error) {
	w, err := c.track(t, had.isDir())
	if err != nil {
		return w, err
	}
	return c.broughtBack(t, w)
}

// moveUnknown is for a move of what history does not know; head is the newest version at its path. Where only edits of it were dropped it
// is moved. Else it is not known at its new name either, and its author proposes it anew.
func (c *commit) moveUnknown(ch Change, src target, head version) error {
	_, dropped, err := c.prunedRange(src.base.Revision)
	if err != nil {
		return err
	}
	if dropped && head.live() && src.origin != "" {
		if _, ended, err := c.ended(src.path, src.since, head.isDir()); err != nil {
			return err
		} else if !ended {
			return c.moveFrom(ch, src, head)
		}
	}
	c.reportMove(ch, ChangeOutcome{Proposed: ch.Path, Kind: Refused, role: lacks})
	return nil
}

// moveGone is for a move of had, which others have moved or deleted first, as w says. Their move stays; where the entry has another content
// by now, or is nowhere, his is put at his target.
func (c *commit) moveGone(ch Change, src target, had version, w trail) (err error) {
	x := Conflict{Path: src.path, Kind: ConflictEditDelete, State: ConflictAutomatic, Base: had.Revision, Winner: c.rev, Loser: w.Revision}
	o := ChangeOutcome{Proposed: ch.Path, Kind: Dropped, Path: w.Path}.still(src)
	if x.Path.Check() != nil {
		x.Path = src.origin // below a copy, whose longer name leaves no room for it
	}
	var d movedDir
	if had.isDir() {
		if d, err = c.wholeOf(src); err != nil {
			return err
		}
	}
	if w.live() {
		x.Kind, x.Winner, x.Loser = ConflictRenameRename, w.first, c.rev
		dst, err := c.inDirectory(unnamed(ch.Path))
		if err != nil {
			return err
		}
		if dst.path == w.Path { // both gave it one name
			if w.Path == ch.Path {
				o.Kind = Unchanged
			}
			return c.stays(ch, o, src, had)
		}
	} else if had.isDir() {
		if known, err := c.canRestoreBelow(src, d); err != nil {
			return err
		} else if !known || c.full() {
			return c.moveUnknown(ch, src, version{})
		}
	}
	if o.Conflict, err = c.record(x); err != nil {
		return err
	}
	if w.live() && (had.isDir() || w.Entry.SameContent(had.Entry)) {
		return c.stays(ch, o, src, had)
	}
	return c.restoreAt(ch, had.Entry, d, o.Conflict)
}

// stays reports a move of v, which the author has as src, that has taken it nowhere.
func (c *commit) stays(ch Change, o ChangeOutcome, src target, v version) error {
	c.reportMove(ch, o)
	if !v.isDir() {
		return nil
	}
	d, err := c.wholeOf(src)
	c.noteDir(ch, d, o.Path)
	return err
}

// maxMovedDirs is how many moved directories an outcome keeps. A daemon moves one a commit.
const maxMovedDirs = 64

// noteDir keeps with the outcome that the author has moved d, which is at at: what he builds on what is in it is found by that.
func (c *commit) noteDir(ch Change, d movedDir, at id.Path) {
	if d.name, d.at = ch.Path, at; at != "" && len(c.said.dirs) < maxMovedDirs {
		c.said.addDir(d)
		c.countOutcome(ChangeOutcome{Proposed: d.name, Path: d.at, BasePath: d.origin}, 1)
	}
}

// reportMove reports what became of a move that did not go as its author said. For him its old path is free now, and
// he does not know what is there: what he makes there next is new, and no edit of what he moved away.
func (c *commit) reportMove(ch Change, o ChangeOutcome) {
	c.report(freed(ch.From))
	c.report(o)
}

// moveFrom is move for an entry that is at src, head being its newest version.
func (c *commit) moveFrom(ch Change, src target, head version) (err error) {
	if !head.isDir() {
		if twice, err := c.hasTwice(src, head); err != nil {
			return err
		} else if twice { // the other one stays
			had, err := c.baseOf(src)
			if err != nil {
				return err
			} else if !had.live() || had.isDir() {
				return c.moveUnknown(ch, src, version{})
			}
			return c.restoreAt(ch, had.Entry, movedDir{}, 0)
		}
	}
	dst, err := c.inDirectory(unnamed(ch.Path))
	if err != nil {
		return err
	}
	o := ChangeOutcome{Proposed: ch.Path, Kind: Dropped, Path: src.path}.still(src)
	if dst.path == src.path {
		o.Kind = Unchanged
	}
	if dst.path.Within(src.path) || src.path.Below(dst.path) || len(dst.path) > id.MaxPath || head.isDir() && c.full() {
		return c.stays(ch, o, src, head)
	}
	dst, over, err := c.into(dst, dst.path)
	if err != nil {
		return err
	}
	if over.live() && src.path != src.name && src.path.Dir() == dst.path.Dir() && !over.Entry.SameContent(head.Entry) {
		if o.Conflict, err = c.recordOf(dst.path, src.path); err != nil {
			return err
		} else if o.Conflict != 0 { // it is beside that already: one record and one copy a lineage
			return c.stays(ch, o, src, head)
		}
	}
	if fits, err := c.fits(head, dst.path, over.live()); err != nil {
		return err
	} else if !fits || dst.path.Within(src.path) || src.path.Below(dst.path) {
		return c.stays(ch, o, src, head)
	}
	return c.moveTo(ch, src, dst, head, over)
}

// recordOf is the number of the author's open record of p whose copy is at beside, 0 if there is none.
func (c *commit) recordOf(p, beside id.Path) (uint64, error) {
	open, err := c.openAt(beside)
	if err != nil {
		return 0, err
	}
	for _, n := range open.Numbers[:min(len(open.Numbers), maxNames)] {
		if x, _, err := (reader{c.t}).conflict(c.folder, n); err != nil || x.Path == p && x.CopyPath == beside && x.LoserNode == c.node {
			return n, err
		}
	}
	return 0, nil
}

// moveTo carries out a move to a path that may be taken. Two directories become one, and so do equal files.
func (c *commit) moveTo(ch Change, src, dst target, head, over version) (err error) {
	o := ChangeOutcome{Proposed: ch.Path, Kind: dst.via, Path: dst.path, Base: Base{Revision: c.rev}, Conflict: dst.conflict}
	m := subtree{head: head, name: ch.Path, src: src, into: over.live() && over.Entry.SameContent(head.Entry)}
	if over.live() && !m.into {
		if o, err = c.moveBeside(ch, head, over); err != nil {
			return err
		}
	}
	if err := c.ensureParents(o.Path, o.Path != ch.Path); err != nil {
		return err
	}
	m.dst, m.copied = o.Path, o.Kind == Copied
	earlier := len(c.said.Changes)
	known, err := c.moveTree(&m)
	if err != nil {
		return err
	}
	if head.isDir() {
		if err := c.takeAlong(earlier, redirect{head.Path, o.Path}, m.taken); err != nil {
			return err
		}
		if c.noteDir(ch, m.had, o.Path); !m.into {
			c.dirs = append(c.dirs, redirect{head.Path, o.Path})
		}
	}
	switch {
	case m.into && !head.isDir():
		o.Kind, o.Base = Unchanged, c.found(over)
	case (m.into || !known) && o.Kind == Accepted:
		o.Kind = Merged
	}
	if !known {
		o = o.still(src)
	}
	if _, said := c.said.of(ch.From); said || src.path != ch.From {
		c.reportMove(ch, o)
	} else if o.Kind != Accepted || c.mustReport(ch.Path) {
		c.report(o)
	}
	return nil
}

// moveBeside finds another place for a move whose target is taken.
func (c *commit) moveBeside(ch Change, head, over version) (ChangeOutcome, error) {
	to, err := c.copyPath(over.Path, head.Entry.Kind)
	if err != nil {
		return ChangeOutcome{}, err
	}
	x := Conflict{Path: over.Path, CopyPath: to, Kind: ConflictCreateCreate, State: ConflictOpen, Winner: over.Revision, Loser: c.rev}
	if head.Entry.Kind != over.Entry.Kind {
		x.Kind = ConflictKinds
	}
	n, err := c.record(x)
	return ChangeOutcome{Proposed: ch.Path, Kind: Copied, Path: to, Base: Base{Revision: c.rev}, Conflict: n}, err
}

// fits reports whether every path of the subtree can be named below dst, or below a
// copy of it where dst is taken.
func (c *commit) fits(head version, dst id.Path, taken bool) (bool, error) {
	if dst.Check() != nil {
		return false, nil
	}
	grow := len(dst) - len(head.Path)
	if taken {
		grow += id.MaxComponent // by one component, of dst or of a directory below it
	}
	if head.Entry.Kind != Dir || grow <= 0 {
		return true, nil
	}
	d, err := c.store()
	if err != nil {
		return false, err
	}
	ok := true
	err = c.walk(d, head.Path, c.rev, func(v version) error {
		ok = ok && (!v.live() || len(v.Path)+grow <= id.MaxPath)
		return nil
	})
	return ok, err
}
