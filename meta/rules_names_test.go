package meta

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// What became of a file is said by the outcome that its author takes in with this very proposal: of his own that had to go
// beside others' the deletion of its directory is not, first as last.
func TestDeletionAsAnOutcomeIsTakenIn(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()))
	b := w.head()
	w.from(nodeB, b, put("a/in", Base{}, file("one")))
	w.from(nodeA, b, put("a/in", Base{}, file("two")))
	for _, acked := range []id.Sequence{0, 2} {
		w.must(w.do(nodeA, CommitCmd{Folder: w.folder, Origin: OriginEdit, Changes: []Change{del("a", b)}, Seen: b, Acked: acked}))
		w.wantTree("a: /", "a/in: one", "a/in (conflict a r3): two")
	}
}

// Who renames one of two directories into the other, where others have made them one, deletes both with that.
func TestDeletionOfTwoDirectoriesThatAreOne(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("b", Base{}, dir()))
	b := w.head()
	w.from(nodeB, b, put("a", Base{}, dir()))
	w.from(nodeA, w.head(), mv("b", "a", b))
	w.from(nodeB, b, mv("b", "a/a", b))
	w.from(nodeB, b, del("a", own(1)))
	w.wantTree()
}

// Who renames a directory has in it what others have moved out of it, also where they have deleted it then, or made a link of
// it: where he moves that on, their move stays.
func TestMoveOutOfADirectoryThatOthersReplaced(t *testing.T) {
	t.Parallel()
	for _, then := range [][]Change{{}, {put("b", own(4), link("x"))}} {
		w := newWorld(t)
		w.commit(nodeA, put("b", Base{}, dir()))
		w.commit(nodeA, put("b/f", Base{}, file("one")))
		b := w.head()
		w.from(nodeA, b, mv("b/f", "f", b))
		w.from(nodeA, b, append([]Change{del("b", b)}, then...)...)
		w.from(nodeB, b, mv("b", "a", b))
		before := w.tree()
		w.from(nodeB, b, mv("a/f", "b", own(1)))
		w.wantTree(before)
	}
}

// Others have moved a file out of a directory, and made a link of it. Who renames the directory, and moves the file to the same place, has
// not seen the link: both stay.
func TestMoveOutOfADirectoryToWhereOthersMadeALinkOfIt(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("b", Base{}, dir()))
	w.commit(nodeA, put("b/f", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, mv("b/f", "c", b))
	w.from(nodeA, b, put("c", own(3), link("x")))
	w.from(nodeB, b, mv("b", "a", b))
	w.from(nodeB, b, mv("a/f", "c", own(1)))
	w.from(nodeB, b, edit("c", own(2), file("two")))
	w.wantTree("a: /", "c: -> x", "c (conflict b r6): two")
}
