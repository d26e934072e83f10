package meta

import (
	"testing"
)

// withRenamed has a directory a, with the file a/f, that others have renamed to c. It returns the revision before that.
func withRenamed(t *testing.T) (*world, Base) {
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("a/f", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, mv("a", "c", b))
	return w, b
}

// Two directories of an author that are one in history go when he has deleted both, and not before.
func TestDirectoryGoesWithItsLastName(t *testing.T) {
	t.Parallel()
	w, b := withRenamed(t)
	w.from(nodeB, b, put("c", Base{}, dir()), del("a/f", b))
	w.from(nodeB, b, del("c", own(1)), chmod("a", b, dir(), 0o700))
	w.wantTree("c: / 700")
	w.from(nodeB, b, del("a", own(2)))
	w.wantTree()
}

// A directory that was made again for an edit, which followed others' move, is no second one of its author's.
func TestDirectoryMadeAgainHasNoName(t *testing.T) {
	t.Parallel()
	w, b := withRenamed(t)
	w.from(nodeA, w.head(), del("c", w.head()))
	w.from(nodeB, b, edit("a/f", b, file("two")))
	w.from(nodeB, b, del("a/f", own(1)))
	w.from(nodeB, b, put("c", Base{}, dir()))
	w.from(nodeB, b, del("c", own(3)))
	w.wantTree()
}

// What its author makes in one of two directories that are one stays when he deletes that name in the other, though the commit
// that made it has changed the other one too.
func TestMadeBesideAChangeOfTheOtherDirectory(t *testing.T) {
	t.Parallel()
	for _, first := range []bool{false, true} {
		w, b := withRenamed(t)
		w.from(nodeA, w.head(), del("c/f", w.head()))
		w.from(nodeB, b, put("c", Base{}, dir()))
		changes := []Change{chmod("a", b, dir(), 0o700), put("c/g", Base{}, file("two"))}
		if first {
			changes[0], changes[1] = changes[1], changes[0]
		}
		w.from(nodeB, b, changes...)
		w.from(nodeB, b, del("a/f", b), del("a", own(2)))
		w.wantTree("c: / 700", "c/g: two")
	}
}

// A mode that he gives back to one of the two is a change, though he gave the other one the mode that it has.
func TestModeOfOneOfTwoDirectories(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("b", Base{}, dir()))
	b := w.head()
	w.from(nodeA, b, del("a", b))
	w.from(nodeA, w.head(), mv("b", "a", b))
	w.from(nodeC, b, chmod("a", b, dir(), 0o700))
	w.from(nodeC, b, chmod("b", b, dir(), 0o700))
	w.from(nodeC, b, chmod("b", own(2), dir(), 0o755))
	w.wantTree("a: /")
}

// What is new in a directory that had to go beside a file goes there too, whatever has become of that file.
func TestNewInADirectoryBesideAFileThatWent(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("x", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, put("c", Base{}, file("two")))
	w.from(nodeB, b, put("c", Base{}, dir()))
	w.from(nodeA, w.head(), del("c", w.head()))
	w.from(nodeB, b, put("c/f", Base{}, file("three")))
	w.wantTree("c (conflict b r3): /", "c (conflict b r3)/f: three", "x: one")
}

// An edit that wins against rm -r is on record once, in however many commits that comes.
func TestEditAgainstADeletionInTwoCommits(t *testing.T) {
	t.Parallel()
	w := newDaemons(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("a/f", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, edit("a/f", b, file("two")))
	w.from(nodeB, b, del("a/f", b))
	w.from(nodeB, b, del("a", b))
	w.wantTree("a: /", "a/f: two")
	w.wantConflicts("edit/delete automatic a/f")
}

// He gives a directory the name of one that he has deleted and that stayed: a file in it is not the one that he had in that.
func TestMovedOnFromADirectoryWithAnOldName(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("a/f", Base{}, file("one")), put("b", Base{}, dir()), put("b/f", Base{}, file("two")))
	b := w.head()
	w.from(nodeA, b, del("a/f", b), put("a/new", Base{}, file("x")), mv("b/f", "b/g", b))
	w.from(nodeC, b, edit("a/f", b, file("three")))
	w.from(nodeC, b, mv("a/f", "f", own(1)), del("a", b))
	w.from(nodeC, b, mv("b", "a", b))
	o := w.from(nodeC, b, mv("a/f", "h", own(3)))
	if last := o.Changes[len(o.Changes)-1]; last.Kind != Dropped || last.Path != "a/g" {
		t.Errorf("others had moved it first: %+v", last)
	}
	w.wantConflicts("edit/delete automatic a/f", "rename/rename automatic b/f")
}

