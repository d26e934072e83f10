package adopt

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/placeholder"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Locate registers the synced files as sources of their chunks if local.Folder.NeedsLocations is set, and clears it.
// Otherwise a file that has the only copy of its content could be replaced without being packed. An interrupted call
// can be repeated.
func Locate(ctx context.Context, ws *workspace.Workspace) error {
	m, _, err := ws.Local.Folder(ws.ID)
	if err != nil || !m.NeedsLocations {
		return err
	}
	a, err := Open(Options{Workspace: ws})
	if err != nil {
		return err
	}
	defer a.Close()
	g, groupCtx := errgroup.WithContext(ctx)
	g.SetLimit(1 + hashWorkers)
	g.Go(func() error {
		return ws.Local.Below(ws.ID, "", func(p id.Path, r local.Row) error {
			if r.Kind == entry.File && r.Size > 0 && r.File == 0 && !r.OffDisk() {
				g.Go(func() error { return a.locateRow(groupCtx, p, r) })
			}
			return groupCtx.Err()
		})
	})
	if err := g.Wait(); err != nil {
		return err
	}
	if err := ws.Chunks.Sync(ctx); err != nil {
		return err
	}
	m.NeedsLocations = false
	b := ws.Local.NewBatch()
	b.SetFolder(m)
	return b.Commit(true)
}

// locateRow registers the file at p if it still matches its row.
func (a *Adopter) locateRow(ctx context.Context, p id.Path, old local.Row) error {
	it := &item{path: p, row: old}
	wasRead := false
	if st, err := a.fs.Lstat(p); err == nil && st.Same(old.Stat) && !placeholder.Is(a.fs, p, st) {
		if wasRead, err = a.read(ctx, it, a.locate); err != nil {
			return err
		}
	}
	b := a.ws.Local.NewBatch()
	if !wasRead || it.row.Content != old.Content {
		// The ingester then reads and stores the file, even if it turns up unchanged in a renamed directory.
		a.ws.DropFile(b, it.row.File)
		it.row = old
		it.row.Stat.Invalidate()
	}
	b.Update(a.ws.ID, reconcile.Update{Path: p, Old: old, New: it.row})
	return b.Commit(false)
}
