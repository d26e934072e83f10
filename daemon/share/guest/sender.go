package guest

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/daemon/share/transfer"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// avoidAfter is the number of failures to commit after which another member is tried.
const avoidAfter = 3

// admittedAfter is how long an attempt to send a save must last before the warning that the owner's disk is full is
// cleared. A member without room refuses before it reads the upload, so an attempt that lasts this long has been
// admitted.
const admittedAfter = 5 * time.Second

// SenderOptions holds the dependencies of a Sender. All are required.
type SenderOptions struct {
	// Pauses holds back uploads while the folder is paused.
	Pauses Pauses

	Share    *ShareState
	Self     id.Node
	Machine  *meta.StateMachine
	Uploader *transfer.Uploader
	// Local proposes to the private log, and Apply is propose.Proposer.Do.
	Local propose.Sender
	Apply func(context.Context, command.Command) (meta.Outcome, error)
	Log   *slog.Logger
}

// Sender is the propose.Sender of a share's node. It sends each of the folder's saves to the owner first. Only when
// the owner has accepted or refused the save, and the mirror shows the result, does Sender pass the save on to the
// node's own (private) log. To the sync engine, an accepted save then looks as if another machine had committed the
// same changes first. It is safe for concurrent use.
type Sender struct {
	opts   SenderOptions
	share  *ShareState
	folder id.Folder
	// next passes deliveries to Run. They are performed there, and not in Propose, because an upload must continue
	// when a call of Propose times out.
	next chan *delivery

	mu     sync.Mutex
	latest *delivery // guarded by mu
}

// delivery is the job of sending one proposal to the owner. decided is closed once the owner has accepted or refused
// the proposal.
type delivery struct {
	sequence id.Sequence
	body     command.Body
	decided  chan struct{}
}

// NewSender returns a Sender. Saves wait until Run is called.
func NewSender(o SenderOptions) *Sender {
	return &Sender{opts: o, share: o.Share, folder: o.Share.Settings().Folder, next: make(chan *delivery, 1)}
}

// Propose implements propose.Sender.
func (s *Sender) Propose(ctx context.Context, env meta.Envelope, body command.Body) (meta.Outcome, error) {
	if env.Lane == s.folder {
		if err := s.awaitDecision(ctx, env.Sequence, body); err != nil {
			return meta.Outcome{}, err
		}
	}
	return s.opts.Local.Propose(ctx, env, body)
}

var errNotYet = errors.New("an earlier save is being sent")

// awaitDecision sends a proposal to the owner, and waits until the owner has accepted or refused it. Only the folder's
// next proposal in sequence may be sent. For a later one, awaitDecision fails with errNotYet instead of waiting for
// its turn, because the proposer withdraws later proposals if an earlier one is refused.
func (s *Sender) awaitDecision(ctx context.Context, sequence id.Sequence, body command.Body) error {
	if decided, err := s.checkTurn(sequence, body); err != nil || decided {
		return err
	}
	d, err := s.deliveryOf(sequence, body)
	if err != nil {
		return err
	}
	select {
	case <-d.decided:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// checkTurn reports decided if the proposal is already in the private log. Otherwise it returns an error unless the
// proposal is the next in sequence and may be sent to the owner now.
func (s *Sender) checkTurn(sequence id.Sequence, body command.Body) (decided bool, err error) {
	v := s.opts.Machine.View()
	defer v.Close()
	lane, err := v.Lane(s.opts.Self, s.folder)
	switch {
	case err != nil:
		return false, err
	case sequence <= lane.Last:
		return true, nil
	case sequence > lane.Last+1:
		return false, errNotYet
	}
	cmd, err := body.Command()
	if err != nil {
		return false, err
	}
	return false, checkAccepted(sequence, cmd, func(earlier id.Sequence) (meta.Outcome, bool, error) {
		return v.Outcome(s.opts.Self, s.folder, earlier)
	})
}

var errAfterRefusal = errors.New("an earlier save was refused")

// refusalReach is how many earlier proposals checkAccepted searches for a refusal. It must exceed the number of
// proposals that the proposer has in flight for one folder. A save that is further behind a refusal is held back by
// the proposer itself.
const refusalReach = 16

// checkAccepted returns errAfterRefusal for a save that was queued behind a save which the owner has refused. Such a
// save may build on the refused changes, so it must not be sent, and the outbox is about to replace it with an empty
// command.
//
// Those empty commands pass the check. So do saves that were queued after the outbox had seen the refusal, which is
// the case if their Acked has reached the refused save.
func checkAccepted(
	sequence id.Sequence, cmd command.Command, outcomeOf func(id.Sequence) (meta.Outcome, bool, error),
) error {
	save, ok := cmd.(command.CommitCmd)
	if !ok || len(command.Edits(save)) == 0 {
		return nil
	}
	for earlier := sequence - 1; earlier > save.Acked && sequence-earlier <= refusalReach; earlier-- {
		outcome, _, err := outcomeOf(earlier)
		if err != nil {
			return err
		}
		if outcome.Reason == meta.ReasonOwnerRefused {
			return errAfterRefusal
		}
	}
	return nil
}

// deliveryOf returns the delivery of a proposal, and starts it unless an earlier call has. It fails with errNotYet
// while a different proposal is being delivered.
func (s *Sender) deliveryOf(sequence id.Sequence, body command.Body) (*delivery, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d := s.latest; d != nil {
		if d.sequence == sequence && d.body.Hash == body.Hash {
			return d, nil
		}
		select {
		case <-d.decided:
		default:
			return nil, errNotYet
		}
	}
	s.latest = &delivery{sequence: sequence, body: body, decided: make(chan struct{})}
	s.next <- s.latest // cannot block: the previous delivery is decided, so Run has received it
	return s.latest, nil
}

// Run delivers saves until ctx is done, and then returns nil. It fails only if this machine's stores do.
func (s *Sender) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case d := <-s.next:
			err := s.deliver(ctx, d.body)
			if ctx.Err() != nil {
				return nil
			}
			if err != nil {
				return err
			}
			close(d.decided)
		}
	}
}

