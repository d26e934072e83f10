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
	origin meta.Origin
	seen   id.Revision // the author's disk held all of it; 0: not said
	a      *author
	draft  map[id.Path]state
	turned []turned
	naming id.Path // what the author of the change under way calls its path
	moves  id.Path // what it moves
	moving bool    // the change under way is a move
	want   []meta.Conflict
	said   int // how much calls has noted
}

// turned says that what the author calls from went to another place in this commit.
type turned struct{ from, to id.Path }

// ref is what the author of a change has at a path.
type ref struct {
	f *thing  // nil: nothing
	p id.Path // where that was
	// rev: the author has seen what it was up to here; 0: it knows nothing of the path.
	rev     id.Revision
	since   id.Revision // it is at p since then, as an outcome says; 0: since rev
	e       meta.Entry  // what the author has
	was     id.Revision // which made that
	copied  bool        // the author does not know yet that it is there
	theirs  bool        // what a deletion of it found there is others'
	met     bool        // a deletion of it found another thing there, and left that
	beside  bool        // a directory above it had to go beside what others have: what was at its path there is another thing
	spared  bool        // a deletion left what is there, which he has elsewhere: he has moved nothing away
	merged  bool        // a change of it came to what was there then, which may be another thing
	found   bool        // he has put it there by that name, and it was there already
	own     bool        // an earlier proposal says so: it says nothing of what others have below
	mine    bool        // nothing but its own work
	along   bool        // others moved a directory above it, and it with that
	deleted id.Revision // by others then
	from    id.Path     // where it was at rev, if that was not p
	unknown bool        // history does not know what it has moved here: no older version of this name is that
	seq     id.Sequence // of the proposal that says so
	nth     int         // of what that says
}

// stood is the newest revision at which the thing is known to have been at p.
func (r ref) stood() id.Revision { return max(r.rev, r.since) }

// gone: the author has moved away what it had there. A deletion that met another thing took nothing away.
func (r ref) gone() bool { return r.f == nil && r.rev == 0 && !r.met }

// left is gone by a move of his.
func (r ref) left() bool { return r.gone() && !r.spared }

