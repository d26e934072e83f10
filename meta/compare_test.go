package meta

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// diff formats the result of FolderView.Diff with one line per difference.
func (w *world) diff(root id.Path, oldRev, newRev id.Revision) string {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	var out []string
	err := v.In(w.folder).Diff(root, oldRev, newRev, func(before, after Version) error {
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
		commits [][]op
		under   id.Path
		want    []string
	}{
		"nothing": {},
		"edit and back": {
			commits: [][]op{{put("f", command.Base{}, file("x"))}, {put("f", command.Base{}, file("two"))}},
		},
		"create and delete": {
			commits: [][]op{{put("n", command.Base{}, file("x")), del("f", command.Base{})}},
			want:    []string{"f: two => absent", "n: absent => x"},
		},
		"rename": {commits: [][]op{{mv("f", "n", command.Base{})}}, want: []string{"f -> n: two => two"}},
		"rename and edit": {
			commits: [][]op{
				{mv("f", "n", command.Base{})}, {put("n", command.Base{}, file("x"))}, {mv("n", "m", command.Base{})},
			},
			want: []string{"f -> m: two => x"},
		},
		"rename and back": {commits: [][]op{{mv("f", "n", command.Base{})}, {mv("n", "f", command.Base{})}}},
		"equal content": {
			commits: [][]op{{del("f", command.Base{})}, {put("n", command.Base{}, file("two"))}},
			want:    []string{"f: two => absent", "n: absent => two"},
		},
		"directory": {
			commits: [][]op{{mv("d", "e", command.Base{})}}, want: []string{"d -> e: / => /", "d/a -> e/a: one => one"},
		},
		"replaced": {
			commits: [][]op{{del("g", command.Base{})}, {mv("f", "g", command.Base{})}},
			want:    []string{"f -> g: two => two"},
		},
		"new at the old path": {
			commits: [][]op{{mv("f", "n", command.Base{})}, {put("f", command.Base{}, file("x"))}},
			want:    []string{"f: two => x", "n: absent => two"},
		},
		"chain": {
			commits: [][]op{{mv("g", "n", command.Base{})}, {mv("f", "g", command.Base{})}},
			want:    []string{"f -> g: two => two", "g -> n: three => three"},
		},
		"exchanged": {
			commits: [][]op{
				{mv("f", "n", command.Base{})}, {mv("g", "f", command.Base{})}, {mv("n", "g", command.Base{})},
			},
			want: []string{"g -> f: three => three", "f -> g: two => two"},
		},
		"exchanged in one commit": {
			commits: [][]op{{mv("f", "n", command.Base{}), mv("g", "f", command.Base{}), mv("n", "g", command.Base{})}},
			want:    []string{"g -> f: three => three", "f -> g: two => two"},
		},
		"chain in one commit": {
			commits: [][]op{{mv("g", "n", command.Base{}), mv("f", "g", command.Base{})}},
			want:    []string{"f -> g: two => two", "g -> n: three => three"},
		},
		"into the scope": {
			under: "d", commits: [][]op{{mv("f", "d/f", command.Base{})}}, want: []string{"f -> d/f: two => two"},
		},
		"out of the scope": {
			under: "d", commits: [][]op{{mv("d/a", "a", command.Base{})}}, want: []string{"d/a -> a: one => one"},
		},
		"sibling of the scope": {
			under: "d", commits: [][]op{{put("d-x", command.Base{}, file("x")), put("d/b", command.Base{}, file("x"))}},
			want: []string{"d/b: absent => x"},
		},
		"scope moved": {
			under: "e", commits: [][]op{{mv("d", "e", command.Base{})}},
			want: []string{"d -> e: / => /", "d/a -> e/a: one => one"},
		},
		"deleted and recreated": {
			commits: [][]op{{del("f", command.Base{})}, {put("f", command.Base{}, file("x"))}},
			want:    []string{"f: two => x"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.commit(nodeA, put("d", command.Base{}, dir()), put("d/a", command.Base{}, file("one")), put("f", command.Base{}, file("two")), put("g", command.Base{}, file("three")))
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

// A conflict copy is reported as a new file, not as a move.
func TestDiffOfAConflictCopy(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", command.Base{}, file("one")))
	base := w.head()
	w.commit(nodeA, put("f", base, file("two")))
	w.commit(nodeB, put("f", base, file("three")))
	if got, want := w.diff("", 2, 3), "f (conflict b r3): absent => three"; got != want {
		t.Errorf("%s\nwant %s", got, want)
	}
}

func (w *world) entries(r id.Revision) map[id.Path]entry.Entry {
	v := w.m.View()
	defer v.Close()
	out := map[id.Path]entry.Entry{}
	if r == 0 {
		return out
	}
	if err := v.In(w.folder).Tree("", r, func(x Version) error { out[x.Path] = x.Entry; return nil }); err != nil {
		w.t.Fatal(err)
	}
	return out
}

func TestVersions(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", command.Base{}, dir()), put("d-x", command.Base{}, file("x")), put("d/a", command.Base{}, file("one")), put("f", command.Base{}, file("x")))
	w.commit(nodeA, put("f", w.head(), file("y")))
	w.commit(nodeA, del("d", w.head()))
	v := w.m.View()
	defer v.Close()
	list := func(root id.Path, newest, oldest id.Revision) (got []string) {
		if err := v.In(w.folder).Log(root, newest, oldest, command.MaxChanges, func(_, x Version) error {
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
	w = newWorld(tb)
	w.commit(nodeA, put("d", command.Base{}, dir()), put("e", command.Base{}, dir()))
	for i := 2; i <= revisions; i++ {
		ch := []op{put("e/f", w.head(), file(fmt.Sprint(i)))}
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
				err := v.In(w.folder).Versions("d/f", id.Revision(n), oldest, func(x Version) error { got = append(got, x.Revision); return nil })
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
				if err := v.In(w.folder).Versions("d/f", n, 2, func(Version) error { got++; return nil }); err != nil || got != len(want) {
					b.Fatal(got, err)
				}
			}
		})
	}
}
