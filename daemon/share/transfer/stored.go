package transfer

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// A StoredSave is a save made through a login or a link. Unlike with Receiver.Commit, the caller puts the content into
// the chunk store itself. The save is subject to the same limits and refusals as a guest's. Several can be in progress
// for one share.
type StoredSave struct {
	// Key may be set before Propose. The save then has no effect if the share has made one with that key.
	Key command.Key
	// Move may be set before Propose, to link the save to a move between folders.
	Move command.Move

	receiver *Receiver
	guest    *guest
	share    meta.Share
	revision id.Revision
}

// Begin waits until a share may start another save. It fails if the cluster cannot commit.
func (r *Receiver) Begin(ctx context.Context, share meta.Share) (*StoredSave, error) {
	if err := r.opts.WaitLeader(ctx); err != nil {
		return nil, err
	}
	if err := r.Pace(ctx, share.ID); err != nil {
		return nil, err
	}
	save := &StoredSave{receiver: r, guest: r.guest(share.ID), share: share}
	if err := save.CleanUp(ctx); err != nil {
		return nil, err
	}
	return save, nil
}

// Level returns the level at which saves are proposed.
func (r *Receiver) Level() level.Level { return r.opts.Proposer.Level() }

// CleanUp collects garbage if the share's failed saves have left too much content in the store, and otherwise returns
// quickly. The caller must not hold a lease on the store, because garbage collection waits for all leases.
func (s *StoredSave) CleanUp(ctx context.Context) error {
	if err := s.guest.cleaning.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.guest.cleaning.Release(1)
	abandoned := s.guest.abandoned.Load()
	if abandoned <= s.receiver.unchargedLimit(s.share) {
		return nil
	}
	if err := s.receiver.opts.Collect(ctx); err != nil {
		return fmt.Errorf("free the content of failed saves: %w", err)
	}
	s.guest.abandoned.Add(-abandoned)
	return nil
}

// Propose makes the content of the changes durable, and queues them. The caller must hold a lease on that content.
// charge is the cost to the quota, as in command.GuestCommitCmd. The returned function wait blocks until this member
// has applied the changes, and must be called once. Both Propose and wait may fail with a *protocol.Refusal.
func (s *StoredSave) Propose(ctx context.Context, changes []entry.Change, charge int64) (wait func(context.Context) error, err error) {
	r := s.receiver
	cmd := command.GuestCommitCmd{Share: s.share.ID, Guest: s.share.Guest, Changes: changes, Charge: charge, Move: s.Move}
	cmd.PersonalNames = s.share.Kind == command.SharePerson && r.Level() >= level.PersonalNames
	cmd.Save = s.Key
	if s.Key.IsZero() {
		rand.Read(cmd.Save[:]) // never fails: crypto/rand aborts the process instead
	}
	sequence, err := r.propose(ctx, cmd)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		outcome, err := r.committer.outcome(ctx, sequence)
		if err != nil {
			return err
		}
		s.revision = outcome.Revision
		return r.outcomeError(s.share, outcome)
	}, nil
}

// Revision returns the revision that the save has created, or 0 if it has created none. It is valid only after the
// wait function from Propose has returned.
func (s *StoredSave) Revision() id.Revision { return s.revision }

// Keep stores the given files from the folder's history on this member, and protects them from garbage
// collection until release is called. Use it for a save that restores old content. Otherwise the old versions could be
// pruned, and their content deleted, before the save is committed.
func (s *StoredSave) Keep(ctx context.Context, files map[chunks.File]bool) (release func(), _ error) {
	r := s.receiver
	o := openObjects(r.opts.Chunks.For(s.share.Folder), r.opts.Peers, s.share.Folder)
	defer o.close()
	p := &plan{copies: files}
	// Fetching the files from other members can be slow, and garbage collection is blocked while a lease is held. So
	// fetch them before taking the long lease. The second call, under that lease, only has to fetch again what was
	// collected in between.
	if err := r.storeCopies(ctx, o, p); err != nil {
		return nil, err
	}
	release = o.store.Lease()
	if err := r.storeCopies(ctx, o, p); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// Abandon records that the save has failed, after storing up to the given number of bytes and proposing the given
// number of changes. A failed save costs no quota, so this work is counted instead towards throttling the share (see
// Receiver.Pace) and towards the next CleanUp.
func (s *StoredSave) Abandon(bytes int64, changes int) {
	s.guest.waste.spend(bytes + int64(changes)*wastePerChange)
	s.guest.abandoned.Add(bytes)
}
