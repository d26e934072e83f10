package meta

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil"
)

// noopDeletes returns deletes of nonexistent long paths whose outcomes total at least weight.
func noopDeletes(weight int) (all []Change) {
	for i := 0; weight > 0; i++ {
		var p id.Path
		for range 15 {
			p = p.Join(fmt.Sprintf("%0250d", i))
		}
		all, weight = append(all, del(p, Base{})), weight-ChangeOutcome{Proposed: p, Path: p}.weight()
	}
	return all
}

// outcomeRows returns the number of a node's outcome rows and the size in bytes of the largest.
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

// A large outcome is split into pages. They move with a node replacement, are deleted on
// acknowledgement, and are unaffected by crashes.
func TestPagedOutcome(t *testing.T) {
	t.Parallel()
	w := newUncheckedWorld(t)
	changes := noopDeletes(4 * pageWeight)
	o := w.commit(nodeB, changes...)
	if rows, longest := w.outcomeRows(nodeB); rows < 4 || longest > 2*pageWeight || len(o.Changes) != len(changes) {
		t.Fatalf("%d of %d changes in %d rows of up to %d bytes", len(o.Changes), len(changes), rows, longest)
	}
	for i, ch := range o.Changes {
		if ch.Proposed != changes[i].Path {
			t.Fatalf("change %d is out of order", i)
		}
	}
	b2 := id.Node{0xb2}
	w.must(w.replace(nodeA, nodeB, b2))
	moved, _, err := reader{w.db}.outcome(b2, w.folder, o.Sequence)
	if rows, _ := w.outcomeRows(nodeB); err != nil || rows != 0 || !reflect.DeepEqual(moved.Changes, o.Changes) {
		t.Errorf("after replacement: old ID has %d rows, new ID has %d changes: %v", rows, len(moved.Changes), err)
	}
	w.must(w.do(b2, CommitCmd{Folder: w.folder, Origin: OriginEdit, Acked: o.Sequence, Changes: []Change{put("f", Base{}, file("a"))}}))
	if rows, _ := w.outcomeRows(b2); rows != 1 {
		t.Errorf("%d rows after acknowledgement, want 1", rows)
	}
	want := dump(t, w.db)
	rapid.Check(t, func(r *rapid.T) {
		if got := replay(t, r, w, rapid.SampledFrom([]int{maxBatch, 1}).Draw(r, "limit")); !bytes.Equal(got, want) {
			r.Fatalf("the stores differ:\n%s", diffLines(got, want))
		}
	})
}

// exhaustLookback creates more unacknowledged outcomes than one commit may load, and returns
// one change based on each.
func (w *world) exhaustLookback(n id.Node) (built []Change) {
	const each = 2 << 20
	for i := range (maxLookbackWeight+maxNamedWeight)/each + 1 {
		built = append(built, put(id.Path(fmt.Sprint("new", i)), own(w.commit(n, noopDeletes(each)...).Sequence), file("one")))
	}
	return built
}

// A commit loads only a bounded amount of its author's unacknowledged outcomes. Beyond that
// bound, an edit based on a cleanly accepted proposal must still apply normally, and no content
// may be lost.
func TestEarlierOutcomesAreBounded(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	w := newUncheckedWorld(t)
	w.commit(nodeA, put("a", Base{}, file("a")), put("c", Base{}, file("c")), put("back", Base{}, file("old")))
	first := w.head()
	w.commit(nodeB, mv("a", "b", first))
	plain := w.commit(nodeA, put("plain", Base{}, file("one"))).Sequence
	heavy := w.commit(nodeA, append(noopDeletes(2<<20), edit("a", first, file("followed")), edit("back", first, file("new")))...).Sequence
	built := w.exhaustLookback(nodeA)

	c := w.startCommit(nodeA)
	_, err := c.changes(CommitCmd{Changes: built})
	err = errors.Join(err, c.readUnheard())
	loaded := 0
	for _, o := range c.earlier {
		loaded += weightOf(o.Changes)
	}
	if err != nil || loaded > maxLookbackWeight+maxNamedWeight || len(c.unheard.last) == 0 {
		t.Errorf("loaded %d MiB of outcomes and indexed %d paths: %v", loaded>>20, len(c.unheard.last), err)
	}

	w.commit(nodeA, append(built, edit("plain", own(plain), file("two")), edit("back", own(heavy), file("old")), mv("c", "b", first))...)
	w.wantAt("plain", "two")
	live := w.live()
	for _, text := range []string{"followed", "c", "new", "old"} {
		if live[file(text).Content] == "" {
			t.Errorf("content %q was lost:\n%s", text, w.tree())
		}
	}
	w.checkInvariants()
}

