package rewind

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/history/author"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// standIns has the entries that are about to get the contents of other entries, which had their paths earlier.
// A login or link for one of them would then show what was never shared.
type standIns map[entry.ID]bool

// maxDoubts is the number of stand-ins in one commit. It is low enough for entries with the largest attributes.
const maxDoubts = 32

// suspendSharesOf suspends the logins and links for stand-ins. It must precede the change itself. If the machine
// is offline, it only queues that, ahead of the change.
func (s *Service) suspendSharesOf(ctx context.Context, v *meta.View, f meta.Folder, entries standIns, offline bool) error {
	if len(entries) == 0 || f.IsMirror() {
		return nil
	}
	tree := v.In(f.ID).Entries()
	newID := workspace.NewIDs()
	var changes []entry.Change
	for i := range entries {
		head := tree.Head(i)
		changes = append(changes, entry.Change{
			ID: i, Version: newID(), Base: head.Version, Old: head.Entry, New: head.Entry,
			Saved: entry.TimeOf(time.Now()), Doubtful: true,
		})
	}
	if err := tree.Err(); err != nil {
		return err
	}
	for part := range slices.Chunk(changes, maxDoubts) {
		if err := s.authors.Doubt(f.ID, part); err != nil {
			return fmt.Errorf("suspend the shares of replaced directories: %w", err)
		}
	}
	if offline {
		return nil
	}
	lane, err := s.authors.Of(f, nil)
	if err != nil {
		return err
	}
	return author.Flush(ctx, lane) // The save of a share is in another lane, and could overtake them.
}

// standInFinder compares the entries that paths had in the past with those that they have at the head.
type standInFinder struct {
	folder *meta.FolderView
	tree   *history.Tree
	head   id.Revision
	// judge is called for each path whose entry has changed. now is the path's last entry, and may be deleted.
	judge func(p id.Path, then, now entry.Version)
	// compared has the revision at which each directory was last compared.
	compared map[id.Path]id.Revision
}

// compare compares p and its ancestors at the revision from.
func (f standInFinder) compare(p id.Path, from id.Revision) error {
	for ; p != "" && f.compared[p] != from; p = p.Dir() {
		then, _, err := f.folder.At(p, from)
		if err != nil {
			return err
		}
		now, _, err := f.folder.At(p, f.head)
		if err != nil {
			return err
		}
		if then.Entry.Kind == entry.Dir {
			f.compared[p] = from
		}
		if !then.Entry.Exists() || then.ID == now.ID {
			continue
		}
		last := f.tree.Head(now.ID)
		hasMovedAway := last.IsLive() && !now.Entry.Exists()
		isDeletedFile := !last.IsLive() && last.Kind != entry.Dir
		if last.Kind == then.Entry.Kind && !hasMovedAway && !isDeletedFile {
			f.judge(p, f.tree.Head(then.ID), last)
		}
	}
	return f.tree.Err()
}

// rollbackStandIns returns the stand-ins of a rollback of root. byPath is true if changes is carried out as it is.
// Otherwise the state machine does the work, which brings entries back under their own IDs where it can.
func rollbackStandIns(
	v *meta.FolderView, root id.Path, target, head id.Revision, changes editList, byPath bool,
) (standIns, error) {
	if root == "" && !byPath {
		return nil, nil
	}
	found := standIns{}
	finder := standInFinder{folder: v, tree: v.Entries(), head: head, compared: map[id.Path]id.Revision{}}
	finder.judge = func(p id.Path, then, now entry.Version) {
		hasLeftRoot := then.IsLive() && !finder.tree.Path(then.ID).Within(root)
		cannotReturn := hasLeftRoot || !p.Within(root)
		isUsedByCommand := now.IsLive() && cannotReturn
		if byPath || isUsedByCommand {
			found[now.ID] = true
		}
	}
	err := changes(func(x folder.Edit) error { return finder.compare(x.Path, target) })
	return found, err
}

// undeleteStandIns returns the stand-ins of an undelete.
func undeleteStandIns(v *meta.FolderView, head id.Revision, paths []revisions.Deletion) (standIns, error) {
	found := standIns{}
	finder := standInFinder{folder: v, tree: v.Entries(), head: head, compared: map[id.Path]id.Revision{}}
	finder.judge = func(_ id.Path, then, now entry.Version) {
		found[now.ID] = true
		if !now.IsLive() && !then.IsLive() { // Either directory may come back, and get the files of both.
			found[then.ID] = true
		}
	}
	for _, d := range paths {
		if err := finder.compare(d.Last.Path, d.Until); err != nil {
			return nil, err
		}
	}
	return found, nil
}
