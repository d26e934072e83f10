package manager

import (
	"context"
	"errors"

	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/restoreguard"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// errResumed is returned to callers that were waiting on a restored folder.
var errResumed = errors.New("the folder was restarted while the command was running; try again")

// choice is restoreguard.Guard.CatchUp or Publish.
type choice func(*restoreguard.Guard, context.Context) (restoreguard.Result, error)

// resumeRestored carries out the user's choice for a folder whose engine e awaits one, and starts a
// new engine. A dry run only compares the folder.
func (m *Manager) resumeRestored(
	ctx context.Context, f id.Folder, e *folder.Engine, choose choice, dryRun bool,
) (out restoreguard.Result, err error) {
	if dryRun {
		return e.RestoreGuard().Compare(ctx)
	}
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	if m.folders.Engine(f) != e {
		return out, errResumed
	}
	err = m.engines.restart(f, errResumed, func() (err error) {
		out, err = choose(e.RestoreGuard(), ctx)
		return err
	})
	return out, err
}

// publishRestored sends the state of a restored folder to the other nodes. That includes deletions
// which the mass-delete guard would hold, because the user has just approved them.
func (m *Manager) publishRestored(
	ctx context.Context, f id.Folder, e *folder.Engine, who string, dryRun bool,
) (restoreguard.Result, error) {
	out, err := m.resumeRestored(ctx, f, e, (*restoreguard.Guard).Publish, dryRun)
	if err != nil || dryRun {
		return out, err
	}
	if e = m.folders.Engine(f); e == nil {
		return out, errNotLocal
	}
	if err := e.Capture(ctx); err != nil {
		return out, err
	}
	if e.Inspect().HeldDeletes() > 0 {
		_, err = e.Allow(ctx, who, false)
	}
	return out, err
}
