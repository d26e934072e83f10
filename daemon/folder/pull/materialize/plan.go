package materialize

import (
	"errors"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// ErrBadPlan indicates invalid or contradictory items, such as a duplicate path or an entry
// below a path that is not a directory.
var ErrBadPlan = errors.New("items contradict each other")

// op is the operation of a step. Its values are part of the intent log format.
type op uint8

const (
	opRemove  op = 1 // move a file or symlink to the kept directory
	opRmdir   op = 2 // remove an empty directory
	opInstall op = 3 // move a staged entry to path
	opAttr    op = 4 // set a file's mode and mtime in place
	opDirMode op = 5 // set a directory's mode
)

// step is one visible change. Steps are executed in order.
type step struct {
	op     op
	item   int // index into plan.items
	path   id.Path
	expect vfs.Stat // required stat of path
}

// role describes how an item is staged and how it depends on other items.
type role struct {
	stage entry.Kind // kind of entry to stage, or Absent for none
	// owner is the index of the item whose outcome this item shares: the root of its staged
	// subtree. An independent item is its own owner.
	owner int
	// lateMode is set if a staged directory must stay writable until the last phase.
	lateMode bool
}

// A plan is the ordered list of steps that applies a set of items.
type plan struct {
	items  []Item
	steps  []step
	roles  []role
	byPath map[id.Path]int
	order  []int // item indexes in path order
}

// newPlan turns items into steps without doing any I/O. A plan has three phases. The first
// empties the directories that are being replaced. The second installs new entries
// in rank order. The third does the remaining deletions and sets directory modes, deepest
// first.
func newPlan(items []Item) (*plan, error) {
	p := &plan{items: items, roles: make([]role, len(items)), byPath: make(map[id.Path]int, len(items))}
	if err := p.index(); err != nil {
		return nil, err
	}
	p.planVacate()
	p.planInstalls()
	p.planCleanup()
	return p, nil
}

func (p *plan) index() error {
	p.order = pathOrder(p.items)
	for i := range p.items {
		it := &p.items[i]
		if err := it.Path.Check(); err != nil {
			return fmt.Errorf("%w: %w", ErrBadPlan, err)
		}
		if _, dup := p.byPath[it.Path]; dup {
			return fmt.Errorf("%w: duplicate path %q", ErrBadPlan, it.Path)
		}
		if it.Want.Kind > entry.Symlink {
			return fmt.Errorf("%w: %q has unknown kind %d", ErrBadPlan, it.Path, it.Want.Kind)
		}
		p.byPath[it.Path] = i
		p.roles[i].owner = i
	}
	for i := range p.items {
		if p.items[i].Want.Kind == entry.Absent {
			continue
		}
		if a, ok := p.findAncestor(p.items[i].Path, p.notDir); ok {
			return fmt.Errorf("%w: ancestor of %q is not a directory (%q has kind %v)", ErrBadPlan, p.items[i].Path, p.items[a].Path, p.items[a].Want.Kind)
		}
	}
	return nil
}

func (p *plan) notDir(i int) bool { return p.items[i].Want.Kind != entry.Dir }

// findAncestor returns the item of the nearest ancestor of path that satisfies ok.
func (p *plan) findAncestor(path id.Path, ok func(int) bool) (int, bool) {
	for d := path.Dir(); d != ""; d = d.Dir() {
		if i, found := p.byPath[d]; found && ok(i) {
			return i, true
		}
	}
	return 0, false
}

// obstructsAncestor reports whether path must be vacated in the first phase because an ancestor
// directory is being replaced.
func (p *plan) obstructsAncestor(path id.Path) bool {
	_, ok := p.findAncestor(path, func(i int) bool {
		k := p.items[i].Want.Kind
		return k == entry.File || k == entry.Symlink
	})
	return ok
}

// planVacate plans the first phase.
func (p *plan) planVacate() {
	for _, i := range slices.Backward(p.order) {
		if it := &p.items[i]; it.Want.Kind == entry.Absent && p.obstructsAncestor(it.Path) {
			p.remove(i)
		}
	}
}

func (p *plan) remove(i int) {
	it := &p.items[i]
	s := step{op: opRemove, item: i, path: it.Path, expect: it.Expect}
	if it.Expect.Kind == vfs.Dir {
		s.op = opRmdir
	}
	p.add(s)
}

// planInstalls plans the second phase.
func (p *plan) planInstalls() {
	begin := len(p.steps)
	for _, i := range p.order {
		if p.items[i].Want.Kind != entry.Absent {
			p.install(i)
		}
	}
	p.sortByRank(p.steps[begin:])
}

func (p *plan) install(i int) {
	it := &p.items[i]
	r := &p.roles[i]
	expect := it.Expect
	switch {
	case it.Want.Kind == entry.Dir && expect.Kind == vfs.Dir:
		return // The last phase sets its mode.
	case isFileOrSymlink(expect) && it.WasVersion.ID == it.Version.ID && it.Was.SameContent(it.Want) && !it.Replace:
		p.add(step{op: opAttr, item: i, path: it.Path, expect: expect})
		return
	}
	r.stage = it.Want.Kind
	if d, ok := p.byPath[it.Path.Dir()]; ok && p.roles[d].stage == entry.Dir && expect.Kind == vfs.Absent {
		r.owner = p.roles[d].owner
		return
	}
	if r.stage == entry.Dir && !writable(it.Want.Mode) {
		r.lateMode = true // Moving a directory requires write permission on it.
	}
	p.add(step{op: opInstall, item: i, path: it.Path, expect: expect})
}

// planCleanup plans the third phase, which deletes entries and sets directory modes.
func (p *plan) planCleanup() {
	for n := len(p.order) - 1; n >= 0; n-- {
		i := p.order[n]
		it := &p.items[i]
		r := &p.roles[i]
		switch {
		case it.Want.Kind == entry.Absent && !p.obstructsAncestor(it.Path):
			p.remove(i)
		case it.Want.Kind != entry.Dir:
		case r.lateMode:
			p.add(step{op: opDirMode, item: i, path: it.Path})
		case r.stage == entry.Absent:
			p.add(step{op: opDirMode, item: i, path: it.Path, expect: it.Expect})
		}
	}
}

func (p *plan) add(s step) { p.steps = append(p.steps, s) }

func isFileOrSymlink(st vfs.Stat) bool { return st.Kind == vfs.File || st.Kind == vfs.Symlink }

func writable(mode uint32) bool { return mode&0o300 == 0o300 }

// attrsMatch reports whether s already has the mode and mtime of e.
func attrsMatch(s vfs.Stat, e entry.Entry) bool {
	return vfs.WithoutSetID(s.Mode) == vfs.WithoutSetID(e.Mode) && s.MTime == e.ModTime
}
