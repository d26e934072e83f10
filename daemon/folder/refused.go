package folder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/control/reason"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// againAfter is the pause before what the cluster has refused twice is proposed again. It doubles
	// each time, up to againMost: all of it goes through the log each time.
	againAfter = 50 * time.Millisecond
	againMost  = 10 * time.Minute
	// oftenRefused is after how many refusals people are told of it.
	oftenRefused = 5
	// packTime is how long a refused version waits for the packer, which has large files within a minute.
	packTime = 2 * time.Minute
)

// ownVersion is what an own proposal made of a path.
type ownVersion struct {
	seq  id.Sequence
	path id.Path
}

// stays reports whether a refused proposal stays in the queue for now. What it put is given up never,
// and proposed again ever more seldom; one after the other, for the later ones may be built on it. mu is held.
func (e *Engine) stays(end *ended, seq id.Sequence, cause string) (bool, error) {
	fl := e.flight[seq]
	if len(fl.changes) == 0 {
		return false, nil // a command, whose giver is told
	}
	now := time.Now()
	if fl.refused.IsZero() {
		fl.refused = now
		e.log.Error("the cluster rejected a proposal from this node", "sequence", uint64(seq), "reason", cause, "changes", len(fl.changes), "before", fl.again)
		if fl.again >= oftenRefused {
			fl.blocked = &reason.Reason{Code: reason.Rejected, Detail: cause}
			for _, c := range fl.changes {
				e.st.postpone(c.Path, postponed{why: whyOutcome, blocked: fl.blocked})
			}
		}
		e.flight[seq] = fl
	}
	if !end.retry.IsZero() {
		return true, nil
	}
	due := fl.refused
	if fl.again > 0 {
		due = due.Add(min(againAfter<<min(fl.again-1, 20), againMost))
	}
	if !due.After(now) && now.Sub(fl.refused) < packTime {
		packs, err := e.packs(seq)
		if err != nil {
			return false, err
		}
		if packs {
			e.wakePacker()
			due = now.Add(retryBusy)
		}
	}
	if due.After(now) {
		end.retry = due
		return true, nil
	}
	return false, nil
}

// packs reports whether the packer is to have a large file that a proposal put. mu is held.
func (e *Engine) packs(seq id.Sequence) (bool, error) {
	for _, c := range e.flight[seq].changes {
		r, ok, err := e.o.Local.Get(e.o.ID, c.Path)
		if err != nil || ok && r.Base.Own == seq && r.Unpacked {
			return err == nil, err
		}
	}
	return false, nil
}

// refused proposes the versions of a refused proposal again, from the queue: the disk may have gone on
// since, and no file hold them any more. What was recorded of the rest is forgotten: those bytes are the
// user's and not in history, so they must not count as known. They are read again; what was deleted or
// moved away comes back. mu is held.
func (e *Engine) refused(b *local.Batch, end *ended, seq id.Sequence, cause string) error {
	d := postponed{why: &reason.Reason{Code: reason.Rejected, Detail: cause}}
	made, err := e.putAgain(seq)
	if err != nil {
		return err
	}
	if len(made.Changes) < len(e.flight[seq].changes) {
		e.compareAll = true
	}
	again := make(map[id.Path]bool, len(made.Changes))
	for _, c := range made.Changes {
		again[c.Path] = true
	}
	drop := func(p id.Path, r local.Row) error {
		if r.Base.Own == seq && !again[p] {
			b.Delete(e.o.ID, p, r)
			e.st.postpone(p, d)
		}
		return nil
	}
	for _, c := range e.flight[seq].changes {
		r, ok, err := e.o.Local.Get(e.o.ID, c.Path)
		if err == nil && ok {
			err = drop(c.Path, r)
		}
		if err == nil && c.Op == meta.OpMove {
			err = e.o.Local.Below(e.o.ID, c.Path, drop)
		}
		if err != nil {
			return err
		}
	}
	if len(made.Changes) == 0 {
		return nil
	}
	end.again, err = e.renumber(b, seq, made)
	return err
}

// notInHistory has a file read again whose move was refused: history does not have it, so its bytes are
// new. Where revisions were dropped it may have had them once all the same, at the new name too, and taken
// as a stale copy the file would be replaced. So the record goes on naming the move, as a change that left
// nothing there, and what is proposed next says that it is built on that. mu is held.
func (e *Engine) notInHistory(x rebasing, p id.Path, old local.Row) {
	e.watch.Requeue(p)
	r := local.Row{Base: old.Base, Entry: meta.Entry{Kind: old.Entry.Kind}, Stat: vfs.Stat{Kind: old.Stat.Kind, Ino: old.Stat.Ino}, File: old.File}
	switch {
	case !x.dropped, old.Entry.Kind == meta.Dir:
		x.b.Delete(e.o.ID, p, old)
		return
	case old.Entry.Kind == meta.File:
		r.Entry.Content = id.Sum(nil)
	}
	e.st.addLineage(p, x.seq)
	x.b.Put(e.o.ID, p, r, &old)
}

