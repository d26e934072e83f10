package meta

import "github.com/lockstep-sync/lockstep/internal/id"

// move judges and applies one move, of a whole subtree for a directory: all that
// is there at the head moves, what others changed or added meanwhile too.
func (c *commit) move(ch Change) error {
	src, err := c.resolve(ch.From, ch.Base)
	if err != nil {
		return err
	}
	c.naming = redirect{src.path, ch.From}
	if src.unknown {
		c.reportMove(ch, ChangeOutcome{Proposed: ch.Path, Kind: Refused})
		return nil
	}
	c.gives = ch.Mask != 0
	defer func() { c.gives = false }()
	head, ok, err := c.newest(src.path)
	if err != nil {
		return err
	}
	gone, err := c.gone(src, head, ok)
	if err != nil {
		return err
	}
	if gone != nil && gone.went() != "" {
		at, carried, err := c.lastPlace(*gone)
		if err != nil {
			return err
		}
		if carried && !src.base.IsNone() {
			was, _, err := c.at(src.origin, src.base.Revision)
			if err != nil {
				return err
			}
			carried = was.live() && was.isDir() == at.isDir() // else others made it since
		}
		if carried && at.live() { // with its directory: it is moved from there
			src, head, gone = src.follow(at.Path), at, nil
			c.naming.From = at.Path
		}
	}
	if gone != nil {
		return c.moveGone(ch, src, *gone)
	}
	return c.moveFrom(ch, src, head)
}

// moveFrom is move for an entry that is at src, head being its newest version.
func (c *commit) moveFrom(ch Change, src target, head version) (err error) {
	dst := target{path: c.redirected(ch.Path), name: ch.Path, via: Accepted, moves: src.path}
	if dst.path == ch.Path {
		if dst, err = c.inDirectory(dst); err != nil {
			return err
		}
	}
	dst, over, err := c.locate(dst)
	if err != nil {
		return err
	}
	if dst.path != ch.Path && dst.via == Accepted {
		dst.via = Copied
	}
	o := ChangeOutcome{Proposed: ch.Path, Kind: Dropped, Path: src.path, Base: src.base, BasePath: src.origin}
	stays := dst.path == src.path
	if stays {
		o.Kind = Unchanged
	} else if stays = head.isDir() && c.full(); !stays {
		fits, err := c.fits(head, dst.path, over.live())
		if err != nil {
			return err
		}
		stays = !fits || dst.path.Below(src.path) || src.path.Below(dst.path)
	}
	if stays {
		c.reportMove(ch, o)
		return c.stayed(ch, src.path)
	}
	return c.moveTo(ch, src, dst, head, over)
}

// reportMove reports what became of a move that did not go as its author said. For him its old path is free now, and
// he does not know what is there: what he makes there next is new, and no edit of what he moved away. The move's own
// outcome comes next, always: see called.add.
func (c *commit) reportMove(ch Change, o ChangeOutcome) {
	if len(o.Proposed) > id.MaxPath { // a name that nobody can have
		o = ChangeOutcome{Proposed: ch.From, Kind: Unchanged}
	}
	c.report(ChangeOutcome{Proposed: ch.From, Kind: Dropped})
	c.report(o)
}

// stays reports whether o is of a move's old path.
func (o ChangeOutcome) stays() bool { return o.Kind == Dropped && o.Path == "" }

// gone returns the tombstone that ended the entry which the author moved, nil
// while the entry is still there: the path is absent, or holds another entry that
// came after.
func (c *commit) gone(src target, head version, ok bool) (*version, error) {
	if ok && head.live() {
		known, err := c.knows(head, src.base, src.origin)
		if err != nil || known || src.base.IsNone() {
			return nil, err
		}
	} else if src.base.IsNone() {
		return &head, nil
	}
	end, found, err := c.ended(src.path, src.stood())
	switch {
	case err != nil:
		return nil, err
	case !found && head.live():
		if r, err := c.retyped(src, head); err != nil || r != 0 {
			return &version{Version: Version{Path: src.path, Revision: r}}, err
		}
		if other, err := c.another(src, head); err != nil || !other {
			return nil, err
		}
		return &version{Version: Version{Path: src.path, Revision: head.Revision}}, nil
	case !found:
		return &head, nil
	}
	if at, _, err := c.whereNow(end, src); err != nil || at == src.path {
		return nil, err // it has come back, by a rollback perhaps
	}
	return &end, nil
}

// retyped returns the revision that put a directory in the place of the author's file, or the other way round, if head
// is of that kind still; else 0. That deleted his entry, though it left no tombstone.
func (c *commit) retyped(src target, head version) (r id.Revision, err error) {
	if head.Revision == c.rev || src.path != src.origin {
		return 0, nil
	}
	was, _, err := c.at(src.origin, src.base.Revision)
	if err != nil || !was.live() || was.isDir() == head.isDir() {
		return 0, err
	}
	d, err := c.past()
	if err != nil {
		return 0, err
	}
	n := 0
	err = d.versions(c.folder, src.path, c.head.Revision, src.stood()+1, func(v version) (bool, error) {
		if v.isDir() != was.isDir() {
			r = v.Revision
		}
		n++
		return n < maxScan, nil
	})
	return r, err
}

