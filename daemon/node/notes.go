package node

import (
	"encoding/json"
	"errors"
	"fmt"
)

// errNote is for a note of the local store that is not what its name says.
var errNote = errors.New("a note of the local store cannot be understood")

// readNote reads a note of the local store into v, which stays as it is where there is none.
func (n *Node) readNote(key string, v any) (found bool, err error) {
	data, err := n.local.Note(key)
	if err != nil {
		return false, err
	}
	return len(data) > 0, decodeNote(data, v)
}

func decodeNote(data []byte, v any) error {
	if len(data) == 0 {
		return nil
	}
	if err := json.Unmarshal(data, v); err != nil {
		return fmt.Errorf("%w: %w", errNote, err)
	}
	return nil
}
