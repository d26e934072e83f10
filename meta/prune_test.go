package meta

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// newPrunableWorld returns a world at the highest feature level. It has no oracle, because the
// oracle does not support pruning.
func newPrunableWorld(t testing.TB) *world {
	w := newUncheckedWorld(t)
	w.must(w.do(nodeA, FeatureCmd{Level: FeatureLevel}))
	return w
}

// nodeD proposes all prunes, so that they do not disturb the other nodes' sequence numbers.
var nodeD = id.Node{0xd}

func (w *world) prune(ranges ...RevisionRange) Outcome {
	w.t.Helper()
	return w.pruneBy(PruneCmd{Drop: ranges})
}

func (w *world) pruneBy(c PruneCmd) Outcome {
	w.t.Helper()
	if _, ok := w.session[nodeD]; !ok {
		h := id.Digest{0xd}
		w.must(w.do(nodeA, FeatureCmd{Level: FeatureLevel}))
		w.must(w.do(nodeA, InviteCmd{Op: InviteAdd, Hash: h, Expires: w.now.Add(time.Hour)}))
		w.must(w.do(nodeA, NodeCmd{Op: NodeAdmit, Invite: h, Record: NodeRecord{ID: nodeD, Name: "d"}}))
		w.start(nodeD, 0xd)
	}
	w.logf("prune %v, deferred %v, sweep until %v\n", c.Drop, c.DeferSweep, c.SweepUntil)
	c.Folder = w.folder
	return w.must(w.do(nodeD, c))
}

// pruneSome prunes random revisions and checks that the retained ones are unchanged.
func (w *world) pruneSome(d chooser) { w.pruneChecked(someRanges(d, w.head().Revision)...) }

func (w *world) pruneAll() { w.pruneChecked(RevisionRange{1, w.head().Revision}) }

func (w *world) pruneChecked(ranges ...RevisionRange) {
	w.t.Helper()
	defer w.saveTrees()()
	sides, left := w.openSides(), w.contents(map[id.Folder][]RevisionRange{w.folder: ranges})
	w.prune(ranges...)
	if got := w.contents(nil); !slices.Equal(got, left) {
		w.t.Fatalf("%s\nversions after pruning %v:\n%q\nwant:\n%q", w.transcript.String(), ranges, got, left)
	}
	if got := w.openSides(); got != sides {
		w.t.Fatalf("%s\nsides of open conflicts after pruning:\n%s\nwant:\n%s", w.transcript.String(), got, sides)
	}
}

// saveTrees records the tree of every revision. Call the returned function after pruning to
// check that the retained revisions are unchanged.
func (w *world) saveTrees() (check func()) {
	head := w.head().Revision
	if w.savedFolder != w.folder {
		w.savedFolder, w.savedTrees = w.folder, []map[id.Path]Entry{{}}
	}
	for r := id.Revision(len(w.savedTrees)); r <= head; r++ { // these are newer than the last prune
		w.savedTrees = append(w.savedTrees, w.entries(r))
	}
	return func() {
		pruned := prunedSet(w.prunedRanges())
		for r := id.Revision(1); r <= head; r++ {
			if _, isPruned := pruned.find(r); !isPruned && !maps.Equal(w.entries(r), w.savedTrees[r]) {
				w.t.Fatalf("%s\nafter pruning %v, revision %s is\n%v\nwant\n%v", w.transcript.String(), pruned, r, w.entries(r), w.savedTrees[r])
			}
		}
	}
}

// contents lists the versions that would remain after pruning drop.
func (w *world) contents(drop map[id.Folder][]RevisionRange) (out []string) {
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
	if err := v.Conflicts(w.folder, func(x Conflict) error {
		if x.State != ConflictOpen {
			return nil
		}
		s, err := v.Sides(x)
		out = append(out, fmt.Sprint(x.Number, s.Base.Entry, s.Current.Entry, s.Other.Entry))
		return err
	}); err != nil {
		w.t.Fatal(err)
	}
	return strings.Join(out, "\n")
}

func (w *world) prunedRanges() []RevisionRange {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	d, err := v.PrunedRanges(w.folder)
	if err != nil {
		w.t.Fatal(err)
	}
	return d
}

