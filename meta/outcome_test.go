package meta

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil"
)

// inVain are deletions of what never was, whose outcomes have that weight at least.
func inVain(weight int) (all []Change) {
	for i := 0; weight > 0; i++ {
		var p id.Path
		for range 15 {
			p = p.Join(fmt.Sprintf("%0250d", i))
		}
		all, weight = append(all, del(p, Base{})), weight-ChangeOutcome{Proposed: p, Path: p}.weight()
	}
	return all
}

// outcomeRows counts the rows of a node's outcomes in the folder, and the bytes of the longest.
func (w *world) outcomeRows(n id.Node) (rows, longest int) {
	w.t.Helper()
	if err := (reader{w.db}).prefix(laneKey(keyOutcome, n, w.folder), func(_, b []byte) error {
		rows, longest = rows+1, max(longest, len(b))
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
	return rows, longest
}

// TestOutcomeInPages: a large outcome is in small rows, which follow its author to a new key and go when he acknowledges
// it, wherever a crash comes.
func TestOutcomeInPages(t *testing.T) {
	t.Parallel()
	w := newUnjudged(t)
	changes := inVain(4 * pageWeight)
	o := w.commit(nodeB, changes...)
	if rows, longest := w.outcomeRows(nodeB); rows < 4 || longest > 2*pageWeight || len(o.Changes) != len(changes) {
		t.Fatalf("%d of %d changes in %d rows of up to %d bytes", len(o.Changes), len(changes), rows, longest)
	}
	for i, ch := range o.Changes {
		if ch.Proposed != changes[i].Path {
			t.Fatalf("change %d is out of its order", i)
		}
	}
	b2 := id.Node{0xb2}
	w.must(w.replace(nodeA, nodeB, b2))
	moved, _, err := reader{w.db}.outcome(b2, w.folder, o.Sequence)
	if rows, _ := w.outcomeRows(nodeB); err != nil || rows != 0 || !reflect.DeepEqual(moved.Changes, o.Changes) {
		t.Errorf("%d rows stay, %d changes came along: %v", rows, len(moved.Changes), err)
	}
	w.must(w.do(b2, CommitCmd{Folder: w.folder, Origin: OriginEdit, Acked: o.Sequence, Changes: []Change{put("f", Base{}, file("a"))}}))
	if rows, _ := w.outcomeRows(b2); rows != 1 {
		t.Errorf("%d rows after it was acknowledged", rows)
	}
	want := dump(t, w.db)
	rapid.Check(t, func(r *rapid.T) {
		if got := replay(t, r, w, rapid.SampledFrom([]int{maxBatch, 1}).Draw(r, "limit")); !bytes.Equal(got, want) {
			r.Fatalf("the stores differ:\n%s", diffLines(got, want))
		}
	})
}

// spend has a node make outcomes that use up all that a commit reads of them, and returns changes that are built on each.
func (w *world) spend(n id.Node) (built []Change) {
	const each = 2 << 20
	for i := range (maxLookbackWeight+maxNamedWeight)/each + 1 {
		built = append(built, put(id.Path(fmt.Sprint("new", i)), own(w.commit(n, inVain(each)...).Sequence), file("one")))
	}
	return built
}

// TestEarlierOutcomesAreBounded: however much an author leaves unacknowledged, a commit holds a bounded weight of it. What he
// builds on a proposal that went as he said is an edit still. Of an outcome that is withheld nothing is assumed: no file goes.
func TestEarlierOutcomesAreBounded(t *testing.T) {
	t.Parallel()
	w := newUnjudged(t)
	w.commit(nodeA, put("a", Base{}, file("a")), put("c", Base{}, file("c")), put("back", Base{}, file("old")))
	first := w.head()
	w.commit(nodeB, mv("a", "b", first))
	plain := w.commit(nodeA, put("plain", Base{}, file("one"))).Sequence
	heavy := w.commit(nodeA, append(inVain(2<<20), edit("a", first, file("followed")), edit("back", first, file("new")))...).Sequence
	built := w.spend(nodeA)

	c := w.underWay(nodeA)
	_, err := c.changes(CommitCmd{Changes: built})
	err = errors.Join(err, c.readUnheard())
	held := 0
	for _, o := range c.earlier {
		held += weightOf(o.Changes)
	}
	if err != nil || held > maxLookbackWeight+maxNamedWeight || len(c.unheard.last) == 0 {
		t.Errorf("%d MiB of outcomes are held, %d names are searched: %v", held>>20, len(c.unheard.last), err)
	}

	w.commit(nodeA, append(built, edit("plain", own(plain), file("two")), edit("back", own(heavy), file("old")), mv("c", "b", first))...)
	w.wantAt("plain", "two")
	live := w.live()
	for _, text := range []string{"followed", "c", "new", "old"} {
		if live[file(text).Content] == "" {
			t.Errorf("%q is in no file:\n%s", text, w.tree())
		}
	}
	w.checkInvariants()
}

// TestEarlierOutcomesOfAnEmptyFolder: those that have no head count too.
func TestEarlierOutcomesOfAnEmptyFolder(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	w := newUnjudged(t)
	built := w.spend(nodeA)
	c := w.underWay(nodeA)
	if err := c.readUnheard(); err != nil || len(c.earlier) > len(built)/2 {
		t.Errorf("%d of %d outcomes are held: %v", len(c.earlier), len(built), err)
	}
}

// TestNumbersLeftOut: outcomes are forgotten across any amount of numbers that a lane has left out.
func TestNumbersLeftOut(t *testing.T) {
	t.Parallel()
	w := newUnjudged(t)
	w.commit(nodeB, inVain(2*pageWeight)...)
	b2 := id.Node{0xb2}
	w.must(w.replace(nodeA, nodeB, b2))
	w.seqs[b2][w.folder] = 1 << 60
	w.must(w.do(b2, CommitCmd{Folder: w.folder, Origin: OriginEdit, Acked: 1 << 60}))
	if rows, _ := w.outcomeRows(b2); rows != 1 {
		t.Errorf("%d rows are left", rows)
	}
	w.seqs[b2][id.Folder{}] = math.MaxUint64 - 1
	w.must(w.do(b2, FeatureCmd{Level: 1}))
}

// TestReasonsAreShort: a refusal does not quote at length what was proposed.
func TestReasonsAreShort(t *testing.T) {
	t.Parallel()
	w := newUnjudged(t)
	for _, c := range []Command{
		TagCmd{Folder: w.folder, Name: strings.Repeat("\x00", 1<<20), Revision: 1},
		CommitCmd{Folder: w.folder, Origin: OriginEdit, Changes: []Change{del(id.Path(strings.Repeat("\x00", id.MaxPath)), Base{})}},
	} {
		if reason := w.reason(w.do(nodeA, c)); reason == "" || len(reason) > maxReason {
			t.Errorf("%T: a reason of %d bytes", c, len(reason))
		}
	}
}
