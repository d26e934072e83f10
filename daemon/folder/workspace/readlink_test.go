package workspace_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

func TestSymlinkReplacedAfterReadlinkHasAnotherStat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		// Virtual time stands still until something sleeps, like a coarse clock within its tick.
		disk := memfs.New(memfs.Options{ReuseInodes: true, Now: func() int64 { return time.Now().UnixNano() }})
		var ws workspace.Workspace
		ws.SetCapabilities(vfs.Capabilities{})
		must(disk.Symlink("one", "link"))
		before, err := disk.Lstat("link")
		must(err)
		target, ok, err := ws.Readlink(disk, "link", before, time.Now())
		must(err)
		if !ok || target != "one" {
			t.Fatalf("Readlink = %q, %v", target, ok)
		}

		must(disk.Unlink("link"))
		must(disk.Symlink("two", "link"))
		after, err := disk.Lstat("link")
		must(err)
		if after.Same(before) {
			t.Error("a scan would not notice the new target")
		}
	})
}
