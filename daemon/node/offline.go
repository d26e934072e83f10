package node

import (
	"context"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/node/legacy/archive"
	"github.com/lockstep-sync/lockstep/daemon/status"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/recovery"
)

type (
	// RestoreResult describes what Recover did.
	RestoreResult = recovery.RestoreResult
	// RestoredFolder is one folder of a RestoreResult.
	RestoredFolder = recovery.RestoredFolder
	// RecoverOptions configures Recover.
	RecoverOptions = recovery.RecoverOptions
)

// SnapshotTimes lists the snapshots in a backup. See [recovery.SnapshotTimes].
func SnapshotTimes(ctx context.Context, r api.BackupAddRequest) ([]time.Time, error) {
	return recovery.SnapshotTimes(ctx, r)
}

// IsBackupFile reports whether the location of a backup is a file, as versions up to 0.4 wrote them.
func IsBackupFile(location string) bool { return archive.Is(location) }

// Recover creates a node from a backup, which may be a file. See [recovery.Recover].
func Recover(ctx context.Context, o RecoverOptions) (RestoreResult, error) {
	if archive.Is(o.Backup.URL) {
		o.File = archive.File(o.Backup.URL)
	}
	return recovery.Recover(ctx, o)
}

// CheckFormat returns an error if the home directory dir is too old or too new for this program.
func CheckFormat(dir string) error { return home.Dir(dir).CheckFormat() }

// Doctor runs the checks that do not need a running daemon on the home directory dir.
func Doctor(dir string) api.DoctorReport { return status.DoctorOffline(dir) }
