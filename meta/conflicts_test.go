package meta

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestResolve(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		keep command.Keep
		tree []string
	}{
		{command.KeepWinner, []string{"f: two"}},
		{command.KeepLoser, []string{"f: three"}},
		{command.KeepBoth, []string{"f: two", "f (conflict b r3): three"}},
		{command.KeepWith, []string{"f: x"}},
	} {
		w := newWorld(t)
		w.commit(nodeA, put("f", command.Base{}, file("one")))
		b := w.head()
		w.commit(nodeA, put("f", b, file("two")))
		w.commit(nodeB, put("f", b, file("three")))
		cmd := command.ResolveCmd{Folder: w.folder, Conflict: 1, Keep: tc.keep, Seen: b, Entry: file("x")}
		if o := w.do(nodeC, cmd); o.Kind != Refused {
			t.Errorf("keep %s with a stale Seen: got %+v, want Refused", tc.keep, o)
		}
		cmd.Seen = w.head()
		w.must(w.do(nodeC, cmd))
		w.wantTree(tc.tree...)
		w.wantConflicts("edit/edit resolved f f (conflict b r3)")
		w.checkInvariants()
		if o := w.do(nodeC, cmd); o.Kind != Refused {
			t.Errorf("resolved twice: %+v", o)
		}
	}
}

func TestCopyOfACopy(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f.txt", command.Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, put("f.txt", b, file("two")))
	w.commit(nodeB, put("f.txt", b, file("three")))
	b = w.head()
	p := id.Path("f (conflict b r3).txt")
	w.commit(nodeA, put(p, b, file("x")))
	w.commit(nodeC, put(p, b, file("y")), put("f (conflict c r5).txt", command.Base{}, file("z")))
	w.wantTree("f (conflict b r3).txt: x", "f (conflict c r5) 2.txt: y", "f (conflict c r5).txt: z", "f.txt: two")
}

const copyName = "f (conflict b r3)"

// conflicted returns a world in which d/f was "one", is "two" and has lost an edit to "three".
func conflicted(t *testing.T, mode string) *world {
	w := newWorld(t)
	w.setConflicts(mode)
	w.commit(nodeA, put("d/f", command.Base{}, file("one")))
	w.commit(nodeA, put("d/f", w.at(1), file("two")))
	w.commit(nodeB, put("d/f", w.at(1), file("three")))
	return w
}

// describeConflict formats the state, path and sides of conflict 1.
func (w *world) describeConflict() string {
	w.checkInvariants()
	v := w.m.View()
	defer v.Close()
	x, _, err := v.In(w.folder).Conflict(1)
	s, errSides := v.In(x.Folder).Sides(x)
	w.ok(err, errSides)
	return fmt.Sprintf("%s %s: %s %s %s", cmp.Or(x.Resolution, x.State.String()), x.Path, show(s.Base.Entry), show(s.Current.Entry), show(s.Other.Entry))
}

func TestFileOperationsOnConflicts(t *testing.T) {
	t.Parallel()
	b := command.Base{Revision: 3}
	for name, c := range map[string]struct {
		mode string
		ops  []op
		want string
	}{
		"delete the copy":         {"copy", []op{del("d/"+copyName, b)}, "current d/f: one two three"},
		"rename the copy":         {"copy", []op{mv("d/"+copyName, "g", b)}, "both d/f: one two three"},
		"replace the original":    {"copy", []op{mv("d/"+copyName, "d/f", b)}, "other d/f: one two three"},
		"copy and delete":         {"copy", []op{put("d/f", b, file("three")), del("d/"+copyName, b)}, "other d/f: one two three"},
		"edit both":               {"copy", []op{put("d/f", b, file("x")), put("d/"+copyName, b, file("y"))}, "open d/f: one x y"},
		"recreate the original":   {"copy", []op{del("d/f", b), put("d/f", b, file("x"))}, "open d/f: one x three"},
		"move the directory":      {"copy", []op{mv("d", "e", b)}, "open e/f: one two three"},
		"move both":               {"copy", []op{mv("d/f", "f", b), mv("d/"+copyName, copyName, b)}, "open f: one two three"},
		"move with a hidden copy": {"history", []op{mv("d/f", "g", b)}, "open g: one two three"},
		"restore the hidden copy": {"history", []op{put("d/f", b, file("three"))}, "other d/f: one two three"},
	} {
		w := conflicted(t, c.mode)
		w.commit(nodeC, c.ops...)
		w.equal(name, w.describeConflict(), c.want)
	}
}

