// Package content copies committed content from a folder's files into the chunk store.
//
// A local file that is large or does not fit is committed before it is packed, and a pulled file is
// not packed at all. The chunk index refers to such a file by number (see reconcile.Storage), but the
// user may overwrite it at any time. [Packer] therefore stores local files soon after their commit,
// and [Files] does the same on demand. A [Receipt] tells when that has happened.
package content

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Files moves content between a folder's files and the chunk store. It is safe for concurrent use.
type Files struct {
	ws *workspace.Workspace
	do workspace.Do
}

// NewFiles returns the files of a workspace. Only Index calls do.
func NewFiles(ws *workspace.Workspace, do workspace.Do) Files { return Files{ws, do} }

// eachFile calls fn for the row of each regular file, until it fails or ctx is done.
func eachFile(ctx context.Context, ws *workspace.Workspace, fn func(id.Path, local.Row) error) error {
	return ws.Local.Below(ws.ID, "", func(p id.Path, r local.Row) error {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if r.Kind != entry.File {
			return nil
		}
		return fn(p, r)
	})
}

func withFile(f vfs.FS, p id.Path, fn func(vfs.Handle) error) error {
	h, err := f.Open(p)
	if err != nil {
		return err
	}
	defer h.Close()
	return fn(h)
}

// isStoreError reports whether err would also keep any other file from being stored.
func isStoreError(err error) bool {
	return workspace.IsDiskFull(err) || errors.Is(err, chunks.ErrBroken) || errors.Is(err, chunks.ErrClosed)
}

// Rescue durably packs the content that is only in the folder's files, before the folder is removed
// from this node. It may be repeated, and does not need a running engine. lost counts the files
// whose committed content could not be read. Running out of space is an error.
func (c Files) Rescue(ctx context.Context) (lost int, err error) {
	// The marker does not matter, because everything that is read is verified.
	f, rootErr := c.ws.OpenRoot(c.ws.Root)
	if rootErr == nil {
		defer f.Close()
	}
	var first error
	err = eachFile(ctx, c.ws, func(p id.Path, r local.Row) error {
		if r.File == 0 || c.ws.Covered(r.ID, r.Hash) {
			return nil
		}
		file := workspace.FileOf(r.Content)
		err := rootErr
		if err == nil {
			err = withFile(f, p, func(h vfs.Handle) error { return c.ws.Chunks.PackFile(ctx, file, h) })
		}
		if err == nil {
			return nil
		}
		err = fmt.Errorf("store the committed content of %q: %w", string(p), err)
		if ctx.Err() != nil || isStoreError(err) {
			return err
		}
		if !c.ws.Chunks.SeemsStored(ctx, file) {
			lost++
			if first == nil {
				first = err
			}
		}
		return nil
	})
	if err != nil {
		return lost, err
	}
	if lost > 0 {
		c.ws.Log.Warn("cannot store the committed content of files that have changed or are unreadable; this node has no other copy", "files", lost, "error", first)
	}
	return lost, c.ws.Chunks.Sync(ctx)
}

// RescueDisplaced is like Rescue, for replaced files that have not been swept. The engine must have stopped.
func (c Files) RescueDisplaced(ctx context.Context) error {
	displaced, err := c.ws.Local.DisplacedFiles(c.ws.ID)
	if err != nil {
		return err
	}
	if len(displaced) == 0 {
		return nil
	}
	f, err := c.ws.OpenRoot(c.ws.Root)
	if err != nil {
		c.ws.Log.Warn("failed to store the content of displaced files", "error", err)
		return nil
	}
	defer f.Close()
	for p, n := range displaced {
		err := withFile(f, p, func(h vfs.Handle) error { return c.ws.Chunks.Files().Rescue(ctx, n, h) })
		if workspace.IsGone(err) || errors.Is(err, fs.ErrPermission) || errors.Is(err, chunks.ErrChanged) {
			c.ws.Log.Warn("failed to store the content of a displaced file", "path", p, "error", err)
		} else if err != nil {
			return fmt.Errorf("store the committed content of displaced file %q: %w", string(p), err)
		}
	}
	return c.ws.Chunks.Sync(ctx)
}

// Repack packs again the files for which damaged returns true. It skips those that it cannot read.
func (c Files) Repack(ctx context.Context, damaged func(chunks.File) bool) error {
	f, err := c.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	return eachFile(ctx, c.ws, func(p id.Path, r local.Row) error {
		if !damaged(workspace.FileOf(r.Content)) {
			return nil
		}
		err := withFile(f, p, func(h vfs.Handle) error {
			_, err := c.ws.Chunks.Ingest(ctx, h, r.Size, chunks.Pack)
			return err
		})
		if isStoreError(err) {
			return fmt.Errorf("repack %q: %w", string(p), err)
		}
		return nil
	})
}

// Forget deletes this node's records of a stopped folder, and its chunk locations unless store is
// nil. The files and the queued proposals remain.
func Forget(db *local.DB, store *chunks.Store, f id.Folder) error {
	displaced, err := db.DisplacedFiles(f)
	if err != nil {
		return err
	}
	files := slices.Collect(maps.Values(displaced))
	tree := db.Tree(f)
	for r := range tree.All(entry.Location{}) {
		if r.File != 0 {
			files = append(files, r.File)
		}
	}
	if err := tree.Err(); err != nil {
		return err
	}
	b := db.NewBatch()
	for _, n := range files {
		b.DropFile(n)
	}
	b.DropFolder(f)
	// The rows go first, because a file without locations could be replaced without being packed.
	if err := b.Commit(true); err != nil {
		return err
	}
	if store == nil {
		return nil
	}
	return store.Files().DropAll(files)
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
