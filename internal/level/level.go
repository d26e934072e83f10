// Package level numbers the sets of commands, messages and stored formats that releases of Lockstep understand.
//
// A machine works at one level, and writes and sends nothing of a higher one. So a release can sync with
// an older one, and can be replaced by it, until the level is raised. See docs/design/upgrades.md.
package level

import "github.com/lockstep-sync/lockstep/internal/failpoint"

// Level includes everything of the levels below it.
type Level int

// The levels. Never change what one means; add another.
const (
	// Floor is the lowest level at which this program works, and the highest of release 0.5.0.
	Floor Level = 24
	// Aside adds revisions that keep content which was set aside, without making it current.
	Aside Level = 25
	// PersonalNames lets people use protected names in their own folders, and move directories that contain settings.
	PersonalNames Level = 25
	// MachineTitles records the names of machines as they were written.
	MachineTitles Level = 25
	// Moves links the revisions of a move between folders, and lets its undo withdraw what it added.
	Moves Level = 25
	// Keys lets a machine give its own commits the key of a request, so that a repeat has no effect.
	Keys Level = 25
	// FollowedMoves lets what is deleted come back in its directory after that has moved.
	FollowedMoves Level = 25

	// Latest is the highest level that has been defined.
	Latest = Aside
)

// Max returns the highest level at which this program can work. That is Latest, unless a failpoint makes the
// program pose as a later release.
func Max() Level {
	if failpoint.Hit("level/later-release") != nil {
		return Latest + 1
	}
	return Latest
}

// firstNumbered is the lowest level whose homes and backups have the level as their format version.
const firstNumbered Level = 19

// OfFormat returns the level at which this program continues with a home or a backup of the given format version.
// earlier is the version that this kind of data had before firstNumbered. A level only adds to the ones below it, so
// older data is valid at Floor as it is. ok is false if this program cannot read the data.
func OfFormat(format, earlier int) (l Level, ok bool) {
	isNumbered := Level(format) >= firstNumbered && Level(format) <= Max()
	return max(Level(format), Floor), isNumbered || format == earlier
}

// Range holds the levels at which a machine is willing to work: from its present one to its program's highest.
type Range struct{ Min, Max Level }

// Common returns the lowest level that is in both ranges. ok is false if there is none.
func (r Range) Common(other Range) (l Level, ok bool) {
	l = max(r.Min, other.Min)
	return l, l <= min(r.Max, other.Max)
}
