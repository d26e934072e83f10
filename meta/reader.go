package meta

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// reader decodes rows from a database, snapshot or transaction.
type reader struct{ r kv.Reader }

func (d reader) applied() (uint64, error) {
	v, ok, err := d.r.Get([]byte{keyApplied})
	if err != nil || !ok {
		return 0, err
	}
	if len(v) != 8 {
		return 0, fmt.Errorf("%w: applied index of %d bytes", ErrCorrupt, len(v))
	}
	return binary.BigEndian.Uint64(v), nil
}

// row decodes the row at key into v and reports whether it exists.
func (d reader) row(key []byte, v any) (bool, error) {
	b, ok, err := d.r.Get(key)
	if err != nil || !ok {
		return false, err
	}
	return true, unpackRow(b, v)
}

// state returns the folder's state row, which is zero before the first commit.
func (d reader) state(f id.Folder) (rowState, error) {
	return rememberRow[rowState](d, folderKey(keyState, f))
}

func (d reader) folder(f id.Folder) (Folder, bool, error) {
	key := folderKey(keyFolder, f)
	folder, ok, err := remember(d, key, func() (Folder, bool, error) {
		b, ok, err := d.r.Get(key)
		if err != nil || !ok {
			return Folder{}, false, err
		}
		folder, err := decodeFolder(f, b)
		return folder, err == nil, err
	})
	folder.Options = maps.Clone(folder.Options)
	return folder, ok, err
}

func (d reader) commit(f id.Folder, r id.Revision) (Commit, bool, error) {
	b, ok, err := d.r.Get(commitKey(f, r))
	if err != nil || !ok {
		return Commit{}, false, err
	}
	c, err := decodeCommit(f, r, b)
	if err != nil {
		return Commit{}, false, err
	}
	c, err = d.withoutHidden(c)
	return c, err == nil, err
}

func (d reader) session(n id.Node) (id.Session, error) {
	w, err := rememberRow[rowSession](d, nodeKey(keySession, n))
	if err != nil {
		return id.Session{}, err
	}
	return wire.GetFixed[id.Session](w.Session)
}

func (d reader) lane(n id.Node, lane id.Folder) (rowLane, error) {
	return rememberRow[rowLane](d, laneKey(keyLane, n, lane))
}

func (d reader) conflict(f id.Folder, n uint64) (Conflict, bool, error) {
	b, ok, err := d.r.Get(conflictKey(f, n))
	if err != nil || !ok {
		return Conflict{}, false, err
	}
	c, err := decodeConflict(f, n, b)
	return c, err == nil, err
}

// each calls fn for each row with lo <= key < hi. k and v are valid only during the call.
func (d reader) each(lo, hi []byte, fn func(k, v []byte) error) (err error) {
	it, err := d.r.Iter(lo, hi)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.Next() {
		if err := fn(it.Key(), it.Value()); err != nil {
			return err
		}
	}
	return nil
}

// prefix calls fn for each row whose key starts with p.
func (d reader) prefix(p []byte, fn func(k, v []byte) error) error {
	return d.each(p, kv.PrefixEnd(p), fn)
}
