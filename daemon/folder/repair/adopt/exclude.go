package adopt

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// Exclude durably untracks the paths that only does not select. It first stores their committed
// content, so the user can delete them afterwards. It needs no quorum, and can be interrupted.
func Exclude(ctx context.Context, ws *workspace.Workspace, only *ignore.Only) error {
	if only == nil {
		return nil
	}
	f, err := ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	var roots []id.Path
	err = ws.Local.Below(ws.ID, "", func(p id.Path, r local.Row) error {
		if only.Includes(p, r.Kind == entry.Dir) {
			return nil
		}
		if len(roots) == 0 || !p.Within(roots[len(roots)-1]) {
			roots = append(roots, p)
		}
		if err := rescue(ctx, ws, f, p, r.File); err != nil {
			return fmt.Errorf("store the committed content of excluded path %q: %w", string(p), err)
		}
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	if len(roots) == 0 {
		return nil
	}
	if err := ws.Chunks.Sync(ctx); err != nil {
		return err
	}
	if err := failpoint.Hit("folder/leaving"); err != nil {
		return err
	}
	return ws.Untrack(roots)
}

func rescue(ctx context.Context, ws *workspace.Workspace, f vfs.FS, p id.Path, file uint64) error {
	if file == 0 {
		return nil
	}
	h, err := f.Open(p)
	if err == nil {
		defer h.Close()
		err = ws.Chunks.Files().Rescue(ctx, file, h)
	}
	switch {
	case errors.Is(err, fs.ErrPermission) && h == nil: // One such file must not halt the folder.
		ws.Log.Warn("failed to store the content of an excluded file", "path", p, "error", err)
	case !workspace.IsGone(err) && !errors.Is(err, chunks.ErrChanged) && !errors.Is(err, vfs.ErrNotSupported):
		return err
	}
	return nil
}
