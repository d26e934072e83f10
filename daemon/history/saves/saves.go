// Package saves has the rules about temporary files. It recognizes the revisions by which a program has saved
// one file, so that the log, undo and links can treat them as one change.
//
// A mount or WebDAV commits each step, because what a program has closed must be durable. A save is the
// revision that gives a name its new content, together with the same author's steps around it:
//
//   - writing the draft that is renamed to the name,
//   - deleting the previous file, or renaming it to a backup and deleting that,
//   - emptying the file first, and setting its time or its previous mode afterwards,
//   - creating and deleting files that are empty, or only copies of the old or the new content.
//
// Saves are derived from history and are never stored. A wrong guess therefore loses no version.
package saves

import (
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

const (
	// stepTime is the longest pause between two steps of a save.
	stepTime = 10 * time.Second
	// draftTime replaces it for a file with the name of a draft, because an upload can be slow.
	draftTime = time.Hour
	// reach is how many revisions a step can be away from the one that gives the file its content.
	reach = 64
	// maxRemembered bounds the revisions about which a Finder keeps what it has read.
	maxRemembered = 64 * reach
)

// Save is several revisions that together create or edit one file.
type Save struct {
	// Revision gave the file its new content. Temporary files can outlast it; see [Finder.Last].
	Revision id.Revision
	// Path is that of the file at Revision.
	Path id.Path
	// Change has the file before the first step and after the last. The two can be different entries, and
	// Before is not live if the file is new.
	Change
	// Ended is the version by which Before was emptied, overwritten, renamed or deleted.
	Ended history.Record
	// Backup is the backup that the program has kept. It is zero if there is none.
	Backup Change

	steps []id.Revision
}

// Change is two versions of a file.
type Change struct{ Before, After history.Record }

func (c Change) moves() bool {
	return c.Before.IsLive() && c.After.IsLive() && c.Before.Location != c.After.Location
}

// step is what one revision of a mount or of WebDAV did. It has both parts if a file was renamed over
// another, and neither if the revision cannot be part of a save.
type step struct{ written, deleted Change }

func (s step) writes() bool  { return s.written.After.IsLive() }
func (s step) deletes() bool { return s.deleted.Before.IsLive() }

// isSimple reports whether the step changes exactly one entry.
func (s step) isSimple() bool { return s.writes() != s.deletes() }

// Finder finds the saves in one folder. It reports errors through its tree, and is not safe for concurrent use.
type Finder struct {
	folder *meta.FolderView
	shares meta.ShareView
	// devices is nil until isDevice is called.
	devices map[id.Node]bool
	tree    *history.Tree
	head    id.Revision

	commits map[id.Revision]meta.Commit
	steps   map[id.Revision]step
	// candidates has the save that each revision would complete, or nil.
	candidates map[id.Revision]*Save
	// absorbed is never forgotten, because one answer can depend on a long series of later saves.
	absorbed map[id.Revision]bool
}

// NewFinder returns a Finder for tree, which is the head of a folder in v.
func NewFinder(v *meta.View, folderID id.Folder, tree *history.Tree) *Finder {
	folder := v.In(folderID)
	head, err := folder.Head()
	tree.Fail(err)
	f := &Finder{folder: folder, shares: v.Shares(), tree: tree, head: head.Revision, absorbed: map[id.Revision]bool{}}
	f.forget()
	return f
}

func (f *Finder) forget() {
	f.commits = map[id.Revision]meta.Commit{}
	f.steps = map[id.Revision]step{}
	f.candidates = map[id.Revision]*Save{}
}

func (f *Finder) limitMemory() {
	if len(f.commits) > maxRemembered {
		f.forget()
	}
}

// Err returns the first error.
func (f *Finder) Err() error { return f.tree.Err() }

// Of returns the save of which revision r is a step, or nil if r stands alone.
func (f *Finder) Of(r id.Revision) *Save {
	f.limitMemory()
	if s := f.step(r); !s.writes() && !s.deletes() {
		return nil
	}
	return f.claim(r, earliestStep(r))
}

// Last returns the revision that stands for s. That is its last step, so that the temporary files are gone,
// unless the file was changed or moved again before then.
func (f *Finder) Last(s *Save) id.Revision {
	last := s.Revision
	for _, r := range s.steps {
		if r <= last {
			continue
		}
		isUnchanged := f.tree.At(s.After.ID, r).Revision <= s.After.Revision
		if !isUnchanged || f.tree.PathOf(s.After.Location, r) != s.Path {
			continue
		}
		if owner := f.Of(r); owner != nil && owner.Revision == s.Revision {
			last = r
		}
	}
	return last
}

// ListedAs returns the save for which revision r stands, or nil if there is none within p.
func (f *Finder) ListedAs(r id.Revision, p id.Path) *Save {
	s := f.Of(r)
	if s == nil || !s.Path.Within(p) || f.Last(s) != r {
		return nil
	}
	return s
}

// WasTemporary reports whether x, which the revision deleted has deleted, was a scratch file or existed only
// for the save of another file.
func (f *Finder) WasTemporary(x meta.Version, deleted id.Revision) bool {
	if IsScratch(x.Entry.At(entry.Location{Name: x.Path.Base()})) {
		return true
	}
	// A listing asks about every deleted file, and most are too old to be worth a search.
	if x.Revision+backupReach+reach < deleted {
		return false
	}
	f.limitMemory()
	if !f.areClose(x.Revision, deleted, draftTime) {
		return false
	}
	end := f.step(deleted)
	if end.deleted.Before.ID != x.ID {
		return false
	}
	if end.writes() { // It was renamed over another file, so that is the only save to consider.
		return f.addTemporary(&Save{Revision: deleted, Change: end.written}, end.deleted.Before, deleted)
	}
	// It does not matter which save gets the step, so the nearest is enough.
	for distance := range id.Revision(reach + 1) {
		for _, r := range []id.Revision{max(deleted, distance+1) - distance, min(deleted+distance, f.head)} {
			if !f.areClose(r, deleted, backupTime) {
				continue
			}
			if s := f.candidate(r); s != nil && s.Path != x.Path && slices.Contains(s.steps, deleted) {
				return true
			}
		}
	}
	return false
}

// OnlyScratch reports whether a commit changes nothing but scratch files, however it was made.
func (f *Finder) OnlyScratch(c meta.Commit) bool {
	if c.Changes == 0 || c.Origin != command.OriginEdit {
		return false
	}
	for position := range f.tree.Between(c.Revision, c.Revision) {
		after := f.tree.Get(position)
		if after.Kind == entry.Dir && c.DirTimes > 0 {
			if before := f.tree.At(position.ID, c.Revision-1); entry.OnlyDirTime(before.Entry, after.Entry) {
				continue
			}
		}
		if !IsScratch(after.Entry) {
			return false
		}
		if before := f.tree.At(position.ID, c.Revision-1); before.IsLive() && !IsScratch(before.Entry) {
			return false
		}
	}
	return true
}

func earliestStep(r id.Revision) id.Revision { return max(r, reach+1) - reach }

// claim returns the latest save that has r as a step, and that is completed at the revision first or later.
func (f *Finder) claim(r, first id.Revision) *Save {
	for completed := min(r+reach, f.head); completed >= first; completed-- {
		s := f.candidate(completed)
		if s != nil && slices.Contains(s.steps, r) && !f.isAbsorbed(completed) {
			return s
		}
	}
	return nil
}

// isAbsorbed reports whether r is a step of a later save. Writing a draft or a backup under a name that was
// used moments ago looks like a save of its own, until the next steps show what it was for.
func (f *Finder) isAbsorbed(r id.Revision) bool {
	absorbed, ok := f.absorbed[r]
	if !ok {
		absorbed = f.claim(r, r+1) != nil
		f.absorbed[r] = absorbed
	}
	return absorbed
}

func (f *Finder) candidate(r id.Revision) *Save {
	s, ok := f.candidates[r]
	if !ok {
		s = f.completedBy(r)
		f.candidates[r] = s
	}
	return s
}

// completedBy returns the save in which r gives a file its content, or nil if that has no other steps.
func (f *Finder) completedBy(r id.Revision) *Save {
	last := f.step(r)
	written := last.written
	if written.After.Kind != entry.File || IsScratch(written.After.Entry) {
		return nil
	}
	s := &Save{Revision: r, Change: written, Ended: written.After, steps: []id.Revision{r}}
	var draft history.Record
	switch {
	case last.deletes():
		draft = last.deleted.Before
	case written.moves():
		draft = written.Before
		s.Before = history.Record{}
	case written.Before.IsLive() && written.Before.SameContent(written.After.Entry):
		return nil
	default:
		f.addEmptying(s)
	}
	if draft.IsLive() && !f.addTemporary(s, draft, r) {
		return nil
	}
	if !s.Before.IsLive() {
		f.addReplaced(s)
	}
	// If nothing is replaced, only its name tells a draft from a new file that the user has renamed.
	if written.moves() && !s.Before.IsLive() && !isDraftOf(draft.Name, s.After.Name) {
		return nil
	}
	f.addSurroundings(s)
	if len(s.steps) == 1 {
		return nil
	}
	s.Path = f.tree.PathOf(s.After.Location, r)
	return s
}

// addEmptying adds the empty version that Windows and macOS upload before the content.
func (f *Finder) addEmptying(s *Save) {
	r := s.Before.Revision
	if !s.Before.IsLive() || s.Before.Size != 0 || r < earliestStep(s.Revision) {
		return
	}
	emptying := f.step(r)
	if emptying.isSimple() && !emptying.written.moves() && f.areClose(r, s.Revision, stepTime) {
		s.Before = emptying.written.Before
		s.Ended = emptying.written.After
		s.steps = append(s.steps, r)
	}
}

// addTemporary adds the whole life of x, which ends at the revision end, if it existed only for the save.
func (f *Finder) addTemporary(s *Save, x history.Record, end id.Revision) bool {
	var life []id.Revision
	next := end
	for version := range f.tree.Records(x.ID, end-1) {
		r := version.Revision
		if r < earliestStep(s.Revision) || version.Gap != 0 || version.Location == s.After.Location {
			return false
		}
		pause := stepTime
		if isDraftOf(version.Name, s.After.Name) {
			pause = draftTime
		}
		if !f.step(r).isSimple() || !f.areClose(r, next, pause) {
			return false
		}
		life = append(life, r)
		next = r
	}
	if next > s.Revision { // It was created after the save.
		return false
	}
	s.steps = append(append(s.steps, end), life...)
	return true
}

// addReplaced adds the steps of the file, if any, that has made way for a new entry.
func (f *Finder) addReplaced(s *Save) {
	old, ok := f.replaced(s.After.Location, s.Ended.Revision)
	leaving := f.step(old.left)
	if !ok || leaving == (step{}) {
		return
	}
	s.Before = f.tree.At(old.last.ID, old.left-1)
	s.Ended = f.tree.At(old.last.ID, old.left)
	if leaving.writes() && leaving.deletes() {
		s.Backup = leaving.written
	}
	for x := range f.tree.Records(old.last.ID, old.last.Revision) {
		if x.Revision < old.left {
			break
		}
		isStep := f.step(x.Revision).isSimple() && f.areClose(old.left, x.Revision, backupTime)
		if isStep || x.Revision == old.left {
			s.steps = append(s.steps, x.Revision)
		}
	}
	if old.last.IsLive() {
		s.Backup = Change{After: s.Ended}
	}
}

// addSurroundings adds the steps that finish the file, and those of probes and copies.
func (f *Finder) addSurroundings(s *Save) {
	isNear := func(r id.Revision) bool {
		return f.commit(r).SavedAt().Sub(f.commit(s.Revision).SavedAt()).Abs() <= stepTime
	}
	for r := s.Revision + 1; r <= min(s.Revision+reach, f.head) && isNear(r); r++ {
		f.addIfRelated(s, r)
	}
	if !s.Before.IsLive() {
		return
	}
	for r := s.Revision - 1; r >= earliestStep(s.Revision) && isNear(r); r-- {
		f.addIfRelated(s, r)
	}
}

func (f *Finder) addIfRelated(s *Save, r id.Revision) {
	x := f.step(r)
	if !x.isSimple() {
		return
	}
	if x.writes() {
		follows := x.written.Before.ID == s.After.ID && x.written.Before.Revision == s.After.Revision
		if follows && s.isFinishedBy(x.written.After.Entry) && f.areClose(s.Revision, r, stepTime) {
			s.After = x.written.After
			s.steps = append(s.steps, r)
		}
		return
	}
	if r > s.Revision && !f.tree.At(s.After.ID, r).IsLive() { // What follows its deletion is no part of saving it.
		return
	}
	gone := x.deleted.Before
	if r < s.Revision && gone.Revision < s.Before.Revision {
		return // It was left over from the previous save, which is not complete without this step.
	}
	holdsNothingElse := gone.Size == 0 || gone.SameContent(s.Before.Entry) || gone.SameContent(s.After.Entry)
	if s.Before.IsLive() && holdsNothingElse && f.areClose(s.Revision, r, stepTime) {
		f.addTemporary(s, gone, r)
	}
}

// isFinishedBy reports whether next only gives the saved file a time, or the mode that it had before.
func (s *Save) isFinishedBy(next entry.Entry) bool {
	next.ModTime = s.After.ModTime
	if s.Before.IsLive() && next.Mode == s.Before.Mode {
		next.Mode = s.After.Mode
	}
	return next == s.After.Entry
}

func (f *Finder) step(r id.Revision) step {
	s, ok := f.steps[r]
	if !ok {
		s = f.readStep(r)
		f.steps[r] = s
	}
	return s
}

func (f *Finder) readStep(r id.Revision) step {
	commit := f.commit(r)
	if commit.Changes > 2 || !f.isStepwise(commit) {
		return step{}
	}
	retained, _, _, err := f.folder.Retained(r)
	f.tree.Fail(err)
	if !retained {
		return step{}
	}
	var s step
	for position := range f.tree.Between(r, r) {
		c := Change{Before: f.tree.At(position.ID, r-1), After: f.tree.Get(position)}
		switch {
		case c.After.IsLive() && !s.writes():
			s.written = c
		case c.After.State == entry.Deleted && !s.deletes():
			s.deleted = c
		default:
			return step{}
		}
	}
	if s.writes() && s.deletes() && !s.written.After.SameContent(s.deleted.Before.Entry) {
		return step{}
	}
	return s
}

// isStepwise reports whether a commit is one operation of a program, in a mount or through a login.
func (f *Finder) isStepwise(c meta.Commit) bool {
	if c.Origin != command.OriginEdit {
		return false
	}
	if c.Message == api.ThroughMount {
		return true
	}
	if c.Sequence != 0 { // Only members have lanes.
		return false
	}
	isGuest, err := f.shares.IsGuest(c.Node)
	f.tree.Fail(err)
	_, syncsDirectory, err := f.shares.OfGuest(c.Node)
	f.tree.Fail(err)
	return isGuest && !syncsDirectory && !f.isDevice(c.Node)
}

// isDevice reports whether an author is a paired browser, in which a person makes each change.
func (f *Finder) isDevice(author id.Node) bool {
	if f.devices == nil {
		all, err := f.shares.All()
		f.tree.Fail(err)
		f.devices = map[id.Node]bool{}
		for _, share := range all {
			f.devices[share.Guest] = share.Kind == command.ShareDevice || share.Kind == command.ShareBrowser
		}
	}
	return f.devices[author]
}

// areClose reports whether one author made two revisions within limit.
func (f *Finder) areClose(a, b id.Revision, limit time.Duration) bool {
	first := f.commit(a)
	second := f.commit(b)
	return first.Node == second.Node && second.SavedAt().Sub(first.SavedAt()).Abs() <= limit
}

func (f *Finder) commit(r id.Revision) meta.Commit {
	c, ok := f.commits[r]
	if !ok {
		var err error
		c, _, err = f.folder.Commit(r)
		f.tree.Fail(err)
		f.commits[r] = c
	}
	return c
}
