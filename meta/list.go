package meta

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// ListRange selects the paths that View.List visits.
type ListRange struct {
	// Dir is the directory to list, or empty for the folder's root.
	Dir id.Path
	// Prefix selects the paths that start with it, relative to Dir.
	Prefix string
	// After selects the paths that sort after it.
	After id.Path
	// Recursive includes the contents of subdirectories.
	Recursive bool
}

// List calls fn, in byte order, with the version at revision r of each path in the range that has
// any history. That includes tombstones, and paths created after r, which are Absent with revision
// 0, so that fn can limit the work done. r must be a retained revision.
//
// Each path costs at most a few seeks, however many versions or descendants it has.
func (v *View) List(f id.Folder, in ListRange, r id.Revision, fn func(Version) error) (err error) {
	head, err := v.head(f)
	if err != nil {
		return err
	}
	r = min(r, head)
	lo := descendantsPrefix(f, in.Dir)
	nameStart := len(lo)
	lo = append(lo, in.Prefix...)
	hi := kv.PrefixEnd(lo)
	if after := kv.PrefixEnd(versionPrefix(f, in.After)); bytes.Compare(after, lo) > 0 {
		lo = after
	}
	if bytes.Compare(lo, hi) >= 0 {
		return nil
	}
	it, err := v.d.r.Iter(lo, hi)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	c := cursor{it, f}
	for it.Next() {
		k := it.Key()
		p, newest, ok := parseVersionKey(k)
		if !ok {
			return fmt.Errorf("%w: version key %x", ErrCorrupt, k)
		}
		if i := bytes.IndexByte(k[nameStart:len(k)-8], '/'); i >= 0 && !in.Recursive {
			it.Seek(kv.PrefixEnd(k[:nameStart+i+1]))
			continue
		}
		var x version
		if newest <= r {
			x, err = decodeVersionAt(it)
		} else {
			x, _, err = c.at(p, r)
		}
		if err != nil {
			return err
		}
		x.Path = p
		if err := fn(x.Version); err != nil {
			return err
		}
		it.Seek(kv.PrefixEnd(versionPrefix(f, p)))
	}
	return nil
}
