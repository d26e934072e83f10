package meta

import (
	"fmt"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// once checks that every content that was written is at the head exactly once.
func (w *world) once(all []*author) {
	at := make(map[id.Digest][]id.Path)
	v := w.m.View()
	defer v.Close()
	if err := v.Tree(w.folder, "", ^id.Revision(0), func(x Version) error {
		if x.Entry.Kind == File {
			at[x.Entry.Content] = append(at[x.Entry.Content], x.Path)
		}
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
	for _, a := range all {
		for _, c := range a.wrote {
			if len(at[c]) != 1 {
				w.t.Fatalf("%s is at %q\n%s", c.Short(), at[c], w.transcript.String())
			}
		}
	}
}

// What somebody makes at a path that he has moved away is new, also where others had
// moved it before him: it is no edit of what went.
func TestNewAtAPathMovedAwayByOthers(t *testing.T) {
	t.Parallel()
	for _, to := range []id.Path{"b", "c"} { // the same target, and another
		w := newWorld(t)
		w.commit(nodeA, put("a", Base{}, file("one")))
		b := w.head()
		w.from(nodeA, b, mv("a", "b", b))
		w.from(nodeB, b, mv("a", to, b))
		w.from(nodeB, b, put("a", own(1), file("two")))
		w.wantTree("a: two", "b: one")
		w.checkInvariants()
	}
}

// What somebody makes at a path from which he has moved on what others had put elsewhere
// is new there too, and does not go to where that was.
func TestNewAtAPathMovedOn(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("b", Base{}, file("one")))
	b := w.head()
	w.from(nodeB, b, mv("b", "a", b))
	w.from(nodeA, b, mv("b", "c", own(1)))
	w.from(nodeA, b, mv("c", "b", own(2)))
	w.from(nodeA, b, put("a", Base{}, file("two")))
	w.from(nodeA, b, put("c", own(3), file("three")))
	w.wantTree("a: two", "b: one", "c: three")
	w.checkInvariants()
}

// A move is followed to where the entry went, not to where what came to its place later
// went, nor to what is at its target now.
func TestMovedAndItsPlaceTaken(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, mv("a", "b", b))
	w.from(nodeA, b, put("a", w.head(), file("two")))
	w.from(nodeA, b, mv("a", "c", w.head()))
	w.from(nodeB, b, mv("a", "k", b))
	w.wantTree("b: one", "c: two")
	w.wantConflicts("rename/rename automatic a")

	w = newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")))
	b = w.head()
	w.from(nodeA, b, mv("a", "b", b))
	w.from(nodeA, b, mv("b", "c", w.head()))
	w.from(nodeA, b, put("b", w.head(), file("two")))
	w.from(nodeB, b, mv("a", "k", b))
	w.wantTree("b: two", "c: one")
	w.wantConflicts("rename/rename automatic a")
}

// A directory that one moves and that is deleted at its new place comes back where another
// one moves it, but without the files that others have moved out of it meanwhile.
func TestMovedOutOfAMovedDirectory(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")), put("d/g", Base{}, file("two")), put("d/h", Base{}, file("three")))
	b := w.head()
	w.from(nodeA, b, mv("d", "e", b))
	w.from(nodeC, w.head(), mv("e/f", "f", w.head()), mv("e/g", "g", w.head()))
	w.from(nodeA, w.head(), edit("g", w.head(), file("x")))
	w.from(nodeA, w.head(), del("e", w.head()))
	w.from(nodeB, b, mv("d", "k", b))
	w.wantTree("f: one", "g: x", "k: /", "k/g: two", "k/h: three")
	w.checkInvariants()
}

// What is moved into a directory that others have renamed to another does not go
// over a file of the mover's there.
func TestMovedOntoOnesOwnElsewhere(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("f", Base{}, file("one")))
	b := w.head()
	w.from(nodeC, b, put("c", Base{}, dir()), put("c/f", Base{}, file("two")))
	w.from(nodeB, b, mv("a", "c", b))
	w.from(nodeC, b, mv("f", "a/f", b))
	w.wantTree("c: /", "c/f: two", "c/f (conflict c r4): one")
	w.checkInvariants()
}

