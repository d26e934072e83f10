package folder

import (
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/trace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// savingFor is how long a program that saves a file may take from putting the old
	// version aside to making the new one. Renames to a name that an editor would
	// choose, and no others, are told to others that much later.
	savingFor = time.Second
	// savingMost is how many paths that are gone at once may be saves: looking for the
	// backups of a tree that is deleted would cost two looks more for each file.
	savingMost = 16
)

// saving reports whether from, where nothing is, is being saved: its file is at to, which
// is from's name with something behind it, since a moment ago. emacs, and vim with
// backupcopy=no, rename f to f~ before they write the new f. Taken for a move it would
// carry others' edits of f away to the backup, and f would begin anew.
// since is when that rename was.
func (e *Engine) saving(f lstater, from id.Path, row local.Row, to id.Path) (since int64, ok bool) {
	if row.Stat.Kind != vfs.File || row.Stat.Ino == 0 || from.Dir() != to.Dir() || !meta.IsBackup(from, to) {
		return 0, false
	}
	st, err := lstat(f, to)
	if err != nil || st.Kind != vfs.File || st.Ino != row.Stat.Ino {
		return 0, false
	}
	return st.CTime, e.justNow(st.CTime)
}

// justNow reports whether a file with that ctime, which a rename sets, may be one that a program is
// still at.
func (e *Engine) justNow(ctime int64) bool {
	since := time.Since(time.Unix(0, ctime))
	return since >= 0 && since < e.savingFor
}

// saved reports whether from was saved: its old version is at to, and after so many nanoseconds
// another file took its place. A program is quicker than a user who exchanges two names by way of
// such a third, whatever is found at once here. Files that moved with their directories do not say
// when, and are told as directories are, which wait for nothing.
func (e *Engine) saved(from, to id.Path, after int64) bool {
	return from.Dir() == to.Dir() && meta.IsBackup(from, to) && time.Duration(after) < e.savingFor
}

// waiting are paths that were left for the next batch. It has a lock of its own, for who holds mu
// must not keep files from being read.
type waiting struct {
	mu    sync.Mutex
	paths []id.Path
}

func (w *waiting) add(p id.Path) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.paths = append(w.paths, p)
}

// take empties w. Many at once are no exchange of names, and come when the watcher tells of them.
func (w *waiting) take() []id.Path {
	w.mu.Lock()
	defer w.mu.Unlock()
	paths := w.paths
	w.paths = nil
	if len(paths) > savingMost {
		return nil
	}
	return paths
}

// withWaiting adds to a batch the renamed files that were left for the next one: what became of names
// that are being exchanged can be told only of all together, and the watcher gives each its own
// time. What is no file as it was recorded elsewhere may still be written to, and has its time. Nothing is decided here, so rows are read without mu.
func (e *Engine) withWaiting(f vfs.FS, all []*found) ([]*found, error) {
	for _, p := range e.waiting.take() {
		st, err := lstat(f, p)
		if err != nil || st.Kind != vfs.File || slices.ContainsFunc(all, func(fd *found) bool { return fd.path == p }) {
			continue
		}
		_, row, was, err := e.wasAt(p, st)
		if err != nil {
			return nil, err
		}
		if now := time.Now(); was && row.Stat.Size == st.Size && row.Stat.MTime == st.MTime {
			all = append(all, &found{path: p, told: st, disk: reconcile.Disk{Stat: st}, seen: now, settled: now})
		}
	}
	return all, nil
}

// savedSoon is saving for a path of whose new name nothing may be known: backups are
// ignored, mostly.
func (e *Engine) savedSoon(f lstater, p *proposal, path id.Path) (since int64, ok bool) {
	if len(p.gone) > savingMost {
		return 0, false
	}
	row, had, err := e.o.Local.Get(e.o.ID, path)
	if err != nil || !had {
		return 0, false
	}
	if since, ok = e.saving(f, path, row, path+"~"); ok {
		return since, true
	}
	return e.saving(f, path, row, path+".bak")
}

// pauses are paths to be left alone until a program that was at them at that time must have ended,
// or goes on.
type pauses struct {
	paths []id.Path
	since int64
}

func (p *pauses) add(path id.Path, since int64) {
	p.paths, p.since = append(p.paths, path), max(p.since, since)
}

// pause has them told again then. Asking again and again would put off what the program does next.
func (e *Engine) pause(p pauses) {
	if len(p.paths) > 0 {
		e.watch.Pause(e.savingFor-time.Since(time.Unix(0, p.since)), p.paths...)
	}
	for _, path := range p.paths {
		e.trace.Mark(path, trace.Postponed)
	}
}
