package meta

import (
	"errors"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// maxTouched limits the revisions and paths (about 10 MiB) that a comparison collects from the
// revision index. Larger comparisons scan the tree instead.
const maxTouched = 1 << 16

// Compare calls fn, in byte order, for each path at or below root whose entry differs between
// oldRev and newRev. An empty root means the whole folder. oldRev must not be greater than
// newRev. A path with no version is reported as Absent with revision 0.
//
// The cost is proportional to the number of changes between the revisions. If the tree is
// smaller than that, or there are very many changes, it is proportional to the size of the
// tree.
func (v *View) Compare(f id.Folder, root id.Path, oldRev, newRev id.Revision, fn func(before, after Version) error) error {
	return v.compareWithLimit(f, root, oldRev, newRev, maxTouched, fn)
}

func (v *View) compareWithLimit(f id.Folder, root id.Path, oldRev, newRev id.Revision, limit int, fn func(before, after Version) error) (err error) {
	head, err := v.head(f)
	if err != nil {
		return err
	}
	newRev = min(newRev, head)
	oldRev = min(oldRev, newRev)
	return v.d.differences(f, root, newRev, oldRev, limit, func(after, before version) error { return fn(before.Version, after.Version) })
}

// differences implements Compare and rollback. newRev must not be beyond the head.
//
// It reads either the revision index or the whole tree. Rollbacks are replicated, so both
// strategies must give the same result. They do, because writeVersion and eraseVersion update a
// version and its index row together.
func (d reader) differences(f id.Folder, root id.Path, newRev, oldRev id.Revision, limit int, fn func(after, before version) error) (err error) {
	emit := func(after, before version) error {
		if after.Entry == before.Entry {
			return nil
		}
		return fn(after, before)
	}
	paths, ok, err := d.touched(f, root, oldRev, newRev, limit)
	if err != nil {
		return err
	}
	if !ok {
		return d.scanPairs(f, root, newRev, oldRev, emit)
	}
	c, err := d.cursor(f)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.close()) }()
	for _, p := range paths {
		a, _, err := c.at(p, newRev)
		if err != nil {
			return err
		}
		if a.Revision <= oldRev {
			return errNoVersion(p, newRev)
		}
		b, _, err := c.at(p, oldRev)
		if err != nil {
			return err
		}
		b.Path = p
		if err := emit(a, b); err != nil {
			return err
		}
	}
	return nil
}

// touched returns the sorted paths at or below root that changed in (oldRev, newRev]. It
// reports false if there are more than limit revisions or paths, or if scanning the tree would
// be cheaper.
func (d reader) touched(f id.Folder, root id.Path, oldRev, newRev id.Revision, limit int) (paths []id.Path, ok bool, err error) {
	if newRev-oldRev > id.Revision(limit) {
		return nil, false, nil
	}
	tree, err := d.newTreeProbe(f, root)
	if err != nil {
		return nil, false, err
	}
	defer func() { err = errors.Join(err, tree.it.Close()) }()
	seen := make(map[id.Path]bool)
	if err = tree.step(int(newRev - oldRev)); err == nil {
		err = d.revisionRows(f, root, newRev, oldRev+1, func(_ id.Revision, p id.Path) error {
			if seen[p] = true; len(seen) > limit {
				return errStop
			}
			return tree.step(1)
		})
	}
	if errors.Is(err, errStop) {
		return nil, false, nil
	}
	for p := range seen {
		paths = append(paths, p)
	}
	slices.Sort(paths)
	return paths, true, err
}

// treeProbe detects when scanning a tree would be cheaper than reading the revision index. It
// advances by one path of the tree for each index read. The first freeSteps reads are too cheap
// to be worth probing.
type treeProbe struct {
	it    *kv.Iter
	steps int
}

const freeSteps = 256

func (d reader) newTreeProbe(f id.Folder, root id.Path) (*treeProbe, error) {
	prefix := descendantsPrefix(f, root)
	it, err := d.r.Iter(prefix, kv.PrefixEnd(prefix))
	return &treeProbe{it: it}, err
}

// step advances by n paths. It returns errStop at the end of the tree.
func (t *treeProbe) step(n int) error {
	for range n {
		if t.steps++; t.steps <= freeSteps {
			continue
		}
		if !t.it.Next() {
			if err := t.it.Err(); err != nil {
				return err
			}
			return errStop
		}
		k := t.it.Key()
		t.it.Seek(kv.PrefixEnd(k[:len(k)-8]))
	}
	return nil
}

