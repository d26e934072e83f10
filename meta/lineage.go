package meta

import (
	"github.com/lockstep-sync/lockstep/internal/id"
)

// target is where a change goes in this history.
type target struct {
	path id.Path
	name id.Path // what the author calls it
	base Base
	// via is Accepted while path is what the author named, else Copied or Followed.
	via OutcomeKind
	// origin is the path that base is a version of.
	origin id.Path
	// since is the revision at which the entry was at path, where an outcome says so: what
	// others moved before has been followed already. Else it is base's.
	since id.Revision
	// conflict is the record that sent the change elsewhere.
	conflict uint64
	// other: a live entry at path is not the one that the author had, if it had any.
	other bool
	// beside: a directory above it had to go beside what others have. What was at path before is another thing.
	beside bool
	// carried: the entry is at path because others moved a directory above it there.
	carried bool
	// deleted is the revision in which others deleted the entry, 0 if they did not.
	deleted id.Revision
	// unknown: the author has there what history did not know any more when it was moved, or whose outcome is withheld.
	unknown bool
	// moves is the path of what a move brings here, "" for other changes.
	moves id.Path
}

// resolve turns the path and base that the author named into those of this
// history: through the outcome of an earlier proposal, and through directories
// that this commit had to rename. A base that this history does not hold is none.
func (c *commit) resolve(p id.Path, b Base) (t target, err error) {
	t = target{path: p, name: p, base: b, via: Accepted, origin: p}
	c.built = b.Own != 0
	if b.Own != 0 {
		if t, err = c.resolveOwn(p, b.Own); err != nil {
			return t, err
		}
	} else if ok, err := c.holds(b); err != nil {
		return t, err
	} else if !ok {
		t.base = Base{}
		if c.redirected(p) == p { // else this commit has put its directory elsewhere
			if t, err = c.inDirectory(t); err != nil {
				return t, err
			}
		}
	}
	if t.path != p {
		return t, nil // a place of history, no name of the author's
	}
	if q, beside := c.sentTo(p); q != p {
		t.path, t.via, t.beside = q, Copied, beside
	}
	return t, nil
}

// below is the base for what is below a directory that is deleted or moved as one.
// The directory's own base says nothing of that: a disk can have a newer version of it than of what is in it.
func (c *commit) below() Base {
	if c.seen.IsNone() {
		return Base{Own: c.seq} // the author's own work alone is known
	}
	return c.seen
}

// known returns b as a base to be stored: own(this proposal) is none.
func (b Base) known() Base {
	if b.Own != 0 {
		return Base{}
	}
	return b
}

// resolveOwn turns own(s) into a path and a base of this history.
func (c *commit) resolveOwn(p id.Path, s id.Sequence) (target, error) {
	t := target{path: p, name: p, via: Accepted, origin: p}
	if s == c.seq {
		return c.resolveThis(t)
	}
	if s > c.seq {
		return t, nil
	}
	o, err := c.ownOutcome(s)
	if err != nil || o == nil {
		t.unknown = c.withheld(s)
		return t, err
	}
	after := o.head
	if o.Revision != 0 {
		after = Base{Revision: o.Revision, Hash: o.Hash}
	}
	ch, ok := o.find(p)
	if ok && ch.Proposed != p {
		if put, err := c.putBy(o, p); err != nil || put {
			t.base = after
			return t, err
		}
	}
	if !ok {
		t.base, err = c.afterOwn(p, after)
		return t, err
	}
	nothing := ch.Proposed == p && ch.Path == "" && ch.Kind != Refused // he has there
	if ch, err = c.goneAbove(o, ch, after.Revision, p); err != nil {
		return t, err
	}
	if t.unknown, err = c.forgot(ch); err != nil || t.unknown {
		return t, err
	}
	if ch.Path != "" && ch.Path != ch.Proposed {
		t.path, t.conflict = p.Rebase(ch.Proposed, ch.Path), ch.Conflict
		if t.via, err = c.went(ch); err != nil {
			return t, err
		}
	}
	if t.origin, t.since = t.path, after.Revision; nothing && t.path != p {
		return t, nil
	}
	if t.base, err = c.afterOwn(t.path, after); err != nil {
		return t, err
	}
	back := ch.Kind == Dropped && ch.Path == ch.Proposed                     // a deleted directory, for what others made in it
	there := ch.Kind == Unchanged && ch.Path == ch.Proposed && !o.stayed(ch) // a directory that was as he put it, or gone as he wanted
	if ch.Proposed != p && !back {
		if back, err = c.deletedAlong(o, ch); err != nil {
			return t, err
		}
	}
	if ch.Proposed == p || ch.Kind == Dropped && !back || ch.Kind == Unchanged && !there {
		// The change itself, or below a directory whose move as one did not happen.
		if ch.Proposed != p && (ch.BasePath != "" || o.stayed(ch)) {
			if was, ok, err := c.putThere(p, s); err != nil || ok {
				return was, err
			}
		}
		t.base = ch.Base
		if ch.BasePath != "" {
			t.origin = p.Rebase(ch.Proposed, ch.BasePath)
		}
		if ch.Proposed != p && !t.base.IsNone() {
			// Of what others have below it the directory's base says nothing.
			t.base, err = c.afterOwn(t.origin, t.base)
		} else if err == nil && ch.BasePath == "" && ch.Kind != Dropped && ch.Kind != Merged && !o.stayed(ch) && !t.base.IsNone() { // history had it, and may have something else there since
			end, found, err := c.ended(t.path, t.base.Revision)
			if err != nil {
				return t, err
			}
			if found && end.Revision <= after.Revision {
				t.since = 0
			}
		}
	}
	return t, err
}

