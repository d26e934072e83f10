package folder

import (
	"errors"
	"io/fs"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control/reason"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// findFolding finds out whether the folder's filesystem takes several names for one.
// Where it cannot be tried, names are taken as they are.
func (e *Engine) findFolding() {
	f, err := e.openFS()
	if err != nil {
		return
	}
	defer f.Close()
	tmp := id.Path(id.ReservedName).Join("tmp")
	if err := f.Mkdir(tmp, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return
	}
	folds, err := vfs.FoldsNames(f, tmp)
	if err != nil {
		e.log.Warn("failed to test whether the filesystem is case-sensitive", "error", err)
		return
	}
	e.folds.Store(folds)
}

// placeFor reports whether there is a place for the head's entry at p. mu is held.
func (e *Engine) placeFor(s *snap, b *local.Batch, f vfs.FS, p id.Path, c choice) (bool, error) {
	if c.head.Entry.Kind == meta.Absent {
		return true, nil
	}
	if c.disk.Stat.Kind == vfs.Absent {
		if taken, err := e.nameTaken(s, f, p); err != nil || taken {
			return false, err
		}
	}
	return e.wayTo(b, f, p)
}

// nameTaken blocks a path for which there is no place while the disk has something of the
// folder's under a name that it takes for the same, or takes for that of a directory above,
// and reports whether it did. mu is held.
func (e *Engine) nameTaken(s *snap, f vfs.FS, p id.Path) (bool, error) {
	if !e.folds.Load() {
		return false, nil
	}
	for d := p; d != ""; d = d.Dir() {
		other, err := vfs.AliasOf(f, d)
		if err != nil || other == "" {
			continue
		}
		head, err := s.version(other)
		if err != nil {
			return false, err
		}
		if head.Entry.Kind == meta.Absent {
			return false, nil // it goes, or gets this name
		}
		cause := &reason.Reason{Code: reason.NameCollision, Path: string(other)}
		e.st.postpone(p, postponed{why: cause, blocked: cause, name: true, at: time.Now().Add(retryBlocked)})
		return true, nil
	}
	return false, nil
}

// nameFreed has paths looked at that were blocked by others' names, for something went
// from the disk.
func (e *Engine) nameFreed() {
	if e.folds.Load() && e.st.retryNames() {
		e.lookAgain()
	}
}

// retryNames makes those paths due, and reports whether there are any.
func (s *state) retryNames() (any bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for p, d := range s.later {
		if d.name {
			d.at, any = time.Time{}, true
			s.later[p] = d
		}
	}
	return any
}
