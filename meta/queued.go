package meta

import (
	"errors"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// QueuedCommit is a commit that its author has proposed, or has yet to.
type QueuedCommit struct {
	Sequence id.Sequence
	CommitCmd
}

// ViewWith is like View, but shows the state as if the author's queued commits had been applied in
// order. It skips those that really have been. The extra revisions exist only in the view's memory,
// and may get other numbers when they are committed.
func (m *Machine) ViewWith(author id.Node, queue []QueuedCommit) (*View, error) {
	db, release := m.dbs.Acquire()
	fork, err := db.Fork()
	if err != nil {
		release()
		return nil, err
	}
	v := &View{d: reader{fork}, snap: fork, release: release, queued: map[id.Folder][]Commit{}}
	if err := v.replay(fork, author, queue); err != nil {
		return nil, errors.Join(err, v.Close())
	}
	return v, nil
}

func (v *View) replay(fork *kv.Fork, author id.Node, queue []QueuedCommit) error {
	t := newTxn(fork, maxBatch)
	defer func() { t.batch.Discard() }()
	var head Commit
	var lane rowLane
	for _, q := range queue {
		if q.Folder != head.Folder {
			var err1, err2 error
			head, err1 = v.Head(q.Folder)
			lane, err2 = v.d.lane(author, q.Folder)
			v.heads.Clear()
			if err := errors.Join(err1, err2, dropUnfinished(fork, q.Folder)); err != nil {
				return err
			}
		}
		if uint64(q.Sequence) <= lane.Last {
			continue
		}
		e := logEntry{env: Envelope{Node: author, Lane: q.Folder, Sequence: q.Sequence}, time: max(nanos(head.Time), nanos(q.Saved()))}
		out, err := t.runCommit(e, Commit{Folder: q.Folder, Origin: q.Origin, Message: q.Message}, q.apply)
		t.endEntry(0)
		if err := errors.Join(err, t.flush()); err != nil {
			return err
		}
		if out.Revision != 0 {
			if head, _, err = v.d.commit(q.Folder, out.Revision); err != nil {
				return err
			}
			v.queued[q.Folder] = append(v.queued[q.Folder], head)
		}
	}
	return nil
}

// Queued returns the revisions that ViewWith added to a folder, oldest first. The caller must not
// modify the result.
func (v *View) Queued(f id.Folder) []Commit { return v.queued[f] }

// maxSaved is the start of 2100 in Unix seconds.
const maxSaved = 4102444800

// Saved returns when the author saw the last of the changes, or zero if none has a plausible time.
func (cmd CommitCmd) Saved() (last time.Time) {
	for i := range cmd.Changes {
		if t := cmd.Changes[i].Saved; t.Seconds > 0 && t.Seconds < maxSaved && t.Time().After(last) {
			last = t.Time()
		}
	}
	return last
}

// SavedAt returns when the revision's changes were made. That is never later than their commit.
func (c Commit) SavedAt() time.Time {
	if c.Saved.IsZero() || c.Saved.After(c.Time) {
		return c.Time
	}
	return c.Saved
}
