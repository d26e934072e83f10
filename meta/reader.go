package meta

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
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
func (d reader) state(f id.Folder) (s rowState, err error) {
	_, err = d.row(folderKey(keyState, f), &s)
	return s, err
}

func (d reader) folder(f id.Folder) (Folder, bool, error) {
	b, ok, err := d.r.Get(folderKey(keyFolder, f))
	if err != nil || !ok {
		return Folder{}, false, err
	}
	out, err := decodeFolder(f, b)
	return out, err == nil, err
}

func (d reader) commit(f id.Folder, r id.Revision) (Commit, bool, error) {
	b, ok, err := d.r.Get(commitKey(f, r))
	if err != nil || !ok {
		return Commit{}, false, err
	}
	c, err := decodeCommit(f, r, b)
	return c, err == nil, err
}

func (d reader) node(n id.Node) (NodeRecord, bool, error) {
	b, ok, err := d.r.Get(nodeKey(keyNode, n))
	if err != nil || !ok {
		return NodeRecord{}, false, err
	}
	r, err := decodeNode(b)
	return r, err == nil, err
}

// formerIDs returns the node's previous IDs, newest first.
func (d reader) formerIDs(n id.Node) (out []id.Node, err error) {
	w := new(rowFormerIDs)
	if _, err := d.row(nodeKey(keyFormerIDs, n), w); err != nil {
		return nil, err
	}
	for _, b := range w.Nodes {
		x, err := getFixed[id.Node](b)
		if err != nil {
			return nil, err
		}
		out = append(out, x)
	}
	return out, nil
}

func (d reader) invite(h id.Digest) (Invite, bool, error) {
	b, ok, err := d.r.Get(inviteKey(h))
	if err != nil || !ok {
		return Invite{}, false, err
	}
	i, err := decodeInvite(h, b)
	return i, err == nil, err
}

func (d reader) session(n id.Node) (id.Session, error) {
	w := new(rowSession)
	if ok, err := d.row(nodeKey(keySession, n), w); err != nil || !ok {
		return id.Session{}, err
	}
	return getFixed[id.Session](w.Session)
}

func (d reader) lane(n id.Node, lane id.Folder) (l rowLane, err error) {
	_, err = d.row(laneKey(keyLane, n, lane), &l)
	return l, err
}

func (d reader) conflict(f id.Folder, n uint64) (Conflict, bool, error) {
	b, ok, err := d.r.Get(conflictKey(f, n))
	if err != nil || !ok {
		return Conflict{}, false, err
	}
	c, err := decodeConflict(f, n, b)
	return c, err == nil, err
}

