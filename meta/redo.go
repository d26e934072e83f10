package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// Redo returns commands that repeat the effect of commit c on another history, as edits. tree must have c. There
// are several commands if one would be too large. Versions that were pruned or purged are left out. The caller must
// check tree.Err.
func Redo(tree *history.Tree, c Commit) []command.CommitCmd {
	if c.Origin == command.OriginSetAside {
		return redoSetAside(tree, c)
	}
	origin := command.OriginEdit
	if c.Origin == command.OriginForget {
		origin = command.OriginForget
	}
	var changes []entry.Change
	for p := range tree.Between(c.Revision, c.Revision) {
		after := tree.Get(p)
		before := tree.At(p.ID, p.Revision-1)
		change := entry.Change{ID: p.ID, Version: after.Version.Version, Base: before.Version.Version, Saved: after.Saved}
		deletesAgain := c.Move.Step == command.MoveWithdraw && before.State == entry.Deleted && !after.IsLive()
		if before.IsLive() || deletesAgain {
			change.Old = before.Entry
		}
		if after.IsLive() {
			change.New = after.Entry
		}
		if after.Purged || change.Old == change.New || change.Check() != nil {
			continue
		}
		// The other history may have a directory of this name too, and the rules would merge the two.
		change.Doubtful = before.State == 0 && change.New.Kind == entry.Dir
		changes = append(changes, change)
	}
	plain := command.CommitCmd{Folder: c.Folder, Origin: origin, Message: c.Message}
	step := plain
	step.Move = c.Move
	if c.Move.Step != command.MoveWithdraw {
		return splitCommit(step, changes)
	}
	// A machine may repeat the commits of several authors in its own name, and could then withdraw more than c did.
	var withdrawn, others []entry.Change
	for _, change := range changes {
		if tree.WasWithdrawn(change.ID, c.Revision) {
			withdrawn = append(withdrawn, change)
		} else {
			others = append(others, change)
		}
	}
	return slices.Concat(splitCommit(step, withdrawn), splitCommit(plain, others))
}

// splitCommit spreads changes over as many copies of empty as they need.
func splitCommit(empty command.CommitCmd, changes []entry.Change) (out []command.CommitCmd) {
	size := 0
	for _, change := range changes {
		size += command.ChangeSize(change)
		if len(out) == 0 || size > command.MaxChangeBytes || len(out[len(out)-1].Changes) == command.MaxChanges {
			out = append(out, empty)
			size = command.ChangeSize(change)
		}
		last := &out[len(out)-1]
		last.Changes = append(last.Changes, change)
	}
	return out
}
