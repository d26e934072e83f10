package meta

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil"
)

// diff formats the result of View.Diff with one line per difference.
func (w *world) diff(root id.Path, oldRev, newRev id.Revision) string {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	var out []string
	err := v.Diff(w.folder, root, oldRev, newRev, func(before, after Version) error {
		line := string(after.Path)
		if before.Path != after.Path {
			line = string(before.Path) + " -> " + line
		}
		out = append(out, fmt.Sprintf("%s: %s => %s", line, show(before.Entry), show(after.Entry)))
		return nil
	})
	if err != nil {
		w.t.Fatal(err)
	}
	return strings.Join(out, "\n")
}

func TestDiff(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		// commits come after revision 1, which has d/, d/a: one, f: two, g: three.
		commits [][]Change
		under   id.Path
		want    []string
	}{
		"nothing":           {},
		"edit and back":     {commits: [][]Change{{edit("f", Base{}, file("x"))}, {edit("f", Base{}, file("two"))}}},
		"create and delete": {commits: [][]Change{{put("n", Base{}, file("x")), del("f", Base{})}}, want: []string{"f: two => absent", "n: absent => x"}},
		"rename":            {commits: [][]Change{{mv("f", "n", Base{})}}, want: []string{"f -> n: two => two"}},
		"rename and edit": {commits: [][]Change{{mv("f", "n", Base{})}, {edit("n", Base{}, file("x"))}, {mv("n", "m", Base{})}},
			want: []string{"f -> m: two => x"}},
		"rename and back":     {commits: [][]Change{{mv("f", "n", Base{})}, {mv("n", "f", Base{})}}},
		"equal content":       {commits: [][]Change{{del("f", Base{})}, {put("n", Base{}, file("two"))}}, want: []string{"f: two => absent", "n: absent => two"}},
		"directory":           {commits: [][]Change{{mv("d", "e", Base{})}}, want: []string{"d -> e: / => /", "d/a -> e/a: one => one"}},
		"replaced":            {commits: [][]Change{{del("g", Base{})}, {mv("f", "g", Base{})}}, want: []string{"f -> g: two => two"}},
		"new at the old path": {commits: [][]Change{{mv("f", "n", Base{})}, {put("f", Base{}, file("x"))}}, want: []string{"f: two => x", "n: absent => two"}},
		"chain":               {commits: [][]Change{{mv("g", "n", Base{})}, {mv("f", "g", Base{})}}, want: []string{"f -> g: two => two", "g -> n: three => three"}},
		"exchanged": {commits: [][]Change{{mv("f", "n", Base{})}, {mv("g", "f", Base{})}, {mv("n", "g", Base{})}},
			want: []string{"g -> f: three => three", "f -> g: two => two"}},
		"exchanged in one commit": {commits: [][]Change{{mv("f", "n", Base{}), mv("g", "f", Base{}), mv("n", "g", own(2))}},
			want: []string{"g -> f: three => three", "f -> g: two => two"}},
		"chain in one commit":   {commits: [][]Change{{mv("g", "n", Base{}), mv("f", "g", Base{})}}, want: []string{"f -> g: two => two", "g -> n: three => three"}},
		"into the scope":        {under: "d", commits: [][]Change{{mv("f", "d/f", Base{})}}, want: []string{"f -> d/f: two => two"}},
		"out of the scope":      {under: "d", commits: [][]Change{{mv("d/a", "a", Base{})}}, want: []string{"d/a -> a: one => one"}},
		"sibling of the scope":  {under: "d", commits: [][]Change{{put("d-x", Base{}, file("x")), put("d/b", Base{}, file("x"))}}, want: []string{"d/b: absent => x"}},
		"scope moved":           {under: "e", commits: [][]Change{{mv("d", "e", Base{})}}, want: []string{"d -> e: / => /", "d/a -> e/a: one => one"}},
		"deleted and recreated": {commits: [][]Change{{del("f", Base{})}, {put("f", Base{}, file("x"))}}, want: []string{"f: two => x"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.commit(nodeA, put("d", Base{}, dir()), put("d/a", Base{}, file("one")), put("f", Base{}, file("two")), put("g", Base{}, file("three")))
			for _, changes := range c.commits {
				for i := range changes {
					if changes[i].Base.IsNone() {
						changes[i].Base = w.head()
					}
				}
				w.must(w.commit(nodeA, changes...))
			}
			if got, want := w.diff(c.under, 1, w.head().Revision), strings.Join(c.want, "\n"); got != want {
				t.Errorf("%s\nwant:\n%s", got, want)
			}
		})
	}
}

