package meta

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func oneOf[T any](r *rapid.T, what string, all ...T) T { return rapid.SampledFrom(all).Draw(r, what) }

// somePath draws from few names. In byte order, "a-b" comes between "a" and its contents.
func somePath(r *rapid.T) id.Path {
	return id.Path(strings.Join(rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "a-b"}), 1, 3).Draw(r, "path"), "/"))
}

func someRanges(r *rapid.T, head id.Revision) (out []command.RevisionRange) {
	for range rapid.IntRange(0, 3).Draw(r, "ranges") {
		first := id.Revision(rapid.IntRange(1, int(head)+1).Draw(r, "first"))
		out = append(out, command.RevisionRange{
			First: first, Last: first + id.Revision(rapid.IntRange(0, int(head)).Draw(r, "more")),
		})
	}
	return out
}

// snapshot is the tree of one revision, read by ID while that revision was the head.
type snapshot map[id.Path]entry.Version

func (s snapshot) flat(root id.Path) map[id.Path]entry.Entry {
	out := map[id.Path]entry.Entry{}
	for p, x := range s {
		if p.Within(root) {
			out[p] = x.Entry.WithoutLocation()
		}
	}
	return out
}

func (s snapshot) pathOf(i entry.ID) id.Path {
	for p, x := range s {
		if x.ID == i {
			return p
		}
	}
	return ""
}

// checkInvariants checks the head's tree, indexes, totals and hash chain, and returns the tree.
func (w *world) checkInvariants() snapshot {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	folder := v.In(w.folder)
	t, s := folder.Entries(), snapshot{}
	var want Totals
	var walk func(entry.ID, id.Path)
	walk = func(dir entry.ID, p id.Path) {
		for i := range t.Children(dir) {
			x := t.Head(i)
			if !x.IsLive() || x.Parent != dir || x.Check() != nil || t.Path(i) != p.Join(x.Name) {
				w.t.Fatalf("%q has the invalid child %+v", p, x)
			}
			switch s[p.Join(x.Name)] = x; x.Kind {
			case entry.Dir:
				want.Dirs++
				walk(i, p.Join(x.Name))
			case entry.File:
				want.Files, want.Bytes = want.Files+1, want.Bytes+uint64(x.Size)
			default:
				want.Symlinks++
			}
		}
	}
	walk(entry.Root, "")
	if got, err := folder.Totals(); got != want || err != nil {
		w.t.Fatalf("Totals() = %+v, %v; want %+v", got, err, want)
	}
	open, err := folder.OpenConflicts()
	w.ok(err, folder.Conflicts(func(x Conflict) error {
		if x.State == ConflictOpen {
			if open--; x.Hidden != (t.Head(x.CopyID).State == entry.Hidden) || !x.Hidden && s[x.CopyPath].ID != x.CopyID {
				return fmt.Errorf("open conflict without a copy: %+v", x)
			}
		}
		return nil
	}), folder.CheckChain(1, func(c ChainCheck) error {
		if c.Fault != "" {
			return fmt.Errorf("%+v", c)
		}
		return nil
	}), t.Err())
	if open != 0 {
		w.t.Fatalf("the count of open conflicts is off by %d", open)
	}
	return s
}

// rapidTB reports a world's failures to rapid, which then shrinks them.
type rapidTB struct {
	testing.TB
	r *rapid.T
}

func (t rapidTB) Fatal(a ...any)                 { t.r.Fatal(a...) }
func (t rapidTB) Fatalf(format string, a ...any) { t.r.Fatalf(format, a...) }
func (t rapidTB) Cleanup(f func())               { t.r.Cleanup(f) }

// randomWorld is a world with a random history and a snapshot of each revision.
type randomWorld struct {
	*world
	r         *rapid.T
	snapshots []snapshot
}

// someHistory applies concurrent commits, rollbacks, resolutions, prunes and other commands.
func someHistory(t *testing.T, r *rapid.T) *randomWorld {
	w := &randomWorld{newWorld(rapidTB{t, r}), r, []snapshot{{}}}
	w.m.limit = oneOf(r, "batch size", maxBatch, 1)
	w.setConflicts(oneOf(r, "conflicts", "copy", "copy", "history"))
	for range 40 - rapid.IntRange(0, 39).Draw(r, "steps omitted") {
		switch n := oneOf(r, "node", nodeA, nodeB, nodeC); rapid.IntRange(0, 9).Draw(r, "step") {
		case 2, 9:
			w.rollBack()
		case 3:
			w.do(n, command.ResolveCmd{
				Folder: w.folder, Conflict: rapid.Uint64Range(1, 6).Draw(r, "conflict"),
				Keep: oneOf(r, "keep", command.KeepWinner, command.KeepLoser, command.KeepBoth, command.KeepWith),
				Seen: w.head(), Entry: file("z"),
			})
		case 4:
			w.pruneChecked(someRanges(r, w.head().Revision)...)
		case 5:
			w.administer(r, n)
		default:
			w.commitSome(n)
		}
		if s := w.checkInvariants(); int(w.head().Revision) == len(w.snapshots) {
			w.snapshots = append(w.snapshots, s)
		}
	}
	return w
}

