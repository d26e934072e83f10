package keeper

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// nodeTarget is this node's chunk store.
type nodeTarget struct {
	chunks  *chunks.Store
	folders *manager.Registry
	puller  fetch.Puller
}

var _ localTarget = nodeTarget{}

func (t nodeTarget) Offer(f id.Folder) command.Offer { return t.folders.Offer(f) }

func (t nodeTarget) checkPacks(f id.Folder) error { return t.chunks.Verifier().CheckFolder(f) }

func (t nodeTarget) storedIn(ctx context.Context, f id.Folder) func(meta.Content) bool {
	store := t.chunks.For(f)
	return func(c meta.Content) bool { return store.IsStored(ctx, workspace.FileOf(c.Content)) }
}

// Recheck has nothing to do, because the chunk store indexes a pack that has come back when it is opened.
func (t nodeTarget) Recheck(context.Context) error { return nil }

func (t nodeTarget) Commit(ctx context.Context, _ id.Folder, _ id.Revision) error {
	return t.chunks.Sync(ctx)
}

func (t nodeTarget) Store(ctx context.Context, f id.Folder, batch []meta.Content) ([]int, error) {
	if err := failpoint.Hit("keeper/store"); err != nil {
		return nil, err
	}
	c := copier{store: t.chunks.For(f), puller: t.puller, folder: f, missing: map[int]bool{}}
	err := t.clone(ctx, f, batch)
	if err == nil {
		err = c.copyAll(ctx, batch)
	}
	if workspace.IsDiskFull(err) {
		err = fmt.Errorf("%w: %w", ErrNoRoom, err)
	}
	return slices.Sorted(maps.Keys(c.missing)), err
}

// clone stores versions as reflinks of this node's files where it can, so that they need not be copied.
func (t nodeTarget) clone(ctx context.Context, f id.Folder, batch []meta.Content) error {
	if t.folders == nil { // QueuedStore has no folders: its versions are not on disk yet to be cloned.
		return nil
	}
	engine := t.folders.Engine(f)
	if engine == nil {
		return nil
	}
	return engine.Content().CloneVersions(ctx, batch)
}

// QueuedStore stores versions that are not committed yet.
type QueuedStore struct {
	Chunks *chunks.Store
	Peers  fetch.Puller
}

// Store durably copies versions into the chunk store. It returns the indexes of those that no source
// could supply. Their revisions are ignored.
func (s QueuedStore) Store(ctx context.Context, f id.Folder, batch []meta.Content) (missing []int, err error) {
	target := nodeTarget{chunks: s.Chunks, puller: s.Peers}
	missing, err = target.Store(ctx, f, batch)
	if err != nil {
		return nil, err
	}
	return missing, s.Chunks.Sync(ctx)
}

// copier packs one batch of versions, a window of chunks at a time.
type copier struct {
	store   *chunks.Store
	puller  fetch.Puller
	folder  id.Folder
	window  fetch.Window[int] // by index in the batch
	missing map[int]bool
}

func (c *copier) copyAll(ctx context.Context, batch []meta.Content) error {
	var roots []fetch.Want
	for _, x := range batch {
		if !x.Manifest.IsZero() && !c.store.HasKind(chunks.Node, []id.Digest{x.Manifest})[0] {
			roots = append(roots, fetch.Nodes(x.ID, workspace.FileOf(x.Content), x.Manifest)...)
		}
	}
	if err := fetch.PullNodes(ctx, c.store, c.puller, c.folder, nil, roots); err != nil {
		return err
	}
	for i, x := range batch {
		file := workspace.FileOf(x.Content)
		pullNodes := func(ctx context.Context, ids []id.Digest) error {
			return fetch.PullNodes(ctx, c.store, c.puller, c.folder, nil, fetch.Nodes(x.ID, file, ids...))
		}
		for row, err := range c.store.Rows(ctx, file, pullNodes) {
			if errors.Is(err, chunks.ErrMissing) || errors.Is(err, chunks.ErrCorrupt) {
				c.missing[i] = true
				err = nil
			} else if err == nil && !chunks.IsZero(row.ID, row.Len) {
				err = c.add(ctx, i, x.ID, file, row)
			}
			if err != nil {
				return err
			}
		}
	}
	return c.flush(ctx)
}

func (c *copier) add(ctx context.Context, version int, e entry.ID, file chunks.File, row chunks.Row) error {
	chunk := fetch.Want{Kind: chunks.Chunk, ID: row.ID, Len: row.Len, Entry: e, File: file, Offset: row.Offset}
	c.window.Add(chunk, version)
	if !c.window.IsFull(batchFiles, batchBytes) {
		return nil
	}
	// Sync after every full window. Committing a user's change also syncs the store, and would otherwise have to
	// wait until all of this background data is on disk.
	return errors.Join(c.flush(ctx), c.store.Sync(ctx))
}

// flush packs the window from this node's files where possible, and pulls the rest.
func (c *copier) flush(ctx context.Context) error {
	defer c.store.Lease()()
	files := c.store.Reader()
	defer files.Close()
	missing, err := c.window.Flush(ctx, c.puller, c.folder, fetch.Destination{
		CopyLocal: func(w fetch.Want) error { return c.store.EnsureStored(ctx, w.ID, files) },
		PutPulled: func(w fetch.Want, data []byte) error { return c.store.Put(ctx, chunks.Chunk, w.ID, data) },
	})
	for _, chunk := range missing {
		for _, version := range chunk.NeededBy {
			c.missing[version] = true
		}
	}
	return err
}
