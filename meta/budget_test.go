package meta

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil"
)

// startCommit starts the node's next commit so that a test can inspect it. It is never
// finished.
func (w *world) startCommit(n id.Node) *commit {
	w.t.Helper()
	x := newTxn(w.db, maxBatch)
	w.t.Cleanup(func() { _ = x.close() })
	c, err := newCommit(x, w.folder, Envelope{Node: n, Sequence: w.seqs[n][w.folder] + 1}, 0)
	if err != nil {
		w.t.Fatal(err)
	}
	return c
}

// numbered returns n copies of like, with the paths like.Path/0, like.Path/1 and so on.
func numbered(n int, like Change) (all []Change) {
	for i := range n {
		ch := like
		ch.Path = like.Path.Join(fmt.Sprint(i))
		all = append(all, ch)
	}
	return all
}

// Repeatedly deleting or moving a directory of unseen files must not grow the outcome without
// bound. Once the limit is reached, the directory stays in place but changes to files still
// apply.
func TestOutcomeWeightLimit(t *testing.T) {
	t.Parallel()
	files := numbered(1500, put(id.Path("d/"+strings.Repeat("n", 160)), Base{}, file("a")))
	for name, again := range map[string][]Change{
		"deleted": {del("d", Base{})},
		"moved":   {mv("d", "e", Base{}), mv("e", "d", Base{})},
	} {
		t.Run(name, func(t *testing.T) {
			if name == "moved" {
				testutil.SkipUnlessExtended(t)
			}
			t.Parallel()
			w := newUncheckedWorld(t)
			w.commit(nodeA, append(files[:len(files):len(files)], put("x", Base{}, file("x")), put("y", Base{}, file("y")))...)
			o := w.from(nodeB, Base{}, append(slices.Repeat(again, 2*maxOutcomeWeight>>20), del("x", w.head()), mv("y", "z", w.head()))...)
			if weight := weightOf(o.Changes); weight < maxOutcomeWeight || weight > maxOutcomeWeight+3<<20 {
				t.Errorf("outcome weight is %d MiB, want about maxOutcomeWeight", weight>>20)
			}
			if live := w.live(); live[file("a").Content] == "" || live[file("x").Content] != "" || live[file("y").Content] != "z" {
				t.Errorf("unexpected files at the head: %.40q", slices.Collect(maps.Values(live)))
			}
			w.checkInvariants()
		})
	}
}

// Repeated moves of a directory stop at maxWalked even if they add nothing to the outcome.
func TestWalkLimit(t *testing.T) {
	t.Parallel()
	w := newUncheckedWorld(t)
	w.commit(nodeA, numbered(10, put("d", Base{}, file("a")))...)
	c, head := w.startCommit(nodeB), w.head()
	c.walked = maxWalked - 10
	_, err := c.changes(CommitCmd{Seen: head, Changes: []Change{mv("d", "e", head), mv("e", "f", own(c.seq)), put("e", own(c.seq), file("b"))}})
	if v, _, _ := c.newest("e/9"); err != nil || !v.live() || c.walked > maxWalked+10 {
		t.Errorf("walked %d paths over the limit; e/9 = %+v, %v", c.walked-maxWalked, v, err)
	}
}

// A commit that exceeds a hard limit is refused and leaves nothing in the store except its
// outcome.
func TestOverBudgetCommitIsRefused(t *testing.T) {
	t.Parallel()
	const n = 2 * maxLongNames / id.MaxPath
	long := noopDeletes(1)[0].Path
	followed := func(w *world, to id.Path) Base { // returns a base from before d was moved
		w.commit(nodeA, put("d", Base{}, dir()))
		first := w.head()
		w.commit(nodeA, mv("d", to, first))
		return first
	}
	for name, prepare := range map[string]func(w *world) []Change{
		"created, then moved to a long path": func(w *world) []Change {
			return append(numbered(n, put("d", followed(w, "e"), file("a"))), mv("e", long, w.head()))
		},
		"redirected to a long path": func(w *world) []Change {
			return numbered(n, put("d", followed(w, long), file("a")))
		},
		"unseen files moved to a long path": func(w *world) []Change {
			w.commit(nodeA, numbered(n, put("d", Base{}, file("a")))...)
			return []Change{put("x", Base{}, file("x")), mv("d", long, w.head())}
		},
		"many conflicts at one path": func(w *world) []Change {
			w.commit(nodeA, put("p", Base{}, file("a")))
			first := w.head()
			w.commit(nodeA, mv("p", "x", first))
			s := w.commit(nodeB, edit("p", first, file("b"))).Sequence
			w.commit(nodeA, edit("x", w.head(), file("c")))
			all := numbered(maxOpenedAtPath+1, Change{})
			for i := range all {
				all[i] = edit("p", own(s), file(fmt.Sprint(i)))
			}
			return all
		},
	} {
		t.Run(name, func(t *testing.T) {
			if strings.HasSuffix(name, "long path") {
				testutil.SkipUnlessExtended(t)
			}
			t.Parallel()
			w := newUncheckedWorld(t)
			changes := prepare(w)
			w.m.limit = 64 << 10 // force spilling
			before := w.history()
			if o := w.do(nodeB, CommitCmd{Folder: w.folder, Origin: OriginEdit, Changes: changes}); o.Kind != Refused || o.Reason != errOverBudget.Error() {
				t.Fatalf("got outcome %d %q with %d changes, want errOverBudget", o.Kind, o.Reason, len(o.Changes))
			}
			if after := w.history(); !bytes.Equal(before, after) {
				t.Errorf("the refused commit changed history:\n%s", diffLines(before, after))
			}
			w.commit(nodeB, put("next", Base{}, file("n")))
			w.checkInvariants()
		})
	}
}

