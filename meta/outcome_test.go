package meta

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/internal/id"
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
	if err := (reads{w.db}).prefix(laneKey(keyOutcome, n, w.folder), func(_, b []byte) error {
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
	moved, _, err := reads{w.db}.outcome(b2, w.folder, o.Sequence)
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

// TestEarlierOutcomesAreBounded: however much an author leaves unacknowledged, a commit holds a bounded weight of it. What
// he builds on a small outcome behind all that is an edit still; on a large one it is kept beside.
func TestEarlierOutcomesAreBounded(t *testing.T) {
	t.Parallel()
	const each = 4 << 20
	w := newUnjudged(t)
	light := w.commit(nodeA, put("light", Base{}, file("one"))).Sequence
	heavy := w.commit(nodeA, append(inVain(2*lightOutcome), put("heavy", Base{}, file("one")))...).Sequence
	var built []Change
	for i := range maxEarlier/each + 2 {
		built = append(built, put(id.Path(fmt.Sprint("new", i)), own(w.commit(nodeA, inVain(each)...).Sequence), file("one")))
	}

	x := newTxn(w.db, maxBatch)
	c, err := newCommit(x, w.folder, Envelope{Node: nodeA, Sequence: w.seqs[nodeA][w.folder] + 1}, 0)
	if err != nil {
		t.Fatal(err)
	}
	if later, err := c.unheard(); err != nil || len(later) != maxLookbackWeight/each {
		t.Errorf("%d outcomes are searched: %v", len(later), err)
	}
	if _, err := c.changes(CommitCmd{Changes: built}); err != nil || c.earlierWeight > maxEarlier+2*each {
		t.Errorf("%d MiB of outcomes are held: %v", c.earlierWeight>>20, err)
	}
	if err := x.close(); err != nil {
		t.Fatal(err)
	}

	o := w.commit(nodeA, append(built, edit("light", own(light), file("two")), edit("heavy", own(heavy), file("two")))...)
	if len(o.Changes) != 1 || o.Changes[0].Proposed != "heavy" || o.Changes[0].Kind != Copied {
		t.Errorf("outcome: %+v", o.Changes)
	}
	w.checkInvariants()
}
