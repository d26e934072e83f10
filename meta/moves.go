package meta

import (
	"encoding/binary"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// hasValidMove reports whether the commit is no part of a move, is part of a copy, or names a known step and another folder.
func (c Commit) hasValidMove() bool {
	isKnownStep := c.Move.Step >= command.MoveArrive && c.Move.Step <= command.MoveWithdraw
	isStepOfMove := isKnownStep && !c.Move.Other.IsZero() && c.Move.Other != c.Folder
	return c.Move.IsZero() || c.Move.IsCopy() || isStepOfMove
}

// MoveCommits returns the folder's part of a move between folders and of its undo, oldest first.
func (v *FolderView) MoveCommits(m command.MoveID) (out []Commit, err error) {
	err = v.d.each(moveKey(v.folder, m, 0), moveKey(v.folder, m, ^id.Revision(0)), func(key, _ []byte) error {
		c, ok, err := v.Commit(id.Revision(binary.BigEndian.Uint64(key[len(key)-8:])))
		if ok {
			out = append(out, c)
		}
		return err
	})
	return out, err
}
