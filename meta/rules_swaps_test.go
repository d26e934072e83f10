package meta

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// What others do to files that have changed places, or moved up in a row, concerns the very
// files that they had: in one commit, or step by step.
func TestChangesFollowSwaps(t *testing.T) {
	t.Parallel()
	swap := []Change{mv("a", "t", Base{}), mv("b", "a", Base{}), mv("t", "b", own(1))}
	row := []Change{mv("c", "e", Base{}), mv("b", "c", Base{}), mv("a", "b", Base{})}
	turn := []Change{mv("a", "t", Base{}), mv("c", "a", Base{}), mv("b", "c", Base{}), mv("t", "b", own(1))}
	for _, k := range []struct {
		name    string
		moves   []Change
		then    []Change
		tree    []string
		records []string
	}{
		{"swap, edited", swap, []Change{edit("a", Base{}, file("x"))}, []string{"a: two", "b: x", "c: three"}, nil},
		{"swap, both edited", swap, []Change{edit("a", Base{}, file("x")), edit("b", Base{}, file("y"))}, []string{"a: y", "b: x", "c: three"}, nil},
		{"swap, mode", swap, []Change{chmod("a", Base{}, file("one"), 0o600)}, []string{"a: two", "b: one 600", "c: three"}, nil},
		{"swap, deleted", swap, []Change{del("a", Base{})}, []string{"a: two", "b: one", "c: three"}, nil},
		{"swap, renamed", swap, []Change{mv("a", "k", Base{})}, []string{"a: two", "b: one", "c: three"}, []string{"rename/rename automatic a"}},
		{"swap, swapped", swap, swap, []string{"a: two", "b: one", "c: three"}, []string{"rename/rename automatic a"}},
		{"row, edited", row, []Change{edit("a", Base{}, file("x")), edit("b", Base{}, file("y")), edit("c", Base{}, file("z"))}, []string{"b: x", "c: y", "e: z"}, nil},
		{"turn, edited", turn, []Change{edit("a", Base{}, file("x")), edit("b", Base{}, file("y")), edit("c", Base{}, file("z"))}, []string{"a: z", "b: x", "c: y"}, nil},
	} {
		for _, how := range []string{"at once", "step by step"} {
			t.Run(k.name+"/"+how, func(t *testing.T) {
				t.Parallel()
				w := newWorld(t)
				w.commit(nodeC, put("a", Base{}, file("one")), put("b", Base{}, file("two")), put("c", Base{}, file("three")))
				b := w.head()
				based := func(in []Change) (out []Change) {
					for _, c := range in {
						if c.Base.IsNone() {
							c.Base = b
						}
						out = append(out, c)
					}
					return out
				}
				if how == "at once" {
					w.from(nodeA, b, based(k.moves)...)
				} else {
					for _, c := range based(k.moves) {
						w.from(nodeA, b, c)
					}
				}
				w.from(nodeB, b, based(k.then)...)
				w.wantTree(k.tree...)
				w.wantConflicts(k.records...)
				w.checkInvariants()
			})
		}
	}
}

// By which name files and directories change places, in one commit or in several, is no matter: an old
// version that had a backup's name for a while is none.
func TestChangesFollowPastBackups(t *testing.T) {
	t.Parallel()
	a, b := id.Path("a"), id.Path("b")
	for _, k := range []struct {
		name  string
		moves [][2]id.Path
		old   id.Path // where what was a is in the end
	}{
		{"swap", [][2]id.Path{{a, "a.tmp"}, {b, a}, {"a.tmp", b}}, b},
		{"swap, the other first", [][2]id.Path{{b, "b.tmp"}, {a, b}, {"b.tmp", a}}, b},
		{"chain", [][2]id.Path{{a, "a.bak"}, {b, a}, {"a.bak", "k"}}, "k"},
		{"longer chain", [][2]id.Path{{a, "a~"}, {b, a}, {"a~", "a.bak"}, {"a.bak", "k"}}, "k"},
		{"twice", [][2]id.Path{{a, "a.1"}, {b, a}, {a, "a.2"}, {"c", a}, {"a.1", b}, {"a.2", "c"}}, b},
	} {
		for _, what := range []string{"files", "directories"} {
			for _, each := range []int{1, 2, len(k.moves)} {
				t.Run(fmt.Sprintf("%s/%s/%d a commit", k.name, what, each), func(t *testing.T) {
					t.Parallel()
					w := newWorld(t)
					in := func(p id.Path) id.Path { return p }
					if what == "directories" {
						in = func(p id.Path) id.Path { return p + "/f" }
						w.commit(nodeC, put("a", Base{}, dir()), put("b", Base{}, dir()), put("c", Base{}, dir()))
					}
					w.commit(nodeC, put(in(a), Base{}, file("one")), put(in(b), Base{}, file("two")), put(in("c"), Base{}, file("three")))
					base := w.head()
					for moves := range slices.Chunk(k.moves, each) {
						w.from(nodeA, w.head(), w.inTurn(nodeA, moves)...)
					}
					w.from(nodeB, base, edit(in(a), base, file("x")), chmod(in(b), base, file("two"), 0o600))
					w.from(nodeB, base, edit(in(a), own(1), file("y")))
					w.wantConflicts()
					w.wantAt(in(k.old), "y")
					w.from(nodeC, base, del(in(a), base))
					w.wantAt(in(k.old), "y")
					w.checkInvariants()
				})
			}
		}
	}
}

