// Package mount shows a folder or its history as a FUSE file system. It is a client of the control API,
// and the daemon keeps no state for it. See docs/design/drive.md.
package mount

import (
	"log/slog"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// Options describes what a mount shows, and where it reports.
type Options struct {
	Service api.Service
	Folder  string
	// SpoolDir holds what has been written but not saved, and belongs to this mount alone. Every file that
	// is there after the mount has ended has data that the folder lacks.
	SpoolDir string
	// TrashDir has the file manager's trash from one mount to the next. It is on the disk of SpoolDir, and no
	// other mount may use it meanwhile. If it is empty, the trash is like any ignored directory.
	TrashDir string
	// Log may be nil.
	Log *slog.Logger
	// Problem, if set, is told what is wrong whenever that changes, and gets nil when nothing is.
	// Calls do not overlap.
	Problem func(*reason.Reason)
}
