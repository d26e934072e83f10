package meta

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// A rollback must read only the paths that changed. The test corrupts the row of an unchanged
// path.
func TestRollbackReadsOnlyChangedPaths(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", command.Base{}, dir()), put("d/a", command.Base{}, file("one")), put("d/b", command.Base{}, dir()), put("d/c", command.Base{}, dir()), put("d/z", command.Base{}, dir()))
	first := w.head()
	w.commit(nodeA, put("d/a", first, file("two")))
	b := w.db.NewBatch()
	b.Set(w.versionKey("d/z", 1), nil)
	if err := b.Commit(false); err != nil {
		t.Fatal(err)
	}
	for _, p := range []id.Path{"", "d"} {
		w.must(w.do(nodeB, command.RollbackCmd{
			Folder: w.folder, Path: p, Target: first.Revision, TargetHash: first.Hash,
		}))
		view := w.m.View()
		defer view.Close()
		if v, _, err := view.In(w.folder).At("d/a", w.head().Revision); err != nil || v.Entry != file("one") {
			t.Errorf("%+v, %v", v, err)
		}
		w.commit(nodeA, put("d/a", w.head(), file("two")))
	}
}

// The versions that an interrupted rollback has spilled are invisible, and Reload removes them.
func TestInterruptedRollback(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d/a", command.Base{}, file("one")), put("f", command.Base{}, file("one")))
	w.commit(nodeA, mv("d", "f", w.head()), put("g", w.head(), file("x")))
	tree, rows := w.tree(), string(dump(t, w.db))
	crash(t, w.m, w.db, w.encodeAll(w.next(nodeA, w.folder), command.RollbackCmd{
		Folder: w.folder, Target: 1, TargetHash: w.at(1).Hash,
	}))
	if string(dump(t, w.db)) == rows {
		t.Fatal("test setup: nothing was spilled")
	}
	w.equal("tree", w.tree(), tree)
	w.ok(w.m.Reload())
	w.equal("rows", string(dump(t, w.db)), rows)
}

func TestRollback(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", command.Base{}, dir()), put("d/a", command.Base{}, file("one")), put("f", command.Base{}, file("one")))
	w.commit(nodeA, put("d/a", w.head(), file("two")), put("d/b", command.Base{}, file("x")), del("f", w.head()))
	w.commit(nodeA, del("d", w.head()), put("d", w.head(), file("z")))
	states := []string{"", w.treeAt(1), w.treeAt(2), w.treeAt(3)}
	roll := func(p id.Path, r id.Revision) Outcome {
		t.Helper()
		return w.must(w.do(nodeB, command.RollbackCmd{Folder: w.folder, Path: p, Target: r, TargetHash: w.at(r).Hash}))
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
	if o := w.do(nodeB, command.RollbackCmd{Folder: w.folder, Target: 1, TargetHash: [8]byte{1}}); o.Kind != Refused {
		t.Errorf("got %+v, want Refused", o)
	}
	w.commit(nodeA, del("d", w.head()), put("d", w.head(), file("z")))
	if o := w.do(nodeB, command.RollbackCmd{Folder: w.folder, Path: "d/a", Target: 1, TargetHash: w.at(1).Hash}); o.Kind != Refused {
		t.Errorf("got %+v, want Refused", o)
	}
	if o := w.must(w.do(nodeB, command.RollbackCmd{Folder: w.folder})); o.Revision == 0 {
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
	w.commit(nodeA, put("f", command.Base{}, file("one")))
	w.commit(nodeA, put("f", w.head(), file("two")))
	b := w.head()
	w.must(w.do(nodeB, command.RollbackCmd{Folder: w.folder, Target: 1, TargetHash: w.at(1).Hash}))
	w.commit(nodeB, put("f", b, file("three")))
	w.wantTree("f: one", "f (conflict b r4): three")
}

// An undelete may have been planned on a stale node, so it must not replace what was created since.
func TestUndeleteOnlyCreates(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	paths := []id.Path{"blocked/f", "gone/f", "taken"}
	for _, p := range append([]id.Path{"gone/unlisted"}, paths...) {
		w.must(w.commit(nodeA, put(p, command.Base{}, link("old"))))
	}
	old := w.head()
	w.must(w.commit(nodeA, del("blocked", old), del("gone", old), del("taken", old)))
	w.must(w.commit(nodeB, put("blocked", w.head(), link("new")), put("taken", w.head(), link("new"))))

	cmd := command.RollbackCmd{
		Folder: w.folder, Target: old.Revision, TargetHash: old.Hash,
		Undelete: append(paths, "never/existed", "gone/f"),
	}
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
