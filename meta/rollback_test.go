package meta

import (
	"fmt"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// A rollback changes what differs when all versions of all paths are read, in the same order,
// whatever it reads itself: of equal logs it must make equal stores.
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
				under := oneOf[id.Path](d, "under", "", "", "a", "b", "a/b", "a-b", "b/a")
				target := w.keptFrom(id.Revision(d.choose(int(w.head().Revision)+1, "target")))
				if k := w.rollsBack(a.node, under, target); k > 0 {
					rollbacks, changes = rollbacks+1, changes+k
				}
				a.next++
			}
		}
	})
	t.Logf("%d rollbacks of %d changes", rollbacks, changes)
}

// differing are the versions of a path at two revisions.
type differing struct{ now, then version }

// rollsBack compares what a rollback changes with what it should, and returns how much that is.
func (w *world) rollsBack(n id.Node, under id.Path, target id.Revision) int {
	w.t.Helper()
	head := w.head().Revision
	want := w.everyPath(under, head, target)
	for _, most := range []int{-1, maxTouched} {
		if got := w.differences(under, head, target, most); !slices.Equal(got, want) {
			w.t.Fatalf("most %d, %q from %s back to %s: %+v\nwant %+v", most, under, head, target, got, want)
		}
	}
	var to Base
	if target > 0 {
		to = w.at(target)
	}
	o := w.do(n, RollbackCmd{Folder: w.folder, Path: under, Target: to.Revision, TargetHash: to.Hash})
	if o.Kind == Refused { // a file is above it now
		return 0
	}
	var made, should []string
	if err := (reader{w.db}).changes(w.folder, head+1, func(v version) error {
		if v.Path.Within(under) {
			made = append(made, fmt.Sprintf("%s %+v", v.Path, v.Entry))
		}
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
	for _, x := range want {
		should = append(should, fmt.Sprintf("%s %+v", x.now.Path, x.then.Entry))
	}
	if !slices.Equal(made, should) {
		w.t.Fatalf("%q from %s back to %s changed %q\nwant %q", under, head, target, made, should)
	}
	return len(made)
}

func (w *world) differences(under id.Path, now, then id.Revision, most int) (out []differing) {
	w.t.Helper()
	if err := (reader{w.db}).differences(w.folder, under, now, then, most, func(now, then version) error {
		out = append(out, differing{now, then})
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
	return out
}

// everyPath is differences the plain way: from all versions that there are.
func (w *world) everyPath(under id.Path, now, then id.Revision) (out []differing) {
	w.t.Helper()
	var all []differing
	if err := (reader{w.db}).prefix(folderKey(keyVersion, w.folder), func(k, b []byte) error {
		p, r, _ := parseVersionKey(k)
		if r > now || !p.Within(under) {
			return nil
		}
		v, err := decodeVersion(p, r, b)
		if len(all) == 0 || all[len(all)-1].now.Path != p {
			all = append(all, differing{now: v, then: version{Version: Version{Path: p}}})
		}
		if x := &all[len(all)-1]; r <= then && x.then.Revision == 0 {
			x.then = v
		}
		return err
	}); err != nil {
		w.t.Fatal(err)
	}
	for _, x := range all {
		if x.now.Entry != x.then.Entry {
			out = append(out, x)
		}
	}
	return out
}

// A rollback reads what was touched since, not the whole folder: here a row that cannot be read.
func TestRollbackReadsWhatWasTouched(t *testing.T) {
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

// Where the tree has fewer paths than the revisions since have rows, it is the tree that is read.
func TestTouchedOrTree(t *testing.T) {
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
	want := func(under id.Path, then id.Revision, touched bool) {
		t.Helper()
		head := w.head().Revision
		if _, ok, err := (reader{w.db}).touched(w.folder, under, then, head, maxTouched); err != nil || ok != touched {
			t.Errorf("%q since %s: %v, %v", under, then, ok, err)
		}
		if got := w.differences(under, head, then, maxTouched); !slices.Equal(got, w.everyPath(under, head, then)) {
			t.Errorf("%q since %s: %+v", under, then, got)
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
