package propose

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// An appended save does not come from the folder's directory, so the queue has the only reference to it.
// Anyone can append one, whether the lane's owner is running, has stopped or does not exist. An owner finds it
// through Lane.Appended, and then treats it like its own proposals. A lane without an owner does that work here.

func (l *Lane) loadAppended() error {
	last, err := l.local.Appended(l.folder)
	l.appended.Store(uint64(last))
	return err
}

// Appended returns the sequence number of the last save that Append has queued, in any run, or 0.
func (l *Lane) Appended() id.Sequence { return id.Sequence(l.appended.Load()) }

// Grown receives when Appended has grown. It is for the lane's owner.
func (l *Lane) Grown() <-chan struct{} { return l.grown }

// HoldAppends makes Append wait until release is called. The owner needs that while it queues saves again,
// because a new one may build on them.
func (l *Lane) HoldAppends() (release func()) {
	l.appendMu.Lock()
	return l.appendMu.Unlock
}

// Append queues changes as a portable commit in a folder's lane. The save stays queued until history has it,
// or the folder is destroyed. It is durable after the next local.DB.Sync.
func (p *Proposer) Append(folder id.Folder, message string, changes []entry.Change) error {
	return p.AppendWithKey(folder, message, command.Key{}, changes)
}

// Key returns the key for a request to this machine, or zero if text is empty or the cluster's level has no keys.
func (p *Proposer) Key(text string) command.Key {
	if text == "" || p.Level() < level.Keys {
		return command.Key{}
	}
	return command.KeyOf(p.opts.Self, text)
}

// AppendWithKey is like Append for a request, whose key may be zero. The queue must not have that key yet.
func (p *Proposer) AppendWithKey(folder id.Folder, message string, key command.Key, changes []entry.Change) error {
	return p.AppendCommit(command.CommitCmd{Folder: folder, Message: message, Key: key, Changes: changes})
}

// AppendCommit is like Append. It uses the Folder, Message, Key, Move and Changes of save.
func (p *Proposer) AppendCommit(save command.CommitCmd) error {
	l, err := p.lane(save.Folder)
	if err != nil {
		return err
	}
	defer l.HoldAppends()()
	tx := l.Begin()
	defer tx.Abort()
	cmd := command.CommitCmd{
		Folder: save.Folder, Origin: command.OriginEdit, Message: save.Message, Changes: save.Changes,
		KeepLastEdit: true, Portable: true, Acked: l.last, Key: save.Key, Move: save.Move,
	}
	oldest, found, err := l.firstQueued(l.acked + 1)
	if err != nil {
		return fmt.Errorf("read the queue: %w", err)
	}
	if found {
		cmd.Acked = oldest.Sequence - 1
	}
	l.acked = cmd.Acked
	body, err := p.Encode(cmd)
	if err != nil {
		return err
	}
	return l.enqueueAppended(l.local.NewBatch(), [][]byte{body.Marshal()})
}

// AppendDurably is like AppendCommit, but returns when the save is durable.
func (p *Proposer) AppendDurably(save command.CommitCmd) error {
	if err := p.AppendCommit(save); err != nil {
		return err
	}
	return p.opts.Local.Sync()
}

