package meta

import (
	"errors"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// This file repeats a purge or a folder's destruction on an old copy of the state.

// Erasure names what a purge or the destruction of a folder has erased.
type Erasure struct {
	Folder id.Folder
	// Path is that of the purge. It is empty for a destruction.
	Path id.Path
	// Number is the value of Folder.Purges afterwards. The first record of FolderView.Purges has number 1.
	Number uint64
	// Revision is the folder's head at the time of the purge.
	Revision id.Revision
}

// VersionKey identifies a version in any copy of the state. A position alone does not, because an
// abandoned history may have other content there.
type VersionKey struct {
	Position
	Hash id.Digest
}

func keyOf(x history.Record) VersionKey {
	return VersionKey{Position: Position{Revision: x.Revision, ID: x.ID}, Hash: x.Hash}
}

// Selection is what to erase from old copies of the state.
type Selection struct {
	Folder id.Folder
	// Destroy selects the whole folder instead of Versions.
	Destroy  bool
	Versions map[VersionKey]bool
}

// Select returns the versions of a plan that was made from v.
func (v *View) Select(f id.Folder, plan PurgePlan) (Selection, error) {
	s := Selection{Folder: f, Versions: make(map[VersionKey]bool, len(plan.Versions))}
	t := v.In(f).paths()
	for _, p := range plan.Versions {
		s.Versions[keyOf(t.Tree.At(p.ID, p.Revision))] = true
	}
	return s, t.Close()
}

// AlsoPurged calls fn for the other versions in v, an old copy of the state, that the purge e would
// cover. The purge has yet to erase the planned versions from the current state.
func (v *View) AlsoPurged(current *View, e Erasure, planned Selection, fn func(VersionKey, id.Path)) error {
	f, exists, err := v.Folder(e.Folder)
	if err != nil || !exists || f.Destroyed() {
		return err
	}
	t := v.In(e.Folder).paths()
	err = v.eachErasedVersion(current, e, planned.Versions, func(x history.Record) error {
		if !planned.Versions[keyOf(x)] {
			fn(keyOf(x), t.Locate(x.ID, x.Revision).Path)
		}
		return nil
	})
	return errors.Join(err, t.Close())
}

// HasErased reports whether v, an old copy of the state, still refers to content that e has erased
// from the current state.
func (v *View) HasErased(current *View, e Erasure) (bool, error) {
	f, exists, err := v.Folder(e.Folder)
	if err != nil || !exists || f.Destroyed() {
		return false, err
	}
	if e.Path == "" {
		return true, nil
	}
	errFound := errors.New("found")
	err = v.eachErasedVersion(current, e, nil, func(history.Record) error { return errFound })
	if errors.Is(err, errFound) {
		return true, nil
	}
	return false, err
}

// Erase durably erases s from m, which must be an old copy of the state that applies no log.
func (m *StateMachine) Erase(s Selection) error {
	db, release := m.acquireToWrite()
	defer release()
	v := m.View()
	defer v.Close()
	f, exists, err := v.Folder(s.Folder)
	if err != nil || !exists || f.Destroyed() {
		return err
	}
	found, err := v.findSelected(s)
	if err != nil {
		return err
	}
	switch {
	case s.Destroy:
		f.Removed = true
		f.Restorable = false
	case len(found) > 0:
		f.Purges++ // Readers look for purged versions only if this is not zero.
	default:
		return nil
	}
	b := db.NewBatch()
	b.Set(folderKey(keyFolder, f.ID), packRow(f.row()))
	tree := history.Open(db, f.ID, 0) // It only builds keys.
	for _, x := range found {
		tree.Purge(b, x)
		if b.Len() < maxBatch {
			continue
		}
		if err := b.Commit(false); err != nil {
			return err
		}
		b = db.NewBatch()
	}
	if err := b.Commit(false); err != nil {
		return err
	}
	return db.Flush()
}

// findSelected returns the versions of s that have content in v.
func (v *View) findSelected(s Selection) (found []history.Record, err error) {
	t := v.In(s.Folder).paths()
	for key := range s.Versions {
		if x := t.Tree.At(key.ID, key.Revision); keyOf(x) == key && hasContent(x) {
			found = append(found, x)
		}
	}
	return found, t.Close()
}

// eachErasedVersion calls fn for the versions in v that a purge covers. It follows the rules of PlanPurge,
// but finds files in both states, because either may have pruned them or not know their later names.
// Content that the current state retains for the same file is left out, unless it is planned to go.
func (v *View) eachErasedVersion(
	current *View, e Erasure, planned map[VersionKey]bool, fn func(history.Record) error,
) error {
	oldFolder, currentFolder := v.In(e.Folder), current.In(e.Folder)
	pruned, err := currentFolder.pruned()
	if err != nil {
		return err
	}
	// Once the revision of the purge is pruned, nothing says where entries were at the time. None is spared then.
	_, placesForgotten := pruned.find(e.Revision)
	copies := map[entry.ID][]entry.ID{}
	for _, folder := range []*FolderView{oldFolder, currentFolder} {
		err := folder.Conflicts(func(conflict Conflict) error {
			copies[conflict.ID] = append(copies[conflict.ID], conflict.CopyID)
			return nil
		})
		if err != nil {
			return err
		}
	}
	then := oldFolder.paths()
	now := currentFolder.paths()
	// A conflict without a copy has the zero ID, which is the root's. Visiting that would cover the whole folder.
	seen := map[entry.ID]bool{entry.Root: true}
	queue := slices.AppendSeq(slices.Collect(then.EverAt(e.Path)), now.EverAt(e.Path))
	for ; len(queue) > 0 && then.Err() == nil; queue = queue[1:] {
		entryID := queue[0]
		if seen[entryID] {
			continue
		}
		seen[entryID] = true
		// The purge spared what lived elsewhere at its time. A later rename changes nothing.
		place := now.Tree.At(entryID, e.Revision)
		if !placesForgotten && place.IsLive() && !now.PathOf(place.Location, e.Revision).Within(e.Path) {
			continue
		}
		queue = append(queue, copies[entryID]...)
		queue = slices.AppendSeq(queue, then.EverIn(entryID))
		queue = slices.AppendSeq(queue, now.EverIn(entryID))
		// Versions are compared by content, because the old state may have an abandoned history with other revisions.
		retained := map[id.Digest]bool{}
		for version := range now.Records(entryID, ^id.Revision(0)) {
			if hasContent(version) && !planned[keyOf(version)] {
				retained[version.Hash] = true
			}
		}
		// After a read error, retained is incomplete, and would let fn erase too much.
		then.Fail(now.Err())
		for version := range then.Records(entryID, ^id.Revision(0)) {
			if hasContent(version) && !retained[version.Hash] {
				then.Fail(fn(version))
			}
		}
	}
	return errors.Join(then.Close(), now.Close())
}
