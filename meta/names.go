package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// called says what the author calls the paths of history to which its changes went.
type called map[id.Path]calling

// calling is one name. stayed: a move gave it, of what others have there, and took nothing there. alone: a put
// gave it, to a directory, and to nothing in that.
type calling struct {
	by     id.Path
	stayed bool
	alone  bool
}

// of is what the author calls p, if anything is said of it.
func (n called) of(p id.Path) (by id.Path, ok bool) {
	for q := p; q != "" && len(n) != 0; q = q.Dir() {
		if x, ok := n[q]; ok {
			return p.Rebase(q, x.by), true
		}
	}
	return p, false
}

// made is of for what the proposal itself made at p. Below a directory that stayed, or that was put, that has the name by which it was made:
// the author may have two directories there.
func (n called) made(p id.Path) (by id.Path, ok bool) {
	for q := p; q != "" && len(n) != 0; q = q.Dir() {
		if x, ok := n[q]; ok && (q == p || !x.stayed && !x.alone) {
			return p.Rebase(q, x.by), true
		}
	}
	return p, false
}

// add notes what became of one change, whose outcome comes after another. The last one of a
// path counts.
func (n *called) add(o, after ChangeOutcome) {
	switch {
	case o.Path == "":
		return // nothing went there
	case after.stays():
		// A move: whatever became of it, its author has the entry under the new name.
	case o.Kind == Dropped:
		return // a deletion: what it found there is others', or another file of the author's
	case o.Path == o.Proposed && o.Kind != Accepted && o.BasePath == "":
		return // what is there is not the author's: attributes were merged into it
	}
	if *n == nil {
		*n = make(called)
	}
	(*n)[o.Path] = calling{by: o.Proposed, stayed: after.stays() && (o.Kind == Dropped || o.Kind == Unchanged)}
}

// addDir notes a name that the proposal has given to a directory, one of all.
func (n called) addDir(d dirName, all dirNames) {
	if x, ok := n[d.at]; ok && x.by == d.by {
		x.alone = !all.short && !slices.ContainsFunc(all.has, func(m dirName) bool { return m.moved && m.at == d.at && m.by == d.by })
		n[d.at] = x
	}
}

// takeAlong is for a directory, name for its author, that this commit has moved: what earlier changes of it put there, or
// left there, is at the new place, also where its author calls it something else. taken is what had to go beside others'.
func (c *commit) takeAlong(m redirect, taken redirects, name id.Path) error {
	for i := range c.outcomes {
		o := &c.outcomes[i]
		if !o.Path.Below(m.From) || o.Proposed.Within(name) {
			continue
		}
		to := taken.apply(o.Path.Rebase(m.From, m.To))
		if len(to) > id.MaxPath {
			continue
		}
		c.weigh(*o, -1)
		if o.BasePath == "" && !o.Base.IsNone() && o.Base.Revision != c.rev {
			o.BasePath = o.Path
		}
		if x, ok := c.called[o.Path]; ok && x.by == o.Proposed {
			delete(c.called, o.Path)
			c.called[to] = x
		}
		o.Path = to
		c.weigh(*o, 1)
		if err := c.burst(); err != nil {
			return err
		}
	}
	for i, r := range c.redirects {
		if r.To.Below(m.From) && !r.From.Within(name) { // too long a path is dealt with where something goes there
			c.redirects[i].To = taken.apply(r.To.Rebase(m.From, m.To))
		}
	}
	return nil
}

// sent is where the rest of a commit finds what its author calls From.
type sent struct {
	redirect
	beside   bool   // it had to go beside what others have; else it followed their move
	conflict uint64 // the record of that
}

// redirected follows the renames that this commit made to keep clashes apart.
func (c *commit) redirected(p id.Path) id.Path {
	to, _ := c.sentTo(p)
	return to
}

