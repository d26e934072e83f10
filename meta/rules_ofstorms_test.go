package meta

import (
	"fmt"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Histories in which the state machine and the plain rules once differed: of storms of real daemons, and of random ones.

// An edit wins against the deletion of its own file, not of one that had its new path long before.
func TestRevivedWhereAnotherWasDeleted(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("new", Base{}, dir()), put("new/f", Base{}, file("x")))
	w.commit(nodeA, del("new", w.head()))
	w.commit(nodeA, put("old", Base{}, dir()), put("old/f", Base{}, file("one")))
	b := w.head()
	w.from(nodeB, b, del("old/f", b))
	w.from(nodeC, w.head(), mv("old", "new", w.head()))
	w.from(nodeA, b, edit("old/f", b, file("two")))
	w.wantTree("new: /", "new/f: two")
	v := w.m.View()
	defer v.Close()
	if x, _, err := v.Conflict(w.folder, 1); err != nil || x.Kind != ConflictEditDelete || x.Loser != 4 || x.LoserNode != nodeB {
		t.Errorf("%+v, %v", x, err)
	}
}

// What is made again in a directory that is a copy goes there, also where that was deleted between and stayed.
func TestMadeAgainInACopyThatStayed(t *testing.T) {
	t.Parallel()
	w := newDaemons(t)
	w.commit(nodeB, put("d", Base{}, file("x")))
	w.from(nodeA, Base{}, put("d", Base{}, dir()), put("d/f", Base{}, file("z")))
	w.from(nodeB, Base{}, put("d (conflict a r2)/g", Base{}, file("y")))
	w.from(nodeA, Base{}, put("d/f", own(1), file("one")))
	w.from(nodeA, Base{}, del("d/f", own(2)), del("d", own(1)))
	w.from(nodeA, Base{}, put("d", own(3), dir()))
	w.from(nodeA, Base{}, put("d/f", own(3), file("two")))
	w.wantTree("d: x", "d (conflict a r2): /", "d (conflict a r2)/f: two", "d (conflict a r2)/g: y")
}

// A directory that is made where others have moved another one of its user's leaves that its mode.
func TestMadeWhereBothHadDeletedOne(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeB, put("a", Base{}, dir()), put("b", Base{}, dir()))
	b := w.head()
	w.from(nodeB, b, del("a", b))
	w.from(nodeA, b, del("a", b))
	w.from(nodeB, b, mv("b", "a", b))
	w.from(nodeA, b, chmod("b", b, dir(), 0o700))
	w.from(nodeA, b, put("a", own(1), dir()))
	w.wantTree("a: / 700")
}

// An edit has its base though others have given its file the name back that it had then.
func TestEditedWhereItHadBeenBefore(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")))
	b := w.head()
	w.from(nodeC, b, mv("a", "b", b))
	w.from(nodeA, b, edit("a", b, file("two")))
	w.from(nodeC, b, mv("b", "a", own(1)))
	w.from(nodeA, w.head(), mv("a", "b", w.head()))
	w.from(nodeC, b, edit("a", own(2), file("three")))
	w.wantConflicts("edit/edit open b b (conflict c r6)")
}

// A deletion follows others' move of its directory, also into one that its author has renamed since.
func TestDeletedWhereItCameAlong(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("a/f", Base{}, file("one")), put("b", Base{}, dir()))
	b := w.head()
	w.from(nodeA, b, mv("a", "b/a", b))
	w.from(nodeC, b, mv("b", "c", b))
	w.from(nodeC, b, del("a/f", b))
	w.wantTree("c: /", "c/a: /")
}

// One commit makes a directory by its name, and by another one that follows to there. It stays when one of them is deleted.
func TestMadeTwiceInOneCommit(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", Base{}, file("one")))
	b := w.head()
	w.from(nodeB, b, mv("f", "x", b))
	w.from(nodeC, b, mv("f", "y", b))
	w.from(nodeC, b, del("y", own(1)))
	w.from(nodeC, b, put("x", Base{}, dir()), put("y", own(2), dir()))
	w.from(nodeC, b, del("y", own(3)))
	w.wantTree("x: /")
}

// Others have moved a file to the name of a directory, and made a directory of it. What its user makes in his directory of
// that name does not go when he deletes the file.
func TestNothingIsBelowAFile(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", Base{}, file("one")), put("d", Base{}, dir()))
	b := w.head()
	w.from(nodeA, b, del("d", b))
	w.from(nodeA, b, mv("f", "d", b))
	w.from(nodeB, b, put("f", b, dir()))
	w.from(nodeC, b, put("d/new", Base{}, file("two")), chmod("f", b, file("one"), 0o600))
	w.from(nodeC, b, del("f", own(1)))
	w.wantTree("d: /", "d/new: two")
}

