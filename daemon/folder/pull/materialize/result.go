package materialize

import (
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// State is the outcome of an operation on the disk. The zero State means that it is not known yet.
type State uint8

// States. Stale and NoSpace are set only by package pull.
const (
	// Done means that the operation was carried out.
	Done State = iota + 1
	// Stale means that the operation no longer fits, was canceled or depends on one that failed.
	// It must be planned again.
	Stale
	// Raced means that the path was not in the expected state or that the item was not
	// confirmed. The user's change is intact, and the caller should rescan the path.
	Raced
	// Busy means that the file is in use or that a directory to be removed is not empty.
	// Nothing changed, and the caller should retry later.
	Busy
	// Missing means that no online peer has the content.
	Missing
	// Blocked means that an error or an obstacle needs the user's attention. The path is unchanged.
	Blocked
	// NoSpace is like Blocked, for a full disk.
	NoSpace
)

// String returns the lowercase name of the state.
func (s State) String() string {
	switch s {
	case Done:
		return "done"
	case Stale:
		return "stale"
	case Raced:
		return "raced"
	case Busy:
		return "busy"
	case Missing:
		return "missing"
	case Blocked:
		return "blocked"
	case NoSpace:
		return "no space"
	}
	return "unknown state"
}

// Result is what became of one operation on the disk.
type Result struct {
	State State
	// Stat is the stat to record with the new version if State is Done. It is zero for a deletion.
	Stat vfs.Stat
	// Rescan is set if State is Done but the user may already have changed the entry. The
	// caller should record Stat and then rescan the path.
	Rescan bool
	// Displaced is the location of the displaced file, if any, until Sweep removes it.
	Displaced id.Path
	// Err is the cause if the Executor could not carry out the operation.
	Err error
	// Reason explains a failure to the user. Package pull adds it to every failure that it returns.
	Reason *reason.Reason
}

// Failed reports whether the outcome is known and is not Done.
func (r *Result) Failed() bool { return r.State > Done }