// KeepQueued makes the saves in a folder's queue count as appended. Call it when the node stops syncing the folder. The
// queue then has the only reference to them, so a refused one must be proposed again although the lane has no owner.
func (p *Proposer) KeepQueued(folder id.Folder) error {
	l, err := p.lane(folder)
	if err != nil {
		return err
	}
	defer l.HoldAppends()()
	tx := l.Begin()
	defer tx.Abort()
	hasOwnSave := false
	err = l.local.Queue(folder, 1, func(it local.Item) error {
		if save, ok := portableSave(it); ok && !save.IsCarried() {
			hasOwnSave = true
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("read the queue: %w", err)
	}
	if !hasOwnSave {
		return nil
	}
	return l.enqueueAppended(l.local.NewBatch(), nil)
}

// HasAppended reports whether a folder has appended saves that are not in history yet.
func (p *Proposer) HasAppended(folder id.Folder) (bool, error) {
	l := p.existingLane(folder)
	if l == nil {
		return false, nil
	}
	v := p.opts.Machine.View()
	defer v.Close()
	applied, err := v.Lane(p.opts.Self, folder)
	return applied.Last < l.Appended(), err
}

// enqueueAppended commits b with bodies at the end of the queue. The caller must have an open Tx.
func (l *Lane) enqueueAppended(b *local.Batch, bodies [][]byte) error {
	last := l.last
	for _, body := range bodies {
		last++
		b.Enqueue(local.Item{Lane: l.folder, Sequence: last, Body: body})
	}
	b.SetAppended(l.folder, last)
	if err := b.Commit(false); err != nil {
		return fmt.Errorf("queue a save: %w", err)
	}
	l.last = last
	l.appended.Store(uint64(last))
	signal(l.unsynced)
	signal(l.grown)
	return nil
}

// Refusal describes appended saves that the cluster does not take, in a lane that has no owner.
type Refusal struct {
	Folder id.Folder
	Reason string
}

// Refusals returns the lanes whose appended saves wait to be proposed again, in no particular order.
func (p *Proposer) Refusals() (refusals []Refusal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for folder, l := range p.lanes {
		if why := l.refusal.Load(); why != nil && !l.owned.Load() {
			refusals = append(refusals, Refusal{Folder: folder, Reason: *why})
		}
	}
	return refusals
}

// settle takes an applied proposal out of a lane that has no owner. If an owner comes meanwhile, it is left to that.
// All earlier proposals must have finished.
func (l *Lane) settle(ctx context.Context, it local.Item) error {
	if l.isStartingOver() {
		return errStartingOver
	}
	if err := l.proposer.waitForApplied(ctx, l.folder, it.Sequence); err != nil {
		return err
	}
	refused, err := l.checkSave(it)
	if err != nil {
		return err
	}
	if refused {
		if err := l.awaitRetry(ctx); err != nil {
			return err
		}
	}
	tx := l.Begin()
	defer tx.Abort()
	if l.owned.Load() {
		if refused && it.Sequence > l.invalidUpTo { // Later saves must not overtake it.
			l.refused = true
		}
		return nil
	}
	if l.rewind.Load() { // An owner has come and gone, and may have left earlier proposals.
		return errStartingOver
	}
	if refused {
		l.startOver() // The later saves that are under way move too.
		return l.requeueSaves(it.Sequence)
	}
	b := l.local.NewBatch()
	b.Dequeue(l.folder, it.Sequence)
	return b.Commit(false)
}

// checkSave reports whether an applied proposal must be queued again, because it is a save that history lacks
// and that is appended or precedes one that is. It updates the lane's refusal.
func (l *Lane) checkSave(it local.Item) (refused bool, err error) {
	if it.Sequence > l.Appended() {
		return false, nil
	}
	save, ok := portableSave(it)
	if !ok || save.IsCarried() { // The author of a carried save still has it.
		return false, nil
	}
	v := l.proposer.opts.Machine.View()
	defer v.Close()
	inHistory, err := v.In(l.folder).HasCommit(save.ID())
	if err != nil {
		return false, err
	}
	folder, _, err := v.Folder(l.folder)
	if err != nil {
		return false, err
	}
	if inHistory || folder.Destroyed() {
		l.refusal.Store(nil)
		l.retries = 0
		return false, nil
	}
	outcome, _, err := v.Outcome(l.proposer.opts.Self, l.folder, it.Sequence)
	if err != nil {
		return false, err
	}
	why := outcome.Reason
	if why == "" { // The outcome is that of another proposal.
		why = meta.ReasonReused
	}
	l.refusal.Store(&why)
	l.proposer.log.Warn("a save was refused and will be proposed again", "folder", l.folder, "reason", why)
	return true, nil
}

func portableSave(it local.Item) (save command.CommitCmd, ok bool) {
	cmd, _ := Decode(it.Body) // What cannot be decoded is not a save.
	save, _ = cmd.(command.CommitCmd)
	return save, save.Portable
}

// awaitRetry waits for a time that doubles with each refusal, and for as long as the folder can be restored.
// An owner ends the wait.
func (l *Lane) awaitRetry(ctx context.Context) error {
	changed, stop := l.proposer.opts.Machine.WatchRecords()
	defer stop()
	pause := time.NewTimer(min(50*time.Millisecond<<min(l.retries, 16), 10*time.Minute))
	defer pause.Stop()
	l.retries++
	for isDue := false; !l.owned.Load(); {
		v := l.proposer.opts.Machine.View()
		folder, _, err := v.Folder(l.folder)
		_ = v.Close() // It was only read.
		if err != nil {
			return err
		}
		if isDue && !folder.Restorable {
			return nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-pause.C:
			isDue = true
		case <-changed:
		case <-l.claimed:
		}
	}
	return nil
}

// isBlank reports whether body is what a save leaves behind when it is queued again.
func isBlank(body command.Body) bool {
	cmd, _ := body.Command() // What cannot be decoded is not a commit.
	commit, ok := cmd.(command.CommitCmd)
	return ok && commit.Origin == 0
}

// Blank makes b replace a queued proposal with one that uses up its sequence number and is always refused.
func (l *Lane) Blank(b *local.Batch, s id.Sequence) error {
	body, err := command.Encode(command.CommitCmd{Folder: l.folder})
	if err != nil {
		return err
	}
	b.ReplaceQueued(local.Item{Lane: l.folder, Sequence: s, Body: body.Marshal()})
	return nil
}

// MarkAppended makes the proposal count as appended once Commit has committed b. The owner must call it for the copy
// of an appended save, so that the lane keeps that if the owner stops.
func (t *Tx) MarkAppended(b *local.Batch) {
	b.SetAppended(t.lane.folder, t.seq)
	t.appended = true
}

// requeueSaves moves a refused save to the end of the queue, together with the later ones, which may build
// on it. A lane cannot skip a number, so those leave behind commands that are always refused. The caller must
// have an open Tx.
func (l *Lane) requeueSaves(refused id.Sequence) error {
	b := l.local.NewBatch()
	var bodies [][]byte
	err := l.local.Queue(l.folder, refused, func(it local.Item) error {
		if _, ok := portableSave(it); !ok {
			return nil
		}
		bodies = append(bodies, slices.Clone(it.Body))
		return l.Blank(b, it.Sequence)
	})
	if err != nil {
		b.Discard()
		return fmt.Errorf("read the queue: %w", err)
	}
	b.Dequeue(l.folder, refused)
	return l.enqueueAppended(b, bodies)
}