// deliver sends the save in body to the owner, and retries until the owner has accepted or refused it. It does nothing
// for a command that changes no files. Such a command goes straight to the private log, where the mirror refuses it.
func (s *Sender) deliver(ctx context.Context, body command.Body) error {
	cmd, err := body.Command()
	if err != nil {
		return err
	}
	save, ok := cmd.(command.CommitCmd)
	if !ok || len(save.Changes) == 0 {
		return nil
	}
	// A guest can send only ordinary edits of files. This save is something else: a transaction, or a request to
	// forget paths.
	if len(command.Edits(save)) == 0 {
		return s.refuse(ctx, save, protocol.Forbidden)
	}
	pause := spreadPauses(minRetry, maxRetry)
	for failures := 1; ; failures++ {
		if err := s.opts.Pauses.AwaitResumed(ctx, save.Folder); err != nil {
			return err
		}
		now, err := s.share.until(ctx, func(now state) bool { return now.standing == current })
		if err != nil {
			return err
		}
		admitted := time.AfterFunc(admittedAfter, func() { s.share.setOwnerFull(false) })
		unpaused, cancel := s.opts.Pauses.UntilPaused(ctx, save.Folder)
		err = s.send(unpaused, now.client, save)
		interrupted := unpaused.Err() != nil
		cancel()
		admitted.Stop()
		s.share.setOwnerFull(errors.Is(err, transfer.ErrNoSpace))
		if err == nil {
			return nil
		}
		refusal, refused := errors.AsType[*protocol.Refusal](err)
		switch {
		case interrupted && ctx.Err() == nil:
			// The folder was paused during the upload. That is not the member's fault, so skip the backoff.
			continue
		case refused && !concernsShare(refusal.Code):
			return s.refuse(ctx, save, refusal.Code)
		case refused:
			// The whole share was refused. Make the Link ask again, so that it gets the same refusal and records it.
			s.share.Retry()
		case failures%avoidAfter == 0:
			s.opts.Log.Warn("cannot send a save to the owner; trying again", "error", err)
			s.share.avoid(now.client.Member())
		}
		s.sleep(ctx, pause.NextBackOff(), now.client)
	}
}

// concernsShare reports whether a refusal applies to the whole share, and not to one save. The save then stays queued
// instead of being dropped, because the owner may resume or extend the share.
func concernsShare(code protocol.Code) bool {
	ended := []protocol.Code{protocol.UnknownGuest, protocol.Revoked, protocol.Expired, protocol.Suspended, protocol.Diverged}
	return slices.Contains(ended, code)
}

// send commits a save, and waits until the mirror has it.
func (s *Sender) send(ctx context.Context, client *protocol.Client, save command.CommitCmd) error {
	receipt, err := s.opts.Uploader.Send(ctx, client, save)
	if err != nil {
		return err
	}
	if err := failpoint.Hit("share/acknowledged"); err != nil {
		return err
	}
	// Stop waiting if the Link switches to another connection. The receipt's revision number holds only for the member
	// that issued it, and another member's history may have diverged.
	ctx, stop := s.share.while(ctx, func(now state) bool { return now.client == client })
	defer stop()
	return s.awaitRevision(ctx, receipt.Revision)
}

// refuse records in the mirror that a save was refused. When the save then reaches the private log, it is refused
// there too, which makes the sync engine drop it and compare its files with the disk again.
func (s *Sender) refuse(ctx context.Context, save command.CommitCmd, code protocol.Code) error {
	s.opts.Log.Warn("the owner has refused a save; its files stay on this machine", "code", string(code), "changes", len(save.Changes))
	s.share.update(func(now *state) { now.saveRefusal = code })
	if code == protocol.ReadOnly || code == protocol.OverQuota {
		// Fetch the current grant first, so that the engine knows the new rights and does not queue the same save
		// again. If the owner has become unreachable, the grant arrives with the next connection.
		_ = s.share.Confirm(ctx)
	}
	_, err := s.opts.Apply(ctx, command.MirrorCmd{Folder: s.folder, Refused: save.ID()})
	return err
}

// sleep waits for the duration d, but returns early if the Link stops using client.
func (s *Sender) sleep(ctx context.Context, d time.Duration, client *protocol.Client) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	_, _ = s.share.until(ctx, func(now state) bool { return now.client != client })
}

// awaitRevision waits until the mirror has one of the owner's revisions.
func (s *Sender) awaitRevision(ctx context.Context, revision uint64) error {
	applied, stop := s.opts.Machine.Watch()
	defer stop()
	for {
		v := s.opts.Machine.View()
		cursor, err := v.In(s.folder).MirrorCursor()
		if err := errors.Join(err, v.Close()); err != nil || uint64(cursor.Revision) >= revision {
			return err
		}
		select {
		case <-applied:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Pauses tells when a folder is paused on this machine. *peers.Pauses implements it.
type Pauses interface {
	AwaitResumed(ctx context.Context, f id.Folder) error
	UntilPaused(ctx context.Context, f id.Folder) (context.Context, context.CancelFunc)
}
