package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// eraser prunes and purges the history of folders.
type eraser struct {
	txn     *txn
	actions *announcer
	// afterPruneBatch is StateMachine.AfterPruneBatch. It may be nil.
	afterPruneBatch func() error
}

// prune marks revisions as pruned and deletes the versions that are not visible at any retained
// revision. The deletions reach the store before the log entry completes. That is safe because
// they change no retained revision, and each batch includes a marker that makes views treat the
// revisions as pruned.
func (w eraser) prune(e logEntry, c command.PruneCmd) (Outcome, error) {
	if c.Folder != e.env.Lane || c.Folder.IsZero() {
		return refused("a prune command must be proposed in its folder's lane"), nil
	}
	if f, ok, err := (reader{w.txn}).folder(c.Folder); err != nil {
		return Outcome{}, err
	} else if !ok || f.Removed {
		return refused("unknown or removed folder"), nil
	} else if f.Options[OptionRetention] != c.Policy {
		return refused("the folder's retention policy has changed since the prune was planned"), nil
	}
	if err := w.txn.flush(); err != nil {
		return Outcome{}, err
	}
	d := reader{w.txn.db}
	s, err := d.state(c.Folder)
	if err != nil {
		return Outcome{}, err
	}
	beforeGuests, err := ShareView{d}.RevisionsBeforeGuests(c.Folder, e.timestamp())
	if err != nil {
		return Outcome{}, err
	}
	linked, err := ShareView{d}.LinkedRevisions(c.Folder, e.timestamp())
	if err != nil {
		return Outcome{}, err
	}
	c.Drop = mergeRanges(c.Drop...).clip(1, id.Revision(s.Revision), append(beforeGuests, linked...))
	before, after, err := d.planPrune(c, s)
	if err != nil {
		return Outcome{}, err
	}
	unswept, err := d.unswept(c.Folder)
	if err != nil {
		return Outcome{}, err
	}
	if sweep, _ := unswept.split(c.SweepUntil); !sweep.empty() || !slices.Equal(before, after) {
		action := Action{Kind: ActionPrune, Folder: c.Folder, Pruned: NewlyPruned(before, after), New: c.Policy}
		if err := w.actions.announce(e, action); err != nil {
			return Outcome{}, err
		}
	}
	if changed, err := w.applyPrune(c, before, after); err != nil || !changed {
		return Outcome{Kind: Unchanged}, err
	}
	return acceptedOutcome, nil
}

// applyPrune stores the folder's new pruned set and runs or defers the sweep as c requests.
func (w eraser) applyPrune(c command.PruneCmd, before, after prunedSet) (changed bool, err error) {
	deferred, err := reader{w.txn.db}.unswept(c.Folder)
	if err != nil {
		return false, err
	}
	p := sweeper{t: w.txn, folder: c.Folder, pruned: after, afterBatch: w.afterPruneBatch}
	p.marker = packPruned(before, after, deferred)
	for _, run := range after {
		first, ok := before.firstNew(run)
		if !ok {
			continue
		}
		changed = true
		if c.DeferSweep {
			deferred = deferred.union(sweepRangeFor(run, first))
		} else if err := p.sweep(sweepRangeFor(run, first)); err != nil {
			return false, err
		}
	}
	if err := p.eraseSetAside(); err != nil {
		return false, err
	}
	part, deferred := deferred.split(c.SweepUntil)
	if !part.empty() {
		changed = true
		err = p.sweep(part)
	}
	if changed {
		w.txn.set(folderKey(keyPruned, c.Folder), packPruned(after, nil, deferred))
	}
	return changed, err
}

// planPrune returns the pruned set before and after c. The head and protected revisions are
// excluded. Revisions from a prune that was interrupted by a crash are included in the new set.
func (d reader) planPrune(c command.PruneCmd, s rowState) (before, after prunedSet, err error) {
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
func (v *FolderView) ProtectedRevisions() ([]id.Revision, error) {
	s, err := v.d.state(v.folder)
	if err != nil {
		return nil, err
	}
	pruned, err := v.pruned()
	if err != nil {
		return nil, err
	}
	return v.d.protectedRevisions(v.folder, s, pruned)
}

// protectedRevisions implements FolderView.ProtectedRevisions. A needed revision that is already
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
	err = d.prefix(folderKey(keyOpen, f), func(k, _ []byte) error {
		x, _, err := d.conflict(f, conflictNumber(k))
		out = append(out, x.Base, x.Winner, x.Loser)
		return err
	})
	return out, err
}