// sentTo is redirected, and reports whether that is beside what others have.
func (c *commit) sentTo(p id.Path) (to id.Path, beside bool) {
	last := -1
	for q := p; q != "" && len(c.redirects) != 0; q = q.Dir() {
		if i, ok := c.lastFrom[q]; ok {
			last = max(last, i)
		}
	}
	if last < 0 {
		return p, false
	}
	s := c.redirects[last]
	return p.Rebase(s.From, s.To), s.beside
}

// redirect has what the author calls from go to another place from now on. beside, conflict: see sent.
func (c *commit) redirect(from, to id.Path, beside bool, conflict uint64) {
	if at, was := c.sentTo(from); at == to {
		beside = was // it only went along with its directory
	}
	if c.lastFrom == nil {
		c.lastFrom = make(map[id.Path]int)
	}
	c.lastFrom[from] = len(c.redirects)
	c.redirects = append(c.redirects, sent{redirect{from, to}, beside, conflict})
}

// freed are names by which the author has nothing after its proposal, though history may have something there: the old paths of
// moves that did not go as it said, and the new ones of what it took along in a directory but has elsewhere. See stays.
type freed map[id.Path]struct{}

func (f *freed) add(p id.Path) {
	if *f == nil {
		*f = make(freed)
	}
	(*f)[p] = struct{}{}
}

// hold reports whether p is within one of them.
func (f freed) hold(p id.Path) bool {
	for q := p; q != "" && len(f) != 0; q = q.Dir() {
		if _, ok := f[q]; ok {
			return true
		}
	}
	return false
}

// renames returns what the author calls p after the proposal, if it was by before: the same
// where it did not move that away. What else came to p then, and changed nothing there, was
// another file of the author's. left: it moved that away, and history does not say to which name.
func (o *ownOutcome) renames(p, by id.Path) (to id.Path, left bool) {
	if o.freed.hold(by) {
		if to, ok := o.called.of(p); ok && !o.freedBelow(p, to) {
			return to, false
		}
		return by, true
	}
	return by, false
}

// freedBelow reports whether to, which p is called only because a directory above it has a name, was freed itself: what is
// said nearer to p counts.
func (o *ownOutcome) freedBelow(p, to id.Path) bool {
	for ; p != "" && to != ""; p, to = p.Dir(), to.Dir() {
		if _, ok := o.called[p]; ok {
			return false
		}
		if _, ok := o.freed[to]; ok {
			return true
		}
	}
	return false
}

// saysMade reports whether the outcome itself says that the proposal made p, by that name. It has to where p is what it was
// before, for history has no version then that would say so.
func (o *ownOutcome) saysMade(p id.Path) bool {
	i, ok := o.byPath[p]
	return ok && o.Changes[i].Kind == Accepted && o.Changes[i].Path == p
}

// named reports whether v, which the author made, is what the change under way names.
// Where an earlier one followed others' move, the author has v under the name that it had
// for it then, until it knows the outcome; at v's path it may have another file.
func (c *commit) named(v version) (bool, error) {
	if !v.live() {
		return true, nil // nothing can be lost there
	}
	by, err := c.madeAs(v)
	return by == c.nameOf(v.Path), err
}

// madeAs is what the author calls v, which he made, now.
func (c *commit) madeAs(v version) (id.Path, error) {
	if x, ok := c.called[v.Path]; ok {
		return x.by, nil
	}
	if v.Revision == c.rev {
		return c.madeBy(v, c.called, c.outcomes)
	}
	h, _, err := c.header(v.Revision)
	if err != nil {
		return "", err
	}
	o, err := c.ownOutcome(h.Sequence)
	if err != nil || c.withheld(h.Sequence) {
		return "", err
	}
	by := v.Path
	if o != nil {
		if by, err = c.madeBy(v, o.called, o.Changes); err != nil {
			return "", err
		}
	} else if by, ok, err := c.stayedAs(v); err != nil || ok { // by what name he had made it is forgotten
		return by, err
	} else if by, s := c.followedAs(v); s != 0 {
		return c.since(v, by, s)
	}
	return c.since(v, by, h.Sequence)
}

