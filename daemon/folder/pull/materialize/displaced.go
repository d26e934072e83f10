package materialize

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const (
	// leasedGrace is how long Sweep waits for a file that was displaced under a lease. A
	// program that resolved the path just before the rename can still open the file.
	leasedGrace = 2 * time.Second
	// unleasedGrace is how long Sweep waits for a file that may have been open for writing when
	// it was displaced. Such a file is always hashed.
	unleasedGrace = 60 * time.Second
	// sweepRetryDelay is how long Sweep defers a file that is open for writing or for which the
	// handler failed.
	sweepRetryDelay = 5 * time.Second
	// racyWindow is the assumed timestamp granularity: a second write within it may not change
	// the timestamps. A file written this recently before it was displaced is hashed, and one
	// changed this recently before a sweep is deferred.
	racyWindow = 100 * time.Millisecond
	// sweepWorkers is the number of files swept concurrently, which lets the handler share
	// fsyncs between them.
	sweepWorkers = 16
)

// displacedEntry is a displaced file that is waiting to be swept.
type displacedEntry struct {
	DisplacedFile
	batch     string
	trustStat bool // an unchanged stat proves that the content is Was
	rescued   bool // Rescue has run while the file was open for writing
	due       time.Time
}

// trackDisplaced records that the entry at path was displaced to p. Sweep sees it once the
// batch has finished.
func (c *commit) trackDisplaced(in *intent, p, path id.Path, st vfs.Stat, trustStat bool) {
	k := &displacedEntry{
		DisplacedFile: DisplacedFile{File: p, Path: path, Was: in.was, WasVersion: in.wasVer, Stat: st, Target: in.was.Target},
		batch:         c.batch,
		trustStat:     trustStat && time.Unix(0, st.CTime).Sub(st.MTime.Time()) > racyWindow,
		due:           c.exec.now().Add(leasedGrace),
	}
	if !trustStat {
		k.due = c.exec.now().Add(unleasedGrace)
	}
	c.displacedFiles = append(c.displacedFiles, k)
}

func (c *commit) untrackDisplaced(p id.Path) {
	for i, k := range c.displacedFiles {
		if k.File == p {
			c.displacedFiles = append(c.displacedFiles[:i], c.displacedFiles[i+1:]...)
			return
		}
	}
}

// preserveUserEntry handles an entry of the user's that was displaced to p and cannot return to
// path. A file or symlink is queued for Sweep, which reingests it. Anything else gets a
// recovered name next to path.
func (c *commit) preserveUserEntry(in *intent, p, path id.Path) {
	st, err := c.fs.Lstat(p)
	if err == nil && st.Kind == vfs.Absent {
		return
	}
	if err == nil && isFileOrSymlink(st) {
		to := p
		if in.kept != "" && p != in.kept {
			if err = c.rename(p, in.kept, vfs.NoReplace); err == nil {
				to = in.kept
			}
		}
		if err == nil {
			c.trackDisplaced(in, to, path, st, false)
			c.displacedFiles[len(c.displacedFiles)-1].due = c.exec.now()
			return
		}
	}
	if err == nil {
		err = MoveToRecoveredName(c.fs, p, path, c.markDirty)
	}
	if err != nil {
		// Failing the commit keeps the intent log, so Recover will find the entry.
		c.fatal = fmt.Errorf("restore local change to %q from %q: %w", path, p, err)
	}
}

// MoveToRecoveredName renames p to an unused name of the form "NAME (recovered N)" next to
// path. If that fails, for example because the parent is gone, it tries the folder root. It
// calls markDirty for each directory that it changes.
func MoveToRecoveredName(fsys vfs.FS, p, path id.Path, markDirty func(id.Path)) error {
	var err error
	for _, dir := range []id.Path{path.Dir(), ""} {
		for n := 1; n < 100; n++ {
			base := path.Base()
			suffix := fmt.Sprintf(" (recovered %d)", n)
			if len(base)+len(suffix) > id.MaxComponent {
				base = strings.ToValidUTF8(base[:id.MaxComponent-len(suffix)], "")
			}
			if err = fsys.Rename(p, dir.Join(base+suffix), vfs.NoReplace); err == nil {
				markDirty(dir)
				markDirty(p.Dir())
				return nil
			}
			if !errors.Is(err, fs.ErrExist) {
				break
			}
		}
	}
	return err
}

