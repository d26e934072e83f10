package guestgate

import (
	"math"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/merge/gitrepo"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// Gate decides which of a guest's changes are sent. It refuses what the owner would. It is not safe for
// concurrent use.
type Gate struct {
	policy *Policy
	// isReader is true if the guest may not save, and paths has the rules for what it may send.
	isReader bool
	paths    meta.GuestPaths
	// room is what remains of the quota in bytes.
	room     int64
	suspects suspects
}

// New returns a Gate. Call ReadRights before using it.
func New(p *Policy) *Gate { return &Gate{policy: p, suspects: suspects{}} }

// ReadRights asks the policy for the guest's rights, and reports whether they have changed.
func (g *Gate) ReadRights() (changed bool) {
	write, room := g.policy.Rights()
	if room < 0 {
		room = math.MaxInt64
	}
	isReader := !write
	paths := g.policy.Paths()
	rulesChanged := isReader != g.isReader || paths != g.paths
	if rulesChanged || room > g.room { // The owner may now take what it has refused.
		clear(g.suspects)
	}
	changed = rulesChanged || room != g.room
	g.isReader = isReader
	g.paths = paths
	g.room = room
	return changed
}

// IsReader reports whether the guest may not save, as of the last call of ReadRights.
func (g *Gate) IsReader() bool { return g.isReader }

// NoteRefused takes the changes of a save that the owner has refused. They are kept back for a while.
func (g *Gate) NoteRefused(refusals []outbox.Refusal) { g.suspects.add(refusals) }

// ForSave returns the filter for one plan of the disk f. queuedCost is the part of the quota, in bytes,
// that the queued saves will take.
func (g *Gate) ForSave(remote *history.Tree, f vfs.FS, queuedCost int64) reconcile.Gate {
	s := save{
		paths: g.paths, remote: remote, repositories: gitrepo.NewFinder(f),
		suspects: g.suspects, room: g.room - queuedCost,
	}
	return s.admit
}

// ForMember returns the filter for a member's plans. It keeps back the changes at the paths that w covers, which
// would otherwise replace or join a person's files that this machine has never had.
func ForMember(w reconcile.Withholding) reconcile.Gate {
	return func(u reconcile.Update, from id.Path) reconcile.Reason {
		leaves := u.Old.Exists() && w.Covers(from, u.Old.Kind)
		arrives := u.New.Exists() && w.Covers(u.Path, u.New.Kind)
		if leaves || arrives {
			return reconcile.Withheld
		}
		return 0
	}
}

// save is the state of a Gate while one save is planned.
type save struct {
	paths        meta.GuestPaths
	remote       *history.Tree
	repositories gitrepo.Finder
	suspects     suspects
	// room is what remains of the quota in bytes, and retried counts the suspect uploads so far.
	room    int64
	retried int
}

// dirTimeCost is set aside with each change, because a plan adds the times of the directories afterwards.
const dirTimeCost = meta.GuestChangeOverhead

// admit returns why the change u, whose entry was at from, must stay out of the save, or 0 if it goes in.
func (s *save) admit(u reconcile.Update, from id.Path) reconcile.Reason {
	if !s.allows(u, from) {
		return reconcile.Forbidden
	}
	cost := outbox.CostOf(u.Old.Entry, u.New.Entry) + dirTimeCost
	if cost > s.room {
		return reconcile.OverQuota
	}

	// The owner refuses a save as a whole. A change that was part of one waits out its pause, and is then
	// tried with fewer others, until those that the owner does take have got through.
	suspect, isSuspect := s.suspects[suspectKey(u.Old.ID, u.Path)]
	if isSuspect && suspect.content == u.New.Content {
		if time.Now().Before(suspect.retryAt) {
			return reconcile.OwnerRefused
		}
		if isUpload(u.Old.Entry, u.New.Entry) {
			if s.retried >= suspect.group {
				return reconcile.OwnerRefused
			}
			s.retried++
		}
	}

	// Only what is admitted counts, so a small change still fits after a large one did not.
	s.room -= cost
	return 0
}

func (s *save) allows(u reconcile.Update, from id.Path) bool {
	if u.Old.Exists() && !s.mayChange(from, u.Old.Kind) {
		return false
	}
	if !u.New.Exists() {
		return true
	}
	arrives := !u.Old.Exists() || u.Old.Location != u.New.Location
	if arrives && meta.MakesSidecar(s.remote, u.New.Location, u.New.Kind) {
		return false
	}
	movesDir := u.Old.Kind == entry.Dir && u.Old.Location != u.New.Location
	if movesDir && !s.paths.MayMove(s.remote, u.Old.ID, u.Path) {
		return false
	}
	return s.mayChange(u.Path, u.New.Kind)
}

func (s *save) mayChange(p id.Path, kind entry.Kind) bool {
	return s.paths.MayChangeIn(s.remote, p, kind) && !s.repositories.Covers(innermostDir(p, kind))
}
