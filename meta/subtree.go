package meta

import "github.com/lockstep-sync/lockstep/internal/id"

// subtree is one move under way.
type subtree struct {
	head version
	name id.Path // what the author calls the new place
	src  target
	dst  id.Path
	// into: dst is a directory already, and what is taken below it is kept apart one
	// by one.
	into bool
	// copied: dst is not where the author wanted it.
	copied bool
	// fresh: nothing is at dst, so nothing is below it either, and no tombstone there matters.
	fresh bool
	taken redirects // directories below dst that had to be renamed
}

// moveTree moves a subtree. It reports what became of the paths below its head, and
// returns whether the author had seen what it wrote for the head.
func (c *commit) moveTree(m *subtree) (known bool, err error) {
	over, _, err := c.newest(m.dst)
	if err != nil {
		return false, err
	}
	m.fresh = !m.into && !over.live() && over.Revision != c.rev && (!c.gives || over.Revision == 0)
	d, err := c.store()
	if err != nil {
		return false, err
	}
	if m.into {
		known, err = true, c.joins(m.head, m.dst)
	} else if known, err = c.knows(m.head, m.src.base, m.src.origin); err == nil {
		err = c.moveOne(m, m.head, m.dst, !known, m.copied)
	}
	if err != nil || m.head.Entry.Kind != Dir {
		return known, err
	}
	return known, c.walk(d, m.head.Path, c.rev, func(v version) error {
		if !v.live() {
			return nil
		}
		return c.moveBelow(m, v)
	})
}

// moveBelow moves one path below the head of m.
func (c *commit) moveBelow(m *subtree, v version) error {
	base := c.below()
	known, err := c.knows(v, base, v.Path)
	if err == nil && !known && !base.IsNone() {
		known, err = c.madeThere(v)
	}
	if err == nil && !known && m.src.origin != m.src.path && !base.known().IsNone() { // others have renamed the directory as he had
		known, err = c.knows(v, base, v.Path.Rebase(m.head.Path, m.src.origin))
	}
	if err != nil {
		return err
	}
	away, err := c.movedAway(m.head, v) // others have brought it back there, and he has it elsewhere
	if err != nil {
		return err
	}
	known = known && !away
	straight := v.Path.Rebase(m.head.Path, m.dst)
	o := ChangeOutcome{Proposed: v.Path.Rebase(m.head.Path, m.name), Kind: Accepted, Path: m.taken.apply(straight), Base: Base{Revision: c.rev}}
	there := false
	if m.into {
		if there, err = c.makeRoom(m, v, &o); err != nil {
			return err
		}
	}
	if there && v.Entry.Kind == Dir {
		return c.joins(v, o.Path)
	}
	if !known {
		if o.Kind == Accepted {
			o.Kind = Merged
		}
		o.Base = base.known()
		if o.BasePath, err = c.hadAt(m.src, o.Base, v); err != nil {
			return err
		}
	}
	if away {
		c.reportMove(Change{From: o.Proposed}, ChangeOutcome{Proposed: o.Proposed, Kind: Unchanged})
	} else if o.Kind != Accepted {
		c.report(o)
	}
	if there {
		return c.joins(v, o.Path)
	}
	return c.moveOne(m, v, o.Path, !known, m.copied || o.Path != straight)
}

// makeRoom finds where v can be when a directory is moved into another, where o
// says or beside it. there: the same is at that place already.
func (c *commit) makeRoom(m *subtree, v version, o *ChangeOutcome) (there bool, err error) {
	over, ok, err := c.newest(o.Path)
	if err != nil || !ok || !over.live() {
		return false, err
	}
	if over.Entry.SameContent(v.Entry) {
		o.Kind = Unchanged
		return true, nil
	}
	beside, err := c.moveBeside(Change{Path: o.Proposed}, v, over)
	if err != nil {
		return false, err
	}
	m.taken = append(m.taken, redirect{o.Path, beside.Path})
	*o = beside
	return false, nil
}

// hadAt is the path at which the author of a move had v, which moves along unseen.
func (c *commit) hadAt(src target, base Base, v version) (id.Path, error) {
	if base.IsNone() {
		return v.Path, nil
	}
	was, err := c.baseWithin(src, base, v)
	if err != nil || !was.live() {
		return v.Path, err
	}
	return was.Path, nil
}

type redirects []redirect

func (r redirects) apply(p id.Path) id.Path {
	for i := len(r) - 1; i >= 0; i-- {
		if p.Within(r[i].From) {
			return p.Rebase(r[i].From, r[i].To)
		}
	}
	return p
}

// moveOne writes the two versions of one moved path. An entry that this commit
// moves on keeps the place where the head has it as its origin.
func (c *commit) moveOne(m *subtree, v version, to id.Path, unseen, copied bool) error {
	n := version{Version: Version{Path: to, Entry: v.Entry, From: v.Path}, moved: true, unseen: unseen, copied: copied}
	if v.Revision == c.rev {
		if v.moved {
			n.From = v.From
			if err := c.leadOn(v, to); err != nil {
				return err
			}
		} else {
			// Written by this commit: it is not the one that the head has there.
			n.moved = false
			was, _, err := c.at(v.Path, c.head.Revision)
			if err != nil {
				return err
			}
			if !was.live() {
				n.From = ""
			}
		}
	}
	var over version
	var had bool
	if !m.fresh {
		var err error
		if over, had, err = c.newest(to); err != nil {
			return err
		}
	}
	if n.From != to {
		n.left = c.leftFrom(over)
	}
	if err := c.replace(n, over, had); err != nil {
		return err
	}
	return c.leave(v, to)
}

// leftFrom is where changes of what was at a path go on, which the move under way takes, over
// being the newest version there: "" where they meet what comes.
func (c *commit) leftFrom(over version) id.Path {
	if over.live() || !c.gives {
		return ""
	}
	return over.To
}