// moveGone is for a move of an entry that somebody else moved or deleted first.
func (c *commit) moveGone(ch Change, src target, tomb version) error {
	if tomb.hidden() && src.path != ch.From {
		// The author gave what lost without a copy a name of its own.
		was := tomb
		was.Entry = was.Lost
		return c.restoreAt(ch, src, was, src.conflict)
	}
	var was version
	if !src.base.IsNone() {
		var err error
		if was, _, err = c.at(src.origin, src.base.Revision); err != nil {
			return err
		}
	}
	known := was.live() && !(was.isDir() && c.full())
	if known && was.Entry.Kind == Dir {
		var err error
		if known, err = c.knowsBelow(src); err != nil {
			return err
		}
	}
	if !known {
		return c.moveUnknown(ch, src)
	}
	x := Conflict{Path: src.path, Kind: ConflictEditDelete, State: ConflictAutomatic, Base: was.Revision, Winner: c.rev, Loser: tomb.Revision}
	if tomb.Revision == 0 && src.path != src.origin {
		// It never was in the copy that this commit has made of its directory.
		end, found, err := c.ended(src.origin, src.base.Revision)
		if err != nil {
			return err
		}
		if found {
			x.Path, x.Loser = src.origin, end.Revision
		}
	}
	if x.Path.Check() != nil {
		x.Path = src.origin // below a copy, whose longer name leaves no room for it
	}
	if tomb.Revision == c.rev && src.path != src.origin { // this commit has moved another of his away from there
		end, found, err := c.ended(src.origin, src.base.Revision)
		if err != nil {
			return err
		}
		if found {
			tomb = end
		}
	}
	if at, v, err := c.whereNow(tomb, src); err != nil {
		return err
	} else if at != "" && v.isDir() == was.isDir() { // see retyped
		return c.moveSecond(ch, src, was, v, x.Path, x.Loser)
	}
	n, err := c.record(x)
	if err != nil {
		return err
	}
	return c.restoreAt(ch, src, was, n)
}

// moveSecond is for a move of was, which others have moved from p in the revision first, and which is now: their move
// stays. Where it has another content by now, his is put at his target too.
func (c *commit) moveSecond(ch Change, src target, was, now version, p id.Path, first id.Revision) error {
	o := ChangeOutcome{Proposed: ch.Path, Kind: Dropped, Path: now.Path, Base: src.base, BasePath: src.origin}
	same, err := c.samePlace(ch.Path, now.Path)
	if err != nil {
		return err
	}
	if !same {
		if o.Conflict, err = c.record(Conflict{Path: p, Kind: ConflictRenameRename, State: ConflictAutomatic, Base: was.Revision, Winner: first, Loser: c.rev}); err != nil {
			return err
		}
		if now.Entry.Kind != Dir && !now.Entry.SameContent(was.Entry) {
			return c.restoreAt(ch, src, was, o.Conflict)
		}
	} else if now.Path == ch.Path {
		o.Kind = Unchanged
	}
	c.reportMove(ch, o)
	return c.stayed(ch, now.Path)
}

// restoreAt puts what the author moved at the new path: was, as its base had it,
// and what its disk held below.
func (c *commit) restoreAt(ch Change, src target, was version, conflict uint64) error {
	err := c.putBack(ch.Path, was.Entry)
	if err != nil {
		return err
	}
	if was.Entry.Kind == Dir {
		if err := c.restoreBelow(ch, src); err != nil {
			return err
		}
	}
	t := c.redirected(ch.Path)
	o := ChangeOutcome{Proposed: ch.Path, Kind: Merged, Path: t, Base: Base{Revision: c.rev}, Conflict: conflict}
	if t != ch.Path {
		o.Kind = Copied
	}
	c.reportMove(ch, o)
	if was.Entry.Kind == Dir {
		if err := c.madeSince(ch, src); err != nil {
			return err
		}
	}
	return c.stayed(ch, t)
}

// moveTo carries out a move to a path that may be taken.
func (c *commit) moveTo(ch Change, src, dst target, head, over version) error {
	o := ChangeOutcome{Proposed: ch.Path, Kind: dst.via, Path: dst.path, Base: Base{Revision: c.rev}, Conflict: dst.conflict}
	report := c.report
	if src.path != ch.From {
		report = func(o ChangeOutcome) { c.reportMove(ch, o) }
	}
	if head.isDir() {
		if err := c.readDirNames(); err != nil {
			return err
		}
	}
	into := false // merging a directory into one that is there
	if over.live() {
		mine, err := c.own(over)
		if err != nil {
			return err
		}
		switch {
		case over.Entry.Kind == Dir && head.Entry.Kind == Dir:
			into = true
		case mine && over.Entry.Kind != Dir && dst.path == ch.Path:
			// The author's own file, that it moved another one over: not one that it has
			// elsewhere, to where others have moved the directory that it named.
		case over.Entry.SameContent(head.Entry):
			// The same file is there already: only the old name goes.
			known, err := c.knows(head, src.base, src.origin)
			if err != nil {
				return err
			}
			if o.Kind = Unchanged; !known {
				o.Base, o.BasePath = src.base, src.origin
			}
			report(o)
			return c.joins(head, dst.path)
		default:
			if o, err = c.moveBeside(ch, head, over); err != nil {
				return err
			}
		}
	}
	if err := c.ensureParents(o.Path); err != nil {
		return err
	}
	m := subtree{head: head, name: ch.Path, src: src, dst: o.Path, into: into, copied: o.Kind == Copied}
	known, err := c.moveTree(&m)
	if err != nil {
		return err
	}
	if head.Entry.Kind == Dir {
		if err := c.takeAlong(redirect{head.Path, o.Path}, m.taken, ch.From); err != nil {
			return err
		}
		c.dirNames.follow(redirect{head.Path, o.Path}, m.taken)
		if !into {
			c.dirs = append(c.dirs, redirect{head.Path, o.Path})
		}
	}
	if !known {
		o.Base, o.BasePath = src.base, src.origin
	}
	if (!known || into) && o.Kind == Accepted {
		o.Kind = Merged
	}
	if o.Kind != Accepted || c.renamed(o.Path) || src.path != ch.From {
		report(o)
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
