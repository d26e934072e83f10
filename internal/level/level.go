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
	// Floor is the only level of release 0.3.1, which calls it its rules version.
	Floor Level = 18
	// Household adds servers, copies=auto, backups on disks and SFTP servers, and the rules that save disk space.
	Household Level = 19
	// Reach adds the public URL of a machine, and a relay that is not a member.
	Reach Level = 20
	// Devices adds paired devices and their links, logins for one directory, and names as people write them.
	Devices Level = 21
	// Desktop adds the name of the directory that a folder was added from, resting connections, the tail of the
	// Raft log, and more saves of mounts under way at once.
	Desktop Level = 22
	// Witness lets an only voter that went back in time take its history from another machine or from a backup,
	// and remain the only voter. It also adds changes that suspend the shares of a replaced directory.
	Witness Level = 23
	// People adds people, with their own folders and their devices, and backups that hold a folder's only copy.
	People Level = 24
	// Aside adds revisions that keep content which was set aside, without making it current.
	Aside Level = 25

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

// OrFloor returns l, or Floor if l is lower. Data from release 0.3.1 states no level, and so has zero.
func (l Level) OrFloor() Level { return max(l, Floor) }

// Format returns the version number with which data of level l is stored. atFloor is the number that release
// 0.3.1 uses for that kind of data. Above Floor the number is the level, so that each release refuses exactly
// what it cannot read.
func (l Level) Format(atFloor int) int {
	if l <= Floor {
		return atFloor
	}
	return int(l)
}

// OfFormat is the inverse of Format. ok is false if this program cannot read data with that version number.
func OfFormat(format, atFloor int) (l Level, ok bool) {
	if format == atFloor {
		return Floor, true
	}
	l = Level(format)
	return l, l > Floor && l <= Max()
}

// Range holds the levels at which a machine is willing to work: from its present one to its program's highest.
type Range struct{ Min, Max Level }

// Common returns the lowest level that is in both ranges. ok is false if there is none.
func (r Range) Common(other Range) (l Level, ok bool) {
	l = max(r.Min, other.Min)
	return l, l <= min(r.Max, other.Max)
}
