package reconcile_test

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// A record has no change time for a moment after it is pulled, or until the next start after a crash.
// The birth time then cannot tell whether its inode was reused.
func TestEmptyDirectoryWithoutChangeTime(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(*disk)
		keepsID bool
	}{
		"moved": {func(d *disk) { d.rename("old", "new") }, true},
		"inode reused": {func(d *disk) {
			delete(d.files, "old")
			d.create("new", vfs.Dir, 0)
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			n := newSimulation(t, 0).nodes[0]
			n.calm = true
			n.disk.noBirthTimes = false
			n.disk.noInodes = false
			n.disk.create("old", vfs.Dir, 0)
			n.ingest()
			n.synced.records[0].Stat.Invalidate()
			before := n.synced.paths()["old"]

			c.change(n.disk)
			n.ingest()
			after := n.synced.paths()["new"]
			if !after.Exists() || (after.ID == before.ID) != c.keepsID {
				t.Errorf("%+v became %+v", before, after)
			}
		})
	}
}
