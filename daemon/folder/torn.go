package folder

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/materialize"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/watcher"
)

// What a power cut has torn is moved away by its name, and its user may be at work there: he writes to it or
// replaces it after the decision, or a program has it open and goes on writing. So it is looked at where it
// went, at once and again later, as materialize does with what it displaces.
const (
	// tornSoon is when it is looked at again: who had resolved its name just before still comes to write.
	tornSoon = 2 * time.Second
	// tornBusy is when it is while somebody has it open for writing.
	tornBusy = 5 * time.Second
	// tornBlind is when it is where the system does not tell that.
	tornBlind = time.Minute
)

// tornFile is one that was moved to tornName, and that a program may still write to. Stat is of there; Was is
// what it held, if that is known.
type tornFile struct {
	materialize.DisplacedFile
	moved, due time.Time
}

// tornWait is a torn file that keeps its place, for somebody may have it open for writing.
type tornWait struct {
	since time.Time
	was   fileVersion // as torn
}

// leaveTorn reports whether a torn file is to keep its place for now, and has it come again then. A program
// that has it open may begin to write after days: what it writes there is an edit, elsewhere nobody would look
// for it. Where the system does not tell, it stays for a while. mu is held.
func (e *Engine) leaveTorn(f vfs.FS, fd *found) bool {
	stays, told := false, false
	h, err := f.Open(fd.path)
	if err == nil {
		var l vfs.Lease
		if l, err = h.Lease(); err == nil {
			l.Release()
		}
		_ = h.Close()
	}
	switch {
	case err == nil, errors.Is(err, fs.ErrNotExist):
		told = true
	case errors.Is(err, vfs.ErrBusy):
		stays, told = true, !watcher.Remote(e.o.Root) // NFS may say so for ever
	}
	w, waits := e.tornWaits[fd.path]
	if !waits {
		w.since = time.Now()
	}
	if !told {
		stays = time.Since(w.since) < tornBlind
	}
	if !stays {
		delete(e.tornWaits, fd.path)
		return false
	}
	if e.tornWaits == nil {
		e.tornWaits = make(map[id.Path]tornWait)
	}
	w.was = versionOf(fd.disk.Entry)
	e.tornWaits[fd.path] = w
	e.watch.Requeue(fd.path)
	return true
}