// inTurn are moves of one commit of n's, which has seen the head.
func (w *world) inTurn(n id.Node, moves [][2]id.Path) (out []Change) {
	came := make(map[id.Path]bool)
	for _, m := range moves {
		b := w.head()
		if came[m[0]] {
			b = own(w.seqs[n][w.folder] + 1)
		}
		out, came[m[1]] = append(out, mv(m[0], m[1], b)), true
	}
	return out
}

// wantAt checks one path of the head.
func (w *world) wantAt(p id.Path, want string) {
	w.t.Helper()
	if tree := "\n" + w.tree() + "\n"; !strings.Contains(tree, fmt.Sprintf("\n%s: %s\n", p, want)) {
		w.t.Errorf("want %s: %s in%s", p, want, tree)
	}
}

// Moves of older logs are judged as they were: what others do at a name meets what is there.
func TestOlderMovesMeet(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"at once", "step by step"} {
		w := newWorld(t)
		w.commit(nodeC, put("a", Base{}, file("one")), put("b", Base{}, file("two")))
		b := w.head()
		moves := []Change{oldMv("a", "t", b), oldMv("b", "a", b), oldMv("t", "b", own(1))}
		if how == "at once" {
			w.from(nodeA, b, moves...)
		} else {
			for _, c := range moves {
				w.from(nodeA, b, c)
			}
		}
		copied := fmt.Sprintf("a (conflict b r%d)", w.head().Revision+1)
		w.from(nodeB, b, edit("a", b, file("x")))
		w.wantTree("a: two", copied+": x", "b: one")
		w.wantConflicts("edit/edit open a " + copied)
	}
}

// Where the old version was given a backup's name, and another file its place, what others
// do to the file meets the new version.
func TestChangesMeetWhatHasABackup(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeC, put("d", Base{}, dir()), put("d/f", Base{}, file("one")), put("new", Base{}, dir()), put("new/f", Base{}, file("two")))
	b := w.head()
	w.from(nodeA, b, mv("d", "d.old", b))
	w.from(nodeA, b, mv("new", "d", b))
	w.from(nodeB, b, edit("d/f", b, file("x")))
	w.wantTree("d: /", "d.old: /", "d.old/f: one", "d/f: two", "d/f (conflict b r4): x")
	// Not where they changed places.
	for _, way := range [][2]id.Path{{"f", "f~"}, {"f~", "f"}} {
		w := newWorld(t)
		w.commit(nodeC, put("f", Base{}, file("one")), put("f~", Base{}, file("two")))
		b := w.head()
		w.from(nodeA, b, mv(way[0], "t", b), mv(way[1], way[0], b), mv("t", way[1], own(1)))
		w.from(nodeB, b, edit("f", b, file("x")))
		w.wantTree("f: two", "f~: x")
	}
	for _, k := range []struct {
		from, to id.Path
		is       bool
	}{
		{"f", "f~", true}, {"d/f", "d/f.bak", true}, {"d/f", "d.old/f", true}, {"d/e/f", "d.old/e/f", true},
		{"f", "g", false}, {"f.bak", "f", false}, {"d/f", "f~", false}, {"d/f", "f", false}, {"f", "f", false}, {"f", "", false},
	} {
		if got := IsBackup(k.from, k.to); got != k.is {
			t.Errorf("%s to %s: %t", k.from, k.to, got)
		}
	}
}

