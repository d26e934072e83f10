package local

import (
	"encoding/binary"
	"errors"

	"github.com/lockstep-sync/lockstep/internal/kv"
)

func noteKey(name string) []byte { return miscKey("note/" + name) }

// Note returns what SetNote kept under a name, nil if nothing is.
func (d *DB) Note(name string) ([]byte, error) {
	v, _, err := d.kv.Get(noteKey(name))
	return v, err
}

// SetNote keeps something small of the node's under a name; nil drops it. It is durable with
// the next synced batch, or at once with sync.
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

// ShorterHistory is like NewHistory for a history that has only lost its end. See Folder.Ahead.
func (d *DB) ShorterHistory(n uint64) error { return d.newHistory(n, true) }

func (d *DB) newHistory(n uint64, own bool) (err error) {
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
		f.Ahead = own && (f.Ahead || !f.Diverged)
		f.Diverged = true
		setFolder(b, f)
	}
	return b.Commit(true)
}
