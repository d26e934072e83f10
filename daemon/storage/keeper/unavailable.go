package keeper

import (
	"context"
	"errors"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// unclaimedBatch is the number of versions that EachUnavailable reads from one view.
const unclaimedBatch = 512

// IsUnavailable reports whether no keeper holds c, and all members that can be reached lack the same part of it.
func (s *Service) IsUnavailable(ctx context.Context, f id.Folder, c meta.Content) bool {
	return s.isLost(ctx, f, c, true)
}

// EachUnavailable calls fn for each version of f for which IsUnavailable is true. No view is open during the calls.
// It skips the versions that another reachable member committed, because that member is normally still sending
// them.
func (s *Service) EachUnavailable(ctx context.Context, f id.Folder, fn func(meta.Content) error) error {
	v := s.opts.Machine.View()
	r, err := v.Keepers(f).Replication()
	if err := errors.Join(err, v.Close()); err != nil {
		return err
	}
	for _, span := range unclaimedSpans(r) {
		for more := true; more; {
			var batch []meta.Content
			if batch, more, err = s.readUnattended(f, &span); err != nil {
				return err
			}
			for _, c := range batch {
				if !s.IsUnavailable(ctx, f, c) {
					continue
				}
				if err := fn(c); err != nil {
					return err
				}
			}
			if err := context.Cause(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// unclaimedSpans returns spans that include every version that no keeper holds. They are the versions that the
// keeper with the highest watermark lacks, so other keepers may hold some of them.
func unclaimedSpans(r meta.Replication) []command.Span {
	var furthest command.Keeper
	for _, k := range r.Keepers {
		if k.Watermark > furthest.Watermark {
			furthest = k
		}
	}
	return append(slices.Clone(furthest.Missing), command.SpanOf(furthest.Watermark, r.Head))
}

// readUnattended reads the next versions of span, and advances span past them. It returns the ones that no other
// member can be expected to send, because their proposer is this node or cannot be asked. more is true if span has
// further versions.
func (s *Service) readUnattended(f id.Folder, span *command.Span) (batch []meta.Content, more bool, err error) {
	v := s.opts.Machine.View()
	defer v.Close()
	read := 0
	folder := v.In(f)
	err = folder.ContentsIn(*span, func(c meta.Content) error {
		if read == unclaimedBatch {
			span.First = c.Position
			return errStop
		}
		read++
		commit, _, err := folder.Commit(c.Revision)
		if err != nil {
			return err
		}
		if proposer := commit.Proposer(); proposer == s.self || !s.opts.Peers.CanAsk(proposer, f) {
			batch = append(batch, c)
		}
		return nil
	})
	if errors.Is(err, errStop) {
		return batch, true, nil
	}
	return batch, false, err
}
