package meta

import "testing"

// What lost a conflict was deleted by others, and its author made a directory of the copy's
// name, before he deletes it too: both have deleted the same, so nothing is recorded, and
// the directory is another one, which stays.
func TestDeletedCopyIsNoDirectory(t *testing.T) {
	t.Parallel()
	made := Entry{Kind: Dir, Mode: 0o700}
	for _, lost := range []Entry{file("two"), dir()} {
		w := newWorld(t)
		w.commit(nodeA, put("x", Base{}, file("one")))
		w.commit(nodeC, put("x", Base{}, lost)) // own 1
		w.commit(nodeA, del("x (conflict c r2)", w.head()))
		w.commit(nodeC, put("x (conflict c r2)", Base{}, made))
		w.commit(nodeC, del("x", own(1)))
		w.wantTree("x: one", "x (conflict c r2): / 700")
		kind := "create/create"
		if lost.Kind == Dir {
			kind = "kind"
		}
		w.wantConflicts(kind + " resolved x x (conflict c r2)")
		w.checkInvariants()
	}
}

// The plain model says the same.
func TestModelOfDeletedCopy(t *testing.T) {
	t.Parallel()
	modelled(newWorld(t), &dice{steps: [][]uint16{{0}, {0, 0, 0, 7, 0, 0, 0}, {0, 0, 1, 0, 0, 1, 0, 0, 0}, {2, 0, 0, 0, 0, 0, 0, 0}, {0, 1, 1, 2, 8, 0}, {2, 1, 1, 0, 7, 0, 0, 0}, {2, 0, 3, 0, 8, 0}}}, false)
}

// Who deletes a directory that had to go beside a file, before he has heard of that, deletes what he had put into it.
// What others put there stays.
func TestDeletedBesideAFile(t *testing.T) {
	t.Parallel()
	start := func() (*world, Base) {
		w := newDaemons(t)
		w.commit(nodeA, put("f", Base{}, file("one")))
		w.from(nodeC, Base{}, put("f", Base{}, dir()), put("f/x", Base{}, file("two")))
		w.wantTree("f: one", "f (conflict c r2): /", "f (conflict c r2)/x: two")
		return w, w.head()
	}
	w, _ := start()
	w.from(nodeC, Base{}, del("f", own(1)))
	w.wantTree("f: one")

	w, _ = start()
	w.from(nodeC, Base{}, edit("f/x", own(1), file("three")))
	w.from(nodeC, Base{}, mv("f", "g", own(1)))
	w.from(nodeC, Base{}, del("g", own(3)))
	w.wantTree("f: one")

	w, b := start()
	w.from(nodeA, b, edit("f (conflict c r2)/x", b, file("three")), put("f (conflict c r2)/y", Base{}, file("four")))
	w.from(nodeC, Base{}, del("f", own(1)))
	w.wantTree("f: one", "f (conflict c r2): /", "f (conflict c r2)/x: three", "f (conflict c r2)/y: four")
}

// The same where others had changed the mode of that directory.
func TestDeletedBesideAFileDespiteItsMode(t *testing.T) {
	t.Parallel()
	w := newDaemons(t)
	w.commit(nodeA, put("a", Base{}, dir()))
	b := w.head()
	mode := edit("a", b, dir())
	mode.Entry.Mode, mode.Mask = 0o744, FieldMode
	w.from(nodeA, b, mode, put("c", Base{}, file("one")))
	w.from(nodeC, b, mv("a", "c", b))
	w.from(nodeC, b, put("c/f", Base{}, file("two")))
	w.from(nodeC, b, del("c", own(1)))
	w.wantTree("c: one")
}

// where the one that he deleted had been beside another file.
func TestMadeAgainWhereItsDirectoryWent(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")))
	w.commit(nodeB, put("d", Base{}, dir()), put("d/f", Base{}, file("two")))
	w.commit(nodeB, del("d/f", own(1)), put("d", Base{}, link("x")))
	w.commit(nodeB, put("d", own(2), dir()))
	w.commit(nodeB, put("d/f", own(2), file("three")))
	w.wantTree("d: /", "d (conflict b r3): /", "d (conflict b r3)/f: three", "d/f: one")
}