// setTorn moves what a power cut has left out of the way: nothing but the user removes it. If it is not as it
// was decided on, or mine says so of where it went, it is the user's: it stays, or gets its name back, and
// moved is false. mu is held.
func (e *Engine) setTorn(f vfs.FS, k materialize.DisplacedFile, mine func(at id.Path) bool) (moved bool, err error) {
	if k.Stat.Kind == vfs.Absent {
		return true, nil
	}
	if now, err := lstat(f, k.Path); err != nil || !now.Same(k.Stat) {
		return false, nil // the scan lists what cannot be looked at
	}
	if err := failpoint.Hit("folder/before-torn"); err != nil {
		return false, err
	}
	k.File, err = keepUnder(f, tornName, k.Path, func(to id.Path) error {
		err := f.Rename(k.Path, to, vfs.NoReplace)
		if errors.Is(err, vfs.ErrEscape) {
			return fs.ErrNotExist // its directory was moved
		}
		if st, lerr := lstat(f, k.Path); err != nil && lerr == nil && st.Kind == vfs.Absent {
			return fs.ErrNotExist // and no other place would do
		}
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("move %q aside: %w", string(k.Path), err)
	}
	now, err := f.Lstat(k.File)
	if err != nil {
		return false, fmt.Errorf("stat displaced file %q: %w", string(k.Path), err)
	}
	if !now.SameIgnoringCTime(k.Stat) || mine != nil && mine(k.File) {
		return false, giveTornBack(f, k)
	}
	e.log.Warn("a power loss damaged a file; restoring its committed version", "path", k.Path, "damaged_copy", k.File)
	if k.Stat = now; now.Kind == vfs.File {
		e.tornLately = append(e.tornLately, &tornFile{DisplacedFile: k, moved: time.Now(), due: time.Now().Add(tornSoon)})
	}
	return true, f.SyncDir(k.File.Dir())
}

// giveTornBack gives the user's own work its name back, or one beside it where he has something else there by
// now.
func giveTornBack(f vfs.FS, k materialize.DisplacedFile) error {
	if err := failpoint.Hit("folder/before-torn-back"); err != nil {
		return err
	}
	dirs := map[id.Path]bool{k.Path.Dir(): true, k.File.Dir(): true}
	if f.Rename(k.File, k.Path, vfs.NoReplace) != nil {
		if err := materialize.MoveToRecoveredName(f, k.File, k.Path, func(d id.Path) { dirs[d] = true }); err != nil {
			return fmt.Errorf("restore the local version of %q from %q: %w", string(k.Path), string(k.File), err)
		}
	}
	for d := range dirs {
		if err := f.SyncDir(d); err != nil && !isGone(err) {
			return err
		}
	}
	return nil
}

// returnTorn gives back what the user had written to a torn file in the moment of its move, where the daemon was
// killed before it could see to that: nothing has taken its place yet, and it is newer than what is recorded.
// mu is held.
func (e *Engine) returnTorn() (err error) {
	f, err := e.openFS()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	days, err := f.ReadDir(tornName)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return e.o.Local.Below(e.o.ID, "", func(p id.Path, r local.Row) error {
		if r.Stat.Kind != vfs.File || r.Stat.Size != sizeUnsure {
			return nil
		}
		if st, err := lstat(f, p); err != nil || st.Kind != vfs.Absent {
			return nil
		}
		for _, day := range days {
			k := materialize.DisplacedFile{Path: p, File: tornName + "/" + id.Path(day) + "/" + p}
			// A program may have given the version a time to come.
			if st, err := lstat(f, k.File); err == nil && st.Kind == vfs.File && st.MTime > max(r.Stat.CTime, r.Entry.MTime) {
				return giveTornBack(f, k)
			}
		}
		return nil
	})
}

// setKeptTorn moves a displaced file to tornName if it is what a power cut has left of its version, or an older
// one that the disk went back to: others' version had taken its place, and none of it may come back. What its
// user had written to it meanwhile has a time of its own.
func (e *Engine) setKeptTorn(ctx context.Context, k materialize.DisplacedFile, h vfs.Handle) (moved bool, err error) {
	if is, err := e.isKeptTorn(k); err != nil || !is {
		return false, err
	}
	left, err := sum(ctx, h, k.Stat.Size)
	if err != nil {
		return false, err
	}
	f, err := e.openFS()
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	from := k.File
	k.File, err = keepUnder(f, tornName, k.Path, func(to id.Path) error { return f.Rename(from, to, vfs.NoReplace) })
	if err != nil {
		return false, fmt.Errorf("move aside the previous version of %q at %q: %w", string(k.Path), string(from), err)
	}
	if k.Stat, err = f.Lstat(k.File); err != nil {
		return false, err
	}
	k.Was = meta.Entry{Kind: meta.File, Content: left.Content}
	e.log.Warn("a power loss damaged a file that had just been replaced by a remote version", "path", k.Path, "damaged_copy", k.File)
	e.mu.Lock()
	e.tornLately = append(e.tornLately, &tornFile{DisplacedFile: k, moved: time.Now(), due: time.Now().Add(tornSoon)})
	e.mu.Unlock()
	return true, f.SyncDir(k.File.Dir())
}

// isKeptTorn reports whether a displaced file was not touched since a power cut, and has the time of a version
// of its path. Where it is not known whether the power was cut it is its user's.
func (e *Engine) isKeptTorn(k materialize.DisplacedFile) (is bool, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if k.Stat.Kind != vfs.File || k.Was.Kind != meta.File || e.session.Boot == "" || k.Stat.CTime > e.session.Cut {
		return false, nil
	}
	if k.Stat.MTime == k.Was.MTime {
		return true, nil
	}
	s, err := e.snap()
	if err != nil {
		return false, err
	}
	defer s.Close()
	err = s.view.History(e.o.ID, k.Path, func(v meta.Version) error {
		if is = v.Entry.Kind == meta.File && v.Entry.MTime == k.Stat.MTime; is {
			return errStop
		}
		return nil
	})
	if errors.Is(err, errStop) {
		err = nil
	}
	return is, err
}

// lookAtTorn proposes what was written to torn files after they were moved. They stay where they are.
func (e *Engine) lookAtTorn(ctx context.Context) {
	e.mu.Lock()
	all := slices.Clone(e.tornLately)
	e.mu.Unlock()
	for _, t := range all {
		if t.due.After(time.Now()) {
			continue
		}
		again, err := e.lookAtTornFile(ctx, t)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			e.log.Warn("failed to recheck a file damaged by a power loss", "file", t.File, "path", t.Path, "error", err)
			again = tornBusy
		}
		t.due = time.Now().Add(again)
		if again == 0 {
			e.mu.Lock()
			e.tornLately = slices.DeleteFunc(e.tornLately, func(x *tornFile) bool { return x == t })
			e.mu.Unlock()
		}
	}
}

// lookAtTornFile returns after which time to look again, 0 if nobody can write to the file any more.
func (e *Engine) lookAtTornFile(ctx context.Context, t *tornFile) (again time.Duration, err error) {
	f, err := e.openFS()
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	st, err := f.Lstat(t.File)
	if err != nil || st.Kind != vfs.File {
		return 0, err // the user has removed it
	}
	h, err := f.Open(t.File)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, h.Close()) }()
	l, err := h.Lease()
	switch {
	case errors.Is(err, vfs.ErrBusy):
		return tornBusy, nil // what it holds now is not what it will hold
	case err == nil:
		l.Release()
	case time.Since(t.moved) < tornBlind:
		return tornBlind - time.Since(t.moved), nil
	}
	changed := !st.Same(t.Stat)
	if t.Was.Kind == meta.File { // a backup links it, and a write within the clock's tick does not show
		is, err := sum(ctx, h, st.Size)
		if err != nil {
			return 0, err
		}
		changed = is.Content != t.Was.Content
	}
	if !changed {
		return 0, nil
	}
	t.Stat = st
	return 0, keeper{e}.Reingest(ctx, t.DisplacedFile, h)
}

// keepUnder has put keep something of p in a directory of the folder's own, under its path and the day:
// beside others where that is taken, or a file has been kept where this one needs a directory.
func keepUnder(f vfs.FS, dir, p id.Path, put func(to id.Path) error) (to id.Path, err error) {
	day := time.Now().UTC().Format("2006-01-02")
	for n := 1; ; n++ {
		to = dir + "/" + id.Path(day)
		if n > 1 {
			to += id.Path(fmt.Sprintf("-%d", n))
		}
		to += "/" + p
		if err = vfs.Mkdirs(f, to.Dir()); err == nil {
			err = put(to)
		}
		if !errors.Is(err, fs.ErrExist) && !errors.Is(err, syscall.ENOTDIR) {
			return to, err
		}
	}
}
