package meta

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// Fork is the state at one applied index, plus queued commits that have been replayed on it by the
// ordinary rules. The extra revisions exist only in memory, and may get other numbers when they are
// committed. A Fork is for one goroutine.
//
// A Fork never delays the log or the installation of a snapshot, but it keeps the database's files as
// they were, including a replaced database and versions that have since been purged. Its owner must
// therefore close it when StateMachine.Watch signals, and before the store is closed.
type Fork struct {
	self    id.Node
	rows    *kv.Fork
	release func()
	// head is the newest revision of the folder, and proposed is the last sequence number in the lane
	// of self that the log has applied.
	head     Commit
	proposed id.Sequence
	queued   map[id.Folder][]Commit
	view     *View // nil until it is asked for
}

// Replayed is the effect of one commit on a Fork. The lists are sorted and have no repeats.
type Replayed struct {
	// Touched has the entries that the commit names or that got a new version. Contested has every
	// entry and copy of a conflict of any kind. Both are empty if the commit is known or refused.
	Touched, Contested []entry.ID
	// Known is true if the commit was skipped, because the log or the fork has already applied it.
	Known bool
	// FormerAuthor is true if the commit was applied, and its author's key is no longer that of a member.
	FormerAuthor bool
	// Refusal is the reason why the commit was refused, or empty. The fork remains usable.
	Refusal string
}

// Fork returns a fork of folder f for the queue of node self. The caller must close it.
func (m *StateMachine) Fork(self id.Node, f id.Folder) (*Fork, error) {
	fork, err := m.newFork(self)
	if err != nil {
		return nil, err
	}
	if err := fork.selectFolder(f); err != nil {
		return nil, errors.Join(err, fork.Close())
	}
	return fork, nil
}

func (m *StateMachine) newFork(self id.Node) (*Fork, error) {
	db, release := m.dbs.Acquire()
	rows, err := db.Fork()
	if err != nil {
		release()
		return nil, fmt.Errorf("fork the state: %w", err)
	}
	return &Fork{self: self, rows: rows, release: release, queued: map[id.Folder][]Commit{}}, nil
}

// selectFolder prepares for the commits of a folder.
func (f *Fork) selectFolder(folder id.Folder) error {
	head, err := f.View().In(folder).Head()
	if err != nil {
		return err
	}
	lane, err := f.View().Lane(f.self, folder)
	if err != nil {
		return err
	}
	f.head = head
	f.proposed = lane.Last
	return dropUnfinished(f.rows, folder)
}

// Replay applies the next commit of the queue, in time proportional to its size. After an error, the
// fork can only be closed.
func (f *Fork) Replay(q QueuedCommit) (Replayed, error) {
	result, err := f.replay(q)
	if err != nil {
		return Replayed{}, err
	}
	if result.known {
		return Replayed{Known: true}, nil
	}
	if result.Kind == Refused {
		return Replayed{Refusal: result.Reason}, nil
	}
	var touched, contested []entry.ID
	for i := range q.Changes {
		touched = append(touched, q.Changes[i].ID)
	}
	for i := range result.records {
		touched = append(touched, result.records[i].ID)
	}
	for _, x := range result.conflicts {
		contested = append(contested, x.ID)
		if x.Copy != (entry.ID{}) {
			contested = append(contested, x.Copy)
		}
	}
	return Replayed{Touched: sortedIDs(touched), Contested: sortedIDs(contested), FormerAuthor: result.late}, nil
}

func sortedIDs(ids []entry.ID) []entry.ID {
	slices.SortFunc(ids, func(a, b entry.ID) int { return bytes.Compare(a[:], b[:]) })
	return slices.Compact(ids)
}

func (f *Fork) replay(q QueuedCommit) (commitResult, error) {
	if q.Sequence != 0 && q.Sequence <= f.proposed {
		return commitResult{known: true}, nil
	}
	f.dropView()
	folder := f.head.Folder
	t := newTxn(f.rows, maxBatch)
	defer func() { t.batch.Discard() }()
	e := logEntry{
		env:  Envelope{Node: f.self, Lane: folder, Sequence: q.Sequence},
		time: max(wire.Nanos(f.head.Time), wire.Nanos(q.Saved())),
	}
	result, err := revisionWriter{txn: t, forked: true}.commitCmd(e, q.CommitCmd)
	if err != nil {
		return result, err
	}
	t.endEntry(0)
	if err := t.flush(); err != nil {
		return result, err
	}
	if result.Revision == 0 {
		return result, nil
	}
	f.head, _, err = reader{f.rows}.commit(folder, result.Revision)
	if err != nil {
		return result, err
	}
	f.queued[folder] = append(f.queued[folder], f.head)
	return result, nil
}

// View returns the state with the commits replayed so far, which FolderView.HasCommit and FolderView.Queued
// include. The fork owns the view. It and its trees are valid until the next Replay or Close.
func (f *Fork) View() *View {
	if f.view == nil {
		f.view = &View{d: reader{f.rows}, snap: borrowedRows{f.rows}, release: func() {}, queued: f.queued}
	}
	return f.view
}

// borrowedRows are rows that somebody else closes.
type borrowedRows struct{ kv.Reader }

func (borrowedRows) Close() error { return nil }

func (f *Fork) dropView() {
	if f.view != nil {
		_ = f.view.Close() // Closing borrowed rows cannot fail.
		f.view = nil
	}
}

// Close discards the fork. It must be called exactly once.
func (f *Fork) Close() error {
	f.dropView()
	defer f.release()
	return f.rows.Close()
}