// A directory was made again for an edit that followed its file there. Its user gives his own that name, and deletes it.
func TestDeletedByTheNameThatItWasMadeAgainFor(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("b", Base{}, dir()), put("b/f", Base{}, file("one")))
	b := w.head()
	w.from(nodeC, b, put("c", Base{}, dir()), mv("b/f", "c/f", b), del("b", b))
	w.from(nodeC, b, del("c/f", own(1)), del("c", own(1)))
	w.from(nodeB, b, edit("b/f", b, file("two")))
	w.from(nodeB, b, put("c", Base{}, dir()), mv("b/f", "c/f", own(1)), del("b", b))
	w.from(nodeB, b, mv("c/f", "f", own(2)), del("c", own(2)))
	w.wantTree("f: two")
}

// What its user had made in a directory that others had deleted and made anew goes along when he renames his own.
func TestMadeInTheDirectoryThatOthersMadeAnew(t *testing.T) {
	t.Parallel()
	w := newDaemons(t)
	w.commit(nodeA, put("c", Base{}, dir()))
	b := w.head()
	w.from(nodeA, b, del("c", b))
	w.from(nodeA, b, put("c", own(2), dir()))
	w.from(nodeB, b, put("c/f", Base{}, file("one")))
	w.from(nodeB, b, mv("c", "a", b))
	w.from(nodeB, b, edit("a/f", own(2), file("two")))
	w.wantTree("a: /", "a/f: two")
}

// Others make a directory of a file, and move back into it what its user had once made there, and had seen go. He deletes the
// file, and none of that.
func TestDeletedAsAFileLongAfter(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeB, put("b", Base{}, dir()), put("b/c", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, mv("b/c", "c", b), put("b", b, file("two")))
	b = w.head()
	w.from(nodeA, b, put("b", b, dir()), mv("c", "b/c", b))
	w.from(nodeB, b, del("b", b))
	w.wantTree("b: /", "b/c: one")
}

// Others have deleted something and made another kind of thing of its name, in one commit. Who renames what he had there
// has that by the new name, and leaves theirs where it is.
func TestRenamedWhereOthersHaveAnotherKind(t *testing.T) {
	t.Parallel()
	t.Run("file", func(t *testing.T) {
		w := newWorld(t)
		w.commit(nodeA, put("a", Base{}, file("one")))
		b := w.head()
		w.from(nodeA, b, put("a", b, dir()), put("a/f", Base{}, file("two")))
		w.from(nodeB, b, mv("a", "b", b))
		w.wantTree("a: /", "a/f: two", "b: one")
		w.wantConflicts("edit/delete automatic a")
		w.from(nodeB, b, edit("b", own(1), file("three")))
		w.wantTree("a: /", "a/f: two", "b: three")
	})
	t.Run("directory", func(t *testing.T) {
		w := newWorld(t)
		w.commit(nodeA, put("a", Base{}, dir()), put("a/f", Base{}, file("one")))
		b := w.head()
		w.from(nodeA, b, del("a/f", b), put("a", b, file("two")))
		w.from(nodeB, b, mv("a", "b", b))
		w.wantTree("a: two", "b: /", "b/f: one")
		w.wantConflicts("edit/delete automatic a")
	})
}

// The same where others have renamed theirs too, or the directory above it.
func TestRenamedWhereOthersHaveMovedAnotherKind(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		from, to id.Path
		want     []string
	}{
		{"p", "q", []string{"b: one", "q: /", "q/a: /", "q/a/f: two"}},
		{"p/a", "c", []string{"b: one", "c: /", "c/f: two", "p: /"}},
	} {
		w := newWorld(t)
		w.commit(nodeA, put("p", Base{}, dir()), put("p/a", Base{}, file("one")))
		b := w.head()
		w.commit(nodeA, put("p/a", b, dir()), put("p/a/f", Base{}, file("two")))
		w.commit(nodeA, mv(tt.from, tt.to, w.head()))
		w.from(nodeB, b, mv("p/a", "b", b))
		w.wantTree(tt.want...)
		w.wantConflicts("edit/delete automatic p/a")
	}
}

// A directory that its user made in the place of a file has followed others' move of that. He deletes it there as soon as it
// has come to his disk, before all else has.
func TestDeletedAsSoonAsItHadFollowed(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")))
	b := w.head()
	w.from(nodeB, b, mv("a", "b", b))
	w.from(nodeC, b, put("a", b, dir()))
	w.from(nodeC, b, del("b", w.head()))
	w.wantTree()
}