// origin is where it was at rev.
func (r ref) origin() id.Path {
	if r.from != "" {
		return r.from
	}
	return r.p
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

func (c *commit) set(p id.Path, s state) {
	s.rev, s.by = c.rev, c.node
	c.draft[p] = s
	if s.live() {
		s.f.at = p
	}
}

// under are the live paths below p, with the effects so far.
func (c *commit) under(p id.Path) (out []id.Path) {
	for _, q := range c.below(p) {
		if _, ok := c.draft[q]; !ok {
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

// went is where the commit has moved what was at a path.
func (c *commit) went() map[id.Path]id.Path {
	out := make(map[id.Path]id.Path)
	for p := range c.draft {
		if s := c.now(p); s.live() && s.took != c.rev {
			continue // what was made anew there is another state of it, for history
		}
		if was := c.at(p, c.head); was.live() {
			if now := c.now(p); now.live() && now.took != c.rev {
				continue // something was made there: for history that has its place
			}
			if at := was.f.is().at; at != p && c.now(at).f.is() == was.f.is() {
				out[p] = at
			}
		}
	}
	return out
}

// madeBy is whose revision r is, zero for none.
func (c *commit) madeBy(r id.Revision) id.Node {
	switch {
	case r == 0:
		return id.Node{}
	case r == c.rev:
		return c.node
	}
	return c.nodes[r-1]
}

// had is what the author has at p: what a base names is the thing that was there then.
func (c *commit) had(p id.Path, b meta.Base) ref {
	if b.Own == 0 {
		h, ok, err := c.view.Commit(c.id, b.Revision)
		if err != nil || !ok || h.Hash.Prefix() != b.Hash {
			return c.anew(p)
		}
		return c.turn(c.ref(p, b.Revision), p)
	}
	r := c.hadOwn(p, b.Own)
	if r.p == p {
		r = c.turn(r, p)
	}
	r.own = true
	return r
}

// anew is for something new at p. Its directory may be elsewhere by the author's earlier proposals.
func (c *commit) anew(p id.Path) ref {
	if c.redirected(p) == p && c.now(p.Dir()).e.Kind != meta.Dir {
		for q := p.Dir(); q != ""; q = q.Dir() {
			x, ok := c.a.name(q, c.seq-1)
			if x.f == nil && x.copied { // it was made for what is in it, below one that went beside a file
				x.f = c.now(x.p).f.is()
			}
			if !ok || x.p == q || x.f == nil {
				continue
			}
			if c.dirSince(q, c.a.after[x.seq]) {
				break // he may have that one by now
			}
			at := x.f.at
			if is := c.now(x.p); is.e.Kind == meta.Dir {
				at, x.f = x.p, is.f.is() // made again there, perhaps
			}
			if is := c.now(at); is.f.is() == x.f && is.e.Kind == meta.Dir && (at == x.p || is.came != c.rev) {
				return ref{p: p.Rebase(q, at)}
			}
			break
		}
	}
	return c.turn(ref{p: p}, p)
}

// dirSince reports whether p is a directory, or has been one since a revision.
func (c *commit) dirSince(p id.Path, r id.Revision) bool {
	return c.now(p).e.Kind == meta.Dir || c.at(p, r).e.Kind == meta.Dir ||
		slices.ContainsFunc(c.past[p], func(s state) bool { return s.rev > r && s.e.Kind == meta.Dir })
}

// hadOwn is what the author has at p since its proposal s.
func (c *commit) hadOwn(p id.Path, s id.Sequence) ref {
	after := c.rev
	if s < c.seq {
		after = c.a.after[s]
	}
	if r, ok := c.a.said(p, s); ok && r.seq == s {
		if r.gone() || r.f == nil && r.rev == after { // moved away or deleted, and its directory, which was elsewhere or is put there as something else
			for q := p.Dir(); q != ""; q = q.Dir() {
				if x, ok := c.a.said(q, s); ok && x.seq == s && x.copied && x.p != q && x.nth > r.nth && (r.gone() || !x.met) {
					r.p, r.copied = p.Rebase(q, x.p), true
					break
				}
			}
		}
		return r
	}
	at, since := p, id.Revision(0)
	for q := p.Dir(); q != ""; q = q.Dir() { // below a directory that went elsewhere, or stayed
		r, ok := c.a.said(q, s)
		if !ok || r.seq != s {
			continue
		}
		if r.gone() && r.p == q {
			return ref{p: p}
		}
		if r.p != q || c.a.joined[r.f] { // what he moved into it is there since
			since = after
		}
		if is := c.then(q, after); r.p == q && (r.from == "" || is.came == after && is.mover == c.node) {
			continue
		}
		at = p.Rebase(q, r.p)
		is := c.then(r.p, after)
		if went := is.came == after && is.mover == c.node; r.from != "" && r.rev < after && is.e.Kind == meta.Dir && !went { // else others had deleted what was in it
			x := c.lastHad(p.Rebase(q, r.from), c.heardOf(p.Rebase(q, r.from), r.rev), after)
			x.from, x.p, x.since = x.p, at, after
			return x
		}
		break
	}
	r := c.ref(at, c.heardOf(at, after))
	r.copied, r.since = at != p, since
	return r
}

// heardOf is up to where the author knows p, by its own proposal that made the revision r: what others
// have there it had not seen.
func (c *commit) heardOf(p id.Path, r id.Revision) id.Revision {
	if s := c.then(p, r); s.live() && s.rev != r && (s.by != c.node || s.unseen || s.copied) {
		return c.seen
	}
	return r
}

// ref is what p was at a revision.
func (c *commit) ref(p id.Path, r id.Revision) ref {
	s := c.then(p, r)
	return ref{f: s.f.is(), p: p, rev: r, e: s.e, was: s.rev}
}

// lastHad is what the author had at p: what was there at a revision, or what it did there since, before another.
func (c *commit) lastHad(p id.Path, r, until id.Revision) ref {
	x := c.ref(p, r)
	for _, s := range c.past[p] {
		if s.rev > r && s.rev < until && s.by == c.node {
			x = c.ref(p, s.rev)
		}
	}
	return x
}

// turn has r go where this commit has put what is above it.
func (c *commit) turn(r ref, p id.Path) ref {
	if q := c.redirected(p); q != p {
		r.from, r.p, r.copied = r.origin(), q, true
	}
	return r
}

func (c *commit) redirected(p id.Path) id.Path {
	for _, t := range slices.Backward(c.turned) {
		if p.Within(t.from) {
			return p.Rebase(t.from, t.to)
		}
	}
	return p
}

// calls notes what the author has at p from now on.
func (c *commit) calls(p id.Path, r ref) {
	c.said++
	r.seq, r.since, r.nth = c.seq, c.rev, c.said
	c.a.names[p] = append(c.a.names[p], r)
	if r.f != nil && !r.theirs {
		c.a.things[r.f.is()] = called{p, c.seq}
	}
	if r.p != p && (r.f != nil || r.copied) {
		c.turned = append(c.turned, turned{p, r.p})
	}
}

// knows reports whether the author had seen what is at a path now, if it had that as r says and
// calls it p: rule "what a change replaces or deletes, its author had seen".
func (c *commit) knows(s state, r ref, p id.Path) bool {
	if s.rev == 0 {
		return true
	}
	own := s.by == c.node && !s.unseen && !s.copied && (!s.live() || c.called(s.f, p))
	switch {
	case s.live() && !own && s.by == c.node && !s.unseen && !s.copied && (r.p != p || r.own && s.rev > c.seen):
		return false // the author calls it otherwise
	case own && s.rev == c.rev:
		return true
	case r.rev == 0 && !r.mine:
		return false
	case own:
		return true
	case !s.live():
		return s.rev <= r.rev
	}
	if was := c.then(r.origin(), r.rev); s.e.Kind == meta.Dir && was.live() && was.f != s.f && was.f.is() == s.f.is() {
		return false // his directory became one with that
	}
	old := s.wrote <= r.rev && (r.e.Kind == meta.Absent || s.e.SameContent(r.e))
	return s.f.is() == r.f && (old || s.writer == c.node && c.called(s.f, p)) && (s.e.Kind == r.e.Kind || r.e.Kind == meta.Absent) && !c.putBack(s, r)
}

// putBack reports whether the author has moved s away since it had that as r says, and others have moved it again.
func (c *commit) putBack(s state, r ref) bool {
	for others := false; s.live() && s.came > r.rev; s = c.at(s.f.is().placeAt(s.came-1), s.came-1) {
		if s.mover == c.node && others {
			return true
		}
		others = others || s.mover != c.node
	}
	return false
}

// called reports whether the author's name for f is p, as far as its proposals say.
func (c *commit) called(f *thing, p id.Path) bool {
	x, ok := c.a.things[f.is()]
	return !ok || x.p == p || c.madeAgain(f, p)
}

// nameOf is what the author calls what is at p now, by what his proposals say of it or of a directory above it.
func (c *commit) nameOf(p id.Path) id.Path {
	for d := p; d != ""; d = d.Dir() {
		if x, said := c.a.things[c.now(d).f.is()]; said {
			return p.Rebase(d, x.p)
		}
	}
	return p
}

// name is what the author's proposals up to s say that it has at p, where its disk may not have what became of them.
func (a *author) name(p id.Path, s id.Sequence) (ref, bool) {
	if r, ok := a.said(p, s); ok && r.seq > a.told {
		return r, true
	}
	return ref{}, false
}

// said is what became of what the author's proposals up to s did at p.
func (a *author) said(p id.Path, s id.Sequence) (ref, bool) {
	for _, r := range slices.Backward(a.names[p]) {
		if r.seq <= s {
			r.f = r.f.is()
			return r, true
		}
	}
	return ref{}, false
}

// record demands a conflict record.
func (c *commit) record(x meta.Conflict) {
	x.State = meta.ConflictAutomatic
	if x.CopyPath != "" {
		x.State = meta.ConflictOpen
	}
	c.want = append(c.want, x)
}
