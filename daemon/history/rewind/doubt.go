package rewind

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/history/author"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// standIns has the entries that are about to get the contents of other entries, which had their paths or IDs earlier.
// A login or link for one of them would then show what was never shared.
type standIns map[entry.ID]bool

// maxDoubts is the number of stand-ins in one commit. It is low enough for entries with the largest attributes.
const maxDoubts = 32

// suspendSharesOf suspends the logins and links for stand-ins, and returns those that the caller should hear of.
// It must precede the change itself. offline is true if that change is only queued on this machine.
func (s *Service) suspendSharesOf(
	ctx context.Context, v *meta.View, f meta.Folder, entries standIns, offline bool,
) ([]api.ShareName, error) {
	if len(entries) == 0 || f.IsMirror() {
		return nil, nil
	}
	suspended, err := s.workingSharesOf(v, f, entries)
	if err != nil {
		return nil, err
	}
	if err := s.queueSuspension(v, f, entries); err != nil {
		return nil, err
	}
	if offline {
		return suspended, nil // The change follows the suspension in the same queue.
	}
	lane, err := s.authors.Of(f, nil)
	if err != nil {
		return nil, err
	}
	// Wait for the commit. The save of a share is in another lane, and could overtake the suspension.
	return suspended, author.Flush(ctx, lane)
}

// workingSharesOf names the logins and links that a suspension of the stand-ins will stop.
func (s *Service) workingSharesOf(v *meta.View, f meta.Folder, entries standIns) ([]api.ShareName, error) {
	isOwner := s.delegate == nil // A device must not learn of other shares.
	if !isOwner {
		return nil, nil
	}
	shares, err := v.Shares().All()
	if err != nil {
		return nil, err
	}
	doubts := meta.Doubts{}
	for i := range entries {
		doubts[i] = 0 // The revision does not matter here.
	}
	tree := v.In(f.ID).Entries()
	var names []api.ShareName
	for _, share := range shares {
		isWorking := share.State(time.Now()) == meta.ShareActive
		if share.Folder == f.ID && isWorking && doubts.Affects(share, tree) {
			names = append(names, api.ShareName{Folder: f.Name, Name: share.Name})
		}
	}
	return names, tree.Err()
}

// queueSuspension queues a doubtful change for each stand-in.
func (s *Service) queueSuspension(v *meta.View, f meta.Folder, entries standIns) error {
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
		if err := s.authors.Append(f.ID, command.Key{}, part); err != nil {
			return fmt.Errorf("suspend the shares of replaced directories: %w", err)
		}
	}
	return nil
}

// swapFinder finds the directories that are about to get back what they held before another directory took their IDs.
type swapFinder struct {
	tree   *history.Tree
	doubts meta.Doubts
	// lastShared has the revision at which each directory, or a file in it, last got a login or link.
	lastShared map[entry.ID]id.Revision
	found      standIns
}

func newSwapFinder(v *meta.View, f id.Folder) (swapFinder, error) {
	finder := swapFinder{tree: v.In(f).Entries(), lastShared: map[entry.ID]id.Revision{}, found: standIns{}}
	var err error
	finder.doubts, err = v.In(f).Doubts(0)
	if err != nil || len(finder.doubts) == 0 {
		return finder, err
	}
	shares, err := v.Shares().All()
	if err != nil {
		return finder, err
	}
	for _, share := range shares {
		if share.Folder != f || share.Revoked {
			continue
		}
		dir := share.Root
		if root := finder.tree.Head(dir); root.Kind == entry.File {
			dir = root.Parent
		}
		finder.lastShared[dir] = max(finder.lastShared[dir], share.First)
	}
	return finder, finder.tree.Err()
}

