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
)

// underWay begins the node's next commit, which is never finished.
func (w *world) underWay(n id.Node) *commit {
	w.t.Helper()
	x := newTxn(w.db, maxBatch)
	w.t.Cleanup(func() { _ = x.close() })
	c, err := newCommit(x, w.folder, Envelope{Node: n, Sequence: w.seqs[n][w.folder] + 1}, 0)
	if err != nil {
		w.t.Fatal(err)
	}
	return c
}

// numbered are n changes like one, of numbered names in its path.
func numbered(n int, like Change) (all []Change) {
	for i := range n {
		ch := like
		ch.Path = like.Path.Join(fmt.Sprint(i))
		all = append(all, ch)
	}
	return all
}

// TestFullOutcome: a commit that deletes or moves a directory of others' files again and again has a bounded outcome. Beyond
// that directories stay, and files are judged as ever.
func TestFullOutcome(t *testing.T) {
	t.Parallel()
	files := numbered(1500, put(id.Path("d/"+strings.Repeat("n", 160)), Base{}, file("a")))
	for name, again := range map[string][]Change{
		"deleted": {del("d", Base{})},
		"moved":   {mv("d", "e", Base{}), mv("e", "d", Base{})},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newUnjudged(t)
			w.commit(nodeA, append(files[:len(files):len(files)], put("x", Base{}, file("x")), put("y", Base{}, file("y")))...)
			o := w.from(nodeB, Base{}, append(slices.Repeat(again, 2*maxOutcomeWeight>>20), del("x", w.head()), mv("y", "z", w.head()))...)
			if weight := weightOf(o.Changes); weight < maxOutcomeWeight || weight > maxOutcomeWeight+3<<20 {
				t.Errorf("the outcome weighs %d MiB", weight>>20)
			}
			if live := w.live(); live[file("a").Content] == "" || live[file("x").Content] != "" || live[file("y").Content] != "z" {
				t.Errorf("the files are at %.40q", slices.Collect(maps.Values(live)))
			}
			w.checkInvariants()
		})
	}
}

// TestWalkedTooFar: a directory that its author knows is not moved to and fro without end, though there is nothing to say of that.
func TestWalkedTooFar(t *testing.T) {
	t.Parallel()
	w := newUnjudged(t)
	w.commit(nodeA, numbered(10, put("d", Base{}, file("a")))...)
	c, head := w.underWay(nodeB), w.head()
	c.walked = maxWalked - 10
	_, err := c.changes(CommitCmd{Seen: head, Changes: []Change{mv("d", "e", head), mv("e", "f", own(c.seq)), put("e", own(c.seq), file("b"))}})
	if v, _, _ := c.newest("e/9"); err != nil || !v.live() || c.walked > maxWalked+10 {
		t.Errorf("after %d paths too many: %+v, %v", c.walked-maxWalked, v, err)
	}
}

// TestBurst: a commit of which many times its weight would come is refused, and leaves nothing in the store but that.
func TestBurst(t *testing.T) {
	t.Parallel()
	const n = 2 * maxLongNames / id.MaxPath
	long := inVain(1)[0].Path
	followed := func(w *world, to id.Path) Base { // a base by which d is another directory
		w.commit(nodeA, put("d", Base{}, dir()))
		first := w.head()
		w.commit(nodeA, mv("d", to, first))
		return first
	}
	for name, prepare := range map[string]func(w *world) []Change{
		"taken along to a long name": func(w *world) []Change {
			return append(numbered(n, put("d", followed(w, "e"), file("a"))), mv("e", long, w.head()))
		},
		"sent on to a long name": func(w *world) []Change {
			return numbered(n, put("d", followed(w, long), file("a")))
		},
		"moved unseen to a long name": func(w *world) []Change {
			w.commit(nodeA, numbered(n, put("d", Base{}, file("a")))...)
			return []Change{put("x", Base{}, file("x")), mv("d", long, w.head())}
		},
		"conflicts of one path": func(w *world) []Change {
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
			t.Parallel()
			w := newUnjudged(t)
			changes := prepare(w)
			w.m.limit = 64 << 10 // so that much is spilled
			before := w.history()
			if o := w.do(nodeB, CommitCmd{Folder: w.folder, Origin: OriginEdit, Changes: changes}); o.Kind != Refused || o.Reason != errOverBudget.Error() {
				t.Fatalf("outcome %d %q of %d changes", o.Kind, o.Reason, len(o.Changes))
			}
			if after := w.history(); !bytes.Equal(before, after) {
				t.Errorf("history is another one:\n%s", diffLines(before, after))
			}
			w.commit(nodeB, put("next", Base{}, file("n")))
			w.checkInvariants()
		})
	}
}