// SweepResult summarizes one call to Sweep.
type SweepResult struct {
	Dropped    int
	Reingested int
	Waiting    int // displaced files that remain
	// Next is when the next displaced file is due. It is zero if none remain.
	Next time.Time
}

// Sweep passes each displaced file whose grace period has expired to the DisplacedHandler and
// then deletes it. An error that affects a single file is logged, and the file is retried
// later. Sweep does no I/O if no file is due.
func (x *Executor) Sweep(ctx context.Context) (out SweepResult, err error) {
	now := x.now()
	var due []*displacedEntry
	x.mu.Lock()
	for _, k := range x.displaced {
		if !k.due.After(now) {
			due = append(due, k)
		}
	}
	x.mu.Unlock()
	if len(due) > 0 {
		sort.Slice(due, func(a, b int) bool { return due[a].File < due[b].File })
		if err = x.sweep(ctx, due, &out); err != nil {
			err = fmt.Errorf("clean up displaced files: %w", err)
		}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	out.Waiting = len(x.displaced)
	for _, k := range x.displaced {
		if out.Next.IsZero() || k.due.Before(out.Next) {
			out.Next = k.due
		}
	}
	return out, err
}

// DisplacedFiles returns the number and total size of the files waiting to be swept.
func (x *Executor) DisplacedFiles() (files int, bytes int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, k := range x.displaced {
		bytes += k.Stat.Size
	}
	return len(x.displaced), bytes
}

func (x *Executor) sweep(ctx context.Context, due []*displacedEntry, out *SweepResult) (err error) {
	fsys, err := x.open()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, fsys.Close()) }()
	var gone []*displacedEntry
	var mu sync.Mutex // guards gone and out
	process := func(dirs vfs.DirPool, k *displacedEntry) {
		reingested, serr := x.sweepOne(ctx, fsys, dirs, k)
		mu.Lock()
		defer mu.Unlock()
		switch {
		case serr != nil:
			if !errors.Is(serr, vfs.ErrBusy) && !errors.Is(serr, ErrChanged) {
				x.log.Warn("cannot clean up displaced file; will retry", "file", k.File, "path", k.Path, "err", serr)
			}
			x.mu.Lock()
			k.due = x.now().Add(sweepRetryDelay)
			x.mu.Unlock()
			return
		case reingested:
			out.Reingested++
		default:
			out.Dropped++
		}
		gone = append(gone, k)
	}
	var next atomic.Int64
	var g sync.WaitGroup
	for range min(sweepWorkers, len(due)) {
		g.Go(func() {
			dirs := vfs.NewDirPool(fsys)
			defer dirs.Close() // closes only directory descriptors
			for n := next.Add(1); n <= int64(len(due)) && ctx.Err() == nil; n = next.Add(1) {
				process(dirs, due[n-1])
			}
		})
	}
	g.Wait()
	return errors.Join(x.forgetSwept(fsys, gone), ctx.Err())
}

