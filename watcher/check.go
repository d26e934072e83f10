package watcher

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
	"github.com/lockstep-sync/lockstep/watcher/settle"
)

// minParallelChecks is the number of paths worth checking concurrently.
const minParallelChecks = 64

// checkStride is the number of adjacent paths that a worker claims at once.
const checkStride = 16

// checkDue checks the paths whose quiet period has ended.
func (l *loop) checkDue() {
	start := time.Now()
	if at, scheduled := l.machine.Next(false); l.fatal != nil || !scheduled || at.After(start) || l.paused(start) {
		return
	}
	l.withFS(func(f vfs.FS) error {
		due := l.machine.Due(start, checksPerRound)
		checks := l.checkPaths(f, due)
		now := time.Now()
		for i, p := range due {
			if checks[i].err != nil {
				return checks[i].err
			}
			if err := l.applyCheck(f, p, checks[i], now); err != nil {
				return err
			}
		}
		return nil
	})
}

// checkResult is the result of comparing one path with the index.
type checkResult struct {
	settle.Observation
	recorded   vfs.Stat
	same       bool    // matches the index, or is ignored
	installing bool    // this node is installing the path
	skipped    bool    // not checked because of the install
	deniedDir  id.Path // ancestor that denies access
	err        error   // index error
}

// hasUnexpectedMode reports whether a directory's mode has changed or, if the directory is new, keeps
// its owner from listing it.
func (r *checkResult) hasUnexpectedMode() bool {
	if r.recorded.Kind == vfs.Dir {
		return r.Stat.Mode != r.recorded.Mode
	}
	return r.Stat.Mode&0o500 != 0o500
}

func (l *loop) checkPaths(f vfs.FS, due []id.Path) []checkResult {
	checks := make([]checkResult, len(due))
	workers := 1
	if len(due) >= minParallelChecks {
		workers = l.pool.max
	}
	order := make([]int, len(due)) // Sorting makes the directory cache effective.
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return strings.Compare(string(due[a]), string(due[b])) })
	var next atomic.Int64
	var wg sync.WaitGroup
	work := func() {
		n := vfs.NewDirCache(f)
		defer n.Close()
		for {
			to := int(next.Add(checkStride))
			for _, i := range order[min(to-checkStride, len(order)):min(to, len(order))] {
				checks[i] = l.w.check(f, n, due[i], l.writers[due[i]].closed)
			}
			if to >= len(order) {
				return
			}
		}
	}
	for range workers - 1 {
		wg.Go(work)
	}
	work()
	wg.Wait()
	return checks
}

// applyCheck updates the settle machine and the blocked list with the result for path.
func (l *loop) applyCheck(f vfs.FS, path id.Path, result checkResult, now time.Time) error {
	if result.skipped {
		l.machine.Postpone(path, now)
		return nil
	}
	if l.unexamined[path] && result.Stat.Kind == vfs.Dir {
		// handleEvent took it for a file, so nothing watches or scans it yet.
		l.rewatch(f, path)
	}
	delete(l.unexamined, path)
	if arrival := l.moves[path]; arrival != nil && result.Stat.Ino != arrival.ino {
		arrival.deadline = now // The directory has left again, and the deletion of path would wait for the move.
	}
	isGone := result.Stat.Kind == vfs.Absent && result.Blocked == "" // A failed stat is zero too.
	if isGone {
		l.w.unblockWithin(path, l.scans+1)
		if l.table.drop(path) {
			// A new directory may have taken the path since the stat, and would have lost its watch.
			l.rewatch(f, path)
		}
	} else if result.deniedDir != "" {
		// Report one blocked directory, rather than each path inside it.
		l.blockAncestor(result.deniedDir, path, now)
		return nil
	} else if result.Blocked != "" {
		if !l.w.block(path, result.Blocked, l.scans) {
			l.machine.Drop(path, now) // already reported
			return nil
		}
	} else if result.Stat.Kind != vfs.Dir {
		l.w.unblock(path)
	} else if l.w.isBlocked(path) || result.hasUnexpectedMode() {
		l.startScan(path, false, nil) // Its readability may have changed.
	}
	if !result.same {
		if result.Tracked && result.Stat.Kind == vfs.File && result.Stat.Nlink > 1 {
			// Only the name that was written through gets an event.
			l.scheduleHardLinkScan(now)
		}
		l.machine.Observe(path, result.Observation, now)
		return nil
	}
	indexWillChange := result.installing || cmp.Or(l.offered, l.inFlight).reports(path)
	if indexWillChange {
		// The path matches an index entry that is about to change. For example, the user may
		// have removed a new file that is still being ingested.
		l.machine.Postpone(path, now)
		return nil
	}
	l.machine.Drop(path, now)
	if path.Base() == ignore.Name { // The rule file was pulled from a peer, or is itself ignored.
		l.reloadRules(f, path.Dir())
	}
	return l.recheckParent(path, result, now)
}

// recheckParent marks the unindexed parent of a removed path as dirty. A directory of ignored
// files is not synced, but an empty one is.
func (l *loop) recheckParent(p id.Path, res checkResult, now time.Time) error {
	d := p.Dir()
	if d == "" || res.Stat.Kind != vfs.Absent || !l.w.rules.active.Load() {
		return nil
	}
	_, indexed, err := l.w.opts.Index.Lookup(d)
	if err != nil {
		return indexError(d, err)
	}
	if !indexed {
		l.machine.Touch(d, now)
	}
	return nil
}

