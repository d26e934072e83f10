package meta

import (
	"fmt"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// An edit that follows others' move to where the same commit has another file: a revision
// has one version of a path, so neither may go over the other.
func TestFollowsToAnotherChangeOfItsCommit(t *testing.T) {
	t.Parallel()
	for _, k := range []struct{ from, to id.Path }{{"a", "z"}, {"z", "a"}} {
		for _, what := range []string{"file", "file over another", "new in a directory"} {
			t.Run(fmt.Sprintf("%s to %s, %s", k.from, k.to, what), func(t *testing.T) {
				t.Parallel()
				w := newWorld(t)
				from, to, there := k.from, k.to, Base{}
				switch what {
				case "file":
					w.commit(nodeA, put(from, Base{}, file("one")))
				case "file over another":
					w.commit(nodeA, put(from, Base{}, file("one")), put(to, Base{}, file("zero")))
					there = w.head()
				case "new in a directory":
					w.commit(nodeA, put(from, Base{}, dir()))
				}
				b := w.head()
				if !there.IsNone() {
					w.from(nodeB, b, del(to, b))
				}
				w.from(nodeB, w.head(), mv(from, to, w.head()))
				changes := []Change{edit(from, b, file("from")), put(to, there, file("to"))}
				if what == "new in a directory" {
					changes = []Change{put(from.Join("f"), Base{}, file("from")), put(to.Join("f"), Base{}, file("to"))}
				}
				if from > to {
					changes[0], changes[1] = changes[1], changes[0]
				}
				w.from(nodeC, b, changes...)
				at := make(map[id.Digest]id.Path)
				v := w.m.View()
				defer v.Close()
				if err := v.Tree(w.folder, "", ^id.Revision(0), func(x Version) error {
					at[x.Entry.Content] = x.Path
					return nil
				}); err != nil {
					t.Fatal(err)
				}
				for _, text := range []string{"from", "to"} {
					if at[file(text).Content] == "" {
						t.Errorf("what was written at %q is lost: %v", text, at)
					}
				}
				w.checkInvariants()
			})
		}
	}
}

// An edit that follows others' rename to a name that its author has given to another file
// since: the head there is his own work, but no version of the file that he edited.
func TestFollowsToOnesOwnRenamedFile(t *testing.T) {
	t.Parallel()
	for _, late := range []string{"moved on", "deleted"} {
		for _, commits := range []int{1, 2} {
			t.Run(fmt.Sprint(late, " ", commits), func(t *testing.T) {
				t.Parallel()
				w := newWorld(t)
				w.commit(nodeA, put("a", Base{}, file("one")), put("x", Base{}, file("two")))
				b := w.head()
				w.from(nodeB, b, mv("a", "y", b))
				if late == "deleted" {
					w.from(nodeB, b, del("y", own(1)))
				} else {
					w.from(nodeB, b, mv("y", "z", own(1)))
				}
				changes := []Change{mv("x", "y", b), edit("a", b, file("three"))}
				if commits == 1 {
					w.from(nodeC, b, changes...)
				} else {
					w.from(nodeC, b, changes[0])
					w.from(nodeC, b, changes[1])
				}
				live := w.live()
				for _, text := range []string{"two", "three"} {
					if live[file(text).Content] == "" {
						t.Errorf("%q is lost:\n%s", text, w.tree())
					}
				}
				if late == "moved on" && live[file("three").Content] != "z" {
					t.Errorf("the edit did not follow the file:\n%s", w.tree())
				}
				w.checkInvariants()
			})
		}
	}
}

// What an author wrote under one name does not go over what it has under another, where
// others' renames bring both to one path.
func TestTwoNamesOnePath(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name  string
		story func(w *world, b Base) // after "a: one", "d: /" and "d/f: one"
		tree  []string
	}{
		{"moved to where an edit went", func(w *world, b Base) {
			w.from(nodeB, b, mv("a", "y", b))
			w.from(nodeC, b, edit("a", b, file("two")))
			w.from(nodeC, b, put("x", Base{}, file("three")))
			w.from(nodeC, b, mv("x", "y", own(2)))
		}, []string{"d: /", "d/f: one", "y: two", "y (conflict c r5): three"}},
		{"new at a name whose deletion went there", func(w *world, b Base) {
			w.from(nodeB, b, mv("a", "y", b))
			w.from(nodeC, b, edit("a", b, file("two")))
			w.from(nodeC, b, del("a", own(1)))
			w.from(nodeC, b, put("y", Base{}, file("three")))
			w.from(nodeC, b, put("a", own(2), file("four")))
		}, []string{"d: /", "d/f: one", "y: three", "y (conflict c r6): four"}},
		{"the same in one commit", func(w *world, b Base) {
			w.from(nodeB, b, mv("a", "y", b))
			w.from(nodeC, b, edit("a", b, file("two")))
			w.from(nodeC, b, del("a", own(1)), put("y", Base{}, file("three")))
			w.from(nodeC, b, put("a", own(2), file("four")))
		}, []string{"d: /", "d/f: one", "y: three", "y (conflict c r5): four"}},
		{"new where others had moved what is deleted", func(w *world, b Base) {
			w.from(nodeB, b, mv("a", "y", b))
			w.from(nodeB, b, mv("y", "z", own(1)))
			w.from(nodeC, b, put("y", Base{}, file("two")), del("a", b))
			w.from(nodeC, b, put("a", own(1), dir()))
		}, []string{"a: /", "d: /", "d/f: one", "y: two", "z: one"}},
		{"new where others had moved another file from", func(w *world, b Base) {
			w.from(nodeB, b, del("a", b))
			w.from(nodeB, b, put("a", own(1), file("two")))
			w.from(nodeB, b, mv("a", "y", own(2)))
			w.from(nodeC, b, del("a", b))
			w.from(nodeC, b, put("a", own(1), file("three")))
		}, []string{"a: three", "d: /", "d/f: one", "y: two"}},
		{"new where an edit went and what was deleted since", func(w *world, b Base) {
			w.from(nodeB, b, mv("a", "y", b))
			w.from(nodeC, b, edit("a", b, file("two")))
			w.commit(nodeB, del("y", w.head()))
			w.from(nodeC, b, put("y", Base{}, file("three")), del("a", own(1)))
			w.from(nodeC, b, put("a", own(2), file("four")))
		}, []string{"a: four", "d: /", "d/f: one", "y: three"}},
		{"moved to the place of what was put beside", func(w *world, b Base) {
			w.from(nodeB, b, mv("d", "c", b))
			w.from(nodeC, b, del("d", b), put("d", own(1), file("two")), mv("a", "c", b))
		}, []string{"c: /", "c (conflict c r3): one", "c/f: one", "d: two"}},
		{"an edit in a directory that is deleted", func(w *world, b Base) {
			w.from(nodeB, b, mv("a", "d/a", b))
			w.from(nodeC, b, edit("a", b, file("two")))
			w.from(nodeC, b, del("d", b))
		}, []string{"d: /", "d/a: two"}},
		{"attributes of a name that others gave to another", func(w *world, b Base) {
			w.from(nodeB, b, put("c", Base{}, file("x")))
			b = w.head()
			w.from(nodeB, b, del("c", b), mv("a", "c", b))
			w.from(nodeC, b, chmod("a", b, file("one"), 0o600))
			w.from(nodeC, b, chmod("c", b, file("x"), 0o600))
			w.from(nodeC, b, edit("c", own(2), file("three")))
		}, []string{"c: one 600", "c (conflict c r5): three", "d: /", "d/f: one"}},
		{"below a directory whose move did not fit", func(w *world, b Base) {
			w.from(nodeB, b, put("k", Base{}, dir()), mv("d", "k/d", b), put("k/d/g", Base{}, file("two")))
			w.from(nodeC, b, chmod("d", b, dir(), 0o700))
			w.from(nodeC, b, mv("d", "k", own(1)))
			w.from(nodeC, b, edit("k/g", own(2), file("three")))
		}, []string{"a: one", "k: /", "k/d: / 700", "k/d/f: one", "k/d/g: two", "k/d/g (conflict c r4): three"}},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.commit(nodeA, put("a", Base{}, file("one")), put("d", Base{}, dir()), put("d/f", Base{}, file("one")))
			tc.story(w, w.head())
			w.wantTree(tc.tree...)
			w.checkInvariants()
		})
	}
}

