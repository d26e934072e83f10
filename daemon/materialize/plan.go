package materialize

import (
	"errors"
	"fmt"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// ErrBadPlan indicates invalid or contradictory items, such as a duplicate path or an entry
// below a path that is not a directory.
var ErrBadPlan = errors.New("items contradict each other")

// op is the operation of a step. Its values are part of the intent log format.
type op uint8

const (
	opRemove  op = 1 // move a file or symlink to the kept directory
	opRmdir   op = 2 // remove an empty directory
	opPark    op = 3 // move the entry at from to a temporary name until its opInstall
	opMove    op = 4 // rename from to path, which must not exist
	opInstall op = 5 // move a staged or parked entry to path
	opAttr    op = 6 // set a file's mode and mtime in place
	opDirMode op = 7 // set a directory's mode
)

// step is one visible change. Steps are executed in order.
type step struct {
	op   op
	item int // index into plan.items
	path id.Path
	from id.Path
	// expect is the required stat of path, or of from for opPark and opMove.
	expect vfs.Stat
	parked bool // for opInstall, the entry was parked rather than staged
}

// role describes how an item is staged and how it depends on other items.
type role struct {
	stage meta.Kind // kind of entry to stage, or Absent for none
	// owner is the index of the item whose outcome this item shares: the root of its staged
	// subtree, or the move that carries or consumes it. An independent item is its own owner.
	owner int
	// carried is set if the entry arrives through the move of an ancestor directory.
	carried bool
	// lateMode is set if a staged directory must stay writable until the last phase.
	lateMode bool
}

// A plan is the ordered list of steps that applies a set of items.
type plan struct {
	items  []Item
	steps  []step
	roles  []role
	byPath map[id.Path]int
	claim  map[id.Path]int // move source to the item that claims it
}

type planner struct {
	plan
	order        []int           // item indexes in path order
	dirSources   map[id.Path]int // source of each whole-directory move to its item
	dirTargets   map[id.Path]int // target of each whole-directory move to its item
	wantedInodes map[uint64]bool // inodes currently at paths that are not being deleted
}

// newPlan turns items into steps without doing any I/O. A plan has three phases. The first
// removes or parks obstructing entries in reverse path order. The second installs new entries
// in rank order. The third does the remaining deletions and sets directory modes, deepest
// first.
func newPlan(items []Item) (*plan, error) {
	p := &planner{
		plan:       plan{items: items, roles: make([]role, len(items)), byPath: make(map[id.Path]int, len(items)), claim: map[id.Path]int{}},
		dirSources: map[id.Path]int{}, dirTargets: map[id.Path]int{}, wantedInodes: map[uint64]bool{},
	}
	if err := p.index(); err != nil {
		return nil, err
	}
	p.claimMoves()
	p.planVacate()
	p.planInstalls()
	p.planCleanup()
	return &p.plan, nil
}

func (p *planner) index() error {
	p.order = pathOrder(p.items)
	for i := range p.items {
		it := &p.items[i]
		if err := it.Path.Check(); err != nil {
			return fmt.Errorf("%w: %w", ErrBadPlan, err)
		}
		if _, dup := p.byPath[it.Path]; dup {
			return fmt.Errorf("%w: duplicate path %q", ErrBadPlan, it.Path)
		}
		if it.Want.Kind > meta.Symlink {
			return fmt.Errorf("%w: %q has unknown kind %d", ErrBadPlan, it.Path, it.Want.Kind)
		}
		p.byPath[it.Path] = i
		p.roles[i].owner = i
	}
	for i := range p.items {
		if p.items[i].Want.Kind == meta.Absent {
			continue
		}
		p.wantedInodes[p.items[i].Expect.Ino] = true
		if a, ok := p.findAncestor(p.items[i].Path, p.notDir); ok {
			return fmt.Errorf("%w: ancestor of %q is not a directory (%q has kind %v)", ErrBadPlan, p.items[i].Path, p.items[a].Path, p.items[a].Want.Kind)
		}
	}
	return nil
}

func (p *planner) notDir(i int) bool { return p.items[i].Want.Kind != meta.Dir }

// findAncestor returns the item of the nearest ancestor of path that satisfies ok.
func (p *planner) findAncestor(path id.Path, ok func(int) bool) (int, bool) {
	for d := path.Dir(); d != ""; d = d.Dir() {
		if i, found := p.byPath[d]; found && ok(i) {
			return i, true
		}
	}
	return 0, false
}

// nearest finds the nearest path in m at or above path.
func nearest(m map[id.Path]int, path id.Path) (id.Path, int, bool) {
	for d := path; d != "" && len(m) > 0; d = d.Dir() {
		if i, ok := m[d]; ok {
			return d, i, true
		}
	}
	return "", 0, false
}

// claimMoves decides which MoveFrom hints to use. The source must be an item that is being
// deleted or replaced. If several items name it, the first in path order wins.
func (p *planner) claimMoves() {
	for _, i := range p.order {
		it := &p.items[i]
		if it.MoveFrom == "" || it.Want.Kind == meta.Absent || it.MoveFrom == it.Path {
			continue
		}
		j, ok := p.byPath[it.MoveFrom]
		if !ok || !SameKind(it.ExpectFrom.Kind, it.Want.Kind) || p.items[j].Expect.Kind != it.ExpectFrom.Kind {
			continue
		}
		src := &p.items[j]
		if src.Want.Kind != meta.Absent && (src.Was.SameContent(src.Want) || src.Want.Kind == meta.Dir && it.Want.Kind == meta.Dir) {
			continue // The source is still needed at its own path.
		}
		if _, taken := p.claim[it.MoveFrom]; taken {
			continue
		}
		if it.Want.Kind == meta.Dir {
			if it.Expect.Kind == vfs.Dir && !p.isCaseAlias(i) {
				continue // The target exists, so the children move individually.
			}
			if t, ti, ok := nearest(p.dirTargets, it.Path); ok && it.Path.Rebase(t, p.items[ti].MoveFrom) == it.MoveFrom {
				continue // It moves with an ancestor.
			}
			p.dirSources[it.MoveFrom] = i
			p.dirTargets[it.Path] = i
		}
		p.claim[it.MoveFrom] = i
	}
}

// isCaseAlias reports whether the target and source of item i are the same entry, as in a
// case-only rename on a case-insensitive filesystem.
func (p *planner) isCaseAlias(i int) bool {
	it := &p.items[i]
	return it.Expect.Kind == it.ExpectFrom.Kind && it.Expect.Ino != 0 && it.Expect.Ino == it.ExpectFrom.Ino &&
		strings.EqualFold(string(it.Path), string(it.MoveFrom))
}

// carrier returns the ancestor item whose move delivers the content of item i, if any.
func (p *planner) carrier(i int) (int, bool) {
	it := &p.items[i]
	t, ti, ok := nearest(p.dirTargets, it.Path.Dir())
	if !ok {
		return 0, false
	}
	from := p.items[ti].MoveFrom
	src := it.Path.Rebase(t, from)
	if f, _, ok := nearest(p.dirSources, src); !ok || f != from {
		return 0, false // src belongs to a different directory move.
	}
	j, ok := p.byPath[src]
	if !ok {
		return 0, false
	}
	if it.Want.Kind == meta.Dir {
		// A directory that has its own move is not carried.
		return ti, p.items[j].Expect.Kind == vfs.Dir && !p.claimsSource(i)
	}
	c, claimed := p.claim[src]
	return ti, claimed && c == i
}

// expect returns the stat that the path of item i will have just before it is installed.
func (p *planner) expect(i int) vfs.Stat {
	it := &p.items[i]
	if _, moved := p.claim[it.Path]; moved {
		return vfs.Stat{}
	}
	if _, _, ok := nearest(p.dirTargets, it.Path.Dir()); ok {
		return vfs.Stat{}
	}
	if c, ok := p.claim[it.MoveFrom]; ok && c == i && p.isCaseAlias(i) {
		return vfs.Stat{}
	}
	return it.Expect
}

// canMoveDirectly reports whether item i can move with a single rename. The target must be
// free, and no earlier step may move the source or need its name.
func (p *planner) canMoveDirectly(i int) bool {
	it := &p.items[i]
	if p.items[p.byPath[it.MoveFrom]].Want.Kind != meta.Absent || p.expect(i).Kind != vfs.Absent ||
		strings.EqualFold(string(it.Path), string(it.MoveFrom)) {
		return false
	}
	return !p.obstructsAncestor(it.MoveFrom)
}

// obstructsAncestor reports whether path must be vacated in the first phase because an ancestor
// directory is being moved or replaced.
func (p *planner) obstructsAncestor(path id.Path) bool {
	if _, _, ok := nearest(p.dirSources, path.Dir()); ok {
		return true
	}
	_, ok := p.findAncestor(path, func(i int) bool {
		k := p.items[i].Want.Kind
		return k == meta.File || k == meta.Symlink
	})
	return ok
}

// mustRemoveFirst reports whether the deletion of item i belongs in the first phase. That
// includes a file whose inode is also at a wanted path, because on a case-insensitive
// filesystem both paths may name the same entry.
func (p *planner) mustRemoveFirst(i int) bool {
	it := &p.items[i]
	return it.Expect.Kind != vfs.Dir && p.wantedInodes[it.Expect.Ino] || p.obstructsAncestor(it.Path)
}

// planVacate plans the first phase and assigns owners to the items that moves carry or consume.
func (p *planner) planVacate() {
	for _, i := range p.order {
		if p.items[i].Want.Kind == meta.Absent {
			continue
		}
		if ti, ok := p.carrier(i); ok {
			p.roles[i].carried, p.roles[i].owner = true, ti
			src := p.items[i].Path.Rebase(p.items[ti].Path, p.items[ti].MoveFrom)
			p.roles[p.byPath[src]].owner = ti
			if c, claimed := p.claim[src]; !claimed || c != i { // claimMoves skips carried directories.
				p.claim[src] = i
			}
		}
	}
	for n := len(p.order) - 1; n >= 0; n-- {
		i := p.order[n]
		it := &p.items[i]
		if c, ok := p.claim[it.Path]; ok {
			if it.Want.Kind == meta.Absent && !p.roles[c].carried {
				p.roles[i].owner = c
			}
			if cl := &p.items[c]; !p.roles[c].carried && !p.canMoveDirectly(c) {
				p.add(step{op: opPark, item: c, path: cl.Path, from: it.Path, expect: cl.ExpectFrom})
			}
			continue
		}
		if it.Want.Kind == meta.Absent && p.mustRemoveFirst(i) {
			p.remove(i)
		}
	}
}

func (p *planner) remove(i int) {
	it := &p.items[i]
	s := step{op: opRemove, item: i, path: it.Path, expect: it.Expect}
	if it.Expect.Kind == vfs.Dir {
		s.op = opRmdir
	}
	p.add(s)
}

// planInstalls plans the second phase, which installs and moves entries.
func (p *planner) planInstalls() {
	begin := len(p.steps)
	defer func() { p.sortByRank(p.steps[begin:]) }()
	for _, i := range p.order {
		it := &p.items[i]
		r := &p.roles[i]
		switch {
		case it.Want.Kind == meta.Absent:
		case r.carried:
			if it.Want.Kind == meta.File && !attrsMatch(it.ExpectFrom, it.Want) {
				p.add(step{op: opAttr, item: i, path: it.Path, expect: it.ExpectFrom})
			}
		case p.claimsSource(i):
			p.move(i)
		default:
			p.install(i)
		}
	}
}

func (p *planner) move(i int) {
	it := &p.items[i]
	if p.canMoveDirectly(i) {
		p.add(step{op: opMove, item: i, path: it.Path, from: it.MoveFrom, expect: it.ExpectFrom})
	} else {
		p.add(step{op: opInstall, item: i, path: it.Path, from: it.MoveFrom, expect: p.expect(i), parked: true})
	}
	p.keepWritable(it.Path.Dir())
	if it.Want.Kind == meta.File && !attrsMatch(it.ExpectFrom, it.Want) {
		p.add(step{op: opAttr, item: i, path: it.Path, expect: it.ExpectFrom})
	}
}

func (p *planner) install(i int) {
	it := &p.items[i]
	r := &p.roles[i]
	expect := p.expect(i)
	switch {
	case it.Want.Kind == meta.Dir && expect.Kind == vfs.Dir:
		return // The last phase sets its mode.
	case expect.Kind == vfs.File && it.Was.SameContent(it.Want),
		expect.Kind == vfs.Symlink && it.Was.SameContent(it.Want):
		p.add(step{op: opAttr, item: i, path: it.Path, expect: expect})
		return
	}
	r.stage = it.Want.Kind
	if d, ok := p.byPath[it.Path.Dir()]; ok && p.roles[d].stage == meta.Dir && expect.Kind == vfs.Absent {
		r.owner = p.roles[d].owner
		return
	}
	p.keepWritable(it.Path.Dir())
	if r.stage == meta.Dir && !writable(it.Want.Mode) {
		r.lateMode = true // Moving a directory requires write permission on it.
	}
	p.add(step{op: opInstall, item: i, path: it.Path, expect: expect})
}

// keepWritable defers the read-only mode of a staged directory that receives more entries after
// it is installed.
func (p *planner) keepWritable(dir id.Path) {
	if d, ok := p.byPath[dir]; ok && p.roles[d].stage == meta.Dir && !writable(p.items[d].Want.Mode) {
		p.roles[d].lateMode = true
	}
}

// planCleanup plans the third phase, which deletes entries and sets directory modes.
func (p *planner) planCleanup() {
	for n := len(p.order) - 1; n >= 0; n-- {
		i := p.order[n]
		it := &p.items[i]
		r := &p.roles[i]
		_, claimed := p.claim[it.Path]
		switch {
		case it.Want.Kind == meta.Absent && !claimed && !p.mustRemoveFirst(i):
			p.remove(i)
		case it.Want.Kind != meta.Dir:
		case r.lateMode:
			p.add(step{op: opDirMode, item: i, path: it.Path})
		case r.carried || p.claimsSource(i):
			p.add(step{op: opDirMode, item: i, path: it.Path, expect: p.movedDirStat(i)})
		case r.stage == meta.Absent:
			p.add(step{op: opDirMode, item: i, path: it.Path, expect: it.Expect})
		}
	}
}

// movedDirStat returns the stat of the directory that moves to the path of item i.
func (p *planner) movedDirStat(i int) vfs.Stat {
	if it := &p.items[i]; !p.roles[i].carried {
		return it.ExpectFrom
	}
	t := &p.items[p.roles[i].owner]
	return p.items[p.byPath[p.items[i].Path.Rebase(t.Path, t.MoveFrom)]].Expect
}

func (p *planner) add(s step) { p.steps = append(p.steps, s) }

func writable(mode uint32) bool { return mode&0o300 == 0o300 }

// attrsMatch reports whether s already has the mode and mtime of e.
func attrsMatch(s vfs.Stat, e meta.Entry) bool {
	return vfs.WithoutSetID(s.Mode) == vfs.WithoutSetID(e.Mode) && s.MTime == e.MTime
}

// SameKind reports whether v and m are both files, both directories or both symlinks.
func SameKind(v vfs.Kind, m meta.Kind) bool {
	return v == vfs.File && m == meta.File || v == vfs.Dir && m == meta.Dir || v == vfs.Symlink && m == meta.Symlink
}

// batches splits the steps into batches of max steps and returns the end index of each. A batch
// is extended while any entry is parked.
func (p *plan) batches(max int) []int {
	var ends []int
	parked, start := 0, 0
	for i, s := range p.steps {
		switch {
		case s.op == opPark:
			parked++
		case s.op == opInstall && s.parked:
			parked--
		}
		if i+1-start >= max && parked == 0 {
			ends = append(ends, i+1)
			start = i + 1
		}
	}
	if start < len(p.steps) {
		ends = append(ends, len(p.steps))
	}
	return ends
}

// Source identifies the inode that Commit will install for an item. Callers save it so that
// they can tell after a crash whether the item was installed.
type Source struct {
	// Ino is the inode number. It is 0 for a deletion or if staging failed.
	Ino uint64
	// From is the current path of the inode if the item is a move, and empty otherwise.
	From id.Path
}

// Sources returns the source of each item, in the order of the items.
func (s *Staged) Sources() []Source {
	p := s.plan
	out := make([]Source, len(p.items))
	for i := range p.items {
		it, r := &p.items[i], &p.roles[i]
		switch {
		case it.Want.Kind == meta.Absent:
		case r.stage != meta.Absent:
			out[i].Ino = s.entries[i].stat.Ino
		case p.hasOwnMove(i):
			out[i] = Source{it.ExpectFrom.Ino, it.MoveFrom}
		case r.carried:
			out[i] = p.carriedFrom(i)
		default:
			out[i].Ino = it.Expect.Ino
		}
	}
	return out
}

// hasOwnMove reports whether item i is moved by its own step rather than with an ancestor.
func (p *plan) hasOwnMove(i int) bool {
	return p.claimsSource(i) && !p.roles[i].carried
}

// claimsSource reports whether the plan uses the MoveFrom of item i.
func (p *plan) claimsSource(i int) bool {
	c, ok := p.claim[p.items[i].MoveFrom]
	return ok && c == i
}

// carriedFrom returns the source of an item that moves with an ancestor directory.
func (p *plan) carriedFrom(i int) Source {
	l := &p.items[p.roles[i].owner]
	from := p.items[i].Path.Rebase(l.Path, l.MoveFrom)
	return Source{p.items[p.byPath[from]].Expect.Ino, from}
}
