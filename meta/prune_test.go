package meta

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func (w *world) prune(ranges ...command.RevisionRange) Outcome {
	w.t.Helper()
	return w.pruneBy(command.PruneCmd{Drop: ranges})
}

func (w *world) pruneBy(c command.PruneCmd) Outcome {
	w.t.Helper()
	c.Folder = w.folder
	return w.must(w.do(nodeA, c))
}

func (w *world) pruneChecked(ranges ...command.RevisionRange) {
	w.t.Helper()
	sides, left := w.openSides(), w.contents(map[id.Folder][]command.RevisionRange{w.folder: ranges})
	w.prune(ranges...)
	if got := w.contents(nil); !slices.Equal(got, left) {
		w.t.Fatalf("versions after pruning %v:\n%q\nwant:\n%q", ranges, got, left)
	}
	if got := w.openSides(); got != sides {
		w.t.Fatalf("sides of open conflicts after pruning:\n%s\nwant:\n%s", got, sides)
	}
}

// contents lists the versions that would remain after pruning drop.
func (w *world) contents(drop map[id.Folder][]command.RevisionRange) (out []string) {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	if err := v.ContentsAfterPrune(drop, func(f id.Folder, x Version) error {
		out = append(out, fmt.Sprint(f, x.Path, x.Revision))
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
	return out
}

// openSides formats the sides of every open conflict.
func (w *world) openSides() string {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	var out []string
	if err := v.In(w.folder).Conflicts(func(x Conflict) error {
		if x.State != ConflictOpen {
			return nil
		}
		s, err := v.In(x.Folder).Sides(x)
		out = append(out, fmt.Sprint(x.Number, s.Base.Entry, s.Current.Entry, s.Other.Entry))
		return err
	}); err != nil {
		w.t.Fatal(err)
	}
	return strings.Join(out, "\n")
}

func (w *world) prunedRanges() []command.RevisionRange {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	d, err := v.In(w.folder).PrunedRanges()
	if err != nil {
		w.t.Fatal(err)
	}
	return d
}

// versions formats the stored versions of p, oldest first.
func (w *world) versions(p id.Path) string {
	w.t.Helper()
	var out []string
	view := w.m.View()
	defer view.Close()
	if err := view.AllContents(func(_ id.Folder, v Version) error {
		if v.Path != p {
			return nil
		}
		s := fmt.Sprintf("%s %s", v.Revision, show(v.Entry))
		if v.AfterGap {
			s = "gap " + s
		}
		out = append(out, s)
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
	slices.Reverse(out)
	return strings.Join(out, ", ")
}

func TestPrune(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", command.Base{}, file("c0")), put("g", command.Base{}, file("x")))
	for i := range 6 { // revisions 2 to 7
		w.commit(nodeA, put("f", w.head(), file(fmt.Sprint("c", i+1))))
	}
	w.must(w.do(nodeA, command.TagCmd{Folder: w.folder, Name: "t", Revision: 5}))
	w.prune(command.RevisionRange{First: 6, Last: 99}, command.RevisionRange{First: 2, Last: 3}, command.RevisionRange{First: 3, Last: 5})
	if got := w.prunedRanges(); !slices.Equal(got, []command.RevisionRange{{First: 2, Last: 4}, {First: 6, Last: 6}}) {
		t.Errorf("pruned ranges = %v, want 2-4 and 6", got)
	}
	if got, want := w.versions("f"), "1 c0, gap 5 c4, gap 7 c6"; got != want {
		t.Errorf("versions %s, want %s", got, want)
	}
	for r, want := range map[id.Revision]string{1: "f: c0\ng: x", 5: "f: c4\ng: x", 7: "f: c6\ng: x"} {
		if got := w.treeAt(r); got != want {
			t.Errorf("revision %s:\n%s", r, got)
		}
	}
	v := w.m.View()
	defer v.Close()
	for r, want := range map[id.Revision][3]any{0: {true, id.Revision(0), id.Revision(0)}, 1: {true, id.Revision(1), id.Revision(1)},
		3: {false, id.Revision(1), id.Revision(5)}, 6: {false, id.Revision(5), id.Revision(7)}, 7: {true, id.Revision(7), id.Revision(7)}} {
		ok, before, after, err := v.In(w.folder).Retained(r)
		if err != nil || [3]any{ok, before, after} != want {
			t.Errorf("Retained(%s) = %v, %s, %s, %v", r, ok, before, after, err)
		}
	}
	if _, ok, err := v.In(w.folder).At("f", 3); ok || err != nil {
		t.Errorf("At returned a version or an error for a pruned revision: %v", err)
	}
	for _, c := range []command.Command{command.TagCmd{Folder: w.folder, Name: "u", Revision: 3},
		command.RollbackCmd{Folder: w.folder, Target: 3, TargetHash: w.at(3).Hash}} {
		if o := w.do(nodeA, c); o.Kind != Refused || !strings.Contains(o.Reason, "revision 3 has been pruned; the nearest retained revisions are 1 and 5") {
			t.Errorf("%T: %+v", c, o)
		}
	}
	if o := w.prune(command.RevisionRange{First: 2, Last: 4}); o.Kind != Unchanged {
		t.Errorf("got %+v, want Unchanged", o)
	}
	w.must(w.do(nodeA, command.TagCmd{Folder: w.folder, Name: "t", Remove: true}))
	w.prune(command.RevisionRange{First: 1, Last: 6})
	if got, want := w.versions("f"), "gap 7 c6"; got != want {
		t.Errorf("versions %s, want %s", got, want)
	}
	if got, want := w.versions("g"), "1 x"; got != want {
		t.Errorf("versions %s, want %s", got, want)
	}
	w.checkInvariants()
}

// Pruning a concurrent edit must not hide the conflict with it. Here the edited file was
// renamed, so the pruned version survives only under the new name.
func TestConflictWithPrunedEdit(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", command.Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, put("f", b, file("two")))
	w.commit(nodeA, mv("f", "g", w.head()))
	w.prune(command.RevisionRange{First: 2, Last: 2})
	w.commit(nodeB, put("f", b, file("three")))
	w.wantTree("g: two", "g (conflict b r4): three")
	w.checkInvariants()
}

// If an edit's base was pruned, both sides are preserved.
func TestPrunedBase(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", command.Base{}, file("one")), put("d/a", command.Base{}, file("one")))
	queued := w.changes(put("f", w.head(), file("three")), put("d/a", w.head(), file("x")))
	w.commit(nodeA, put("f", w.head(), file("two")), del("d", w.head()))
	w.prune(command.RevisionRange{First: 1, Last: 1})
	w.must(w.do(nodeB, command.CommitCmd{Folder: w.folder, Origin: command.OriginEdit, Changes: queued}))
	w.wantTree("d: /", "d/a: x", "f: two", "f (conflict b r3): three")
}

// A prune planned under a different retention policy is refused.
func TestPruneWithStalePolicy(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", command.Base{}, file("c0")))
	for i := range 3 {
		w.commit(nodeA, put("f", w.head(), file(fmt.Sprint("c", i+1))))
	}
	set := func(policy string) {
		w.must(w.do(nodeA, command.FolderCmd{
			Op: command.FolderSet, ID: w.folder, Options: map[string]string{OptionRetention: policy},
		}))
	}
	set("last=1")
	planned := command.PruneCmd{Folder: w.folder, Drop: []command.RevisionRange{{First: 1, Last: 2}}, Policy: "last=1"}
	set("all=1y")
	if o := w.do(nodeA, planned); o.Kind != Refused || len(w.prunedRanges()) > 0 {
		t.Errorf("got %+v with pruned ranges %v", o, w.prunedRanges())
	}
	set("last=1")
	if o := w.do(nodeA, planned); o.Kind != Accepted || len(w.prunedRanges()) != 1 {
		t.Errorf("got %+v with pruned ranges %v", o, w.prunedRanges())
	}
}

// An error from AfterPruneBatch interrupts a prune, and a new Machine completes it.
func TestAfterPruneBatch(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", command.Base{}, file("c0")))
	for i := range 5 {
		w.commit(nodeA, put("f", w.head(), file(fmt.Sprint("c", i+1))))
	}
	w.must(w.do(nodeA, command.TagCmd{Folder: w.folder, Name: "t", Revision: 3})) // splits the pruned range in two
	before, db := restored(t, w.db)
	w.prune(command.RevisionRange{First: 1, Last: 5})
	errCrash, batches := errors.New("ended"), 0
	before.AfterPruneBatch = func() error { batches++; return errCrash }
	if err := before.ApplyBatch(w.log); !errors.Is(err, errCrash) || batches != 1 {
		t.Fatalf("got %v after %d batches, want the injected error after 1", err, batches)
	}
	if bytes.Equal(dump(t, db), dump(t, w.db)) {
		t.Fatal("test setup: the prune completed before it was interrupted")
	}
	m, err := NewStateMachine(before.dbs, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := m.ApplyBatch(w.log); err != nil {
		t.Fatal(err)
	}
	if got, want := dump(t, db), dump(t, w.db); !bytes.Equal(got, want) {
		t.Errorf("the stores differ:\n%s", diffLines(got, want))
	}
}
