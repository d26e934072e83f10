package meta

import (
	"cmp"
	"encoding/binary"
	"errors"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// LevelSweep is the feature level from which on the versions of dropped revisions can go in later commands.
const LevelSweep uint32 = 3

// Position is a place among a folder's versions, in the order of revisions, then of paths.
type Position struct {
	Revision id.Revision
	Path     id.Path
}

func (a Position) before(b Position) bool {
	return cmp.Or(cmp.Compare(a.Revision, b.Revision), cmp.Compare(a.Path, b.Path)) < 0
}

func (a Position) key(f id.Folder) []byte { return revisionKey(f, a.Revision, a.Path) }

// unswept are the versions, from one place to before another, which may have older ones that no kept revision shows.
// The zero value is none.
type unswept struct{ from, end Position }

// afterDrop are the versions that may have replaced some which go because of the revisions of a run from first on.
// Those that were replaced before went as the revisions before first were dropped.
func afterDrop(run RevisionRange, first id.Revision) unswept {
	return unswept{Position{Revision: first + 1}, Position{Revision: run.Last + 2}}
}

func (u unswept) none() bool { return !u.from.before(u.end) }

// with returns both, and all between them.
func (u unswept) with(o unswept) unswept {
	if u.none() {
		return o
	}
	if o.from.before(u.from) {
		u.from = o.from
	}
	if u.end.before(o.end) {
		u.end = o.end
	}
	return u
}

// cut parts it at a place.
func (u unswept) cut(at Position) (before, rest unswept) {
	switch {
	case !u.from.before(at):
		return unswept{}, u
	case !at.before(u.end):
		return u, unswept{}
	}
	return unswept{u.from, at}, unswept{at, u.end}
}

// unswept returns what prunes have left for later.
func (d reads) unswept(f id.Folder) (unswept, error) {
	w := new(rowDropped)
	_, err := d.row(folderKey(keyDropped, f), w)
	return unswept{Position{id.Revision(w.From), id.Path(w.FromPath)}, Position{Revision: id.Revision(w.End)}}, err
}

// eachPosition calls fn with the places of the versions that there are.
func (d reads) eachPosition(f id.Folder, u unswept, fn func(Position) error) error {
	prefix := len(folderKey(keyRevision, f))
	return d.each(u.from.key(f), u.end.key(f), func(k, _ []byte) error {
		return fn(Position{id.Revision(binary.BigEndian.Uint64(k[prefix:])), id.Path(k[prefix+8:])})
	})
}

// Unswept reports whether prunes have left versions for later. until is for the PruneCmd that looks at the next ones,
// so many at most, which is more than 0.
func (v *View) Unswept(f id.Folder, most uint64) (until Position, ok bool, err error) {
	u, err := v.d.unswept(f)
	if err != nil || u.none() {
		return until, false, err
	}
	until = u.end
	err = v.d.eachPosition(f, u, func(at Position) error {
		if most == 0 {
			until = at
			return errStop
		}
		most--
		return nil
	})
	if errors.Is(err, errStop) {
		err = nil
	}
	return until, true, err
}
