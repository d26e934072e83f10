package meta

import (
	"bytes"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// outOf returns a world in which one node has moved a file out of the directory c, to a, and the revision before.
func outOf(t *testing.T) (*world, Base) {
	w := newWorld(t)
	w.commit(nodeA, put("c", Base{}, dir()), put("c/s", Base{}, dir()), put("c/s/f", Base{}, file("one")))
	b := w.head()
	w.from(nodeB, b, mv("c/s/f", "a", b))
	return w, b
}

// Who deletes what his renamed directory had does not mean what others had moved out of it.
func TestDeletedWhereRenamed(t *testing.T) {
	t.Parallel()
	w, b := outOf(t)
	w.from(nodeC, b, mv("c", "d", b))
	w.from(nodeC, b, del("d/s/f", own(1)), del("d/s", own(1)), del("d", own(1)))
	w.wantTree("a: one")
}

// What an author has moved away or deleted before he renames its directory is not there under the new name:
// what he makes there is new.
func TestLeftBeforeTheRename(t *testing.T) {
	t.Parallel()
	for name, first := range map[string]func(b Base) Change{
		"moved out":             func(b Base) Change { return mv("c/s/f", "x", b) },
		"deleted":               func(b Base) Change { return del("c/s/f", b) },
		"its directory deleted": func(b Base) Change { return del("c/s", b) },
	} {
		t.Run(name, func(t *testing.T) {
			w, b := outOf(t)
			w.from(nodeC, b, first(b))
			w.from(nodeC, b, mv("c", "d", b))
			w.from(nodeC, b, put("d/s", own(2), dir()), put("d/s/f", own(2), file("two")))
			w.wantTree("a: one", "d: /", "d/s: /", "d/s/f: two")
		})
	}
}

// What was said of a path holds for what was there then, not for what its author makes there later.
func TestMadeAnewBeforeTheRename(t *testing.T) {
	t.Parallel()
	w, b := outOf(t)
	w.from(nodeC, b, edit("c/s/f", b, file("two"))) // goes to a
	w.from(nodeC, b, del("c", b))
	w.from(nodeC, b, put("c", own(2), dir()), put("c/s", own(2), dir()), put("c/s/f", own(2), file("three")))
	w.from(nodeC, b, mv("c", "d", own(3)))
	w.from(nodeC, b, edit("d/s/f", own(4), file("four")))
	w.wantTree("a: two", "d: /", "d/s: /", "d/s/f: four")
}

// What is moved away within a commit leaves its old name free, whatever was said of that name before.
func TestMovedOnInOneCommit(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")))
	b := w.head()
	w.from(nodeC, b, put("a", b, file("one")), mv("a", "b", own(1)))
	w.from(nodeC, b, put("a", own(1), file("two")))
	w.wantTree("a: two", "b: one")

	w = newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")))
	b = w.head()
	w.from(nodeC, b, put("a", b, file("one")), mv("a", "b", own(1)))
	w.from(nodeC, b, edit("b", own(1), file("two")))
	w.wantTree("b: two") // a writer alone makes no conflict
	w.wantConflicts()

	w = newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")))
	b = w.head()
	w.from(nodeB, b, edit("d/f", b, file("two")))
	w.from(nodeC, b, mv("d", "e", b), mv("e/f", "g", own(1)))
	w.from(nodeC, b, put("e/f", own(1), file("three")))
	w.wantTree("e: /", "e/f: three", "g: two")
	w.wantConflicts()
}

// A commit has the same effects whether they were written on the way or not.
func TestSpilledOnTheWay(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")))
	b := w.head()
	w.from(nodeB, b, edit("a", b, file("two")))
	w.from(nodeC, b, edit("a", b, file("three")), mv("a", "t", own(1)), put("a (conflict c r3)", Base{}, file("x")))
	db := memDB(t)
	m, err := NewMachine(oneDB{db}, nil)
	if err != nil {
		t.Fatal(err)
	}
	m.limit = 1
	for _, e := range w.log {
		if err := m.Apply(e.Index, e.Data); err != nil {
			t.Fatal(err)
		}
	}
	if a, b := dump(t, w.db), dump(t, db); !bytes.Equal(a, b) {
		t.Errorf("the stores differ:\n%.200s", diffLines(a, b))
	}
}

// A directory that a rollback has put in the place of one of the same name is that directory.
func TestRolledBackDirectoryMoved(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/x", Base{}, file("one")))
	first := w.head()
	w.commit(nodeA, del("d", first))
	w.commit(nodeA, put("d", w.head(), Entry{Kind: Dir, Mode: 0o700}), put("d/x", w.head(), file("one")))
	b := w.head()
	w.must(w.do(nodeB, RollbackCmd{Folder: w.folder, Target: first.Revision, TargetHash: first.Hash}))
	w.from(nodeC, b, mv("d", "e", b))
	w.wantTree("e: /", "e/x: one")
}

// A file that others have moved and edited is moved on by who has changed its mode, not put back.
func TestModeThenMove(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")))
	b := w.head()
	w.from(nodeB, b, mv("d/f", "f", b))
	w.from(nodeB, w.head(), edit("f", w.head(), file("two")))
	w.from(nodeC, b, chmod("d/f", b, file("one"), 0o600))
	w.from(nodeC, b, mv("d/f", "x", own(1)))
	w.wantTree("d: /", "x: two 600")
}

// Who has a file that lost without a copy, and puts a directory in its place, gets that where it can be.
func TestDirectoryInPlaceOfAHiddenFile(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.historyMode()
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")))
	b := w.head()
	w.from(nodeB, b, edit("d/f", b, file("two")))
	w.from(nodeC, b, edit("d/f", b, file("three")))
	w.from(nodeB, w.head(), put("d", w.head(), file("x")))
	w.from(nodeC, b, put("d/f", own(1), dir()))
	w.checkInvariants()
}

// A tag that is set between two changes takes nothing from what is known of the first.
func TestMovedIntoEachOtherWithATagBetween(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/x", Base{}, dir()), put("d/x/f", Base{}, file("one")), put("k", Base{}, dir()))
	b := w.head()
	w.from(nodeB, b, mv("k", "d/x/k", b))
	w.from(nodeC, b, mv("d/x", "k/x", b))
	w.must(w.do(nodeC, TagCmd{Folder: w.folder, Name: "t", Revision: b.Revision}))
	w.from(nodeC, b, del("d", b))
	w.wantTree("d: /", "d/x: /", "d/x/f: one", "d/x/k: /")
}

// What has been at a path since its file was moved away is not what he moves on: that is where others have put it.
func TestAnotherFileMovedOn(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("c", Base{}, dir()), put("c/a", Base{}, file("one")))
	b := w.head()
	w.from(nodeB, b, mv("c/a", "z", b))
	w.from(nodeB, w.head(), put("c/a", w.head(), file("three")))
	w.from(nodeB, w.head(), del("c/a", w.head()))
	w.from(nodeC, b, mv("c", "d", b))
	o := w.from(nodeC, b, mv("d/a", "x", own(1)))
	if last := o.Changes[len(o.Changes)-1]; last.Kind != Dropped || last.Path != "z" {
		t.Errorf("%+v", last)
	}
}

