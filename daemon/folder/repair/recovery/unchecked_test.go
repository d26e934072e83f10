package recovery_test

import (
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/repair/recovery"
)

func TestRestoreDoesNotHideAReplacedDirectory(t *testing.T) {
	withFolder(t, "kept/ replaced/", func(t *testing.T, f *folder) {
		f.Stop()
		time.Sleep(time.Minute)
		f.Must(f.Disk.Rmdir("replaced"))
		f.Must(f.Disk.Mkdir("replaced", 0o755))
		ws := f.Workspace
		_, err := recovery.Backup{}.Adopt(t.Context(), ws)
		f.Must(err)
		rows := ws.Local.Tree(ws.ID)
		if rows.Lookup("kept").Unchecked || !rows.Lookup("replaced").Unchecked {
			t.Error("exactly the replaced directory must be unchecked")
		}
	})
}