// resolveThis is for own(s) of the proposal under way: what an earlier change of it
// became. Effects of this commit are known to the author anyway.
func (c *commit) resolveThis(t target) (_ target, err error) {
	for i := len(c.outcomes) - 1; i >= 0; i-- {
		o := c.outcomes[i]
		if o.Proposed != t.path {
			continue
		}
		if t.unknown, err = c.forgot(o); err != nil || t.unknown {
			return t, err
		}
		if o.Path != "" && o.Path != t.path {
			t.path, t.via, t.conflict = o.Path, Followed, o.Conflict
			if o.Kind == Copied {
				t.via = Copied
			}
		}
		t.since = c.head.Revision
		if t.base = o.Base; o.Base.Revision == c.rev {
			t.base = c.head // the origin stays: it tells what is this commit's
			if v, _, err := c.newest(t.path); err != nil {
				return t, err
			} else if t.path != t.origin && !v.live() && !v.hidden() && v.Revision != c.rev {
				t.base = Base{} // both deleted it: the author has nothing there, and what is at the origin is not his
			}
			break
		}
		if t.origin = t.path; o.BasePath != "" {
			t.origin = o.BasePath
		}
		break
	}
	return t, nil
}

// afterOwn is the base that own(s) stands for where s made the revision after and
// says nothing special of p: after, unless p was no part of s and holds what
// somebody else made. (A new path below a directory that s moved is such a one.)
func (c *commit) afterOwn(p id.Path, after Base) (Base, error) {
	v, ok, err := c.at(p, after.Revision)
	if err != nil || !ok || !v.live() || v.Revision == after.Revision {
		return after, err
	}
	mine, err := c.made(v)
	if err != nil || mine {
		return after, err
	}
	return c.seen, nil
}

// holds reports whether b names a revision of this history.
func (c *commit) holds(b Base) (bool, error) {
	switch {
	case b.Revision == 0 || b.Revision > c.head.Revision:
		return false, nil
	case b.Revision == c.head.Revision:
		return b.Hash == c.head.Hash, nil
	}
	h, ok, err := c.header(b.Revision)
	return ok && h.Hash.Prefix() == b.Hash, err
}

// earlierCopy returns where this proposal, or an earlier one of the author whose outcome it
// may not know yet, had to put the directory p.
func (c *commit) earlierCopy(p id.Path) (id.Path, uint64, bool, error) {
	if i, ok := c.lastFrom[p]; ok && c.redirects[i].beside {
		x := c.redirects[i]
		if v, _, err := c.newest(x.To); err != nil || v.Entry.Kind == Dir {
			return x.To, x.conflict, true, err
		}
	}
	for s, room := c.seq-1, maxLookbackWeight; c.looksBackTo(s); s-- {
		o, err := c.outcomeUpTo(s, room)
		if err != nil || o == nil {
			return "", 0, false, err
		}
		room -= o.weight
		i, ok := o.byPath[p]
		if !ok || o.Changes[i].Kind != Copied {
			continue
		}
		to := o.Changes[i].Path
		v, ok, err := c.newest(to)
		if err != nil {
			return "", 0, false, err
		}
		if ok && v.Entry.Kind == Dir {
			return to, o.Changes[i].Conflict, true, nil
		}
	}
	return "", 0, false, nil
}

// locate finds where an entry that the author wants at t.path can be. What was moved
// meanwhile is followed; below a directory that was moved, the directory; where an ancestor
// is no directory any more the topmost component that clashes is renamed. It returns the
// newest version there.
func (c *commit) locate(t target) (target, version, error) {
	h, ok, err := c.newest(t.path)
	if err != nil {
		return t, h, err
	}
	if ok && h.live() {
		if gave, err := c.gaveWay(t, h); err != nil || !gave {
			return t, h, err
		}
	}
	if ok && !t.base.IsNone() {
		if t, err = c.along(t, h); err != nil {
			return t, h, err
		}
	}
	for i := 0; ; i++ {
		h, ok, err := c.newest(t.path)
		if err != nil || ok && h.live() {
			return t, h, err
		}
		next, err := c.place(t, i < maxHops)
		if err != nil || next.path == t.path {
			if t.via == Followed && (!ok || h.Revision < t.deleted && !h.hidden()) {
				h.Path, h.Revision = t.path, t.deleted // then its directory was moved: an older tombstone there is another file's
			}
			return t, h, err
		}
		t = next
		t.other = true
	}
}

