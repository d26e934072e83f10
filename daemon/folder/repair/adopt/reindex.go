package adopt

import (
	"context"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// Reindex adopts the files of a folder whose index was lost, or those that an earlier "only" setting
// excluded. It does nothing unless the folder's mapping records one of those events.
func Reindex(ctx context.Context, ws *workspace.Workspace, only *ignore.Only) error {
	m, _, err := ws.Local.Folder(ws.ID)
	if err != nil {
		return err
	}
	if len(m.PreviousOnly) == 0 && !m.NeedsReindex {
		return nil
	}
	previous := make([]*ignore.Only, len(m.PreviousOnly))
	for i, patterns := range m.PreviousOnly {
		if previous[i], err = ignore.ParseOnly(patterns); err != nil {
			return fmt.Errorf("read the previous \"only\" setting: %w", err)
		}
	}
	a, err := Open(Options{Workspace: ws, Only: only, Tracked: func(p id.Path, isDir bool) bool {
		return !m.NeedsReindex && !slices.ContainsFunc(previous, func(o *ignore.Only) bool { return !o.Includes(p, isDir) })
	}})
	if err != nil {
		return err
	}
	defer a.Close()
	beginsShare := ws.Guest && m.NeedsReindex
	if beginsShare {
		if err := a.continueShare(); err != nil {
			return fmt.Errorf("read the record of an earlier share: %w", err)
		}
	}
	report, err := a.Compare(ctx)
	if err == nil && m.NeedsReindex {
		if !ws.Guest { // That is how a share begins.
			ws.Log.Warn("the local index was lost; rebuilding it from the files on disk", "equal", report.Equal.Count, "differ", report.Different.Count)
		}
		err = a.adoptOwnEdits()
	}
	if err != nil {
		return err
	}
	if err := a.setOutdatedAside(); err != nil {
		return err
	}
	if err := ws.Chunks.Sync(ctx); err != nil {
		return err
	}
	if err := failpoint.Hit("folder/widened"); err != nil {
		return err
	}
	m.PreviousOnly = nil
	m.NeedsReindex = false
	m.Applied = 0
	b := ws.Local.NewBatch()
	b.SetFolder(m)
	if err := b.Commit(true); err != nil || !beginsShare {
		return err
	}
	return RemoveBases(ws.Root)
}

// adoptOwnEdits is like PreferMine for the files whose current content came from this node's disk.
func (a *Adopter) adoptOwnEdits() error {
	for _, it := range a.differing {
		var written id.Revision
		for r := range a.remote.Records(it.head.ID, a.remote.Revision(it.head.ID)) {
			if r.Content != it.head.Content {
				break
			}
			written = r.Revision
		}
		c, _, err := a.folder.Commit(written)
		if err != nil {
			return err
		}
		own, err := a.view.Members().SameNode(a.ws.Self, c.Node)
		if err != nil {
			return err
		}
		if own && c.Origin == command.OriginEdit {
			a.adoptAsEdit(it, it.head)
		}
	}
	return a.flush()
}
