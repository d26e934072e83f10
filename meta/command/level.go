package command

import (
	"github.com/lockstep-sync/lockstep/internal/level"
)

// addition is a command, a field or a value that machines below some level cannot read, or would misunderstand.
type addition struct {
	level  level.Level
	usedBy func(Command) bool
}

// additions lists all that commands have gained since level.Floor.
var additions = []addition{
	{level.Aside, setsAside},
	{level.PersonalNames, usesPersonalNames},
	{level.MachineTitles, hasMachineTitle},
	{level.Keys, hasKey},
	{level.FollowedMoves, followsMoves},
	{level.Moves, isPartOfMove},
}

func isPartOfMove(c Command) bool {
	switch c := c.(type) {
	case CommitCmd:
		return !c.Move.IsZero()
	case GuestCommitCmd:
		return !c.Move.IsZero()
	}
	return false
}

func followsMoves(c Command) bool {
	rollback, ok := c.(RollbackCmd)
	return ok && rollback.Follow
}

func hasKey(c Command) bool {
	switch c := c.(type) {
	case CommitCmd:
		return !c.Key.IsZero()
	case RollbackCmd:
		return !c.Key.IsZero()
	}
	return false
}

func setsAside(c Command) bool {
	commit, ok := c.(CommitCmd)
	return ok && commit.Origin == OriginSetAside
}

func usesPersonalNames(c Command) bool {
	save, ok := c.(GuestCommitCmd)
	return ok && save.PersonalNames
}

func hasMachineTitle(c Command) bool {
	switch c := c.(type) {
	case NodeCmd:
		return c.Record.Title != ""
	case ClusterCmd:
		return c.First.Title != ""
	}
	return false
}

// Requires returns the lowest level at which c may be queued or sent.
func Requires(c Command) level.Level {
	required := level.Floor
	for _, a := range additions {
		if a.usedBy(c) {
			required = max(required, a.level)
		}
	}
	return required
}
