package transfer

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// A StoredSave is a save of a login or a link, whose content the caller stores by itself. It has the same
// limits and refusals as a guest's. Several can be in progress for one share.
type StoredSave struct {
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
	g := r.guest(share.ID)
	save := &StoredSave{receiver: r, guest: g, share: share}
	if err := save.CleanUp(ctx); err != nil {
		return nil, err
	}
	if err := g.turn.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer g.turn.Release(1)
	// A client that hangs up and tries again must not fill the queue.
	if err := r.opts.Proposer.WaitApplied(ctx, g.proposed); err != nil {
		return nil, err
	}
	return save, nil
}

// CleanUp collects garbage if the share's failed saves have left too much in the store. It is cheap
// otherwise. The caller must not hold a lease.
func (s *StoredSave) CleanUp(ctx context.Context) error {
	// This cannot take guest.turn. Collection waits for the leases of other saves, which need that to end.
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

// Propose queues the changes, whose content must be durable and leased. charge is as in command.GuestCommitCmd.
// wait returns once this member has applied them. Both may fail with a *protocol.Refusal.
func (s *StoredSave) Propose(ctx context.Context, changes []entry.Change, charge int64) (wait func(context.Context) error, err error) {
	r := s.receiver
	cmd := command.GuestCommitCmd{Share: s.share.ID, Guest: s.share.Guest, Changes: changes, Charge: charge}
	rand.Read(cmd.Save[:])                         // never fails: crypto/rand aborts the process instead
	if _, err := command.Encode(cmd); err != nil { // It is too large.
		return nil, refuse(protocol.Invalid)
	}
	if err := s.guest.turn.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer s.guest.turn.Release(1)
	if err := r.propose(ctx, s.guest, cmd); err != nil {
		return nil, err
	}
	sequence := s.guest.proposed
	return func(ctx context.Context) error {
		outcome, err := r.opts.Proposer.Outcome(ctx, sequence)
		if err != nil {
			return err
		}
		s.revision = outcome.Revision
		return r.outcomeError(s.share, outcome)
	}, nil
}

// Revision returns the revision that the save has made, once it has been waited for. It is 0 if there is none.
func (s *StoredSave) Revision() id.Revision { return s.revision }

// Keep makes content from the folder's history durable on this member, and leases it until release is called.
// Its versions could otherwise be pruned before a save that brings them back is committed.
func (s *StoredSave) Keep(ctx context.Context, files map[chunks.File]bool) (release func(), _ error) {
	r := s.receiver
	o := openObjects(r.opts.Chunks.For(s.share.Folder), r.opts.Peers, s.share.Folder)
	defer o.close()
	p := &plan{copies: files}
	// Collection waits for the lease, so the copies are pulled first. The second pass replaces what was collected.
	if err := r.storeCopies(ctx, o, p); err != nil {
		return nil, err
	}
	release = o.store.Lease()
	if err := r.storeCopies(ctx, o, p); err != nil {
		release()
		return nil, err
	}
	if err := o.store.Sync(ctx); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// Abandon accounts for a save that has failed after it may have stored the given bytes and proposed
// the given number of changes.
func (s *StoredSave) Abandon(bytes int64, changes int) {
	s.guest.waste.spend(bytes + int64(changes)*wastePerChange)
	s.guest.abandoned.Add(bytes)
}
