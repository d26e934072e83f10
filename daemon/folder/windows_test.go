package folder

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/vfs/vfstest"
)

// windowless are the functions that change a disk and have no failpoint, with the reason.
var windowless = map[string][]string{
	"works on Lockstep's own directory, where no name is the user's": {
		"measureClock", "diskTime", "findFolding", "returnAside", "setKeptTorn", "copyDamaged",
	},
}

// TestEveryChangeHasAWindow is the check of package materialize for what this package does itself.
func TestEveryChangeHasAWindow(t *testing.T) {
	t.Parallel()
	vfstest.RequireFailpoints(t, []string{"MoveToRecoveredName", "Remove", "RemoveAll", "WriteFile"}, windowless)
}
