package history

import (
	"cmp"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// A move between folders is one change to whoever may read both. Anyone else sees an addition or a deletion, and learns
// nothing of the other folder.

// ShowingMovesBetween returns l for a share's holder, who may read the given folders. It needs no Close.
func (l *Library) ShowingMovesBetween(folders []id.Folder) *Library {
	current := *l.current
	current.readable = folders
	showing := *l
	showing.current = &current
	return &showing
}

// moveOf returns nil unless c is part of a move whose other folder the client may know. The answer only chooses words, so
// a state that cannot be read counts as no.
func (s *reader) moveOf(v *meta.View, c meta.Commit) *api.FolderMove {
	if c.Move.IsZero() {
		return nil
	}
	isPrivate := s.source.isPrivate
	if s.isForShares {
		if !slices.Contains(s.readable, c.Move.Other) {
			return nil
		}
		isPrivate = func(meta.Folder) bool { return false }
	}
	other, ok, err := revisions.OtherFolder(v, c, isPrivate)
	if err != nil || !ok {
		return nil
	}
	own, _, err := v.Folder(c.Folder)
	if err != nil {
		return nil
	}
	move := &api.FolderMove{ID: c.Move.ID.String(), From: own.Name, To: other.Name, Back: c.Move.Step.IsUndo()}
	if c.Move.Step.Adds() {
		move.From, move.To = move.To, move.From
	}
	return move
}

// recentMoves turns the recent changes that belong to a move, or to its undo, into one.
type recentMoves struct {
	rows map[api.FolderMove]*api.RecentChange
	// order has the keys of rows as they were found.
	order []api.FolderMove
}

// take returns the changes of a folder without those that are part of a move, and keeps those for all.
func (m *recentMoves) take(h *folderHead, changes []api.RecentChange) (others []api.RecentChange, _ error) {
	for _, change := range changes {
		revision := id.Revision(change.Revision)
		for _, queued := range h.folder.Queued() {
			if revisions.SaveID(queued) == change.Revision {
				revision = queued.Revision
			}
		}
		c, _, err := h.folder.Commit(revision)
		if err != nil {
			return nil, err
		}
		if change.Move = h.reader.moveOf(h.view, c); change.Move == nil {
			others = append(others, change)
		} else {
			m.add(change)
		}
	}
	return others, nil
}

// add describes a move by what has arrived. Only if nothing of that is news, it does so by what has left.
func (m *recentMoves) add(change api.RecentChange) {
	if m.rows == nil {
		m.rows = map[api.FolderMove]*api.RecentChange{}
	}
	move := *change.Move
	row := m.rows[move]
	switch {
	case row == nil:
		m.order = append(m.order, move)
		m.rows[move] = &change
	case row.Folder == change.Folder:
		addToBurst(row, change)
	case change.Folder == move.To:
		*row = change
	}
}

// addToBurst makes row a burst that includes an older change.
func addToBurst(row *api.RecentChange, older api.RecentChange) {
	dir := directoryOf(*row)
	for !directoryOf(older).Within(dir) {
		dir = dir.Dir()
	}
	*row = api.RecentChange{
		Folder: row.Folder, Count: max(row.Count, 1) + max(older.Count, 1), IsEstimate: row.IsEstimate || older.IsEstimate,
		FirstRevision: cmp.Or(older.FirstRevision, older.Revision),
		LogVersion: api.LogVersion{
			Revision: row.Revision, Time: row.Time, Node: row.Node, Save: row.Save, Move: row.Move, Action: row.Action,
			Kind: entry.Dir.String(),
		},
	}
	row.Path, row.PathB64 = api.EncodePath(string(dir))
}

// directoryOf returns the directory that has all the files of a change.
func directoryOf(change api.RecentChange) id.Path {
	path, _ := api.DecodePath(change.Path, change.PathB64) // EncodePath has made them.
	if change.Count > 0 {
		return id.Path(path)
	}
	return id.Path(path).Dir()
}

// all returns one change for each move.
func (m *recentMoves) all() (res api.RecentResult) {
	for _, move := range m.order {
		res.Items = append(res.Items, *m.rows[move])
	}
	return res
}