// versions formats the stored versions of p, oldest first.
func (w *world) versions(p id.Path) string {
	w.t.Helper()
	var out []string
	if err := (reader{w.db}).versions(w.folder, p, w.head().Revision, 0, func(v version) (bool, error) {
		s := fmt.Sprintf("%s %s", v.Revision, show(v.Entry))
		if v.gap {
			s = "gap " + s
		}
		if v.discontinuous {
			s = "discontinuous " + s
		}
		out = append(out, s)
		return true, nil
	}); err != nil {
		w.t.Fatal(err)
	}
	slices.Reverse(out)
	return strings.Join(out, ", ")
}

func TestPrune(t *testing.T) {
	t.Parallel()
	w := newPrunableWorld(t)
	w.commit(nodeA, put("f", Base{}, file("c0")), put("g", Base{}, file("x")))
	for i := range 6 { // revisions 2 to 7
		w.commit(nodeA, edit("f", w.head(), file(fmt.Sprint("c", i+1))))
	}
	w.must(w.do(nodeA, TagCmd{Folder: w.folder, Name: "t", Revision: 5}))
	w.prune(RevisionRange{6, 99}, RevisionRange{2, 3}, RevisionRange{3, 5})
	if got := w.prunedRanges(); !slices.Equal(got, []RevisionRange{{2, 4}, {6, 6}}) {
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
		ok, before, after, err := v.Retained(w.folder, r)
		if err != nil || [3]any{ok, before, after} != want {
			t.Errorf("Retained(%s) = %v, %s, %s, %v", r, ok, before, after, err)
		}
	}
	if _, ok, err := v.At(w.folder, "f", 3); ok || err != nil {
		t.Errorf("At returned a version or an error for a pruned revision: %v", err)
	}
	for _, c := range []Command{TagCmd{Folder: w.folder, Name: "u", Revision: 3},
		RollbackCmd{Folder: w.folder, Target: 3, TargetHash: w.at(3).Hash}} {
		if o := w.do(nodeA, c); o.Kind != Refused || !strings.Contains(o.Reason, "revision 3 has been pruned; the nearest retained revisions are 1 and 5") {
			t.Errorf("%T: %+v", c, o)
		}
	}
	if o := w.prune(RevisionRange{2, 4}); o.Kind != Unchanged {
		t.Errorf("got %+v, want Unchanged", o)
	}
	w.must(w.do(nodeA, TagCmd{Folder: w.folder, Name: "t", Remove: true}))
	w.prune(RevisionRange{1, 6})
	if got, want := w.versions("f"), "gap 7 c6"; got != want {
		t.Errorf("versions %s, want %s", got, want)
	}
	if got, want := w.versions("g"), "1 x"; got != want {
		t.Errorf("versions %s, want %s", got, want)
	}
	w.checkInvariants()
}

func TestPruneRequiresFeatureLevel(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", Base{}, file("c0")))
	w.commit(nodeA, edit("f", w.head(), file("c1")))
	if o := w.do(nodeA, PruneCmd{Folder: w.folder, Drop: []RevisionRange{{1, 1}}}); o.Kind != Refused || o.Reason != ReasonUnsupported {
		t.Errorf("unexpected outcome: %+v", o)
	}
}

// someRanges generates random revision ranges to prune.
func someRanges(d chooser, head id.Revision) (out []RevisionRange) {
	for range d.choose(4, "ranges") {
		first := id.Revision(1 + d.choose(int(head)+1, "first"))
		out = append(out, RevisionRange{first, first + id.Revision(d.choose(int(head)+1, "more"))})
	}
	return out
}