// history is every row of the store but those of lanes and the log.
func (w *world) history() []byte {
	rows := bytes.SplitAfter(dump(w.t, w.db), []byte("\n"))
	return bytes.Join(slices.DeleteFunc(rows, func(row []byte) bool {
		return slices.ContainsFunc([]byte{keyApplied, keyLane, keyOutcome}, func(k byte) bool { return bytes.HasPrefix(row, fmt.Appendf(nil, "%02x", k)) })
	}), nil)
}

// TestScannedTooMuch: a commit that goes over the many versions of a path again and again ends at a bound.
func TestScannedTooMuch(t *testing.T) {
	t.Parallel()
	const versions = 100
	w := newUnjudged(t)
	w.commit(nodeA, put("f", Base{}, file("first")))
	first := w.head()
	for i := range versions {
		w.commit(nodeA, edit("f", w.head(), file(fmt.Sprint(i))))
	}
	w.commit(nodeA, del("f", w.head()))
	c := w.underWay(nodeB)
	c.scanned = maxScanned - 10*versions
	_, err := c.changes(CommitCmd{Changes: slices.Repeat([]Change{del("f", first)}, 100)})
	if !errors.Is(err, errOverBudget) || c.scanned > maxScanned+2*versions {
		t.Errorf("after %d versions too many: %v", c.scanned-maxScanned, err)
	}
}

// TestHeirsOfHeirs: the search for where a deleted directory belongs is not made twice for each one above it, though the heir of each
// leads back to the next.
func TestHeirsOfHeirs(t *testing.T) {
	t.Parallel()
	const depth = 16
	w := newUnjudged(t)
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
		heir := id.Path("last").Join(p.Base())
		step(func(b Base) Change { return del(p, b) })
		step(func(b Base) Change { return put(heir, b, dir()) })
		step(func(b Base) Change { return mv(heir, p.Dir(), b) })
	}
	step(func(b Base) Change { return mv("top", "last", b) })

	c := w.underWay(nodeB)
	_, err := c.changes(CommitCmd{Changes: []Change{edit(f, first, file("two"))}})
	if scans := c.scanned / seekCost; err != nil || scans > 4*maxHops*depth {
		t.Fatalf("%d searches: %v", scans, err)
	}
	w.from(nodeB, first, edit(f, first, file("two")))
	if w.live()[file("two").Content] == "" {
		t.Errorf("the edit is in no file:\n%s", w.tree())
	}
	w.checkInvariants()
}

// TestLongQueueIsNotReadAgain: the next save of a file does not cost more for all those before it that its author made while he was cut off,
// whether they went as he said or beside others' work.
func TestLongQueueIsNotReadAgain(t *testing.T) {
	t.Parallel()
	for _, others := range []bool{false, true} {
		w := newUnjudged(t)
		w.commit(nodeA, put("d/f", Base{}, file("one")))
		seen := w.head()
		if others {
			w.commit(nodeA, edit("d/f", seen, file("theirs")))
		}
		base := seen
		for i := range 50 {
			base = own(w.from(nodeB, seen, edit("d/f", base, file(fmt.Sprint(i)))).Sequence)
		}
		c := w.underWay(nodeB)
		_, err := c.changes(CommitCmd{Seen: seen, Changes: []Change{edit("d/f", base, file("next")), put("d/new", base, file("new"))}})
		if err != nil || len(c.earlier) > 2 {
			t.Errorf("%d outcomes were read: %v", len(c.earlier), err)
		}
	}
}

// TestRollbackScannedTooMuch: to a rollback that may read no more an entry has gone nowhere. An error at its end would stop the node.
func TestRollbackScannedTooMuch(t *testing.T) {
	t.Parallel()
	w := newUnjudged(t)
	target := w.commit(nodeA, put("f", Base{}, file("one"))).Revision
	w.commit(nodeA, mv("f", "g", w.head()))
	for scanned, want := range map[int]id.Path{0: "f", maxScanned: ""} {
		c := w.underWay(nodeB)
		c.undo, c.scanned = &undoing{target: target}, scanned
		if at, err := c.undone("g"); err != nil || at != want {
			t.Errorf("after %d versions: at %q, %v", scanned, at, err)
		}
	}
}
