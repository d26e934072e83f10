package history

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestLogPaths(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.CommitSample()
	for _, c := range []struct {
		path string
		r    api.LogRequest
		want []string
	}{
		{"f", api.LogRequest{}, []string{"2 delete f", "1 create f"}},
		{"last", api.LogRequest{}, []string{"6 modify last", "5 rename last <- top", "4 rename top <- e/a", "3 rename e/a <- d/a", "2 modify d/a", "1 create d/a"}},
		{"d/a", api.LogRequest{}, []string{"3 rename d/a -> e/a", "2 modify d/a", "1 create d/a"}},
		{"e", api.LogRequest{}, []string{"4 rename e/a -> top", "4 create e/c", "3 rename e <- d", "2 modify d/a", "1 create d", "1 create d/a", "1 create d/b"}},
		{"d", api.LogRequest{}, []string{"3 rename d -> e", "2 modify d/a", "1 create d", "1 create d/a", "1 create d/b"}},
		{"", api.LogRequest{Match: []api.RawPath{"f", "la*"}}, []string{"6 modify last", "5 rename last <- top", "2 delete f", "1 create f"}},
		{"e", api.LogRequest{Match: []api.RawPath{"*"}, Limit: 2}, []string{"4 rename e/a -> top", "4 create e/c"}},
		{"e", api.LogRequest{Since: fx.Now.Add(-4 * time.Minute), Until: fx.Now.Add(-3 * time.Minute)}, []string{"3 rename e <- d", "2 modify d/a"}},
	} {
		got, err := fx.log(c.path, c.r)
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("log %q %+v: %q (%v), want %q", c.path, c.r, got, err, c.want)
		}
	}
}