// Two exchange the same names, one of them offline: what he does to the files afterwards, or
// in the same commit, concerns the very files, as what he did to them before.
func TestSwappedByBoth(t *testing.T) {
	t.Parallel()
	for _, k := range []struct {
		name    string
		then    Change
		tree    []string
		records []string
	}{
		{"edited by both", edit("b", Base{}, file("y")), []string{"a: x", "b: theirs", "b (conflict b r5): y"}, []string{"edit/edit open b b (conflict b r5)"}},
		{"edited", edit("a", Base{}, file("y")), []string{"a: y", "b: theirs"}, nil},
		{"mode", chmod("b", Base{}, file("one"), 0o600), []string{"a: x", "b: theirs 600"}, nil},
		{"deleted", del("a", Base{}), []string{"b: theirs"}, nil},
		{"renamed", mv("b", "k", Base{}), []string{"a: x", "k: theirs"}, nil},
	} {
		for _, how := range []string{"at once", "afterwards"} {
			t.Run(k.name+"/"+how, func(t *testing.T) {
				t.Parallel()
				w := newWorld(t)
				w.commit(nodeC, put("a", Base{}, file("one")), put("b", Base{}, file("two")))
				b := w.head()
				w.from(nodeA, b, mv("a", "t", b), mv("b", "a", b), mv("t", "b", own(1)))
				w.from(nodeA, b, edit("b", own(1), file("theirs")))
				w.from(nodeB, b, edit("b", b, file("x")))
				swap := []Change{mv("b", "t", own(1)), mv("a", "b", b), mv("t", "a", own(2))}
				then := k.then
				then.Base = own(2)
				if how == "at once" {
					w.from(nodeB, b, append(swap, then)...)
				} else {
					w.from(nodeB, b, swap...)
					w.wantTree("a: x", "b: theirs")
					w.from(nodeB, b, then)
				}
				w.wantTree(k.tree...)
				w.wantConflicts(k.records...)
				w.checkInvariants()
			})
		}
	}
}

// Who renames a file as others did, and makes another in its place, has that one there: what
// he does to it next is no conflict with himself.
func TestMadeAnewAfterTheSameMove(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeC, put("a", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, mv("a", "t", b))
	w.from(nodeB, b, mv("a", "t", b), put("a", own(1), file("x")))
	w.from(nodeB, b, edit("a", own(1), file("y")))
	w.wantTree("a: y", "t: one")
	w.wantConflicts()
	w.checkInvariants()
}

// Others have changed two files' places and deleted one. Who had deleted the other, edits
// the one, which comes to where the other was, and makes the other anew has two files.
func TestMadeAnewWhereAnotherCame(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeC, put("a", Base{}, file("one")), put("b", Base{}, file("two")))
	b := w.head()
	w.from(nodeA, b, mv("a", "t", b), mv("b", "a", b), mv("t", "b", own(1)))
	w.from(nodeA, b, del("b", own(1)))
	w.from(nodeB, b, del("b", b), edit("a", b, file("x")))
	w.wantTree("a: two", "b: x")
	w.from(nodeB, b, put("b", own(1), file("y")))
	w.wantTree("a: two", "b: x", "b (conflict b r5): y")
	w.checkInvariants()
}

// Others renamed and deleted the directory in which he makes something, and he has a file of
// the name that it had last: what he does to the file is not done to the directory.
func TestDirectoryWhoseNewNameIsTaken(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()))
	b := w.head()
	w.from(nodeA, b, mv("d", "e", b))
	w.from(nodeA, b, del("e", own(2)))
	w.from(nodeB, b, put("e", Base{}, file("one")), put("d/f", Base{}, file("two")))
	w.wantTree("e: one", "e (conflict b r4): /", "e (conflict b r4)/f: two")
	w.from(nodeB, b, edit("e", own(1), file("x")), put("d/g", Base{}, file("y")))
	w.wantTree("e: x", "e (conflict b r4): /", "e (conflict b r4)/f: two", "e (conflict b r4)/g: y")
	w.wantConflicts("kind open e e (conflict b r4)")
	w.checkInvariants()
}

// Who exchanges two names and takes that back has at each what he had. Others exchange them
// too: his deletion of one is not of the other, which he had there in between.
func TestSwappedBackAndDeleted(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")), put("b", Base{}, file("two")))
	b := w.head()
	w.from(nodeC, b, edit("a", b, file("x")))
	w.from(nodeB, b, mv("b", "t", b), mv("a", "b", b), mv("t", "a", own(1)))
	w.from(nodeB, b, mv("a", "t", own(1)), mv("b", "a", own(1)), mv("t", "b", own(2)))
	w.wantTree("a: x", "b: two")
	w.from(nodeA, b, mv("b", "t", b), mv("a", "b", b), mv("t", "a", own(2)))
	w.from(nodeB, b, del("a", own(2)))
	w.wantTree("a: two", "b: x")
	w.checkInvariants()
}

