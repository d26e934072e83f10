package cli

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/vfs/vfstest"
)

// withoutFailpoint lists the functions that need no failpoint, grouped by reason.
var withoutFailpoint = map[string][]string{
	"touches only Lockstep's own files": {
		"openCrashLog", "runCommit", "mergeWithTool", "write",
	},
	"never replaces an existing entry": {"createDirectory", "writeManPages"},
}

// A function that modifies the user's files must first hit a failpoint, so that tests can
// inject a concurrent change.
func TestDiskWritesHaveFailpoints(t *testing.T) {
	t.Parallel()
	vfstest.RequireFailpoints(t, []string{"Remove", "RemoveAll", "MkdirAll", "Link", "WriteFile"}, withoutFailpoint)
}
