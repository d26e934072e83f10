package meta

import (
	"strings"
	"testing"
)

// TestMerged: what a node merged is put at the path on every node, as a commit of origin
// merge, and only on what it has merged.
func TestMerged(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	clash(w, "f")
	seen := w.head()
	w.commit(nodeA, edit("f", seen, file("v2")))
	merge := ResolveCmd{Folder: w.folder, Conflict: 1, Keep: KeepMerged, Seen: seen, Entry: file("x"), Message: "both"}
	if o := w.do(nodeB, merge); o.Kind != Refused || !strings.Contains(o.Reason, "has changed since") {
		t.Errorf("on an older version: %+v", o)
	}
	merge.Seen = w.head()
	w.must(w.do(nodeB, merge))
	w.wantTree("f: x")
	if x := w.conflict(1); x.State != ConflictResolved || x.Resolution != "merge" || x.ResolvedBy != nodeB {
		t.Errorf("%+v", x)
	}
	if got := w.sides(1); got != "one@1 v2@4 three@3" {
		t.Error(got)
	}
	v := w.m.View()
	defer v.Close()
	if c, err := v.Head(w.folder); err != nil || c.Origin != OriginMerge || c.Message != "both" {
		t.Errorf("%+v %v", c, err)
	}
	winner, loser, err := v.OriginalSides(w.conflict(1))
	if err != nil || show(winner.Entry) != "two" || show(loser.Entry) != "three" {
		t.Errorf("opened by %+v and %+v: %v", winner, loser, err)
	}
	w.checkInvariants()
}

// TestMergedUnseen: the merging node's user has not seen what it made, so what he did on
// the version before is no change of it.
func TestMergedUnseen(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	clash(w, "f")
	seen := w.head()
	w.must(w.do(nodeB, ResolveCmd{Folder: w.folder, Conflict: 1, Keep: KeepMerged, Seen: seen, Entry: file("x")}))
	w.commit(nodeB, edit("f", seen, file("z")))
	w.wantTree("f: x", "f (conflict b r5): z")
	w.commit(nodeB, Change{Op: OpDelete, Path: "f", Base: seen})
	w.wantTree("f: x", "f (conflict b r5): z")
	w.checkInvariants()
}

func TestMergeOption(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	set := func(v string) Outcome {
		return w.do(nodeA, FolderCmd{Op: FolderSet, ID: w.folder, Options: map[string]string{OptionMerge: v}})
	}
	for _, v := range []string{MergeText, "none", ""} {
		w.must(set(v))
	}
	if o := set("all"); o.Kind != Refused || !strings.Contains(o.Reason, "none or text") {
		t.Errorf("%+v", o)
	}
}

// A directory that was made again for what its author has beside another file has his name: he replaces it.
func TestReplacedWhatWasMadeAgainBeside(t *testing.T) {
	t.Parallel()
	w := newDaemons(t)
	w.commit(nodeA, put("a", Base{}, link("x")))
	w.commit(nodeC, put("a", Base{}, dir()), put("a/in", Base{}, file("one")))
	w.from(nodeB, w.head(), del("a (conflict c r2)", w.head()))
	w.commit(nodeC, put("a/in", own(1), file("two")))
	w.commit(nodeC, del("a", own(1)), put("a", own(3), link("y")))
	w.wantTree("a: -> x", "a (conflict c r5): -> y")
}