// Beyond the bounds of the machine's walks an edit no longer follows, or is no longer known again. It is never lost.
func TestBeyondTheBounds(t *testing.T) {
	t.Parallel()
	kept := func(t *testing.T, w *world, text string) {
		if _, ok := w.live()[file(text).Content]; !ok {
			t.Errorf("%q is not in\n%s", text, w.headTree())
		}
	}
	for _, moves := range []int{maxHops - 1, maxHops + 2} {
		t.Run(fmt.Sprint(moves, " moves"), func(t *testing.T) {
			w := newUncheckedWorld(t) // the plain rules have no bounds
			w.commit(nodeA, put("0", Base{}, file("one")))
			b := w.head()
			for i := range moves {
				w.commit(nodeA, mv(id.Path(fmt.Sprint(i)), id.Path(fmt.Sprint(i+1)), w.head()))
			}
			w.from(nodeB, b, edit("0", b, file("two")))
			if kept(t, w, "two"); moves < maxHops {
				w.wantTree(fmt.Sprintf("%d: two", moves))
			}
		})
	}
	t.Run("versions", func(t *testing.T) {
		w := newUncheckedWorld(t)
		w.quiet = true
		w.commit(nodeA, put("f", Base{}, file("one")))
		b := w.head()
		for i := range maxScan + 2 {
			w.commit(nodeA, edit("f", w.head(), file(fmt.Sprint(i))))
		}
		w.from(nodeB, b, edit("f", b, file("two")))
		kept(t, w, "two")
		kept(t, w, fmt.Sprint(maxScan+1))
	})
}

// Its user deletes a directory, which others have taken along with the one above it, and which stays for what they have done there. What
// he then makes by an old name is new: no edit of the file that they had moved out.
func TestMadeAgainInWhatWasDeletedAlong(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		theirs id.Path
		want   []string
	}{
		{"e/c", []string{"b: one", "e: /", "e/c: two", "e/c (conflict c r4): /", "e/c (conflict c r4)/b: three"}},
		{"e/c/x", []string{"b: one", "e: /", "e/c: /", "e/c/b: three", "e/c/x: two"}},
	} {
		w := newWorld(t)
		w.commit(nodeA, put("d", Base{}, dir()), put("d/c", Base{}, dir()), put("d/c/b", Base{}, file("one")))
		b := w.head()
		w.commit(nodeB, mv("d", "e", b))
		moved := w.head()
		w.from(nodeB, moved, mv("e/c/b", "b", moved), put(tt.theirs, moved, file("two")))
		w.from(nodeC, b, del("d/c", b))
		w.from(nodeC, b, put("d/c", own(1), dir()), put("d/c/b", own(1), file("three")))
		w.wantTree(tt.want...)
	}
}

// ofRandom is a world with a/a, a/b and b/a, as the random histories begin, and its revision.
func ofRandom(t *testing.T) (*world, Base) {
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("a/a", Base{}, file("one")), put("a/b", Base{}, file("two")), put("b", Base{}, dir()), put("b/a", Base{}, file("three")))
	return w, w.head()
}

// His disk has followed others' move of a file out of a directory, which he deletes. They have moved it back, and given the directory a mode.
func TestMovedBackWithAModeOfItsDirectory(t *testing.T) {
	t.Parallel()
	for _, gone := range []func(id.Path, Base) Change{rm, del} {
		w, b := ofRandom(t)
		w.from(nodeA, b, mv("a/a", "c", b))
		w.from(nodeA, b, mv("c", "a/a", own(2)), chmod("a", b, dir(), 0o700))
		w.from(nodeB, b, gone("a/b", b), gone("a", b))
		w.wantTree("a: / 700", "a/a: one", "b: /", "b/a: three")
	}
}

// A file that others have deleted is not the one that his commit has just moved to its last place.
func TestMoveTakesNoOtherFileOfItsCommit(t *testing.T) {
	t.Parallel()
	w, b := ofRandom(t)
	w.from(nodeB, b, mv("a", "c", b))
	w.from(nodeA, b, rm("a/a", b))
	w.from(nodeC, b, mv("a", "d", b))
	w.from(nodeC, b, put("c", Base{}, dir()), mv("b/a", "c/a", b), mv("d/a", "x", own(1)))
	w.wantTree("b: /", "c: /", "c/a: three", "c/b: two", "x: one")
}

// What is new in a directory that others have renamed is no older state of the file that has its name there.
func TestNewFileIsNoOlderStateOfAnother(t *testing.T) {
	t.Parallel()
	w, b := ofRandom(t)
	w.from(nodeA, b, mv("b", "c", b))
	w.from(nodeA, w.head(), put("c/n", Base{}, file("x")))
	w.from(nodeA, w.head(), edit("c/n", w.head(), file("y")))
	w.from(nodeB, b, put("b/n", Base{}, file("x")))
	w.wantAt("c/n (conflict b r5)", "x")
}

// A directory that was deleted, and made again, is that one: what is new below it follows its move.
func TestNewBelowADirectoryMadeAgainAndMoved(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/s", Base{}, dir()))
	b := w.head()
	w.from(nodeA, b, del("d", b))
	w.from(nodeC, b, put("d/f", Base{}, file("one")))
	w.from(nodeA, w.head(), mv("d", "e", w.head()))
	w.from(nodeB, b, put("d/s/g", Base{}, file("two")))
	w.wantTree("e: /", "e/f: one", "e/s: /", "e/s/g: two")
}
