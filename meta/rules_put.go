package meta

import (
	"cmp"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// put judges and applies one put.
func (c *commit) put(ch Change) error {
	t, err := c.resolve(ch.Path, ch.Base, ch.Op)
	if err != nil {
		return err
	}
	return c.putAs(ch, t, !t.unknown)
}

// putBack is put for an entry that the author took along when it moved what others
// deleted. That the path had it once is chance, and says nothing.
func (c *commit) putBack(p id.Path, e Entry) error {
	return c.putAs(Change{Op: OpPut, Path: p, Entry: e, Mask: FieldsAll}, unnamed(p), false)
}

// putAs is put for what the author has as t. had: a version since the base with the same content makes it nothing.
func (c *commit) putAs(ch Change, t target, had bool) error {
	head, lost, err := c.lost(ch, t)
	if err == nil && !lost {
		t, head, err = c.locate(t)
	}
	if err != nil {
		return err
	}
	if t.path.Check() != nil {
		// The name of a copy that it is below made it longer than a path can be.
		if v, err := c.fileAbove(t.path); err != nil {
			return err
		} else if v.live() {
			t.path = v.Path.Dir().Join(t.path.Base())
		}
		if t.path, err = c.copyPath(t.path, ch.Entry.Kind); err != nil {
			return err
		}
		t.via, t.other, head = Copied, false, version{}
	}
	s := situation{Head: head.Entry, NoBase: t.base.IsNone() || t.other || t.origin == "" && head.live(), Entry: ch.Entry, Mask: ch.Mask}
	switch {
	case !head.live():
		s.Known = t.beside || t.deleted == 0 && head.Revision <= t.base.Revision
	case !t.other:
		if s.Known, err = c.knows(head, t); err != nil {
			return err
		}
	}
	var base version
	if !s.Known {
		// The past of what this commit has put there or taken away is another file's, and so is that of what something new meets elsewhere.
		another := head.Revision == c.rev || head.live() && (t.other || t.origin == "" && t.path != t.name)
		s.Had = c.hadSince(t, lost, !head.live(), had && !another)
	}
	if !s.Known && !s.NoBase && (head.live() || t.deleted != 0) {
		if base, err = c.baseOf(t); err != nil {
			return err
		}
		s.Base = base.storedEntry()
	}
	j, err := judgePut(s)
	if err != nil {
		return err
	}
	if (j.Act == actWrite || j.Act == actMerge) && head.live() && !lost && !j.Entry.SameContent(head.Entry) {
		if ok, err := c.makeWay(t, head); err != nil {
			return err
		} else if !ok {
			j, base = judgement{Act: actCopy, Entry: ch.Entry, Conflict: ConflictKinds}, version{}
			if ch.Entry.Kind == head.Entry.Kind {
				j.Conflict = ConflictCreateCreate
			}
		}
	}
	return c.act(ch, t, head, base, j)
}

// reopen makes a new record where v goes on with what lost without a copy and somebody
// has resolved its record meanwhile: v is on no disk, so nobody would hear of it. It
// returns the record's number.
func (c *commit) reopen(t target, v version) (uint64, error) {
	x, ok, err := reader{c.t}.conflict(c.folder, t.conflict)
	if err != nil || !ok || x.State == ConflictOpen {
		return t.conflict, err
	}
	path, _, err := c.newest(x.Path)
	if err != nil || path.live() && path.Entry.SameContent(v.Lost) {
		return t.conflict, err
	}
	return c.record(Conflict{Path: x.Path, CopyPath: t.path, Hidden: true, Kind: x.Kind, State: ConflictOpen, Base: x.Base, Winner: path.Revision, Loser: c.rev})
}

// lost is for a change built on one that lost and has no copy: it stays out of the
// disks likewise. It returns the newest version of what lost, with its content as
// Entry. Others who make a file of that name do not build on it.
func (c *commit) lost(ch Change, t target) (version, bool, error) {
	if t.path == ch.Path || ch.Entry.Kind == Dir { // no disk is without a directory that is there
		return version{}, false, nil
	}
	v, ok, err := c.newest(t.path)
	if err != nil || !ok || !v.hidden() {
		return version{}, false, err
	}
	v.Entry = v.Lost
	return v, true, nil
}

// act carries out a judgement.
func (c *commit) act(ch Change, t target, head, base version, j judgement) (err error) {
	o := ChangeOutcome{Proposed: ch.Path, Kind: t.via, Path: t.path, Base: Base{Revision: c.rev}, Conflict: t.conflict}
	switch j.Act {
	case actNothing:
		if o.Base = c.found(head); o.Kind == Accepted {
			o.Kind = Unchanged
		}
		switch {
		case j.At != 0:
			h, _, err := c.header(j.At)
			if err != nil {
				return err
			}
			o.Base = h.Base()
		case !ch.Entry.SameContent(head.Entry):
			o = o.still(t) // attributes that another kind has no use for
		}
		c.report(o)
		return nil
	case actCopy:
		return c.copyBeside(ch, t, head, base, j)
	case actRevive:
		n, err := c.record(Conflict{Path: t.path, Kind: j.Conflict, State: ConflictAutomatic, Base: base.Revision, Winner: c.rev, Loser: t.deleted})
		if err != nil {
			return err
		}
		o.Conflict = n
	case actMerge:
		if o.Kind == Accepted {
			o.Kind = Merged
		}
	}
	v := version{Version: Version{Path: t.path, Entry: j.Entry}, unseen: j.Unseen || t.path != t.name, copied: t.via == Copied}
	if head.isDir() && v.isDir() && head.Revision == c.rev && !head.unseen && !head.copied {
		v.unseen = j.Unseen // he has just made it by that name, and has it by both
	}
	if v.left = c.leftFrom(head); head.Revision == c.rev && head.live() {
		v.left = head.left // what this commit has moved there is edited too
	}
	if head.hidden() && head.live() {
		if v = v.hide(); v.hidden() {
			if o.Conflict, err = c.reopen(t, v); err != nil {
				return err
			}
		}
	}
	if v.live() {
		if err := c.ensureParents(t.path, t.path != t.name); err != nil {
			return err
		}
	}
	if err := c.set(v); err != nil {
		return err
	}
	if j.Unseen {
		o = o.still(t)
	}
	if o.Kind != Accepted || o.Conflict != 0 || c.mustReport(ch.Path) {
		c.report(o)
	}
	return nil
}

// copyBeside commits the loser beside the head and opens a record.
func (c *commit) copyBeside(ch Change, t target, head, base version, j judgement) error {
	to, err := c.copyPath(t.path, j.Entry.Kind)
	if err != nil {
		return err
	}
	v := version{Version: Version{Path: to, From: t.path, Entry: j.Entry}, copied: true}
	if c.history || head.hidden() { // its directory is there unless head is hidden
		v = v.hide()
	}
	if err := c.set(v); err != nil {
		return err
	}
	x := Conflict{Path: t.path, CopyPath: to, Hidden: v.hidden(), Kind: j.Conflict, State: ConflictOpen, Winner: head.Revision, Loser: c.rev}
	if base.live() {
		x.Base = base.Revision
	}
	n, err := c.record(x)
	if err != nil {
		return err
	}
	c.report(ChangeOutcome{Proposed: ch.Path, Kind: Copied, Path: to, Base: Base{Revision: c.rev}, Conflict: n})
	return nil
}

// maxScan bounds how many versions of one path are compared with a change.
const maxScan = 4096

// hadSince is had for judging a put; a value of its own, so that a put whose author has
// seen the head allocates none.
func (c *commit) hadSince(t target, lost, gone, had bool) func(Entry, Fields) (id.Revision, error) {
	return func(e Entry, attributes Fields) (id.Revision, error) {
		if !had {
			return 0, nil
		}
		return c.had(t, e, attributes, lost, gone)
	}
}

// had returns the newest revision after t's base, up to the head, at which the
// path had e's content and the named attributes of it, 0 if there is none. Without
// a base every version counts; what lost there only for what is built on it.
// Where the path is gone now, what its author has brought there by another name does not count: that was his other file.
func (c *commit) had(t target, e Entry, attributes Fields, lost, gone bool) (found id.Revision, err error) {
	oldest := id.Revision(1)
	if !t.base.IsNone() {
		oldest = t.base.Revision + 1
	}
	n := 0
	err = c.scan(t.path, c.head.Revision, oldest, func(v version) (bool, error) {
		was := v.Entry
		if lost {
			was = v.storedEntry()
		}
		if n++; e.SameContent(was) && overlay(was, e, attributes) == was {
			other, err := c.broughtBy(v)
			if err != nil || !other || !gone || t.path != t.name {
				found = v.Revision
				return false, err
			}
		}
		// What was here before an entry came by a move is another file's.
		return n < maxScan && (!v.moved && !v.discontinuous || t.path == cmp.Or(t.origin, t.name)), nil
	})
	return found, err
}
