package local

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/kv"
)

func noteKey(name string) []byte { return miscKey("note/" + name) }

// Note returns the value that SetNote stored under a name, or nil.
func (d *DB) Note(name string) ([]byte, error) {
	v, _, err := d.kv.Get(noteKey(name))
	return v, err
}

// Notes calls fn with the value of each note whose name has a prefix. fn must not keep it.
func (d *DB) Notes(prefix string, fn func(data []byte)) error {
	it, err := d.kv.Iter(noteKey(prefix), kv.PrefixEnd(noteKey(prefix)))
	if err != nil {
		return err
	}
	for it.Next() {
		fn(it.Value())
	}
	return errors.Join(it.Err(), it.Close())
}

// SetNote stores a small value under a name, or deletes it if data is nil. Unless sync is true, the
// change is durable only after the next Sync.
func (d *DB) SetNote(name string, data []byte, sync bool) error {
	b := d.kv.NewBatch()
	if data == nil {
		b.Delete(noteKey(name))
	} else {
		b.Set(noteKey(name), data)
	}
	return b.Commit(sync)
}

// NewHistory records that the node's history was replaced by one that is committed up to log
// index n. It sets Diverged on every folder.
func (d *DB) NewHistory(n uint64) error { return d.newHistory(n, false) }

// ShorterHistory is like NewHistory for a history that only lacks its end. See Folder.Ahead.
func (d *DB) ShorterHistory(n uint64) error { return d.newHistory(n, true) }

func (d *DB) newHistory(n uint64, prefix bool) (err error) {
	b := d.kv.NewBatch()
	defer func() {
		if err != nil {
			b.Discard()
		}
	}()
	it, err := d.kv.Iter(miscKey(committedName), kv.PrefixEnd(miscKey(committedName)))
	if err != nil {
		return err
	}
	for it.Next() {
		b.Delete(append([]byte(nil), it.Key()...))
	}
	if err := errors.Join(it.Err(), it.Close()); err != nil {
		return err
	}
	b.Set(miscKey(committedName), binary.BigEndian.AppendUint64(nil, n))
	all, err := d.Folders()
	if err != nil {
		return err
	}
	for _, f := range all {
		followsOldHistory := f.Ahead || !f.Diverged
		f.Ahead = prefix && followsOldHistory
		f.Diverged = true
		setFolder(b, f)
	}
	return b.Commit(true)
}

// ErrBadNote is returned for a note that cannot be decoded.
var ErrBadNote = errors.New("malformed note in the local store")

// ReadNote decodes the JSON note stored under a name into v. If there is no such
// note, v is unchanged.
func (d *DB) ReadNote(name string, v any) (found bool, err error) {
	data, err := d.Note(name)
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
