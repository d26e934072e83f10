package meta

import "github.com/lockstep-sync/lockstep/internal/id"

// delete judges and applies one delete, of a whole subtree for a directory. What
// the author had not seen stays, and the directories above it.
func (c *commit) delete(ch Change) error {
	t, err := c.resolve(ch.Path, ch.Base)
	if err != nil {
		return err
	}
	c.naming = redirect{t.path, ch.Path}
	head, ok, err := c.newest(t.path)
	if err != nil {
		return err
	}
	moved, away := t, ok && !head.live() && head.To != ""
	if head.live() {
		if away, err = c.gaveWay(t, head); err != nil {
			return err
		}
	}
	if away {
		if moved, err = c.along(t, head); err != nil {
			return err
		}
		if moved.carried && c.origin != OriginForget { // with its directory: the deletion goes there too
			t = moved
			c.naming.From = t.path
			if head, ok, err = c.newest(t.path); err != nil {
				return err
			}
		}
	}
	o := ChangeOutcome{Proposed: ch.Path, Path: t.path, Kind: Unchanged, Base: Base{Revision: c.rev}, Conflict: t.conflict}
	if moved.path != t.path {
		// Somebody moved it: a move is an edit of its place, and the edit wins.
		o.Kind, o.Path, o.Base, o.BasePath = Dropped, moved.path, t.base, t.origin
		c.report(o)
		return nil
	}
	if !ok || !head.live() {
		if t.via == Copied {
			o.Kind = Copied // as before: what is built on it stays beside
		}
		c.report(o)
		return nil
	}
	if head.isDir() && c.full() {
		o.Kind, o.Base, o.BasePath = Dropped, t.base, t.origin
		c.report(o)
		return nil
	}
	kept, err := c.survivors(t, head)
	if err != nil {
		return err
	}
	for _, v := range kept.paths {
		if err := c.surviving(ch, t, head, v); err != nil {
			return err
		}
	}
	if err := c.removeTree(head, kept); err != nil {
		return err
	}
	switch {
	case len(kept.paths) != 0 && head.Entry.Kind == Dir:
		o.Kind, o.Base, o.BasePath = Dropped, t.base, t.origin
		c.report(o)
	case len(kept.paths) == 0 && t.path != ch.Path:
		o.Kind = t.via
		c.report(o)
	}
	return nil
}

// surviving reports one path that a delete leaves, and records it if the author
// deleted an entry that was edited meanwhile.
func (c *commit) surviving(ch Change, t target, head, v version) error {
	if err := c.burst(); err != nil {
		return err
	}
	if away, err := c.notMeant(t, head, v); err != nil || away {
		c.report(ChangeOutcome{Proposed: v.Path.Rebase(t.path, ch.Path), Kind: Unchanged}) // what it makes there next is new
		return err
	}
	base, origin := t.base, t.origin
	if v.Path != t.path {
		base, origin = c.below().known(), v.Path
	}
	o := ChangeOutcome{Proposed: v.Path.Rebase(t.path, ch.Path), Kind: Dropped, Path: v.Path, Base: base, BasePath: origin}
	if !base.IsNone() {
		was, err := c.baseWithin(t, base, v)
		if err != nil {
			return err
		}
		if was.live() {
			o.BasePath = was.Path
			if o.Conflict, err = c.recordSurvivor(v, was, v.Path != t.path); err != nil {
				return err
			}
		}
	}
	c.report(o)
	return nil
}

// recordSurvivor records that v stays against the deletion of was, once: who deletes path by path meets it again with each
// directory above it, in the same commit or in later ones. below: the deletion is of such a directory.
func (c *commit) recordSurvivor(v, was version, below bool) (uint64, error) {
	if c.survived == nil {
		if err := c.readSurvivors(); err != nil {
			return 0, err
		}
	}
	if n, ok := c.survived[v.Path]; ok {
		x, earlier, err := reads{c.t}.conflict(c.folder, n)
		if err != nil || !earlier || below && x.Kind == ConflictEditDelete && x.Path == v.Path && x.Winner == v.Revision {
			return n, err
		}
	}
	n, err := c.record(Conflict{Path: v.Path, Kind: ConflictEditDelete, State: ConflictAutomatic, Base: was.Revision, Winner: v.Revision, Loser: c.rev})
	c.survived[v.Path] = n
	return n, err
}

// readSurvivors notes what has stayed against the deletions that the author may not have heard of.
func (c *commit) readSurvivors() error {
	c.survived = make(map[id.Path]uint64)
	earlier, err := c.neverSeen()
	for _, o := range earlier {
		for i, x := range o.Changes {
			if x.Kind == Dropped && x.Conflict > c.survived[x.Path] && !o.Changes[max(i-1, 0)].stays() {
				c.survived[x.Path] = x.Conflict
			}
		}
	}
	return err
}

