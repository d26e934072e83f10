package node

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/backup"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/status"
)

type (
	// RestoreOptions configures Restore.
	RestoreOptions = backup.RestoreOptions
	// RestoreResult describes what Restore did.
	RestoreResult = backup.RestoreResult
)

// Restore creates a node from a backup. See [backup.Restore].
func Restore(ctx context.Context, o RestoreOptions) (RestoreResult, error) {
	return backup.Restore(ctx, o)
}

// Doctor runs the checks that do not need a running daemon on the home directory dir.
func Doctor(dir string) control.DoctorReport { return status.DoctorOffline(dir) }
