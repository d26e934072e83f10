package folder

import (
	"maps"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/trace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// ended is what the outcomes of own proposals leave to do.
type ended struct {
	// plain are revisions that hold exactly what this disk proposed since the engine's
	// start: nothing of them is to be brought here.
	plain map[id.Revision]bool
	// look are paths to compare again.
	look []id.Path
	// retry is when the oldest refused proposal that stays in the queue is due; zero: none stays.
	retry time.Time
	// again is what the outcome at hand has proposed again, to be queued with what it records.
	again *proposal
}

// outcomes takes the outcomes of this node's own proposals from its own state
// machine: rows get the revision that their version became, the queue forgets
// the entry. mu is held.
func (e *Engine) outcomes(s *snap) (ended, error) {
	end := ended{plain: make(map[id.Revision]bool)}
	if len(e.flight) == 0 {
		return end, nil
	}
	b := e.o.Local.NewBatch()
	defer func() {
		if b != nil {
			b.Discard()
		}
	}()
	var landed []id.Sequence
	for _, seq := range slices.Sorted(maps.Keys(e.flight)) {
		out, ok, err := s.view.Outcome(e.o.Self, e.o.ID, seq)
		if err != nil {
			return end, err
		}
		if !ok {
			lane, err := s.view.Lane(e.o.Self, e.o.ID)
			if err != nil {
				return end, err
			}
			if lane.Last < seq {
				break
			}
		}
		if !ok || out.Entry != e.flight[seq].hash {
			// The sequence was used by a state of this node that the local store has
			// lost, and its outcome may be forgotten: it says nothing of these bytes.
			e.o.Lane.InvalidateQueued(seq)
			out = meta.Outcome{Kind: meta.Refused, Reason: "this node already used the sequence number for another proposal, so its home directory is an outdated copy; join as a new node"}
		}
		if out.Kind == meta.Refused {
			if stays, err := e.stays(&end, seq, out.Reason); err != nil {
				return end, err
			} else if stays {
				continue
			}
		}
		if err := e.outcome(s, b, &end, seq, out); err != nil {
			return end, err
		}
		b.Dequeue(e.o.ID, seq)
		// Rows may name the sequence for good. A start that has not come as far in the log
		// would know nothing of it, and take their bytes for new.
		b.Committed(e.o.ID, s.index)
		landed = append(landed, seq)
		// Later proposals may rest on rows that this one changes: one batch each.
		c, again := b, end.again
		b, end.again = e.o.Local.NewBatch(), nil
		if again != nil {
			err = e.send(again, nil)
			again.tx.Abort() // where it was not committed
		} else {
			err = c.Commit(false)
		}
		if err != nil {
			return end, err
		}
	}
	for _, seq := range landed {
		e.landed(seq)
	}
	if len(landed) > 0 {
		e.st.touch()
	}
	e.forgetNumbers()
	return end, nil
}

// outcome takes one. mu is held.
func (e *Engine) outcome(s *snap, b *local.Batch, end *ended, seq id.Sequence, out meta.Outcome) error {
	changes := e.flight[seq].changes
	if out.Kind == meta.Refused && len(changes) == 0 {
		return nil // a command, whose giver is told
	}
	if out.Kind == meta.Refused {
		return e.refused(b, end, seq, out.Reason)
	}
	r := rebasing{b: b, end: end, seq: seq, base: meta.Base{Revision: out.Revision, Hash: out.Hash}, special: make(map[id.Path]meta.ChangeOutcome, len(out.Changes))}
	for _, c := range out.Changes {
		r.special[c.Proposed] = c
		end.look = append(end.look, c.Proposed)
		if c.Path != "" && c.Path != c.Proposed {
			end.look = append(end.look, c.Path)
		}
	}
	if slices.ContainsFunc(out.Changes, func(c meta.ChangeOutcome) bool { return c.Kind == meta.Refused }) {
		gone, err := s.view.PrunedRanges(e.o.ID)
		if err != nil {
			return err
		}
		r.dropped = len(gone) > 0
	}
	if len(out.Changes) == 0 && out.Revision != 0 && len(changes) > 0 && !e.flight[seq].before {
		end.plain[out.Revision] = true
	}
	looked := id.Path("")
	for _, c := range changes {
		e.trace.Mark(c.Path, trace.Outcome)
		if c.Op == meta.OpDelete {
			if len(out.Changes) > 0 {
				// What survived of a directory has its directories too, and none of them is
				// named here.
				e.compareAll = true
			}
			continue
		}
		row, ok, err := e.o.Local.Get(e.o.ID, c.Path)
		if err != nil {
			return err
		}
		if ok {
			e.rebaseRow(r, c.Path, row)
		}
		if d := c.Path.Dir(); d != looked && end.plain[out.Revision] {
			looked = d
			if err := e.madeAnew(end, d); err != nil {
				return err
			}
		}
		if c.Op != meta.OpMove {
			continue
		}
		if len(out.Changes) > 0 {
			// A directory's move that did not happen as proposed leaves everything
			// below it elsewhere than on this disk: compare it all.
			e.compareAll = true
		}
		if ok {
			if err := end.other(s, c.Path, row); err != nil {
				return err
			}
		}
		if err := e.rebaseBelow(s, r, c.Path, out.Revision); err != nil {
			return err
		}
	}
	return nil
}

// rebaseBelow is rebaseRow for all that is in a directory which the revision rev has moved to dir.
func (e *Engine) rebaseBelow(s *snap, r rebasing, dir id.Path, rev id.Revision) error {
	return e.o.Local.Below(e.o.ID, dir, func(p id.Path, row local.Row) error {
		x := r
		if r.special[dir].Kind == meta.Merged {
			v, _, err := s.view.At(e.o.ID, p, rev)
			if err != nil {
				return err
			}
			x.taken = v.Entry.Kind != meta.Absent && v.Entry != row.Entry
		}
		e.rebaseRow(x, p, row)
		return r.end.other(s, p, row)
	})
}

// other has a path looked at to which this node has moved something, if history has another entry there:
// somebody deleted it before the directory moved, or a power cut had taken the newest version from this disk.
func (end *ended) other(s *snap, p id.Path, row local.Row) error {
	v, err := s.version(p)
	if err == nil && v.Entry != row.Entry {
		end.look = append(end.look, p)
	}
	return err
}

// madeAnew has d and the directories above it looked at that are not recorded here: others have
// deleted them since something below was queued, and the commit has made them again for that.
func (e *Engine) madeAnew(end *ended, d id.Path) error {
	for ; d != ""; d = d.Dir() {
		_, ok, err := e.o.Local.Get(e.o.ID, d)
		if err != nil || ok {
			return err
		}
		end.look = append(end.look, d)
	}
	return nil
}

// rebasing is what rebaseRow needs of one outcome.
type rebasing struct {
	b       *local.Batch
	end     *ended
	seq     id.Sequence
	base    meta.Base // of what was accepted as proposed
	special map[id.Path]meta.ChangeOutcome
	dropped bool // history lacks revisions
	taken   bool // the revision has another entry at the path of the row
}

// baseOf is the revision that the version which was proposed as p has become. It is none where the row has to keep its sequence: the version
// went to another path, itself or with a directory above it, and what the user builds on it goes the same way; or a revision would say that he had seen
// what he has not, as in a directory that became one with others', who have another entry at its path.
func (x rebasing) baseOf(p id.Path) (base meta.Base, refused bool) {
	for q := p; q != ""; q = q.Dir() {
		c, ok := x.special[q]
		switch {
		case !ok:
			continue
		case c.Kind == meta.Refused:
			return meta.Base{}, true
		case c.Path != "" && c.Path != q, c.BasePath != "" && c.BasePath != q:
			return meta.Base{}, false
		case q == p:
			return c.Base, false // none: history has no version that is known to be this one
		case c.Kind == meta.Dropped, c.Kind == meta.Unchanged, c.Kind == meta.Merged && x.taken:
			return meta.Base{}, false
		}
		break
	}
	return x.base, false
}

// rebaseRow gives a row that named the own sequence the revision it became, if there is one.
func (e *Engine) rebaseRow(x rebasing, p id.Path, r local.Row) {
	if r.Base.Own != x.seq {
		return
	}
	old, refused := r, false
	if r.Base, refused = x.baseOf(p); refused {
		e.notInHistory(x, p, old) // the bytes count as new
		return
	}
	if r.Base.Revision == 0 {
		e.st.addLineage(p, x.seq)
		x.end.look = append(x.end.look, p)
		return
	}
	x.b.Put(e.o.ID, p, r, &old)
}
