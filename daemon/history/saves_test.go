package history

import (
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/history/saves"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestSaveIsOneChange(t *testing.T) {
	t.Parallel()
	for name, steps := range historytest.Programs {
		for _, target := range []string{"d/f", "d", ""} {
			t.Run(name+" "+target, func(t *testing.T) {
				fx := newFixture(t)
				fx.SaveThrice(steps)
				want := "modify d/f, modify d/f, modify d/f, revision 1"
				if got := fx.summarizeLog(target); got != want {
					t.Errorf("the log is %q, want %q", got, want)
				}
			})
		}
	}
}

func TestSaveHidesNoOtherFile(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.Commit("put f 1", "put f~ 0", "put g precious")
	fx.CommitSteps(api.ThroughMount, "del f, put g 1; put f 2")
	if got := fx.summarizeLog(""); !strings.Contains(got, "modify g") {
		t.Errorf("the log is %q, and lacks that g was overwritten", got)
	}
}

func TestSaveIsListedWhenComplete(t *testing.T) {
	t.Parallel()
	for name, steps := range historytest.Programs {
		for _, target := range []string{"d/f", "d", ""} {
			t.Run(name+" "+target, func(t *testing.T) {
				fx := newFixture(t)
				fx.SaveThrice(steps)
				var listed []uint64
				page := api.LogRequest{Target: docs(target), Limit: 1}
				for range 3 {
					if e := fx.entries(page)[0]; e.Commit != nil {
						page.Before = e.Commit.Revision
					} else {
						page.Before = e.Version.Revision
					}
					listed = append(listed, page.Before)
				}
				for i, r := range listed {
					paths, _ := fx.list(api.ListRequest{Target: docs("d"), Rev: number(r)})
					others := slices.DeleteFunc(strings.Fields(paths), func(p string) bool {
						return saves.IsScratch(entry.Entry{Kind: entry.File}.At(entry.Location{Name: path.Base(p)}))
					})
					if !slices.Equal(others, []string{"d/f"}) {
						t.Errorf("the listed revision %d has %q", r, paths)
					}
					version := fx.entries(api.LogRequest{Target: docs("d/f"), Through: r})
					if len(version) != 4-i || version[0].Version.Revision != r {
						t.Errorf("revision %d is not version %d of the file", r, 4-i)
					}
					if _, changes := fx.show(target, number(r), 0); len(changes) != 1 || !strings.HasPrefix(changes[0], "modify d/f") {
						t.Errorf("revision %d is shown as %q", r, changes)
					}
				}
			})
		}
	}
}

func TestTemporaryFilesAreNotListedAsDeleted(t *testing.T) {
	t.Parallel()
	for name, steps := range historytest.Programs {
		t.Run(name, func(t *testing.T) {
			fx := newFixture(t)
			fx.SaveThrice(steps)
			// These are real, although they are deleted during a save, and one is a copy of the saved file.
			fx.CommitSteps(api.ThroughMount, "1m; put d/copy 4; 1m; put d/new.tmp 9; put d/f 5; del d/new.tmp; del d/copy")
			fx.CommitSteps("", "put d/.g.swp a; del d/.g.swp")
			const want = "d/copy d/new.tmp"
			if got, _ := fx.list(api.ListRequest{Target: docs(""), Deleted: true, Recursive: true}); got != want {
				t.Errorf("the deleted files are %q, want %q", got, want)
			}
			for target, want := range map[string]string{"d": want, "d/.g.swp": "d/.g.swp"} {
				if got, _ := fx.list(api.ListRequest{Target: docs(target), Deleted: true}); got != want {
					t.Errorf("the deleted files in %s are %q, want %q", target, got, want)
				}
			}
			if got, _ := fx.list(api.ListRequest{Target: docs("d"), Deleted: true, Search: ".g."}); got != "d/.g.swp" {
				t.Errorf("a search for the swap file finds %q", got)
			}
		})
	}
}

func TestScratchFilesOfASyncedDirectory(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.CommitSteps("", "put f 1; put .f.swp a; put f 2, put .f.swp b; del .f.swp")
	var revisions []uint64
	for _, steps := range []bool{false, true} {
		for _, e := range fx.entries(api.LogRequest{Target: docs(""), Steps: steps}) {
			revisions = append(revisions, e.Commit.Revision)
		}
	}
	if want := []uint64{3, 1, 4, 3, 2, 1}; !slices.Equal(revisions, want) {
		t.Errorf("the logs without and with steps have %v, want %v", revisions, want)
	}
}

// summarizeLog lists the changes to path, with one item for those of the first revision.
func (fx *fixture) summarizeLog(path string) string {
	var items []string
	for _, e := range fx.entries(api.LogRequest{Target: docs(path), Sample: 5}) {
		if e.Commit != nil && e.Commit.Revision > 1 {
			for _, c := range e.Commit.Sample {
				items = append(items, c.Action+" "+c.Path)
			}
		} else if e.Version != nil && e.Version.Revision > 1 {
			items = append(items, e.Version.Action+" "+e.Version.Path)
		} else {
			return strings.Join(append(items, "revision 1"), ", ")
		}
	}
	return strings.Join(items, ", ")
}
