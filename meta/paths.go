package meta

import (
	"iter"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// Entries returns the folder's entries at its head. The Tree is cheap to create, must be used by one
// goroutine, and is closed with the View. Check its Err before acting on what it returned.
func (v *FolderView) Entries() *history.Tree {
	t := v.tree()
	v.mu.Lock()
	defer v.mu.Unlock()
	v.trees = append(v.trees, t)
	return t
}

func (v *FolderView) tree() *history.Tree {
	head, err := v.head()
	t := history.Open(v.d.r, v.folder, head)
	t.Fail(err)
	return t
}

// paths opens the folder's history. Closing it returns any error.
func (v *FolderView) paths() history.Paths {
	pruned, err := v.pruned()
	t := history.Paths{Tree: v.tree(), Retained: pruned.nearest}
	t.Fail(err)
	return t
}

func versionOf(x history.Item) Version {
	out := Version{ID: x.ID, VersionID: x.Version.Version, Path: x.Path, Revision: x.Revision, From: x.From, To: x.To, AfterGap: x.Gap != 0, Purged: x.Purged}
	switch x.State {
	case entry.Live:
		out.Entry = x.Entry.WithoutLocation()
	case entry.Hidden:
		out.Lost = x.Entry.WithoutLocation()
		out.SetAside = x.IsSetAside()
	}
	return out
}

// closeTree closes t and returns its read error, or else err. The read error comes first because
// err may only be its consequence.
func closeTree(t *history.Tree, err error) error {
	if readErr := t.Close(); readErr != nil {
		return readErr
	}
	return err
}

// drain calls fn for each value until fn or t fails, and then closes t.
func drain[T any](t history.Paths, values iter.Seq[T], fn func(T) error) (err error) {
	defer func() { err = closeTree(t.Tree, err) }()
	for x := range values {
		if err := t.Err(); err != nil {
			return err
		}
		if err := fn(x); err != nil {
			return err
		}
	}
	return nil
}

// drainPairs is like drain for pairs of states.
func drainPairs(t history.Paths, pairs iter.Seq2[history.Item, history.Item], fn func(before, after Version) error) error {
	return drain(t, func(yield func([2]Version) bool) {
		pairs(func(a, b history.Item) bool { return yield([2]Version{versionOf(a), versionOf(b)}) })
	}, func(x [2]Version) error { return fn(x[0], x[1]) })
}

// At returns the newest version of p at or before r, which may be a tombstone. It reports false
// if there is no such version or if it has been pruned.
func (v *FolderView) At(p id.Path, r id.Revision) (Version, bool, error) {
	t := v.paths()
	x := t.Lookup(p, r)
	return versionOf(x), x.Revision != 0, t.Close()
}

// Paths looks up many paths in one folder, faster than repeated calls to FolderView.At. It is not safe
// for concurrent use and must be closed before its View.
type Paths struct{ t history.Paths }

// Paths returns a reader of the folder's versions.
func (v *FolderView) Paths() (*Paths, error) {
	t := v.paths()
	return &Paths{t}, t.Err()
}

// At is like FolderView.At.
func (x *Paths) At(p id.Path, r id.Revision) (Version, bool, error) {
	item := x.t.Lookup(p, r)
	return versionOf(item), item.Revision != 0, x.t.Err()
}

// Close releases the reader's iterators.
func (x *Paths) Close() error { return x.t.Close() }

// PathOf returns the path of the version at p.
func (v *FolderView) PathOf(p Position) (id.Path, error) {
	t := v.paths()
	x := t.Locate(p.ID, p.Revision)
	return x.Path, t.Close()
}

// PathAt returns the path at oldRev of the entry that is at p at newRev, or "" if it had none.
func (v *FolderView) PathAt(p id.Path, oldRev, newRev id.Revision) (before id.Path, err error) {
	t := v.paths()
	now := t.Lookup(p, newRev)
	if then := t.Locate(now.ID, oldRev); now.IsLive() && then.IsLive() {
		before = then.Path
	}
	return before, t.Close()
}

// Tree calls fn for each entry at or below root that exists at the retained revision r, in byte
// order of paths. An empty root means the whole folder.
func (v *FolderView) Tree(root id.Path, r id.Revision, fn func(Version) error) error {
	return v.Compare(root, 0, r, func(_, x Version) error { return fn(x) })
}

// ListRange selects the paths that FolderView.List visits.
type ListRange = history.Range

// List calls fn for each path in the range, including tombstones; see [history.Paths.List].
func (v *FolderView) List(in ListRange, r id.Revision, fn func(Version) error) error {
	t := v.paths()
	return drain(t, t.List(in, r), func(x history.Item) error { return fn(versionOf(x)) })
}

// History calls fn for each retained version of p, newest first, whichever entry it belongs to. To
// follow moves, use Lineage.
func (v *FolderView) History(p id.Path, fn func(Version) error) error {
	return v.HistoryUpTo(p, ^id.Revision(0), fn)
}

// HistoryUpTo is like History but starts at revision newest.
func (v *FolderView) HistoryUpTo(p id.Path, newest id.Revision, fn func(Version) error) error {
	t := v.paths()
	return drain(t, t.History(p, newest), func(x history.Item) error { return fn(versionOf(x)) })
}

// Lineage calls fn with p and its earlier paths, newest first, each with the inclusive range of
// revisions in which it applies; see [history.Paths.Lineage].
func (v *FolderView) Lineage(
	p id.Path, isSave func(id.Revision) bool, fn func(p id.Path, newest, oldest id.Revision) error,
) error {
	t := v.paths()
	return drain(t, t.Lineage(p, isSave), func(s history.Segment) error { return fn(s.Path, s.Last, s.First) })
}

// Log calls fn for each change at or below root, from revision newest down to oldest. It reads and
// sorts up to group changes at a time; see [history.Paths.Changes]. It omits Commit.DirTimes.
func (v *FolderView) Log(
	root id.Path, newest, oldest id.Revision, group int, fn func(before, after Version) error,
) error {
	t := v.paths()
	return drainPairs(t, t.Changes(root, newest, oldest, group), func(before, after Version) error {
		if after.Entry.Kind == entry.Dir && before.ID == after.ID && before.Path == after.Path && before.Entry.Equivalent(after.Entry) {
			if c, _, err := v.d.commit(v.folder, after.Revision); err != nil || c.DirTimes > 0 {
				return err
			}
		}
		return fn(before, after)
	})
}

// Versions is like Log, but reports only the new versions, in no particular order within a revision.
func (v *FolderView) Versions(root id.Path, newest, oldest id.Revision, fn func(Version) error) error {
	return v.Log(root, newest, oldest, 1, func(_, x Version) error { return fn(x) })
}

// Changes calls fn for each version created by revision r. They are in path order unless there are
// more than MaxChanges.
func (v *FolderView) Changes(r id.Revision, fn func(Version) error) error {
	return v.Log("", r, r, command.MaxChanges, func(_, x Version) error { return fn(x) })
}

// Compare calls fn, in byte order, for each path at or below root whose Entry differs between two
// retained revisions; see [history.Paths.Compare]. An absent side has revision 0. The times of
// directories are not compared.
func (v *FolderView) Compare(root id.Path, oldRev, newRev id.Revision, fn func(before, after Version) error) error {
	t := v.paths()
	return drainPairs(t, t.Compare(root, min(oldRev, newRev), newRev), skipEqual(fn))
}

// Diff is like Compare but reports a moved entry once, with both paths; see [history.Paths.Diff].
func (v *FolderView) Diff(root id.Path, oldRev, newRev id.Revision, fn func(before, after Version) error) error {
	t := v.paths()
	return drainPairs(t, t.Diff(root, min(oldRev, newRev), newRev), skipEqual(fn))
}

func skipEqual(fn func(before, after Version) error) func(before, after Version) error {
	return func(before, after Version) error {
		if before.Path == after.Path && before.Entry.Equivalent(after.Entry) {
			return nil
		}
		return fn(before, after)
	}
}

// AllContents calls fn for every stored version, grouped by folder and ID, newest first. That includes
// restorable folders and incomplete rollbacks, but not purged versions or destroyed folders.
// Paths use the current names of parent directories.
// Callers that collect referenced content must read both Entry and Lost.
func (v *View) AllContents(fn func(id.Folder, Version) error) error {
	return v.ContentsAfterPrune(nil, fn)
}

// ContentsAfterPrune is like AllContents but omits the versions that pruning the given revisions
// would delete.
func (v *View) ContentsAfterPrune(drop map[id.Folder][]command.RevisionRange, fn func(id.Folder, Version) error) error {
	folders, err := v.Folders()
	if err != nil {
		return err
	}
	for _, f := range folders {
		if f.Destroyed() {
			continue
		}
		s, err := v.d.state(f.ID)
		var pruned prunedSet
		if ranges, ok := drop[f.ID]; ok && err == nil {
			_, pruned, err = v.d.planPrune(command.PruneCmd{Folder: f.ID, Drop: ranges}, s)
		}
		if err != nil {
			return err
		}
		t := v.In(f.ID).paths()
		var newer Position
		err = drain(t, t.All(), func(x history.Record) error {
			_, retained := pruned.nearest(x.Revision)
			superseded := newer.ID == x.ID && newer.Revision <= retained
			newer = Position{Revision: x.Revision, ID: x.ID}
			erased := x.IsSetAside() && retained != x.Revision
			if superseded || erased || x.Purged {
				return nil
			}
			return fn(f.ID, versionOf(history.Item{Record: x, Path: t.PathOf(x.Location, id.Revision(s.Revision))}))
		})
		if err != nil {
			return err
		}
	}
	return nil
}