// Edits that were queued behind a losing edit go to its copy, even after their bases are pruned.
func TestQueuedEditsMakeOneConflict(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"copy", "history"} {
		w := newWorld(t)
		w.setConflicts(mode)
		w.commit(nodeA, put("f", command.Base{}, file("one")))
		c := w.changes(put("f", w.head(), file("c0")))[0]
		w.commit(nodeA, put("f", w.head(), file("two")))
		for i := range byte(4) {
			w.must(w.do(nodeB, command.CommitCmd{
				Folder: w.folder, Origin: command.OriginEdit, Changes: []entry.Change{c},
			}))
			w.pruneChecked(command.RevisionRange{First: 1, Last: 99})
			c.Base, c.Version, c.Old, c.New = c.Version, entry.VersionID{i + 1}, c.New, file(fmt.Sprint("c", i+1)).At(c.New.Location)
		}
		w.equal(mode, w.describeConflict(), "open f: one two c3")
		w.must(w.do(nodeA, command.ResolveCmd{Folder: w.folder, Conflict: 1, Keep: command.KeepLoser, Seen: w.head()}))
		w.wantTree("f: c3")
		w.equal("open conflicts", w.openSides(), "")
	}
}

func TestResolveHiddenCopyInDeletedDirectory(t *testing.T) {
	t.Parallel()
	for keep, want := range map[command.Keep]string{command.KeepWinner: "", command.KeepLoser: "d: /\nd/f: three", command.KeepBoth: "d: /\nd/" + copyName + ": three"} {
		w := conflicted(t, "history")
		w.commit(nodeA, del("d", w.head()))
		w.must(w.do(nodeA, command.ResolveCmd{Folder: w.folder, Conflict: 1, Keep: keep, Seen: w.head()}))
		w.equal(keep.String(), w.tree(), want)
	}
}

func TestResolveFileAgainstDirectory(t *testing.T) {
	t.Parallel()
	for keep, want := range map[command.Keep]string{command.KeepWinner: "f: one", command.KeepLoser: "f: /\nf/a: y", command.KeepWith: "f: -> z"} {
		w := newWorld(t)
		w.commit(nodeA, put("f", command.Base{}, file("one")))
		w.commit(nodeB, put("f", command.Base{}, dir()), put("f/a", command.Base{}, file("x")))
		w.wantConflicts("kind open f f (conflict b r2)")
		w.commit(nodeB, put("f (conflict b r2)/a", w.head(), file("y")))
		stale := w.do(nodeA, command.ResolveCmd{Folder: w.folder, Conflict: 1, Keep: command.KeepWinner, Seen: w.at(2)})
		w.equal("deleting an edit that the user has not seen", stale.Kind, Refused)
		w.must(w.do(nodeA, command.ResolveCmd{
			Folder: w.folder, Conflict: 1, Keep: keep, Seen: w.head(), Entry: link("z"),
		}))
		w.equal(keep.String(), w.tree(), want)
	}
}

func TestAutomaticConflicts(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", command.Base{}, dir()), put("f", command.Base{}, file("one")), put("g", command.Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, put("d/new", b, file("x")), del("f", b), mv("g", "h", b))
	w.commit(nodeB, del("d", b), put("f", b, file("two")), mv("g", "i", b))
	w.wantTree("d: /", "d/new: x", "f: two", "h: one")
	w.wantConflicts("edit/delete automatic f", "rename/rename automatic h", "edit/delete automatic d")
	w.equal("sides", w.describeConflict(), "automatic f: one two absent")
}