// A deleted directory comes back, where its user renames it, with his files by the names that he gave them.
func TestRestoredByItsAuthorsNames(t *testing.T) {
	t.Parallel()
	for _, k := range []struct {
		change func(b Base) Change
		want   []string
	}{
		{func(b Base) Change { return mv("c/a", "c/k", b) }, []string{"d: /", "d/k: one"}},
		{func(b Base) Change { return edit("c/a", b, file("three")) }, []string{"d: /", "d/a: three"}},
	} {
		w := newDaemons(t)
		w.commit(nodeA, put("c", Base{}, dir()), put("c/a", Base{}, file("one")))
		b := w.head()
		w.from(nodeB, b, edit("c/a", b, file("two")), put("c/k", Base{}, file("x")))
		w.from(nodeC, b, k.change(b))
		w.from(nodeB, w.head(), del("c", w.head()))
		w.from(nodeC, b, mv("c", "d", b))
		w.wantTree(k.want...)
	}
}

// A directory that two have renamed stays one, whatever the second makes in it or moves into it. Where another one
// of his name has been made meanwhile, that is meant.
func TestMovedIntoADirectoryThatIsElsewhere(t *testing.T) {
	t.Parallel()
	start := func() (*world, Base) {
		w := newWorld(t)
		w.commit(nodeA, put("a", Base{}, dir()), put("a/f", Base{}, file("one")), put("g", Base{}, file("two")))
		b := w.head()
		w.from(nodeB, b, mv("a", "x", b))
		w.from(nodeC, b, mv("a", "y", b))
		return w, b
	}
	w, b := start()
	w.from(nodeC, b, put("y/n", Base{}, file("three")))
	w.from(nodeC, b, mv("g", "y/g", b))
	w.wantTree("x: /", "x/f: one", "x/g: two", "x/n: three")
	w, b = start()
	w.from(nodeC, b, put("y", Base{}, dir()))
	w.from(nodeB, w.head(), mv("y", "z", w.head()))
	w.from(nodeC, b, put("y/new", Base{}, file("four")))
	w.wantTree("g: two", "x: /", "x/f: one", "z: /", "z/new: four")
}

