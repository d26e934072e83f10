package local

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// Rotten is a file of the disk whose bytes are not what was recorded, though nobody has written to it.
type Rotten struct {
	Path id.Path `json:"-"`
	// Was is the content that was recorded, with its manifest, and Is what the disk gives.
	Was      id.Digest `json:"was"`
	Manifest id.Digest `json:"manifest"`
	Is       id.Digest `json:"is"`
	Found    time.Time `json:"found"`
	// Mending: the record says what the disk has, and the head is being brought.
	Mending bool `json:"mending,omitempty"`
}

func rottenKey(f id.Folder, p id.Path) []byte { return append(folderKey(keyRotten, f), p...) }

// Rotten returns what SetRotten kept of a folder, in the order of the paths.
func (d *DB) Rotten(f id.Folder) (out []Rotten, err error) {
	prefix := folderKey(keyRotten, f)
	it, err := d.kv.Iter(prefix, kv.PrefixEnd(prefix))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.Next() {
		r := Rotten{Path: id.Path(it.Key()[len(prefix):])}
		if err := json.Unmarshal(it.Value(), &r); err != nil {
			return nil, fmt.Errorf("decode the record of corrupt file %q: %w", string(r.Path), err)
		}
		out = append(out, r)
	}
	return out, nil
}

// SetRotten keeps what is known of a rotten file.
func (b *Batch) SetRotten(f id.Folder, r Rotten) {
	v, err := json.Marshal(r)
	if err != nil {
		panic("local: encode corrupt file record: " + err.Error()) // no field can fail
	}
	b.b.Set(rottenKey(f, r.Path), v)
}

// DropRotten forgets that a file was rotten.
func (b *Batch) DropRotten(f id.Folder, p id.Path) { b.b.Delete(rottenKey(f, p)) }