// conflicts calls fn for each conflict record from number first up to, but not including, the
// key end.
func (d reader) conflicts(f id.Folder, first uint64, end []byte, fn func(Conflict) error) error {
	from := conflictKey(f, first)
	return d.each(from, end, func(k, b []byte) error {
		if len(k) != len(from) {
			return fmt.Errorf("%w: conflict key %x", ErrCorrupt, k)
		}
		c, err := decodeConflict(f, binary.BigEndian.Uint64(k[len(k)-8:]), b)
		if err != nil {
			return err
		}
		return fn(c)
	})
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

// at returns the newest version of p at or before r, which may be a tombstone. If r may have
// been pruned, use atChecked instead.
func (d reader) at(f id.Folder, p id.Path, r id.Revision) (v version, ok bool, err error) {
	if p == "" {
		return v, false, nil
	}
	prefix := versionPrefix(f, p)
	it, err := d.r.Iter(versionKey(f, p, r), kv.PrefixEnd(prefix))
	if err != nil {
		return v, false, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	if !it.Next() {
		return v, false, nil
	}
	v, err = decodeVersionAt(it)
	return v, err == nil, err
}

func decodeVersionAt(it *kv.Iter) (version, error) {
	p, r, ok := parseVersionKey(it.Key())
	if !ok {
		return version{}, fmt.Errorf("%w: version key %x", ErrCorrupt, it.Key())
	}
	return decodeVersion(p, r, it.Value())
}

// versions calls fn for each version of p from revision newest down to oldest, until fn returns
// false.
func (d reader) versions(f id.Folder, p id.Path, newest, oldest id.Revision, fn func(version) (bool, error)) (err error) {
	it, err := d.r.Iter(versionKey(f, p, newest), kv.PrefixEnd(versionPrefix(f, p)))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.Next() {
		v, err := decodeVersionAt(it)
		if err != nil {
			return err
		}
		if v.Revision < oldest {
			return nil
		}
		if more, err := fn(v); err != nil || !more {
			return err
		}
	}
	return nil
}

// versionsIn returns d.versions bound to folder f.
func (d reader) versionsIn(f id.Folder) versionsOf {
	return func(p id.Path, newest, oldest id.Revision, fn func(version) (bool, error)) error {
		return d.versions(f, p, newest, oldest, fn)
	}
}

// skipAfter is the number of rows of one path to step over before seeking instead.
const skipAfter = 8

// subtree calls fn with the newest version at or before r of root and of each path below it.
// Paths are visited in byte order, and tombstones are included.
func (d reader) subtree(f id.Folder, root id.Path, r id.Revision, fn func(version) error) error {
	if root != "" {
		v, ok, err := d.at(f, root, r)
		if err != nil {
			return err
		}
		if ok {
			if err := fn(v); err != nil {
				return err
			}
		}
	}
	return d.below(f, root, r, fn)
}

// below is like subtree but excludes root itself.
func (d reader) below(f id.Folder, root id.Path, r id.Revision, fn func(version) error) (err error) {
	prefix := descendantsPrefix(f, root)
	it, err := d.r.Iter(prefix, kv.PrefixEnd(prefix))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	var done []byte // key prefix of the last path passed to fn
	skipped := 0
	for it.Next() {
		k := it.Key()
		if done != nil && bytes.HasPrefix(k, done) {
			if skipped++; skipped > skipAfter {
				it.Seek(kv.PrefixEnd(done))
				skipped = 0
			}
			continue
		}
		p, rev, ok := parseVersionKey(k)
		if !ok {
			return fmt.Errorf("%w: version key %x", ErrCorrupt, k)
		}
		if rev > r {
			if skipped++; skipped > skipAfter {
				it.Seek(versionKey(f, p, r))
				skipped = 0
			}
			continue
		}
		v, err := decodeVersion(p, rev, it.Value())
		if err != nil {
			return err
		}
		done, skipped = append(done[:0], k[:len(k)-8]...), 0
		if err := fn(v); err != nil {
			return err
		}
	}
	return nil
}

// cursor reads the versions of many paths in one folder through a single iterator, which is
// much cheaper than opening one per lookup. It is not safe for concurrent use.
type cursor struct {
	it     *kv.Iter
	folder id.Folder
}

func (d reader) cursor(f id.Folder) (*cursor, error) {
	all := folderKey(keyVersion, f)
	it, err := d.r.Iter(all, kv.PrefixEnd(all))
	return &cursor{it, f}, err
}

func (c *cursor) close() error { return c.it.Close() }

// at is like reader.at.
func (c *cursor) at(p id.Path, r id.Revision) (v version, ok bool, err error) {
	if p == "" {
		return v, false, nil
	}
	err = c.versions(p, r, 0, func(x version) (bool, error) {
		v, ok = x, true
		return false, nil
	})
	return v, ok, err
}

// versions is like reader.versions. fn must not use the cursor.
func (c *cursor) versions(p id.Path, newest, oldest id.Revision, fn func(version) (bool, error)) error {
	c.it.Seek(versionKey(c.folder, p, newest))
	for c.it.Next() {
		q, r, ok := parseVersionKey(c.it.Key())
		if ok && (q != p || r < oldest) {
			return nil
		}
		v, err := decodeVersionAt(c.it)
		if err != nil {
			return err
		}
		if more, err := fn(v); err != nil || !more {
			return err
		}
	}
	return c.it.Err()
}
