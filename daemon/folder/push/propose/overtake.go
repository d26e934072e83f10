package propose

import (
	"errors"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// A save that is under way overtakes a refused one if the folder is restored between the two. The rules then ignore
// its changes to entries that they do not know yet, but history records its ID, so the copy that requeueSaves has made
// would count as a repeat. That copy is therefore replaced by a new save of the ignored changes. The others are
// left out, because merging them twice would make conflict copies.
//
// An owner queues saves again unchanged, so its lane avoids the case: such a save waits for the earlier ones.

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

// renewOvertaker replaces a queued save if it was accepted in the place of applied, which is then a blank.
// The save has not been sent again, since nothing overlaps with a blank. The caller must have an open Tx.
func (l *Lane) renewOvertaker(applied local.Item) error {
	body, err := command.UnmarshalBody(applied.Body)
	if err != nil || !isBlank(body) {
		return err
	}
	v := l.proposer.opts.Machine.View()
	defer v.Close()
	outcome, found, err := v.Outcome(l.proposer.opts.Self, l.folder, applied.Sequence)
	if err != nil || !found || outcome.Kind == meta.Refused {
		return err
	}
	again, found, err := l.queuedWithHash(applied.Sequence+1, outcome.Entry)
	if err != nil || !found {
		return err
	}
	save, ok := portableSave(again)
	if !ok || save.IsCarried() { // The author of a carried save still has it.
		return nil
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
	again.Body = renewed.Marshal()
	b := l.local.NewBatch()
	b.ReplaceQueued(again)
	return b.Commit(true) // Its number already counts as durable.
}

// isPremature reports whether tree has never had the entry of c, or its new parent.
func isPremature(tree rules.Tree, c entry.Change) bool {
	return isUnknown(tree, c.ID) || isUnknown(tree, c.New.Parent)
}

func isUnknown(tree rules.Tree, e entry.ID) bool { return e != entry.Root && tree.Head(e).State == 0 }

// queuedWithHash returns the first queued proposal from a sequence number on whose body has the given hash.
func (l *Lane) queuedWithHash(from id.Sequence, hash id.Digest) (match local.Item, found bool, err error) {
	err = l.local.Queue(l.folder, from, func(it local.Item) error {
		body, err := command.UnmarshalBody(it.Body)
		if err != nil || body.Hash != hash {
			return err
		}
		match = it
		return errNext
	})
	if errors.Is(err, errNext) {
		return match, true, nil
	}
	return match, false, err
}
