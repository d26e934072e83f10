package meta

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// newLevel is newWorld in a cluster that can do all that this version can. The plain rules know no history of which
// revisions were dropped.
func newLevel(t testing.TB) *world {
	w := newUnjudged(t)
	w.must(w.do(nodeA, FeatureCmd{Level: FeatureLevel}))
	return w
}

// nodeD prunes, and nothing else: so the others count their sequences alone.
var nodeD = id.Node{0xd}

func (w *world) prune(ranges ...RevisionRange) Outcome {
	w.t.Helper()
	return w.pruneBy(PruneCmd{Drop: ranges})
}

func (w *world) pruneBy(c PruneCmd) Outcome {
	w.t.Helper()
	if _, ok := w.session[nodeD]; !ok {
		h := id.Digest{0xd}
		w.must(w.do(nodeA, FeatureCmd{Level: FeatureLevel}))
		w.must(w.do(nodeA, InviteCmd{Op: InviteAdd, Hash: h, Expires: w.now.Add(time.Hour)}))
		w.must(w.do(nodeA, NodeCmd{Op: NodeAdmit, Invite: h, Record: NodeRecord{ID: nodeD, Name: "d"}}))
		w.start(nodeD, 0xd)
	}
	w.tell("dropped: %v, for later %v, swept until %v\n", c.Drop, c.Later, c.Until)
	c.Folder = w.folder
	return w.must(w.do(nodeD, c))
}

// pruneSome drops a few revisions, pruneAll all that can be. What is kept stays as it was.
func (w *world) pruneSome(d chooser) { w.pruneChecked(someRanges(d, w.head().Revision)...) }

func (w *world) pruneAll() { w.pruneChecked(RevisionRange{1, w.head().Revision}) }

func (w *world) pruneChecked(ranges ...RevisionRange) {
	w.t.Helper()
	defer w.keptStay()()
	sides, left := w.openSides(), w.contents(map[id.Folder][]RevisionRange{w.folder: ranges})
	w.prune(ranges...)
	if got := w.contents(nil); !slices.Equal(got, left) {
		w.t.Fatalf("%s\nwith %v dropped there is\n%q\nand should be\n%q", w.story.String(), ranges, got, left)
	}
	if got := w.openSides(); got != sides {
		w.t.Fatalf("%s\nopen conflicts are about\n%s\nand were about\n%s", w.story.String(), got, sides)
	}
}

// keptStay is called before a prune, and what it returns after it: kept revisions are what they were.
func (w *world) keptStay() (check func()) {
	head := w.head().Revision
	if w.copiesOf != w.folder {
		w.copiesOf, w.copies = w.folder, []map[id.Path]Entry{{}}
	}
	for r := id.Revision(len(w.copies)); r <= head; r++ { // none of them can be dropped yet
		w.copies = append(w.copies, w.entries(r))
	}
	return func() {
		gone := prunedSet(w.dropped())
		for r := id.Revision(1); r <= head; r++ {
			if _, is := gone.find(r); !is && !maps.Equal(w.entries(r), w.copies[r]) {
				w.t.Fatalf("%s\nwith %v dropped, revision %s is\n%v\nand was\n%v", w.story.String(), gone, r, w.entries(r), w.copies[r])
			}
		}
	}
}

