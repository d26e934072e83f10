package meta

import "testing"

// A directory was deleted, and a file that was made in its place renamed: that took nothing along,
// and what others put into the directory makes it again.
func TestFileInADirectorysPlaceMovedOn(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, del("d", b))
	w.from(nodeA, w.head(), put("d", Base{}, file("two")))
	w.from(nodeA, w.head(), mv("d", "g", w.head()))
	w.from(nodeB, b, put("d/n", Base{}, file("three")))
	w.wantTree("d: /", "d/n: three", "g: two")
	w.wantConflicts()
}

// The same where the directory had been renamed: what is put into it follows it.
func TestFileInARenamedDirectorysPlaceMovedOn(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, mv("d", "e", b))
	w.from(nodeA, w.head(), put("d", Base{}, file("two")))
	w.from(nodeA, w.head(), mv("d", "g", w.head()))
	w.from(nodeB, b, put("d/n", Base{}, file("three")))
	w.wantTree("e: /", "e/f: one", "e/n: three", "g: two")
	w.wantConflicts()
}

// And where the file was moved to a name that the directory had meanwhile, before it went on.
func TestFileMovedAfterTheDirectoryWhosePlaceItHad(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, mv("d", "e", b))
	w.from(nodeA, w.head(), mv("e", "g", w.head()), put("d", Base{}, file("two")))
	w.from(nodeA, w.head(), mv("d", "e", w.head()))
	w.from(nodeB, b, put("d/n", Base{}, file("three")))
	w.wantTree("e: two", "g: /", "g/f: one", "g/n: three")
	w.wantConflicts()
}

// A directory that is moved into another one, which others had moved into it first, stays where it is,
// and makes no conflict with the file that has taken the other one's place there.
func TestMovedIntoWhatIsAFileInItself(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("e", Base{}, dir()))
	b := w.head()
	w.from(nodeB, b, mv("e", "d/e", b))
	w.from(nodeB, w.head(), del("d/e", w.head()))
	w.from(nodeB, w.head(), put("d/e", Base{}, file("one")))
	w.from(nodeC, b, mv("d", "e/d", b))
	w.wantTree("d: /", "d/e: one")
	w.wantConflicts()
}

// A directory was moved onto another one, in which is what a third user had made, and somebody who has not
// heard of the move makes a file of it: what is in the other one was never in his, and stays.
func TestFileForADirectoryThatWasMovedOntoAnother(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("c", Base{}, dir()))
	w.commit(nodeA, put("b", Base{}, file("one")))
	base := w.head()
	w.from(nodeC, base, put("b", base, dir()), put("b/in", Base{}, file("two")))
	w.from(nodeB, w.head(), mv("b", "a", w.head()))
	seen := w.head()
	w.from(nodeA, base, mv("c", "a", base))
	w.from(nodeB, seen, del("c", seen), put("c", own(2), file("three")))
	w.wantTree("a: /", "a/in: two", "c: three")
}

// Others made a file of a directory; who has not heard of that makes something in it, which begins a copy of the
// directory, and moves a file out of it in the same commit. What is on record is that they deleted the file where it was.
func TestMovedOutOfADirectoryThatIsAFile(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, del("d/f", b), put("d", b, file("two")))
	deleted := w.head()
	w.from(nodeB, b, put("d/n", Base{}, dir()), mv("d/f", "g", b))
	w.wantTree("d: two", "d (conflict b r3): /", "d (conflict b r3)/n: /", "g: one")
	found := false
	for n := uint64(1); n <= 2; n++ {
		x := w.conflict(n)
		found = found || x.Kind == ConflictEditDelete && x.Path == "d/f" && x.Loser == deleted.Revision
	}
	if !found {
		t.Errorf("the records are %+v and %+v", w.conflict(1), w.conflict(2))
	}
}

// The name of a directory that a file has had since leads to no directory: what others had deleted comes back where it was.
func TestMovedInADirectoryWhoseNamesAFileHad(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")), put("d/in", Base{}, dir()))
	b := w.head()
	w.from(nodeA, b, mv("d", "e", b))
	w.from(nodeA, w.head(), del("e", w.head()), put("e", own(3), file("two")))
	w.from(nodeA, w.head(), mv("e", "d", w.head()))
	w.from(nodeB, b, mv("d/f", "d/in/f", b))
	w.wantTree("d: two", "e: /", "e/in: /", "e/in/f: one")
	w.wantConflicts("edit/delete automatic d/f")
}

// A directory that was made again for what its author saved in it is the one that he deletes next, by his name for it.
func TestDeleteADirectoryMadeAgainForAFile(t *testing.T) {
	t.Parallel()
	w := newDaemons(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, mv("d", "e", b))
	w.from(nodeA, w.head(), del("e", w.head()))
	w.from(nodeB, b, edit("d/f", b, file("two")))
	w.from(nodeB, b, chmod("d", b, dir(), 0o700))
	w.from(nodeB, b, del("d", own(2)))
	w.wantTree()
}

// What somebody put into a directory that others had deleted, and made again, is there. It also comes back in his own one, if he renames that
// as a whole, which no daemon does: he has it there, and what he does to it next must not be done to the other.
func TestPutIntoADirectoryMadeAgainBeforeItsRename(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("f", Base{}, file("one")))
	b := w.head()
	w.from(nodeC, b, put("d/f", Base{}, file("two")))
	w.from(nodeC, w.head(), del("d", w.head()))
	w.from(nodeA, w.head(), put("d", Base{}, dir()))
	w.from(nodeB, b, mv("f", "d/f", b))
	w.from(nodeB, b, mv("d", "e", b))
	w.wantTree("d: /", "d/f: one", "e: /", "e/f: one")
	w.wantConflicts("edit/delete automatic d")
}

// Who renames a file to where others have moved it has it by that name, though history has nothing new.
func TestRenamedToWhereItIs(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.from(nodeA, Base{}, put("b", Base{}, file("one")))
	w.commit(nodeA, put("a", Base{}, file("two")))
	b := w.head()
	w.commit(nodeC, del("b", b))
	w.commit(nodeC, mv("a", "b", b))
	w.commit(nodeA, put("a", b, link("x")))
	w.commit(nodeA, del("a", own(3)), put("b", b, link("x")))
	w.commit(nodeA, put("b", own(4), link("y")))
	w.wantTree("b: -> y")
}