// errStop ends an iteration early.
var errStop = errors.New("stop")

// scanDirAfter is the number of irrelevant revisions after which revisionRows first tries to
// find the relevant ones from the directory's own versions. It must be a power of two.
const scanDirAfter = 1 << 6

// revisionRows calls fn for each path at or below root changed by the revisions from newest
// down to oldest, in path order within a revision. If few of the revisions touch root, the cost
// is proportional to the number of versions below root.
func (d reader) revisionRows(f id.Folder, root id.Path, newest, oldest id.Revision, fn func(id.Revision, id.Path) error) (err error) {
	all := folderKey(keyRevision, f)
	it, err := d.r.Iter(all, kv.PrefixEnd(all))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	skipped := 0 // revisions that did not touch root
	for r := newest; r >= max(oldest, 1); r-- {
		found, err := revisionRow(it, f, root, r, fn)
		if err != nil {
			return err
		}
		if found || root == "" {
			continue
		}
		if skipped++; skipped < scanDirAfter || skipped&(skipped-1) != 0 {
			continue
		}
		remaining, ok, err := d.revisionsTouching(f, root, r-1, oldest, skipped)
		if err != nil {
			return err
		}
		for _, r := range remaining {
			if _, err := revisionRow(it, f, root, r, fn); err != nil {
				return err
			}
		}
		if ok {
			return nil
		}
	}
	return nil
}

// revisionsTouching returns the revisions from newest down to oldest that created a version at
// or below root. It reports false if the subtree has more than limit versions.
func (d reader) revisionsTouching(f id.Folder, root id.Path, newest, oldest id.Revision, limit int) (out []id.Revision, ok bool, err error) {
	for _, prefix := range [][]byte{versionPrefix(f, root), descendantsPrefix(f, root)} {
		err := d.prefix(prefix, func(k, _ []byte) error {
			if limit--; limit < 0 {
				return errStop
			}
			_, r, ok := parseVersionKey(k)
			if !ok {
				return fmt.Errorf("%w: version key %x", ErrCorrupt, k)
			}
			if r >= oldest && r <= newest {
				out = append(out, r)
			}
			return nil
		})
		if errors.Is(err, errStop) {
			return nil, false, nil
		}
		if err != nil {
			return nil, false, err
		}
	}
	slices.Sort(out)
	out = slices.Compact(out)
	slices.Reverse(out)
	return out, true, nil
}

// revisionRow calls fn for each path at or below root that r changed, and reports whether there
// were any.
func revisionRow(it *kv.Iter, f id.Folder, root id.Path, r id.Revision, fn func(id.Revision, id.Path) error) (found bool, err error) {
	whole := revisionPrefix(f, r)
	ranges := [][]byte{whole} // key prefixes
	if root != "" {
		ranges = [][]byte{revisionKey(f, r, root), revisionKey(f, r, root+"/")}
	}
	for i, prefix := range ranges {
		it.Seek(prefix)
		for it.Next() {
			k := it.Key()
			if len(k) < len(prefix) || string(k[:len(prefix)]) != string(prefix) {
				break
			}
			p := id.Path(k[len(whole):])
			if root != "" && i == 0 && p != root {
				break // root sorts before all other paths that have it as a prefix
			}
			found = true
			if err := fn(r, p); err != nil {
				return found, err
			}
		}
		if err := it.Err(); err != nil {
			return found, err
		}
	}
	return found, nil
}

// Versions calls fn for each version at or below root created by the revisions from newest down
// to oldest, in path order within a revision. An empty root means the whole folder.
func (v *View) Versions(f id.Folder, root id.Path, newest, oldest id.Revision, fn func(Version) error) (err error) {
	head, err := v.head(f)
	if err != nil {
		return err
	}
	c, err := v.d.cursor(f)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.close()) }()
	return v.d.revisionRows(f, root, min(newest, head), oldest, func(r id.Revision, p id.Path) error {
		x, ok, err := c.at(p, r)
		if err != nil {
			return err
		}
		if !ok || x.Revision != r {
			return errNoVersion(p, r)
		}
		return fn(x.Version)
	})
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
				return fmt.Errorf("%w: version key %x", ErrCorrupt, it.Key())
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