// Versions before the time range are corrupted, so reading one would fail the test.
func TestLogSinceReadsNothingOlder(t *testing.T) {
	t.Parallel()
	db, err := kv.Open("meta", kv.Options{InMemory: true, NoWAL: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	fx := withService(historytest.NewIn(t, historytest.SingleDB{DB: db}))
	fx.Commit("dir d", "put d/f 1", "put d/gone x")
	fx.Commit("put d/f 2", "del d/gone")
	for i := 3; i <= 200; i++ {
		fx.Commit(fmt.Sprint("put d/f ", i))
	}
	truncateVersions(t, db, "d/f", 11, 200)
	r := api.LogRequest{Since: fx.Now.Add(-2 * time.Minute)}
	for _, path := range []string{"d/f", "d", ""} {
		got, err := fx.log(path, r)
		if want := []string{"200 modify d/f", "199 modify d/f", "198 modify d/f"}; err != nil || !slices.Equal(got, want) {
			t.Errorf("log %q: %q (%v), want %q", path, got, err, want)
		}
	}
	r = api.LogRequest{Since: fx.Now.Add(time.Minute)}
	for _, path := range []string{"d/f", "d/gone", "d"} {
		if got, err := fx.log(path, r); err != nil || len(got) > 0 {
			t.Errorf("log %q since a future time: %q (%v), want nothing", path, got, err)
		}
	}
}

// Versions after the time range are cut down to their flags, which suffice to follow renames.
// The newest stays intact because it determines the path's kind.
func TestLogUntilReadsNothingNewer(t *testing.T) {
	t.Parallel()
	db, err := kv.Open("meta", kv.Options{InMemory: true, NoWAL: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	fx := withService(historytest.NewIn(t, historytest.SingleDB{DB: db}))
	fx.Commit("dir c", "put c/e 1")
	fx.Commit("put c/e 2")
	r := api.LogRequest{Until: fx.Now}
	for i := 3; i <= 100; i++ {
		fx.Commit(fmt.Sprint("put c/e ", i))
	}
	fx.Commit("mv c d")
	fx.Commit("mv d/e d/f")
	for i := 103; i <= 200; i++ {
		fx.Commit(fmt.Sprint("put d/f ", i))
	}
	truncateVersions(t, db, "d/f", 2, 98)
	truncateVersions(t, db, "c/e", 3, 99) // keep the versions that record the rename
	for path, want := range map[string][]string{
		"d/f": {"2 modify c/e", "1 create c/e"},
		"d":   {"2 modify c/e", "1 create c", "1 create c/e"},
		"c":   {"2 modify c/e", "1 create c", "1 create c/e"},
		"":    {"2 modify c/e", "1 create c", "1 create c/e"},
	} {
		if got, err := fx.log(path, r); err != nil || !slices.Equal(got, want) {
			t.Errorf("log %q: %q (%v), want %q", path, got, err, want)
		}
	}
	r = api.LogRequest{Until: r.Until.Add(-time.Hour)}
	for _, path := range []string{"d/f", "c/e", "d"} {
		if got, err := fx.log(path, r); err != nil || len(got) > 0 {
			t.Errorf("log %q until before the first revision: %q (%v), want nothing", path, got, err)
		}
	}
}

// truncateVersions cuts the stored versions first to last of a path down to their flags. The
// newest version is number 1.
func truncateVersions(t *testing.T, db *kv.DB, path string, first, last int) {
	t.Helper()
	it, err := db.Iter([]byte("v"), []byte("w"))
	if err != nil {
		t.Fatal(err)
	}
	b := db.NewBatch()
	for n := 0; it.Next(); {
		if !bytes.Contains(it.Key(), []byte(path+"\x00")) {
			continue
		}
		if n++; n >= first && n <= last {
			b.Set(slices.Clone(it.Key()), slices.Clone(it.Value()[:3]))
		}
	}
	if err := it.Close(); err != nil {
		t.Fatal(err)
	}
	if err := b.Commit(false); err != nil {
		t.Fatal(err)
	}
}

// BenchmarkLogTimeRange lists the newest and oldest hours of a long history.
func BenchmarkLogTimeRange(b *testing.B) {
	fx := newFixture(b)
	fx.Commit("dir d", "put d/f 0")
	first := fx.Now
	for i := range 20000 {
		fx.Commit(fmt.Sprint("put d/f ", i))
	}
	for name, r := range map[string]api.LogRequest{
		"since": {Since: fx.Now.Add(-2 * time.Hour), Limit: 60},
		"until": {Until: first.Add(2 * time.Hour), Limit: 60},
	} {
		for _, path := range []string{"d/f", "d"} {
			b.Run(name+" "+path, func(b *testing.B) {
				for b.Loop() {
					if got, err := fx.log(path, r); err != nil || len(got) != r.Limit {
						b.Fatal(len(got), err)
					}
				}
			})
		}
	}
}

// The log of a time range must equal the full log filtered by time, despite renames, pruning
// and clocks that go backwards.
func TestLogTimeRangeMatchesFullLog(t *testing.T) {
	t.Parallel()
	cases, _ := strconv.Atoi(os.Getenv("LOCKSTEP_CASES"))
	listed := 0
	for seed := range uint64(cmp.Or(cases, testutil.Scale(8, 20))) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		fx := newFixture(t)
		stamps, paths := fx.randomHistory(rnd, 40)
		for _, path := range paths {
			full, err := fx.log(path, api.LogRequest{})
			if err != nil {
				t.Fatalf("seed %d: log %q: %v", seed, path, err)
			}
			for range 8 {
				r := api.LogRequest{Until: stamps[1+rnd.IntN(len(stamps)-1)]}
				if rnd.IntN(3) == 0 {
					r.Since = r.Until.Add(-time.Duration(rnd.IntN(20)) * time.Minute)
				}
				var want []string
				for _, l := range full {
					n, _, _ := strings.Cut(l, " ")
					i, err := strconv.Atoi(n)
					if err != nil {
						t.Fatal(err)
					}
					if !stamps[i].After(r.Until) && !stamps[i].Before(r.Since) {
						want = append(want, l)
					}
				}
				listed += len(want)
				if got, err := fx.log(path, r); err != nil || !slices.Equal(got, want) {
					t.Fatalf("seed %d: log %q from %v until %v:\n%q (%v), want\n%q\nof %q", seed, path, r.Since, r.Until, got, err, want, full)
				}
			}
		}
	}
	if listed == 0 {
		t.Error("nothing was listed")
	}
}

// randomHistory commits random revisions and may prune some. It returns the commit times,
// indexed by revision, and the paths that still have a history.
func (fx *fixture) randomHistory(rnd *rand.Rand, count int) (stamps []time.Time, paths []string) {
	fx.T.Helper()
	v := fx.Machine.View()
	defer func() { v.Close() }()
	seen := map[string]bool{"": true}
	for i := range count {
		fx.Now = fx.Now.Add(time.Duration(rnd.IntN(9)-2) * time.Minute)
		var files, dirs []string
		kinds := map[string]entry.Kind{}
		if err := v.In(fx.Folder).Tree("", ^id.Revision(0), func(x meta.Version) error {
			path := string(x.Path)
			kinds[path], seen[path] = x.Entry.Kind, true
			if x.Entry.Kind == entry.Dir {
				dirs = append(dirs, path)
			} else {
				files = append(files, path)
			}
			return nil
		}); err != nil {
			fx.T.Fatal(err)
		}
		fx.CommitNow(randomChanges(rnd, i, files, dirs, kinds)...)
		v.Close()
		v = fx.Machine.View()
	}
	stamps = []time.Time{{}}
	head, err := v.In(fx.Folder).Head()
	if err != nil {
		fx.T.Fatal(err)
	}
	for r := id.Revision(1); r <= head.Revision; r++ {
		c, _, err := v.In(fx.Folder).Commit(r)
		if err != nil {
			fx.T.Fatal(err)
		}
		stamps = append(stamps, c.Time)
	}
	if n := uint64(head.Revision); rnd.IntN(2) == 0 && n > 12 {
		first := 2 + rnd.Uint64N(n-10)
		fx.Prune(first, first+rnd.Uint64N(7))
	}
	v.Close()
	v = fx.Machine.View()
	for path := range seen {
		kind, err := revisions.LastKind(v.In(fx.Folder), id.Path(path))
		if err != nil {
			fx.T.Fatal(err)
		}
		if kind != entry.Absent {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return stamps, paths
}

// randomChanges returns the changes for one random commit.
func randomChanges(rnd *rand.Rand, i int, files, dirs []string, kinds map[string]entry.Kind) []string {
	pick := func(of []string) string { return of[rnd.IntN(len(of))] }
	name := string(rune('a' + rnd.IntN(4)))
	if len(dirs) > 0 && rnd.IntN(3) > 0 {
		name = pick(dirs) + "/" + name
	}
	all := append(slices.Clone(files), dirs...)
	switch n := rnd.IntN(12); {
	case n < 4 && len(files) > 0:
		return []string{fmt.Sprintf("put %s %d", pick(files), i)}
	case n < 8 && len(all) > 0:
		from := pick(all)
		switch {
		case kinds[name] == entry.Absent && !id.Path(name).Within(id.Path(from)):
			return []string{"mv " + from + " " + name}
		case kinds[name] == entry.File && kinds[from] == entry.File && name != from: // swap
			return []string{"mv " + from + " t", "mv " + name + " " + from, "mv t " + name}
		}
	case n == 8 && len(files) > 0:
		return []string{"del " + pick(files)}
	}
	switch {
	case kinds[name] == entry.Dir:
		return []string{"put " + name + "/f " + fmt.Sprint(i)}
	case kinds[name] == entry.Absent && rnd.IntN(3) == 0:
		return []string{"dir " + name}
	}
	return []string{fmt.Sprintf("put %s %d", name, i)}
}

// A log with Before must be the rest of the full log, despite renames and pruning.
func TestLogBeforeMatchesFullLog(t *testing.T) {
	t.Parallel()
	for seed := range uint64(testutil.Scale(4, 20)) {
		fx := newFixture(t)
		stamps, paths := fx.randomHistory(rand.New(rand.NewPCG(seed, 0)), 40)
		for _, path := range append(paths, "") {
			want := fx.entries(api.LogRequest{Target: docs(path)})
			for before := uint64(len(stamps)) + 1; before > 0; before-- {
				want = slices.DeleteFunc(want, func(e api.LogEntry) bool {
					return e.Commit != nil && e.Commit.Revision >= before || e.Version != nil && e.Version.Revision >= before
				})
				if got := fx.entries(api.LogRequest{Target: docs(path), Before: before}); !reflect.DeepEqual(got, want) {
					t.Fatalf("seed %d: log %q before %d differs: %d entries, want %d", seed, path, before, len(got), len(want))
				}
			}
		}
	}
}

func (fx *fixture) entries(r api.LogRequest) []api.LogEntry {
	fx.T.Helper()
	got := []api.LogEntry{}
	if _, err := fx.Log(fx.T.Context(), r, func(e api.LogEntry) error { got = append(got, e); return nil }); err != nil {
		fx.T.Fatal(err)
	}
	return got
}

func TestLogSample(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.CommitSample()
	var many []string
	for i := range 500 {
		many = append(many, fmt.Sprintf("put e/%03d x", i))
	}
	fx.Commit(many...)
	fx.Commit("mv e z")
	fx.Commit("mv z a")
	var got []string
	for _, e := range fx.entries(api.LogRequest{Target: docs(""), Sample: 2}) {
		var changes []string
		for _, x := range e.Commit.Sample {
			changes = append(changes, formatChange(x))
		}
		got = append(got, strings.Join(changes, ", "))
	}
	want := []string{
		"rename a <- z", "rename z <- e", "create e/000, create e/001", "modify last", "rename last <- top",
		"create e/c, rename top <- e/a", "rename e <- d", "modify d/a, delete f", "create d, create d/a",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if _, err := fx.log("", api.LogRequest{Sample: -1}); api.CodeOf(err) != api.CodeUsage {
		t.Errorf("negative sample: %v", err)
	}
}

func TestLogMarksEditedRenames(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.Commit("dir d", "put d/a one")
	fx.Commit("mv d/a d/b")
	fx.Commit("mv d/b c", "put c two")
	for path, want := range map[string][]bool{"c": {true, false, false}, "d/b": {true, false, false}, "d": {true, false, false, false}} {
		var got []bool
		for _, e := range fx.entries(api.LogRequest{Target: docs(path)}) {
			got = append(got, e.Version.Edited)
		}
		if !slices.Equal(got, want) {
			t.Errorf("log %s: edited is %v, want %v", path, got, want)
		}
	}
}
