package keeper

import (
	"context"

	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// Ask is like Flush, but waits until every online keeper has stored what it can, and until this node has applied
// the keepers' updated records. The caller can then read the outcome from those records. Ask returns early if ctx
// is done. It returns at once if there is no leader, because no record can change without one.
func (s *Service) Ask(ctx context.Context, f id.Folder) {
	if !s.hasLeader() {
		return
	}
	if complete := s.askOnce(ctx, f); complete {
		return
	}
	if ctxutil.Sleep(ctx, assignTime) == nil {
		s.askOnce(ctx, f)
	}
}

// askOnce does one round of Ask. It reports false if another round is worthwhile, because the folder needs a keeper
// that the leader had not yet assigned when the round began. Such a keeper answers without storing anything.
func (s *Service) askOnce(ctx context.Context, f id.Folder) (complete bool) {
	before := s.replicationOf(f)
	results := s.Flush(ctx, f)
	for range cap(results) {
		<-results
	}
	if err := s.opts.Quorum.Barrier(ctx); err != nil {
		return true
	}
	for _, k := range s.replicationOf(f).Keepers {
		canTakeOver := k.Willing() && !k.NoRoom && s.opts.Peers.Online(k.Writer)
		if canTakeOver && !before.Keeper(k.ID).Active && isNeeded(k.Offer, before) {
			return false
		}
	}
	return true
}

// replicationOf returns the records of folder f, or none if they cannot be read.
func (s *Service) replicationOf(f id.Folder) meta.Replication {
	v := s.opts.Machine.View()
	defer v.Close()
	r, _ := v.Keepers(f).Replication()
	return r
}
