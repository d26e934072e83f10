package folder

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/merge/gitrepo"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// GuestPolicy applies to a folder that another person has shared with this machine.
type GuestPolicy struct {
	// Trusted lets the owner install symlinks, Git directories, hooks, sidecars and executable files.
	Trusted bool
	// Rights reports whether the guest may save, and how many bytes of its quota remain, or -1 if there
	// is no quota. The engine subtracts what it has queued. It must not block. Call Engine.RightsChanged
	// when the result changes.
	Rights func() (write bool, room int64)
	// AllowsHooks reports whether the owner takes hooks from the guest. It is like Rights, but may be nil.
	AllowsHooks func() bool
	// OfferFiles is called when the engine starts, once the chunk store knows its files and before any is replaced.
	// It returns when the owner has had the chance to get content that it has lost. It may be nil.
	OfferFiles func(context.Context) error
}

// Paths returns the rules for what the guest may send. Hooks also need trust: a guest that withholds
// them cannot keep them in sync, and the owner must not be able to end the withholding.
func (g *GuestPolicy) Paths() meta.GuestPaths {
	return meta.GuestPaths{AllowHooks: g.Trusted && g.AllowsHooks != nil && g.AllowsHooks()}
}

var errOwnerOnly = errors.New("only the folder's owner can do that")

// RightsChanged has the folder call GuestPolicy.Rights again. It does not block.
func (e *Engine) RightsChanged() { raise(e.rightsChanged) }

// KeepsBack reports whether a guest's change is not sent for the given reason. It does not block.
func (e *Engine) KeepsBack(code reason.Code) bool {
	for _, cause := range e.board.get().local.Refused {
		if cause.Is(code) {
			return true
		}
	}
	return false
}

// receiveOnly reports whether local changes stay local.
func (e *Engine) receiveOnly() bool { return e.opts.Mode == ModeReceive || e.isReader.Load() }

// mode returns Options.Mode, or ModeReceive for a guest that may only read.
func (e *Engine) mode() Mode {
	if e.receiveOnly() {
		return ModeReceive
	}
	return e.opts.Mode
}

// readRights runs on the loop, or before it starts.
func (e *Engine) readRights() {
	if e.opts.Guest == nil {
		return
	}
	write, room := e.opts.Guest.Rights()
	if room < 0 {
		room = math.MaxInt64
	}
	changed := write == e.isReader.Load()
	paths := e.opts.Guest.Paths()
	if changed || room > e.room || paths != e.guestPaths {
		clear(e.suspects)
	}
	if changed {
		e.isReader.Store(!write)
		e.ingester.SetReceiveOnly(e.receiveOnly())
	}
	if changed || room != e.room || paths != e.guestPaths {
		e.guestPaths = paths
		e.room = room
		e.ingester.Retry()
	}
}

// isPrivate reports whether p is ignored, although the other party has put the entry e there. What the
// user writes to such a path is never sent, as if there were no such entry.
func (e *Engine) isPrivate(p id.Path, isDir bool, at entry.ID) bool {
	rule := e.watch.Rule(p, isDir)
	if !rule.Ignored() || !e.ws.IsForeign(at) {
		return false
	}
	if !rule.Rule.Unusable() {
		return true
	}
	f, err := e.ws.Open() // An ignore file that has not arrived hides those that have.
	if err != nil {
		return true
	}
	defer f.Close()
	return e.watch.RuleOnDisk(f, p, isDir).Ignored()
}

// maySendLateWrite reports whether a write to the replaced file of an entry may be proposed.
func (e *Engine) maySendLateWrite(p id.Path, at entry.ID) bool {
	if e.opts.Guest != nil && !e.opts.Guest.Paths().MayChange(p, entry.File) {
		return false
	}
	return !e.receiveOnly() && !e.isPrivate(p, false, at)
}

// gate decides which of a guest's changes go into one save. It refuses what the owner would.
type gate struct {
	paths        meta.GuestPaths
	remote       *history.Tree
	repositories gitrepo.Finder
	suspects     suspects
	// room is what remains of the quota in bytes, and retried counts the suspect uploads so far.
	room    int64
	retried int
}

// newGate returns the gate for a plan of the disk f.
func (l *loop) newGate(t trees, f vfs.FS) reconcile.Gate {
	g := gate{
		paths: l.guestPaths, remote: t.remote, repositories: gitrepo.NewFinder(f),
		suspects: l.suspects, room: l.room - l.outbox.Cost(),
	}
	return g.admit
}