// Who renames a directory, whose mode others have changed, and deletes it before he has heard of that, deletes what
// was in it too: nobody else had touched that.
func TestDeleteWhatWasRenamedDespiteItsMode(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("a/f", Base{}, file("one")))
	b := w.head()
	mode := edit("a", b, dir())
	mode.Entry.Mode, mode.Mask = 0o744, FieldMode
	w.from(nodeA, b, mode)
	w.from(nodeB, b, mv("a", "d", b))
	w.from(nodeB, b, del("d", own(1)))
	w.wantTree()
	w.wantConflicts()
}

// Two give a directory the same name. What one of them had in it beside the other's file is one file: what he saves
// next makes no second copy.
func TestSavedBesideInADirectoryThatBothRenamed(t *testing.T) {
	t.Parallel()
	for _, to := range []id.Path{"e", "k"} { // as the other, and another name
		w := newDaemons(t)
		w.commit(nodeA, put("d", Base{}, dir()))
		b := w.head()
		w.from(nodeA, b, put("d/f", Base{}, file("one")))
		w.from(nodeA, b, mv("d", "e", b))
		w.from(nodeC, b, put("d/f", Base{}, file("two")))
		w.from(nodeC, b, mv("d", to, b))
		w.from(nodeC, b, edit(to.Join("f"), own(2), file("three")))
		if to == "e" {
			w.wantTree("e: /", "e/f: one", "e/f (conflict c r5): three")
			w.wantConflicts("create/create open e/f e/f (conflict c r5)")
		} else { // file by file: his goes where he says
			w.wantTree("e: /", "e/f: one", "k: /", "k/f: three")
		}
	}
}

// A file that went beside another one, with its directory, has been given no name by who moved that: its user's stays.
func TestRenamedInADirectoryThatOthersMerged(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("c", Base{}, dir()), put("c/f", Base{}, file("one")), put("d", Base{}, dir()), put("d/f", Base{}, file("two")))
	b := w.head()
	w.from(nodeB, b, mv("c", "d", b))
	w.from(nodeC, b, mv("c/f", "c/g", b))
	w.wantTree("d: /", "d/f: two", "d/g: one")
	w.wantConflicts("create/create resolved d/f d/f (conflict b r2)")
}

