package local

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Generation names a state of a folder's directory. The directory and the local store both have the
// newest one, so a directory with an older one was restored from a backup.
type Generation struct {
	// Time is when the generation began, in Unix nanoseconds. It grows even if the clock is set back.
	// It is 0 if the generation is unknown.
	Time int64 `json:"time"`
	// Revision is the newest revision that the directory had by then.
	Revision id.Revision `json:"revision"`
	// Interrupted is when the running folder found that it was being restored or had lost its marker,
	// or zero. Only the local store has it.
	Interrupted time.Time `json:"interrupted,omitzero"`
	// PlainMarker is the modification time that the folder's marker had before it was first stamped, in
	// Unix nanoseconds, or 0. Only the local store has it.
	PlainMarker int64 `json:"plain_marker,omitempty"`
}

// Generation returns what SetGeneration stored, or zero.
func (d *DB) Generation(f id.Folder) (g Generation, err error) {
	v, ok, err := d.kv.Get(folderKey(keyGeneration, f))
	if err != nil || !ok {
		return g, err
	}
	if err := json.Unmarshal(v, &g); err != nil {
		return g, fmt.Errorf("decode the folder's generation: %w", err)
	}
	return g, nil
}

// SetGeneration stores a generation that is already durable in the folder's directory.
func (b *Batch) SetGeneration(f id.Folder, g Generation) {
	v, _ := json.Marshal(g) // No field can fail.
	b.kv.Set(folderKey(keyGeneration, f), v)
}
