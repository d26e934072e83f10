package restore

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/vfs/vfstest"
)

// withoutFailpoint lists the functions that need no failpoint, grouped by reason.
var withoutFailpoint = map[string][]string{
	"touches only Lockstep's own files": {"flush", "writeTemp", "removeStaleTemps", "stage", "NewScratch", "removeTree", "write", "prune"},
	"never replaces an existing entry":  {"restoreDir", "restoreSymlink", "install", "open", "createParents"},
}

// A function that modifies the user's files must first hit a failpoint, so that tests can
// inject a concurrent change. Those tests are in cli/restore_race_test.go.
func TestDiskWritesHaveFailpoints(t *testing.T) {
	t.Parallel()
	vfstest.RequireFailpoints(t, []string{"Remove", "RemoveAll", "MkdirAll", "Link", "WriteFile"}, withoutFailpoint)
}