// What its author moved away stays with its old directory where others have moved the new
// one below it. He has it under its new name, so his deletion of the old one is not of it.
func TestMovedIntoEachOtherThenDeleted(t *testing.T) {
	t.Parallel()
	stayed := []string{"d: /", "d/x: /", "d/x/f: one", "d/x/k: /"}
	for _, k := range []struct {
		name  string
		story func(w *world, b Base)
		want  []string
	}{
		{"deleted", func(w *world, b Base) {
			w.from(nodeC, b, mv("d/x", "k/x", b))
			w.from(nodeC, b, del("d", b))
		}, stayed},
		{"in one commit", func(w *world, b Base) {
			w.from(nodeC, b, mv("d/x", "k/x", b), del("d", b))
		}, stayed},
		{"edited before", func(w *world, b Base) {
			w.from(nodeC, b, edit("d/x/f", b, file("two")))
			w.from(nodeC, b, mv("d/x", "k/x", b))
			w.from(nodeC, b, del("d", b))
		}, []string{"d: /", "d/x: /", "d/x/f: two", "d/x/k: /"}},
		{"edited after", func(w *world, b Base) {
			w.from(nodeC, b, mv("d/x", "k/x", b))
			w.from(nodeC, b, edit("k/x/f", own(1), file("two")))
			w.from(nodeC, b, del("d", b))
		}, []string{"d: /", "d/x: /", "d/x/f: two", "d/x/k: /"}},
		{"a file in its place", func(w *world, b Base) {
			w.from(nodeC, b, mv("d/x", "k/x", b))
			w.from(nodeC, b, put("d", b, file("two")))
		}, []string{"d: /", "d (conflict c r3): two", "d/x: /", "d/x/f: one", "d/x/k: /"}},
		{"made again", func(w *world, b Base) {
			w.from(nodeC, b, mv("d/x", "k/x", b))
			w.from(nodeC, b, del("d", b))
			w.from(nodeC, b, put("d", own(2), dir()), put("d/x", own(2), dir()), put("d/x/f", own(2), file("two")))
		}, []string{"d: /", "d/x: /", "d/x/f: one", "d/x/f (conflict c r3): two", "d/x/k: /"}},
		{"moved back and deleted", func(w *world, b Base) {
			w.from(nodeC, b, mv("d/x", "k/x", b))
			w.from(nodeC, b, mv("k/x", "d/x", own(1)))
			w.from(nodeC, b, del("d", b))
		}, []string{"d: /", "d/x: /", "d/x/k: /"}},
		{"deleted under its new name", func(w *world, b Base) {
			w.from(nodeC, b, mv("d/x", "k/x", b))
			w.from(nodeC, b, del("k/x", own(1)))
		}, []string{"d: /", "d/x: /", "d/x/k: /"}},
		{"deleted when its author has seen that", func(w *world, b Base) {
			w.from(nodeC, b, mv("d/x", "k/x", b))
			w.from(nodeC, w.head(), del("d", w.head()))
		}, nil},
	} {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.commit(nodeA, put("d", Base{}, dir()), put("d/x", Base{}, dir()), put("d/x/f", Base{}, file("one")), put("k", Base{}, dir()))
			b := w.head()
			w.from(nodeB, b, mv("k", "d/x/k", b))
			k.story(w, b)
			w.wantTree(k.want...)
			w.checkInvariants()
		})
	}
}

// To forget a path is to leave it to the disks: what others' rename took elsewhere is not meant.
func TestForgottenBelowAMovedDirectory(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/x", Base{}, file("one")))
	b := w.head()
	w.from(nodeB, b, mv("d", "e", b))
	w.must(w.do(nodeC, CommitCmd{Folder: w.folder, Origin: OriginForget, Changes: []Change{del("d/x", b)}, Seen: b}))
	w.wantTree("e: /", "e/x: one")
}

// The same for a file that its author moved out of a directory to where others have that
// directory now.
func TestMovedOntoItsOwnDirectory(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()), put("a/f", Base{}, file("one")))
	b := w.head()
	w.from(nodeB, b, mv("a", "b", b))
	w.from(nodeC, b, edit("a/f", b, file("two")))
	w.from(nodeC, b, mv("a/f", "b", own(1)))
	w.from(nodeC, b, del("a", b), put("a", own(3), file("three")))
	w.wantTree("a: three", "b: /", "b/f: two")
	w.checkInvariants()
}

// A rollback brings back what was moved or deleted; a move from an older base is then of
// that, and makes no second file of it.
func TestMovedAndRolledBack(t *testing.T) {
	t.Parallel()
	for _, k := range []struct {
		name   string
		change Change // after "a: one"
		from   id.Path
		later  bool // the mover has seen the change
		want   []string
		record string
	}{
		{"moved", mv("a", "b", Base{}), "a", false, []string{"c: one"}, ""},
		{"moved, seen", mv("a", "b", Base{}), "b", true, []string{"a: one"}, "rename/rename automatic b"},
		{"deleted", del("a", Base{}), "a", false, []string{"c: one"}, ""},
	} {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.commit(nodeA, put("a", Base{}, file("one")))
			first := w.head()
			k.change.Base = first
			w.from(nodeA, first, k.change)
			base := first
			if k.later {
				base = w.head()
			}
			w.must(w.do(nodeA, RollbackCmd{Folder: w.folder, Target: first.Revision, TargetHash: first.Hash}))
			w.from(nodeB, base, mv(k.from, "c", base))
			w.wantTree(k.want...)
			if k.record == "" {
				w.wantConflicts()
			} else {
				w.wantConflicts(k.record)
			}
			w.checkInvariants()
		})
	}
}

