package local

import (
	"encoding/json"
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Capabilities returns the value with which the stats in a folder's rows were normalized. It is zero
// if none was stored.
func (d *DB) Capabilities(f id.Folder) (c vfs.Capabilities, err error) {
	v, ok, err := d.kv.Get(folderKey(keyFilesystem, f))
	if !ok || err != nil {
		return c, err
	}
	if err := json.Unmarshal(v, &c); err != nil {
		return c, fmt.Errorf("decode the filesystem capabilities of folder %s: %w", f, err)
	}
	return c, nil
}

// SetCapabilities stores the result of Capabilities.
func (b *Batch) SetCapabilities(f id.Folder, c vfs.Capabilities) {
	v, _ := json.Marshal(c) // It has only booleans and integers.
	b.kv.Set(folderKey(keyFilesystem, f), v)
}
