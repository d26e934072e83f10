package catalog_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/history/catalog"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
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

func (f fixture) size(path string) int64 {
	f.t.Helper()
	size, err := f.catalog.Size(f.Folder, f.idOf(path))
	if err != nil {
		f.t.Fatal(err)
	}
	return size
}

func TestOneSaveDoesNotReadItsDirectoryAgain(t *testing.T) {
	const entries = 1000
	f := newFixture(t)
	var lines []string
	for i := range entries {
		lines = append(lines, fmt.Sprintf("put b/file%d x", i), fmt.Sprintf("dir b/dir%d", i))
	}
	f.Commit(lines...)
	before := f.size("")
	f.Commit("put b/new x")
	var after int64
	work := historytest.Work(func() { after = f.size("") })
	if after != before+1 || work > entries/2 {
		t.Errorf("the size has grown by %d, and that took %d allocations", after-before, work)
	}
}

// paths lists the head. It has the root among the directories.
func (f fixture) paths() (dirs []string, fileSizes map[string]int64) {
	v := f.Machine.View()
	defer v.Close()
	dirs = []string{""}
	fileSizes = map[string]int64{}
	err := v.In(f.Folder).List(meta.ListRange{Recursive: true}, f.head().Revision, func(x meta.Version) error {
		if x.Entry.Kind == entry.Dir {
			dirs = append(dirs, string(x.Path))
		} else {
			fileSizes[string(x.Path)] = x.Entry.Size
		}
		return nil
	})
	if err != nil {
		f.t.Fatal(err)
	}
	return dirs, fileSizes
}

func (f fixture) head() meta.Commit {
	v := f.Machine.View()
	defer v.Close()
	head, err := v.In(f.Folder).Head()
	if err != nil {
		f.t.Fatal(err)
	}
	return head
}

func TestSizesAreRightAfterRandomChanges(t *testing.T) {
	f := newFixture(t)
	random := rand.New(rand.NewPCG(1, 2))
	earlier := []meta.Commit{f.head()}
	for step := range 400 {
		dirs, fileSizes := f.paths()
		pick := func() id.Path { return id.Path(dirs[random.IntN(len(dirs))]) }
		dir, other := pick(), pick()
		if random.IntN(3) == 0 {
			var want int64
			for path, size := range fileSizes {
				if id.Path(path).Within(dir) {
					want += size
				}
			}
			if got := f.size(string(dir)); got != want {
				t.Fatalf("at step %d, %q has %d bytes, want %d", step, dir, got, want)
			}
		}

		unused := other.Join(fmt.Sprint(step))
		file := dir.Join("file")
		switch choice := random.IntN(20); {
		case choice == 0:
			f.catalog = catalog.New(f.Machine) // It will know only a part of the tree.
		case choice == 1:
			target := earlier[random.IntN(len(earlier))]
			f.Do(command.RollbackCmd{Folder: f.Folder, Target: target.Revision, TargetHash: target.Hash.Prefix()})
		case choice == 2 && dir != "":
			f.Commit("del " + string(dir))
		case choice < 8 && !other.Within(dir):
			f.Commit(fmt.Sprintf("mv %s %s", dir, unused))
		case choice < 11 && fileSizes[string(file)] > 0:
			f.Commit(fmt.Sprintf("mv %s %s", file, unused))
		case choice < 14:
			f.Commit("dir " + string(unused))
		default:
			f.Commit(fmt.Sprintf("put %s %s", file, strings.Repeat("x", 1+step)))
		}
		earlier = append(earlier, f.head())
	}
}