// forgetSwept makes the removal of the swept files durable, stops tracking them, and then
// deletes the logs of batches that have no displaced files left.
func (x *Executor) forgetSwept(fsys vfs.FS, gone []*displacedEntry) error {
	if len(gone) == 0 {
		return nil
	}
	dirs := map[id.Path]bool{keptDir: true}
	for _, k := range gone {
		dirs[k.File.Dir()] = true
	}
	for d := range dirs {
		if d != keptDir && fsys.Rmdir(d) == nil {
			delete(dirs, d) // Syncing its parent is enough.
		}
	}
	for d := range dirs {
		if err := fsys.SyncDir(d); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	left := map[string]bool{}
	x.mu.Lock()
	for _, k := range gone {
		delete(x.displaced, k.File)
	}
	for _, k := range x.displaced {
		left[k.batch] = true
	}
	x.mu.Unlock()
	for _, k := range gone {
		if left[k.batch] {
			continue
		}
		left[k.batch] = true // Unlink each log only once.
		if err := fsys.Unlink(batchPath(k.batch)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// sweepOne deletes a displaced file after rescuing it if it is unmodified, or reingesting it if not. The
// errors vfs.ErrBusy and ErrChanged mean that it should be retried later.
func (x *Executor) sweepOne(
	ctx context.Context, fsys vfs.FS, dirs vfs.DirPool, displaced *displacedEntry,
) (reingested bool, err error) {
	st, err := dirs.Lstat(displaced.File)
	if err != nil || st.Kind == vfs.Absent {
		return false, err
	}
	info := displaced.DisplacedFile
	info.Stat = st
	writers := &guard{}
	defer writers.release()
	unmodified := false
	if st.Kind == vfs.Symlink {
		if info.Target, err = fsys.Readlink(displaced.File); err != nil {
			return false, err
		}
		unmodified = displaced.Was.Kind == entry.Symlink && info.Target == displaced.Was.Target
	} else {
		if writers.file, err = openDisplaced(fsys, dirs, displaced.File, &st); err != nil {
			return false, err
		}
		info.Stat = st
		unmodified = displaced.trustStat && st.Same(displaced.Stat)
		if !unmodified && x.hasRacyTimestamp(st) {
			// The stat is what guards the unlink below, and another write in this tick might not change it.
			return false, ErrChanged
		}
		mayHaveOldContent := displaced.Was.Kind == entry.File && st.Size == displaced.Was.Size
		if !unmodified && mayHaveOldContent {
			// Writes to a mapped page that is already dirty do not update timestamps, so a hash
			// is only reliable once there are no writers. Until then, rescue the chunks that
			// are still intact.
			if err := writers.checkNoWriters(); err != nil {
				return false, x.rescueBusy(ctx, displaced, info, writers.file, err)
			}
			sum, err := hashHandle(writers.file)
			if err != nil {
				return false, err
			}
			unmodified = sum == displaced.Was.Hash
		}
	}
	if unmodified {
		// The file may be the only place where this node has the chunks of the old version.
		err = x.opts.Displaced.Rescue(ctx, info, writers.file)
		if errors.Is(err, ErrChanged) && displaced.trustStat {
			displaced.trustStat = false // The content is corrupt. Hash it on the next sweep.
			x.log.Warn("content of a displaced file changed without a write; check the disk for errors",
				"file", displaced.File, "path", displaced.Path, "error", err)
		}
	} else if err = writers.checkNoWriters(); err != nil {
		// The change is not complete, so it is too early to reingest it.
		err = x.rescueBusy(ctx, displaced, info, writers.file, err)
	} else {
		x.reingestMu.Lock()
		err = x.opts.Displaced.Reingest(ctx, info, writers.file)
		x.reingestMu.Unlock()
	}
	if err != nil {
		return false, err
	}
	if err := failpoint.Hit("materialize/before-drop"); err != nil {
		return false, err
	}
	// The handler took time, during which the file may have been written again.
	return !unmodified, unlinkIfUnchanged(dirs, displaced.File, st, writers)
}

// rescueBusy rescues the chunks of a file that is open for writing before they can be
// overwritten. It does so only once per file. It returns busy unless the rescue fails.
func (x *Executor) rescueBusy(ctx context.Context, k *displacedEntry, info DisplacedFile, h vfs.Handle, busy error) error {
	if k.rescued {
		return busy
	}
	if err := x.opts.Displaced.Rescue(ctx, info, h); err != nil && !errors.Is(err, ErrChanged) {
		return err
	}
	k.rescued = true // Chunks that are already overwritten cannot be rescued.
	return busy
}

// hasRacyTimestamp reports whether a file changed so recently that another write might not
// change its timestamps.
func (x *Executor) hasRacyTimestamp(st vfs.Stat) bool {
	age := x.now().UnixNano() - st.CTime
	return age >= 0 && age < int64(racyWindow) // A negative age means that the clock was set back.
}

// openDisplaced opens a displaced file. If it has to add read permission first, it updates st.
func openDisplaced(fsys vfs.FS, dirs vfs.DirPool, p id.Path, st *vfs.Stat) (vfs.Handle, error) {
	h, err := dirs.Open(p)
	if !errors.Is(err, fs.ErrPermission) {
		return h, err
	}
	if err := fsys.Chmod(p, st.Mode|0o400); err != nil {
		return nil, err
	}
	if h, err = fsys.Open(p); err != nil {
		return nil, err
	}
	*st, err = fsys.Lstat(p)
	if err != nil {
		return nil, errors.Join(err, h.Close())
	}
	return h, nil
}

// unlinkIfUnchanged removes a displaced file if it still matches st and has no writers.
func unlinkIfUnchanged(dirs vfs.DirPool, p id.Path, st vfs.Stat, g *guard) error {
	if g.file != nil {
		l, err := g.file.Lease()
		if err != nil && !errors.Is(err, vfs.ErrNotSupported) {
			return err
		}
		g.lease = l
	}
	now, err := dirs.Lstat(p)
	if err != nil {
		return err
	}
	if !now.Same(st) || !g.intact() {
		return ErrChanged
	}
	if err := failpoint.Hit("materialize/before-unlink"); err != nil {
		return err
	}
	return dirs.Unlink(p)
}

// moveStagingToKept moves the staging directory to kept/p-RANDOM/ if the plan replaces any
// files. An exchange leaves the old file at the staging path, so this saves one rename per
// file. If it fails, displaced files are moved individually.
func (c *commit) moveStagingToKept() {
	s := c.staged
	replacesFile := func(st step) bool { return st.op == opInstall && isFileOrSymlink(st.expect) }
	if s.dir == "" || !slices.ContainsFunc(s.plan.steps, replacesFile) {
		return
	}
	to := keptDir.Join(s.dir.Base())
	if err := c.fs.Rename(s.dir, to, vfs.NoReplace); err != nil {
		c.exec.logFallback("cannot move staging directory; moving displaced files individually", err)
		return
	}
	for i := range s.entries {
		st := &s.entries[i]
		if st.path != "" && st.path.Within(s.dir) {
			st.path = st.path.Rebase(s.dir, to)
		}
		if st.treePath != "" {
			st.treePath = st.treePath.Rebase(s.dir, to)
		}
	}
	s.dir = to
}

// logFallback logs the failure of an optimization. An I/O error is logged as a warning because
// it suggests a failing disk.
func (x *Executor) logFallback(msg string, err error) {
	if errors.Is(err, syscall.EIO) {
		x.log.Warn(msg, "error", err)
	} else {
		x.log.Debug(msg, "error", err)
	}
}

// displacesInPlace reports whether the entry displaced by the exchange stays at the staging
// path.
func (in *intent) displacesInPlace() bool {
	return in.op == opInstall && in.stage.Below(keptDir)
}

// removeUnusedStaged removes everything except displaced files from dir, a staging directory
// inside the kept directory.
func (x *Executor) removeUnusedStaged(fsys vfs.FS, dir id.Path) error {
	return x.drainStaged(fsys, dir, func(p id.Path) error { return removeAll(fsys, p) })
}

// drainStaged calls f for each entry of dir that is not a displaced file, and then removes dir
// if it is empty.
func (x *Executor) drainStaged(fsys vfs.FS, dir id.Path, f func(id.Path) error) error {
	names, err := fsys.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // Sweep has already removed dir.
	}
	if err != nil {
		return err
	}
	left := false
	for _, n := range names {
		p := dir.Join(n)
		x.mu.Lock()
		_, kept := x.displaced[p]
		x.mu.Unlock()
		if kept {
			left = true
		} else if err := f(p); err != nil {
			return err
		}
	}
	if left {
		return nil // Sweep removes dir with its last file.
	}
	return ignoreGoneOrNotEmpty(fsys.Rmdir(dir))
}

// ignoreGoneOrNotEmpty drops the Rmdir errors for a missing or non-empty directory.
func ignoreGoneOrNotEmpty(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

// reclaimStaged turns the staged files that a crash left in kept/p-RANDOM/ into leftovers. It
// does nothing if any batch log is corrupt, because staged and displaced files are then
// indistinguishable.
func (x *Executor) reclaimStaged(fsys vfs.FS, names []string) error {
	if slices.ContainsFunc(names, func(n string) bool { return strings.HasSuffix(n, damagedSuffix) }) {
		return nil
	}
	for _, n := range names {
		if !strings.HasPrefix(n, planPrefix) {
			continue
		}
		to := tmpDir.Join(leftPrefix + strings.TrimPrefix(n, planPrefix))
		made := false
		err := x.drainStaged(fsys, keptDir.Join(n), func(p id.Path) error {
			if !made {
				if err := fsys.Mkdir(to, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
					return err
				}
				made = true
			}
			return finishRename(fsys, p, to.Join(p.Base()))
		})
		if err != nil {
			return fmt.Errorf("save staged files for reuse: %w", err)
		}
	}
	return nil
}
