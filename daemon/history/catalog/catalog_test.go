package catalog_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/history/catalog"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

type fixture struct {
	*historytest.Fixture
	t       *testing.T
	catalog *catalog.Catalog
}

// directories are those of the fixture. The root is "".
var directories = []string{"", "a", "a/deep", "b"}

func newFixture(t *testing.T) fixture {
	history := historytest.New(t)
	history.Commit("dir a", "dir a/deep", "dir b", "put a/deep/one 1", "put b/two 22")
	return fixture{Fixture: history, t: t, catalog: catalog.New(history.Machine)}
}

func (f fixture) idOf(path string) entry.ID {
	v := f.Machine.View()
	defer v.Close()
	dir := entry.Root
	for name := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '/' }) {
		dir, _ = v.In(f.Folder).Entries().Child(entry.Location{Parent: dir, Name: name})
	}
	return dir
}

func (f fixture) mark(path string) id.Digest {
	f.t.Helper()
	mark, err := f.catalog.Mark(f.Folder, f.idOf(path))
	if err != nil {
		f.t.Fatal(err)
	}
	return mark
}

// changedBy returns the directories whose marks differ after change.
func (f fixture) changedBy(change func()) (changed []string) {
	before := make(map[string]id.Digest)
	for _, path := range directories {
		before[path] = f.mark(path)
	}
	change()
	for _, path := range directories {
		if f.mark(path) != before[path] {
			changed = append(changed, path)
		}
	}
	return changed
}

func TestMarksChangeOnlyAboveAChange(t *testing.T) {
	cases := map[string]struct {
		commits []string
		want    []string
	}{
		"nothing":           {},
		"deep edit":         {[]string{"put a/deep/one 111"}, []string{"", "a", "a/deep"}},
		"deletion":          {[]string{"del b/two"}, []string{"", "b"}},
		"move":              {[]string{"mv b/two a/two"}, []string{"", "a", "b"}},
		"added and deleted": {[]string{"put b/new x", "del b/new"}, []string{"", "b"}},
		"passing through":   {[]string{"mv b/two a/deep/two", "mv a/deep/two b/two"}, directories},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			got := f.changedBy(func() {
				for _, line := range c.commits {
					f.Commit(line)
				}
			})
			if !slices.Equal(got, c.want) {
				t.Errorf("changed: %q, want %q", got, c.want)
			}
		})
	}
}

// Pruning has left no trace of the file that came and went.
func TestEverythingHasChangedAfterUnreadRevisionsArePruned(t *testing.T) {
	f := newFixture(t)
	got := f.changedBy(func() {
		f.Commit("put b/new x")
		f.Commit("del b/new")
		f.Commit("put top x")
		f.Prune(2, 3)
	})
	if !slices.Contains(got, "b") {
		t.Errorf("changed: %q", got)
	}
}

func TestNewCatalogRepeatsNoMarkOfAnEarlierState(t *testing.T) {
	f := newFixture(t)
	before := f.mark("b")
	f.Commit("del b/two")
	f.catalog = catalog.New(f.Machine)
	if f.mark("b") == before {
		t.Error("the deletion cannot be seen")
	}
}

func TestSizesFollowChanges(t *testing.T) {
	f := newFixture(t)
	expect := func(want ...int64) {
		t.Helper()
		for i, path := range []string{"", "a", "b"} {
			if got, err := f.catalog.Size(f.Folder, f.idOf(path)); err != nil || got != want[i] {
				t.Errorf("%q has %d bytes, %v; want %d", path, got, err, want[i])
			}
		}
	}
	expect(3, 1, 2)
	f.Commit("put a/deep/one 1111")
	expect(6, 4, 2)
	f.Commit("mv a/deep b/deep")
	expect(6, 0, 6)
	f.Commit("del b/deep/one")
	expect(2, 0, 2)
}