// restores notes that the entry i gets the value that it had at the revision from.
func (f swapFinder) restores(i entry.ID, from id.Revision) {
	if len(f.doubts) == 0 {
		return
	}
	restored := f.tree.At(i, from)
	seen := map[entry.ID]bool{} // The parents at a pruned revision can form a cycle.
	for i != entry.Root && !seen[i] {
		seen[i] = true
		doubt, isDoubted := f.doubts[i]
		// A large swap takes several revisions, so the old files can outlast the doubt. Such a file is
		// taken for a part of the new directory only if all logins and links are old enough to have shown it.
		isLeftOver := restored.Revision <= doubt && f.lastShared[i] > from
		isFromBefore := from <= doubt || isLeftOver
		if isDoubted && isFromBefore {
			f.found[i] = true
		}
		i = f.tree.At(i, from).Parent
	}
}

// restoresPath is like restores, for whatever was at p.
func (f swapFinder) restoresPath(v *meta.FolderView, p id.Path, from id.Revision) error {
	if len(f.doubts) == 0 {
		return nil
	}
	then, _, err := v.At(p, from)
	if err != nil {
		return err
	}
	f.restores(then.ID, from)
	return f.tree.Err()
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

// rollbackStandIns returns the stand-ins of a rollback that gives root the state that source had at target. byPath is
// true if changes is carried out as it is. Otherwise the state machine does the work, which brings entries back under
// their own IDs where it can.
func rollbackStandIns(
	view *meta.View, f id.Folder, root, source id.Path, target, head id.Revision, changes editList, byPath bool,
) (standIns, error) {
	swaps, err := newSwapFinder(view, f)
	if err != nil {
		return nil, err
	}
	keepsAllIDs := root == "" && !byPath
	if keepsAllIDs && len(swaps.doubts) == 0 {
		return nil, nil
	}
	v := view.In(f)
	found := swaps.found
	finder := standInFinder{folder: v, tree: v.Entries(), head: head, compared: map[id.Path]id.Revision{}}
	finder.judge = func(p id.Path, then, now entry.Version) {
		hasLeftRoot := then.IsLive() && !finder.tree.Path(then.ID).Within(root)
		cannotReturn := hasLeftRoot || !p.Within(root)
		isUsedByCommand := now.IsLive() && cannotReturn
		if byPath || isUsedByCommand {
			found[now.ID] = true
		}
	}
	err = changes(func(x folder.Edit) error {
		origin := x.Path
		if origin == root {
			origin = source
		}
		if revealsSomething(x.Old, x.New) {
			if err := swaps.restoresPath(v, origin, target); err != nil {
				return err
			}
		}
		return finder.compare(x.Path, target)
	})
	return found, err
}

// revealsSomething is false for a deletion, and for a change to a directory that exists already.
func revealsSomething(now, restored entry.Entry) bool {
	staysDir := now.Kind == entry.Dir && restored.Kind == entry.Dir
	return restored.Exists() && !staysDir
}

// undoStandIns returns the stand-ins of an undo that is carried out by ID. See also undoPlan.edits.
func undoStandIns(v *meta.View, f id.Folder, plan *undoPlan) (standIns, error) {
	swaps, err := newSwapFinder(v, f)
	if err != nil {
		return nil, err
	}
	for _, step := range plan.steps {
		moves := step.value.Exists() && step.relocates()
		if moves || revealsSomething(step.now, step.value) {
			swaps.restores(step.source.before.ID, step.source.base)
		}
	}
	return swaps.found, swaps.tree.Err()
}

// undeleteStandIns returns the stand-ins of an undelete.
func undeleteStandIns(view *meta.View, f id.Folder, head id.Revision, paths []revisions.Deletion) (standIns, error) {
	swaps, err := newSwapFinder(view, f)
	if err != nil {
		return nil, err
	}
	v := view.In(f)
	found := swaps.found
	finder := standInFinder{folder: v, tree: v.Entries(), head: head, compared: map[id.Path]id.Revision{}}
	finder.judge = func(_ id.Path, then, now entry.Version) {
		found[now.ID] = true
		if !now.IsLive() && !then.IsLive() { // Either directory may come back, and get the files of both.
			found[then.ID] = true
		}
	}
	for _, d := range paths {
		swaps.restores(d.Last.ID, d.Until)
		if err := finder.compare(d.Last.Path, d.Until); err != nil {
			return nil, err
		}
	}
	return found, swaps.tree.Err()
}
