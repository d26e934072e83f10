package meta

import (
	"fmt"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Whichever read strategy a rollback uses, it must make the same changes in the same order as a
// scan of all versions.
func TestRollbackReadsProperty(t *testing.T) {
	t.Parallel()
	rollbacks, changes := 0, 0
	histories(t, 400, 40, func(w *world, d *dice) {
		n := 0
		var all []*author
		if d.choose(4, "history") == 3 {
			w.historyMode()
		}
		for _, node := range []id.Node{nodeA, nodeB, nodeC} {
			a := newAuthor(w, node, &n, "a", "b", "a-b")
			a.fail = w.t.Fatalf
			all = append(all, a)
		}
		for d.next() {
			a := oneOf(d, "who", all...)
			switch d.choose(8, "what") {
			case 0, 1, 2:
				a.do(d, oneOf(d, "op", "create", "mkdir", "edit", "move", "move", "swap", "delete", "two", "chmod"))
				if last := len(a.queue) - 1; last >= 0 && d.choose(5, "forget") == 4 {
					a.queue[last].Origin = OriginForget
				}
			case 3:
				if len(a.queue) > 0 {
					a.send()
				}
			case 4:
				a.sendAll()
				a.sync()
			case 5:
				w.pruneSome(d)
			default:
				a.sendAll()
				if w.head().IsNone() {
					continue
				}
				root := oneOf[id.Path](d, "under", "", "", "a", "b", "a/b", "a-b", "b/a")
				target := w.nextRetained(id.Revision(d.choose(int(w.head().Revision)+1, "target")))
				if k := w.checkRollback(a.node, root, target); k > 0 {
					rollbacks, changes = rollbacks+1, changes+k
				}
				a.next++
			}
		}
	})
	t.Logf("%d rollbacks of %d changes", rollbacks, changes)
}

// versionPair holds the versions of a path at two revisions.
type versionPair struct{ after, before version }

// checkRollback performs a rollback, verifies its changes and returns their number.
func (w *world) checkRollback(n id.Node, root id.Path, target id.Revision) int {
	w.t.Helper()
	head := w.head().Revision
	want := w.naiveDifferences(root, head, target)
	for _, limit := range []int{-1, maxTouched} {
		if got := w.differences(root, head, target, limit); !slices.Equal(got, want) {
			w.t.Fatalf("limit %d, %q from %s back to %s: %+v\nwant %+v", limit, root, head, target, got, want)
		}
	}
	var to Base
	if target > 0 {
		to = w.at(target)
	}
	o := w.do(n, RollbackCmd{Folder: w.folder, Path: root, Target: to.Revision, TargetHash: to.Hash})
	if o.Kind == Refused { // an ancestor is now a file
		return 0
	}
	var gotChanges, wantChanges []string
	if err := (reader{w.db}).changes(w.folder, head+1, func(v version) error {
		if v.Path.Within(root) {
			gotChanges = append(gotChanges, fmt.Sprintf("%s %+v", v.Path, v.Entry))
		}
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
	for _, x := range want {
		wantChanges = append(wantChanges, fmt.Sprintf("%s %+v", x.after.Path, x.before.Entry))
	}
	if !slices.Equal(gotChanges, wantChanges) {
		w.t.Fatalf("%q from %s back to %s changed %q\nwant %q", root, head, target, gotChanges, wantChanges)
	}
	return len(gotChanges)
}

func (w *world) differences(root id.Path, newRev, oldRev id.Revision, limit int) (out []versionPair) {
	w.t.Helper()
	if err := (reader{w.db}).differences(w.folder, root, newRev, oldRev, limit, func(after, before version) error {
		out = append(out, versionPair{after, before})
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
	return out
}

// naiveDifferences is a reference implementation of reader.differences that reads every
// version.
func (w *world) naiveDifferences(root id.Path, newRev, oldRev id.Revision) (out []versionPair) {
	w.t.Helper()
	var all []versionPair
	if err := (reader{w.db}).prefix(folderKey(keyVersion, w.folder), func(k, b []byte) error {
		p, r, _ := parseVersionKey(k)
		if r > newRev || !p.Within(root) {
			return nil
		}
		v, err := decodeVersion(p, r, b)
		if len(all) == 0 || all[len(all)-1].after.Path != p {
			all = append(all, versionPair{after: v, before: version{Version: Version{Path: p}}})
		}
		if x := &all[len(all)-1]; r <= oldRev && x.before.Revision == 0 {
			x.before = v
		}
		return err
	}); err != nil {
		w.t.Fatal(err)
	}
	for _, x := range all {
		if x.after.Entry != x.before.Entry {
			out = append(out, x)
		}
	}
	return out
}

// A rollback must read only the paths that changed. The test corrupts the row of an unchanged
// path.
func TestRollbackReadsOnlyChangedPaths(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/a", Base{}, file("one")), put("d/b", Base{}, file("one")))
	first := w.head()
	w.commit(nodeA, edit("d/a", first, file("two")))
	b := w.db.NewBatch()
	b.Set(versionKey(w.folder, "d/b", 1), nil)
	if err := b.Commit(false); err != nil {
		t.Fatal(err)
	}
	for _, p := range []id.Path{"", "d"} {
		w.must(w.do(nodeB, RollbackCmd{Folder: w.folder, Path: p, Target: first.Revision, TargetHash: first.Hash}))
		if v, _, err := (reader{w.db}).at(w.folder, "d/a", w.head().Revision); err != nil || v.Entry != file("one") {
			t.Errorf("%+v, %v", v, err)
		}
		w.commit(nodeA, edit("d/a", w.head(), file("two")))
	}
}

// A comparison scans the tree if that is smaller than the relevant part of the revision index.
func TestCompareStrategy(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	all := []Change{put("d", Base{}, dir()), put("d/f", Base{}, file("x")), put("e", Base{}, dir())}
	for i := range 2 * freeSteps {
		all = append(all, put(id.Path(fmt.Sprint("e/", i)), Base{}, file("x")))
	}
	w.commit(nodeA, all...)
	edits := func(n int, e Entry) {
		var out []Change
		for _, c := range all[3 : 3+n] {
			out = append(out, edit(c.Path, w.head(), e))
		}
		w.commit(nodeA, out...)
	}
	want := func(root id.Path, oldRev id.Revision, touched bool) {
		t.Helper()
		head := w.head().Revision
		if _, ok, err := (reader{w.db}).touched(w.folder, root, oldRev, head, maxTouched); err != nil || ok != touched {
			t.Errorf("touched(%q, since %s) = %v, %v", root, oldRev, ok, err)
		}
		if got := w.differences(root, head, oldRev, maxTouched); !slices.Equal(got, w.naiveDifferences(root, head, oldRev)) {
			t.Errorf("differences(%q, since %s) is wrong: %+v", root, oldRev, got)
		}
	}
	edits(freeSteps+9, file("y"))
	want("", 1, true)
	edits(2*freeSteps, file("one"))
	edits(2*freeSteps, file("two"))
	want("", 3, true)
	want("", 1, false)
	want("d", 1, true)
	for i := range freeSteps {
		w.commit(nodeA, edit("d/f", w.head(), file(fmt.Sprint("c", i%2))))
	}
	want("d/f", 1, false)
	want("d", 1, false)
	want("e/0", w.head().Revision-9, true)
}

func TestRollback(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/a", Base{}, file("one")), put("f", Base{}, file("one")))
	w.commit(nodeA, edit("d/a", w.head(), file("two")), put("d/b", Base{}, file("x")), del("f", w.head()))
	w.commit(nodeA, del("d", w.head()), put("d", own(3), file("z")))
	states := []string{"", w.treeAt(1), w.treeAt(2), w.treeAt(3)}
	roll := func(p id.Path, r id.Revision) Outcome {
		t.Helper()
		return w.must(w.do(nodeB, RollbackCmd{Folder: w.folder, Path: p, Target: r, TargetHash: w.at(r).Hash}))
	}
	for _, r := range []id.Revision{1, 3, 2, 1, 3} {
		before := w.head().Revision
		if o := roll("", r); o.Revision != before+1 {
			t.Errorf("unexpected outcome: %+v", o)
		}
		if got := w.tree(); got != states[r] {
			t.Errorf("rollback to %d:\n%s\nwant:\n%s", r, got, states[r])
		}
		w.checkInvariants()
	}
	if o := roll("", 3); o.Kind != Unchanged || o.Revision != 0 {
		t.Errorf("unexpected outcome: %+v", o)
	}
	roll("d", 1)
	w.wantTree("d: /", "d/a: one")
	w.commit(nodeA, del("d", w.head()))
	roll("d/a", 2)
	w.wantTree("d: /", "d/a: two")
	roll("f", 1)
	w.wantTree("d: /", "d/a: two", "f: one")
	if o := w.do(nodeB, RollbackCmd{Folder: w.folder, Target: 1, TargetHash: [8]byte{1}}); o.Kind != Refused {
		t.Errorf("got %+v, want Refused", o)
	}
	w.commit(nodeA, del("d", w.head()), put("d", w.head(), file("z")))
	if o := w.do(nodeB, RollbackCmd{Folder: w.folder, Path: "d/a", Target: 1, TargetHash: w.at(1).Hash}); o.Kind != Refused {
		t.Errorf("got %+v, want Refused", o)
	}
	if o := w.must(w.do(nodeB, RollbackCmd{Folder: w.folder})); o.Revision == 0 {
		t.Errorf("unexpected outcome: %+v", o)
	}
	w.wantTree()
	w.checkInvariants()
}

// Proposing a rollback does not mean that the node has seen the restored version, so its
// concurrent edit conflicts.
func TestEditAgainstRollback(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", Base{}, file("one")))
	w.commit(nodeA, edit("f", w.head(), file("two")))
	b := w.head()
	w.must(w.do(nodeB, RollbackCmd{Folder: w.folder, Target: 1, TargetHash: w.at(1).Hash}))
	w.commit(nodeB, edit("f", b, file("three")))
	w.wantTree("f: one", "f (conflict b r4): three")
}

// An undelete may have been planned on a stale node, so it must not replace what was created since.
func TestUndeleteOnlyCreates(t *testing.T) {
	t.Parallel()
	w := newUncheckedWorld(t)
	paths := []id.Path{"blocked/f", "gone/f", "taken"}
	for _, p := range append([]id.Path{"gone/unlisted"}, paths...) {
		w.must(w.commit(nodeA, put(p, Base{}, link("old"))))
	}
	old := w.head()
	w.must(w.from(nodeA, old, del("blocked", old), del("gone", old), del("taken", old)))
	w.must(w.commit(nodeB, put("blocked", w.head(), link("new")), put("taken", w.head(), link("new"))))

	cmd := RollbackCmd{Folder: w.folder, Target: old.Revision, TargetHash: old.Hash, Undelete: append(paths, "never/existed", "gone/f")}
	if o := w.do(nodeA, cmd); o.Reason != ReasonUnsupported {
		t.Fatalf("below LevelUndelete: %+v", o)
	}
	w.must(w.do(nodeA, FeatureCmd{Level: LevelUndelete}))
	w.must(w.do(nodeA, cmd))
	w.wantTree("blocked: -> new", "gone: /", "gone/f: -> old", "taken: -> new")
	if o := w.do(nodeA, cmd); o.Kind != Unchanged {
		t.Errorf("repeated: %+v", o)
	}
	cmd.Undelete = []id.Path{"gone/unlisted", "../x"}
	if o := w.do(nodeA, cmd); o.Kind != Refused {
		t.Errorf("invalid path: %+v", o)
	}
}
