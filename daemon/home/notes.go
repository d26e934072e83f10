package home

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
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

// ReadJSON decodes a small file into v. If the file does not exist, v is unchanged.
func ReadJSON(path string, v any) error {
	data, err := atomicfile.ReadSmall(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && DecodeNote(data, v) != nil {
		return fmt.Errorf("read %q: malformed JSON", path)
	}
	return err
}

// WriteJSON atomically and durably replaces a file with the encoding of v.
func WriteJSON(path string, v any) error {
	data, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return fmt.Errorf("encode %q: %w", path, err)
	}
	return atomicfile.Write(path, append(data, '\n'), 0o600)
}
