// Package dirtime gives directories their committed modification times.
//
// Installing an entry changes the time of its directory, so the time is set once no job has work left
// there. A record gets the committed time only then, which lets a restart find what is missing. A time
// that cannot be set is skipped, and never blocks a path.
package dirtime

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// cause says why a directory is due. A higher one includes the lower ones.
type cause uint8

const (
	headDiffers    cause = iota + 1
	entriesChanged       // by this node
	itselfChanged
)

// Setter tracks the directories of one folder. It is not safe for concurrent use.
type Setter struct {
	ws       *workspace.Workspace
	sendOnly bool
	queued   func(entry.ID) bool
	recheck  func(...id.Path)
	due      map[entry.ID]cause
	busy     map[entry.ID]int // operations in flight
	started  int64
}

// New returns a Setter. queued reports whether an entry has an undecided change, and recheck has the
// watcher examine paths. A send-only node keeps its own times.
func New(ws *workspace.Workspace, sendOnly bool, queued func(entry.ID) bool, recheck func(...id.Path)) *Setter {
	return &Setter{
		ws: ws, sendOnly: sendOnly, queued: queued, recheck: recheck,
		due: map[entry.ID]cause{}, busy: map[entry.ID]int{},
	}
}

// Add takes reconcile.RemotePlan.DirTimes.
func (s *Setter) Add(dirs []entry.ID) {
	for _, dir := range dirs {
		s.due[dir] = max(s.due[dir], headDiffers)
	}
}

func eachDir(op reconcile.Op, fn func(entry.ID, cause)) {
	for _, dir := range []entry.ID{op.Old.Parent, op.New.Parent} {
		if dir != entry.Root {
			fn(dir, entriesChanged)
		}
	}
	if op.Old.Kind == entry.Dir || op.New.Kind == entry.Dir {
		fn(op.ID(), itselfChanged)
	}
}

// Begin postpones the directories that a job affects until End.
func (s *Setter) Begin(ops []reconcile.Op) {
	for _, op := range ops {
		eachDir(op, func(dir entry.ID, _ cause) { s.busy[dir]++ })
	}
}

// End takes the results of a job, which are parallel to its operations.
func (s *Setter) End(ops []reconcile.Op, results []materialize.Result) {
	for i, op := range ops {
		eachDir(op, func(dir entry.ID, why cause) {
			s.busy[dir]--
			if s.busy[dir] == 0 {
				delete(s.busy, dir)
			}
			if results[i].State == materialize.Done {
				s.due[dir] = max(s.due[dir], why)
			}
		})
	}
}

// Disturbed implements reconcile.State.Disturbed.
func (s *Setter) Disturbed(dir entry.ID) bool { return s.busy[dir] > 0 || s.due[dir] > headDiffers }

// Started returns reconcile.State.Started: the time of its first call, which must follow crash recovery.
func (s *Setter) Started() int64 {
	if s.started == 0 {
		s.started = time.Now().UnixNano()
	}
	return s.started
}

// Flush sets and records the times that are due. treeErr reports failed reads of the trees. No job may
// be committed meanwhile. An error halts the folder.
func (s *Setter) Flush(trees reconcile.State, treeErr func() error) error {
	updates := s.plan(trees)
	if err := treeErr(); err != nil {
		return err
	}
	if len(updates) == 0 {
		return nil
	}
	disk, _, err := s.ws.Local.DiskState(s.ws.ID)
	if err != nil {
		return err
	}
	f, err := s.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	b := s.ws.Local.NewBatch()
	for _, u := range updates {
		u.New.Stat = s.set(f, u)
		if u.New != u.Old {
			// Otherwise the new ctime would look like a move that has to be fsynced.
			u.New.Fsynced = u.Old.Epoch <= disk.Durable
			b.Update(s.ws.ID, u)
		}
		delete(s.due, u.Old.ID)
	}
	return b.Commit(false)
}

// plan returns the directories to set now, and forgets those that need nothing.
func (s *Setter) plan(trees reconcile.State) (updates []reconcile.Update) {
	paths := reconcile.SyncedPaths(trees.Synced)
	for dir, why := range s.due {
		if s.busy[dir] > 0 {
			continue
		}
		old := trees.Synced.Get(dir)
		next := old
		if head := trees.Remote.Head(dir); head.IsLive() && !s.sendOnly && !s.queued(dir) {
			next.ModTime = head.ModTime
		}
		needsNothing := next == old && why == headDiffers
		if old.Stat.Kind != vfs.Dir || needsNothing {
			delete(s.due, dir)
		} else if p := paths.Of(old.Location); !trees.Reserved.Contains(p) {
			updates = append(updates, reconcile.Update{Path: p, Old: old, New: next})
		}
	}
	return updates
}

// set returns the stat to record. It does not hide what the user has changed.
func (s *Setter) set(f vfs.FS, u reconcile.Update) vfs.Stat {
	recorded, want := u.Old.Stat, u.New.ModTime
	st, err := f.Lstat(u.Path)
	if err != nil || st.Kind != vfs.Dir || st.Ino != recorded.Ino {
		return recorded
	}
	if recorded.CTime != 0 && vfs.BirthTime(f, u.Path) > recorded.CTime {
		// A new directory has reused the inode number. With a newer ctime, the planner could not tell.
		s.recheck(u.Path)
		return recorded
	}
	if st.MTime != want && !want.IsZero() { // History from the previous format has no times.
		if s.due[u.Old.ID] != itselfChanged && recorded.TimeWasSet(st) && !st.TimesAreClose() {
			s.recheck(u.Path)
			return recorded
		}
		if err := f.SetMTime(u.Path, want); err != nil {
			s.ws.Log.Debug("failed to set the time of a directory", "path", u.Path, "error", err)
		} else if st, err = f.Lstat(u.Path); err != nil || st.Ino != recorded.Ino {
			return recorded
		}
	}
	recorded.MTime = st.MTime
	if s.ws.SharedAttrs == 0 { // Otherwise the ctime may also stand for a change to those.
		recorded.CTime = st.CTime
	}
	return recorded
}
