package meta

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Others have moved a file out of a directory before its user did, who has it as z, and bring it back before he has heard of
// any of it. By its old name he has nothing, or a file of his own: theirs stays, whatever he does to the directory.
func TestBroughtBackToADirectoryOfWhoHadMovedItOut(t *testing.T) {
	t.Parallel()
	for _, k := range []struct {
		name         string
		first, after []Change
		want         string // in E
	}{
		{"deleted", nil, []Change{del("E", Base{})}, "E/x: one"},
		{"deleted with his own new file", []Change{put("P/D/x", own(1), file("two"))}, []Change{del("E", Base{})},
			"E/x: one\nE/x (copy): two"}, // which is in no directory that he has
		{"a new file there", nil, []Change{put("E/x", Base{}, file("two"))}, "E/x: one\nE/x (copy): two"},
		{"edited and deleted", nil, []Change{edit("z", own(1), file("two")), del("E", Base{})}, "E/x: two"},
	} {
		for _, top := range []id.Path{"P", "Q"} { // as it was, and renamed meanwhile
			t.Run(k.name+" "+string(top), func(t *testing.T) {
				w := newWorld(t)
				w.commit(nodeA, put("P", Base{}, dir()), put("P/D", Base{}, dir()), put("P/D/x", Base{}, file("one")), put("K", Base{}, dir()))
				b := w.head()
				w.from(nodeB, b, mv("P/D/x", "K/x", b))
				w.from(nodeC, b, mv("P/D/x", "z", b))
				if top != "P" {
					w.from(nodeB, w.head(), mv("P", top, w.head()))
				}
				w.from(nodeB, w.head(), mv("K/x", top.Join("D/x"), w.head()))
				for _, ch := range k.first {
					w.from(nodeC, b, ch)
				}
				w.from(nodeC, b, mv("P/D", "E", b))
				renamed := own(w.seqs[nodeC][w.folder])
				for _, ch := range k.after {
					if ch.Base.IsNone() {
						ch.Base = renamed
					}
					w.from(nodeC, b, ch)
				}
				got := regexp.MustCompile(`conflict c r\d`).ReplaceAllString(w.tree(), "copy")
				if want := "E: /\n" + k.want + "\nK: /\n" + string(top) + ": /"; got != want {
					t.Errorf("tree:\n%s\nwant:\n%s", got, want)
				}
				w.checkInvariants()
			})
		}
	}
}

// The same of a directory, with what is in it: also where he has made one of that name since, and where others have made the
// directory that he renames this one to.
func TestBroughtBackWithWhatIsInIt(t *testing.T) {
	t.Parallel()
	for _, there := range []string{"", "one", "two"} { // in E
		for i, again := range []func(w *world, b Base){
			func(*world, Base) {},
			func(w *world, b Base) { w.from(nodeC, b, put("P/D/s", own(1), dir())) },
			func(w *world, b Base) {
				w.from(nodeC, b, put("P/D/s", own(1), dir()), put("P/D/s/n", own(1), file("three")))
			},
		} {
			w := newDaemons(t)
			w.commit(nodeA, put("P", Base{}, dir()), put("P/D", Base{}, dir()), put("P/D/s", Base{}, dir()), put("P/D/s/f", Base{}, file("one")))
			b := w.head()
			w.from(nodeB, b, mv("P/D/s", "k", b))
			w.from(nodeC, b, mv("P/D/s", "z", b))
			w.from(nodeB, w.head(), mv("P", "Q", w.head()))
			w.from(nodeB, w.head(), mv("k", "Q/D/s", w.head()))
			if there != "" {
				w.from(nodeB, w.head(), put("E", Base{}, dir()), put("E/s", Base{}, dir()), put("E/s/f", Base{}, file(there)))
			}
			again(w, b)
			w.from(nodeC, b, mv("P/D", "E", b))
			w.from(nodeC, b, put("E/s", own(w.seqs[nodeC][w.folder]), dir()), put("E/s/f", own(w.seqs[nodeC][w.folder]), file("four")))
			w.from(nodeC, b, del("E", own(w.seqs[nodeC][w.folder])))
			if got := w.tree(); !strings.Contains(got, ": one") || !strings.Contains(got, ": "+there) {
				t.Errorf("%q, %d:\n%s", there, i, got)
			}
			w.checkInvariants()
		}
	}
}

