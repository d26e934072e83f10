package meta

import (
	"cmp"
	"encoding/binary"
	"errors"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// LevelPrune is the feature level that introduced PruneCmd.
const LevelPrune uint32 = 2

// prune marks revisions as pruned and deletes the versions that are not visible at any retained
// revision. The deletions reach the store before the log entry completes. That is safe because
// they change no retained revision, and each batch includes a marker that makes views treat the
// revisions as pruned.
func (t *txn) prune(e logEntry, c PruneCmd) (outcome, error) {
	cluster := new(rowCluster)
	if _, err := (reader{t}).row([]byte{keyCluster}, cluster); err != nil {
		return outcome{}, err
	}
	if cluster.Level < LevelPrune || cluster.Level < LevelSweep && (c.DeferSweep || c.SweepUntil != Position{}) {
		return refused(ReasonUnsupported), nil
	}
	if c.Folder != e.env.Lane || c.Folder.IsZero() {
		return refused("a prune command must be proposed in its folder's lane"), nil
	}
	if len(c.SweepUntil.Path) > id.MaxPath {
		return refused("the path in the prune command is too long"), nil
	}
	if f, ok, err := (reader{t}).folder(c.Folder); err != nil {
		return outcome{}, err
	} else if !ok || f.Removed {
		return refused("unknown or removed folder"), nil
	} else if f.Options[OptionRetention] != c.Policy {
		return refused("the folder's retention policy has changed since the prune was planned"), nil
	}
	if err := t.flush(); err != nil {
		return outcome{}, err
	}
	d := reader{t.db}
	s, err := d.state(c.Folder)
	if err != nil {
		return outcome{}, err
	}
	before, after, err := d.planPrune(c, s)
	if err != nil {
		return outcome{}, err
	}
	hash, err := getFixed[id.Digest](s.Hash)
	if err != nil {
		return outcome{}, err
	}
	out := outcome{Outcome: Outcome{Kind: Unchanged}, head: Base{Revision: id.Revision(s.Revision), Hash: hash.Prefix()}}
	changed, err := t.applyPrune(c, before, after)
	if err != nil {
		return outcome{}, err
	}
	if changed {
		out.Kind = Accepted
	}
	return out, t.dropIters()
}

// applyPrune stores the folder's new pruned set and runs or defers the sweep as c requests.
func (t *txn) applyPrune(c PruneCmd, before, after prunedSet) (changed bool, err error) {
	deferred, err := reader{t.db}.unswept(c.Folder)
	if err != nil {
		return false, err
	}
	p := sweeper{t: t, folder: c.Folder, pruned: after, marker: packPruned(before, after, deferred)}
	for _, run := range after {
		first, ok := before.firstNew(run)
		if !ok {
			continue
		}
		if changed = true; c.DeferSweep {
			deferred = deferred.union(sweepRangeFor(run, first))
		} else if err := p.sweep(sweepRangeFor(run, first)); err != nil {
			return false, err
		}
	}
	part, deferred := deferred.split(c.SweepUntil)
	if !part.empty() {
		changed, err = true, p.sweep(part)
	}
	if changed {
		t.set(folderKey(keyPruned, c.Folder), packPruned(after, nil, deferred))
	}
	return changed, err
}

// planPrune returns the pruned set before and after c. The head and protected revisions are
// excluded. Revisions from a prune that was interrupted by a crash are included in the new set.
func (d reader) planPrune(c PruneCmd, s rowState) (before, after prunedSet, err error) {
	before, interrupted, err := d.pruned(c.Folder)
	if err != nil || s.Revision < 2 {
		return before, before, err
	}
	protected, err := d.protectedRevisions(c.Folder, s, before)
	if err != nil {
		return nil, nil, err
	}
	drop := mergeRanges(c.Drop...).clip(1, id.Revision(s.Revision)-1, protected)
	return before, mergeRanges(append(drop, interrupted...)...), nil
}

// ProtectedRevisions returns the revisions that cannot be pruned because tags or open conflicts
// need them. The result is unsorted and may contain duplicates. The head is never pruned
// either.
func (v *View) ProtectedRevisions(f id.Folder) ([]id.Revision, error) {
	s, err := v.d.state(f)
	if err != nil {
		return nil, err
	}
	pruned, err := v.pruned(f)
	if err != nil {
		return nil, err
	}
	return v.d.protectedRevisions(f, s, pruned)
}

// protectedRevisions implements View.ProtectedRevisions. A needed revision that is already
// pruned is replaced by the next retained one, which is what keeps its remaining versions
// alive.
func (d reader) protectedRevisions(f id.Folder, s rowState, pruned prunedSet) (out []id.Revision, err error) {
	defer func() {
		for i, r := range out {
			if run, ok := pruned.find(r); ok {
				out[i] = run.Last + 1
			}
		}
	}()
	err = d.prefix(folderKey(keyTag, f), func(_, b []byte) error {
		w := new(rowTag)
		err := unpackRow(b, w)
		out = append(out, id.Revision(w.Revision))
		return err
	})
	if err != nil || s.Open == 0 {
		return out, err
	}
	err = d.prefix(folderKey(keyOpen, f), func(_, b []byte) error {
		o := new(rowOpen)
		if err := unpackRow(b, o); err != nil {
			return err
		}
		for _, n := range o.Numbers {
			x, ok, err := d.conflict(f, n)
			if err != nil || !ok || n > s.Conflicts { // this and later records belong to an incomplete commit
				return err
			}
			out = append(out, x.Base, x.Winner, x.Loser)
			protect := func(r id.Revision) { out = append(out, r) }
			for _, r := range []id.Revision{x.Base, x.Winner} {
				if _, err := d.ancestorAt(f, x.Path, r, id.Revision(s.Revision), pruned, protect); err != nil {
					return err
				}
			}
			if _, err := d.ancestorAt(f, x.CopyPath, x.Loser, id.Revision(s.Revision), pruned, protect); err != nil {
				return err
			}
			if x.Hidden { // also protect later edits to the hidden loser
				lost, err := d.loser(x, id.Revision(s.Revision))
				if err != nil {
					return err
				}
				out = append(out, lost.Revision)
			}
		}
		return nil
	})
	return out, err
}

// sweeper deletes the versions of pruned revisions in batches. Of the versions that a path
// received in a pruned range and the retained revision that follows it, only the newest
// survives. Sweeping is idempotent, so it can be repeated after a crash.
type sweeper struct {
	t      *txn
	folder id.Folder
	pruned prunedSet
	// marker is the encoded rowPruned for the prune in progress. It is written with every
	// batch.
	marker []byte
	b      *kv.Batch
	it     *kv.Iter // the folder's versions as of the start of the sweep
}

// sweep deletes the predecessors of the versions in u that are visible only at pruned
// revisions.
func (p *sweeper) sweep(u sweepRange) (err error) {
	all := folderKey(keyVersion, p.folder)
	if p.it, err = p.t.db.Iter(all, kv.PrefixEnd(all)); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.it.Close()) }()
	p.b = p.t.db.NewBatch()
	defer func() { p.b.Discard() }()
	err = reader{p.t.db}.eachPosition(p.folder, u, func(at Position) error {
		if run, ok := p.pruned.find(at.Revision - 1); ok {
			return p.sweepPath(at.Path, at.Revision, run)
		}
		return nil
	})
	if err != nil || p.b.Empty() {
		return err
	}
	return p.commit()
}