// Pruning a concurrent edit must not hide the conflict with it. Here the edited file was
// renamed, so the pruned version survives only under the new name.
func TestConflictWithPrunedEdit(t *testing.T) {
	t.Parallel()
	w := newPrunableWorld(t)
	w.commit(nodeA, put("f", Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, edit("f", b, file("two")))
	w.commit(nodeA, mv("f", "g", w.head()))
	w.prune(RevisionRange{2, 2})
	w.commit(nodeB, edit("f", b, file("three")))
	w.wantTree("g: two", "g (conflict b r4): three")
	w.checkInvariants()
}

// If an edit's base was pruned, both sides are preserved. A move of a deleted directory whose
// base was pruned is refused, so that the author proposes its files as new.
func TestPrunedBase(t *testing.T) {
	t.Parallel()
	w := newPrunableWorld(t)
	w.commit(nodeA, put("f", Base{}, file("x")), put("d", Base{}, dir()))
	w.commit(nodeA, edit("f", w.head(), file("one")), put("d/a", Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, edit("f", b, file("two")))
	w.commit(nodeA, edit("f", w.head(), file("x")), del("d", w.head()))
	w.prune(RevisionRange{2, 3})
	w.commit(nodeB, edit("f", b, file("three")))
	w.wantTree("f: x", "f (conflict b r5): three")
	o := w.from(nodeB, b, mv("d", "e", b))
	if n := len(o.Changes); n == 0 || o.Changes[n-1].Kind != Refused || o.Changes[n-1].Proposed != "e" {
		t.Errorf("unexpected outcome: %+v", o)
	}
}

// A prune planned under a different retention policy is refused.
func TestPruneWithStalePolicy(t *testing.T) {
	t.Parallel()
	w := newPrunableWorld(t)
	w.commit(nodeA, put("f", Base{}, file("c0")))
	for i := range 3 {
		w.commit(nodeA, edit("f", w.head(), file(fmt.Sprint("c", i+1))))
	}
	set := func(policy string) {
		w.must(w.do(nodeA, FolderCmd{Op: FolderSet, ID: w.folder, Options: map[string]string{OptionRetention: policy}}))
	}
	set("last=1")
	planned := PruneCmd{Folder: w.folder, Drop: []RevisionRange{{1, 2}}, Policy: "last=1"}
	set("all=1y")
	if o := w.do(nodeA, planned); o.Kind != Refused || len(w.prunedRanges()) > 0 {
		t.Errorf("got %+v with pruned ranges %v", o, w.prunedRanges())
	}
	set("last=1")
	if o := w.do(nodeA, planned); o.Kind != Accepted || len(w.prunedRanges()) != 1 {
		t.Errorf("got %+v with pruned ranges %v", o, w.prunedRanges())
	}
}

// When a move is refused because its base was pruned, the author's file counts as new. It must
// not be matched with an old version of the destination that had the same content, even by
// moves queued before the refusal was known.
func TestRefusedMoveCountsAsNewFile(t *testing.T) {
	t.Parallel()
	w := newPrunableWorld(t)
	w.commit(nodeA, put("f", Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, put("g", Base{}, file("one")), del("f", b))
	w.commit(nodeA, edit("g", w.head(), file("two")))
	w.prune(RevisionRange{1, 2})
	if o := w.from(nodeB, b, mv("f", "g", b)); len(o.Changes) != 2 || o.Changes[1].Kind != Refused {
		t.Fatalf("unexpected outcome: %+v", o)
	}
	w.from(nodeB, b, mv("g", "h", own(1))) // must not move node a's file
	w.wantTree("g: two")
	w.from(nodeB, b, put("g", own(1), file("one")))
	w.wantTree("g: two", "g (conflict b r4): one")
	w.from(nodeB, b, put("h", own(2), file("one")))
	w.wantTree("g: two", "g (conflict b r4): one", "h: one")
	w.checkInvariants()
}

// A file whose move was refused still counts as new after its author moves it to another
// directory.
func TestRefusedMoveInRenamedDirectory(t *testing.T) {
	t.Parallel()
	w := newPrunableWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, del("d", b), put("d", own(2), file("two")))
	w.commit(nodeA, put("x", Base{}, dir()))
	w.prune(RevisionRange{1, 2})
	w.from(nodeB, b, mv("d/f", "d/g", b))
	o := w.from(nodeB, b, put("e", Base{}, dir()), mv("d/g", "e/g", own(1)), rm("d", b))
	if !slices.ContainsFunc(o.Changes, func(x ChangeOutcome) bool { return x.Proposed == "e/g" && x.Kind == Refused }) {
		t.Errorf("unexpected outcome: %+v", o)
	}
	w.from(nodeB, b, put("e/g", own(2), file("one")))
	w.wantTree("d: two", "e: /", "e/g: one", "x: /")
}

// Replaying a prune that was interrupted between any two batches must give the same store.
func TestInterruptedPrune(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		w := someHistory(t, r)
		if rapid.Bool().Draw(r, "again") {
			w.pruneSome(rapidChooser{r})
		} else {
			w.prune()
		}
		before, db := restored(t, w.db)
		before.limit = 1
		cmd := PruneCmd{Folder: w.folder, Drop: someRanges(rapidChooser{r}, w.head().Revision)}
		w.prune(cmd.Drop...)
		partialPrune(r, db, cmd, rapid.IntRange(0, 30).Draw(r, "rows"))
		v := before.View()
		pruned, err := v.PrunedRanges(w.folder)
		if err := errors.Join(err, v.Close()); err != nil {
			r.Fatal(err)
		}
		if len(pruned) > 0 && len(w.prunedRanges()) == 0 {
			r.Fatalf("the interrupted prune marked %v, but the complete one pruned nothing", pruned)
		}
		if err := before.ApplyBatch(w.log); err != nil {
			r.Fatal(err)
		}
		if got, want := dump(t, db), dump(t, w.db); !bytes.Equal(got, want) {
			r.Fatalf("the stores differ:\n%s", diffLines(got, want))
		}
	})
}