// madeBy is what the author called v in the proposal that made it, of which names and changes are.
func (c *commit) madeBy(v version, names called, changes []ChangeOutcome) (id.Path, error) {
	by, _ := names.made(v.Path)
	_, said := names[v.Path]
	if !said && by != v.Path && !v.moved {
		if file, err := c.belowFile(by, changes); err != nil || file {
			return v.Path, err
		}
	}
	if said || v.Entry.Kind != Dir || by != v.Path || len(changes) == 0 {
		return by, nil
	}
	if was, _, err := c.at(v.Path, v.Revision-1); err != nil || was.Entry.Kind == Dir && !c.again[v.Path] {
		return by, err // he has only changed its mode
	}
	return madeFor(v.Path, changes), nil
}

// belowFile reports whether a proposal's outcomes say that its author has a file above by, where history has a directory.
func (c *commit) belowFile(by id.Path, changes []ChangeOutcome) (bool, error) {
	for _, x := range changes {
		if x.BasePath != "" && by.Below(x.Proposed) {
			was, _, err := c.at(x.BasePath, x.Base.Revision)
			return was.live() && was.Entry.Kind != Dir, err
		}
	}
	return false, nil
}

// madeFor is what the author of a proposal calls the directory p that it made: others had deleted that, and it was made again
// for what followed it there, or is in it beside what others have.
func madeFor(p id.Path, changes []ChangeOutcome) id.Path {
	for _, x := range changes {
		if x.Kind != Followed && x.Kind != Copied || !x.Path.Below(p) {
			continue
		}
		at, by := x.Path, x.Proposed
		for at != p && at.Base() == by.Base() && by.Dir() != "" {
			at, by = at.Dir(), by.Dir()
		}
		if at == p {
			return by
		}
	}
	return p
}

// since returns what the author calls v now, if that was by after its proposal s: what it
// renamed where others had moved it before has its new name, "" if that is not known.
func (c *commit) since(v version, by id.Path, s id.Sequence) (id.Path, error) {
	if _, err := c.unheard(); err != nil {
		return by, err
	}
	left := false
	for _, o := range c.laterNames { // asked for each file of a directory: a long queue of edits must not cost
		if o.Sequence <= s {
			continue
		}
		then := max(o.Revision, o.head.Revision)
		if v.Revision <= then && o.saysMade(v.Path) {
			by, left = v.Path, false
			continue
		}
		if by == "" { // he may give the name that it has here to the directory that he has it in
			if to, ok := o.called.of(v.Path); ok && v.Revision <= then && !o.freedBelow(v.Path, to) {
				by = to
			}
			continue
		}
		if by, left = o.renames(v.Path, by); left {
			was, err := c.wasAt(v, then)
			if err != nil {
				return by, err
			}
			if to, ok := o.called.of(was); ok && was != v.Path {
				by = to
				continue
			}
			at, _, err := c.at(v.Path, then)
			if err != nil {
				return "", err
			}
			if at.Revision == v.Revision {
				by = "" // it stayed, else the move took it along
			}
		}
	}
	now := ownOutcome{called: c.called, freed: c.freed}
	if by, left = now.renames(v.Path, by); left && !(c.gives && by.Within(c.naming.To)) { // else the move under way says it
		if at, _, err := c.newest(v.Path); err != nil || at.Revision == v.Revision {
			return "", err
		}
	}
	return by, nil
}

// wasAt is where v was at a revision, before others moved it on; where the author has done that too it is v's path.
func (c *commit) wasAt(v version, r id.Revision) (id.Path, error) {
	now, at := v.Path, v.Path
	for i := 0; v.moved && v.Revision > r && i < maxHops; i++ {
		if mine, err := c.authored(v); err != nil || mine {
			return now, err
		}
		at = v.From
		var err error
		if v, _, err = c.at(v.From, v.Revision-1); err != nil {
			return at, err
		}
	}
	return at, nil
}

