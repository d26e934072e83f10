package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// locate finds where a put of t goes, and the newest version there. It meets what is at its path, unless that has only taken the place
// (gaveWay). Else it follows the entry, to the last place that it had if it was deleted. What is new goes into the author's directory.
func (c *commit) locate(t target) (target, version, error) {
	if t.origin == "" {
		return c.locateNew(t)
	}
	h, _, err := c.newest(t.path)
	if err != nil {
		return t, h, err
	}
	w, away, err := c.away(t, h)
	switch {
	case err != nil || h.live() && !away:
		return t, h, err
	case !away:
		return c.locateNew(t)
	case w.live():
		return t.to(w.Path), w.version, nil
	}
	in, err := c.home(w.Path.Dir(), w.before)
	if err != nil {
		return t, h, err
	}
	t.deleted = w.Revision
	if t, h, err = c.into(t, in.Join(w.Path.Base())); err != nil || !h.live() {
		return t, h, err
	}
	had, err := c.baseOf(t)
	t.other = !had.isDir() || !h.isDir() // directories are all alike
	return t, h, err
}

// away returns what became of the entry that the author has as t, if a change of it is not of h, the newest version at its path.
func (c *commit) away(t target, h version) (w trail, away bool, err error) {
	if h.live() {
		if took, err := c.tookPlace(h, t.since); err != nil || !took {
			return w, false, err
		}
	}
	had, err := c.baseOf(t)
	if err != nil || !had.live() {
		return w, false, err
	}
	if known, err := c.knows(h, t); err != nil || known {
		return w, false, err
	}
	if w, err = c.track(t, had.isDir()); err != nil || !h.live() {
		return w, true, err
	}
	away, err = c.gaveWay(t, h, w)
	return w, away, err
}

// locateNew is locate where the author has nothing that could be followed.
func (c *commit) locateNew(t target) (target, version, error) {
	t, err := c.inDirectory(t)
	if err != nil {
		return t, version{}, err
	}
	return c.into(t, t.path)
}

// inDirectory returns t, which is new, in the directory that it is meant for, wherever that is.
func (c *commit) inDirectory(t target) (target, error) {
	d, ok, err := c.dirSince(t)
	if err != nil {
		return t, err
	}
	if !ok && t.path != t.name {
		if over, err := c.overAbove(t); err != nil {
			return t, err
		} else if !over {
			in, err := c.home(t.path.Dir(), t.since)
			return t.to(in.Join(t.path.Base())), err
		}
		t.path, t.via, t.conflict = t.name, Accepted, 0
	}
	if !ok {
		d, err = c.dirOf(t.name.Dir())
	}
	if ok || d.path != d.name {
		t.path, t.via, t.conflict = d.path.Join(t.name.Base()), d.via, d.conflict
	}
	return t, err
}

// dirSince is where the directory of t has gone, if the proposal that t is built on, or a later one, has put that elsewhere.
func (c *commit) dirSince(t target) (d target, ok bool, err error) {
	name := t.name.Dir()
	if t.own == 0 || name == "" {
		return d, false, nil
	}
	if err := c.readUnheardFrom(t.own, 0); err != nil {
		return d, false, err
	}
	if x, o := c.lastOf(name); o != nil && o.Sequence >= t.own && x.Path != name {
		return c.dirBy(name, o)
	}
	return d, false, nil
}

// overAbove reports whether the author is done with a directory above t, by the proposal that t is built on or a later one: see isOver.
// dirSince has read those.
func (c *commit) overAbove(t target) (bool, error) {
	for q := t.name.Dir(); q != "" && t.own != 0; q = q.Dir() {
		if x, o := c.lastOf(q); o != nil && o.Sequence >= t.own {
			if over, err := c.isOver(x); err != nil || over {
				return over, err
			}
		}
	}
	return false, nil
}

// dirOf is where the directory is that the author calls name, or is to be made again. A change does not say which one he has by that name:
// it is the one that this commit speaks of; else the one that is there; else the one that he may not have heard to be elsewhere; else the
// last one that was there, unless he has taken that away himself.
func (c *commit) dirOf(name id.Path) (t target, err error) {
	if t = unnamed(name); name == "" {
		return t, nil
	}
	if d, ok, err := c.dirBy(name, &c.said); err != nil || ok {
		return d, err
	}
	v, _, err := c.newest(name)
	if err != nil || v.isDir() {
		return t, err
	}
	end, ended, err := c.lastDirEnd(v)
	if err != nil {
		return t, err
	}
	o, err := c.lastSaid(name, end.Revision)
	if err != nil {
		return t, err
	}
	if o != nil {
		if d, ok, err := c.dirBy(name, o); err != nil || ok {
			return d, err
		}
	}
	mine, err := c.authored(end)
	if err != nil {
		return t, err
	}
	if !ended || v.live() || mine {
		return c.inDirectory(t)
	}
	w, err := c.trackFrom(end, true, c.rev)
	if err != nil {
		return t, err
	}
	at, err := c.searchHome().homeOf(w)
	return t.to(at), err
}

// dirBy is dirOf by what one outcome says, if that is anything.
func (c *commit) dirBy(name id.Path, o *ownOutcome) (t target, ok bool, err error) {
	x, said := o.of(name)
	if _, moved := o.movedAbove(name); said && x.role != has || !said && !moved {
		return t, false, nil
	}
	if t, err = c.resolveOwn(name, o, OpPut); err != nil {
		return t, false, err
	}
	at, err := c.home(t.path, t.since)
	return t.to(at), true, err
}

