package local

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Settings are this node's own settings for a folder. The zero value is the default.
type Settings struct {
	// Mode is "send", "receive" or "" for both directions.
	Mode string `json:"mode,omitempty"`
	// Only has the patterns of the paths to sync, or is "" for all.
	Only string `json:"only,omitempty"`
	// History is "full", "thin", or "" for auto.
	History string `json:"history,omitempty"`
	// Permissions is "local" if this node neither sends nor applies modes.
	Permissions string `json:"permissions,omitempty"`
	// Privileged is "true" if this node applies owners and privileged extended attributes.
	Privileged string `json:"privileged,omitempty"`
	// Paused stops syncing. OnDisk is the revision that had been applied by then.
	Paused bool        `json:"paused,omitempty"`
	OnDisk id.Revision `json:"on_disk,omitempty"`
}

// Field returns the field that holds the user's setting with the given key, or nil if there is none.
func (s *Settings) Field(key string) *string {
	switch key {
	case "mode":
		return &s.Mode
	case "only":
		return &s.Only
	case "history":
		return &s.History
	case "permissions":
		return &s.Permissions
	case "privileged":
		return &s.Privileged
	}
	return nil
}

// Settings returns a folder's settings.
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

// SetSettings stores a folder's settings.
func (b *Batch) SetSettings(f id.Folder, s Settings) {
	v, err := json.Marshal(s)
	if err != nil {
		panic("local: encode folder settings: " + err.Error()) // no field can fail
	}
	b.kv.Set(folderKey(keySettings, f), v)
}

// Held describes the deletions that await the user's approval.
type Held struct {
	Since time.Time `json:"since"`
	// Began is when the first deletion was saved that got through before the hold, or zero if none did.
	Began time.Time `json:"began,omitzero"`
	// Deletes counts the missing files and symlinks, including those that got through, out of a total of Paths.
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
	b.kv.Set(folderKey(keyHeld, f), v)
}

// DropHeld records that no deletions are held.
func (b *Batch) DropHeld(f id.Folder) { b.kv.Delete(folderKey(keyHeld, f)) }

// Initialized reports whether SetInitialized has been committed. It is false for a recreated store.
func (d *DB) Initialized() (bool, error) {
	_, ok, err := d.kv.Get(miscKey("initialized"))
	return ok, err
}

// SetInitialized records that the store lists all folders on this node.
func (b *Batch) SetInitialized() { b.kv.Set(miscKey("initialized"), []byte{1}) }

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
