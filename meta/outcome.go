package meta

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// outcome extends Outcome with the stored fields that only this package uses.
type outcome struct {
	Outcome
	// head is the folder's head after the proposal was applied.
	head Base
	// dirs holds the directories that the proposal moved, keyed by new path.
	dirs map[id.Path]movedDir
	// pages is the number of separate rows that hold Changes, or 0 if they are stored inline.
	pages int
}

// pageWeight is the weight at which an outcome's changes are split into pages. A multi-megabyte
// value would become one storage block, which every read of a neighbouring row would have to
// load.
const pageWeight = 64 << 10

// weight estimates the memory use of x and its indexes in bytes. The conflict rules depend on
// the result, so changing the formula requires a new RulesVersion.
func (x ChangeOutcome) weight() int { return 256 + len(x.Proposed) + len(x.Path) + len(x.BasePath) }

func weightOf(changes []ChangeOutcome) (sum int) {
	for _, x := range changes {
		sum += x.weight()
	}
	return sum
}

// weight estimates the memory use of d in bytes.
func (d movedDir) weight() int { return 256 + len(d.name) + len(d.at) + len(d.origin) }

func (o *outcome) addDir(d movedDir) {
	if o.dirs == nil {
		o.dirs = make(map[id.Path]movedDir)
	}
	o.dirs[d.name] = d
}

// firstPageLen returns the number of leading changes that form one page.
func firstPageLen(changes []ChangeOutcome) (n int) {
	for weight := 0; n < len(changes) && weight < pageWeight; n++ {
		weight += changes[n].weight()
	}
	return n
}

// setOutcome stores the outcome of the current entry. Pages are written directly to the store.
// They are unreachable until the outcome row is written, and replaying the entry after a crash
// rewrites them identically.
func (t *txn) setOutcome(env Envelope, o outcome) error {
	key := outcomeKey(env.Node, env.Lane, env.Sequence)
	if firstPageLen(o.Changes) < len(o.Changes) {
		if err := t.flush(); err != nil {
			return err
		}
		b := newSpillBatch(t.db, t.limit)
		var err error
		for ; len(o.Changes) > 0 && err == nil; o.pages++ {
			n := firstPageLen(o.Changes)
			b.set(pageKey(key, o.pages), packRow(&rowOutcomePage{changeRows(o.Changes[:n])}))
			o.Changes, err = o.Changes[n:], b.flushIfFull()
		}
		if err := b.finish(err); err != nil {
			return err
		}
	}
	t.set(key, packRow(o.row()))
	return nil
}

// maxPointDeletes is the number of outcomes up to which deleteOutcomes avoids a range scan,
// which would flush the batch.
const maxPointDeletes = 64

// deleteOutcomes deletes a lane's outcomes from first to last inclusive. The range can be huge
// and sparse after a sequence gap.
func (t *txn) deleteOutcomes(n id.Node, lane id.Folder, first, last id.Sequence) (err error) {
	if last >= first && last-first >= maxPointDeletes {
		return reader{t}.each(outcomeKey(n, lane, first), outcomeKey(n, lane, last+1), func(k, _ []byte) error {
			t.delete(k)
			return nil
		})
	}
	for s := first; s <= last && err == nil; s++ {
		err = t.deleteOutcome(n, lane, s)
	}
	return err
}

// deleteOutcome deletes an outcome and its pages, if it exists.
func (t *txn) deleteOutcome(n id.Node, lane id.Folder, s id.Sequence) error {
	o, _, err := reader{t}.briefOutcome(n, lane, s)
	key := outcomeKey(n, lane, s)
	for i := range o.pages {
		t.delete(pageKey(key, i))
	}
	t.delete(key)
	return err
}

func (d reader) outcome(n id.Node, lane id.Folder, s id.Sequence) (outcome, bool, error) {
	o, _, ok, err := d.outcomeUpTo(n, lane, s, math.MaxInt)
	return o, ok, err
}

// outcomeUpTo reads an outcome and returns its weight. It stops once the weight exceeds limit,
// in which case o may be incomplete.
func (d reader) outcomeUpTo(n id.Node, lane id.Folder, s id.Sequence, limit int) (o outcome, weight int, ok bool, err error) {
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
	for i := 0; i < o.pages && weight <= limit && err == nil; i++ {
		var page rowOutcomePage
		if ok, err = d.row(pageKey(key, i), &page); err == nil && !ok {
			err = fmt.Errorf("%w: page %d of the outcome of proposal %s is missing", ErrCorrupt, i, s)
		}
		if start := len(o.Changes); err == nil {
			o.Changes, err = appendChanges(o.Changes, page.Changes)
			weight += weightOf(o.Changes[start:])
		}
	}
	return o, weight, err == nil, err
}

// briefOutcome reads an outcome without its Changes, which can take many megabytes.
func (d reader) briefOutcome(n id.Node, lane id.Folder, s id.Sequence) (outcome, bool, error) {
	b, ok, err := d.r.Get(outcomeKey(n, lane, s))
	if err != nil || !ok {
		return outcome{}, false, err
	}
	head := min(1, len(b))
	if before, _, after, ok := splitChanges(b[head:]); ok {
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
		w.Moved = append(w.Moved, rowMovedDir{bytesOrNil(d.name), bytesOrNil(d.at), bytesOrNil(d.origin), uint64(d.seen), uint64(d.until)})
	}
	return w
}

func changeRows(changes []ChangeOutcome) (rows []rowChangeOutcome) {
	rows = slices.Grow(rows, len(changes))
	for _, c := range changes {
		rows = append(rows, rowChangeOutcome{bytesOrNil(c.Proposed), uint8(c.Kind), bytesOrNil(c.Path), uint64(c.Base.Own),
			uint64(c.Base.Revision), putFixed(c.Base.Hash), c.Conflict, bytesOrNil(c.BasePath), uint8(c.role)})
	}
	return rows
}

// decodeOutcome decodes an outcome row, excluding its pages.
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