// What a writer goes on with, where others had moved it before, is one lineage, and makes no
// conflict, whatever the writer renames in between.
func TestOnesOwnAfterALateMove(t *testing.T) {
	t.Parallel()
	for _, to := range []id.Path{"e", "k"} { // as the others, and another name
		w := newDaemons(t)
		w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")))
		b := w.head()
		w.from(nodeB, b, mv("d", "e", b))
		w.from(nodeC, b, edit("d/f", b, file("two")))
		w.from(nodeC, b, mv("d", to, b))
		w.from(nodeC, b, edit(to.Join("f"), own(2), file("three")))
		w.wantAt(to.Join("f"), "three")
		w.from(nodeC, b, mv(to, "m", own(2)))
		w.from(nodeC, b, edit("m/f", own(4), file("four")))
		w.wantTree(map[id.Path][]string{"e": {"m: /", "m/f: four"}, "k": {"e: /", "m: /", "m/f: four"}}[to]...)
		w.wantConflicts()
		w.checkInvariants()
	}
}

// A change that finds another file of its author where an earlier one went, and leaves it
// as it is, gives that file no other name: what is saved next does not go over it.
func TestTwoFilesStayTwo(t *testing.T) {
	t.Parallel()
	const beside = "x (conflict b r2)"
	for _, then := range []Change{put("x", own(1), file("three")), del("x", own(1))} {
		w := newWorld(t)
		w.commit(nodeA, put("x", Base{}, file("one")))
		w.commit(nodeB, put("x", Base{}, file("two")))
		w.commit(nodeB, put(beside, w.head(), file("three")))
		w.commit(nodeB, then)
		w.commit(nodeB, put("x", own(3), file("four")))
		w.wantTree("x: one", beside+": three", "x (conflict b r4): four")
		w.checkInvariants()
	}
}