// sweeper deletes the versions of pruned revisions in batches. Of the versions that an entry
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
	// afterBatch may be nil.
	afterBatch func() error
}

// sweep deletes the predecessors of the versions in u that are visible only at pruned
// revisions.
func (p *sweeper) sweep(u sweepRange) error {
	t := history.Open(p.t.db, p.folder, ^id.Revision(0))
	p.b = p.t.db.NewBatch()
	defer func() { p.b.Discard() }()
	for at := range t.Positions(u.from, u.end) {
		run, ok := p.pruned.find(at.Revision - 1)
		if !ok {
			continue
		}
		survivor := t.At(at.ID, run.Last+1)
		for survivor.Revision == at.Revision && !t.Prune(p.b, &survivor, run.First, p.t.limit) {
			t.Fail(p.commit())
		}
	}
	if err := t.Close(); err != nil || p.b.Empty() {
		return err
	}
	return p.commit()
}

// commit writes the batch and starts a new one. A deletion must be in the same batch as the gap
// marker on the surviving version.
func (p *sweeper) commit() error {
	p.b.Set(folderKey(keyPruned, p.folder), p.marker)
	err := p.b.Commit(false)
	p.b = p.t.db.NewBatch()
	if err != nil {
		return err
	}
	if p.afterBatch == nil {
		return nil
	}
	return p.afterBatch()
}

// Position is a position in a folder's revision index.
type Position = history.Position

// sweepRange is a half-open range of versions whose predecessors may need to be deleted. The
// zero value is empty.
type sweepRange struct{ from, end Position }

// sweepRangeFor returns the range to sweep after pruning revisions first to run.Last. Earlier
// prunes cover the part of run before first.
func sweepRangeFor(run command.RevisionRange, first id.Revision) sweepRange {
	return sweepRange{Position{Revision: first + 1}, Position{Revision: run.Last + 2}}
}

func (u sweepRange) empty() bool { return u.from.Compare(u.end) >= 0 }

// union returns the smallest range that covers u and o.
func (u sweepRange) union(o sweepRange) sweepRange {
	if u.empty() {
		return o
	}
	if o.from.Compare(u.from) < 0 {
		u.from = o.from
	}
	if u.end.Compare(o.end) < 0 {
		u.end = o.end
	}
	return u
}

// split divides u at the given position.
func (u sweepRange) split(at Position) (before, rest sweepRange) {
	switch {
	case u.from.Compare(at) >= 0:
		return sweepRange{}, u
	case at.Compare(u.end) >= 0:
		return u, sweepRange{}
	}
	return sweepRange{u.from, at}, sweepRange{at, u.end}
}

// unswept returns the folder's deferred sweep range.
func (d reader) unswept(f id.Folder) (sweepRange, error) {
	w := new(rowPruned)
	if _, err := d.row(folderKey(keyPruned, f), w); err != nil {
		return sweepRange{}, err
	}
	fromID, err := wire.GetFixed[entry.ID](w.FromID)
	if err != nil {
		return sweepRange{}, err
	}
	return sweepRange{
		from: Position{Revision: id.Revision(w.From), ID: fromID},
		end:  Position{Revision: id.Revision(w.End)},
	}, nil
}

// Unswept reports whether the folder has a deferred sweep. If so, until is the value of
// PruneCmd.SweepUntil that processes at most limit more versions. limit must be positive.
func (v *FolderView) Unswept(limit uint64) (until Position, ok bool, err error) {
	u, err := v.d.unswept(v.folder)
	if err != nil || u.empty() {
		return until, false, err
	}
	until = u.end
	t := v.tree()
	for at := range t.Positions(u.from, u.end) {
		if limit == 0 {
			until = at
			break
		}
		limit--
	}
	return until, true, t.Close()
}