// Where files are made and renamed only, in directories that are renamed too, by several
// who do not know of each other, every file is in one place.
func TestMovesProperty(t *testing.T) {
	t.Parallel()
	histories(t, 2000, 30, func(w *world, d *dice) { moveAbout(w, d, false) })
}

// Where the whole folder is rolled back too, to before renames, or to before files were
// made and then forward again, every file is in one place: where a rename from an older
// base or the rollback puts it.
func TestMovesRolledBackProperty(t *testing.T) {
	t.Parallel()
	histories(t, 1000, 30, func(w *world, d *dice) { moveAbout(w, d, true) })
}

func moveAbout(w *world, d *dice, rollbacks bool) {
	n := 0
	var all []*author
	join := d.choose(2, "join") == 1
	for _, node := range []id.Node{nodeA, nodeB, nodeC} {
		a := newAuthor(w, node, &n, "a", "b", "c")
		a.fail, a.join, a.strict = w.t.Fatalf, join, true
		all = append(all, a)
	}
	for d.next() {
		a := oneOf(d, "who", all...)
		switch k := d.choose(7, "what"); {
		case k < 3:
			a.do(d, oneOf(d, "op", "create", "mkdir", "move", "move", "move", "swap"))
		case k == 3:
			if len(a.queue) > 0 {
				a.send()
			}
		case k == 6 && rollbacks:
			if len(a.queue) == 0 && w.head().Revision > 0 {
				a.rollBack(d)
			}
		default:
			a.sendAll()
			a.sync()
		}
	}
	for _, a := range all {
		a.sendAll()
	}
	w.once(all)
	w.checkInvariants()
}

// rollBack makes the folder what it was, and again what it is where that lacks a file.
func (a *author) rollBack(d *dice) {
	w := a.w
	head, all := w.head(), w.live()
	to := w.at(id.Revision(1 + d.choose(int(head.Revision), "target")))
	for {
		w.must(w.do(a.node, RollbackCmd{Folder: w.folder, Target: to.Revision, TargetHash: to.Hash}))
		a.next++
		w.transcript.WriteString(fmt.Sprintf("node %x rolls back to %d\n%s\n\n", a.node[0], to.Revision, w.headTree()))
		if len(w.live()) == len(all) {
			return
		}
		to = head
	}
}

// A file is renamed to a name at which the same is already, by way of another in one commit:
// others' edits follow it all the same.
func TestEditsFollowWhatBecameOne(t *testing.T) {
	t.Parallel()
	for _, moves := range [][][2]id.Path{{{"a", "c"}}, {{"a", "t"}, {"t", "c"}}} {
		w := newWorld(t)
		w.commit(nodeC, put("a", Base{}, file("one")), put("c", Base{}, file("one")))
		b := w.head()
		w.from(nodeA, b, w.inTurn(nodeA, moves)...)
		w.from(nodeB, b, edit("a", b, file("x")))
		w.wantTree("c: x")
		w.wantConflicts()
		w.checkInvariants()
	}
}

// A rollback has brought two files back that had changed places. Who has not seen either, and
// changes their places himself, does that.
func TestSwapAfterASwapWasRolledBack(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeC, put("a", Base{}, file("one")), put("b", Base{}, file("two")))
	b := w.head()
	swap := [][2]id.Path{{"a", "t"}, {"b", "a"}, {"t", "b"}}
	w.from(nodeB, b, w.inTurn(nodeB, swap)...)
	w.must(w.do(nodeC, RollbackCmd{Folder: w.folder, Target: b.Revision, TargetHash: b.Hash}))
	w.from(nodeA, b, mv("a", "t", b), mv("b", "a", b), mv("t", "b", own(1)))
	w.wantTree("a: two", "b: one")
	w.wantConflicts()
	w.checkInvariants()
}

// A file that is back at its first name has not given way to itself, whatever is where it was meanwhile.
func TestEditOfWhatCameBack(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, mv("a", "b", b))
	w.from(nodeB, w.head(), edit("b", w.head(), file("two")))
	w.from(nodeB, w.head(), mv("b", "a", w.head()), put("b", Base{}, file("x")))
	w.from(nodeC, b, edit("a", b, file("three")))
	w.wantTree("a: two", "a (conflict c r5): three", "b: x")
}

// What others made and moved after a user's base is none of his, though he has something of that name.
func TestMoveOfWhatOthersMadeLater(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("e", Base{}, dir()))
	b := w.head()
	w.from(nodeA, b, put("d/m", b, dir()), put("d/m/n", b, dir()))
	w.from(nodeA, w.head(), mv("d/m", "e/m", w.head()))
	w.from(nodeC, b, mv("d/m/n", "n", b))
	w.wantTree("d: /", "e: /", "e/m: /", "e/m/n: /")
}
