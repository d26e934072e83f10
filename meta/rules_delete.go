package meta

import (
	"errors"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// delete judges and applies one delete, of a whole subtree for a directory unless it is DeleteAlone. What
// the author had not seen stays, and the directories above it.
func (c *commit) delete(ch Change) error {
	t, err := c.resolve(ch.Path, ch.Base, ch.Op)
	if err != nil {
		return err
	}
	head, _, err := c.newest(t.path)
	if err != nil {
		return err
	}
	w, away, err := c.away(t, head)
	if err != nil {
		return err
	}
	if away {
		head = w.version
	}
	delete(c.said.dirs, ch.Path)
	if away && w.live() {
		if w.alone { // a move is an edit of its place, and the edit wins. What he makes of the name next is not that entry
			c.report(freed(ch.Path))
			return nil
		}
		t = t.to(w.Path)
	}
	gone := ChangeOutcome{Proposed: ch.Path, Path: t.path, Kind: t.via, Base: Base{Revision: c.rev}, Conflict: t.conflict, role: lacks}
	switch {
	case !head.live():
		if gone.Kind != Copied { // as before: what is built on it stays beside
			gone.Kind = Unchanged
		}
		if head.hidden() && t.origin == t.path {
			gone.role = gaveUp
		}
		c.report(gone)
		return nil
	case away && c.origin == OriginForget, head.isDir() && c.full():
		c.report(notDeleted(t))
		return nil
	}
	stays, err := c.remove(ch, t, head)
	if _, said := c.said.of(ch.Path); !stays && (said || t.path != ch.Path) {
		c.report(gone)
	}
	return err
}

// notDeleted is the outcome of a deletion of t that has left it.
func notDeleted(t target) ChangeOutcome {
	return ChangeOutcome{Proposed: t.name, Path: t.path, Kind: Dropped, Conflict: t.conflict, role: gaveUp}.still(t)
}

// remove is delete for head, which is live. It reports whether that stays, and has reported it then.
func (c *commit) remove(ch Change, t target, head version) (stays bool, err error) {
	var kept keepers
	if ch.Mask == 0 {
		kept, err = c.survivors(t, head)
	} else {
		kept, err = c.survivorsAlone(t, head)
	}
	if err != nil {
		return false, err
	}
	for _, k := range kept.paths {
		if err := c.surviving(k.Path.Rebase(t.path, ch.Path), k); err != nil {
			return false, err
		}
	}
	if stays = kept.has(head.Path); stays && (len(kept.paths) == 0 || kept.paths[0].Path != head.Path) {
		c.report(notDeleted(t))
	}
	switch {
	case ch.Mask == 0:
		err = c.removeTree(head, kept)
	case !stays:
		err = c.bury(head)
	}
	return stays, err
}

// surviving reports what a deletion of name leaves, and records it if the author deleted an entry that was edited meanwhile.
func (c *commit) surviving(name id.Path, k keeper) error {
	if k.elsewhere {
		c.report(ChangeOutcome{Proposed: name, Kind: Unchanged, role: lacks})
		return c.checkBudget()
	}
	had := target{origin: k.origin, base: k.base}
	o := ChangeOutcome{Proposed: name, Kind: Dropped, Path: k.Path, role: gaveUp}.still(had)
	was, err := c.baseOf(had)
	if err == nil && was.live() {
		o.Conflict, err = c.record(Conflict{Path: k.Path, Kind: ConflictEditDelete, State: ConflictAutomatic, Base: was.Revision, Winner: k.Revision, Loser: c.rev})
	}
	c.report(o)
	return errors.Join(err, c.checkBudget())
}

// keeper is the version of a path that a deletion leaves for its own sake.
type keeper struct {
	Path     id.Path
	Revision id.Revision
	// origin at base is what the author had by that name.
	origin    id.Path
	base      Base
	elsewhere bool // he has it by another name
}

// keepers are what a delete of a subtree leaves.
type keepers struct {
	paths []keeper             // in path order
	all   map[id.Path]struct{} // those and the directories above them
}

func (k *keepers) has(p id.Path) bool {
	_, ok := k.all[p]
	return ok
}

// keep keeps p, and what is above it up to top.
func (k *keepers) keep(top, p id.Path) {
	if k.all == nil {
		k.all = make(map[id.Path]struct{})
	}
	for ; p != "" && p.Within(top) && !k.has(p); p = p.Dir() {
		k.all[p] = struct{}{}
	}
}

// keepUnseen keeps v, which is what the author deletes as t or within it, unless he had seen it: had is what he has by its name. Other attributes
// on a directory do not keep it.
func (c *commit) keepUnseen(k *keepers, t, had target, v version, known bool) error {
	twice, err := c.hasTwice(t, v)
	if err == nil && !known && v.isDir() {
		var was version
		was, err = c.baseOf(had)
		known = was.isDir()
	}
	if err == nil && (twice || !known) {
		k.paths = append(k.paths, keeper{v.Path, v.Revision, had.origin, had.base, twice})
		k.keep(t.path, v.Path)
	}
	return err
}

// survivorAtTop is survivors for head itself.
func (c *commit) survivorAtTop(t target, head version) (k keepers, err error) {
	known, err := c.knows(head, t)
	if err == nil {
		err = c.keepUnseen(&k, t, t, head, known)
	}
	return k, err
}

// survivorsAlone is survivors for DeleteAlone: a directory stays for whatever is in it.
func (c *commit) survivorsAlone(t target, head version) (k keepers, err error) {
	k, err = c.survivorAtTop(t, head)
	if err != nil || !head.isDir() || k.has(head.Path) {
		return k, err
	}
	d, err := c.store()
	if err != nil {
		return k, err
	}
	err = c.walk(d, head.Path, c.rev, func(v version) error {
		if v.live() {
			return errFound
		}
		return nil
	})
	if errors.Is(err, errFound) {
		k.keep(head.Path, head.Path)
		return k, nil
	}
	return k, err
}

// errFound ends a walk.
var errFound = errors.New("found")

// survivors finds what the author had not seen in the subtree of head. What others have moved by itself stays too, though it be back.
func (c *commit) survivors(t target, head version) (k keepers, err error) {
	k, err = c.survivorAtTop(t, head)
	if err != nil || !head.isDir() {
		return k, err
	}
	whole, err := c.wholeOf(t)
	if err != nil {
		return k, err
	}
	d, err := c.store()
	if err != nil {
		return k, err
	}
	err = c.walk(d, head.Path, c.rev, func(v version) error {
		if !v.live() {
			return nil
		}
		if away, err := c.gaveUpIn(t.name, head.Path, v); err != nil || away {
			k.paths = append(k.paths, keeper{Path: v.Path, elsewhere: true})
			k.keep(head.Path, v.Path)
			return err
		}
		had, known, err := c.within(whole, head.Path, v)
		if err != nil {
			return err
		}
		return c.keepUnseen(&k, t, had, v, known)
	})
	return k, err
}

// removeTree writes tombstones for head and all below it, but for the keepers.
func (c *commit) removeTree(head version, kept keepers) error {
	remove := func(v version) error {
		if kept.has(v.Path) || !v.live() {
			return nil
		}
		return c.bury(v)
	}
	if head.isDir() {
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

// makeWay reports whether head may give way to another content: not if the author has it by another name too. A directory does as to a
// deletion, if nothing would stay of it, and is removed then. Where it is elsewhere than he says it has to be empty.
func (c *commit) makeWay(t target, head version) (bool, error) {
	if !head.isDir() {
		twice, err := c.hasTwice(t, head)
		return !twice, err
	}
	if c.full() {
		return false, nil
	}
	survivors := c.survivors
	if t.path != t.name {
		survivors = c.survivorsAlone
	}
	kept, err := survivors(t, head)
	if err != nil || kept.has(head.Path) {
		return false, err
	}
	return true, c.removeTree(head, kept)
}
