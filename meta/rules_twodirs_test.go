package meta

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Who renames a directory, which others have renamed too, and gives it its old name back, has all in it that he had: a link
// takes its place, whether he had heard that it was made or not.
func TestLinkForADirectoryThatWasRenamedThereAndBack(t *testing.T) {
	t.Parallel()
	for _, heard := range []bool{false, true} {
		for _, to := range []id.Path{"b", "c"} { // as the others, and another name
			w := newWorld(t)
			w.commit(nodeA, put("a", Base{}, file("one")))
			b := w.head()
			w.from(nodeA, b, put("a", b, dir()), put("a/in", Base{}, file("two")))
			made := own(2)
			if w.from(nodeB, w.at(2), mv("a", "b", w.at(2))); heard {
				b = w.at(2)
				made = b
			}
			w.from(nodeA, b, mv("a", to, made))
			w.from(nodeA, b, mv(to, "a", own(3)))
			w.from(nodeA, b, del("a", own(4)), put("a", own(5), link("x")))
			w.wantTree("a: -> x")
		}
	}
}

// A directory became one with another by its user's move, and others had moved a file out of it before. His move of that is a second one.
func TestRenamedInADirectoryThatBecameOneWithAnother(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("a/f", Base{}, file("one")))
	b := w.head()
	w.from(nodeB, b, mv("a/f", "g", b), put("b", Base{}, dir()))
	w.from(nodeA, b, mv("a", "b", b))
	w.from(nodeA, b, mv("b/f", "b/h", own(2)))
	w.wantTree("b: /", "g: one")
	w.wantConflicts("rename/rename automatic a/f")
}

// Who has changed the mode of a file where others have made a directory since, renames his file, not their directory.
func TestRenamedAfterAModeWhereOthersMadeADirectory(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, del("a", b))
	w.from(nodeB, w.head(), put("a", Base{}, dir()), put("a/in", Base{}, file("two")))
	w.from(nodeC, b, chmod("a", b, file("one"), 0o600))
	w.from(nodeC, b, mv("a", "b", own(1)))
	w.wantTree("a: /", "a/in: two", "b: one")
}

// A link that takes the place of a directory, which history had once by that name, has it.
func TestLinkForADirectoryThatHistoryHadOnce(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("b", Base{}, dir()))
	b := w.head()
	w.from(nodeC, b, del("b", b))
	w.from(nodeA, w.head(), put("b", Base{}, link("x")))
	w.from(nodeB, b, put("b", Base{}, dir()))
	w.from(nodeA, w.head(), mv("b", "a", w.head()))
	w.from(nodeB, b, del("b", own(1)), put("b", own(2), link("y")))
	w.wantTree("a: -> x", "b: -> y")
}

// What a user had made there by another name is no base of what clashes with it.
func TestNoBaseByAnotherName(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")))
	b := w.head()
	w.from(nodeC, b, mv("a", "c", b))
	w.from(nodeB, b, put("a", b, link("x")))
	w.from(nodeB, b, del("a", own(1)), put("c", Base{}, file("two")))
	w.from(nodeA, w.head(), put("c", w.head(), link("y")))
	w.from(nodeB, b, put("a", own(2), file("three")))
	w.wantTree("c: -> y", "c (conflict b r6): three")
}

// Of two directories of a user's that are one for history, the one that he has still stays when he deletes the other.
func TestDeleteTheSecondOfTwoDirectoriesThatAreOne(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("c", Base{}, file("one")))
	b := w.head()
	w.from(nodeB, b, mv("c", "b", b))
	w.from(nodeA, b, put("c", b, dir()))
	w.from(nodeA, b, put("b", Base{}, dir()))
	w.from(nodeA, b, del("b", own(3)))
	w.wantTree("b: /")
}
