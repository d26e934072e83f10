package home

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"github.com/lockstep-sync/lockstep/internal/atomicfile"
)

// ReadJSON decodes a small file into v. If the file does not exist or is empty, v is unchanged.
func ReadJSON(path string, v any) error {
	data, err := atomicfile.ReadSmall(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if len(data) > 0 && json.Unmarshal(data, v) != nil {
		return fmt.Errorf("read %q: malformed JSON", path)
	}
	return nil
}

// WriteJSON atomically and durably replaces a file with the encoding of v.
func WriteJSON(path string, v any) error {
	data, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return fmt.Errorf("encode %q: %w", path, err)
	}
	return atomicfile.Write(path, append(data, '\n'), 0o600)
}
