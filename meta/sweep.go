package meta

import (
	"cmp"
	"encoding/binary"
	"errors"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// LevelSweep is the feature level that introduced deferred sweeps; see PruneCmd.DeferSweep.
const LevelSweep uint32 = 3

// Position is a position in a folder's revision index, which is ordered by revision and then
// path.
type Position struct {
	Revision id.Revision
	Path     id.Path
}

func (a Position) before(b Position) bool {
	return cmp.Or(cmp.Compare(a.Revision, b.Revision), cmp.Compare(a.Path, b.Path)) < 0
}

func (a Position) key(f id.Folder) []byte { return revisionKey(f, a.Revision, a.Path) }

// sweepRange is a half-open range of versions whose predecessors may need to be deleted. The
// zero value is empty.
type sweepRange struct{ from, end Position }

// sweepRangeFor returns the range to sweep after pruning revisions first to run.Last. Earlier
// prunes cover the part of run before first.
func sweepRangeFor(run RevisionRange, first id.Revision) sweepRange {
	return sweepRange{Position{Revision: first + 1}, Position{Revision: run.Last + 2}}
}

func (u sweepRange) empty() bool { return !u.from.before(u.end) }

// union returns the smallest range that covers u and o.
func (u sweepRange) union(o sweepRange) sweepRange {
	if u.empty() {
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

// split divides u at the given position.
func (u sweepRange) split(at Position) (before, rest sweepRange) {
	switch {
	case !u.from.before(at):
		return sweepRange{}, u
	case !at.before(u.end):
		return u, sweepRange{}
	}
	return sweepRange{u.from, at}, sweepRange{at, u.end}
}

// unswept returns the folder's deferred sweep range.
func (d reader) unswept(f id.Folder) (sweepRange, error) {
	w := new(rowPruned)
	_, err := d.row(folderKey(keyPruned, f), w)
	return sweepRange{Position{id.Revision(w.From), id.Path(w.FromPath)}, Position{Revision: id.Revision(w.End)}}, err
}

// eachPosition calls fn with the position of each stored version in u.
func (d reader) eachPosition(f id.Folder, u sweepRange, fn func(Position) error) error {
	prefix := len(folderKey(keyRevision, f))
	return d.each(u.from.key(f), u.end.key(f), func(k, _ []byte) error {
		return fn(Position{id.Revision(binary.BigEndian.Uint64(k[prefix:])), id.Path(k[prefix+8:])})
	})
}

// Unswept reports whether the folder has a deferred sweep. If so, until is the value of
// PruneCmd.SweepUntil that processes at most limit more versions. limit must be positive.
func (v *View) Unswept(f id.Folder, limit uint64) (until Position, ok bool, err error) {
	u, err := v.d.unswept(f)
	if err != nil || u.empty() {
		return until, false, err
	}
	until = u.end
	err = v.d.eachPosition(f, u, func(at Position) error {
		if limit == 0 {
			until = at
			return errStop
		}
		limit--
		return nil
	})
	if errors.Is(err, errStop) {
		err = nil
	}
	return until, true, err
}