// Two exchange the same directories. Who then deletes the one that is empty on his disk, or renames and deletes it,
// does not mean the file that is in the other.
func TestDirectoriesExchangedByBoth(t *testing.T) {
	t.Parallel()
	for _, renamed := range []bool{false, true} {
		w := newWorld(t)
		w.commit(nodeA, put("a", Base{}, dir()), put("b", Base{}, dir()), put("b/f", Base{}, file("one")))
		b := w.head()
		swap := func(s id.Sequence) []Change { return []Change{mv("a", "t", b), mv("b", "a", b), mv("t", "b", own(s))} }
		w.from(nodeA, b, swap(2)...)
		w.from(nodeB, b, swap(1)...)
		if renamed {
			w.from(nodeB, b, mv("b", "k", own(1)))
			w.from(nodeB, b, del("k", own(2)))
		} else {
			w.from(nodeB, b, del("b", own(1)))
		}
		w.wantTree("a: /", "a/f: one")
	}
}

// What went beside a file, with the directory that others had exchanged for that, is moved on by its author, who has
// exchanged them too.
func TestMovedOnFromBesideAnExchange(t *testing.T) {
	t.Parallel()
	w := newDaemons(t)
	w.commit(nodeA, put("a", Base{}, file("one")), put("b", Base{}, dir()))
	b := w.head()
	swap := func(s id.Sequence) []Change { return []Change{mv("a", "t", b), mv("b", "a", b), mv("t", "b", own(s))} }
	w.from(nodeA, b, swap(2)...)
	w.from(nodeC, b, put("b/x", Base{}, file("two")))
	w.from(nodeC, b, swap(2)...)
	w.from(nodeC, b, mv("a/x", "c", own(2)))
	w.wantTree("a: /", "b: one", "b (conflict c r3): /", "c: two")
	w.wantConflicts("kind open b b (conflict c r3)", "rename/rename automatic a")
}

// Who gives a directory another name, where others have deleted it and given its name to another one, has what he had
// put into it there: what he makes at the old name does not replace that.
func TestMadeAnewWhereADirectoryWas(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("b", Base{}, dir()))
	b := w.head()
	w.from(nodeA, b, del("b", b))
	w.from(nodeA, b, mv("a", "b", b))
	w.from(nodeC, b, put("b/f", Base{}, file("one")))
	w.from(nodeC, b, mv("b", "k", b), put("b", own(2), dir()))
	w.from(nodeC, b, put("b/f", own(2), file("two")))
	if tree := w.tree(); !strings.Contains(tree, "one") || !strings.Contains(tree, "two") {
		t.Error(tree)
	}
}

// Who deletes one of two files that he has exchanged, and others have exchanged back, does not mean the other one.
func TestDeletedAfterOthersExchangedBack(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")), put("b", Base{}, file("two")))
	b := w.head()
	w.from(nodeA, b, edit("b", b, file("three")))
	w.from(nodeC, b, mv("b", "t", b), mv("a", "b", b), mv("t", "a", own(1)))
	w.wantTree("a: three", "b: one")
	now := w.head()
	w.from(nodeB, now, mv("a", "t", now), mv("b", "a", now), mv("t", "b", own(1)))
	w.from(nodeC, b, del("a", own(1)))
	w.wantTree("a: one", "b: three")
}

// Who has taken a file out of a directory deletes that without it, wherever others have put the file since.
func TestTakenOutAndPutBack(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")))
	b := w.head()
	w.from(nodeC, b, mv("d/f", "g", b))
	now := w.head()
	w.from(nodeB, now, mv("g", "d/f", now))
	w.from(nodeC, b, del("d", b))
	w.wantTree("d: /", "d/f: one")
}

// Who exchanges a directory for a file that others had put into it, and then deletes the file, has deleted that.
func TestExchangedForWhatWasPutIntoIt(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("b", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, mv("b", "a/f", b))
	w.from(nodeC, b, mv("b", "t", b), mv("a", "b", b), mv("t", "a", own(1)))
	w.wantTree("a: one", "b: /")
	w.from(nodeC, b, del("a", own(1)))
	w.wantTree("b: /")
}