// putAgain is what a refused proposal put, as it is proposed again. Its bases may be of numbers that the
// cluster knows otherwise, so there are none but what is proposed again itself: all that was built on one
// version stays one lineage. mu is held.
func (e *Engine) putAgain(seq id.Sequence) (meta.CommitCmd, error) {
	made, err := e.queued(seq)
	if err != nil {
		return made, err
	}
	var puts []meta.Change
	for _, c := range made.Changes {
		if c.Op != meta.OpPut {
			continue
		}
		if held, err := e.holdsBytes(c.Entry); err != nil {
			return made, err
		} else if !held {
			continue // they are in the user's file, which is read again
		}
		if n := e.renumbered[ownVersion{c.Base.Own, c.Path}]; n != 0 {
			c.Base = meta.Base{Own: n}
		} else {
			c.Base, c.Mask = meta.Base{}, meta.FieldsAll
		}
		puts = append(puts, c)
	}
	made.Changes = puts
	return made, nil
}

// renumber returns the proposal that takes a refused one's place. It is to be sent with b, which has what
// is recorded of its versions name the new number. mu is held.
func (e *Engine) renumber(b *local.Batch, seq id.Sequence, made meta.CommitCmd) (*proposal, error) {
	fl := e.flight[seq]
	p := &proposal{tx: e.o.Lane.Begin(), rows: b, message: made.Message, again: fl.again + 1, first: cmp.Or(fl.first, seq)}
	p.changes.puts = made.Changes
	for _, c := range made.Changes {
		r, ok, err := e.o.Local.Get(e.o.ID, c.Path)
		if err != nil {
			p.tx.Abort()
			return nil, err
		}
		if ok && r.Base.Own == seq {
			old := r
			r.Base.Own = p.tx.Sequence()
			b.Put(e.o.ID, c.Path, r, &old)
		}
		e.renumbered[ownVersion{seq, c.Path}] = p.tx.Sequence()
	}
	return p, nil
}

// forgetNumbers drops the new numbers that nothing in the queue can be built on any more: what was
// queued before them is decided. mu is held.
func (e *Engine) forgetNumbers() {
	if len(e.renumbered) == 0 {
		return
	}
	oldest := slices.Min(append(slices.Collect(maps.Keys(e.flight)), math.MaxUint64))
	maps.DeleteFunc(e.renumbered, func(_ ownVersion, now id.Sequence) bool { return now <= oldest })
}

// acceptedTo waits until what the cluster has refused of the proposals up to last is in history. What it
// refuses again and again is told of as blocked.
func (e *Engine) acceptedTo(ctx context.Context, last id.Sequence) error {
	if any, err := e.anyRefused(last); err != nil || !any {
		return err // the rule: the follower, which takes the outcomes, need not be waited for
	}
	return e.until(ctx, func() (bool, error) {
		e.mu.Lock()
		defer e.mu.Unlock()
		for seq, fl := range e.flight {
			if cmp.Or(fl.first, seq) <= last && fl.blocked == nil {
				return false, nil
			}
		}
		return true, nil
	})
}

// anyRefused reports whether one of the proposals up to last, which are decided, was refused.
func (e *Engine) anyRefused(last id.Sequence) (bool, error) {
	v := e.o.Machine.View()
	defer v.Close()
	e.mu.Lock()
	defer e.mu.Unlock()
	for seq, fl := range e.flight {
		if fl.first != 0 && fl.first <= last {
			return true, nil
		}
		if seq > last || len(fl.changes) == 0 {
			continue
		}
		if out, ok, err := v.Outcome(e.o.Self, e.o.ID, seq); err != nil || !ok || out.Entry != fl.hash || out.Kind == meta.Refused {
			return true, err
		}
	}
	return false, nil
}

// queuedCommit reads a commit from the queue; it has no changes if the entry is another command.
func queuedCommit(it local.Item) (body meta.Body, made meta.CommitCmd, err error) {
	if body, err = meta.UnmarshalBody(it.Body); err == nil {
		var cmd meta.Command
		if cmd, err = body.Command(); err == nil {
			made, _ = cmd.(meta.CommitCmd)
		}
	}
	if err != nil {
		err = fmt.Errorf("read the queue at sequence %d: %w", it.Sequence, err)
	}
	return body, made, err
}

// queued is queuedCommit for one number.
func (e *Engine) queued(seq id.Sequence) (made meta.CommitCmd, err error) {
	err = e.o.Local.Queue(e.o.ID, seq, func(it local.Item) error {
		if it.Sequence != seq {
			return errStop
		}
		if _, made, err = queuedCommit(it); err != nil {
			return err
		}
		return errStop
	})
	if errors.Is(err, errStop) {
		err = nil
	}
	return made, err
}

// holdsBytes reports whether a version's bytes are in packs here. Those of large files may be in the
// user's file alone.
func (e *Engine) holdsBytes(x meta.Entry) (bool, error) {
	if x.Kind != meta.File || x.Size < chunks.LocateBytes {
		return true, nil
	}
	n, err := e.o.Chunks.Unpacked(context.Background(), fileOf(x))
	if errors.Is(err, chunks.ErrMissing) {
		return false, nil
	}
	return n == 0, err
}
