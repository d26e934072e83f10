package content

import (
	"context"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// Reflinks is workspace.Workspace.Reflinks.
func (c Files) Reflinks(size int64) bool { return c.ws.Reflinks(size) }

// AwaitsImport is workspace.Workspace.AwaitsImport.
func (c Files) AwaitsImport() bool { return c.ws.AwaitsImport() }

// prefersClone reports whether to store a file as a clone now. If part of it is stored, as after an edit,
// the rest is packed. A clone of each save would keep whole copies of a file that its program rewrites.
func prefersClone(ctx context.Context, ws *workspace.Workspace, file chunks.File) bool {
	if !ws.Reflinks(file.Size) {
		return false
	}
	partlyStored, err := ws.Chunks.Clones().WouldSaveSpace(ctx, file)
	return err == nil && !partlyStored
}

// CloneVersions durably clones those of the versions that are in the folder and are best stored that way.
// The caller must still check each version, and store it if necessary.
func (c Files) CloneVersions(ctx context.Context, versions []meta.Content) error {
	clones := c.ws.Chunks.Clones().NewBatch()
	for _, version := range versions {
		file := workspace.FileOf(version.Content)
		if !prefersClone(ctx, c.ws, file) {
			continue
		}
		err := c.withVersion(version, func(h vfs.Handle) error { return clones.Add(ctx, file, h) })
		if err != nil {
			c.ws.Log.Debug("cannot clone a file; copying it instead", "error", err)
		}
	}
	_, err := clones.Flush(ctx)
	return err
}

// PackVersion packs a version from its file. It skips a file that has changed or cannot be read.
func (c Files) PackVersion(ctx context.Context, version meta.Content) error {
	defer c.ws.Chunks.Lease()()
	err := c.withVersion(version, func(h vfs.Handle) error {
		return c.ws.Chunks.PackFile(ctx, workspace.FileOf(version.Content), h)
	})
	if isStoreError(err) {
		return err
	}
	return context.Cause(ctx)
}

// withVersion calls fn with the file that is the location of a version's chunks, if there is one.
func (c Files) withVersion(version meta.Content, fn func(vfs.Handle) error) error {
	synced := c.ws.Local.Tree(c.ws.ID)
	row := synced.Get(version.ID)
	if row.File == 0 || row.Hash != version.Hash {
		return synced.Err()
	}
	_, path, ok, err := c.ws.Local.FilePath(row.File)
	if !ok {
		return err
	}
	h, err := c.ws.OpenFile(path)
	if err != nil {
		return err
	}
	defer h.Close()
	return fn(h)
}