// Others have renamed what one makes a directory of, and he gives that the same name then: what he had put into it is
// his, and no conflict for what he saves there next.
func TestSavedInADirectoryRenamedAsOthersHad(t *testing.T) {
	t.Parallel()
	w := newDaemons(t)
	w.commit(nodeA, put("b", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, mv("b", "a", b))
	w.from(nodeC, b, put("b", b, dir()), put("b/in", Base{}, file("two")))
	w.from(nodeC, b, chmod("b", own(1), dir(), 0o700))
	w.from(nodeC, b, mv("b", "a", own(2)))
	w.from(nodeC, b, edit("a/in", own(3), file("three")))
	w.wantTree("a: / 700", "a/in: three")
	w.wantConflicts()
}

// The same where others rename it only after he has put something into it, and he changes its mode before he gives it
// their name: what he saves in it next is no conflict with himself.
func TestSavedInADirectoryThatOthersRenamedMeanwhile(t *testing.T) {
	t.Parallel()
	w := newDaemons(t)
	w.commit(nodeA, put("b", Base{}, dir()))
	b := w.head()
	w.from(nodeC, b, put("b/f", Base{}, file("one")))
	w.from(nodeA, b, mv("b", "a", b))
	w.from(nodeC, b, chmod("b", b, dir(), 0o700))
	w.from(nodeC, b, mv("b", "a", own(2)))
	w.from(nodeC, b, edit("a/f", own(3), file("two")))
	w.wantTree("a: / 700", "a/f: two")
	w.wantConflicts()
}

// Others have moved a file out of a directory, and its user, who has edited it, renames the directory as they did: what he
// saves next goes where they have the file, and makes no second one.
func TestSavedWhereOthersHadMovedItOut(t *testing.T) {
	t.Parallel()
	w := newDaemons(t)
	w.commit(nodeA, put("b", Base{}, dir()), put("b/f", Base{}, file("one")))
	b := w.head()
	w.from(nodeC, b, edit("b/f", b, file("two")))
	w.from(nodeA, b, mv("b/f", "g", b), mv("b", "a", b))
	w.from(nodeC, b, mv("b", "a", b))
	w.from(nodeC, b, edit("a/f", own(2), file("three")))
	w.wantTree("a: /", "g: three")
	w.wantConflicts("rename/rename automatic b/f")
}

// Who makes a directory in the place of an equal one, which he moves away in the same commit, has made that: it goes
// when he deletes it.
func TestDeleteADirectoryMadeWhereOneWasMovedAway(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("b", Base{}, dir()))
	b := w.head()
	w.from(nodeA, b, mv("b", "a", b))
	w.from(nodeC, b, chmod("b", b, dir(), 0o700)) // which is at a
	w.from(nodeC, b, mv("b", "c", own(1)), chmod("a", Base{}, dir(), 0o700))
	w.wantTree("a: / 700", "c: / 700")
	w.from(nodeC, b, del("a", own(2)))
	w.wantTree("c: / 700")
}

// Who makes a directory where others have put another one of his has both there, and deletes it by either name.
func TestDeleteADirectoryMadeWhereOthersHadPutOne(t *testing.T) {
	t.Parallel()
	w := newDaemons(t)
	w.commit(nodeA, put("a", Base{}, dir()))
	b := w.head()
	w.from(nodeC, b, mv("a", "b", b))
	w.from(nodeA, b, mv("a", "c", b))
	w.from(nodeA, b, chmod("c", own(2), dir(), 0o700), put("b", Base{}, dir()))
	w.from(nodeA, b, del("c", own(3)), put("b/n", Base{}, dir()))
	w.wantTree("b: / 700", "b/n: /")
	w.from(nodeA, b, del("b", own(4)))
	w.wantTree()
}

// What is beside another file goes along with the directory that both renamed, and is edited there.
func TestCopyInADirectoryThatBothRenamed(t *testing.T) {
	t.Parallel()
	w := newDaemons(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("a/in", Base{}, file("one")))
	w.commit(nodeC, put("a", Base{}, dir()), put("a/in", Base{}, file("two")))
	w.commit(nodeA, mv("a", "b", w.head()))
	w.commit(nodeC, mv("a", "b", own(1)))
	w.must(w.do(nodeC, CommitCmd{Folder: w.folder, Origin: OriginEdit, Acked: 1, Changes: []Change{put("b/in", own(2), file("three"))}}))
	w.wantTree("b: /", "b/in: one", "b/in (conflict c r2): three")
}
