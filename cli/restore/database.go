package restore

import (
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// hasLog reports whether p is a database whose bytes are not its whole content.
func (w *restorer) hasLog(p id.Path, st vfs.Stat) bool {
	return sqlite.IsValidSize(st.Size) && sqlite.StampOf(w.fs, p) != sqlite.Stamp{}
}

// clearSidecars keeps SQLite from applying another database's log to a restored one.
func (w *restorer) clearSidecars(x *staged) error {
	if x.replace {
		_, err := sqlite.Consolidate(w.fs, x.path)
		return err
	}
	if !sqlite.IsValidSize(x.state.Size) {
		return nil
	}
	for _, p := range sqlite.Sidecars(w.fs, x.path) {
		if !w.opts.Force {
			return fmt.Errorf("%q belongs to an earlier database of this name; use --force to remove it", p.Base())
		}
		if _, err := w.displace(p); err != nil {
			return err
		}
	}
	return nil
}
