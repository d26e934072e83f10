package propose

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// A save that is under way overtakes a refused one if the folder is restored between the two. The rules then ignore
// its changes to entries that they do not know yet, but history records its ID, so the copy that is queued again
// would count as a repeat. That copy is therefore replaced by a new save of the ignored changes. The others are
// left out, because merging them twice would make conflict copies.
//
// A lane with an owner avoids the case, because such a save waits for the earlier ones. It can only inherit one.

// mustNotOvertake reports whether a proposal is an appended save that builds on an entry which is not in history yet.
func (l *Lane) mustNotOvertake(it local.Item) bool {
	if it.Sequence > l.Appended() {
		return false
	}
	save, _ := portableSave(it)
	v := l.proposer.opts.Machine.View()
	defer v.Close()
	tree := v.In(l.folder).Entries() // After a read error, entries are unknown, which is the safe answer.
	return slices.ContainsFunc(save.Changes, func(c entry.Change) bool {
		if c.Old.Exists() {
			return isPremature(tree, c)
		}
		return isUnknown(tree, c.New.Parent)
	})
}

// renewOvertakers replaces the queued saves that have overtaken next, which is about to be sent alone. All earlier
// proposals must have finished.
func (l *Lane) renewOvertakers(ctx context.Context, next local.Item) error {
	if l.Appended() == 0 { // An owner's own changes are still in its directory.
		return nil
	}
	save, ok := portableSave(next)
	if !ok { // The copy of a refused save may follow, and must be sent alone too.
		l.window.doubt(next.Sequence)
		return nil
	}
	// This need not be the number before next, because a lane may skip some after a recovery.
	previous := l.window.lastConfirmed()
	if err := l.proposer.waitForApplied(ctx, l.folder, previous); err != nil {
		return err
	}
	defer l.HoldAppends()() // An owner may still be making the copies.
	tx := l.Begin()
	defer tx.Abort()
	v := l.proposer.opts.Machine.View()
	defer v.Close()
	applied, err := v.Lane(l.proposer.opts.Self, l.folder)
	if err != nil {
		return err
	}
	inHistory, err := v.In(l.folder).HasCommit(save.ID())
	if err != nil {
		return err
	}
	isSpent := next.Sequence <= max(applied.Last, l.invalidUpTo)
	if isSpent || inHistory || save.IsCarried() {
		return nil
	}
	err = l.local.Queue(l.folder, next.Sequence+1, func(later local.Item) error {
		if later.Sequence > next.Sequence+maxUnsettled { // It cannot have been under way at the same time.
			return errNext
		}
		return l.renewIfIgnored(v, later)
	})
	if errors.Is(err, errNext) {
		return nil
	}
	return err
}

// renewIfIgnored replaces a queued save if history has its ID, but not all of its changes.
func (l *Lane) renewIfIgnored(v *meta.View, it local.Item) error {
	save, ok := portableSave(it)
	if !ok || save.IsCarried() { // The author of a carried save still has it.
		return nil
	}
	inHistory, err := v.In(l.folder).HasCommit(save.ID())
	if err != nil || !inHistory {
		return err
	}
	tree := v.In(l.folder).Entries()
	save.Changes = slices.DeleteFunc(save.Changes, func(c entry.Change) bool { return !isPremature(tree, c) })
	if err := tree.Err(); err != nil || len(save.Changes) == 0 {
		return err
	}
	first := &save.Changes[0] // The ID must change even if all changes remain.
	first.Saved = entry.TimeOf(first.Saved.Time().Add(time.Nanosecond))
	renewed, err := command.Encode(save)
	if err != nil {
		return err
	}
	it.Body = renewed.Marshal()
	b := l.local.NewBatch()
	b.ReplaceQueued(it)
	return b.Commit(true) // Its number already counts as durable.
}

// isPremature reports whether tree has never had the entry of c, or its new parent.
func isPremature(tree rules.Tree, c entry.Change) bool {
	return isUnknown(tree, c.ID) || isUnknown(tree, c.New.Parent)
}

func isUnknown(tree rules.Tree, e entry.ID) bool { return e != entry.Root && tree.Head(e).State == 0 }