// along follows the entry that the author had at t.path, where h is the newest version, a
// tombstone or what took its place, to where others moved it, or to the last place that it
// had before it was deleted. What came to those places meanwhile is another entry.
func (c *commit) along(t target, h version) (target, error) {
	if known, err := c.knows(h, t.base, t.origin); err != nil || known {
		return t, err
	}
	was, _, err := c.at(t.origin, t.base.Revision)
	if err != nil || !was.live() {
		return t, err // the author made it
	}
	end, found, err := c.ended(t.path, t.stood())
	if err != nil {
		return t, err
	}
	if !found {
		end = h
	}
	last, carried, err := c.lastPlace(end)
	if err != nil {
		return t, err
	}
	if t.other, t.carried = !last.live(), carried && last.live(); t.other {
		t.deleted = last.Revision
	}
	if last.Path == "" || last.Path == t.path {
		return t, nil
	}
	return t.follow(last.Path), nil
}

// stood is the newest revision at which the entry is known to have been at t.path.
func (t target) stood() id.Revision { return max(t.base.Revision, t.since) }

// follow returns t at another path.
func (t target) follow(p id.Path) target {
	t.path, t.via = p, Followed
	return t
}

// authored reports whether the author's node made v.
func (c *commit) authored(v version) (bool, error) {
	if v.Revision == c.rev {
		return true, nil
	}
	h, ok, err := c.header(v.Revision)
	if err != nil || !ok {
		return false, err
	}
	return c.isAuthor(h.Node)
}

// renameClash makes a directory beside the entry v at p, for what the author has
// below its own directory that would be there, and redirects t and the rest of the commit.
func (c *commit) renameClash(p id.Path, v version, t target) (target, error) {
	at, name := t.above(p)
	to, n, ok, err := c.earlierCopy(name)
	if err != nil {
		return t, err
	}
	if !ok {
		beside, err := c.copyPath(p, Dir)
		if err != nil {
			return t, err
		}
		mode := uint32(newDirMode)
		baseRev := id.Revision(0)
		if !t.base.IsNone() {
			was, had, err := c.at(p, t.base.Revision)
			if err != nil {
				return t, err
			}
			if had && was.Entry.Kind == Dir {
				mode, baseRev = was.Entry.Mode, was.Revision
			}
		}
		if err := c.ensureParents(beside); err != nil {
			return t, err
		}
		if err := c.set(version{Version: Version{Path: beside, From: p, Entry: Entry{Kind: Dir, Mode: mode}}, copied: true}); err != nil {
			return t, err
		}
		n, err = c.record(Conflict{Path: p, CopyPath: beside, Kind: ConflictKinds, State: ConflictOpen, Base: baseRev, Winner: v.Revision, Loser: c.rev})
		if err != nil {
			return t, err
		}
		to = at.Rebase(p, beside)
		c.report(ChangeOutcome{Proposed: name, Kind: Copied, Path: to, Base: Base{Revision: c.rev}, Conflict: n})
	}
	c.redirect(name, to, true, n)
	t.path, t.via, t.conflict, t.beside = t.path.Rebase(at, to), Copied, n, true
	return t, nil
}

// report adds a change's outcome. A base of this revision gets its hash when the
// commit is finished. What the author's later changes in this commit do to the path
// goes the same way. Paths that are too long to be are left out: nobody has them.
func (c *commit) report(o ChangeOutcome) {
	if len(o.Proposed) > id.MaxPath {
		return
	}
	if len(o.Path) > id.MaxPath {
		o.Path = ""
	}
	if len(o.BasePath) > id.MaxPath {
		o.Base = Base{}
	}
	if o.BasePath == o.Path || o.Base.IsNone() {
		o.BasePath = ""
	}
	c.outcomes = append(c.outcomes, o)
	c.called.add(o, c.outcomes[max(len(c.outcomes)-2, 0)])
	c.weigh(o, 1)
	if o.stays() {
		c.freed.add(o.Proposed)
	}
	if o.Path != "" && o.Path != o.Proposed && (o.Kind == Copied || o.Kind == Followed) {
		c.redirect(o.Proposed, o.Path, o.Kind == Copied, o.Conflict)
	}
}

// record opens a conflict record and returns its number.
func (c *commit) record(x Conflict) (uint64, error) {
	c.state.Conflicts++
	if x.State == ConflictOpen {
		c.state.Open++
		c.open(x.Path)
	}
	x.Folder, x.Number, x.Time = c.folder, c.state.Conflicts, fromNanos(c.time)
	var err error
	if x.WinnerNode, err = c.nodeOf(x.Winner); err != nil {
		return 0, err
	}
	if x.LoserNode, err = c.nodeOf(x.Loser); err != nil {
		return 0, err
	}
	c.conflicts = append(c.conflicts, x)
	return x.Number, nil
}