// contents lists the versions of which there are rows, or would be with some revisions dropped.
func (w *world) contents(drop map[id.Folder][]RevisionRange) (out []string) {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	if err := v.ContentsAfter(drop, func(f id.Folder, x Version) error {
		out = append(out, fmt.Sprint(f, x.Path, x.Revision))
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
	return out
}

// openSides are the versions that each open conflict is about.
func (w *world) openSides() string {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	var out []string
	if err := v.Conflicts(w.folder, func(x Conflict) error {
		if x.State != ConflictOpen {
			return nil
		}
		s, err := v.Sides(x)
		out = append(out, fmt.Sprint(x.Number, s.Base.Entry, s.Current.Entry, s.Other.Entry))
		return err
	}); err != nil {
		w.t.Fatal(err)
	}
	return strings.Join(out, "\n")
}

func (w *world) dropped() []RevisionRange {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	d, err := v.Dropped(w.folder)
	if err != nil {
		w.t.Fatal(err)
	}
	return d
}

// versions are the rows of a path, oldest first.
func (w *world) versions(p id.Path) string {
	w.t.Helper()
	var out []string
	if err := (reader{w.db}).versions(w.folder, p, w.head().Revision, 0, func(v version) (bool, error) {
		s := fmt.Sprintf("%s %s", v.Revision, show(v.Entry))
		if v.gap {
			s = "gap " + s
		}
		if v.discontinuous {
			s = "parted " + s
		}
		out = append(out, s)
		return true, nil
	}); err != nil {
		w.t.Fatal(err)
	}
	slices.Reverse(out)
	return strings.Join(out, ", ")
}

func TestPrune(t *testing.T) {
	t.Parallel()
	w := newLevel(t)
	w.commit(nodeA, put("f", Base{}, file("c0")), put("g", Base{}, file("x")))
	for i := range 6 { // revisions 2 to 7
		w.commit(nodeA, edit("f", w.head(), file(fmt.Sprint("c", i+1))))
	}
	w.must(w.do(nodeA, TagCmd{Folder: w.folder, Name: "t", Revision: 5}))
	w.prune(RevisionRange{6, 99}, RevisionRange{2, 3}, RevisionRange{3, 5})
	if got := w.dropped(); !slices.Equal(got, []RevisionRange{{2, 4}, {6, 6}}) {
		t.Errorf("dropped %v", got)
	}
	if got, want := w.versions("f"), "1 c0, gap 5 c4, gap 7 c6"; got != want {
		t.Errorf("versions %s, want %s", got, want)
	}
	for r, want := range map[id.Revision]string{1: "f: c0\ng: x", 5: "f: c4\ng: x", 7: "f: c6\ng: x"} {
		if got := w.treeAt(r); got != want {
			t.Errorf("revision %s:\n%s", r, got)
		}
	}
	v := w.m.View()
	defer v.Close()
	for r, want := range map[id.Revision][3]any{0: {true, id.Revision(0), id.Revision(0)}, 1: {true, id.Revision(1), id.Revision(1)},
		3: {false, id.Revision(1), id.Revision(5)}, 6: {false, id.Revision(5), id.Revision(7)}, 7: {true, id.Revision(7), id.Revision(7)}} {
		ok, before, after, err := v.Kept(w.folder, r)
		if err != nil || [3]any{ok, before, after} != want {
			t.Errorf("kept %s: %v %s %s %v", r, ok, before, after, err)
		}
	}
	if _, ok, err := v.At(w.folder, "f", 3); ok || err != nil {
		t.Errorf("what was dropped is told: %v", err)
	}
	for _, c := range []Command{TagCmd{Folder: w.folder, Name: "u", Revision: 3},
		RollbackCmd{Folder: w.folder, Target: 3, TargetHash: w.at(3).Hash}} {
		if o := w.do(nodeA, c); o.Kind != Refused || !strings.Contains(o.Reason, "revision 3 was dropped from history; the nearest that are kept are 1 and 5") {
			t.Errorf("%T: %+v", c, o)
		}
	}
	if o := w.prune(RevisionRange{2, 4}); o.Kind != Unchanged {
		t.Errorf("%+v", o)
	}
	w.must(w.do(nodeA, TagCmd{Folder: w.folder, Name: "t", Remove: true}))
	w.prune(RevisionRange{1, 6})
	if got, want := w.versions("f"), "gap 7 c6"; got != want {
		t.Errorf("versions %s, want %s", got, want)
	}
	if got, want := w.versions("g"), "1 x"; got != want {
		t.Errorf("versions %s, want %s", got, want)
	}
	w.checkInvariants()
}

// In a cluster that an older version may be part of, nothing is dropped.
func TestPruneNeedsItsLevel(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", Base{}, file("c0")))
	w.commit(nodeA, edit("f", w.head(), file("c1")))
	if o := w.do(nodeA, PruneCmd{Folder: w.folder, Drop: []RevisionRange{{1, 1}}}); o.Kind != Refused || o.Reason != ReasonUnsupported {
		t.Errorf("%+v", o)
	}
}

// someRanges draws revisions to be dropped.
func someRanges(d chooser, head id.Revision) (out []RevisionRange) {
	for range d.choose(4, "ranges") {
		first := id.Revision(1 + d.choose(int(head)+1, "first"))
		out = append(out, RevisionRange{first, first + id.Revision(d.choose(int(head)+1, "more"))})
	}
	return out
}

// What is left of a path before a gap is not what somebody had seen of it: an edit that follows
// a rename does not replace the version that went along, and was dropped at the old name.
func TestUnseenBehindAGap(t *testing.T) {
	t.Parallel()
	w := newLevel(t)
	w.commit(nodeA, put("f", Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, edit("f", b, file("two")))
	w.commit(nodeA, mv("f", "g", w.head()))
	w.prune(RevisionRange{2, 2})
	w.commit(nodeB, edit("f", b, file("three")))
	w.wantTree("g: two", "g (conflict b r4): three")
	w.checkInvariants()
}

// Where the base itself is not known any more both sides stay, also of a directory that its
// author renamed and others had deleted: his files count as new.
func TestBaseWasDropped(t *testing.T) {
	t.Parallel()
	w := newLevel(t)
	w.commit(nodeA, put("f", Base{}, file("x")), put("d", Base{}, dir()))
	w.commit(nodeA, edit("f", w.head(), file("one")), put("d/a", Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, edit("f", b, file("two")))
	w.commit(nodeA, edit("f", w.head(), file("x")), del("d", w.head()))
	w.prune(RevisionRange{2, 3})
	w.commit(nodeB, edit("f", b, file("three")))
	w.wantTree("f: x", "f (conflict b r5): three")
	o := w.from(nodeB, b, mv("d", "e", b))
	if n := len(o.Changes); n == 0 || o.Changes[n-1].Kind != Refused || o.Changes[n-1].Proposed != "e" {
		t.Errorf("%+v", o)
	}
}

// TestPruneOfAnotherPolicy: what was planned before somebody changed the policy drops nothing.
func TestPruneOfAnotherPolicy(t *testing.T) {
	t.Parallel()
	w := newLevel(t)
	w.commit(nodeA, put("f", Base{}, file("c0")))
	for i := range 3 {
		w.commit(nodeA, edit("f", w.head(), file(fmt.Sprint("c", i+1))))
	}
	set := func(policy string) {
		w.must(w.do(nodeA, FolderCmd{Op: FolderSet, ID: w.folder, Options: map[string]string{OptionRetention: policy}}))
	}
	set("last=1")
	planned := PruneCmd{Folder: w.folder, Drop: []RevisionRange{{1, 2}}, Policy: "last=1"}
	set("all=1y")
	if o := w.do(nodeA, planned); o.Kind != Refused || len(w.dropped()) > 0 {
		t.Errorf("%+v, dropped %v", o, w.dropped())
	}
	set("last=1")
	if o := w.do(nodeA, planned); o.Kind != Accepted || len(w.dropped()) != 1 {
		t.Errorf("%+v, dropped %v", o, w.dropped())
	}
}

// A file whose rename was refused, for what it was made from was dropped, is its author's work: that its
// new name had the same bytes once says nothing, nor of what he does to it before he hears of that.
func TestNewAfterADroppedBase(t *testing.T) {
	t.Parallel()
	w := newLevel(t)
	w.commit(nodeA, put("f", Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, put("g", Base{}, file("one")), del("f", b))
	w.commit(nodeA, edit("g", w.head(), file("two")))
	w.prune(RevisionRange{1, 2})
	if o := w.from(nodeB, b, mv("f", "g", b)); len(o.Changes) != 2 || o.Changes[1].Kind != Refused {
		t.Fatalf("%+v", o)
	}
	w.from(nodeB, b, mv("g", "h", own(1))) // others' file stays
	w.wantTree("g: two")
	w.from(nodeB, b, put("g", own(1), file("one")))
	w.wantTree("g: two", "g (conflict b r4): one")
	w.from(nodeB, b, put("h", own(2), file("one")))
	w.wantTree("g: two", "g (conflict b r4): one", "h: one")
	w.checkInvariants()
}

// What was refused goes along when its author renames the directory, and is his own at the new name too.
func TestDirectoryWithADroppedBase(t *testing.T) {
	t.Parallel()
	w := newLevel(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, del("d", b), put("d", own(2), file("two")))
	w.commit(nodeA, put("x", Base{}, dir()))
	w.prune(RevisionRange{1, 2})
	w.from(nodeB, b, mv("d/f", "d/g", b))
	o := w.from(nodeB, b, put("e", Base{}, dir()), mv("d/g", "e/g", own(1)), rm("d", b))
	if !slices.ContainsFunc(o.Changes, func(x ChangeOutcome) bool { return x.Proposed == "e/g" && x.Kind == Refused }) {
		t.Errorf("%+v", o)
	}
	w.from(nodeB, b, put("e/g", own(2), file("one")))
	w.wantTree("d: two", "e: /", "e/g: one", "x: /")
}
