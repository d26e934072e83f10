package recovery

import (
	"context"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// batchSize is the number of rows that are rewritten together.
const batchSize = 5000

// AdoptMovedRoot corrects the rows if local.Folder.Moved is set, and clears it. A missing file was
// left behind rather than deleted. A copied file counts as changed only if it has content that its
// entry never had. Nothing else may write rows meanwhile. An interrupted call can be repeated.
func AdoptMovedRoot(ctx context.Context, ws *workspace.Workspace) error {
	mapping, _, err := ws.Local.Folder(ws.ID)
	if err != nil {
		return err
	}
	if !mapping.Moved {
		return nil
	}
	f, err := ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	view := ws.Machine.View()
	defer view.Close()
	head := view.In(ws.ID).Entries()
	b := ws.Local.NewBatch()
	var missing, copied int
	err = ws.Local.Below(ws.ID, "", func(p id.Path, r local.Row) error {
		switch st, err := workspace.Lstat(f, p); {
		case err != nil, r.OffDisk() && st.Kind == vfs.Absent, isSameInode(st, r.Stat):
			return nil // The scanner deals with it.
		case reconcile.KindOf(st) != r.Kind:
			missing++
			update(ws, b, r, asLost(r))
		default:
			copied++
			update(ws, b, r, asMoved(ctx, f, head, p, r, st))
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if (missing+copied)%batchSize != 0 {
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
		return fmt.Errorf("reconcile moved folder %q: %w", ws.Root, err)
	}
	ws.Log.Info("the folder was moved", "root", ws.Root, "copied", copied, "missing", missing)
	mapping.Moved = false
	b.SetFolder(mapping)
	return b.Commit(true)
}

func isSameInode(a, b vfs.Stat) bool {
	return a.Kind == b.Kind && a.Ino != 0 && a.Ino == b.Ino && a.Dev == b.Dev
}

// asMoved returns the row for what has st in the new root. It does not hide from the planner that a directory
// has other files than before.
func asMoved(ctx context.Context, f vfs.FS, head rules.Tree, p id.Path, old local.Row, st vfs.Stat) local.Row {
	r := asCopied(ctx, f, head, p, withStat(old, st))
	r.Unchecked = r.Kind == entry.Dir
	looksUnchanged := st.Size == old.Stat.Size && st.MTime == old.Stat.MTime
	if r.Kind != entry.File || looksUnchanged {
		return r
	}
	content, _ := readContent(ctx, f, p, st) // The scanner reports an unreadable file.
	if !sameContent(r.Content, content) {
		r.Stat.Size = old.Stat.Size
		r.Stat.MTime = old.Stat.MTime
	}
	return r
}

// asCopied returns a row that makes the scanner read the file. If the copy is out of date, the row
// has the version that was copied.
func asCopied(ctx context.Context, f vfs.FS, head rules.Tree, p id.Path, r local.Row) local.Row {
	r.Stat.CTime = 0
	r.Fsynced = false
	if r.HasOverlay() && sqlite.StampOf(f, p) != (sqlite.Stamp{}) {
		return r // Its log was copied too, so the main file only looks out of date.
	}
	var content entry.Content
	for v := range head.Versions(r.ID) {
		sizeDiffers := r.Kind == entry.File && v.Size != r.Stat.Size
		if v.Content == r.Content || sizeDiffers {
			continue
		}
		if content == (entry.Content{}) {
			content, _ = readContent(ctx, f, p, r.Stat) // The scanner reports an unreadable file.
		}
		if sameContent(v.Content, content) {
			r.Version = v.Version
			r.Content = v.Content
			r.Storage = reconcile.Storage{}
			break
		}
	}
	return r
}
