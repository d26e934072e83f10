package meta

import "testing"

// Who edits a file that others have moved into a renamed directory, and then that directory and the
// file again in one commit, has one file: the second edit goes over his first.
func TestEditedTwiceInAMergedDirectory(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("f", Base{}, file("one")))
	b := w.head()
	w.from(nodeB, b, mv("d", "e", b), mv("f", "e/f", b))
	w.from(nodeC, b, edit("f", b, file("two")))
	w.from(nodeC, b, chmod("d", b, dir(), 0o700), edit("f", own(1), file("three")))
	w.wantTree("e: / 700", "e/f: three")
	w.wantConflicts()
}

// Others have moved a directory onto one that its user made: what is new in the first does not go over
// what he has in the second.
func TestNewInADirectoryMovedOntoOnesOwn(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()))
	b := w.head()
	w.from(nodeC, b, put("e", Base{}, dir()), put("e/f", Base{}, file("one")))
	w.from(nodeB, b, mv("d", "e", b))
	w.from(nodeC, b, chmod("d", b, dir(), 0o700), put("d/f", Base{}, file("two")))
	w.wantTree("e: / 700", "e/f: one", "e/f (conflict c r4): two")
}

// A file that its user has moved out of a directory, and that had to stay in it, is not deleted with that, though
// others have renamed the directory there and back since.
func TestMovedOutOfWhatWentThereAndBack(t *testing.T) {
	t.Parallel()
	w := newDaemons(t)
	w.commit(nodeA, put("c", Base{}, file("one")))
	b := w.head()
	w.from(nodeC, b, put("c", b, dir()), put("c/in", Base{}, file("two")))
	made := w.head()
	w.from(nodeA, made, mv("c", "a", made))
	w.from(nodeC, b, mv("c/in", "a", own(1)))
	w.from(nodeB, made, mv("c", "a", made))
	w.from(nodeB, made, mv("a", "c", own(1)))
	w.from(nodeC, b, del("c", own(1)))
	w.wantTree("c: /", "c/in: two")
}

// Who has moved something away, and made a directory of that name as others had, deletes that: it does not come back.
func TestDeletedDirectoryThatOthersMadeToo(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", Base{}, file("one")))
	b := w.head()
	w.from(nodeB, b, mv("f", "g", b))
	w.from(nodeB, b, put("f", own(1), dir()))
	w.from(nodeC, b, mv("f", "g", b))
	w.from(nodeC, b, put("f", own(1), dir()))
	w.from(nodeC, b, del("f", own(2)))
	w.wantTree("g: one")
}

// Who has moved a deleted file into a deleted directory, and then renames that, has one file there, though others have
// made the directory anew: what he saves goes over it.
func TestSavedInADeletedDirectoryThatIsThereAgain(t *testing.T) {
	t.Parallel()
	w := newDaemons(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("f", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, del("f", b), del("d", b))
	w.from(nodeB, w.head(), put("d", Base{}, dir()))
	w.from(nodeC, b, mv("f", "d/f", b))
	w.from(nodeC, b, mv("d", "e", b))
	w.from(nodeC, b, edit("e/f", own(2), file("two")))
	w.wantTree("e: /", "e/f: two")
}

// A file that others have put into a directory, which its user has renamed since, and has moved out of there, is his:
// he deletes it, and it does not stay.
func TestDeletedAfterItWasTakenOutOfARenamedDirectory(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("f", Base{}, file("one")))
	b := w.head()
	w.from(nodeB, b, mv("f", "d/f", b))
	w.from(nodeC, b, mv("d", "e", b))
	w.from(nodeC, b, mv("f", "g", b))
	w.from(nodeC, b, mv("e", "h", own(1)))
	w.from(nodeC, b, mv("g", "k", own(2)))
	w.from(nodeC, b, del("k", own(4)))
	w.wantTree("h: /")
}