// Two exchange a file and a directory. In that, one has what he had put there before: he edits it without a conflict
// with himself, and may move it out.
func TestKnownInADirectoryExchangedByBoth(t *testing.T) {
	t.Parallel()
	start := func() (*world, Base, []Change) {
		w := newDaemons(t)
		w.commit(nodeA, put("a", Base{}, file("one")), put("b", Base{}, dir()), put("b/f", Base{}, file("two")))
		b := w.head()
		return w, b, []Change{mv("a", "t", b), mv("b", "a", b), mv("t", "b", own(2))}
	}
	w, b, swap := start()
	w.from(nodeB, b, mv("b/f", "b/g", b))
	w.from(nodeA, b, swap...)
	w.from(nodeB, b, swap...)
	w.from(nodeB, b, edit("a/g", own(2), file("x")))
	w.wantTree("a: /", "a/g: x", "b: one")

	w, b, swap = start()
	w.from(nodeA, b, swap...)
	w.from(nodeB, b, put("b/n", Base{}, file("three")))
	w.from(nodeB, b, mv("b", "t", b), mv("a", "b", b), mv("t", "a", own(2)))
	w.wantTree("a: /", "a/f: two", "a/n: three", "b: one", "b (conflict b r3): /")
	w.from(nodeB, b, mv("a/n", "c", own(2)))
	w.wantTree("a: /", "a/f: two", "b: one", "b (conflict b r3): /", "c: three")
}

// Who exchanges a file in a directory for another one, and then renames the directory, has made his edit of the other
// one: the record of its conflict names what that was.
func TestBaseOfWhatWasExchanged(t *testing.T) {
	t.Parallel()
	w := newDaemons(t)
	w.commit(nodeA, put("a", Base{}, file("one")))
	w.commit(nodeA, put("b", Base{}, dir()), put("b/f", Base{}, file("two")))
	b := w.head()
	w.from(nodeC, b, edit("a", b, file("x")))
	w.from(nodeA, b, mv("b/f", "t", b), mv("a", "b/f", b), mv("t", "a", own(3)))
	w.from(nodeA, b, mv("b", "d", b))
	w.from(nodeA, b, edit("d/f", own(4), file("y")))
	w.wantTree("a: two", "d: /", "d/f: x", "d/f (conflict a r6): y")
	v := w.m.View()
	defer v.Close()
	if x, _, err := v.Conflict(w.folder, 1); err != nil || x.Base != 1 {
		t.Errorf("base %d, %v", x.Base, err)
	}
}

// Who exchanges two directories, one of which others have put into the other, has what he makes in it there.
func TestMadeInADirectoryThatWasPutIntoAnother(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("c", Base{}, dir()))
	b := w.head()
	w.from(nodeA, b, mv("a", "c/a", b))
	w.from(nodeC, b, mv("c", "t", b), mv("a", "c", b), mv("t", "a", own(1)))
	w.wantTree("a: /", "a/a: /")
	w.from(nodeC, b, put("c/f", Base{}, file("one")))
	w.wantTree("a: /", "a/a: /", "a/a/f: one")
	w.checkInvariants()
}

// A conflict in a directory stays open where its user exchanges that for one with the same attributes.
func TestConflictInAnExchangedDirectory(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("b", Base{}, dir()))
	b := w.head()
	w.from(nodeA, b, put("b/f", Base{}, file("one")))
	w.from(nodeC, b, put("b/f", Base{}, file("two")))
	w.from(nodeA, b, del("b/f", own(2)))
	now := w.head()
	w.from(nodeB, now, mv("a", "t", now), mv("b", "a", now), mv("t", "b", own(1)))
	w.wantTree("a: /", "a/f (conflict c r3): two", "b: /")
	w.wantConflicts("create/create open b/f a/f (conflict c r3)")
}

// Who exchanges two files in a directory, one of which others have edited, and then deletes the directory, hears that
// their edit stays.
func TestDeletedWithWhatWasExchangedInIt(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("a/f", Base{}, file("one")), put("b", Base{}, file("two")))
	b := w.head()
	w.from(nodeB, b, del("a", b))
	w.from(nodeB, b, edit("b", b, file("x")))
	w.from(nodeA, b, mv("b", "t", b), mv("a/f", "b", b), mv("t", "a/f", own(2)))
	w.from(nodeA, b, del("a", b))
	w.wantTree("a: /", "a/f: x", "b: one")
	w.wantConflicts("edit/delete automatic a/f", "edit/delete automatic a/f")
}

// A directory changes places with one that others have deleted, and which is put back: what is in it has only gone along.
func TestExchangedWithADeletedDirectory(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("a/f", Base{}, file("one")), put("b", Base{}, dir()))
	b := w.head()
	w.from(nodeC, b, del("b", b))
	w.from(nodeA, b, mv("a", "t", b), mv("b", "a", b), mv("t", "b", own(2)))
	w.from(nodeB, b, mv("a/f", "g", b))
	w.wantTree("a: /", "b: /", "g: one")
}