// retained returns the retained revisions, newest first and ending with 0.
func (w *randomWorld) retained() (out []id.Revision) {
	pruned := prunedSet(w.prunedRanges())
	for r := range slices.Backward(w.snapshots) {
		if _, ok := pruned.find(id.Revision(r)); !ok {
			out = append(out, id.Revision(r))
		}
	}
	return out
}

func (w *randomWorld) commitSome(n id.Node) {
	r, b := w.r, w.head()
	if rapid.Bool().Draw(r, "concurrent") {
		b = w.at(oneOf(r, "base", w.retained()...))
	}
	var ops []op
	for range rapid.IntRange(1, 4).Draw(r, "changes") {
		p := oneOf(r, "existing", append(slices.Sorted(maps.Keys(w.snapshots[b.Revision])), "a")...)
		q, e := somePath(r), oneOf(r, "entry", file("one"), file("two"), file("x"), file("y"), dir(), link("l"))
		ops = append(ops, oneOf(r, "op", put(q, b, e), mv(p, q, b), put(p, b, e), del(p, b)))
	}
	w.must(w.do(n, command.CommitCmd{
		Folder: w.folder, Origin: oneOf(r, "origin", command.OriginEdit, command.OriginEdit, command.OriginForget),
		Changes: w.changes(ops...),
	}))
}

// rollBack checks that a rollback restores values and IDs in its scope and changes nothing else.
func (w *randomWorld) rollBack() {
	root, target := oneOf(w.r, "root", somePath(w.r), ""), w.at(oneOf(w.r, "target", w.retained()...))
	then, before := w.snapshots[target.Revision], w.snapshots[w.head().Revision]
	cmd := command.RollbackCmd{
		Folder: w.folder, Path: root, Target: target.Revision, TargetHash: target.Hash, Reopen: true,
	}
	if now := before[root]; now.Exists() && !then[root].Exists() && then.pathOf(now.ID) != "" {
		// The entry has been renamed since. A file is restored in place, and a directory is refused.
		want := maps.Clone(before)
		if now.Kind != entry.Dir {
			want[root] = then[then.pathOf(now.ID)]
		}
		w.equal("refusal of a renamed entry", w.do(nodeA, cmd).Kind == Refused, now.Kind == entry.Dir)
		w.equal("tree after restoring a renamed entry", w.checkInvariants().flat(""), want.flat(""))
		return
	}
	if o := w.do(nodeA, cmd); o.Kind == Refused {
		for p := root.Dir(); p != ""; p = p.Dir() {
			if before[p].Exists() && before[p].Kind != entry.Dir {
				return
			}
		}
		w.t.Fatalf("%+v: %s", cmd, o.Reason)
	}
	after := w.checkInvariants()
	w.equal("rolled back subtree", after.flat(root), then.flat(root))
	for p, x := range then {
		if was := before.pathOf(x.ID); p.Within(root) && (was == "" || was.Within(root)) {
			w.equal("restored ID", after[p].ID, x.ID)
		}
	}
	for _, p := range allPaths(before, after) {
		if !p.Within(root) && (before[p].Exists() || !root.Within(p)) {
			w.equal("entry outside the rollback", after[p], before[p])
		}
	}
	w.equal("repeated rollback", w.do(nodeA, cmd).Kind, Unchanged)
}

func allPaths(snapshots ...snapshot) []id.Path {
	all := snapshot{}
	for _, s := range snapshots {
		maps.Copy(all, s)
	}
	return slices.Sorted(maps.Keys(all))
}

// Every query by path must agree with the snapshots of the retained revisions.
func TestPathQueriesProperty(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		w := someHistory(t, r)
		v := w.m.View()
		defer v.Close()
		paths := append([]id.Path{""}, allPaths(w.snapshots...)...)
		for _, p := range paths[1:] {
			w.checkHistory(v, p)
			w.checkLog(v, p)
		}
		for _, rev := range w.retained() {
			root, other := oneOf(r, "root", paths...), oneOf(r, "other", w.retained()...)
			w.equal("Tree", w.entries(rev), w.snapshots[rev].flat(""))
			w.checkCompare(v, root, min(rev, other), max(rev, other))
			w.checkList(v, ListRange{Dir: root.Dir(), Prefix: oneOf(r, "prefix", "", "a", "a-", "a/"), After: oneOf(r, "after", paths...), Recursive: rapid.Bool().Draw(r, "recursive")}, rev)
		}
		for r, s := range w.snapshots { // This includes the pruned revisions.
			var changed []entry.ID
			head := v.In(w.folder).Entries()
			for _, e := range head.ChangedSince(id.Revision(r)) {
				changed = append(changed, e)
			}
			for _, x := range s {
				if head.Head(x.ID) != x && !slices.Contains(changed, x.ID) {
					w.t.Fatalf("ChangedSince(%d) omits %+v", r, x)
				}
			}
		}
	})
}