// An edit that follows others' move into a directory in whose place the same commit puts a
// file: the file does not take the directory, for no other version has the edit's bytes.
func TestFollowsBelowAnotherChangeOfItsCommit(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")))
	b := w.head()
	w.commit(nodeB, edit("d/f", b, file("mine")))
	w.from(nodeA, b, mv("d", "e", b))
	w.commit(nodeA, put("a", Base{}, dir()), put("a/b", Base{}, file("x")))
	w.from(nodeB, b, mv("d/f", "a", own(1))) // the first move stays
	w.from(nodeB, b, put("a", own(2), file("two")), put("d", b, file("three")))
	live := w.live()
	for _, text := range []string{"two", "three"} {
		if live[file(text).Content] == "" {
			t.Errorf("%q is lost:\n%s", text, w.tree())
		}
	}
	w.checkInvariants()
}

// A directory that has to go beside a file, in one that others have renamed, takes along what the same commit puts
// into it.
func TestBesideInARenamedDirectory(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("a/f", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, edit("a/f", b, file("two")))
	w.from(nodeA, w.head(), mv("a", "b", w.head()))
	w.from(nodeC, b, mv("a", "c", b))
	w.from(nodeC, b, put("c/f", own(1), dir()), put("c/f/in", Base{}, file("three")))
	w.wantTree("b: /", "b/f: two", "b/f (conflict c r4): /", "b/f (conflict c r4)/in: three")
}