// dirTimeCost is set aside with each change, because a plan adds the times of the directories afterwards.
const dirTimeCost = meta.GuestChangeOverhead

func (g *gate) admit(u reconcile.Update, from id.Path) reconcile.Reason {
	if !g.allows(u, from) {
		return reconcile.Forbidden
	}
	cost := outbox.CostOf(u.Old.Entry, u.New.Entry) + dirTimeCost
	if cost > g.room {
		return reconcile.OverQuota
	}
	s, isSuspect := g.suspects[suspectKey(u.Old.ID, u.Path)]
	if isSuspect && s.content == u.New.Content {
		if time.Now().Before(s.retryAt) {
			return reconcile.OwnerRefused
		}
		if isUpload(u.Old.Entry, u.New.Entry) {
			if g.retried >= s.group {
				return reconcile.OwnerRefused
			}
			g.retried++
		}
	}
	g.room -= cost
	return 0
}

func (g *gate) allows(u reconcile.Update, from id.Path) bool {
	if u.Old.Exists() && !g.mayChange(from, u.Old.Kind) {
		return false
	}
	if !u.New.Exists() {
		return true
	}
	arrives := !u.Old.Exists() || u.Old.Location != u.New.Location
	if arrives && meta.MakesSidecar(g.remote, u.New.Location, u.New.Kind) {
		return false
	}
	movesDir := u.Old.Kind == entry.Dir && u.Old.Location != u.New.Location
	if movesDir && !g.paths.MayMove(g.remote, u.Old.ID, u.Path) {
		return false
	}
	return g.mayChange(u.Path, u.New.Kind)
}

func (g *gate) mayChange(p id.Path, kind entry.Kind) bool {
	return g.paths.MayChangeIn(g.remote, p, kind) && !g.repositories.Covers(innermostDir(p, kind))
}

// innermostDir returns p if it is a directory, and otherwise its parent.
func innermostDir(p id.Path, kind entry.Kind) id.Path {
	if kind == entry.Dir {
		return p
	}
	return p.Dir()
}

// suspects has the changes that may be why the owner has refused a save. The owner does not say which
// it was, so they are tried again in ever smaller groups and after ever longer pauses.
type suspects map[suspectID]suspect

// suspectID is the entry of a change, or its path if it creates one.
type suspectID struct {
	entry entry.ID
	path  id.Path
}

func suspectKey(existing entry.ID, p id.Path) suspectID {
	if existing != entry.Root {
		return suspectID{entry: existing}
	}
	return suspectID{path: p}
}

type suspect struct {
	// content is what was refused. Other content is tried at once.
	content entry.Content
	pause   time.Duration
	retryAt time.Time
	// group is the number of suspect uploads that one save may have.
	group int
}

const (
	minRefusalPause, maxRefusalPause = time.Second, time.Hour
	// refusalFactor is how much the pause grows and the group shrinks with each refusal.
	refusalFactor = 4
)

// isUpload reports whether a change only brings new content, so that it can be left out of its save.
func isUpload(old, next entry.Entry) bool {
	moves := old.Exists() && old.Location != next.Location
	return next.Kind == entry.File && old.Content != next.Content && !moves
}

// add notes a refused save. If it has uploads, only they are suspected.
func (s suspects) add(refusals []outbox.Refusal) {
	now := time.Now()
	for key, old := range s {
		if now.Sub(old.retryAt) > maxRefusalPause {
			delete(s, key)
		}
	}
	uploads := slices.DeleteFunc(slices.Clone(refusals), func(r outbox.Refusal) bool { return !isUpload(r.Old, r.New) })
	if len(uploads) > 0 {
		refusals = uploads
	}
	for _, r := range refusals {
		key := suspectKey(entry.Root, r.Path)
		if r.Old.Exists() {
			key = suspectKey(r.ID, r.Path)
		}
		pause := min(max(refusalFactor*s[key].pause, minRefusalPause), maxRefusalPause)
		s[key] = suspect{content: r.New.Content, pause: pause, retryAt: now.Add(pause), group: max(len(uploads)/refusalFactor, 1)}
	}
}

// followRefusals compares the folder with history again if the outbox has withdrawn its saves.
func (l *loop) followRefusals() {
	refusals, withdrawn := l.outbox.TakeRefusals()
	if !withdrawn {
		return
	}
	l.ws.Log.Warn("the folder's owner has refused a save; its changes stay on this machine", "changes", len(refusals))
	l.withdrawals++
	l.suspects.add(refusals)
	l.pulls.RecheckAll()
	l.watch.RecheckTree("")
}
