package cli

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/vfs/vfstest"
)

// raceWindow is a failpoint between restore's check of a path and its change to that path.
type raceWindow struct {
	name    string
	tree    []treeEntry // the tree to restore
	initial string      // initial content of d/f
	synced  bool        // whether the destination is a synced folder
}

var raceWindows = []raceWindow{
	{"cli/before-exchange", asFile, "old edit", true},
	{"cli/before-away", asDirectory, "old edit", true},
	{"cli/before-replace", asFile, "old edit", false},
	{"cli/before-unlink", asDirectory, "old edit", false},
	{"cli/before-attributes", asFile, "version", true},
	{"cli/before-mode", []treeEntry{{"d", "directory", "0750", ""}, asFile[1]}, "version", true},
}

// asFile and asDirectory restore d/f as a file and as a directory.
var (
	asFile      = []treeEntry{{"d", "directory", "0755", ""}, {"d/f", "file", "0644", "version"}}
	asDirectory = []treeEntry{{"d", "directory", "0755", ""}, {"d/f", "directory", "0755", ""}, {"d/f/x", "file", "0644", "version"}}
)

// restoreWithRace runs restore --force over d/f, calls interfere at the failpoint, and returns
// the destination. Failpoints are global, so callers must not run in parallel.
func restoreWithRace(t *testing.T, race raceWindow, interfere func(root, file string)) (root string) {
	t.Helper()
	w := newFixture(t)
	w.serveTree("", race.tree)
	root = tempDest(t)
	if race.synced {
		writeFile(t, filepath.Join(root, ".lockstep/id"), "")
	}
	writeFile(t, filepath.Join(root, "d/f"), race.initial)
	hit := false
	t.Cleanup(failpoint.Reset)
	failpoint.Set(race.name, func() error {
		if !hit {
			hit = true
			interfere(root, filepath.Join(root, "d/f"))
		}
		return nil
	})
	Main(t.Context(), w.Deps, []string{"restore", "docs@7", "--to", root, "--force"})
	if !hit {
		t.Fatalf("failpoint %s was not reached: %s", race.name, w.err.String())
	}
	checkNoTempFiles(t, root)
	return root
}

// describeMetadata lists the names, modes and modification times under dir.
func describeMetadata(t *testing.T, dir string) (all string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		st, err := d.Info()
		all += fmt.Sprintln(p, st.Mode(), st.ModTime())
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// A change made between restore's check and its write survives, and nothing outside the
// destination is touched.
func TestRestoreRacesWithUser(t *testing.T) {
	requirePOSIX(t)
	for _, race := range raceWindows {
		for _, k := range vfstest.UserActions {
			t.Run(race.name+" "+k.Name, func(t *testing.T) {
				outside := tempDest(t)
				writeFile(t, filepath.Join(outside, "f"), "outside")
				before := describeMetadata(t, outside)
				root := restoreWithRace(t, race, func(root, file string) {
					if err := k.Do(root, file, outside, "newest"); err != nil {
						t.Error(err)
					}
				})
				forced := !race.synced && (k.Name == "writes into it" || k.Name == "replaces it") // --force may overwrite outside synced folders
				if all := vfstest.ReadAllFiles(t, root); !k.Removes && !forced && !strings.Contains(all, "newest") {
					t.Errorf("the concurrent write was lost; found only %q", all)
				}
				if all, now := vfstest.ReadAllFiles(t, outside), describeMetadata(t, outside); all != "outside\n" || now != before {
					t.Errorf("outside: %q, %s, was %s", all, now, before)
				}
				file := filepath.Join(root, "d/f")
				if b, _ := os.ReadFile(file); string(b) == "newest" {
					if st, err := os.Stat(file); err != nil || race.name == "cli/before-attributes" && st.ModTime().Equal(treeTime) {
						t.Errorf("the concurrent write was backdated: %v", err)
					}
				}
			})
		}
	}
}

// A matching file gets its mode restored even while it is open for writing.
func TestRestoreModeOfOpenFile(t *testing.T) {
	t.Parallel()
	requirePOSIX(t)
	w := newFixture(t)
	w.serveTree("", []treeEntry{{"log", "file", "0640", "version"}})
	to := tempDest(t)
	writeFile(t, to+"/log", "version")
	f, err := os.OpenFile(to+"/log", os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	w.run(t, 0, "restore", "docs@7", "--to", to, "--force")
	if got := describeTree(t, to); !strings.Contains(got, `640 "version"`) {
		t.Errorf("got\n%s", got)
	}
}
