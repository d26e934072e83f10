package gc

import (
	"cmp"
	"context"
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
	_, cloneErr := c.updateClones(ctx)
	_, _, err := c.collect(ctx, api.GCRequest{Exhaustive: true})
	return cmp.Or(err, cloneErr)
}

// ArchiveWithPurged returns a branch or previous home whose history has content that was purged from f,
// or "" if there is none. If there are such directories, it reads all history.
func (c *Collector) ArchiveWithPurged(ctx context.Context, f meta.Folder) (string, error) {
	previous := rejoin.PreviousHomes(c.marker.home)
	for _, dir := range slices.Concat(rejoin.Branches(c.marker.home), previous) {
		metaDir, found := dir, false
		if slices.Contains(previous, dir) {
			metaDir = home.Dir(dir).MetaDir()
		}
		err := c.marker.withArchive(metaDir, func(m *meta.Machine) (err error) {
			archive, current := m.View(), c.machine.View()
			found, err = hasPurged(ctx, archive, current, f)
			return cmp.Or(err, archive.Close(), current.Close())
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

// hasPurged matches versions by hash, and also by path, because the current history may have pruned them
// or never had them. Content that the current history retains does not count.
func hasPurged(ctx context.Context, archive, current *meta.View, f meta.Folder) (bool, error) {
	purges, err1 := current.Purges(f.ID)
	head, err2 := current.Head(f.ID)
	purged, found := map[id.Digest]bool{}, map[id.Digest]bool{}
	err3 := current.Versions(f.ID, "", head.Revision, 1, func(x meta.Version) error {
		if x.Purged || f.Destroyed() {
			purged[storedEntry(x).Hash] = true
		}
		return ctx.Err()
	})
	sameFolder := map[id.Folder]bool{}
	all, err4 := archive.Folders()
	for _, g := range all {
		sameFolder[g.ID] = g.ID == f.ID || g.Name == f.Name // A previous home has its own IDs.
	}
	err5 := archive.AllContents(func(g id.Folder, x meta.Version) error {
		named := sameFolder[g] && (f.Destroyed() || slices.ContainsFunc(purges, func(p meta.Purge) bool { return x.Path.Within(p.Path) }))
		if e := storedEntry(x); e.Kind == entry.File && e.Size > 0 && (named || purged[e.Hash]) {
			found[e.Hash] = true
		}
		return ctx.Err()
	})
	if err := cmp.Or(err1, err2, err3, err4, err5); err != nil || len(found) == 0 {
		return false, err
	}
	err := current.AllContents(func(_ id.Folder, x meta.Version) error {
		delete(found, storedEntry(x).Hash)
		return ctx.Err()
	})
	return len(found) > 0, err
}

func storedEntry(x meta.Version) entry.Entry {
	if x.Lost.Kind == entry.File {
		return x.Lost
	}
	return x.Entry
}
