package node

import (
	"context"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/status"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup"
)

type (
	// RestoreResult describes what Recover did.
	RestoreResult = backup.RestoreResult
	// RecoverOptions configures Recover.
	RecoverOptions = backup.RecoverOptions
)

// SnapshotTimes lists the snapshots in a bucket. See [backup.SnapshotTimes].
func SnapshotTimes(ctx context.Context, r api.RemoteAddRequest) ([]time.Time, error) {
	return backup.SnapshotTimes(ctx, r)
}

// Recover creates a node from a bucket. See [backup.Recover].
func Recover(ctx context.Context, o RecoverOptions) (RestoreResult, error) {
	return backup.Recover(ctx, o)
}

// CheckFormat returns an error if the home directory dir is too old or too new for this program.
func CheckFormat(dir string) error { return home.Dir(dir).CheckFormat() }

// Doctor runs the checks that do not need a running daemon on the home directory dir.
func Doctor(dir string) api.DoctorReport { return status.DoctorOffline(dir) }
