package gc

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster/rejoin"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Erase removes all unreferenced content from the clones and packs, however little space that frees.
func (c *Collector) Erase(ctx context.Context) error {
	if err := c.running.Acquire(ctx, 1); err != nil {
		return err
	}
	defer c.running.Release(1)
	if c.hasObsoleteClones(ctx) {
		if _, _, err := c.collect(ctx, api.GCRequest{}); err != nil {
			return err
		}
	}
	_, cloneErr := c.updateClones(ctx) // The packs are erased even if this fails.
	if _, _, err := c.collect(ctx, api.GCRequest{Exhaustive: true}); err != nil {
		return err
	}
	return cloneErr
}

// Collect frees unreferenced content, without pruning or evicting anything.
func (c *Collector) Collect(ctx context.Context) error {
	if err := c.running.Acquire(ctx, 1); err != nil {
		return err
	}
	defer c.running.Release(1)
	_, _, err := c.collect(ctx, api.GCRequest{})
	return err
}

// ArchiveWithPurged returns the directory of a previous home (see rejoin.PreviousHomes) whose history has content
// that was purged from f, or "" if there is none. It is slow if previous homes exist, because it reads all of their
// history and the current one.
func (c *Collector) ArchiveWithPurged(ctx context.Context, f meta.Folder) (string, error) {
	for _, dir := range rejoin.PreviousHomes(c.marker.home) {
		found := false
		err := c.marker.withArchive(home.Dir(dir).MetaDir(), func(m *meta.StateMachine) (err error) {
			archive, current := m.View(), c.machine.View()
			found, err = hasPurged(ctx, archive, current, f)
			return errors.Join(err, archive.Close(), current.Close())
		})
		if err != nil {
			return "", fmt.Errorf("search %s for purged content: %w", dir, err)
		}
		if found {
			return dir, nil
		}
	}
	return "", nil
}

// hasPurged reports whether archive has content that was purged from f in the current history. It matches versions
// by the hashes of the purged versions. It also matches them by the purged paths, because archive may have versions
// that the current history has pruned or never had. Content that the current history still retains does not count.
func hasPurged(ctx context.Context, archive, current *meta.View, f meta.Folder) (bool, error) {
	folder := current.In(f.ID)
	purges, err := folder.Purges()
	if err != nil {
		return false, err
	}
	atPurgedPath := func(x meta.Version) bool {
		return f.Destroyed() || slices.ContainsFunc(purges, func(p meta.Purge) bool { return x.Path.Within(p.Path) })
	}
	purged, err := purgedHashes(ctx, folder, f)
	if err != nil {
		return false, err
	}
	all, err := archive.Folders()
	if err != nil {
		return false, err
	}
	sameFolder := map[id.Folder]bool{}
	for _, g := range all {
		sameFolder[g.ID] = g.ID == f.ID || g.Name == f.Name // The folder may have had another ID there.
	}
	found := map[id.Digest]bool{}
	err = archive.AllContents(func(g id.Folder, x meta.Version) error {
		e := storedEntry(x)
		if e.Kind != entry.File || e.Size <= 0 {
			return ctx.Err()
		}
		named := sameFolder[g] && atPurgedPath(x)
		if named || purged[e.Hash] {
			found[e.Hash] = true
		}
		return ctx.Err()
	})
	if err != nil {
		return false, err
	}
	if len(found) == 0 {
		return false, nil
	}
	err = current.AllContents(func(_ id.Folder, x meta.Version) error {
		delete(found, storedEntry(x).Hash)
		return ctx.Err()
	})
	return len(found) > 0, err
}

// purgedHashes returns the hashes of the purged versions of f. In a destroyed folder, that is all of them.
func purgedHashes(ctx context.Context, folder *meta.FolderView, f meta.Folder) (map[id.Digest]bool, error) {
	head, err := folder.Head()
	if err != nil {
		return nil, err
	}
	hashes := map[id.Digest]bool{}
	err = folder.Versions("", head.Revision, 1, func(x meta.Version) error {
		if x.Purged || f.Destroyed() {
			hashes[storedEntry(x).Hash] = true
		}
		return ctx.Err()
	})
	return hashes, err
}

func storedEntry(x meta.Version) entry.Entry {
	if x.Lost.Kind == entry.File {
		return x.Lost
	}
	return x.Entry
}