// The same where he renames the directory twice before he hears of it, and others have changed its mode.
func TestBroughtBackToADirectoryRenamedTwice(t *testing.T) {
	t.Parallel()
	for _, mode := range []uint32{0o755, 0o700} {
		for _, k := range []struct {
			name string
			last Change
			want string // in G
		}{
			{"deleted", del("G", own(3)), "G/x: one"},
			{"a new file there", put("G/x", own(3), file("two")), "G/x: one\nG/x (conflict c r6): two"},
		} {
			t.Run(fmt.Sprintf("%s %o", k.name, mode), func(t *testing.T) {
				w := newWorld(t)
				w.commit(nodeA, put("D", Base{}, dir()), put("D/x", Base{}, file("one")), put("K", Base{}, dir()))
				b := w.head()
				w.from(nodeB, b, mv("D/x", "K/x", b))
				w.from(nodeC, b, mv("D/x", "z", b))
				w.from(nodeB, w.head(), mv("K/x", "D/x", w.head()), chmod("D", w.head(), dir(), mode))
				w.from(nodeC, b, mv("D", "E", b))
				w.from(nodeC, b, mv("E", "G", own(2)))
				w.from(nodeC, b, k.last)
				d := dir()
				d.Mode = mode
				w.wantTree("G: "+show(d), k.want, "K: /")
				if k.last.Op == OpDelete {
					w.wantConflicts("rename/rename automatic D/x") // and no deletion of what he has as z
				}
				w.checkInvariants()
			})
		}
	}
}

// He has put it back himself, others having moved it elsewhere: what he saves in the renamed directory then is an edit of it.
func TestPutBackByOneselfAndSaved(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("D", Base{}, dir()), put("D/x", Base{}, file("one")))
	b := w.head()
	w.from(nodeB, b, mv("D/x", "k", b))
	w.from(nodeC, b, mv("D/x", "z", b))
	w.from(nodeC, b, mv("z", "D/x", own(1)))
	w.from(nodeC, b, mv("D", "E", b))
	w.from(nodeC, b, edit("E/x", own(3), file("two")))
	w.wantTree("E: /", "E/x: two")
	w.wantConflicts("rename/rename automatic D/x")
}

// Who has renamed a file has it by one name, though others bring it back to the old one before he has heard of his own rename: his edit follows it.
func TestEditFollowsBackToTheNameThatHeGaveUp(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.from(nodeA, Base{}, put("old", Base{}, file("one")))
	w.from(nodeA, Base{}, mv("old", "new", own(1)))
	w.from(nodeB, w.head(), mv("new", "old", w.head()))
	w.from(nodeA, Base{}, edit("new", own(2), file("two")))
	w.wantTree("old: two")
	w.wantConflicts()
}

// What he has taken out of a directory that others deleted, and has put back, is his to delete with it.
func TestTakenOutPutBackAndDeleted(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/e", Base{}, dir()))
	b := w.head()
	w.from(nodeA, b, del("d", b))
	w.from(nodeB, b, mv("d/e", "e", b))
	w.from(nodeB, b, mv("e", "d/e", own(1)))
	w.from(nodeB, b, del("d", b), put("d", own(3), file("one")))
	w.wantTree("d: one")
}

// A new directory stays its author's where the same commit has him change another one that others had moved to its name, and he deletes that.
func TestNewDirectoryWhereAnotherOfHisWent(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()))
	b := w.head()
	w.from(nodeB, b, mv("a", "b", b))
	w.from(nodeB, b, del("b", own(1)))
	w.from(nodeC, b, put("b", Base{}, dir()), chmod("a", b, dir(), 0o700))
	w.from(nodeC, b, del("a", own(1)))
	if got := w.tree(); !strings.HasPrefix(got, "b: /") {
		t.Errorf("tree:\n%s", got)
	}
}
