package keeper

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// CanAskAll reports whether every other member is online, and none has paused f.
func (s *Service) CanAskAll(f id.Folder) bool {
	return !slices.ContainsFunc(s.opts.Members.Nodes(), func(m id.Node) bool { return !s.opts.Peers.CanAsk(m, f) })
}

// RetryBackups has each backup of f try again to store the versions that it lacks, and waits until this node knows the
// outcome. IsNowhere goes by the backups' records, which may otherwise be from before an object came back.
func (s *Service) RetryBackups(ctx context.Context, f id.Folder) error {
	for _, k := range s.replicationOf(f).Records() {
		if !k.IsBackup() {
			continue
		}
		// A backup looks for returned objects only if it knows of lost versions, which the first round may establish.
		for range 2 {
			if err := s.catchUpOn(ctx, k.Writer, f, s.opts.Machine.AppliedIndex()); err != nil {
				return fmt.Errorf("look for the content in backup %s: %w", k.Name, err)
			}
		}
	}
	return s.opts.Quorum.Barrier(ctx)
}

// IsNowhere reports whether no backup holds c, and some part of c is neither on this node nor on any other member.
// It fails if a member does not answer, or if a backup that may have c has yet to confirm it.
//
// Unlike isLost, it asks the machines even if their keeper records claim c, because a machine that was restored
// from a disk snapshot may claim what it no longer has. It also asks about every part that this node lacks, not
// just the first, because the other members may have received only the first parts.
func (s *Service) IsNowhere(ctx context.Context, f id.Folder, c meta.Content) (bool, error) {
	v := s.opts.Machine.View()
	r, err := v.Keepers(f).Replication()
	if err := errors.Join(err, v.Close()); err != nil {
		return false, err
	}
	if slices.ContainsFunc(r.Records(), func(k command.Keeper) bool { return k.IsBackup() && k.Holds(c.Position) }) {
		return false, nil
	}
	isLacking, err := s.machinesLackPartOf(ctx, c)
	if isLacking && s.awaitsBackup(f, c) {
		return false, errors.New("a backup has yet to confirm whether it has the version")
	}
	return isLacking, err
}

// awaitsBackup reports whether one of this node's backups may have c, although its watermark is below c. After a recovery
// or a reset of the watermark, that is so for all of a folder that is left to a backup.
func (s *Service) awaitsBackup(f id.Folder, c meta.Content) bool {
	root := peers.Want{Kind: chunks.Node, ID: c.Manifest}
	if c.Manifest.IsZero() {
		root = peers.Want{Kind: chunks.Chunk, ID: c.Hash}
	}
	r := s.replicationOf(f)
	return slices.ContainsFunc(s.opts.BackupsWith(root), func(b id.Node) bool { return r.Keeper(b).Watermark < c.Revision })
}

// machinesLackPartOf reports whether some part of c is neither on this node nor on any other member.
func (s *Service) machinesLackPartOf(ctx context.Context, c meta.Content) (bool, error) {
	var batch []peers.Want
	for piece, err := range s.opts.Chunks.Assemble(ctx, workspace.FileOf(c.Content), nil) {
		want := peers.Want{Kind: chunks.Chunk, ID: piece.ID}
		if missing, ok := errors.AsType[*chunks.MissingError](err); ok {
			want = peers.Want{Kind: missing.Kind, ID: missing.ID}
		} else if err != nil {
			return false, err
		}
		if piece.Local || s.opts.Chunks.Detached(want.Kind, want.ID) {
			continue
		}
		batch = append(batch, want)
		if len(batch) < peers.MaxBatch {
			continue
		}
		if lacking, err := s.othersLackOneOf(ctx, batch); err != nil || lacking {
			return lacking, err
		}
		batch = nil
	}
	return s.othersLackOneOf(ctx, batch)
}

// othersLackOneOf reports whether one of the objects is on none of the other members.
func (s *Service) othersLackOneOf(ctx context.Context, objects []peers.Want) (bool, error) {
	for _, m := range s.opts.Members.Nodes() {
		if len(objects) == 0 {
			break
		}
		has, err := s.opts.Requests.Has(ctx, m, objects)
		if err != nil {
			return false, err
		}
		var lacking []peers.Want
		for i, object := range objects {
			if !has[i] {
				lacking = append(lacking, object)
			}
		}
		objects = lacking
	}
	return len(objects) > 0, nil
}
