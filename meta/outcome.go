package meta

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// outcome is what a lane stores for a sequence.
type outcome struct {
	Outcome
	// head is the folder's head after the proposal was judged.
	head Base
	// dirs are the directories that it has moved, by their new names.
	dirs map[id.Path]movedDir
	// pages is how many rows of their own hold Changes; 0 if the outcome's row does.
	pages int
}

// pageWeight is the weight from which what became of a proposal's changes is cut into pages. One value of many megabytes
// is a block of that size in the store, which is read for each of the small rows beside it.
const pageWeight = 64 << 10

// weight is about what x takes in memory with its indexes, in bytes. The rules depend on it: see earlier.go.
func (x ChangeOutcome) weight() int { return 256 + len(x.Proposed) + len(x.Path) + len(x.BasePath) }

func weightOf(changes []ChangeOutcome) (sum int) {
	for _, x := range changes {
		sum += x.weight()
	}
	return sum
}

// weight is about what d takes in memory, in bytes.
func (d movedDir) weight() int { return 256 + len(d.name) + len(d.at) + len(d.origin) }

func (o *outcome) addDir(d movedDir) {
	if o.dirs == nil {
		o.dirs = make(map[id.Path]movedDir)
	}
	o.dirs[d.name] = d
}

// firstPage is how many of the changes make a page.
func firstPage(changes []ChangeOutcome) (n int) {
	for weight := 0; n < len(changes) && weight < pageWeight; n++ {
		weight += changes[n].weight()
	}
	return n
}

// setOutcome stores the outcome of the entry under way. Its pages go to the store at once, after the complete entries:
// nobody sees them before the outcome's row counts them, and after a crash the entry writes the same ones again.
func (t *txn) setOutcome(env Envelope, o outcome) error {
	key := outcomeKey(env.Node, env.Lane, env.Sequence)
	if firstPage(o.Changes) < len(o.Changes) {
		if err := t.flush(); err != nil {
			return err
		}
		b := newSpillBatch(t.db, t.limit)
		var err error
		for ; len(o.Changes) > 0 && err == nil; o.pages++ {
			n := firstPage(o.Changes)
			b.set(pageKey(key, o.pages), packRow(&rowOutcomePage{changeRows(o.Changes[:n])}))
			o.Changes, err = o.Changes[n:], b.pause()
		}
		if err := b.end(err); err != nil {
			return err
		}
	}
	t.set(key, packRow(o.row()))
	return nil
}

// fewOutcomes is up to how many outcomes are deleted by their numbers: to look which there are ends the batch.
const fewOutcomes = 64

// deleteOutcomes forgets those of a lane from first to last. A lane may have left any amount of numbers out.
func (t *txn) deleteOutcomes(n id.Node, lane id.Folder, first, last id.Sequence) (err error) {
	if last >= first && last-first >= fewOutcomes {
		return reads{t}.each(outcomeKey(n, lane, first), outcomeKey(n, lane, last+1), func(k, _ []byte) error {
			t.delete(k)
			return nil
		})
	}
	for s := first; s <= last && err == nil; s++ {
		err = t.deleteOutcome(n, lane, s)
	}
	return err
}

// deleteOutcome forgets an outcome, if there is one.
func (t *txn) deleteOutcome(n id.Node, lane id.Folder, s id.Sequence) error {
	o, _, err := reads{t}.briefOutcome(n, lane, s)
	key := outcomeKey(n, lane, s)
	for i := range o.pages {
		t.delete(pageKey(key, i))
	}
	t.delete(key)
	return err
}

func (d reads) outcome(n id.Node, lane id.Folder, s id.Sequence) (outcome, bool, error) {
	o, _, ok, err := d.outcomeUpTo(n, lane, s, math.MaxInt)
	return o, ok, err
}

