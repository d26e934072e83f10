package local

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Settings are what the user of this node has set for one folder here. The zero
// value is what a folder begins with.
type Settings struct {
	// Mode is "" for both ways, else "send" or "receive".
	Mode string `json:"mode,omitempty"`
	// Only are the patterns of what of the folder is kept here; "" for everything.
	Only string `json:"only,omitempty"`
	// History is "" where packs hold all versions, else "thin".
	History string `json:"history,omitempty"`
	// Lossy: what only the folder's files hold may go when they are written.
	Lossy bool `json:"lossy,omitempty"`
	// Paused: nothing is proposed and nothing brought. OnDisk is the revision that was
	// on the disk then.
	Paused bool        `json:"paused,omitempty"`
	OnDisk id.Revision `json:"on_disk,omitempty"`
}

// Settings returns what SetSettings kept of a folder.
func (d *DB) Settings(f id.Folder) (s Settings, err error) {
	v, ok, err := d.kv.Get(folderKey(keySettings, f))
	if err != nil || !ok {
		return s, err
	}
	if err := json.Unmarshal(v, &s); err != nil {
		return s, fmt.Errorf("decode folder settings: %w", err)
	}
	return s, nil
}

// SetSettings keeps what the user has set for a folder.
func (b *Batch) SetSettings(f id.Folder, s Settings) {
	v, err := json.Marshal(s)
	if err != nil {
		panic("local: encode folder settings: " + err.Error()) // no field can fail
	}
	b.b.Set(folderKey(keySettings, f), v)
}

// Held describes deletions that await approval.
type Held struct {
	Since time.Time `json:"since"`
	// Deletes counts the missing files and symlinks, out of a total of Paths.
	Deletes int `json:"deletes"`
	Paths   int `json:"paths"`
}

// Held returns a folder's held deletions, if it has any.
func (d *DB) Held(f id.Folder) (h Held, ok bool, err error) {
	v, ok, err := d.kv.Get(folderKey(keyHeld, f))
	if err != nil || !ok {
		return h, false, err
	}
	if err := json.Unmarshal(v, &h); err != nil {
		return h, false, fmt.Errorf("decode held deletions: %w", err)
	}
	return h, true, nil
}

// SetHeld records that deletions are held.
func (b *Batch) SetHeld(f id.Folder, h Held) {
	v, err := json.Marshal(h)
	if err != nil {
		panic("local: encode held deletions: " + err.Error()) // no field can fail
	}
	b.b.Set(folderKey(keyHeld, f), v)
}

// DropHeld undoes SetHeld.
func (b *Batch) DropHeld(f id.Folder) { b.b.Delete(folderKey(keyHeld, f)) }

// Begun reports whether Begin was ever committed: the store is not one that was made anew.
func (d *DB) Begun() (bool, error) {
	_, ok, err := d.kv.Get(miscKey("begun"))
	return ok, err
}

// Begin notes that the folders which this node keeps are in the store.
func (b *Batch) Begin() { b.b.Set(miscKey("begun"), []byte{1}) }

// Folder returns this node's mapping of one folder.
func (d *DB) Folder(f id.Folder) (m Folder, ok bool, err error) {
	v, ok, err := d.kv.Get(folderKey(keyFolder, f))
	if err != nil || !ok {
		return m, false, err
	}
	if err := json.Unmarshal(v, &m); err != nil {
		return m, false, fmt.Errorf("decode folder mapping: %w", err)
	}
	return m, true, nil
}
