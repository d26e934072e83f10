package plain

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// commit is one commit as the rules have it. Changes are judged in their order, each seeing what
// those before it did.
type commit struct {
	*folder
	id     id.Folder
	view   *meta.View // before
	rev    id.Revision
	node   id.Node
	name   string // of the node, for copies
	seq    id.Sequence
	acked  id.Sequence
	origin meta.Origin
	seen   id.Revision // the author's disk held all of it; 0: not said
	a      author
	draft  map[id.Path]state
	gives  bool // the change under way is a move that gives way
	want   []meta.Conflict
	went   map[id.Path]id.Path // where it has moved what was at a path, once it is complete
}

// now is what p is, with the effects so far.
func (c *commit) now(p id.Path) state {
	if s, ok := c.draft[p]; ok {
		return s
	}
	return c.at(p, c.head)
}

// then is what p was at a revision, the one under way too.
func (c *commit) then(p id.Path, r id.Revision) state {
	if r >= c.rev {
		return c.now(p)
	}
	return c.at(p, r)
}

// under are the live paths below p, with the effects so far.
func (c *commit) under(p id.Path) (out []id.Path) {
	for q := range c.tree {
		if _, ok := c.draft[q]; !ok && q.Below(p) {
			out = append(out, q)
		}
	}
	for q, s := range c.draft {
		if s.live() && q.Below(p) {
			out = append(out, q)
		}
	}
	slices.Sort(out)
	return out
}

// write makes e what is at p: another state of the thing that is there, or a new one. own: its author has it so, by that name.
func (c *commit) write(p id.Path, e meta.Entry, own bool) {
	was := c.now(p)
	s := state{rev: c.rev, f: was.f, e: e, wrote: c.rev, took: was.took}
	if own {
		s.own = c.node
	}
	if was.live() && was.isDir() != s.isDir() {
		c.leave(p, step{})
	}
	if !c.now(p).live() {
		s.f = new(thing)
		c.arrive(p, &s, was)
	}
	c.draft[p] = s
}

// arrive is for s, which comes to p where over was. What a commit takes from a path and what it puts there are one thing, for history,
// unless a move has made room for a move: that has taken the place.
func (c *commit) arrive(p id.Path, s *state, over state) {
	was := c.at(p, c.head)
	if s.took = 0; s.from == "" && was.live() {
		s.took = was.took
	}
	if c.gives && over.left && s.from != p {
		s.took = c.rev
		return
	}
	if !was.live() || was.f == s.f {
		return
	}
	c.recall(p)
	switch {
	case was.isDir() != s.isDir():
		was.f.steps = append(was.f.steps, step{rev: c.rev})
	case s.from == "":
		s.f = was.f
	default:
		was.f.steps = append(was.f.steps, step{rev: c.rev, to: p, into: s.f})
	}
}

// recall has the thing that was at p before the commit not leave. What has gone elsewhere is another one.
func (c *commit) recall(p id.Path) {
	f := c.at(p, c.head).f
	steps := f.undo(c.rev)
	if len(steps) == 0 {
		return
	}
	if last := steps[len(steps)-1]; last.to != p && c.now(last.to).f == f {
		s := c.draft[last.to]
		s.f = &thing{of: f, parted: c.rev}
		c.draft[last.to] = s
	}
}

// leave takes what is at p away, as s says.
func (c *commit) leave(p id.Path, s step) {
	was := c.now(p)
	s.rev = c.rev
	was.f.steps = append(was.f.steps, s)
	c.draft[p] = state{rev: c.rev, own: c.node, left: s.to != "" || was.took == c.rev}
}

// complete drops the effects that change nothing: history has no version of them. Equal files that change places have not; directories have.
func (c *commit) complete() {
	var same []id.Path
	for _, p := range sorted(c.draft) {
		if s := c.draft[p]; s.e == c.at(p, c.head).e && !(s.isDir() && s.took == c.rev) {
			same = append(same, p)
		}
	}
	for _, p := range same {
		s, was := c.draft[p], c.at(p, c.head)
		if s.live() && s.f != was.f && len(s.f.steps) > 0 {
			s.f.steps[len(s.f.steps)-1].into = was.f
		}
		if r := c.a[c.seq].names[p]; s.live() && r.asSaid && r.origin == "" { // nor of his deletion of a directory that was made again
			delete(c.a[c.seq].names, p)
		}
		delete(c.draft, p)
	}
	for _, p := range same {
		if c.at(p, c.head).live() {
			c.recall(p)
		}
	}
	c.went = map[id.Path]id.Path{}
	for p := range c.draft {
		if was := c.at(p, c.head); was.live() {
			if x := was.f.between(p, c.head, c.rev); x.deleted == 0 && x.at != p {
				c.went[p] = x.at
			}
		}
	}
}

// parents makes the directories above p that are not there, with the modes that they had.
func (c *commit) parents(p id.Path, own bool) {
	d := p.Dir()
	if d == "" || c.now(d).live() {
		return
	}
	c.parents(d, own)
	e := meta.Entry{Kind: meta.Dir, Mode: 0o755}
	if s := c.now(d); s.rev != 0 && c.then(d, s.rev-1).isDir() {
		e = c.then(d, s.rev-1).e
	}
	gives := c.gives
	c.gives = false
	c.write(d, e, own)
	c.gives = gives
}

// madeBy is whose revision r is, zero for none.
func (c *commit) madeBy(r id.Revision) id.Node {
	switch r {
	case 0:
		return id.Node{}
	case c.rev:
		return c.node
	}
	return c.nodes[r-1]
}

// record demands a conflict record.
func (c *commit) record(x meta.Conflict) {
	x.State = meta.ConflictAutomatic
	if x.CopyPath != "" {
		x.State = meta.ConflictOpen
	}
	c.want = append(c.want, x)
}