// keepers are what a delete of a subtree leaves.
type keepers struct {
	paths []version            // what the author had not seen, in path order
	all   map[id.Path]struct{} // those and the directories above them
}

// add keeps v, in the subtree of head.
func (k *keepers) add(head, v version) {
	k.paths = append(k.paths, v)
	for q := v.Path; q != "" && q.Within(head.Path); q = q.Dir() {
		if _, ok := k.all[q]; ok {
			break
		}
		k.all[q] = struct{}{}
	}
}

// survivors finds what the author had not seen in the subtree of head.
func (c *commit) survivors(t target, head version) (keepers, error) {
	k := keepers{all: make(map[id.Path]struct{})}
	base, origin := t.base, t.origin
	judge := func(v version) error {
		if !v.live() {
			return nil
		}
		if v.Path != head.Path {
			origin = v.Path
		}
		if away, err := c.notMeant(t, head, v); err != nil {
			return err
		} else if away {
			k.add(head, v)
			return nil
		}
		known, err := c.knows(v, base, origin)
		if v.Path != head.Path && t.origin != t.path && t.name != t.path && !v.Path.Below(t.origin) && !t.carried {
			known = false // it was in no directory of that name, for the author
		}
		if err == nil && !known && t.carried && v.Path != head.Path {
			known, err = c.knows(v, base, v.Path.Rebase(t.path, t.origin))
		}
		if err == nil && known && v.Path != head.Path {
			known, err = c.stayedIn(head, v)
		}
		if err == nil && !known && v.Path != head.Path {
			known, err = c.madeThere(v)
		}
		if err != nil || known {
			return err
		}
		if v.isDir() && (v.Path != head.Path || c.built && !base.IsNone()) { // else its base says what he had
			if own, err := c.ownDir(v); err != nil || own {
				return err
			}
		}
		if v.Entry.Kind == Dir && !base.known().IsNone() {
			// Other attributes on a directory do not keep it.
			was, err := c.baseWithin(t, base, v)
			if err != nil || was.Entry.Kind == Dir {
				return err
			}
		}
		k.add(head, v)
		return nil
	}
	if err := judge(head); err != nil || head.Entry.Kind != Dir {
		return k, err
	}
	d, err := c.store()
	if err != nil {
		return k, err
	}
	base = c.below()
	return k, c.walk(d, head.Path, c.rev, judge)
}

// removeTree writes tombstones for head and all below it, but for the keepers.
func (c *commit) removeTree(head version, kept keepers) error {
	remove := func(v version) error {
		if _, ok := kept.all[v.Path]; ok || !v.live() {
			return nil
		}
		return c.replace(version{Version: Version{Path: v.Path}}, v, true)
	}
	if head.Entry.Kind == Dir {
		d, err := c.store()
		if err != nil {
			return err
		}
		if err := c.walk(d, head.Path, c.rev, remove); err != nil {
			return err
		}
	}
	return remove(head)
}

// clear removes all below the directory at t.path for an entry of another kind,
// unless the author had not seen some of it: then nothing, and it reports true.
func (c *commit) clear(t target) (blocked bool, err error) {
	if c.full() {
		return true, nil
	}
	head, _, err := c.newest(t.path)
	if err != nil {
		return false, err
	}
	kept, err := c.survivors(t, head)
	if err != nil || len(kept.paths) != 0 {
		return true, err
	}
	return false, c.removeTree(head, kept)
}

// deletedAlong reports whether ch is of a deletion that followed others' move of a directory above, and had to leave something there.
// What was not left is gone, as where nobody has moved anything.
func (c *commit) deletedAlong(o *ownOutcome, ch ChangeOutcome) (bool, error) {
	if ch.Kind != Dropped || ch.BasePath == "" || ch.Base.IsNone() || o.stayed(ch) {
		return false, nil
	}
	end, found, err := c.ended(ch.BasePath, ch.Base.Revision)
	if err != nil || !found || end.went() == "" {
		return false, err
	}
	at, carried, err := c.lastPlace(end)
	return carried && at.Path == ch.Path, err
}

// went is how a change came to another path: Copied or Followed. A deletion of what lost,
// dropped for what others had made at that name, says so by its base alone.
func (c *commit) went(ch ChangeOutcome) (OutcomeKind, error) {
	if ch.Kind == Dropped && ch.BasePath == "" {
		if v, _, err := c.at(ch.Path, ch.Base.Revision); err != nil || v.copied {
			return Copied, err
		}
	}
	if ch.Kind == Copied {
		return Copied, nil
	}
	return Followed, nil
}
