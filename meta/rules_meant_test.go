package meta

import "testing"

// twoDirectories is a world with a/f, a/g and b/f, and its head.
func twoDirectories(t *testing.T) (*world, Base) {
	t.Helper()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("a/f", Base{}, file("one")), put("a/g", Base{}, file("two")),
		put("b", Base{}, dir()), put("b/f", Base{}, file("three")))
	return w, w.head()
}

// After a restart a daemon does not say what its disk had seen, and deletes path by path. That it has the newest version of
// the directory says nothing of others' edit in it, against which its own has lost.
func TestDeletedAfterARestart(t *testing.T) {
	t.Parallel()
	w, b := twoDirectories(t)
	w.from(nodeA, b, edit("b/f", b, file("theirs")))
	w.from(nodeB, b, edit("b/f", b, file("mine")))
	w.from(nodeB, b, chmod("b", b, dir(), 0o700))
	w.from(nodeB, Base{}, del("b/f", own(1)), del("b", w.head()))
	w.wantTree("a: /", "a/f: one", "a/g: two", "b: / 700", "b/f: theirs")
}

// Others move a file out of a directory and back. Who deletes the directory may have followed the first move.
func TestDeletedAsAFileComesBack(t *testing.T) {
	t.Parallel()
	w, b := twoDirectories(t)
	w.from(nodeA, b, mv("b/f", "f", b))
	w.from(nodeA, w.head(), mv("f", "b/f", w.head()))
	w.from(nodeB, b, del("b", b))
	w.wantTree("a: /", "a/f: one", "a/g: two", "b: /", "b/f: three")
	w.wantConflicts("edit/delete automatic b/f")
}

// An edit that wins against rm -r is on record once, not once more for each directory above it.
func TestOneRecordForWhatStays(t *testing.T) {
	t.Parallel()
	w, b := twoDirectories(t)
	w.from(nodeA, b, edit("b/f", b, file("theirs")))
	w.from(nodeB, b, rm("b/f", b), rm("b", b))
	w.wantConflicts("edit/delete automatic b/f")
}

// His edit of one file has followed it to where he has another, and then goes along with a directory that has to go beside
// others' file. His edit of the other file does not go over it.
func TestTwoFilesInADirectoryBeside(t *testing.T) {
	t.Parallel()
	w, b := twoDirectories(t)
	w.from(nodeA, b, mv("b/f", "c", b), mv("a/g", "b/f", b))
	w.from(nodeB, b, edit("a/g", b, file("x")))
	w.from(nodeB, b, mv("b", "c", b))
	w.from(nodeB, b, edit("c/f", own(2), file("y")))
	w.wantTree("a: /", "a/f: one", "c: three", "c (conflict b r4): /", "c (conflict b r4)/f: x", "c (conflict b r4)/f (conflict b r5): y")
}

// An edit follows its file, though another directory, with a file of that name, has the name of the one that it was in.
func TestFollowsPastAnotherDirectory(t *testing.T) {
	t.Parallel()
	w, b := twoDirectories(t)
	w.from(nodeA, b, mv("b/f", "f", b), del("b", b))
	w.from(nodeA, w.head(), mv("a", "b", w.head()))
	w.from(nodeB, b, edit("b/f", b, file("mine")))
	w.wantTree("b: /", "b/f: one", "b/g: two", "f: mine")
	w.wantConflicts()
}

// So it does where the file that took its place was edited in the same commit.
func TestFollowsPastWhatWasMovedAndEdited(t *testing.T) {
	t.Parallel()
	w, b := twoDirectories(t)
	w.from(nodeA, b, mv("a/g", "g", b))
	w.from(nodeA, b, mv("a/f", "a/g", b), edit("a/g", own(3), file("theirs")))
	w.from(nodeB, b, edit("a/g", b, file("mine")))
	w.wantTree("a: /", "a/g: theirs", "b: /", "b/f: three", "g: mine")
}

// A record stays with its path, though an earlier commit had moved something else away from there.
func TestRecordOfATakenPlace(t *testing.T) {
	t.Parallel()
	w, b := twoDirectories(t)
	w.from(nodeA, b, mv("a/g", "c", b))
	w.from(nodeA, b, del("c", w.head()))
	w.from(nodeA, b, mv("b", "c", b))
	w.from(nodeA, w.head(), mv("c", "d", w.head()))
	w.from(nodeB, b, mv("a/f", "c", b), edit("a/g", b, file("x")))
	w.wantConflicts("create/create open c c (conflict b r6)")
}

