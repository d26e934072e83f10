package saves

import (
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// A file can wait as a backup for backupTime and backupReach revisions, while its replacement is written.
const (
	backupTime  = time.Minute
	backupReach = 256
)

// replacement says how a file has made way for a new one.
type replacement struct {
	// left is the revision at which it gave up its name.
	left id.Revision
	// last is the version that deletes it, or else the backup that it has become.
	last history.Record
}

// Successor returns the file to which a save gave the name l, and the revision at which it did, if the
// previous file gave up that name at the revision left. It works even if the save has been pruned.
func (f *Finder) Successor(l entry.Location, left id.Revision) (entry.ID, id.Revision, bool) {
	for r := left; r <= min(left+backupReach, f.head); r++ {
		if next, ok := f.tree.ChildAt(l, r); ok {
			_, isSave := f.replaced(l, r)
			return next, r, isSave && f.tree.Head(next).Kind == entry.File
		}
	}
	return entry.ID{}, 0, false
}

// replaced reports whether a file has made way for the one that got the name l at revision r. It trusts only
// what pruning keeps: newest versions, the index of names, and the headers of revisions.
func (f *Finder) replaced(l entry.Location, r id.Revision) (replacement, bool) {
	old, left := f.tree.PreviousChild(l, r)
	if left == 0 || left+backupReach < r || !f.areClose(left, r, backupTime) {
		return replacement{}, false
	}
	last := f.fate(old, left, r+backupReach)
	found := replacement{left: left, last: last}
	switch {
	case last.Kind != entry.File:
		return found, false
	case isBackupOf(last.Name, l.Name):
		return found, true
	case last.State != entry.Deleted:
		return found, false // It lives on under a name of its own.
	case last.Revision > left && last.Revision >= r:
		return found, f.areClose(left, last.Revision, backupTime) // It was a backup until the new file was safe.
	}
	// It was deleted first. A synced directory would have seen only the result of a save, and made that an edit.
	deletion := f.commit(last.Revision)
	if !f.isStepwise(deletion) || !f.areClose(last.Revision, r, stepTime) {
		return found, false
	}
	// Renaming a file over another deletes it too, but then it lives on, unless that is its backup.
	return found, deletion.Changes == 1 || f.writesBackup(l, left)
}

// fate returns the first deletion of an entry between two revisions, or else its last version.
func (f *Finder) fate(i entry.ID, first, last id.Revision) history.Record {
	var found history.Record
	for x := range f.tree.Records(i, last) {
		if x.Revision < first {
			break
		}
		if found.Revision == 0 || x.State == entry.Deleted {
			found = x
		}
	}
	if found.Revision == 0 { // Those versions have been pruned.
		return f.tree.At(i, f.head)
	}
	return found
}

// writesBackup reports whether revision r has written a backup of the file at l.
func (f *Finder) writesBackup(l entry.Location, r id.Revision) bool {
	retained, _, _, err := f.folder.Retained(r)
	f.tree.Fail(err)
	for _, suffix := range []string{"~", ".bak"} {
		backup, ok := f.tree.ChildAt(entry.Location{Parent: l.Parent, Name: l.Name + suffix}, r)
		if !ok {
			continue
		}
		if retained && f.tree.At(backup, r).Revision == r {
			return true
		}
		if !retained && f.tree.At(backup, f.head).Revision >= r { // Only its newest version is left to go by.
			return true
		}
	}
	return false
}
