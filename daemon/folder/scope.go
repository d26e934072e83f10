package folder

import (
	"sync/atomic"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/guestgate"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/vacate"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// scope says which paths this node syncs, and in which direction. It is safe for concurrent use.
type scope struct {
	ws    *workspace.Workspace
	watch *watcher.Watcher
	// configured, only, readOnly and guest are Options.Mode, Only, ReadOnly and Guest.
	configured Mode
	only       *ignore.Only
	readOnly   bool
	guest      *guestgate.Policy
	// level returns the level at which the node works.
	level func() level.Level

	// selection is only without what the local ignore rules match, once loadLocalRules has read them.
	selection atomic.Pointer[ignore.Only]
	// isReader is true for a guest that may not save. The loop keeps it current.
	isReader atomic.Bool
}

func newScope(ws *workspace.Workspace, watch *watcher.Watcher, o Options) *scope {
	s := &scope{ws: ws, watch: watch, configured: o.Mode, only: o.Only, readOnly: o.ReadOnly, guest: o.Guest, level: o.Lane.Level}
	s.selection.Store(o.Only)
	return s
}

// policy returns the planner's policy. Call loadLocalRules first.
func (s *scope) policy() reconcile.Policy {
	p := reconcile.Policy{ReceiveOnly: s.configured == ModeReceive, Guest: s.guest != nil, Private: s.isPrivate}
	if s.configured == ModeSend { // It must not send what others ignore.
		p.Receives = func(v entry.Version) bool { return v.IsLive() && v.Name == ignore.Name }
	}
	if s.readOnly { // Only the root's ignore file has a place in the home.
		p.Receives = func(v entry.Version) bool {
			return v.IsLive() && v.Name == ignore.Name && v.Parent == entry.Root
		}
	}
	if s.selection.Load() != nil || s.guest != nil {
		p.Includes = s.includes
	}
	return p
}

// receiveOnly reports whether local changes stay local.
func (s *scope) receiveOnly() bool { return s.configured == ModeReceive || s.isReader.Load() }

// mode returns Options.Mode, or ModeReceive for a guest that may only read.
func (s *scope) mode() Mode {
	if s.receiveOnly() {
		return ModeReceive
	}
	return s.configured
}

// loadLocalRules reads the ignore rules of this node. What they match is neither sent nor received.
func (s *scope) loadLocalRules() error {
	f, err := s.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	local, err := watcher.ReadLocalRules(f)
	if err != nil {
		return err
	}
	s.watch.SetLocalRules(local)
	s.selection.Store(s.only.Ignoring(local))
	return nil
}

// includes reports whether neither the "only" setting nor a local ignore rule leaves p out.
func (s *scope) includes(p id.Path, isDir bool) bool { return s.selection.Load().Includes(p, isDir) }

// excluded returns the reason for a path that this node does not include.
func (s *scope) excluded(p id.Path, isDir bool) *reason.Reason {
	if !s.only.Includes(p, isDir) {
		return reason.Sayingf("it is excluded on this machine by only=%s", s.only.String())
	}
	return reason.IgnoredLocally()
}

func (s *scope) isStranded(f vfs.FS, p id.Path, kind vfs.Kind) bool {
	isDir := kind == vfs.Dir
	if kind == vfs.Absent || s.only.Includes(p, isDir) {
		return false
	}
	return s.selection.Load().WithoutPatterns().Includes(p, isDir) && !vacate.IsIgnored(f, p, isDir)
}

// withholds reports whether this node must not install an entry at p.
func (s *scope) withholds(p id.Path, kind entry.Kind) bool {
	v := s.ws.Machine.View()
	defer v.Close()
	return s.guest.Withholding(v.In(s.ws.ID).Entries()).Covers(p, kind)
}

// withholdsEdit is like withholds for an edit that brings a version from history. An edit does not say whose that
// version is, so it may write no protected name in a folder where a person has ever used one.
func (s *scope) withholdsEdit(p id.Path, kind entry.Kind) bool {
	v := s.ws.Machine.View()
	defer v.Close()
	head := v.In(s.ws.ID).Entries()
	mayBePersons := head.HasMarks() && meta.HasProtectedName(p, kind)
	return mayBePersons || s.guest.Withholding(head).Covers(p, kind)
}

// isPrivate reports whether p is ignored, although the other party has put the entry e there. What the
// user writes to such a path is never sent, as if there were no such entry.
func (s *scope) isPrivate(p id.Path, isDir bool, at entry.ID) bool {
	rule := s.watch.Rule(p, isDir)
	if !rule.Ignored() || !s.ws.IsForeign(at) {
		return false
	}
	if !rule.Rule.Unusable() {
		return true
	}
	f, err := s.ws.Open() // An ignore file that has not arrived hides those that have.
	if err != nil {
		return true
	}
	defer f.Close()
	return s.watch.RuleOnDisk(f, p, isDir).Ignored()
}

// maySendLateWrite reports whether a write to the replaced file of an entry may be proposed.
func (s *scope) maySendLateWrite(p id.Path, at entry.ID) bool {
	if s.guest != nil && !s.guest.Paths().MayChange(p, entry.File) {
		return false
	}
	return !s.receiveOnly() && !s.isPrivate(p, false, at)
}
