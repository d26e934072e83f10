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

// admittedAfter is how long an attempt must last to show that the member has room for it. One that has none
// says so before the upload.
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

// Sender is the propose.Sender of a share's node. It lets a save into the private log only once the owner
// has decided it and the mirror shows the result. To the engine, that is a save which another machine has
// committed first. It is safe for concurrent use.
type Sender struct {
	opts   SenderOptions
	share  *ShareState
	folder id.Folder
	// next passes deliveries to Run. An upload can take longer than any call of Propose.
	next chan *delivery

	mu     sync.Mutex
	latest *delivery // guarded by mu
}

// delivery is the work of having the owner decide one proposal.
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

// awaitDecision waits for the delivery of the lane's next proposal. It fails for a later one instead of
// waiting for its turn, because the proposer withdraws that if an earlier one is refused.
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

// checkTurn fails unless a proposal may be delivered now, or has been decided.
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

// refusalReach exceeds the number of proposals that a lane sends at once. The lane itself holds back
// those that follow a refusal at a greater distance.
const refusalReach = 16

// checkAccepted fails for a save that was queued behind one that the owner has refused. It may build on
// that one, and the outbox is about to replace it with an empty command. Those pass, as do the saves that
// were queued after the outbox had seen the refusal.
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

// deliveryOf starts a delivery, unless that has been done.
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
	s.next <- s.latest // Run has taken the previous one.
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

// deliver has the owner decide body, if that changes files. The mirror refuses the other commands.
func (s *Sender) deliver(ctx context.Context, body command.Body) error {
	cmd, err := body.Command()
	if err != nil {
		return err
	}
	save, ok := cmd.(command.CommitCmd)
	if !ok || len(save.Changes) == 0 {
		return nil
	}
	if len(command.Edits(save)) == 0 { // A transaction, or paths that are forgotten.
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
		case interrupted && ctx.Err() == nil: // by a pause, which is not the member's fault
			continue
		case refused && !concernsShare(refusal.Code):
			return s.refuse(ctx, save, refusal.Code)
		case refused:
			s.share.Retry() // The feed finds out the same.
		case failures%avoidAfter == 0:
			s.opts.Log.Warn("cannot send a save to the owner; trying again", "error", err)
			s.share.avoid(now.client.Member())
		}
		s.sleep(ctx, pause.NextBackOff(), now.client)
	}
}

// concernsShare reports whether a refusal is about the whole share. The save then stays queued, since a
// share can be resumed.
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
	// The revision means nothing to another member, whose history may have diverged.
	ctx, stop := s.share.while(ctx, func(now state) bool { return now.client == client })
	defer stop()
	return s.awaitRevision(ctx, receipt.Revision)
}

// refuse makes the mirror refuse a save, so that the engine drops it and compares its files again.
func (s *Sender) refuse(ctx context.Context, save command.CommitCmd, code protocol.Code) error {
	s.opts.Log.Warn("the owner has refused a save; its files stay on this machine", "code", string(code), "changes", len(save.Changes))
	s.share.update(func(now *state) { now.saveRefusal = code })
	if code == protocol.ReadOnly || code == protocol.OverQuota {
		// The engine needs the new rights first. If the owner is gone by now, they come later.
		_ = s.share.Confirm(ctx)
	}
	_, err := s.opts.Apply(ctx, command.MirrorCmd{Folder: s.folder, Refused: save.ID()})
	return err
}

// sleep waits for d, or until the link has given up on client.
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
