package node

import (
	"context"
	"log/slog"

	"github.com/lockstep-sync/lockstep/daemon/backup"
	"github.com/lockstep-sync/lockstep/daemon/home"
)

// RestoreBackup creates a node in an empty home directory from a backup.
func RestoreBackup(ctx context.Context, o backup.RestoreOptions) (backup.RestoreResult, error) {
	o.Resume = mendRestored
	return backup.Restore(ctx, o)
}

func mendRestored(ctx context.Context, h home.Dir) error {
	c := Pending(h)
	if c == nil {
		return nil
	}
	return h.Guard(func(stop func(error)) error {
		m, err := newMending(h, RunOptions{Log: slog.New(slog.DiscardHandler), stop: stop}, c)
		if err != nil {
			return err
		}
		return m.apply(ctx, c)
	})
}
