package cli

import (
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/vfs/vfstest"
)

// If a program opens a file just as restore changes or replaces it, the program's later writes
// survive, in place or in .lockstep/reverted.
func TestRestoreRacesWithOpenFile(t *testing.T) {
	for _, race := range raceWindows {
		for how, hold := range vfstest.OpenModes {
			if !race.synced {
				continue
			}
			t.Run(race.name+" "+how, func(t *testing.T) {
				var last func(string, int64)
				root := restoreWithRace(t, race, func(_, file string) {
					var err error
					if last, err = hold(file); err != nil {
						t.Fatal(err)
					}
				})
				last("new", 0)
				want := race.initial
				if how == "writing" || how == "mapped" {
					want = "new" + want[3:]
				}
				if race.initial != "version" {
					checkReverted(t, root, map[string]string{"d/f": want})
				} else if all := vfstest.ReadAllFiles(t, root); !strings.Contains(all, want) {
					t.Errorf("%q not found in %q", want, all)
				}
			})
		}
	}
}