// lastDirEnd returns the version that ended the last directory at the path of v, its newest version.
func (c *commit) lastDirEnd(v version) (end version, found bool, err error) {
	if v.Revision == 0 {
		return end, false, nil
	}
	n := 0
	end = v
	err = c.scan(v.Path, c.head.Revision, 0, func(x version) (bool, error) {
		if found = x.isDir(); !found {
			end, found = x, x.wasDir != 0
		}
		n++
		return !found && !x.discontinuous && n < maxScan, nil
	})
	if !found {
		end = version{}
	}
	return end, found, err
}

// home is where what was in the directory p at the revision r belongs now: at p unless that is absent, else where the directory is, or was last.
func (c *commit) home(p id.Path, r id.Revision) (id.Path, error) { return c.searchHome().home(p, r) }

// homeSearch is one search for a directory. It branches, so all its branches together may follow maxHops moves.
type homeSearch struct {
	c    *commit
	hops int // that are left
}

func (c *commit) searchHome() *homeSearch { return &homeSearch{c, maxHops} }

func (s *homeSearch) home(p id.Path, r id.Revision) (id.Path, error) {
	if v, _, err := s.c.newest(p); err != nil || v.live() || p == "" || s.hops == 0 {
		return p, err
	}
	w, err := s.c.trackUntil(p, r, true, s.c.rev)
	if err != nil {
		return p, err
	}
	if w.Path != p {
		s.hops--
	}
	return s.homeOf(w)
}

// homeOf is home for a directory that has been followed. One that was made in the place of a deleted one is its heir.
func (s *homeSearch) homeOf(w trail) (id.Path, error) {
	if w.live() {
		return w.Path, nil
	}
	heir, ok, err := s.c.heir(w.Path, w.Revision)
	if err == nil && !ok {
		var in id.Path
		in, err = s.home(w.Path.Dir(), w.before)
		if p := in.Join(w.Path.Base()); err == nil && p != w.Path {
			w.Path = p
			heir, ok, err = s.c.heir(p, w.Revision)
		}
	}
	if err != nil || !ok || s.hops == 0 {
		return w.Path, err
	}
	s.hops--
	return s.homeOf(heir)
}

// heir follows the last directory that was at p, if that has gone from there after the revision r, and nothing is there.
func (c *commit) heir(p id.Path, r id.Revision) (w trail, ok bool, err error) {
	v, _, err := c.newest(p)
	if err != nil || v.live() || v.Revision <= r {
		return w, false, err
	}
	end, _, err := c.lastDirEnd(v)
	if err != nil || end.Revision <= r {
		return w, false, err
	}
	w, err = c.trackFrom(end, true, c.rev)
	return w, true, err
}

// into returns t at p, and the newest version there; at its own name if p is too long to be. Where something else than a directory
// is above it, it goes into one beside that.
func (c *commit) into(t target, p id.Path) (target, version, error) {
	if len(p) > id.MaxPath {
		p = t.name
	}
	t = t.to(p)
	h, _, err := c.newest(p)
	if err != nil || h.live() {
		return t, h, err
	}
	v, err := c.fileAbove(p)
	if err != nil || !v.live() {
		return t, h, err
	}
	if t, err = c.intoBeside(t, v); err != nil || len(t.path) > id.MaxPath {
		return t, version{}, err
	}
	return c.into(t, t.path)
}

// fileAbove is the live entry above p that is no directory, if there is one.
func (c *commit) fileAbove(p id.Path) (version, error) {
	for q := p.Dir(); q != ""; q = q.Dir() {
		if v, _, err := c.newest(q); err != nil || v.isDir() {
			return version{}, err
		} else if v.live() {
			return v, nil
		}
	}
	return version{}, nil
}

// intoBeside returns t, which is below the file v, in a directory beside that: the one that its author has there already, or a new one.
func (c *commit) intoBeside(t target, v version) (target, error) {
	x, ok, err := c.dirBeside(v.Path)
	if err != nil {
		return t, err
	}
	if !ok {
		x = Conflict{Path: v.Path, Kind: ConflictKinds, State: ConflictOpen, Winner: v.Revision, Loser: c.rev}
		e := Entry{Kind: Dir, Mode: newDirMode}
		if was, _, err := c.at(v.Path, t.base.Revision); err != nil {
			return t, err
		} else if was.isDir() {
			e, x.Base = was.Entry, was.Revision
		}
		if x.CopyPath, err = c.copyPath(v.Path, Dir); err != nil {
			return t, err
		}
		if err := c.set(version{Version: Version{Path: x.CopyPath, From: v.Path, Entry: e}, copied: true}); err != nil {
			return t, err
		}
		if x.Number, err = c.record(x); err != nil {
			return t, err
		}
	}
	t.path, t.via, t.conflict, t.beside = t.path.Rebase(v.Path, x.CopyPath), Copied, x.Number, true
	return t, nil
}

// dirBeside returns the author's newest open record at p, if that is of a directory which had to go beside it.
func (c *commit) dirBeside(p id.Path) (x Conflict, ok bool, err error) {
	if x, ok = c.besides[p]; !ok {
		open, err := c.openAt(p)
		if err != nil {
			return x, false, err
		}
		for _, n := range slices.Backward(open.Numbers[max(len(open.Numbers)-maxNames, 0):]) {
			if x, _, err = (reader{c.t}).conflict(c.folder, n); err != nil {
				return x, false, err
			}
			if ok = x.Path == p && x.Kind == ConflictKinds && x.LoserNode == c.node; ok {
				break
			}
		}
	}
	if !ok {
		return x, false, nil
	}
	v, _, err := c.newest(x.CopyPath)
	return x, v.isDir(), err
}

// noteBeside keeps a record of this commit for dirBeside.
func (c *commit) noteBeside(x Conflict) {
	if c.besides == nil {
		c.besides = make(map[id.Path]Conflict)
	}
	c.besides[x.Path] = Conflict{Number: x.Number, CopyPath: x.CopyPath}
}
