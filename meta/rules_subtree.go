package meta

import "github.com/lockstep-sync/lockstep/internal/id"

// subtree is one move under way.
type subtree struct {
	head version
	name id.Path // what the author calls the new place
	src  target
	had  movedDir // for a directory
	dst  id.Path
	// into: its equal is at dst already. What is taken below a directory is kept apart one by one.
	into bool
	// copied: dst is not where the author wanted it.
	copied bool
	// fresh: nothing is at dst, so nothing is below it either, and no tombstone there matters.
	fresh bool
	taken redirects // what had to go beside what is below dst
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
	if m.head.isDir() {
		if m.had, err = c.wholeOf(m.src); err != nil {
			return false, err
		}
	}
	if known, err = c.knows(m.head, m.src); err != nil {
		return false, err
	}
	if m.into {
		known, err = known || m.head.isDir(), c.joins(m.head, m.dst)
	} else {
		err = c.moveOne(m, m.head, m.dst, !known || m.dst != m.name, m.copied)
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
	had, known, err := c.within(m.had, m.head.Path, v)
	if err != nil {
		return err
	}
	away, err := c.gaveUpIn(m.src.name, m.head.Path, v)
	if err != nil {
		return err
	}
	known = known && !away
	straight := v.Path.Rebase(m.head.Path, m.dst)
	o := ChangeOutcome{Proposed: v.Path.Rebase(m.head.Path, m.name), Kind: Accepted, Path: m.taken.apply(straight), Base: Base{Revision: c.rev}}
	if len(o.Path) > id.MaxPath { // copies within copies
		return errOverBudget
	}
	there := false
	if m.into {
		if there, err = c.makeRoom(m, v, &o); err != nil {
			return err
		}
	}
	to := o.Path
	if there && v.isDir() {
		return c.joins(v, to)
	}
	if !known {
		if o.Kind == Accepted {
			o.Kind = Merged
		}
		if had.origin == "" {
			had = named(v.Path, c.seen)
		}
		o = o.still(had)
		if o.role = carried; away {
			o = ChangeOutcome{Proposed: o.Proposed, Kind: Unchanged, role: lacks}
		}
	}
	if o.Kind != Accepted {
		c.report(o)
	}
	if there {
		return c.joins(v, to)
	}
	return c.moveOne(m, v, to, !known || to != o.Proposed, m.copied || to != straight)
}

// makeRoom finds where v can be when a directory is moved into another, where o
// says or beside it. there: the same is at that place already.
func (c *commit) makeRoom(m *subtree, v version, o *ChangeOutcome) (there bool, err error) {
	over, ok, err := c.newest(o.Path)
	if err != nil || !ok || !over.live() {
		return false, err
	}
	if over.Entry.SameContent(v.Entry) {
		o.Kind, o.Base = Unchanged, c.found(over)
		return true, nil
	}
	beside, err := c.moveBeside(Change{Path: o.Proposed}, v, over)
	if err != nil {
		return false, err
	}
	if m.taken == nil {
		m.taken = make(redirects)
	}
	m.taken[v.Path.Rebase(m.head.Path, m.dst)] = beside.Path
	*o = beside
	return false, nil
}

// redirects say where things are that were to be at other paths.
type redirects map[id.Path]id.Path

// apply is where what was to be at p is: with the nearest of them.
func (r redirects) apply(p id.Path) id.Path {
	for q := p; q != "" && len(r) != 0; q = q.Dir() {
		if to, ok := r[q]; ok {
			return p.Rebase(q, to)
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
