package local

import (
	"errors"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/fields"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// CorruptFile is a file whose content changed without a write.
type CorruptFile struct {
	ID entry.ID
	// Want is the hash in the file's row. Found is the hash on disk, or zero if it is unreadable.
	Want, Found id.Digest
	// Repair is true if the file is to be replaced as soon as possible.
	Repair bool
}

func corruptKey(f id.Folder, e entry.ID) []byte { return append(folderKey(keyCorrupt, f), e[:]...) }

// CorruptFiles returns the files of a folder that are known to be corrupt.
func (d *DB) CorruptFiles(f id.Folder) (_ map[entry.ID]CorruptFile, err error) {
	prefix := folderKey(keyCorrupt, f)
	it, err := d.kv.Iter(prefix, kv.PrefixEnd(prefix))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	files := map[entry.ID]CorruptFile{}
	for it.Next() {
		var c CorruptFile
		copy(c.ID[:], it.Key()[len(prefix):])
		r := fields.NewReader(it.Value())
		r.Copy(c.Want[:])
		r.Copy(c.Found[:])
		c.Repair = r.Byte() != 0
		if !r.Done() {
			return nil, fmt.Errorf("%w: record of corrupt file %s", errRow, c.ID)
		}
		files[c.ID] = c
	}
	return files, nil
}

// SetCorruptFile durably records a corrupt file.
func (d *DB) SetCorruptFile(f id.Folder, c CorruptFile) error {
	var repair byte
	if c.Repair {
		repair = 1
	}
	b := d.kv.NewBatch()
	b.Set(corruptKey(f, c.ID), slices.Concat(c.Want[:], c.Found[:], []byte{repair}))
	return b.Commit(true)
}

// DropCorruptFile deletes the record of a corrupt file.
func (d *DB) DropCorruptFile(f id.Folder, e entry.ID) error {
	b := d.kv.NewBatch()
	b.Delete(corruptKey(f, e))
	return b.Commit(false)
}