func (w *randomWorld) checkHistory(v *View, p id.Path) {
	var log []Version
	folder := v.In(w.folder)
	w.ok(folder.History(p, func(x Version) error { log = append(log, x); return nil }))
	log = append(log, Version{})
	retained := w.retained()
	for n, s := range w.snapshots {
		r, want := id.Revision(n), s[p].Entry.WithoutLocation()
		x, ok, err := folder.At(p, r)
		if w.ok(err); ok || slices.Contains(retained, r) {
			w.equal(fmt.Sprintf("At(%q, %d)", p, r), x.Entry, want)
		}
		if slices.Contains(retained, r) {
			y := log[slices.IndexFunc(log, func(y Version) bool { return y.Revision <= r })]
			w.equal(fmt.Sprintf("History(%q) at %d", p, r), []any{y.Entry, y.Revision}, []any{want, x.Revision})
		}
	}
	// Lineage must lead to the current entry for as long as that has been live.
	current := w.snapshots[retained[0]][p].ID
	noSaves := func(id.Revision) bool { return false }
	w.ok(folder.Lineage(p, noSaves, func(q id.Path, _, oldest id.Revision) error {
		for ; retained[0] >= oldest && w.snapshots[retained[0]].pathOf(current) != ""; retained = retained[1:] {
			w.equal("Lineage", q, w.snapshots[retained[0]].pathOf(current))
		}
		return nil
	}))
	w.equal("path after the end of Lineage", w.snapshots[retained[0]].pathOf(current), id.Path(""))
}

// checkLog checks that Log reports each new version below root, and something for each difference.
func (w *randomWorld) checkLog(v *View, root id.Path) {
	seen, revisions := map[entry.VersionID]bool{}, map[id.Revision]bool{}
	pruned, retained := prunedSet(w.prunedRanges()), w.retained()
	w.ok(v.In(w.folder).Log(root, retained[0], 1, command.MaxChanges, func(_, x Version) error {
		_, r := pruned.nearest(x.Revision)
		if seen[x.VersionID], revisions[r] = true, true; r == x.Revision && x.Lost.Kind == entry.Absent {
			w.equal("Log", x.Entry, w.snapshots[r][x.Path].Entry.WithoutLocation())
		}
		return nil
	}))
	for i, r := range retained[:len(retained)-1] {
		before, after := w.snapshots[retained[i+1]], w.snapshots[r]
		if !revisions[r] && !maps.Equal(before.flat(root), after.flat(root)) {
			w.t.Fatalf("Log(%q) omits revision %d", root, r)
		}
		for p, x := range after {
			if p.Within(root) && before[before.pathOf(x.ID)] != x && !seen[x.Version] {
				w.t.Fatalf("Log(%q) omits %q in revision %d", root, p, r)
			}
		}
	}
}

func (w *randomWorld) checkCompare(v *View, root id.Path, oldRev, newRev id.Revision) {
	a, b := w.snapshots[oldRev].flat(""), w.snapshots[newRev].flat("")
	var got, want []any
	for _, p := range allPaths(w.snapshots[oldRev], w.snapshots[newRev]) {
		if p.Within(root) && a[p] != b[p] {
			want = append(want, p, a[p], p, b[p])
		}
	}
	w.ok(v.In(w.folder).Compare(root, oldRev, newRev, func(x, y Version) error {
		got = append(got, x.Path, x.Entry, y.Path, y.Entry)
		return nil
	}))
	w.equal("Compare", got, want)

	patched, added := maps.Clone(a), map[id.Path]entry.Entry{}
	w.ok(v.In(w.folder).Diff("", oldRev, newRev, func(x, y Version) error {
		w.equal("old side of Diff", x.Entry, a[x.Path])
		if delete(patched, x.Path); y.Entry.Kind != entry.Absent {
			added[y.Path] = y.Entry
		}
		return nil
	}))
	maps.Copy(patched, added)
	w.equal("tree patched with Diff", patched, b)
}

func (w *randomWorld) checkList(v *View, in ListRange, r id.Revision) {
	var got, want []any
	existed := allPaths(w.snapshots[:r+1]...)
	for _, p := range existed {
		if p.Below(in.Dir) && strings.HasPrefix(string(p.Rebase(in.Dir, "")), in.Prefix) && p > in.After && (in.Recursive || p.Dir() == in.Dir) {
			want = append(want, p, w.snapshots[r][p].Entry.WithoutLocation())
		}
	}
	w.ok(v.In(w.folder).List(in, r, func(x Version) error {
		if x.Revision != 0 && x.Lost.Kind == entry.Absent {
			got = append(got, x.Path, x.Entry)
		}
		return nil
	}))
	w.equal(fmt.Sprintf("List(%+v, %d)", in, r), got, want)
}
