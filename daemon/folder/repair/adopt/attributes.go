package adopt

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Attributes prepares the rows for owners and extended attributes that this node has not applied so far.
// If the head has them, they are removed from the row, so that they are installed. If only the disk has
// them, the row loses its ctime, so that they are proposed. It can be interrupted.
func Attributes(ctx context.Context, ws *workspace.Workspace, sends, receives bool) error {
	scope := ws.AppliedAttrs()
	m, _, err := ws.Local.Folder(ws.ID)
	if err != nil {
		return err
	}
	if scope|m.Applied == 0 {
		return nil
	}
	f, err := ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	view := ws.Machine.View()
	defer view.Close()
	remote := view.In(ws.ID).Entries()
	err = ws.Local.Below(ws.ID, "", func(p id.Path, old local.Row) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		added := scope & (^m.Applied | old.Unapplied)
		if added == 0 {
			return nil
		}
		r := old
		if receives {
			have := workspace.ValuesOf(r.Entry)
			r.Unapplied = added & (have.Scope() | workspace.ValuesOf(remote.Head(r.ID).Entry).Scope())
			r.Attributes = workspace.WithValues(r.Attributes, have.Without(r.Unapplied))
		}
		if sends && ws.ObserveAttrs(f, p, r, false) != r.Attributes {
			r.Stat.Invalidate()
		}
		if err := remote.Err(); err != nil {
			return err
		}
		if r == old {
			return nil
		}
		b := ws.Local.NewBatch()
		b.Update(ws.ID, reconcile.Update{Path: p, Old: old, New: r})
		return b.Commit(false)
	})
	if err != nil {
		return err
	}
	if m.Applied == scope {
		return nil
	}
	m.Applied = scope
	b := ws.Local.NewBatch()
	b.SetFolder(m)
	return b.Commit(true)
}
