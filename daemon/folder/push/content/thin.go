package content

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// minCloneSize is the size in bytes below which a clone's metadata costs more than a packed copy.
const minCloneSize = 4 << 10

// CanClone returns vfs.ErrNotSupported if the folder and the home directory cannot share blocks.
func (c Files) CanClone() error {
	h, err := c.ws.OpenFile(id.ReservedName + "/folder")
	if err != nil {
		return err
	}
	defer h.Close()
	return c.ws.Chunks.Clones().Probe(h)
}

// Cloneable calls fn with the content of each synced file that may have a clone. It includes the folders
// that are not running, whose clones would otherwise be turned into copies.
func Cloneable(ctx context.Context, db *local.DB, fn func(chunks.File) error) error {
	folders, err := db.Folders()
	if err != nil {
		return err
	}
	for _, f := range folders {
		err := db.Below(f.ID, "", func(_ id.Path, r local.Row) error {
			if ctx.Err() != nil || r.Size < minCloneSize {
				return context.Cause(ctx)
			}
			return fn(workspace.FileOf(r.Content))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Clone replaces packed copies of the folder's files with clones, and returns their size in bytes. It
// skips files that have changed or are unreadable, and does nothing if clones are not supported.
// Small files are included only if thin is true.
func (c Files) Clone(ctx context.Context, thin bool) (cloned int64, err error) {
	if !thin && !c.ws.CanReflink() {
		return 0, nil
	}
	if errors.Is(c.CanClone(), vfs.ErrNotSupported) {
		return 0, nil
	}
	f, err := c.ws.Open()
	if err != nil {
		return 0, err
	}
	defer f.Close()
	clones := c.ws.Chunks.Clones().NewBatch()
	flush := func() error {
		n, err := clones.Flush(ctx)
		cloned += n
		return err
	}
	err = eachFile(ctx, c.ws, func(p id.Path, r local.Row) error {
		if !thin && !c.ws.Reflinks(r.Size) {
			return nil
		}
		switch err := c.clone(ctx, clones, f, p, r); {
		case err == nil, errors.Is(err, chunks.ErrChanged), errors.Is(err, chunks.ErrMissing), workspace.IsGone(err):
		case ctx.Err() != nil, isStoreError(err), errors.Is(err, vfs.ErrNotSupported):
			return fmt.Errorf("clone %q into history: %w", string(p), err)
		default:
			c.ws.Log.Warn("failed to clone a file into history", "path", p, "error", err)
		}
		if clones.Full() {
			return flush()
		}
		return nil
	})
	err = errors.Join(err, flush())
	return cloned, err
}

func (c Files) clone(ctx context.Context, clones *chunks.CloneBatch, f vfs.FS, p id.Path, r local.Row) error {
	if r.Size < minCloneSize || r.HasOverlay() {
		return nil
	}
	file := workspace.FileOf(r.Content)
	if exists, err := c.ws.Chunks.Clones().Has(file); exists || err != nil {
		return err
	}
	if saves, err := c.ws.Chunks.Clones().WouldSaveSpace(ctx, file); !saves || err != nil {
		return err
	}
	return withFile(f, p, func(h vfs.Handle) error {
		st, err := h.Stat()
		if err != nil {
			return err
		}
		if st.Size != r.Stat.Size || st.MTime != r.Stat.MTime {
			return nil
		}
		return clones.Add(ctx, file, h)
	})
}

// Index makes packed files durable locations of their chunks, so that they can still be served and
// used for delta transfers after an eviction. It skips those that keepers lack.
func (c Files) Index(ctx context.Context) error {
	f, err := c.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	return eachFile(ctx, c.ws, func(p id.Path, r local.Row) error {
		if r.Size == 0 || r.File != 0 || r.HasOverlay() || !c.ws.Covered(r.ID, r.Hash) {
			return nil
		}
		return c.index(ctx, f, p, r)
	})
}

func (c Files) index(ctx context.Context, f vfs.FS, p id.Path, r local.Row) error {
	// A file that has changed or cannot be made durable keeps its packed copy.
	if st, err := f.Lstat(p); err != nil || !st.Same(r.Stat) {
		return nil
	}
	if !r.Fsynced {
		if err := withFile(f, p, vfs.Handle.Sync); err != nil {
			return nil
		}
	}
	// The number is stored before the index uses it, so that it is not reused after a crash.
	n := c.ws.Local.NewFile()
	b := c.ws.Local.NewBatch()
	b.SetFilePath(c.ws.ID, p, n)
	if err := b.Commit(false); err != nil {
		return err
	}
	err := c.ws.Chunks.Files().Add(ctx, n, workspace.FileOf(r.Content))
	if err == nil {
		err = c.do(ctx, func() error {
			old, _, err := c.ws.Local.Get(c.ws.ID, p)
			if err != nil {
				return err
			}
			if old.File != 0 || old.Content != r.Content || old.Stat != r.Stat {
				return chunks.ErrChanged
			}
			r = old
			r.File = n
			return update(c.ws, p, old, r)
		})
	}
	if err == nil {
		return nil
	}
	if errors.Is(err, chunks.ErrChanged) || errors.Is(err, chunks.ErrMissing) || errors.Is(err, chunks.ErrCorrupt) {
		err = nil // The packed copy stays.
	}
	b = c.ws.Local.NewBatch()
	c.ws.DropFile(b, n)
	return errors.Join(err, b.Commit(false))
}

// update replaces a row. It must run inside a workspace.Do.
func update(ws *workspace.Workspace, p id.Path, old, next local.Row) error {
	b := ws.Local.NewBatch()
	b.Update(ws.ID, reconcile.Update{Path: p, Old: old, New: next})
	return b.Commit(false)
}