// sweepPath deletes the older versions of path within run, provided that r created the
// surviving version.
func (p *sweeper) sweepPath(path id.Path, r id.Revision, run RevisionRange) error {
	p.it.Seek(versionKey(p.folder, path, run.Last+1))
	if !p.it.Next() {
		return errors.Join(p.it.Err(), errNoVersion(path, r))
	}
	last, err := decodeVersionAt(p.it)
	if err != nil {
		return err
	}
	if last.Path != path || last.Revision < r {
		return errNoVersion(path, r)
	}
	if last.Revision > r {
		return nil
	}
	removed := false
	for p.it.Next() {
		q, rev, ok := parseVersionKey(p.it.Key())
		if !ok || q != path || rev < run.First {
			break
		}
		v, err := decodeVersionAt(p.it)
		if err != nil {
			return err
		}
		last.extendGap(v)
		eraseVersion(p.b, p.folder, path, rev)
		if removed = true; p.b.Len() >= p.t.limit {
			p.t.writeVersion(p.b, p.folder, &last)
			if err := p.commit(); err != nil {
				return err
			}
			removed = false
		}
	}
	if removed {
		p.t.writeVersion(p.b, p.folder, &last)
	}
	return p.it.Err()
}

// commit writes the batch and starts a new one. A deletion must be in the same batch as the gap
// marker on the surviving version.
func (p *sweeper) commit() error {
	p.b.Set(folderKey(keyPruned, p.folder), p.marker)
	err := p.b.Commit(false)
	if p.b = p.t.db.NewBatch(); err != nil || p.t.afterPruneBatch == nil {
		return err
	}
	return p.t.afterPruneBatch()
}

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
