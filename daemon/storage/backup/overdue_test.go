package backup

import (
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestBackupIsOverdueFromTheOldestChangeThatItLacks(t *testing.T) {
	t.Parallel()
	day := func(n int) time.Time { return time.Date(2026, 1, 1+n, 0, 0, 0, 0, time.UTC) }
	committed := func(_ id.Folder, r id.Revision) time.Time { return day(int(r)) }
	backupID := id.Node{1}
	// The folder has one revision for each day up to head. The backup began to copy it on the day began.
	copied := func(head, watermark id.Revision, began int) folder {
		k := command.Keeper{ID: backupID, Watermark: watermark, Epoch: day(began).UnixNano()}
		return folder{Replication: meta.Replication{Head: head, Keepers: []command.Keeper{k}}}
	}
	unrecorded := folder{Replication: meta.Replication{Head: 1}}
	removed := copied(5, 1, 0)
	removed.Removed = true
	for name, c := range map[string]struct {
		folders   []folder
		today     int
		removable bool
		want      bool
	}{
		"idle and complete":           {folders: []folder{copied(5, 5, 0)}, today: 400},
		"behind for six days":         {folders: []folder{copied(11, 4, 0)}, today: 11},
		"behind for a week":           {folders: []folder{copied(12, 4, 0)}, today: 12, want: true},
		"a disk behind for 29 days":   {folders: []folder{copied(5, 4, 0)}, today: 34, removable: true},
		"a disk behind for a month":   {folders: []folder{copied(5, 4, 0)}, today: 35, removable: true, want: true},
		"a new backup of old history": {folders: []folder{copied(5, 0, 100), unrecorded}, today: 101},
		"a first upload that is late": {folders: []folder{copied(5, 0, 100)}, today: 107, want: true},
		"a folder that it never had":  {folders: []folder{copied(5, 5, 0), unrecorded}, today: 8, want: true},
		"only a removed folder":       {folders: []folder{removed}, today: 400},
	} {
		since := behindSince(backupID, c.folders, committed)
		if got := isOverdue(since, day(c.today), c.removable); got != c.want {
			t.Errorf("%s: overdue is %t, since %v", name, got, since)
		}
	}
}