// unheard returns what became of those of the author's proposals that it may not have heard of, oldest
// first.
func (c *commit) unheard() ([]*ownOutcome, error) {
	if c.later != nil {
		return c.later, nil
	}
	later, err := c.lookBack(c.outcomeUpTo)
	if err != nil {
		return nil, err
	}
	c.later = later
	for _, o := range c.later {
		if o.names {
			c.laterNames = append(c.laterNames, o)
		}
	}
	return c.later, nil
}

// stayedAs is what the author calls v now, if he has moved it, by a proposal that he may not have heard of, and it stayed.
func (c *commit) stayedAs(v version) (by id.Path, ok bool, err error) {
	if _, err := c.unheard(); err != nil {
		return "", false, err
	}
	for _, o := range slices.Backward(c.laterNames) {
		if x, ok := o.called[v.Path]; ok && x.stayed && v.Revision <= max(o.Revision, o.head.Revision) {
			by, err := c.since(v, x.by, o.Sequence)
			return by, true, err
		}
	}
	return "", false, nil
}

// followedAs is the name of the last change that followed others' move to the file v, and found it as it wanted it, and
// the proposal of that: 0 if there is none that the author may not have heard of.
func (c *commit) followedAs(v version) (id.Path, id.Sequence) {
	if c.lastCalled == nil { // asked for each file of a directory: a long queue must not cost
		c.lastCalled = make(map[id.Path]*ownOutcome)
		for _, o := range c.later {
			for p := range o.called {
				c.lastCalled[p] = o
			}
		}
	}
	if o := c.lastCalled[v.Path]; o != nil && !v.isDir() {
		by := o.called[v.Path].by
		if ch := o.Changes[o.byPath[by]]; ch.Kind == Followed && ch.Path == v.Path && ch.BasePath == "" && ch.Base.Revision >= v.Revision {
			return by, o.Sequence
		}
	}
	return "", 0
}

// nameOf is what the change under way calls p.
func (c *commit) nameOf(p id.Path) id.Path {
	if c.naming.From != "" && p.Within(c.naming.From) {
		return p.Rebase(c.naming.From, c.naming.To)
	}
	return p
}

// renamed reports whether this commit said that its author calls p something else, or has
// moved away what was there: what he has at p now needs a word of its own.
func (c *commit) renamed(p id.Path) bool {
	by, ok := c.called.of(p)
	_, left := c.freed[p]
	return left || ok && by != p
}

// foreign reports whether v is the author's own work that the change under way, which goes
// elsewhere than it says or is built on an earlier one, does not name. A base may say that it
// does: a revision has one version of a path, and the author may have had two there.
func (c *commit) foreign(v version) (bool, error) {
	straight := c.naming.From == c.naming.To && (!c.built || v.Revision <= c.seen.Revision)
	if straight || !v.live() {
		return false, nil
	}
	if v.unseen && v.moved && c.built { // he gave it its name, whatever is in it
		left, _, err := c.at(v.From, v.Revision)
		if err != nil {
			return false, err
		}
		if v.unseen, err = c.tookAlong(left); err != nil {
			return false, err
		}
	}
	if made, err := c.made(v); err != nil || !made {
		return false, err
	}
	if mine, err := c.named(v); err != nil || mine {
		return false, err
	}
	named, err := c.gaveName(v)
	return !named, err
}

// above returns the highest directory of t.path within p that the author has too, and what
// he calls it: others may have moved his, and what he has at p is something else.
func (t target) above(p id.Path) (at, name id.Path) {
	at, name = t.path, t.name
	for at != p && at.Base() == name.Base() && name.Dir() != "" {
		at, name = at.Dir(), name.Dir()
	}
	return at, name
}
