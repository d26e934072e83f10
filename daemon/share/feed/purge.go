package feed

import (
	"context"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// purge erases from the mirror the content of the versions that the owner has purged. It writes nothing if they are
// already purged, so receiving the same item twice is harmless.
func (im *Importer) purge(ctx context.Context, refs []protocol.VersionRef) error {
	if err := im.flush(ctx); err != nil {
		return err
	}
	path, versions, err := im.planPurge(refs)
	if err != nil {
		return fmt.Errorf("find purged versions: %w", err)
	}
	for part := range slices.Chunk(versions, command.MaxPurge) {
		if err := im.apply(ctx, command.MirrorCmd{PurgedPath: path, Purged: part}); err != nil {
			return err
		}
	}
	return nil
}

// planPurge returns the mirror's versions that must be purged for refs, and a path with which to label the record of
// the purge.
func (im *Importer) planPurge(refs []protocol.VersionRef) (path id.Path, versions []meta.Position, err error) {
	named := map[entry.ID]map[entry.VersionID]bool{}
	var entries []entry.ID
	for _, ref := range refs {
		if named[ref.Entry] == nil {
			named[ref.Entry] = map[entry.VersionID]bool{}
			entries = append(entries, ref.Entry)
		}
		named[ref.Entry][ref.Version] = true
	}
	v := im.opts.Machine.View()
	defer v.Close()
	tree := v.In(im.opts.Folder).Entries()
	for _, e := range entries {
		if covered := coveredVersions(tree, e, named[e]); len(covered) > 0 {
			versions = append(versions, covered...)
			path = widen(path, tree.Path(e))
		}
	}
	if path.Check() != nil {
		path = "unknown"
	}
	return path, versions, tree.Err()
}

// coveredVersions returns the versions of entry e that the mirror must purge: the named ones, and all older ones.
// Older versions are included because the owner cannot name versions that it pruned before the purge, although the
// mirror may still have them.
//
// Content that the owner evidently still has is spared. A version is not purged if it has the content of the current
// file, and an unnamed version is not purged if it has the content of a version newer than all named ones.
func coveredVersions(tree *history.Tree, e entry.ID, named map[entry.VersionID]bool) (covered []meta.Position) {
	head := tree.Head(e)
	kept := map[entry.Content]bool{}
	reached := false
	for x := range tree.Records(e, ^id.Revision(0)) {
		isNamed := named[x.Version.Version]
		reached = reached || isNamed
		switch {
		case isRemoved(x), x.State == entry.Redirected, x.Size == 0, x.Purged:
		case head.IsLive() && head.Content == x.Content:
		case !reached:
			kept[x.Content] = true
		case isNamed || !kept[x.Content]:
			covered = append(covered, meta.Position{Revision: x.Revision, ID: e})
		}
	}
	return covered
}

// widen returns the deepest path that contains both path and other. If they have only the folder's root in common, it
// returns path unchanged. If path is empty, it returns other.
func widen(path, other id.Path) id.Path {
	if path == "" {
		return other
	}
	if path.First() != other.First() {
		return path
	}
	for !other.Within(path) {
		path = path.Dir()
	}
	return path
}
