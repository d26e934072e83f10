package history

import (
	"context"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// resolveByEditing carries out cmd in a folder that someone else shares, where only saves can be
// proposed. The owner closes the conflict when the copy goes.
func (s *ConflictService) resolveByEditing(ctx context.Context, e *folder.Engine, r api.ResolveRequest, cmd meta.ResolveCmd) (res api.ResolveResult, err error) {
	edits, err := s.resolvingEdits(r, cmd)
	if err != nil {
		return res, err
	}
	if err := e.Edit(ctx, edits); err != nil {
		return res, fmt.Errorf("resolve %s: %w", r.ID(), err)
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	committed := e.Flush(ctx) == nil // Otherwise the edits stay queued, and the status shows that.

	v := s.machine.View()
	defer v.Close()
	x, _, err := v.Conflict(cmd.Folder, cmd.Conflict)
	if err != nil {
		return res, err
	}
	res = api.ResolveResult{Conflict: s.describe(r.Folder, x), OnDisk: true}
	if !committed {
		return res, nil
	}
	head, err := v.Head(cmd.Folder)
	res.Revision = uint64(head.Revision)
	return res, err
}

func (s *ConflictService) resolvingEdits(r api.ResolveRequest, cmd meta.ResolveCmd) ([]folder.Edit, error) {
	v := s.machine.View()
	defer v.Close()
	x, _, err := v.Conflict(cmd.Folder, cmd.Conflict)
	if err != nil {
		return nil, err
	}
	sides, err := v.Sides(x)
	if err != nil {
		return nil, err
	}
	current, other := sides.Current, sides.Other
	areFiles := x.CopyPath != "" && other.Entry.Kind == entry.File && current.Entry.Kind != entry.Dir
	switch {
	case max(current.Revision, other.Revision) > cmd.Seen.Revision:
		return nil, reason.Errorf(reason.ConflictChanged, "resolve %s: the files have changed since you viewed the conflict", r.ID()).WithDetail(r.ID())
	case x.CopyPath == "":
		return nil, reason.Errorf(reason.OnlyOwner, "resolve %s: only the owner can resolve a conflict that has no copy", r.ID())
	case cmd.Keep == meta.KeepBoth:
		return nil, reason.Errorf(reason.OnlyOwner, "resolve %s: to keep both in a folder that someone else shares, rename %s", r.ID(), displayPath(x.CopyPath))
	case !areFiles:
		return nil, reason.Errorf(reason.OnlyOwner, "resolve %s: in a folder that someone else shares, rename or delete %s instead", r.ID(), displayPath(x.CopyPath))
	}
	edits := []folder.Edit{{Path: x.CopyPath, Old: other.Entry}}
	switch cmd.Keep {
	case meta.KeepLoser:
		edits = append(edits, folder.Edit{Path: x.Path, Old: current.Entry, New: other.Entry})
	case meta.KeepWith:
		edits = append(edits, folder.Edit{Path: x.Path, Old: current.Entry, New: cmd.Entry})
	default:
	}
	return edits, nil
}
