package local

import (
	"encoding/binary"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Origin is the commit that gave a row its content, in a history that has since been replaced.
// The zero Origin means that the new history is known to include that commit.
type Origin struct {
	Revision id.Revision
	Hash     id.Digest
}

func originKey(f id.Folder, v entry.VersionID) []byte {
	return append(folderKey(keyOrigin, f), v[:]...)
}

// Origin returns what SetOrigin stored for a version.
func (d *DB) Origin(f id.Folder, v entry.VersionID) (o Origin, ok bool, err error) {
	value, _, err := d.kv.Get(originKey(f, v))
	if len(value) != 8+len(o.Hash) {
		return o, false, err
	}
	o.Revision = id.Revision(binary.BigEndian.Uint64(value))
	o.Hash = id.Digest(value[8:])
	return o, true, nil
}

// SetOrigin stores the origin of the row that has version v.
func (b *Batch) SetOrigin(f id.Folder, v entry.VersionID, o Origin) {
	b.kv.Set(originKey(f, v), append(binary.BigEndian.AppendUint64(nil, uint64(o.Revision)), o.Hash[:]...))
}

// DropOrigins deletes all origins of a folder.
func (b *Batch) DropOrigins(f id.Folder) {
	prefix := folderKey(keyOrigin, f)
	b.kv.DeleteRange(prefix, kv.PrefixEnd(prefix))
}
