package recovery

import (
	"context"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// AdoptFilesystem corrects the rows if they were recorded with other capabilities, as after joining
// a folder or changing mount options. Nothing else may write rows meanwhile. An interrupted call can
// be repeated.
func AdoptFilesystem(ctx context.Context, ws *workspace.Workspace) error {
	now := ws.Capabilities()
	before, err := ws.Local.Capabilities(ws.ID)
	if err != nil {
		return err
	}
	if before == now {
		return nil
	}
	if reconcile.Unstorable(before) != reconcile.Unstorable(now) || before.NoSymlinks != now.NoSymlinks ||
		before.NoInodes != now.NoInodes || before.NoCTime != now.NoCTime {
		if err := convertRows(ctx, ws, before, now); err != nil {
			return fmt.Errorf("adapt to the filesystem of %q: %w", ws.Root, err)
		}
	}
	b := ws.Local.NewBatch()
	b.SetCapabilities(ws.ID, now)
	return b.Commit(false)
}

func convertRows(ctx context.Context, ws *workspace.Workspace, before, now vfs.Capabilities) error {
	f, err := ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	view := ws.Machine.View()
	defer view.Close()
	head := view.In(ws.ID).Entries()
	b := ws.Local.NewBatch()
	count := 0
	err = ws.Local.Below(ws.ID, "", func(p id.Path, old local.Row) error {
		r := old
		r.Stat = now.Normalize(r.Stat)
		if old.Stat.CTime == 0 || ws.IsRacy(r.Stat) {
			r.Stat.Invalidate()
		}
		if v := head.Head(r.ID); v.IsLive() && v.Content == r.Content {
			r.Attributes = r.With(reconcile.Unstorable(now), v.Attributes)
		}
		switch st, err := workspace.Lstat(f, p); {
		case err != nil: // The scanner reports it.
		case r.Kind == entry.Symlink && st.Kind == vfs.Absent && now.NoSymlinks:
			r = asLost(r)
		case st.Kind == r.Stat.Kind && st.Kind != vfs.Absent && before.NoPermissions && !now.NoPermissions:
			// The user did not choose this mode, so the planner restores the committed one.
			r.Mode = reconcile.AttributesOf(st).Mode
			r.Stat.Mode = st.Mode
		}
		update(ws, b, old, r)
		if err := ctx.Err(); err != nil {
			return err
		}
		count++
		if count%batchSize != 0 {
			return nil
		}
		full := b
		b = ws.Local.NewBatch()
		return full.Commit(false)
	})
	if err == nil {
		err = head.Err()
	}
	if err != nil {
		b.Discard()
		return err
	}
	return b.Commit(false)
}
