package workspace

import (
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// IsUnchecked returns the value of reconcile.Record.Unchecked for a record that replaces old, and has the stat st
// of the directory at p.
func IsUnchecked(f vfs.FS, p id.Path, old reconcile.Record, st vfs.Stat) bool {
	if old.Unchecked || st.Ino != old.Stat.Ino {
		return true
	}
	if old.Stat.CTime == 0 || old.Stat.CTime == st.CTime {
		return false
	}
	return vfs.BirthTime(f, p) > old.Stat.CTime // A new directory has reused the inode number.
}