// If one commit moves two entries away from the same path, only one is reported as a move.
func TestDiffOfTwoMovesFromOnePath(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")))
	w.must(w.commit(nodeA, mv("a", "b", w.head()), put("a", w.head(), file("two")), mv("a", "c", w.head())))
	if got, want := w.diff("", 1, 2), "b: absent => one\na -> c: one => two"; got != want {
		t.Errorf("%s\nwant:\n%s", got, want)
	}
}

// A conflict copy is reported as a new file, not as a move.
func TestDiffOfAConflictCopy(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", Base{}, file("one")))
	base := w.head()
	w.commit(nodeA, edit("f", base, file("two")))
	w.commit(nodeB, edit("f", base, file("three")))
	if got, want := w.diff("", 2, 3), "f (conflict b r3): absent => three"; got != want {
		t.Errorf("%s\nwant %s", got, want)
	}
}

// Both strategies of Compare must match a direct comparison of the two trees. Applying the
// output of Diff to the old tree must produce the new one.
func TestCompareProperty(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		w := newUncheckedWorld(t)
		names := []id.Path{"a", "b", "d", "d-x", "d/a", "d/b", "d/s", "d/s/x", "e", "e/a"}
		draw := func(what string) id.Path { return rapid.SampledFrom(names).Draw(r, what) }
		for range rapid.IntRange(1, 12).Draw(r, "commits") {
			var changes []Change
			for range rapid.IntRange(1, 3).Draw(r, "changes") {
				p, e := draw("path"), file(fmt.Sprint("c", rapid.IntRange(0, 3).Draw(r, "content")))
				switch rapid.IntRange(0, 5).Draw(r, "op") {
				case 0:
					changes = append(changes, del(p, w.head()))
				case 1, 2:
					if to := draw("to"); !to.Within(p) && !p.Within(to) {
						changes = append(changes, mv(p, to, w.head()))
					}
				case 3:
					e = dir()
					fallthrough
				default:
					changes = append(changes, put(p, w.head(), e))
				}
			}
			w.commit(nodeA, changes...)
		}
		if rapid.Bool().Draw(r, "prune") {
			w.pruneSome(rapidChooser{r})
		}
		head := w.head().Revision
		oldRev := w.nextRetained(id.Revision(rapid.IntRange(0, int(head)).Draw(r, "then")))
		newRev := w.nextRetained(id.Revision(rapid.IntRange(int(oldRev), int(head)).Draw(r, "now")))
		root := rapid.SampledFrom([]id.Path{"", "", "d", "d/s", "a"}).Draw(r, "under")
		w.checkCompare(r, root, oldRev, newRev)
		w.checkDiff(r, oldRev, newRev)
	})
}

// nextRetained returns the first retained revision at or after r.
func (w *world) nextRetained(r id.Revision) id.Revision {
	if run, pruned := prunedSet(w.prunedRanges()).find(r); pruned {
		return run.Last + 1
	}
	return r
}

func (w *world) entries(r id.Revision) map[id.Path]Entry {
	v := w.m.View()
	defer v.Close()
	out := map[id.Path]Entry{}
	if r == 0 {
		return out
	}
	if err := v.Tree(w.folder, "", r, func(x Version) error { out[x.Path] = x.Entry; return nil }); err != nil {
		w.t.Fatal(err)
	}
	return out
}

