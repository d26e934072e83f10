package meta

import (
	"slices"
	"testing"
)

// What a user makes by the name of a file that he has deleted is not that file, which others have renamed meanwhile: both are there, whoever
// was first.
func TestNewFileByTheNameOfARenamedOne(t *testing.T) {
	t.Parallel()
	for _, renamedFirst := range []bool{true, false} {
		w := newWorld(t)
		w.commit(nodeA, put("report", Base{}, file("one")))
		b := w.head()
		if renamedFirst {
			w.from(nodeA, b, mv("report", "archive", b))
		}
		w.from(nodeC, b, del("report", b))
		w.from(nodeC, b, put("report", own(1), file("three")))
		if !renamedFirst {
			w.from(nodeA, b, mv("report", "archive", b))
		}
		w.wantTree("archive: one", "report: three")
	}
}

// The same for a directory, deleted as one or path by path.
func TestNewDirectoryByTheNameOfARenamedOne(t *testing.T) {
	t.Parallel()
	for _, whole := range []bool{true, false} {
		w := newWorld(t)
		w.commit(nodeA, put("d", Base{}, dir()), put("d/e", Base{}, dir()), put("d/e/f", Base{}, file("one")))
		b := w.head()
		w.from(nodeA, b, mv("d", "x", b))
		want := []string{"d: /", "d/e: /", "d/e/f: three", "x: /"}
		if whole {
			w.from(nodeC, b, del("d", b))
			want = append(want, "x/e: /", "x/e/f: one")
		} else {
			w.from(nodeC, b, rm("d/e/f", b), rm("d/e", b), rm("d", b))
		}
		w.from(nodeC, b, put("d", own(1), dir()))
		w.from(nodeC, b, put("d/e", own(1), dir()))
		w.from(nodeC, b, put("d/e/f", own(1), file("three")))
		w.wantTree(want...)
		w.wantConflicts()
	}
}

// A user's deletion of a file that has lost ends its record. What he makes of the name next is a conflict of its own: no copy without a record.
func TestNewFileAfterItsCopyWasDeleted(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f.txt", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, edit("f.txt", b, file("theirs")))
	w.from(nodeC, b, edit("f.txt", b, file("mine")))
	w.from(nodeC, b, del("f.txt", own(1)))
	w.from(nodeC, b, put("f.txt", own(2), file("three")))
	w.wantTree("f (conflict c r5).txt: three", "f.txt: theirs")
	w.wantConflicts("edit/edit resolved f.txt f (conflict c r3).txt", "create/create open f.txt f (conflict c r5).txt")
}

// A user renames a file over another one, which is an edit of that and a deletion. Others had given the first that name already, and his edit
// had followed: that the name has had those bytes is no reason to drop them.
func TestPutWhereHisOtherFileHadItsBytes(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")), put("b", Base{}, file("two")))
	b := w.head()
	w.from(nodeB, b, del("a", b))
	w.from(nodeB, b, mv("b", "a", b))
	w.from(nodeC, b, edit("b", b, file("three")))
	w.from(nodeC, b, del("b", own(1)), edit("a", b, file("three")))
	w.wantTree("a: three")
}

// What others have moved from one of his directories to another does not become his there by going along, though he exchanges the two
// as wholes again and again, which no daemon does.
func TestMovedBetweenDirectoriesThatChangePlaces(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("a/f", Base{}, file("one")), put("b", Base{}, dir()))
	b := w.head()
	w.from(nodeC, b, mv("a/f", "b/f", b))
	w.from(nodeB, b, mv("a", "t", b), mv("b", "a", b), mv("t", "b", own(1)))
	w.from(nodeB, b, mv("a", "t", own(1)), mv("b", "a", own(1)), mv("t", "b", own(2)))
	w.from(nodeB, b, del("b", own(2)))
	w.wantTree("a: /", "b: /", "b/f: one")
}

// The same where others have renamed the directory too, before his edit came or after it, and in either order of his two changes.
func TestPutWhereHisOtherFileHadItsBytesInARenamedDirectory(t *testing.T) {
	t.Parallel()
	for _, early := range []bool{true, false} {
		for _, putFirst := range []bool{true, false} {
			w := newWorld(t)
			w.commit(nodeA, put("d", Base{}, dir()), put("d/a", Base{}, file("one")), put("d/b", Base{}, file("two")))
			b := w.head()
			w.from(nodeB, b, del("d/a", b))
			w.from(nodeB, b, mv("d/b", "d/a", b))
			if early {
				w.commit(nodeB, mv("d", "e", w.head()))
			}
			w.from(nodeC, b, edit("d/b", b, file("three")))
			if !early {
				w.commit(nodeB, mv("d", "e", w.head()))
			}
			changes := []Change{del("d/b", own(1)), edit("d/a", b, file("three"))}
			if putFirst {
				slices.Reverse(changes)
			}
			w.from(nodeC, b, changes...)
			w.wantTree("e: /", "e/a: three")
		}
	}
}

// Names are exchanged by way of one that others have taken: what goes beside that and on in the same commit leaves no record open.
func TestExchangedByWayOfATakenName(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")), put("b", Base{}, file("two")))
	b := w.head()
	w.from(nodeB, b, put("t", Base{}, file("theirs")))
	w.from(nodeC, b, mv("a", "t", b), mv("b", "a", b), mv("t", "b", own(1)))
	w.wantTree("a: two", "b: one", "t: theirs")
	w.wantConflicts("create/create resolved t t (conflict c r3)")
}

// A user makes a file, renames its directory and deletes the file. Others have given the directory its old name again: he does not have the file
// by that name too.
func TestDeletedWhereItsDirectoryIsBack(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()))
	b := w.head()
	w.from(nodeB, b, put("d/f", Base{}, file("one")))
	w.from(nodeB, b, mv("d", "e", b))
	w.commit(nodeC, mv("e", "d", w.head()))
	w.from(nodeB, b, del("e/f", own(2)))
	w.wantTree("d: /")
}