// history dumps the store without the applied index, lanes and outcomes.
func (w *world) history() []byte {
	rows := bytes.SplitAfter(dump(w.t, w.db), []byte("\n"))
	return bytes.Join(slices.DeleteFunc(rows, func(row []byte) bool {
		return slices.ContainsFunc([]byte{keyApplied, keyLane, keyOutcome}, func(k byte) bool { return bytes.HasPrefix(row, fmt.Appendf(nil, "%02x", k)) })
	}), nil)
}

// A commit that repeatedly scans a path's versions stops at maxScanned.
func TestScanLimit(t *testing.T) {
	t.Parallel()
	const versions = 100
	w := newUncheckedWorld(t)
	w.commit(nodeA, put("f", Base{}, file("first")))
	first := w.head()
	for i := range versions {
		w.commit(nodeA, edit("f", w.head(), file(fmt.Sprint(i))))
	}
	w.commit(nodeA, del("f", w.head()))
	c := w.startCommit(nodeB)
	c.scanned = maxScanned - 10*versions
	_, err := c.changes(CommitCmd{Changes: slices.Repeat([]Change{del("f", first)}, 100)})
	if !errors.Is(err, errOverBudget) || c.scanned > maxScanned+2*versions {
		t.Errorf("scanned %d versions over the limit; got %v, want errOverBudget", c.scanned-maxScanned, err)
	}
}

// Each level of a deep tree is deleted and has another directory merged into its parent.
// Placing an edit below it must not search twice per level, which would take exponential time.
func TestNestedMergeSearchIsBounded(t *testing.T) {
	t.Parallel()
	const depth = 16
	w := newUncheckedWorld(t)
	deep := id.Path("top")
	for i := range depth {
		deep = deep.Join(fmt.Sprint(i))
	}
	f := deep.Join("f")
	w.commit(nodeA, put("last", Base{}, dir()), put(f, Base{}, file("one")))
	first := w.head()
	step := func(ch func(Base) Change) { w.from(nodeA, w.head(), ch(w.head())) }
	step(func(b Base) Change { return del(f, b) })
	for p := deep; p != "top"; p = p.Dir() {
		merged := id.Path("last").Join(p.Base())
		step(func(b Base) Change { return del(p, b) })
		step(func(b Base) Change { return put(merged, b, dir()) })
		step(func(b Base) Change { return mv(merged, p.Dir(), b) })
	}
	step(func(b Base) Change { return mv("top", "last", b) })

	c := w.startCommit(nodeB)
	_, err := c.changes(CommitCmd{Changes: []Change{edit(f, first, file("two"))}})
	if scans := c.scanned / seekCost; err != nil || scans > 4*maxHops*depth {
		t.Fatalf("performed %d scans: %v", scans, err)
	}
	w.from(nodeB, first, edit(f, first, file("two")))
	if w.live()[file("two").Content] == "" {
		t.Errorf("the edit was lost:\n%s", w.tree())
	}
	w.checkInvariants()
}

// The cost of an edit must not grow with the number of unacknowledged edits before it, whether
// or not they conflicted.
func TestLongQueueIsNotReadAgain(t *testing.T) {
	t.Parallel()
	for _, conflicting := range []bool{false, true} {
		w := newUncheckedWorld(t)
		w.commit(nodeA, put("d/f", Base{}, file("one")))
		seen := w.head()
		if conflicting {
			w.commit(nodeA, edit("d/f", seen, file("theirs")))
		}
		base := seen
		for i := range 50 {
			base = own(w.from(nodeB, seen, edit("d/f", base, file(fmt.Sprint(i)))).Sequence)
		}
		c := w.startCommit(nodeB)
		_, err := c.changes(CommitCmd{Seen: seen, Changes: []Change{edit("d/f", base, file("next")), put("d/new", base, file("new"))}})
		if err != nil || len(c.earlier) > 2 {
			t.Errorf("read %d outcomes, want at most 2: %v", len(c.earlier), err)
		}
	}
}

// A rollback that has used up its scan budget must treat an entry as not found. An error at
// that stage would stop the node.
func TestRollbackScanLimit(t *testing.T) {
	t.Parallel()
	w := newUncheckedWorld(t)
	target := w.commit(nodeA, put("f", Base{}, file("one"))).Revision
	w.commit(nodeA, mv("f", "g", w.head()))
	for scanned, want := range map[int]id.Path{0: "f", maxScanned: ""} {
		c := w.startCommit(nodeB)
		c.undo, c.scanned = &undoing{target: target}, scanned
		if at, err := c.undone("g"); err != nil || at != want {
			t.Errorf("with %d versions scanned: undone() = %q, %v", scanned, at, err)
		}
	}
}
