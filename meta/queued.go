package meta

import (
	"errors"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// QueuedCommit is a commit that a node has proposed, or has yet to. It may be carried.
type QueuedCommit struct {
	// Sequence is its place in that node's lane, or 0 if it has none yet.
	Sequence id.Sequence
	command.CommitCmd
}

// ViewWith is like View, but shows the state as if the commits in the queue of node self had been
// replayed on a Fork, in order. They may belong to several folders.
func (m *StateMachine) ViewWith(self id.Node, queue []QueuedCommit) (*View, error) {
	f, err := m.newFork(self)
	if err != nil {
		return nil, err
	}
	copies := map[entry.ID]string{}
	for _, q := range queue {
		if q.Folder != f.head.Folder {
			if err := f.selectFolder(q.Folder); err != nil {
				return nil, errors.Join(err, f.Close())
			}
		}
		result, err := f.replay(q)
		if err != nil {
			return nil, errors.Join(err, f.Close())
		}
		for i := range result.records {
			if x := &result.records[i]; x.CopyOf != entry.Root {
				copies[x.ID] = x.Name
			}
		}
	}
	return &View{d: reader{f.rows}, snap: f.rows, release: f.release, queued: f.queued, copies: copies}, nil
}

// IsProvisional reports whether x is a conflict copy that exists only because ViewWith replayed the queue.
// The final order may give it another name, make it of the other side, or not make it at all.
func (v *View) IsProvisional(x Version) bool {
	name, ok := v.copies[x.ID]
	return ok && name == x.Path.Base()
}

// Queued returns the revisions that ViewWith or a Fork added to the folder, oldest first. The caller must not
// modify the result.
func (v *FolderView) Queued() []Commit { return v.queued }

// SavedAt returns when the revision's changes were made. That is never later than their commit.
func (c Commit) SavedAt() time.Time {
	if c.Saved.IsZero() || c.Saved.After(c.Time) {
		return c.Time
	}
	return c.Saved
}