// The record of two renames names the first one, also where the second is of what went beside another file with its directory.
func TestRenamedFromADirectoryBeside(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("a/a", Base{}, file("one")), put("b", Base{}, file("two")))
	b := w.head()
	w.from(nodeC, b, mv("b", "aside", b), mv("a/a", "b", b), mv("aside", "a/a", own(1)))
	w.from(nodeA, b, mv("b", "aside", b), mv("a", "b", b), mv("aside", "a", own(2)))
	w.from(nodeA, b, mv("a", "aside", own(2)), mv("b/a", "a", own(2)), mv("aside", "b/a", own(3)))
	w.wantTree("b: one", "b (conflict a r3): /", "b (conflict a r3)/a: two")
	v := w.m.View()
	defer v.Close()
	if x, _, err := v.Conflict(w.folder, 3); err != nil || x.Kind != ConflictRenameRename || x.Winner != 2 {
		t.Errorf("%+v %v", x, err)
	}
}

// A file that its user has written in the commit in which he gave its directory attributes that it had already is his.
func TestEditedBelowWhatWasSaidAlready(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, chmod("d", b, dir(), 0o700))
	w.commit(nodeB, chmod("d", b, dir(), 0o700), edit("d/f", b, file("two")))
	w.commit(nodeB, edit("d/f", own(1), file("three")))
	w.wantTree("d: / 700", "d/f: three")
	w.wantConflicts()
}

// So is what he has put into others' directory of that name in the commit in which he changed the mode of his own one, which is beside it.
func TestPutIntoTheOtherOfTwoDirectories(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, file("one")))
	w.commit(nodeB, put("d", Base{}, dir()), put("d/m", Base{}, dir()))
	b := w.head()
	w.from(nodeA, b, put("d", b, dir()))
	w.commit(nodeB, put("d/m", Base{}, dir()), chmod("d", own(1), dir(), 0o700))
	w.wantTree("d: /", "d (conflict b r2): / 700", "d (conflict b r2)/m: /", "d/m: /")
	w.commit(nodeB, del("d/m", own(2)))
	w.wantTree("d: /", "d (conflict b r2): / 700", "d (conflict b r2)/m: /")
}

// Others have given a directory the name of one that he deletes, and with it came a file that he saves in the same commit. What he
// makes by the deleted one's name next is no version of that file: it goes where his directory is.
func TestMadeAgainWhereHisOtherDirectoryIs(t *testing.T) {
	t.Parallel()
	w := newDaemons(t)
	w.commit(nodeA, put("A", Base{}, dir()), put("A/f", Base{}, file("one")), put("K", Base{}, dir()), put("K/f", Base{}, file("two")))
	b := w.head()
	w.from(nodeB, b, mv("A", "C", b))
	w.from(nodeB, w.head(), mv("K", "A", w.head()))
	w.from(nodeC, b, rm("A/f", b), rm("A", b), edit("K/f", b, file("three")))
	w.from(nodeC, b, put("A", own(1), dir()), put("A/f", own(1), file("four")))
	w.wantTree("A: /", "A/f: three", "C: /", "C/f: four")
	w.wantConflicts()
	w.checkInvariants()
}

// A change of a directory and saves in it, in one commit, follow others' rename of the directory. What they have deleted there comes
// back as what it was, with the record of that.
func TestSavedInARenamedDirectoryWithItsMode(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("D", Base{}, dir()), put("D/f", Base{}, file("one")), put("D/s", Base{}, dir()), put("D/s/g", Base{}, file("one")))
	b := w.head()
	w.from(nodeB, b, mv("D", "E", b))
	w.from(nodeB, w.head(), del("E/f", w.head()), del("E/s/g", w.head()))
	w.from(nodeC, b, chmod("D", b, dir(), 0o700), edit("D/f", b, file("two")), chmod("D/s", b, dir(), 0o700), edit("D/s/g", b, file("three")))
	w.wantTree("E: / 700", "E/f: two", "E/s: / 700", "E/s/g: three")
	w.wantConflicts("edit/delete automatic E/f", "edit/delete automatic E/s/g")
	w.checkInvariants()
}