// outcomeUpTo reads an outcome and its weight. Where that is over room it stops, and o is not whole.
func (d reads) outcomeUpTo(n id.Node, lane id.Folder, s id.Sequence, room int) (o outcome, weight int, ok bool, err error) {
	key := outcomeKey(n, lane, s)
	b, ok, err := d.r.Get(key)
	if err != nil || !ok {
		return outcome{}, 0, false, err
	}
	o, err = decodeOutcome(s, b)
	weight = weightOf(o.Changes)
	for _, d := range o.dirs {
		weight += d.weight()
	}
	for i := 0; i < o.pages && weight <= room && err == nil; i++ {
		var page rowOutcomePage
		if ok, err = d.row(pageKey(key, i), &page); err == nil && !ok {
			err = fmt.Errorf("%w: page %d of the outcome of proposal %s is missing", ErrDamaged, i, s)
		}
		if had := len(o.Changes); err == nil {
			o.Changes, err = appendChanges(o.Changes, page.Changes)
			weight += weightOf(o.Changes[had:])
		}
	}
	return o, weight, err == nil, err
}

// briefOutcome does not read what became of each change, which can take many megabytes.
func (d reads) briefOutcome(n id.Node, lane id.Folder, s id.Sequence) (outcome, bool, error) {
	b, ok, err := d.r.Get(outcomeKey(n, lane, s))
	if err != nil || !ok {
		return outcome{}, false, err
	}
	head := min(1, len(b))
	if before, _, after, ok := aroundChanges(b[head:]); ok {
		b = slices.Concat(b[:head], before, []byte{0x90}, after)
	}
	o, err := decodeOutcome(s, b)
	return o, err == nil, err
}

func (o outcome) row() *rowOutcome {
	w := &rowOutcome{Entry: putFixed(o.Entry), Kind: uint8(o.Kind), Reason: o.Reason, Revision: uint64(o.Revision), Hash: putFixed(o.Hash),
		Changes: changeRows(o.Changes), Detail: o.Detail, Head: uint64(o.head.Revision), HeadHash: putFixed(o.head.Hash), Pages: uint32(o.pages)}
	for _, name := range slices.Sorted(maps.Keys(o.dirs)) {
		d := o.dirs[name]
		w.Moved = append(w.Moved, rowMovedDir{bin(d.name), bin(d.at), bin(d.origin), uint64(d.seen), uint64(d.until)})
	}
	return w
}

func changeRows(changes []ChangeOutcome) (rows []rowChangeOutcome) {
	rows = slices.Grow(rows, len(changes))
	for _, c := range changes {
		rows = append(rows, rowChangeOutcome{bin(c.Proposed), uint8(c.Kind), bin(c.Path), uint64(c.Base.Own),
			uint64(c.Base.Revision), putFixed(c.Base.Hash), c.Conflict, bin(c.BasePath), uint8(c.role)})
	}
	return rows
}

// decodeOutcome reads an outcome's own row.
func decodeOutcome(s id.Sequence, b []byte) (o outcome, err error) {
	w := new(rowOutcome)
	if err := unpackRow(b, w); err != nil {
		return o, err
	}
	o.Outcome = Outcome{Sequence: s, Kind: OutcomeKind(w.Kind), Reason: w.Reason, Revision: id.Revision(w.Revision), Detail: w.Detail}
	o.head.Revision, o.pages = id.Revision(w.Head), int(w.Pages)
	for _, d := range w.Moved {
		o.addDir(movedDir{id.Path(d.Name), id.Path(d.At), id.Path(d.Origin), id.Revision(d.Seen), id.Revision(d.Until)})
	}
	var e1, e2, e3, e4 error
	o.Entry, e1 = getFixed[id.Digest](w.Entry)
	o.Hash, e2 = getFixed[[8]byte](w.Hash)
	o.head.Hash, e3 = getFixed[[8]byte](w.HeadHash)
	o.Changes, e4 = appendChanges(nil, w.Changes)
	return o, errors.Join(e1, e2, e3, e4)
}

func appendChanges(to []ChangeOutcome, rows []rowChangeOutcome) ([]ChangeOutcome, error) {
	to = slices.Grow(to, len(rows))
	for _, c := range rows {
		h, err := getFixed[[8]byte](c.Hash)
		if err != nil {
			return to, err
		}
		to = append(to, ChangeOutcome{Proposed: id.Path(c.Proposed), Kind: OutcomeKind(c.Kind), Path: id.Path(c.Path),
			Base: Base{Own: id.Sequence(c.Own), Revision: id.Revision(c.Revision), Hash: h}, Conflict: c.Conflict, BasePath: id.Path(c.BasePath),
			role: role(c.Role)})
	}
	return to, nil
}
