package meta

import (
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// rollback restores p to its state at target. An empty p means the whole folder.
func (c *commit) rollback(p id.Path, target id.Revision) (reason string, err error) {
	if p != "" {
		if reason, err := c.rollbackParents(p, target); err != nil || reason != "" {
			return reason, err
		}
	}
	c.undo = &undoing{under: p, target: target}
	d, err := c.past()
	if err != nil {
		return "", err
	}
	return "", d.differences(c.folder, p, c.head.Revision, target, maxTouched, func(after, before version) error {
		return c.replace(version{Version: Version{Path: after.Path, Entry: before.Entry}}, after, true)
	})
}

// rollbackParents recreates the parent directories of p if p existed at target.
func (c *commit) rollbackParents(p id.Path, target id.Revision) (reason string, err error) {
	old, _, err := c.at(p, target)
	if err != nil || !old.live() {
		return "", err
	}
	for q := p.Dir(); q != ""; q = q.Dir() {
		v, _, err := c.newest(q)
		if err != nil {
			return "", err
		}
		if v.live() && v.Entry.Kind != Dir {
			return fmt.Sprintf("%q is now a %s; roll back %q instead", string(q), v.Entry.Kind, string(q)), nil
		}
	}
	return "", c.ensureParents(p, false)
}

// scanPairs calls fn, in byte order, with the versions at newRev and oldRev of every path at or
// below root. A path with no version at oldRev is reported as Absent. newRev must not be beyond
// the head, so that spilled versions are ignored.
func (d reader) scanPairs(f id.Folder, root id.Path, newRev, oldRev id.Revision, fn func(after, before version) error) (err error) {
	each := func(lo, hi []byte) (err error) {
		it, err := d.r.Iter(lo, hi)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, it.Close()) }()
		for it.Next() {
			p, r, ok := parseVersionKey(it.Key())
			if !ok {
				return fmt.Errorf("%w: version key %x", ErrDamaged, it.Key())
			}
			if r > newRev {
				it.Seek(versionKey(f, p, newRev))
				continue
			}
			a, err := decodeVersionAt(it)
			if err != nil {
				return err
			}
			b := version{Version: Version{Path: p}}
			if r <= oldRev {
				b = a
			} else {
				it.Seek(versionKey(f, p, oldRev))
				if it.Next() {
					if q, _, ok := parseVersionKey(it.Key()); ok && q == p {
						if b, err = decodeVersionAt(it); err != nil {
							return err
						}
					}
				} else if err := it.Err(); err != nil {
					return err
				}
			}
			if err := fn(a, b); err != nil {
				return err
			}
			it.Seek(kv.PrefixEnd(versionPrefix(f, p)))
		}
		return nil
	}
	if root != "" {
		p := versionPrefix(f, root)
		if err := each(p, kv.PrefixEnd(p)); err != nil {
			return err
		}
	}
	p := descendantsPrefix(f, root)
	return each(p, kv.PrefixEnd(p))
}
