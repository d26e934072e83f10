package rewind

import (
	"context"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// undoesInQueue reports whether an undo becomes one more of the drive's saves. While those wait for a quorum, the
// local files may not have them yet, or there may be no local files. So editing these could not take one back.
func (s *Service) undoesInQueue(ctx context.Context, f meta.Folder, r api.UndoRequest) (bool, error) {
	if s.delegate != nil || r.DryRun || r.Rev == nil || !api.IsQueued(r.Rev.Number) {
		return false, nil
	}
	waiting, err := s.authors.HasAppended(f.ID)
	if err != nil || !waiting || !s.quorum.Unreachable(ctx) {
		return false, err
	}
	v, err := s.views.Queued(f.ID)
	if err != nil {
		return false, err
	}
	defer v.Close()
	// The content from before a committed revision could be pruned while the undo waits.
	undone, err := s.resolver.Lookup(v, f, *r.Rev)
	return revisions.CommittedUpTo(v.In(f.ID), undone.Revision) < undone.Revision, err
}

// appendUndo queues a plan as an ordinary save, so an edit that it has not seen is a conflict.
func (s *Service) appendUndo(f meta.Folder, plan *undoPlan, res *api.UndoResult) error {
	changes := plan.changes(entry.TimeOf(time.Now()))
	if err := plan.tree.Err(); err != nil {
		return err
	}
	if !fitsOneCommit(changes) {
		return s.quorum.CommitError("undo so large a change", cluster.ErrNoQuorum, "nothing was undone")
	}
	if err := s.authors.Append(f.ID, s.key, changes); err != nil {
		return err
	}
	revision, err := s.queuedHead(f.ID)
	res.Revision = revision
	return err
}
