package reconcile

import (
	"fmt"
	"iter"
	"os"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// treePaths are the paths of the small trees: a directory's, one in it, one beside it.
var treePaths = [...]id.Path{"x", "x/y", "z"}

// smallTree has an entry for each of treePaths.
type smallTree [len(treePaths)]meta.Entry

// smallTrees are all that there are.
func smallTrees() (out []smallTree) {
	kinds := []meta.Entry{entries["absent"], entries["file a"], entries["file b"], entries["dir"], entries["link"]}
	for _, x := range kinds {
		for _, y := range kinds {
			if y.Kind != meta.Absent && x.Kind != meta.Dir {
				continue
			}
			for _, z := range kinds {
				out = append(out, smallTree{x, y, z})
			}
		}
	}
	return out
}

// trouble is what may be with a path besides.
type trouble uint8

const (
	none    trouble = iota
	wins            // an own change made what is recorded, and is under way
	loses           // the same, and somebody else's change comes before it
	blocked         // it cannot be read, until nothing else is left to do
	ignored         // the node's rules leave it out, with all that is in it, where nobody tracks it
	troubles
)

// underWay is an own change that the history has not judged yet.
type underWay struct {
	i        int
	from, to meta.Entry // what it was made from, and made
	late     bool       // the head is another by then
}

// pair is one node with a history beside it that judges each change by the plainest rule that
// loses nothing: what was made from the head replaces it; all else is kept aside.
type pair struct {
	head, disk smallTree
	inos       [len(treePaths)]uint64
	rows       [len(treePaths)]Recorded
	with       [len(treePaths)]trouble
	queue      []underWay // their sequences are 1, 2, 3 …
	history    map[meta.Entry]bool
	next       uint64
}

// free reports whether nothing is in x but what may be there if x becomes e.
func free(t *smallTree, i int, e meta.Entry) bool {
	return i != 0 || e.Kind == meta.Dir || t[1].Kind == meta.Absent
}

// pending is the newest own change that touches a path.
func (w *pair) pending(i int) (seq id.Sequence) {
	for n, q := range w.queue {
		if q.i == i || q.i == 0 && i == 1 && q.to.Kind == meta.Absent {
			seq = id.Sequence(n + 1)
		}
	}
	return seq
}

// unread reports whether a path, or the directory that it is in, cannot be read.
func (w *pair) unread(i int) bool { return w.with[i] == blocked || i == 1 && w.with[0] == blocked }

// hollow reports whether x is a directory with something ignored in it that nobody tracks.
func (w *pair) hollow(i int) bool {
	return i == 0 && w.disk[1].Kind != meta.Absent && w.rows[1].Lineage == Unrecorded && (w.with[0] == ignored || w.with[1] == ignored)
}

// left reports whether the rules leave a path out.
func (w *pair) left(i int) bool {
	return w.rows[i].Lineage == Unrecorded && w.disk[i].Kind != meta.Absent && (w.with[i] == ignored || i == 1 && w.with[0] == ignored || w.hollow(i))
}

// decide asks about one path and does what the answer says. It reports whether anything was
// done, and what is wrong with it.
func (w *pair) decide(i int) (did bool, bad string) {
	h := Head{Revision: 7, Hash: [8]byte{7}, Entry: w.head[i]}
	q, unread := Queue{w.pending(i)}, w.unread(i)
	d := Disk{Stat: statOf(w.disk[i], w.inos[i]), Blocked: unread, Ignored: w.left(i)}
	if !unread {
		d.Entry, d.Hashed = w.disk[i], true
	}
	switch got := Decide(treePaths[i], h, q, w.rows[i], d); got.Action {
	case Nothing:
		return false, ""
	case Adopt:
		w.rows[i] = Recorded{Lineage: Held, Base: got.Base, Entry: got.Entry, Stat: d.Stat}
		if got.Entry.Kind == meta.Absent {
			w.rows[i] = Recorded{}
		}
	case Materialize:
		return w.bring(i, h)
	case Propose:
		if d.Ignored && (w.head[i].Kind == meta.Absent || w.disk[i].Kind == meta.Dir) {
			return true, "what is ignored is proposed"
		}
		w.queue = append(w.queue, underWay{i: i, from: w.rows[i].Entry, to: got.Change.Entry})
		w.history[got.Change.Entry] = true
		w.rows[i] = Recorded{Lineage: Held, Base: meta.Base{Own: id.Sequence(len(w.queue))}, Entry: got.Change.Entry, Stat: d.Stat}
		if got.Change.Op == meta.OpDelete {
			w.rows[i] = Recorded{}
		}
		if len(w.queue) == 1 { // nothing was under way: it is judged at once
			w.outcomes()
		}
	case Wait:
		if got.Why == ForOutcome && q.Sequence != 0 || got.Why == ForAccess && unread || got.Why == ForIgnored && d.Ignored {
			return false, ""
		}
		return true, fmt.Sprintf("%s waits, why %d, for what is not so", treePaths[i], got.Why)
	default:
		return true, fmt.Sprintf("%v: nothing was forgotten", got.Action)
	}
	return true, ""
}

// bring brings the head to a path, once its directory is there, or empty.
func (w *pair) bring(i int, h Head) (did bool, bad string) {
	switch {
	case i == 1 && h.Entry.Kind != meta.Absent && w.disk[0].Kind != meta.Dir:
		return false, ""
	case !free(&w.disk, i, h.Entry) && w.hollow(i) && h.Entry.Kind == meta.Absent:
		w.rows[i] = Recorded{} // it counts as absent
		return true, ""
	case !free(&w.disk, i, h.Entry):
		return false, ""
	case w.unread(i) || w.pending(i) != 0:
		return true, "the head is brought over what nobody has read, or an own change"
	case w.disk[i].Kind != meta.Absent && !w.history[w.disk[i]]:
		return true, "bytes that history does not have are written over"
	}
	w.next++
	w.disk[i], w.inos[i] = h.Entry, w.next
	w.rows[i] = Recorded{Lineage: Held, Base: h.Base(), Entry: h.Entry, Stat: statOf(h.Entry, w.next)}
	if h.Entry.Kind == meta.Absent {
		w.rows[i] = Recorded{}
	}
	return true, ""
}

// outcomes judges all that is under way, and names the revision in the records that it made.
func (w *pair) outcomes() {
	for _, q := range w.queue {
		w.commit(q)
	}
	w.queue = w.queue[:0]
	for i := range w.rows {
		if r := &w.rows[i]; r.Base.Own != 0 {
			r.Base = meta.Base{Revision: 6, Hash: [8]byte{6}}
		}
	}
}

// commit judges a change.
func (w *pair) commit(q underWay) {
	seen := !q.late && q.from == w.head[q.i] || w.head[q.i].Kind == meta.Absent
	if !seen || !free(&w.head, q.i, q.to) {
		return
	}
	if q.i == 1 && q.to.Kind != meta.Absent && w.head[0].Kind != meta.Dir {
		if w.head[0].Kind != meta.Absent {
			return
		}
		w.head[0] = entries["dir"]
	}
	w.head[q.i] = q.to
}

// TestSmallTrees: whatever a small tree is at the head, in the index and on the disk, and whatever
// is with one of its paths, or in the long form with each, the decisions carried out in the order of
// the paths come to an end, where the disk is the head but for what is ignored; no bytes are written
// over that history does not have, and a second run does nothing.
func TestSmallTrees(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	trees, worst, count := smallTrees(), 0, 0
	for with := range allTroubles(os.Getenv("LOCKSTEP_CASES") != "") {
		for _, head := range trees {
			for _, recorded := range trees {
				for _, disk := range trees {
					w, ok := newPair(head, recorded, disk, with)
					if !ok {
						continue
					}
					rounds, bad := w.run()
					if bad != "" {
						t.Fatalf("head %v\nrecorded %v\ndisk %v\nwith %v\n%s", head, recorded, disk, with, bad)
					}
					worst = max(worst, rounds)
					count++
				}
			}
		}
	}
	t.Logf("%d situations of %d trees, at rest after %d rounds at most", count, len(trees), worst)
}

// allTroubles are those of one path at a time, or of several at once too.
func allTroubles(several bool) iter.Seq[[len(treePaths)]trouble] {
	return func(yield func([len(treePaths)]trouble) bool) {
		for x := range troubles {
			for y := range troubles {
				for z := range troubles {
					one := x == none && y == none || x == none && z == none || y == none && z == none
					if (one || several) && !yield([...]trouble{x, y, z}) {
						return
					}
				}
			}
		}
	}
}

// newPair is false for what cannot be.
func newPair(head, recorded, disk smallTree, with [len(treePaths)]trouble) (*pair, bool) {
	w := &pair{head: head, disk: disk, with: with, history: make(map[meta.Entry]bool, 8), next: 10}
	for i, e := range recorded {
		w.inos[i] = 1 // as it was recorded
		if disk[i] != e {
			w.inos[i] = 2
		}
		w.history[e], w.history[head[i]] = true, true
		base := meta.Base{Revision: 5, Hash: [8]byte{5}}
		switch with[i] {
		case wins, loses:
			if e == head[i] || with[i] == loses && head[i].Kind == meta.Absent {
				return nil, false // it is no change, or an edit of what is gone: that wins
			}
			w.queue = append(w.queue, underWay{i: i, from: head[i], to: e, late: with[i] == loses})
			base = meta.Base{Own: id.Sequence(len(w.queue))}
		case blocked:
			if i == 1 && disk[0].Kind != meta.Dir {
				return nil, false // nothing can be there
			}
		}
		if e.Kind != meta.Absent {
			w.rows[i] = Recorded{Lineage: Held, Base: base, Entry: e, Stat: statOf(e, 1)}
		}
	}
	return w, true
}

// run has the node decide until nothing is left to do.
func (w *pair) run() (rounds int, bad string) {
	disk, was := w.disk, w.rows[2].Entry
	alone := disk[2] != was && (w.with[2] == wins || w.with[2] != loses && was == w.head[2])
	for rounds = 1; rounds <= 16; rounds++ {
		busy := false
		for i := range treePaths {
			did, bad := w.decide(i)
			if bad != "" {
				return rounds, bad
			}
			busy = busy || did
		}
		switch {
		case busy:
			continue
		case len(w.queue) > 0:
			w.outcomes()
			continue
		case slices.Contains(w.with[:], blocked):
			for i := range w.with {
				if w.with[i] == blocked {
					w.with[i] = none
				}
			}
			continue
		}
		for i, e := range disk {
			ends, head := w.disk[i], w.head[i]
			stays := w.left(i) && head.Kind == meta.Absent || (w.left(i) || w.hollow(i)) && ends.Kind == meta.Dir && head.Kind != meta.Dir
			if ends != head && !stays {
				return rounds, fmt.Sprintf("%s ends as %v, the head as %v", treePaths[i], ends, head)
			}
			if e.Kind == meta.File && !w.history[e] && ends != e {
				return rounds, fmt.Sprintf("what was at %s is lost", treePaths[i])
			}
		}
		if alone && w.disk[2] != disk[2] {
			return rounds, "a change of z is undone, though nobody else has changed it"
		}
		return rounds, ""
	}
	return rounds, "no end"
}
