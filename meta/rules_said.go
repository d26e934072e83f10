package meta

import (
	"cmp"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// role is what an outcome says of the name that was proposed. The numbers are part of the format.
type role uint8

const (
	// has: by that name the author has the version Base, and the entry is at Path.
	has role = 0
	// gaveUp: he has deleted the version Base, and the entry has stayed at Path. What he makes of the name next is a change of that.
	gaveUp role = 1
	// lacks: he has nothing by that name. What he makes of it next is new, and goes to Path if there is one.
	lacks role = 2
	// carried: others' work went along with a directory. It tells his daemon that he has not got that, and nothing to the rules.
	carried role = 3
)

// origin is the path of which Base is a version.
func (x ChangeOutcome) origin() id.Path { return cmp.Or(x.BasePath, x.Path) }

// via is how a change came to another path.
func (x ChangeOutcome) via() OutcomeKind {
	if x.Kind == Copied {
		return Copied
	}
	return Followed
}

// ownOutcome is an outcome of the author's lane, an earlier one or that of the commit under way, by names.
type ownOutcome struct {
	outcome
	byName map[id.Path]int // into Changes; the last one wins
	weight int             // of what was read of it
}

// index notes the change i.
func (o *ownOutcome) index(i int) {
	if x := o.Changes[i]; x.role != carried {
		if o.byName == nil {
			o.byName = make(map[id.Path]int, len(o.Changes))
		}
		o.byName[x.Proposed] = i
	}
}

// of is what the outcome says of a name.
func (o *ownOutcome) of(name id.Path) (ChangeOutcome, bool) {
	if i, ok := o.byName[name]; ok {
		return o.Changes[i], true
	}
	return ChangeOutcome{}, false
}

// movedAbove returns the nearest directory above name that the proposal has moved there.
func (o *ownOutcome) movedAbove(name id.Path) (movedDir, bool) {
	for q := name.Dir(); q != "" && len(o.dirs) != 0; q = q.Dir() {
		if d, ok := o.dirs[q]; ok {
			return d, true
		}
	}
	return movedDir{}, false
}

// spokeAbove reports whether the outcome speaks of a directory above name: whatever history has there, the author may have taken it away.
func (o *ownOutcome) spokeAbove(name id.Path) bool {
	for q := name.Dir(); q != "" && len(o.byName) != 0; q = q.Dir() {
		if _, ok := o.byName[q]; ok {
			return true
		}
	}
	return false
}

// places finds the names that outcomes have for a path of history: the newest maxNames.
type places map[id.Path][]id.Path

// maxNames is by how many names an author can have one entry, for the rules.
const maxNames = 8

// add notes the name that x has for a path, and addOlder does for an x from before all so far.
func (p *places) add(x ChangeOutcome) {
	if names, ok := p.of(x); ok {
		names = slices.DeleteFunc(names, func(n id.Path) bool { return n == x.Proposed })
		(*p)[x.Path] = append(names[max(len(names)+1-maxNames, 0):], x.Proposed)
	}
}

func (p *places) addOlder(x ChangeOutcome) {
	if names, ok := p.of(x); ok && len(names) < maxNames && !slices.Contains(names, x.Proposed) {
		(*p)[x.Path] = slices.Insert(names, 0, x.Proposed)
	}
}

// of returns the names so far of the path at which x says that its author has something, if it does.
func (p *places) of(x ChangeOutcome) (names []id.Path, ok bool) {
	if x.role != has || x.Path == "" {
		return nil, false
	}
	if *p == nil {
		*p = make(places)
	}
	return (*p)[x.Path], true
}

// report adds a change's outcome. A base of this revision gets its hash when the commit is finished. Paths that are too long
// to be are left out: nobody has them.
func (c *commit) report(x ChangeOutcome) {
	if len(x.Proposed) > id.MaxPath {
		return
	}
	if len(x.Path) > id.MaxPath {
		x.Path = ""
	}
	if len(x.BasePath) > id.MaxPath {
		x.Base = Base{}
	}
	if x.BasePath == x.Path || x.Base.IsNone() {
		x.BasePath = ""
	}
	c.said.Changes = append(c.said.Changes, x)
	c.said.index(len(c.said.Changes) - 1)
	c.countOutcome(x, 1)
}

// mustReport reports whether a change that went as its author said needs an outcome all the same: the commit has said something else of its
// name, or history has no version that would say who made it.
func (c *commit) mustReport(name id.Path) bool {
	_, said := c.said.byName[name]
	e := c.cur[name]
	return said || e != nil && e.live() && e.nothing()
}

// still has x say that the author has what he had as t, not what is at its path.
func (x ChangeOutcome) still(t target) ChangeOutcome {
	if x.Base, x.BasePath = t.base, t.origin; t.origin == "" {
		x.Base = Base{}
	}
	return x
}

// freed is the outcome for a name by which the author has nothing any more, and whose entry is not his concern.
func freed(name id.Path) ChangeOutcome {
	return ChangeOutcome{Proposed: name, Kind: Dropped, role: lacks}
}

// isOver reports whether what the author makes of the name of x next has nothing to do with where x went: it has freed the name, or deleted
// a conflict copy, whose record has ended with that.
func (c *commit) isOver(x ChangeOutcome) (bool, error) {
	if x.role != lacks || x.Path == "" {
		return x.role == lacks && x.Kind == Dropped, nil
	}
	if name := x.Path.Base(); name == x.Proposed.Base() || !isCopyName(name) {
		return false, nil
	}
	open, err := c.openAt(x.Path)
	return len(open.Numbers) == 0, err
}

// found is the base of v for an author who finds it as he wants it: a later change of the commit may make it something else.
func (c *commit) found(v version) Base {
	if v.Revision == c.rev {
		return Base{Revision: c.rev}
	}
	return c.head
}

// takeAlong is for a directory that this commit has moved: what its earlier changes put there, or left there, is at the new place.
// taken is what had to go beside others'.
func (c *commit) takeAlong(earlier int, m redirect, taken redirects) error {
	c.walked += earlier
	for i := range c.said.Changes[:earlier] {
		x := &c.said.Changes[i]
		if !x.Path.Below(m.From) || x.role == carried {
			continue
		}
		to := taken.apply(x.Path.Rebase(m.From, m.To))
		if len(to) > id.MaxPath {
			continue
		}
		c.countOutcome(*x, -1)
		if x.BasePath == "" && !x.Base.IsNone() && x.Base.Revision != c.rev {
			x.BasePath = x.Path
		}
		x.Path = to
		c.countOutcome(*x, 1)
		if err := c.checkBudget(); err != nil {
			return err
		}
	}
	return nil
}

// lastSaid returns the newest earlier outcome, of those that the author may not have heard of, that speaks of name or has moved a directory
// above it there; nil if there is none, or the head was before the revision r after it.
func (c *commit) lastSaid(name id.Path, r id.Revision) (last *ownOutcome, err error) {
	if err := c.readUnheardFrom(0, r); err != nil {
		return nil, err
	}
	last = c.unheard.last[name]
	for q := name.Dir(); q != "" && len(c.unheard.last) != 0; q = q.Dir() {
		if o := c.unheard.last[q]; o != nil && o.dirs[q].name != "" && (last == nil || o.Sequence > last.Sequence) {
			last = o
		}
	}
	if last != nil && last.head.Revision < r {
		return nil, nil
	}
	return last, nil
}

// lastOf is what the newest outcome says of a name, that of the commit under way too, if its author may not have heard of it. That is nil
// if none says anything.
func (c *commit) lastOf(name id.Path) (ChangeOutcome, *ownOutcome) {
	for _, o := range []*ownOutcome{&c.said, c.unheard.last[name]} {
		if o == nil {
			continue
		}
		if x, ok := o.of(name); ok {
			return x, o
		}
	}
	return ChangeOutcome{}, nil
}

// gaveUpIn reports whether an unheard outcome says that the author has deleted v, or has it elsewhere. top is his name for the directory that it
// is in, at is the path of that. A daemon does not move or delete top as one then; who does must not take away what he has elsewhere.
func (c *commit) gaveUpIn(top, at id.Path, v version) (bool, error) {
	err := c.readUnheard()
	for p := v.Path; p.Below(at) && len(c.unheard.last)+len(c.said.byName) != 0; p = p.Dir() {
		c.scanned++
		if x, o := c.lastOf(p.Rebase(at, top)); o != nil && (x.role != has || x.Base.IsNone() || x.Path != p && o.head.Revision >= v.Revision) {
			return true, err
		}
	}
	return false, err
}

// hasTwice reports whether the author has v, which is what he calls t or within it, by a name outside of that too. Two of his are one in
// history where he has put one where others had brought its equal; he has them both until he hears of it.
func (c *commit) hasTwice(t target, v version) (bool, error) {
	if t.name == t.path && t.own == 0 {
		return false, nil
	}
	since := v.Revision // no older outcome can name v, but one can name what was moved there
	if v.moved {
		since = 0
	}
	if err := c.readUnheardFrom(0, since); err != nil {
		return false, err
	}
	for _, name := range c.unheard.places[v.Path] {
		if x, _ := c.lastOf(name); !name.Within(t.name) && x.role == has && x.Path == v.Path && !x.Base.IsNone() {
			if same, err := c.descends(v, x.origin(), x.Base.Revision); err != nil || same {
				return same, err
			}
		}
	}
	// What he has made as he said has no outcome: he has it by its path, unless a later one speaks of that or his disk has been level since.
	if _, o := c.lastOf(v.Path); o != nil && o.head.Revision >= v.Revision || v.Path.Within(t.name) || v.Revision <= c.seen.Revision {
		return false, nil
	}
	return c.made(v)
}

// record opens a conflict record and returns its number.
func (c *commit) record(x Conflict) (uint64, error) {
	c.state.Conflicts++
	if x.State == ConflictOpen {
		c.state.Open++
		c.countConflict(x.Path)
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
	if x.Kind == ConflictKinds {
		c.noteBeside(x)
	}
	return x.Number, nil
}