// An error from AfterPruneBatch interrupts a prune, and a new Machine completes it.
func TestAfterPruneBatch(t *testing.T) {
	t.Parallel()
	w := newPrunableWorld(t)
	w.commit(nodeA, put("f", Base{}, file("c0")))
	for i := range 5 {
		w.commit(nodeA, edit("f", w.head(), file(fmt.Sprint("c", i+1))))
	}
	w.must(w.do(nodeA, TagCmd{Folder: w.folder, Name: "t", Revision: 3})) // splits the pruned range in two
	before, db := restored(t, w.db)
	w.prune(RevisionRange{1, 5})
	errCrash, batches := errors.New("ended"), 0
	before.AfterPruneBatch = func() error { batches++; return errCrash }
	if err := before.ApplyBatch(w.log); !errors.Is(err, errCrash) || batches != 1 {
		t.Fatalf("got %v after %d batches, want the injected error after 1", err, batches)
	}
	if bytes.Equal(dump(t, db), dump(t, w.db)) {
		t.Fatal("test setup: the prune completed before it was interrupted")
	}
	m, err := NewMachine(before.dbs, nil)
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

// partialPrune processes the first rows index rows of a prune, one deletion per batch.
func partialPrune(r *rapid.T, db *kv.DB, c PruneCmd, rows int) {
	d := reader{db}
	s, err := d.state(c.Folder)
	if err != nil {
		r.Fatal(err)
	}
	before, after, err := d.planPrune(c, s)
	if err != nil {
		r.Fatal(err)
	}
	p := sweeper{t: newTxn(db, 1), folder: c.Folder, marker: packPruned(before, after, sweepRange{})}
	all, prefix := folderKey(keyVersion, c.Folder), folderKey(keyRevision, c.Folder)
	for _, run := range after {
		if _, ok := before.firstNew(run); !ok {
			continue
		}
		if p.it, err = db.Iter(all, kv.PrefixEnd(all)); err != nil {
			r.Fatal(err)
		}
		p.b = db.NewBatch()
		err := d.each(revisionPrefix(c.Folder, run.First), revisionPrefix(c.Folder, run.Last+2), func(k, _ []byte) error {
			if rows--; rows < 0 {
				return errStop
			}
			return p.sweepPath(id.Path(k[len(prefix)+8:]), id.Revision(binary.BigEndian.Uint64(k[len(prefix):])), run)
		})
		if err != nil && !errors.Is(err, errStop) {
			r.Fatal(err)
		}
		if err := errors.Join(p.it.Close(), p.commit()); err != nil {
			r.Fatal(err)
		}
	}
	if err := p.t.close(); err != nil {
		r.Fatal(err)
	}
}