// A directory follows others' move, and is given a mode in the same commit: what is in it is his by the new name.
func TestMovedAndGivenAModeWhereOthersHaveMoved(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("p", Base{}, dir()), put("a", Base{}, dir()), put("a/f", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, mv("p", "q", b))
	w.from(nodeB, b, mv("a", "p/x", b), chmod("p/x", own(1), dir(), 0o700))
	w.from(nodeB, b, edit("p/x/f", own(1), file("two")))
	w.wantTree("q: /", "q/x: / 700", "q/x/f: two")
}

// An edit has followed others' rename, and its outcome is forgotten: a later change that found nothing to do says what he calls it.
func TestDeletedAfterAChangeThatWasNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, mv("f", "g", b))
	w.from(nodeA, w.head(), chmod("g", w.head(), file("one"), 0o600))
	w.from(nodeB, b, edit("f", b, file("two")))
	w.from(nodeB, b, chmod("f", own(1), file("two"), 0o600))
	for _, ch := range []Change{put("x", Base{}, file("x")), del("f", own(2))} {
		w.must(w.do(nodeB, CommitCmd{Folder: w.folder, Origin: OriginEdit, Changes: []Change{ch}, Seen: b, Acked: 1}))
	}
	w.wantTree("x: x")
	w.wantConflicts()
}

// Not so where it found another file of his with that content: he has both.
func TestDeletedAfterAChangeThatFoundItsEqual(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, mv("f", "g", b))
	w.from(nodeB, b, put("g", Base{}, file("one")))
	w.from(nodeB, b, edit("g", own(1), file("two")))
	for _, ch := range []Change{edit("f", b, file("two")), del("f", own(3))} {
		w.must(w.do(nodeB, CommitCmd{Folder: w.folder, Origin: OriginEdit, Changes: []Change{ch}, Seen: b, Acked: 2}))
	}
	w.wantTree("g: two")
}

// A name that he has given up is over, though he did not say then that he had heard of it, and does not say now what he has seen.
func TestDirectoryNameIsOverAfterARestart(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()))
	b := w.head()
	w.from(nodeA, b, put("d", b, file("one")))
	b = w.head()
	w.from(nodeB, b, put("d", b, dir()))
	w.from(nodeA, Base{}, del("d", b))
	w.wantTree("d: /")
}

// An edit follows its file into a directory that its author has just deleted, which is made again. What else he makes in the
// directory where he has that file stays there.
func TestNewFileStaysWhereAnEditFollowed(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("a/f", Base{}, file("one")), put("a/next", Base{}, file("old")), put("b", Base{}, dir()))
	b := w.head()
	w.from(nodeC, b, mv("a/f", "b/f", b))
	w.from(nodeC, b, del("b/f", own(1)))
	w.from(nodeA, b, del("a/next", b), del("b", b), edit("a/f", b, file("two")), put("a/new", Base{}, file("three")))
	w.from(nodeA, b, put("a/next", own(2), file("four")), edit("a/new", own(2), file("five")))
	w.wantTree("a: /", "a/new: five", "a/next: four", "b: /", "b/f: two")
}

// What he has moved there is another file than the one that he makes by history's name.
func TestMadeByHistorysNameOfWhatHeMoved(t *testing.T) {
	t.Parallel()
	for _, commits := range []int{1, 2} {
		w := newWorld(t)
		w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")), put("x", Base{}, dir()))
		b := w.head()
		w.from(nodeA, b, mv("x", "y", b))
		changes := []Change{mv("d", "x/e", b), chmod("x/e", own(1), dir(), 0o700)}
		if commits == 2 {
			w.from(nodeB, b, changes...)
			changes = nil
		}
		w.from(nodeB, b, append(changes, put("y", Base{}, dir()), put("y/e", Base{}, dir()), put("y/e/f", Base{}, file("two")))...)
		if got := w.live(); len(got) != 2 {
			t.Errorf("in %d commits the files are %v", commits, got)
		}
	}
}
