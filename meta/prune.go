package meta

import (
	"errors"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// LevelPrune is the feature level from which on revisions can be dropped.
const LevelPrune uint32 = 2

// prune drops revisions: the versions go that no kept revision shows. Headers, hashes and
// times stay. What it writes before the entry ends are removals that change no kept
// revision, and the note that makes views count the revisions as dropped.
func (t *txn) prune(e logEntry, c PruneCmd) (outcome, error) {
	cluster := new(rowCluster)
	if _, err := (reads{t}).row([]byte{keyCluster}, cluster); err != nil {
		return outcome{}, err
	}
	if cluster.Level < LevelPrune || cluster.Level < LevelSweep && (c.Later || c.Until != Position{}) {
		return refused(ReasonUnsupported), nil
	}
	if c.Folder != e.env.Lane || c.Folder.IsZero() {
		return refused("a prune belongs into its folder's lane"), nil
	}
	if len(c.Until.Path) > id.MaxPath {
		return refused("a prune up to a path that is too long"), nil
	}
	if f, ok, err := (reads{t}).folder(c.Folder); err != nil {
		return outcome{}, err
	} else if !ok || f.Removed {
		return refused("unknown or removed folder"), nil
	} else if f.Options[OptionRetention] != c.Policy {
		return refused("the folder's retention policy has changed meanwhile"), nil
	}
	if err := t.flush(); err != nil {
		return outcome{}, err
	}
	d := reads{t.db}
	s, err := d.state(c.Folder)
	if err != nil {
		return outcome{}, err
	}
	was, now, err := d.afterPrune(c, s)
	if err != nil {
		return outcome{}, err
	}
	hash, err := getFixed[id.Digest](s.Hash)
	if err != nil {
		return outcome{}, err
	}
	out := outcome{Outcome: Outcome{Kind: Unchanged}, head: Base{Revision: id.Revision(s.Revision), Hash: hash.Prefix()}}
	changed, err := t.drop(c, was, now)
	if err != nil {
		return outcome{}, err
	}
	if changed {
		out.Kind = Accepted
	}
	return out, t.dropIters()
}

// drop takes a folder from some dropped revisions to others, and removes the versions that c says.
func (t *txn) drop(c PruneCmd, was, now dropped) (changed bool, err error) {
	left, err := reads{t.db}.unswept(c.Folder)
	if err != nil {
		return false, err
	}
	p := pruning{t: t, folder: c.Folder, gone: now, note: packDropped(was, now, left)}
	for _, run := range now {
		first, ok := was.firstNew(run)
		if !ok {
			continue
		}
		if changed = true; c.Later {
			left = left.with(afterDrop(run, first))
		} else if err := p.sweep(afterDrop(run, first)); err != nil {
			return false, err
		}
	}
	part, left := left.cut(c.Until)
	if !part.none() {
		changed, err = true, p.sweep(part)
	}
	if changed {
		t.set(folderKey(keyDropped, c.Folder), packDropped(now, nil, left))
	}
	return changed, err
}

// afterPrune returns what was dropped before c, and with it: all that it names but the head
// and what is kept for ever. A prune that a crash has broken off counts as done.
func (d reads) afterPrune(c PruneCmd, s rowState) (was, now dropped, err error) {
	was, broken, err := d.dropped(c.Folder)
	if err != nil || s.Revision < 2 {
		return was, was, err
	}
	kept, err := d.keptForever(c.Folder, s, was)
	if err != nil {
		return nil, nil, err
	}
	drop := join(c.Drop...).within(1, id.Revision(s.Revision)-1, kept)
	return was, join(append(drop, broken...)...), nil
}

// Staying returns the revisions that no PruneCmd drops now, beside the head: tags and open
// conflicts need them. They are in no order, and some may come twice.
func (v *View) Staying(f id.Folder) ([]id.Revision, error) {
	s, err := v.d.state(f)
	if err != nil {
		return nil, err
	}
	gone, err := v.dropped(f)
	if err != nil {
		return nil, err
	}
	return v.d.keptForever(f, s, gone)
}

// keptForever returns the revisions that tags and open conflicts need, gone being those that
// were dropped: a version that one of them made is there as long as it is shown after the run.
func (d reads) keptForever(f id.Folder, s rowState, gone dropped) (out []id.Revision, err error) {
	defer func() {
		for i, r := range out {
			if run, ok := gone.run(r); ok {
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
			if err != nil || !ok || n > s.Conflicts { // that is of a commit under way, as are those after it
				return err
			}
			out = append(out, x.Base, x.Winner, x.Loser)
			by := func(r id.Revision) { out = append(out, r) }
			for _, r := range []id.Revision{x.Base, x.Winner} {
				if _, err := d.line(f, x.Path, r, id.Revision(s.Revision), gone, by); err != nil {
					return err
				}
			}
			if _, err := d.line(f, x.CopyPath, x.Loser, id.Revision(s.Revision), gone, by); err != nil {
				return err
			}
			if x.Hidden { // and what its author has made of it since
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

// pruning removes versions in batches. A path keeps the last version that it got in a run of
// dropped revisions and in the one after it, which shows that or a later state; so the result
// is the same whatever of it was done before.
type pruning struct {
	t      *txn
	folder id.Folder
	gone   dropped
	// note says that the prune is under way: it goes with every batch.
	note []byte
	b    *kv.Batch
	it   *kv.Iter // over the folder's versions, as they were before the sweep
}

// sweep removes what some versions have replaced, where only dropped revisions show that.
func (p *pruning) sweep(u unswept) (err error) {
	all := folderKey(keyVersion, p.folder)
	if p.it, err = p.t.db.Iter(all, kv.PrefixEnd(all)); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.it.Close()) }()
	p.b = p.t.db.NewBatch()
	defer func() { p.b.Discard() }()
	err = reads{p.t.db}.eachPosition(p.folder, u, func(at Position) error {
		if run, ok := p.gone.run(at.Revision - 1); ok {
			return p.path(at.Path, at.Revision, run)
		}
		return nil
	})
	if err != nil || p.b.Empty() {
		return err
	}
	return p.commit()
}

// path removes the versions that the path got in the run before r, if r made the last.
func (p *pruning) path(path id.Path, r id.Revision, run RevisionRange) error {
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
		last.after(v)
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

// commit writes the batch, and begins the next. A version and the mark of the gap that it leaves go together.
func (p *pruning) commit() error {
	p.b.Set(folderKey(keyDropped, p.folder), p.note)
	err := p.b.Commit(false)
	if p.b = p.t.db.NewBatch(); err != nil || p.t.pruned == nil {
		return err
	}
	return p.t.pruned()
}