// installing reports whether checks of p are suspended because this node is installing it.
func (w *Watcher) installing(p id.Path) (skip bool) {
	if w.opts.Installing != nil {
		_, skip = w.opts.Installing(p)
	}
	return skip
}

// check compares p with the index and probes it for writers. If reread is true, an indexed
// path counts as changed whatever its stat.
func (w *Watcher) check(f vfs.FS, n vfs.DirCache, p id.Path, reread bool) (res checkResult) {
	if w.opts.Installing != nil {
		if res.installing, res.skipped = w.opts.Installing(p); res.skipped {
			// The path is bound to differ from the index until the install is recorded.
			return res
		}
	}
	st, err := n.Lstat(p)
	if err != nil && !errors.Is(err, vfs.ErrEscape) { // A path below a symlink counts as absent.
		res.Blocked = blockReason(err)
		if errors.Is(err, fs.ErrPermission) {
			res.deniedDir = deniedAncestor(f, p)
		}
		return res
	}
	var indexed bool
	if res.recorded, indexed, res.err = w.opts.Index.Lookup(p); res.err != nil {
		res.err = indexError(p, res.err)
		return res
	}
	res.Stat = st
	res.Tracked = indexed && res.recorded.Kind == vfs.File
	switch {
	case indexed:
		res.same = !reread && w.unchanged(res.recorded, st) && !res.recorded.MayHaveMoved(st)
	case st.Kind == vfs.Absent:
		res.same = true
	default:
		if res.same, res.err = w.skips(f, p, st); res.err != nil {
			return res
		}
	}
	switch {
	case res.same:
	case st.Kind == vfs.Other:
		res.Blocked = reasonSpecial
	case st.Kind == vfs.File:
		w.probe(n, p, &res)
	}
	return res
}

// restPeriod is how long an entry must have been unchanged to count as being at rest.
const restPeriod = time.Second

// isAtRest reports whether a new entry that a scan has found would settle at its first check, so that
// the check can be skipped. A file is checked for writers through n, unless n is nil.
func (w *Watcher) isAtRest(f vfs.FS, n vfs.DirCache, c dirEntry) bool {
	if c.err != nil || c.st.Kind == vfs.Absent || c.st.Kind == vfs.Other ||
		vfs.CapabilitiesOf(f).NoCTime || time.Since(time.Unix(0, c.st.CTime)) < restPeriod || w.isBlocked(c.path) {
		return false
	}
	if w.opts.Installing != nil {
		if installing, _ := w.opts.Installing(c.path); installing {
			return false
		}
	}
	if c.st.Kind != vfs.File || n == nil {
		return true
	}
	res := checkResult{Observation: settle.Observation{Stat: c.st}}
	w.probe(n, c.path, &res)
	return res.Probe == settle.Closed && res.Blocked == "" && res.Stat == c.st
}

// unchanged reports whether st needs no report, given the stat in the index.
func (w *Watcher) unchanged(recorded, st vfs.Stat) bool {
	if w.opts.DirCTimes && recorded.CTime != st.CTime {
		return false
	}
	return recorded.Same(st) && !recorded.TimeWasSet(st)
}

// deniedAncestor returns the directory that denies access to p, which is the nearest ancestor
// on which Lstat succeeds. It returns "" for the root.
func deniedAncestor(f vfs.FS, p id.Path) id.Path {
	for d := p.Dir(); d != ""; d = d.Dir() {
		if st, err := f.Lstat(d); err == nil && st.Kind == vfs.Dir {
			return d
		}
	}
	return ""
}

// blockAncestor blocks directory d instead of its descendant p. The scan either confirms the
// block or finds p again.
func (l *loop) blockAncestor(d, p id.Path, now time.Time) {
	if !l.w.isBlocked(d) {
		l.w.block(d, reasonDenied, l.scans)
		l.startScan(d, false, nil)
	}
	l.machine.Drop(p, now)
}

// probe uses a file lease to detect whether p is open for writing.
func (w *Watcher) probe(n vfs.DirCache, p id.Path, res *checkResult) {
	h, err := n.Open(p)
	switch {
	case err == nil:
	case errors.Is(err, vfs.ErrBusy): // another program's write lease
		res.Probe = settle.Busy
		return
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, vfs.ErrNotSupported), errors.Is(err, vfs.ErrEscape):
		res.Probe = settle.Unknown // The path changed after the stat.
		return
	default:
		res.Blocked = blockReason(err)
		return
	}
	defer h.Close()
	_, err = h.Lease() // Closing the file releases the lease.
	if err != nil && w.opts.Databases != nil && w.opts.Databases.Recognize(res.Stat.Size, h) {
		res.Tracked = true
		res.Database = true
	}
	if errors.Is(err, vfs.ErrBusy) {
		res.Probe = settle.Busy
		return
	}
	if err != nil {
		res.Probe = settle.Unknown
		return
	}
	st, err := h.Stat()
	if err != nil || st.Ino != res.Stat.Ino {
		res.Probe = settle.Unknown
		return
	}
	res.Stat = st
	res.Probe = settle.Closed
}