// The bound also applies to outcomes from before the folder's first revision.
func TestEarlierOutcomesOfAnEmptyFolder(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	w := newUncheckedWorld(t)
	built := w.exhaustLookback(nodeA)
	c := w.startCommit(nodeA)
	if err := c.readUnheard(); err != nil || len(c.earlier) > len(built)/2 {
		t.Errorf("loaded %d of %d outcomes, want at most half: %v", len(c.earlier), len(built), err)
	}
}

// Deleting acknowledged outcomes must not iterate over a huge sequence gap.
func TestTrimAcrossSequenceGap(t *testing.T) {
	t.Parallel()
	w := newUncheckedWorld(t)
	w.commit(nodeB, noopDeletes(2*pageWeight)...)
	b2 := id.Node{0xb2}
	w.must(w.replace(nodeA, nodeB, b2))
	w.seqs[b2][w.folder] = 1 << 60
	w.must(w.do(b2, CommitCmd{Folder: w.folder, Origin: OriginEdit, Acked: 1 << 60}))
	if rows, _ := w.outcomeRows(b2); rows != 1 {
		t.Errorf("%d outcome rows remain, want 1", rows)
	}
	w.seqs[b2][id.Folder{}] = math.MaxUint64 - 1
	w.must(w.do(b2, FeatureCmd{Level: 1}))
}

// A refusal reason that quotes its input is truncated.
func TestReasonIsTruncated(t *testing.T) {
	t.Parallel()
	w := newUncheckedWorld(t)
	for _, c := range []Command{
		TagCmd{Folder: w.folder, Name: strings.Repeat("\x00", 1<<20), Revision: 1},
		CommitCmd{Folder: w.folder, Origin: OriginEdit, Changes: []Change{del(id.Path(strings.Repeat("\x00", id.MaxPath)), Base{})}},
	} {
		if reason := w.reason(w.do(nodeA, c)); reason == "" || len(reason) > maxReason {
			t.Errorf("%T: reason has %d bytes, want 1 to maxReason", c, len(reason))
		}
	}
}

// Retrying a proposal that has a large outcome must not retain a copy of the outcome for each
// retry.
func TestRetriesRetainNoMemory(t *testing.T) {
	w := newUncheckedWorld(t)
	var first, second []Change
	for i := range 500 {
		p := id.Path(fmt.Sprintf("%0200d", i))
		first, second = append(first, put(p, Base{}, file("a"))), append(second, put(p, Base{}, file("b")))
	}
	w.commit(nodeA, first...)
	if o := w.commit(nodeB, second...); len(o.Changes) != len(second) {
		t.Fatalf("%d changes in the outcome", len(o.Changes))
	}
	live := func() int64 {
		var s runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&s)
		return int64(s.HeapAlloc)
	}
	var repeats []IndexedEntry
	for range 100 {
		w.index++
		repeats = append(repeats, IndexedEntry{w.index, w.log[len(w.log)-1].Data})
	}
	before := live()
	if err := w.m.ApplyBatch(repeats); err != nil {
		t.Fatal(err)
	}
	if growth := live() - before; growth > 8<<20 {
		t.Errorf("heap grew by %d MiB, want at most 8", growth>>20)
	}
	if o, ok := w.m.Result(repeats[0].Index); !ok || o.Kind != Accepted || o.Revision != w.head().Revision {
		t.Errorf("Result(first retry) = %+v, %v; want the original outcome", o, ok)
	}
}
