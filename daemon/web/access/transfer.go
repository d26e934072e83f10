package access

import (
	"context"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// maxTransfers is how many copies and moves between folders one person runs at a time. Each holds its list of entries
// in memory.
const maxTransfers = 4

// transferPlan is the plan for a copy or a move from one folder to another. It is made from one revision of the source.
type transferPlan struct {
	from, to place
	// copies has each directory before its entries. The first is the source itself.
	copies []transferItem
	// deletions is empty for a copy. Each is based on the version that is copied, so under the conflict rules an entry
	// that someone edits, moves or adds meanwhile survives, with the directories above it.
	deletions []entry.Change
}

// transferItem is an entry of the source, and its path in the destination's folder.
type transferItem struct {
	entry api.DriveEntry
	path  id.Path
}

// transfer carries out a DriveCopy or DriveRename between two folders. No commit can span folders, so it saves each
// entry anew, and deletes the source only when all are committed. A failure can leave a part of the copy behind.
func (n *Namespace) transfer(ctx context.Context, c api.DriveChange, from, to place) error {
	turns := n.root.memory.transfers
	if err := turns.Acquire(ctx, 1); err != nil {
		return ErrUnavailable
	}
	defer turns.Release(1)

	t := &transferPlan{from: from, to: to}
	isMove := c.Action == api.DriveRename
	if err := from.access.look(func(s *sight) error { return t.readSource(s, isMove) }); err != nil {
		return err
	}
	var replaced api.DriveEntry
	err := to.access.look(func(s *sight) (err error) {
		replaced, err = t.checkDestination(s, c.Exclusive)
		return err
	})
	if err != nil {
		return err
	}
	if err := t.copyAll(ctx, replaced, c.Exclusive); err != nil {
		return err
	}
	if !isMove {
		return nil
	}
	_, err = from.access.restore(ctx, t.deletions)
	return err
}

// readSource fills in the plan. For a move, it fails unless the whole source may be deleted.
func (t *transferPlan) readSource(s *sight, isMove bool) error {
	source, err := s.find(t.from.path)
	if err != nil {
		return err
	}
	newID := workspace.NewIDs()
	now := entry.TimeOf(time.Now())
	count := 0
	var add func(x history.Record, destination id.Path) error
	add = func(x history.Record, destination id.Path) error {
		count++
		if count > command.MaxChanges {
			tooMany := reason.DriveTooMany(string(t.from.path), command.MaxChanges)
			return reason.Errorf(tooMany, "one change can cover at most %d entries", command.MaxChanges)
		}
		if s.sees(x) {
			t.copies = append(t.copies, transferItem{entry: s.describe(x), path: destination})
		}
		if isMove {
			deletion := entry.Change{ID: x.ID, Version: newID(), Base: x.Version.Version, Old: x.Entry, Saved: now}
			t.deletions = append(t.deletions, deletion)
		}
		if x.Kind != entry.Dir {
			return nil
		}
		for i := range s.tree.Children(x.ID) {
			child := s.current(i)
			if err := add(child, destination.Join(child.Name)); err != nil {
				return err
			}
		}
		return nil
	}
	if err := add(source, t.to.path); err != nil || !isMove {
		return err
	}
	return s.checkPlan(t.deletions)
}

// checkDestination refuses what it can before anything is changed. It returns the entry that the copy replaces, or zero.
func (t *transferPlan) checkDestination(s *sight, isExclusive bool) (replaced api.DriveEntry, _ error) {
	if err := s.checkChange(api.DriveChange{Action: api.DriveSave, Path: api.RawPath(t.to.path)}); err != nil {
		return replaced, err
	}
	if occupant, err := s.find(t.to.path); err == nil {
		replaced = s.describe(occupant)
	}
	if isExclusive && replaced.Kind != "" {
		return replaced, pathError(reason.DriveExists, t.to.path)
	}
	if err := t.checkCopies(s); err != nil {
		return replaced, err
	}
	var size int64
	for _, item := range t.copies {
		size += item.entry.Size
	}
	if room := s.roomFor(t.to.path); room >= 0 && size > room {
		return replaced, errFolderFull
	}
	return replaced, nil
}

// checkCopies refuses the paths that the destination would. A refusal halfway would leave a directory in two places.
func (t *transferPlan) checkCopies(s *sight) error {
	isFile := make(map[id.Path]bool) // A name comes before those that begin with it.
	for _, item := range t.copies {
		if item.path.Check() != nil {
			return invalidPath(item.path)
		}
		kind := entry.File
		if item.entry.Kind == api.DriveDirectory {
			kind = entry.Dir
		}
		isFile[item.path] = kind == entry.File
		if err := s.explain(s.paths().CheckIn(s.tree, item.path, kind)); err != nil {
			return err
		}
		if !s.share.IsPerson() && isFile[sqlite.DatabaseOf(item.path)] {
			return s.explain(meta.PathRefusal{Rule: meta.RuleSidecarPair, Path: item.path})
		}
	}
	return nil
}

// copyAll returns once all copies are committed, with their content on disk.
func (t *transferPlan) copyAll(ctx context.Context, replaced api.DriveEntry, isExclusive bool) error {
	// A save whose base is zero replaces nothing, so a file that someone else creates meanwhile is kept.
	var base api.DriveEntry
	switch {
	case replaced.Kind == api.DriveFile && t.copies[0].entry.Kind == api.DriveFile:
		base = replaced
	case replaced.Kind != "":
		removal := api.DriveChange{Action: api.DriveRemove, Path: api.RawPath(t.to.path), Base: &replaced, Recursive: true}
		if _, err := t.to.access.Change(ctx, removal, nil); err != nil {
			return err
		}
	}
	var leftOut id.Path
	for _, item := range t.copies {
		if leftOut != "" && item.path.Below(leftOut) {
			continue
		}
		change := api.DriveChange{Action: api.DriveMakeDirectory, Path: api.RawPath(item.path), ModTime: item.entry.ModTime}
		if item.entry.Kind == api.DriveFile {
			change.Action = api.DriveSave
			change.Size = item.entry.Size
			change.Base = &base
			change.Exclusive = isExclusive
		}
		_, err := t.to.access.Change(ctx, change, t.from.access.download(ctx, item.entry))
		// The source may have caches from before they were ignored. They must not stop the user's own files.
		isIncidentalCache := item.path != t.to.path && ignore.IsCache(item.path)
		if isIncidentalCache && api.DriveCode(err) == reason.DriveIgnored.Code() {
			leftOut = item.path
		} else if err != nil {
			return err
		}
	}
	return nil
}