func (w *world) checkCompare(r *rapid.T, root id.Path, oldRev, newRev id.Revision) {
	a, b := w.entries(oldRev), w.entries(newRev)
	var want []string
	all := maps.Clone(a)
	maps.Copy(all, b)
	for _, p := range slices.Sorted(maps.Keys(all)) {
		if p.Within(root) && a[p] != b[p] {
			want = append(want, fmt.Sprintf("%s: %s => %s", p, show(a[p]), show(b[p])))
		}
	}
	v := w.m.View()
	defer v.Close()
	for _, limit := range []int{-1, maxTouched} {
		var got []string
		err := v.compareWithLimit(w.folder, root, oldRev, newRev, limit, func(before, after Version) error {
			if before.Path != after.Path {
				r.Fatalf("Compare paired different paths %q and %q", before.Path, after.Path)
			}
			got = append(got, fmt.Sprintf("%s: %s => %s", after.Path, show(before.Entry), show(after.Entry)))
			return nil
		})
		if err != nil {
			r.Fatal(err)
		}
		if !slices.Equal(got, want) {
			r.Fatalf("limit %d, %q from %d to %d:\n%s\nwant:\n%s", limit, root, oldRev, newRev, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
}

func (w *world) checkDiff(r *rapid.T, oldRev, newRev id.Revision) {
	a, b := w.entries(oldRev), w.entries(newRev)
	v := w.m.View()
	defer v.Close()
	patched, old := maps.Clone(a), map[id.Path]bool{}
	var set []Version
	err := v.Diff(w.folder, "", oldRev, newRev, func(before, after Version) error {
		if before.Entry.Kind != Absent {
			moved := before.Path != after.Path
			if moved && old[before.Path] || a[before.Path] != before.Entry {
				r.Fatalf("%q is moved twice or has the wrong old entry:\n%s", before.Path, w.diff("", oldRev, newRev))
			}
			old[before.Path] = old[before.Path] || moved
			delete(patched, before.Path)
		}
		set = append(set, after)
		return nil
	})
	if err != nil {
		r.Fatal(err)
	}
	for _, x := range set {
		if x.Entry.Kind != Absent {
			patched[x.Path] = x.Entry
		}
	}
	if !maps.Equal(patched, b) {
		r.Fatalf("diff from %d to %d:\n%s\nproduces %v from %v, want %v", oldRev, newRev, w.diff("", oldRev, newRev), patched, a, b)
	}
}

func TestVersions(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d-x", Base{}, file("x")), put("d/a", Base{}, file("one")), put("f", Base{}, file("x")))
	w.commit(nodeA, edit("f", w.head(), file("y")))
	w.commit(nodeA, del("d", w.head()))
	v := w.m.View()
	defer v.Close()
	list := func(root id.Path, newest, oldest id.Revision) (got []string) {
		if err := v.Versions(w.folder, root, newest, oldest, func(x Version) error {
			got = append(got, fmt.Sprintf("%d %s %s", x.Revision, x.Path, show(x.Entry)))
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		return got
	}
	if got, want := list("d", 99, 0), []string{"3 d absent", "3 d/a absent", "1 d /", "1 d/a one"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if got, want := list("", 2, 2), []string{"2 f y"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// sparseHistory builds a history in which e/f changes in every revision and d/f only in those
// selected by changes. It returns the selected revisions, newest first.
func sparseHistory(tb testing.TB, revisions int, changes func(int) bool) (w *world, want []id.Revision) {
	w = newUncheckedWorld(tb)
	w.commit(nodeA, put("d", Base{}, dir()), put("e", Base{}, dir()))
	for i := 2; i <= revisions; i++ {
		ch := []Change{put("e/f", w.head(), file(fmt.Sprint(i)))}
		if changes(i) {
			ch = append(ch, put("d/f", w.head(), file(fmt.Sprint(i))))
			want = append(want, id.Revision(i))
		}
		w.commit(nodeA, ch...)
	}
	slices.Reverse(want)
	return w, want
}

// Versions must find all versions of a path across long runs of unrelated revisions.
func TestVersionsFarApart(t *testing.T) {
	t.Parallel()
	n := testutil.Scale(400, 4000)
	for name, changes := range map[string]func(int) bool{
		"few":           func(r int) bool { return r == 2 || r == 7 || r == n*5/8 || r == n-10 },
		"many at first": func(r int) bool { return r < n/2-100 || r == n-10 },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, want := sparseHistory(t, n, changes)
			v := w.m.View()
			defer v.Close()
			for _, oldest := range []id.Revision{1, 5} {
				var got []id.Revision
				err := v.Versions(w.folder, "d/f", id.Revision(n), oldest, func(x Version) error { got = append(got, x.Revision); return nil })
				want := slices.DeleteFunc(slices.Clone(want), func(r id.Revision) bool { return r < oldest })
				if err != nil || !slices.Equal(got, want) {
					t.Errorf("from %d: %v (%v), want %v", oldest, got, err, want)
				}
			}
		})
	}
}

// BenchmarkVersionsFarApart lists a directory that changes in few revisions, or in the older half.
func BenchmarkVersionsFarApart(b *testing.B) {
	const n = 40000
	for name, changes := range map[string]func(int) bool{
		"few":           func(r int) bool { return r%(n/4) == 0 },
		"many at first": func(r int) bool { return r < n/2 },
	} {
		w, want := sparseHistory(b, n, changes)
		v := w.m.View()
		defer v.Close()
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				got := 0
				if err := v.Versions(w.folder, "d/f", n, 2, func(Version) error { got++; return nil }); err != nil || got != len(want) {
					b.Fatal(got, err)
				}
			}
		})
	}
}
