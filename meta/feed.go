package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// This file has what a member reads to feed a guest, apart from versions.

// ConflictsDigest returns a value that changes whenever one of the folder's conflict records does.
func (v *FolderView) ConflictsDigest() (id.Digest, error) {
	s, err := v.d.state(v.folder)
	if err != nil {
		return id.Digest{}, err
	}
	return wire.GetFixed[id.Digest](s.Records)
}

// OpenConflictRecords returns the folder's open conflicts, oldest first. It does not set their paths.
func (v *FolderView) OpenConflictRecords() ([]Conflict, error) {
	open, err := v.d.openConflicts(v.folder)
	if err != nil || len(open) == 0 {
		return nil, err
	}
	t := v.tree()
	open = slices.DeleteFunc(open, func(x Conflict) bool { return v.hidesConflict(t, x) })
	return open, t.Close()
}

// PurgedBy calls fn for the purged versions of the files that p covered, newest first for each file. If
// such a file was already deleted and its last content has been pruned, fn gets its tombstone as well,
// unless it has earlier content that is not purged.
func (v *FolderView) PurgedBy(p Purge, fn func(history.Record)) error {
	copies := map[entry.ID][]entry.ID{}
	err := v.d.prefix(folderKey(keyConflict, v.folder), func(key, value []byte) error {
		x, err := decodeConflict(v.folder, conflictNumber(key), value)
		copies[x.ID] = append(copies[x.ID], x.CopyID)
		return err
	})
	if err != nil {
		return err
	}
	t := v.paths()
	_, next := t.Retained(p.Revision)
	seen := map[entry.ID]bool{entry.Root: true}
	for queue := slices.Collect(t.EverAt(p.Path)); len(queue) > 0; queue = queue[1:] {
		i := queue[0]
		if seen[i] {
			continue
		}
		seen[i] = true
		if next == p.Revision && livesElsewhere(t.Locate(i, p.Revision), p.Path) {
			continue
		}
		queue = append(queue, copies[i]...)
		queue = slices.AppendSeq(queue, t.EverIn(i))
		for _, x := range purgedVersions(t.Tree, i, p.Revision) {
			fn(x)
		}
	}
	return t.Close()
}

func livesElsewhere(x history.Item, root id.Path) bool { return x.IsLive() && !x.Path.Within(root) }

// purgedVersions returns what PurgedBy reports of one entry, up to revision r.
func purgedVersions(t *history.Tree, i entry.ID, r id.Revision) (found []history.Record) {
	for x := range t.Records(i, r) {
		removed := x.State == entry.Deleted || x.State == entry.Forgotten
		switch {
		case x.Purged:
			found = append(found, x)
		case removed && x.Kind == entry.File && x.Gap != 0:
			found = append(found, x)
		case hasContent(x): // The purge has spared this, so the later tombstones say nothing about it.
			found = slices.DeleteFunc(found, func(later history.Record) bool { return !later.Purged })
		}
	}
	return found
}
