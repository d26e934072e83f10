package meta

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Others have moved a file out of a directory. Who renames the directory, not having heard of it,
// has the file under its new name. If he moves it on, their move stays; what he writes there is a file
// of its own, for its old name may be something else on his disk by then.
func TestMovedOutOfADirectoryThatIsRenamed(t *testing.T) {
	t.Parallel()
	for _, k := range []struct {
		name  string
		story func(w *world, b Base)
		want  []string
	}{
		{"edited", func(w *world, b Base) {
			w.from(nodeC, b, mv("c", "d", b))
			w.from(nodeC, b, edit("d/a", own(1), file("two")))
		}, []string{"a: one", "d: /", "d/a: two"}},
		{"moved on", func(w *world, b Base) {
			w.from(nodeC, b, mv("c", "d", b))
			w.from(nodeC, b, mv("d/a", "x", own(1)))
		}, []string{"a: one", "d: /"}},
		{"renamed twice", func(w *world, b Base) {
			w.from(nodeC, b, mv("c", "d", b))
			w.from(nodeC, b, mv("d", "e", own(1)))
			w.from(nodeC, b, edit("e/a", own(2), file("two")))
		}, []string{"a: one", "e: /", "e/a: two"}},
		{"moved in before", func(w *world, b Base) {
			w.from(nodeC, b, mv("c/a", "c/k", b))
			w.from(nodeC, b, mv("c", "d", b))
			w.from(nodeC, b, edit("d/k", own(2), file("two")))
		}, []string{"a: one", "d: /", "d/k: two"}},
		{"moved on after two renames", func(w *world, b Base) {
			w.from(nodeC, b, mv("c", "d", b))
			w.from(nodeC, b, mv("d", "e", own(1)))
			w.from(nodeC, b, mv("e/a", "x", own(2)))
		}, []string{"a: one", "e: /"}},
		{"deleted", func(w *world, b Base) {
			w.from(nodeC, b, mv("c", "d", b))
			w.from(nodeC, b, del("d/a", own(1)), del("d", own(1)))
		}, []string{"a: one"}},
		{"new in its place", func(w *world, b Base) {
			w.from(nodeC, b, mv("c", "d", b))
			w.from(nodeC, b, mv("d/a", "x", own(1)))
			w.from(nodeC, b, put("d/a", own(2), file("two")))
		}, []string{"a: one", "d: /", "d/a: two"}},
		{"in one commit", func(w *world, b Base) {
			w.from(nodeC, b, mv("c", "d", b), edit("d/a", own(1), file("two")))
		}, []string{"a: one", "d: /", "d/a: two"}},
	} {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.commit(nodeA, put("c", Base{}, dir()), put("c/a", Base{}, file("one")))
			b := w.head()
			w.from(nodeB, b, mv("c/a", "a", b))
			k.story(w, b)
			w.wantTree(k.want...)
			w.checkInvariants()
		})
	}
}

// A directory that is merged into one that others have made is moved on with all that is in it.
func TestMergedDirectoryMovedOn(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()))
	b := w.head()
	w.commit(nodeB, put("b", Base{}, file("one")))
	w.commit(nodeB, mv("b", "k", w.head()))
	w.commit(nodeB, put("b", w.head(), dir()), put("b/f", Base{}, file("two")))
	w.from(nodeC, b, mv("a", "b", b))
	w.from(nodeC, b, mv("b", "a", own(1)))
	w.wantTree("a: /", "a/f: two", "k: one")
	w.checkInvariants()
}

// What a rollback has put elsewhere is found there by who exchanges its name with another's, and
// what it has put in its place is not taken for it.
func TestSwapOfWhatWasRolledBack(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeC, put("a", Base{}, file("one")), put("c", Base{}, file("two")))
	first := w.head()
	w.from(nodeC, first, mv("a", "b", first))
	b := w.head()
	w.from(nodeC, b, w.inTurn(nodeC, [][2]id.Path{{"c", "t"}, {"b", "c"}, {"t", "b"}})...)
	later := w.head() // b: two, c: one
	w.must(w.do(nodeB, RollbackCmd{Folder: w.folder, Target: first.Revision, TargetHash: first.Hash}))
	w.from(nodeA, later, mv("c", "t", later), mv("b", "c", later), mv("t", "b", own(1)))
	w.wantTree("b: one", "c: two")
	w.checkInvariants()
}

// What somebody makes in a directory that others have given another name goes there.
func TestMadeInADirectoryThatIsElsewhere(t *testing.T) {
	t.Parallel()
	for _, k := range []struct {
		name  string
		story func(w *world, b Base)
		want  []string
	}{
		{"renamed to another name", func(w *world, b Base) {
			w.from(nodeC, b, mv("a", "y", b))
			w.from(nodeC, b, put("y/new", Base{}, file("two")))
		}, []string{"b: /", "x: /", "x/f: one", "x/new: two"}},
		{"made anew", func(w *world, b Base) {
			w.from(nodeC, b, mv("a", "y", b))
			w.from(nodeC, b, mv("y", "z", own(1)))
			w.from(nodeC, b, put("y", own(2), dir()))
			w.from(nodeC, b, put("y/new", Base{}, file("two")))
		}, []string{"b: /", "y: /", "y/new: two", "z: /", "z/f: one"}},
	} {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.commit(nodeA, put("a", Base{}, dir()), put("a/f", Base{}, file("one")), put("b", Base{}, dir()))
			b := w.head()
			w.from(nodeB, b, mv("a", "x", b))
			k.story(w, b)
			w.wantTree(k.want...)
			w.checkInvariants()
		})
	}
}

// A file that went into others' renamed directory, with an edit of theirs, and that its author has moved on since: what he saves next does
// not go over that edit.
func TestMovedOnWithAnUnseenEdit(t *testing.T) {
	t.Parallel()
	w := newDaemons(t)
	w.commit(nodeA, put("b", Base{}, file("one")), put("c", Base{}, dir()), put("c/a", Base{}, dir()))
	b := w.head()
	w.from(nodeA, b, edit("b", b, file("two")))
	w.from(nodeB, b, mv("c", "a", b))
	w.from(nodeB, b, del("a", own(1)))
	w.from(nodeC, b, mv("b", "c/a/b", b))
	w.from(nodeC, b, mv("c/a", "a", b))
	w.from(nodeC, b, mv("a/b", "a/a", own(2)))
	w.from(nodeC, b, edit("a/a", own(3), file("three")))
	w.wantTree("a: /", "a/a: /", "a/a (conflict c r7): two", "a/a (conflict c r8): three")
}

// A file that others have deleted comes back where its user moved it, in a directory that he made by another name. That is no
// new name of the file's: what he moves on from the same directory is where others have it.
func TestMovedOnFromADirectoryWithWhatCameBack(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("D", Base{}, dir()), put("D/s", Base{}, dir()), put("f", Base{}, file("one")), put("g", Base{}, dir()), put("g/h", Base{}, file("two")))
	b := w.head()
	w.from(nodeB, b, del("f", b), mv("g/h", "k", b), del("D/s", b), mv("D", "E", b))
	w.from(nodeC, b, put("E", Base{}, dir()), put("E/s", Base{}, dir()), mv("g", "E/s/g", b), mv("f", "D/s/y", b))
	w.from(nodeC, b, mv("E/s/g/h", "w", own(1)))
	w.wantTree("E: /", "E/s: /", "E/s/g: /", "E/s/y: one", "k: two")
	w.wantConflicts("edit/delete automatic f", "rename/rename automatic g/h")
	w.checkInvariants()
}
