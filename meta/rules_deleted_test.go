package meta

import "testing"

// A file that one side deletes and the other edits stays, with the edit, whichever is heard of first.
func TestEditedAndDeleted(t *testing.T) {
	t.Parallel()
	one := Base{Revision: 1}
	start := []Change{put("d", Base{}, dir()), put("d/x", Base{}, file("one")), put("f", Base{}, file("one"))}
	edited, conflict := []string{"d: /", "d/x: one", "f: two"}, []string{"edit/delete automatic f"}
	below, conflictBelow := []string{"d: /", "d/x: two", "f: one"}, []string{"edit/delete automatic d/x"}
	for _, tc := range []rule{
		{"edit against delete", []Change{del("f", one)}, []Change{edit("f", one, file("two"))}, edited, conflict},
		{"delete against edit", []Change{edit("f", one, file("two"))}, []Change{del("f", one)}, edited, conflict},
		{"edit against delete of the directory", []Change{del("d", one)}, []Change{edit("d/x", one, file("two"))}, below, conflictBelow},
		{"delete of the directory against edit", []Change{edit("d/x", one, file("two"))}, []Change{del("d", one)}, below, conflictBelow},
	} {
		tc.run(t, start)
	}
}

// Who replaces what others have deleted beside another file makes no edit of that file.
func TestReplacedWhatWasDeletedBeside(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, link("x")))
	w.commit(nodeC, put("a", Base{}, dir()))
	w.from(nodeB, w.head(), del("a (conflict c r2)", w.head()))
	w.commit(nodeC, del("a", own(1)), put("a", own(2), link("y")))
	w.wantTree("a: -> x", "a (conflict c r4): -> y")
	w.wantConflicts("kind resolved a a (conflict c r2)", "create/create open a a (conflict c r4)")
}

// What was deleted beside a file has nothing to do with what its name's user edits later in a directory of the same name.
func TestDeletedBesideAndEditedLater(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, del("d/f", b), put("d", b, file("x")))
	w.commit(nodeB, edit("d/f", b, file("two")))
	w.from(nodeA, w.head(), del("d (conflict b r3)/f", w.head()))
	w.from(nodeA, w.head(), put("d", w.head(), dir()), put("d/f", w.head(), file("three")))
	b = w.head()
	w.from(nodeA, w.head(), del("d/f", b), put("d", b, file("y")))
	w.from(nodeB, b, edit("d/f", b, file("four")))
	w.wantTree("d: y", "d (conflict b r3): /", "d (conflict b r3)/f: four")
	w.wantConflicts("kind open d d (conflict b r3)")
}

// Nor has it with a mode that he gives his own file, which others have deleted, in a directory of the same name.
func TestDeletedBesideAndChangedLater(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, del("d/f", b), put("d", b, file("x")))
	w.commit(nodeB, edit("d/f", b, file("two")))
	w.from(nodeA, w.head(), del("d (conflict b r3)/f", w.head()))
	w.from(nodeA, w.head(), put("d", w.head(), dir()), put("d/f", w.head(), file("three")))
	b = w.head()
	w.from(nodeB, b, edit("d/f", b, file("four")))
	w.from(nodeA, w.head(), del("d/f", w.head()), put("d", w.head(), file("y")))
	w.from(nodeB, b, chmod("d/f", own(2), file("four"), 0o600))
	w.wantTree("d: y", "d (conflict b r3): /", "d (conflict b r3)/f: four 600")
	w.wantConflicts("kind open d d (conflict b r3)")
}

// A user has deleted his directory, which was beside others'. The one that he makes then is new: it is one with theirs, and their files stay.
func TestMadeAgainAfterTheDirectoryBeside(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, put("a", b, dir()), put("a/f", Base{}, file("theirs")))
	w.commit(nodeB, edit("a", b, file("two")))
	w.commit(nodeB, put("a", own(1), dir()), put("a/g", Base{}, file("g")))
	w.commit(nodeB, put("a/f", Base{}, file("three")))
	w.commit(nodeB, del("a/f", own(3)), del("a/g", own(2)), del("a", own(2)))
	w.commit(nodeB, put("a", own(4), dir()))
	w.commit(nodeB, put("a/f", own(4), file("four")))
	w.wantTree("a: /", "a/f: theirs", "a/f (conflict b r7): four")
}

// The same for what he makes again of a name that he had moved away.
func TestMadeAgainWhereHeMovedAway(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, put("a", b, dir()), put("a/f", Base{}, file("theirs")))
	w.commit(nodeB, edit("a", b, file("two")))
	w.commit(nodeB, put("a", own(1), dir()), put("a/f", own(1), file("three")))
	w.commit(nodeB, mv("a/f", "g", own(2)), del("a", own(2)))
	w.commit(nodeB, put("a", own(3), dir()))
	w.commit(nodeB, put("a/f", own(3), file("four")))
	w.wantTree("a: /", "a/f: theirs", "a/f (conflict b r6): four", "g: three")
}

// He deletes a directory that others have renamed, and makes it again: what he puts there is in the new one, wherever he had deleted that name.
func TestMadeAgainInADirectoryThatTookAPlace(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("b", Base{}, dir()), put("b/e", Base{}, file("one")), put("p", Base{}, dir()), put("p/f", Base{}, file("two")))
	b := w.head()
	w.from(nodeC, b, put("b/f", b, file("three")))
	w.from(nodeC, b, del("b/f", own(1)))
	w.from(nodeA, w.head(), put("b/g", w.head(), file("four")))
	w.from(nodeA, w.head(), mv("p", "q", w.head()))
	w.from(nodeA, w.head(), mv("b", "p", w.head()))
	w.from(nodeC, b, del("b/e", b), del("b", b))
	w.commit(nodeC, put("b", own(3), dir()), put("b/f", own(3), file("five")))
	w.wantTree("b: /", "b/f: five", "p: /", "p/g: four", "q: /", "q/f: two")
}

// His edit goes to where others have moved a file, though the same commit moves another one into its place by another name.
func TestEditedWhereAnotherOneCame(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("b", Base{}, dir()), put("p", Base{}, dir()), put("p/f", Base{}, file("one")), put("x", Base{}, file("two")))
	b := w.head()
	w.from(nodeA, b, mv("p", "q", b))
	w.from(nodeA, w.head(), mv("b", "p", w.head()))
	w.from(nodeC, b, mv("x", "b/f", b), edit("p/f", b, file("three")))
	w.wantTree("p: /", "p/f: two", "q: /", "q/f: three")
	w.wantConflicts()
}
