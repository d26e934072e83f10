package home

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/local"
)

// ErrBadNote is returned for a note that cannot be decoded.
var ErrBadNote = errors.New("malformed note in the local store")

// ReadNote decodes the JSON note stored under key into v. If there is no such
// note, v is unchanged.
func ReadNote(db *local.DB, key string, v any) (found bool, err error) {
	data, err := db.Note(key)
	if err != nil {
		return false, err
	}
	return len(data) > 0, DecodeNote(data, v)
}

// DecodeNote decodes a JSON note into v. If data is empty, v is unchanged.
func DecodeNote(data []byte, v any) error {
	if len(data) == 0 {
		return nil
	}
	if err := json.Unmarshal(data, v); err != nil {
		return fmt.Errorf("%w: %w", ErrBadNote, err)
	}
	return nil
}
