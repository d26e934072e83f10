package rewind

import (
	"cmp"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// pastChange is what one revision did to one entry.
type pastChange struct {
	before, after history.Record
	// revision made the change.
	revision id.Revision
	// base is the newest retained revision before the change.
	base id.Revision
	// oldPath and newPath are empty on a side on which the entry is not live.
	oldPath, newPath id.Path
	// keptAt is where history has the content of before at base, if that was set aside.
	keptAt id.Path
	// stays, if set, is why the change must not be taken back.
	stays api.SkipReason
}

func (c pastChange) deletes() bool { return c.before.IsLive() && c.after.State == entry.Deleted }

// lostPrevious reports whether the version that the change replaced has been pruned.
func (c pastChange) lostPrevious() bool {
	if c.after.Gap != 0 {
		return true
	}
	return c.before.IsLive() && c.before.Revision > c.base
}

// liveValue returns the value of v, or the zero Entry if it is not in the tree.
func liveValue(v entry.Version) entry.Entry {
	if !v.IsLive() {
		return entry.Entry{}
	}
	return v.Entry
}

// invert returns the value that takes c back from an entry whose value is now, or else why there is
// none. What c did not touch stays, so a file that was renamed after an edit keeps its new name.
func (c pastChange) invert(now entry.Entry) (entry.Entry, api.SkipReason) {
	before := liveValue(c.before.Version)
	after := liveValue(c.after.Version)
	switch {
	case c.stays != "":
		return now, c.stays
	case c.before.State == entry.Forgotten, c.after.State == entry.Forgotten:
		// Forgetting changes what is tracked, not the files.
		return now, api.SkipUntracked
	case c.lostPrevious():
		return now, api.SkipPruned
	case now.Location == before.Location && now.Equivalent(before):
		return now, "" // It has been taken back already.
	case !now.SameContent(after):
		// Taking the change back would lose a later edit.
		return now, api.SkipChanged
	case before.Location != after.Location && now.Location != after.Location:
		// Or a later move.
		return now, api.SkipChanged
	case c.before.Purged && before.Exists() && !before.SameContent(now):
		// Purged content matters only if it has to come back, and not to take back a move or a mode.
		return now, api.SkipPurged
	case !before.Exists(), !after.Exists():
		// A creation or a deletion is taken back as a whole.
		return before, ""
	}
	// Only the attributes that c changed go back. A later change of one of those is kept, unless it is
	// merely the time.
	changedThen := before.Diff(after.Attributes)
	changedSince := now.Diff(after.Attributes)
	if changedSince&changedThen&^entry.ModTime != 0 {
		return now, api.SkipChanged
	}
	if now.Kind == entry.Dir {
		changedThen &^= entry.ModTime // A directory's time follows its children.
	}
	value := now
	value.Attributes = now.With(changedThen, before.Attributes)
	if !before.SameContent(after) {
		value.Content = before.Content
	}
	if before.Location != after.Location {
		value.Location = before.Location
	}
	return value, ""
}

// undoStep gives an entry a value, or deletes it if the value is zero.
type undoStep struct {
	id         entry.ID
	now, value entry.Entry
	// source is the change that the step takes back. It is zero for a parent that has to come back.
	source pastChange
}

// relocates reports whether the step creates, deletes or moves its entry.
func (s *undoStep) relocates() bool { return s.now.Location != s.value.Location }

// undoPlan is the steps that take back some changes and leave a valid tree. It only reads the tree,
// whose Err the caller must check.
type undoPlan struct {
	tree    *history.Tree
	steps   map[entry.ID]*undoStep
	skipped []api.RollbackChange
	// left has the entries of skipped.
	left map[entry.ID]bool
}

// planUndo plans to take back changes, of which there is at most one per entry.
func planUndo(tree *history.Tree, changes []pastChange) *undoPlan {
	plan := &undoPlan{tree: tree, steps: map[entry.ID]*undoStep{}, left: map[entry.ID]bool{}}
	var steps []*undoStep
	for _, c := range changes {
		step := &undoStep{id: c.after.ID, now: liveValue(tree.Head(c.after.ID)), source: c}
		value, why := c.invert(step.now)
		step.value = value
		if why != "" {
			plan.skip(step, why)
		} else if value != step.now {
			plan.steps[step.id] = step
			steps = append(steps, step)
		}
	}
	// An entry that comes back needs its parent, which may have to come back first or have been made again.
	slices.SortFunc(steps, func(a, b *undoStep) int { return cmp.Compare(a.source.oldPath, b.source.oldPath) })
	for _, step := range steps { // parents first
		if step.value.Exists() && step.relocates() {
			plan.place(step)
		}
	}
	// Skipping a step can take the parent or the free name from another, so repeat until all fit.
	for plan.skipMisfits() {
	}
	slices.SortFunc(plan.skipped, byPath)
	return plan
}

func byPath(a, b api.RollbackChange) int { return cmp.Compare(a.Path, b.Path) }

func (p *undoPlan) skip(s *undoStep, why api.SkipReason) {
	delete(p.steps, s.id)
	p.left[s.id] = true
	// The entry for something that was set aside may be new to the tree.
	kind := cmp.Or(p.tree.Head(s.id).Kind, s.source.before.Kind)
	path := cmp.Or(p.tree.Path(s.id), s.source.oldPath)
	c := api.RollbackChange{Action: api.ActionSkip, Kind: kind.String(), Why: why}
	c.Path, c.PathB64 = api.EncodePath(string(path))
	p.skipped = append(p.skipped, c)
}

// after returns an entry's value with the plan applied.
func (p *undoPlan) after(i entry.ID) entry.Entry {
	if s := p.steps[i]; s != nil {
		return s.value
	}
	return liveValue(p.tree.Head(i))
}

// occupant returns the entry that is at l and stays there.
func (p *undoPlan) occupant(l entry.Location) (entry.ID, bool) {
	i, ok := p.tree.Child(l)
	return i, ok && p.after(i).Location == l
}

// place gives the value of s a parent, and drops s if its like has been created there since. It
// returns the entry that ends up in that place.
func (p *undoPlan) place(s *undoStep) entry.ID {
	s.value.Parent = p.directory(s.value.Parent)
	other, taken := p.occupant(s.value.Location)
	isMadeAgain := taken && !s.now.Exists() && p.after(other).SameContent(s.value)
	if isMadeAgain && meta.MayStandIn(p.tree, p.tree.Head(other), entry.Version{ID: s.id, Entry: s.value}) {
		delete(p.steps, s.id)
		return other
	}
	return s.id
}

// directory returns the directory that stands for i, and plans to bring it back if it was deleted.
func (p *undoPlan) directory(i entry.ID) entry.ID {
	if i == entry.Root || p.steps[i] != nil {
		return i
	}
	head := p.tree.Head(i)
	if head.State != entry.Deleted {
		return i
	}
	s := &undoStep{id: i, value: head.Entry}
	p.steps[i] = s
	return p.place(s)
}

// skipMisfits skips the steps that do not fit the tree, and reports whether there were any. That can
// make other steps misfits.
func (p *undoPlan) skipMisfits() bool {
	before := len(p.steps)
	steps := slices.Collect(maps.Values(p.steps))
	// Of two entries that had one name, the later one gets it.
	slices.SortFunc(steps, func(a, b *undoStep) int {
		return cmp.Or(cmp.Compare(b.source.after.Revision, a.source.after.Revision), slices.Compare(a.id[:], b.id[:]))
	})
	claimed := map[entry.Location]bool{}
	for _, s := range steps {
		switch {
		case !s.relocates():
		case s.value.Exists():
			_, taken := p.occupant(s.value.Location)
			if taken || claimed[s.value.Location] || !p.isRooted(s.id) {
				p.skip(s, api.SkipOccupied)
			} else {
				claimed[s.value.Location] = true
			}
		case s.now.Kind == entry.Dir && p.keepsChildren(s.id):
			p.skip(s, api.SkipNotEmpty)
		}
	}
	return len(p.steps) < before
}

// isRooted reports whether the planned parents of an entry exist and lead to the root.
func (p *undoPlan) isRooted(i entry.ID) bool {
	seen := map[entry.ID]bool{}
	for i != entry.Root {
		value := p.after(i)
		if seen[i] || !value.Exists() {
			return false
		}
		seen[i] = true
		i = value.Parent
	}
	return true
}

func (p *undoPlan) keepsChildren(dir entry.ID) bool {
	for child := range p.tree.Children(dir) {
		if p.after(child).Parent == dir {
			return true
		}
	}
	return false
}

// pathAfter returns the path of an entry that exists once the plan is applied.
func (p *undoPlan) pathAfter(i entry.ID) id.Path {
	if i == entry.Root || p.tree.Err() != nil {
		return ""
	}
	value := p.after(i)
	return p.pathAfter(value.Parent).Join(value.Name)
}

// describe lists the steps in path order.
func (p *undoPlan) describe() []api.RollbackChange {
	var list []api.RollbackChange
	for _, s := range p.steps {
		var from id.Path
		path := p.tree.Path(s.id)
		shown := s.now
		if s.value.Exists() {
			if s.now.Exists() && s.relocates() {
				from = path
			}
			path = p.pathAfter(s.id)
			shown = s.value
		}
		c := api.RollbackChange{
			Action: revisions.Action(s.now, s.value, from), Kind: shown.Kind.String(), Size: shown.Size,
			Edited: from != "" && !s.now.SameContent(s.value),
		}
		c.Path, c.PathB64 = api.EncodePath(string(path))
		c.From, c.FromB64 = api.EncodePath(string(from))
		list = append(list, c)
	}
	slices.SortFunc(list, byPath)
	return list
}

// changes returns the plan as the changes of a transaction, which fails if any of the entries has
// changed by the time that it is committed.
func (p *undoPlan) changes(saved entry.Time) []entry.Change {
	newID := workspace.NewIDs()
	var list []entry.Change
	for _, s := range p.steps {
		list = append(list, entry.Change{ID: s.id, Version: newID(), Base: p.tree.Head(s.id).Version, Old: s.now, New: s.value, Saved: saved})
	}
	return list
}

// edits returns the plan as edits of the disk, parents first. A move becomes a deletion and a creation.
func (p *undoPlan) edits() ([]folder.Edit, standIns) {
	before := map[id.Path]entry.Entry{}
	after := map[id.Path]entry.Entry{}
	occupants := map[id.Path]entry.ID{}
	arrivals := map[id.Path]entry.ID{}
	var add func(i entry.ID, withChildren bool)
	add = func(i entry.ID, withChildren bool) {
		if now := p.tree.Head(i); now.IsLive() {
			before[p.tree.Path(i)] = now.WithoutLocation()
			occupants[p.tree.Path(i)] = i
		}
		if value := p.after(i); value.Exists() {
			after[p.pathAfter(i)] = value.WithoutLocation()
			arrivals[p.pathAfter(i)] = i
		}
		if !withChildren {
			return
		}
		for _, child := range slices.Collect(p.tree.Children(i)) {
			add(child, true)
		}
	}
	for _, s := range p.steps {
		add(s.id, s.relocates())
	}
	paths := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(paths)
	var list []folder.Edit
	replaced := standIns{}
	for _, path := range slices.Compact(paths) {
		if before[path].Kind == after[path].Kind && occupants[path] != arrivals[path] {
			replaced[occupants[path]] = true
		}
		if !before[path].Equivalent(after[path]) {
			list = append(list, folder.Edit{Path: path, Old: before[path], New: after[path]})
		}
	}
	return list, replaced
}
