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
	// Number is the value of Folder.Purges afterwards. The first record of View.Purges has number 1.
	Number uint64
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
	err = v.erasedVersions(current, e, func(history.Record) error { return errFound })
	if errors.Is(err, errFound) {
		return true, nil
	}
	return false, err
}

// Erase durably repeats e on m, which must be an old copy of the state that applies no log.
func (m *Machine) Erase(current *View, e Erasure) error {
	db, release := m.dbs.Acquire()
	defer release()
	v := m.View()
	defer v.Close()
	if found, err := v.HasErased(current, e); err != nil || !found {
		return err
	}
	f, _, err := v.Folder(e.Folder)
	if err != nil {
		return err
	}
	b := db.NewBatch()
	if e.Path == "" {
		f.Removed = true
		f.Restorable = false
		b.Set(folderKey(keyFolder, f.ID), packRow(f.row()))
	} else {
		f.Purges++ // Readers look for purged versions only if this is not zero.
		b.Set(folderKey(keyFolder, f.ID), packRow(f.row()))
		tree := history.Open(db, f.ID, 0) // It only builds keys.
		err = v.erasedVersions(current, e, func(x history.Record) error {
			tree.Purge(b, x)
			if b.Len() < maxBatch {
				return nil
			}
			full := b
			b = db.NewBatch()
			return full.Commit(false)
		})
	}
	if err != nil {
		b.Discard()
		return err
	}
	if err := b.Commit(false); err != nil {
		return err
	}
	return db.Flush()
}

// erasedVersions calls fn for the versions in v that a purge covers. It follows the rules of PlanPurge,
// but finds files in both states, because either may have pruned them or not know their later names.
// Content that the current state retains for the same file is left out.
func (v *View) erasedVersions(current *View, e Erasure, fn func(history.Record) error) error {
	copies := map[entry.ID][]entry.ID{}
	for _, state := range []*View{v, current} {
		err := state.Conflicts(e.Folder, func(x Conflict) error {
			copies[x.ID] = append(copies[x.ID], x.CopyID)
			return nil
		})
		if err != nil {
			return err
		}
	}
	then := v.paths(e.Folder)
	now := current.paths(e.Folder)
	seen := map[entry.ID]bool{entry.Root: true}
	queue := slices.AppendSeq(slices.Collect(then.EverAt(e.Path)), now.EverAt(e.Path))
	for ; len(queue) > 0 && then.Err() == nil; queue = queue[1:] {
		i := queue[0]
		if seen[i] {
			continue
		}
		seen[i] = true
		if now.Head(i).IsLive() && !now.Path(i).Within(e.Path) {
			continue
		}
		queue = append(queue, copies[i]...)
		queue = slices.AppendSeq(queue, then.EverIn(i))
		queue = slices.AppendSeq(queue, now.EverIn(i))
		retained := map[id.Digest]bool{}
		for x := range now.Records(i, ^id.Revision(0)) {
			if hasContent(x) {
				retained[x.Hash] = true
			}
		}
		then.Fail(now.Err())
		for x := range then.Records(i, ^id.Revision(0)) {
			if hasContent(x) && !retained[x.Hash] {
				then.Fail(fn(x))
			}
		}
	}
	return errors.Join(then.Close(), now.Close())
}