// Who has made a directory where others had moved one, and in the same commit gives that another name, has two, of which
// history has one: what he saves or deletes in his own is what he made there, and that in the other one is not.
func TestSavedInTheOneOfTwoDirectoriesThatAreOne(t *testing.T) {
	t.Parallel()
	for _, k := range []struct {
		name string
		then Change
		tree []string
	}{
		{"saved", edit("c/in", own(1), file("three")), []string{"c: /", "c/in: three"}},
		{"deleted", del("c/in", own(1)), []string{"c: /"}},
		{"the other directory deleted", del("k", own(1)), []string{"c: /", "c/in: two"}},
	} {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.commit(nodeA, put("b", Base{}, dir()), put("c", Base{}, file("one")))
			b := w.head()
			w.from(nodeA, b, del("c", b), mv("b", "c", b))
			w.from(nodeC, b, put("c", b, dir()), put("c/in", Base{}, file("two")), mv("b", "k", b))
			w.from(nodeC, b, k.then)
			w.wantTree(k.tree...)
			w.wantConflicts("rename/rename automatic b")
			w.checkInvariants()
		})
	}
}

// Two exchange a file and a directory. Who takes that back, and deletes the file in the directory, had seen that: it goes.
func TestDeletedInADirectoryThatWasExchangedTwice(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")), put("b", Base{}, dir()), put("b/f", Base{}, file("two")))
	b := w.head()
	w.from(nodeA, b, mv("b", "t", b), mv("a", "b", b), mv("t", "a", own(2)))
	w.from(nodeB, b, mv("b", "t", b), mv("a", "b", b), mv("t", "a", own(1)))
	w.from(nodeB, b, mv("b", "t", own(1)), mv("a", "b", own(1)), mv("t", "a", own(2)))
	w.from(nodeB, b, del("b/f", own(2)))
	w.wantTree("a: one", "b: /")
	w.wantConflicts("rename/rename automatic b")
	w.checkInvariants()
}

// Others have deleted a directory, and two have exchanged it for a file, which put it there again. It is in both's hands:
// the second deletes it, and it does not stay.
func TestDeletedAfterBothExchangedADeletedDirectory(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")), put("b", Base{}, dir()))
	b := w.head()
	w.from(nodeB, b, del("b", b))
	w.from(nodeA, b, mv("b", "t", b), mv("a", "b", b), mv("t", "a", own(2)))
	w.from(nodeC, b, mv("b", "t", b), mv("a", "b", b), mv("t", "a", own(1)))
	w.from(nodeC, b, del("a", own(1)))
	w.wantTree("b: one")
	w.checkInvariants()
}

// Two move a file into a directory, one by the name that it had before: it is one place, though the directory was deleted
// and is there again for the file.
func TestMovedToOnePlaceInADirectoryThatWasMadeAgain(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("f", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, mv("d", "e", b))
	seen := w.head()
	w.from(nodeA, seen, del("e", seen))
	w.from(nodeB, seen, mv("f", "e/f", seen))
	w.from(nodeC, b, mv("f", "d/f", b))
	w.wantTree("e: /", "e/f: one")
	w.wantConflicts()
}

// Others have exchanged a file for a directory in another one, and its user exchanges it for that one: two directories
// become one, and the file is in it. What he saves goes there.
func TestSavedInADirectoryThatBecameOneWithAnother(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("b", Base{}, file("one")), put("a", Base{}, dir()), put("a/a", Base{}, dir()))
	b := w.head()
	w.from(nodeB, b, mv("b", "t", b), mv("a/a", "b", b), mv("t", "a/a", own(1)))
	w.from(nodeC, b, mv("a", "t", b), mv("b", "a", b), mv("t", "b", own(1)))
	w.wantTree("b: /", "b/a: one")
	w.from(nodeC, b, edit("a", own(1), file("two")))
	w.wantTree("b: /", "b/a: two")
	w.checkInvariants()
}

// The mode that an author gives a directory is taken, also where another one of his became one with it in that commit.
func TestModeOfADirectoryThatIsTwo(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("b", Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, mv("b", "a", b))
	w.commit(nodeA, del("a", w.head()))
	w.from(nodeB, b, put("a", Base{}, dir()))
	w.from(nodeB, b, put("b", b, dir()), put("b/in", Base{}, file("two")), chmod("a", own(1), dir(), 0o700))
	w.wantTree("a: / 700", "a/in: two")
}