// What one commit puts into a directory that has to go beside a file is in one directory.
func TestOneDirectoryBeside(t *testing.T) {
	t.Parallel()
	w, b := twoDirectories(t)
	w.from(nodeA, b, mv("a", "c", b))
	w.from(nodeA, w.head(), del("c", w.head()), put("c", own(3), link("x")))
	w.from(nodeB, b, del("a/g", b))
	w.from(nodeB, b, edit("a/f", b, file("x")), put("a/g", own(1), file("y")))
	w.wantTree("b: /", "b/f: three", "c: -> x", "c (conflict b r4): /", "c (conflict b r4)/f: x", "c (conflict b r4)/g: y")
}

// That a directory had his mode already says nothing of the file that he deleted in it: what he makes there next is new.
func TestMadeAnewBelowAnUnchangedDirectory(t *testing.T) {
	t.Parallel()
	w, b := twoDirectories(t)
	w.from(nodeA, b, chmod("b", b, dir(), 0o700))
	w.from(nodeB, b, del("b/f", b), chmod("b", b, dir(), 0o700))
	w.from(nodeA, w.head(), put("b/f", Base{}, file("theirs")))
	w.from(nodeB, b, put("b/f", own(1), file("mine")))
	w.wantConflicts("create/create open b/f b/f (conflict b r5)")
}

// Others have edited a file and moved it out of a directory. Who renames that, and then the file, has his content there.
func TestSecondMoveFromARenamedDirectory(t *testing.T) {
	t.Parallel()
	w, b := twoDirectories(t)
	w.from(nodeA, b, edit("b/f", b, file("theirs")))
	w.from(nodeA, w.head(), mv("b/f", "f", w.head()))
	w.from(nodeB, b, mv("b", "c", b))
	w.from(nodeB, b, mv("c/f", "g", own(1)))
	w.wantTree("a: /", "a/f: one", "a/g: two", "c: /", "f: theirs", "g: three")
	w.wantConflicts("rename/rename automatic b/f")
}

// He makes a directory of the name that others have given another of his, and deletes that one: he has the new one still.
func TestNewDirectoryStaysForAnOldOne(t *testing.T) {
	t.Parallel()
	w, b := twoDirectories(t)
	w.from(nodeA, b, mv("b", "c", b))
	w.from(nodeB, b, chmod("b", b, dir(), 0o700))
	w.from(nodeB, b, put("c", Base{}, dir()))
	w.from(nodeB, b, del("b/f", b), del("b", own(1)))
	w.wantTree("a: /", "a/f: one", "a/g: two", "c: / 700")
}

// His edit of one file follows it to the name that he gives its old content. That stays too, though the path had it before.
func TestOldContentWhereAnEditFollows(t *testing.T) {
	t.Parallel()
	w, b := twoDirectories(t)
	w.from(nodeA, b, mv("b/f", "f", b))
	w.from(nodeB, b, edit("b/f", b, file("x")), put("f", Base{}, file("three")))
	w.wantTree("a: /", "a/f: one", "a/g: two", "b: /", "f: x", "f (conflict b r3): three")
}

// He has deleted a file, which others had moved, and brought another one to its name with a directory. That is what he moves next.
func TestMovedFromADeletedName(t *testing.T) {
	t.Parallel()
	w, b := twoDirectories(t)
	w.from(nodeA, b, edit("a/g", b, file("theirs")), mv("a/f", "f", b), del("b/f", b))
	w.from(nodeB, b, del("a/g", b), del("a/f", b), del("a", b))
	w.from(nodeB, b, mv("b", "a", b))
	w.from(nodeB, b, mv("a/f", "h", own(2)))
	w.wantTree("a: /", "a/g: theirs", "f: one", "h: three")
}

// He copies a directory to the name that others have given it, and deletes what was in the old one, in one commit or in
// two: he has the copies still.
func TestCopiedToWhereOthersMovedIt(t *testing.T) {
	t.Parallel()
	for _, mode := range []uint32{0o644, 0o600} {
		for _, commits := range []int{1, 2} {
			w := newWorld(t)
			w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")), put("d/s", Base{}, dir()), put("d/s/empty", Base{}, dir()))
			b := w.head()
			w.from(nodeA, b, mv("d", "e", b))
			f := file("one")
			f.Mode = mode
			all := []Change{put("e", Base{}, dir()), put("e/f", Base{}, f), put("e/s", Base{}, dir()), put("e/s/empty", Base{}, dir())}
			if commits == 2 {
				w.from(nodeB, b, all...)
				all = nil
			}
			w.from(nodeB, b, append(all, del("d/f", b), del("d/s/empty", b), del("d/s", b))...)
			if got := w.entries(w.head().Revision); len(got) != 4 || !got["e/f"].SameContent(f) {
				t.Errorf("mode %o, %d commits:\n%s", mode, commits, w.headTree())
			}
		}
	}
}
