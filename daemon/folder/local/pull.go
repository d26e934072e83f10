package local

import (
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Journal returns a folder's record of the pull job that is changing its disk, or nil.
func (d *DB) Journal(f id.Folder) ([]byte, error) {
	v, _, err := d.kv.Get(folderKey(keyJournal, f))
	return v, err
}

// SetJournal stores that record, and reserves all file numbers that have been handed out.
func (b *Batch) SetJournal(f id.Folder, record []byte) {
	b.kv.Set(folderKey(keyJournal, f), record)
	b.maxFile = b.db.nextFile.Load()
}

// DropJournal deletes that record.
func (b *Batch) DropJournal(f id.Folder) { b.kv.Delete(folderKey(keyJournal, f)) }
