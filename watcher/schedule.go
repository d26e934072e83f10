package watcher

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/slowclock"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

const (
	// The interval between periodic scans is at least the scan's duration times one of these
	// factors. Scanning thus uses at most 1/500 of the time, or 1/100 where events are
	// unavailable.
	scanIntervalFactor = 500
	pollIntervalFactor = 100
	// hardLinkScanDelay is the minimum delay before the scan that follows a change to a
	// hard-linked file. Only the name used for the write gets an event.
	hardLinkScanDelay = time.Second
	// The watches are audited after a scan. The delay grows with their number to limit the cost.
	auditDelay         = time.Second
	auditDelayPerWatch = 100 * time.Microsecond
)

// startScan starts scanning the subtree under, holding batches open meanwhile. If done is not
// nil, it runs on the loop after all results have been applied.
func (l *loop) startScan(under id.Path, all bool, done func(scanResult)) *scan {
	l.scans++
	s := &scan{under: under, number: l.scans, all: all, done: done}
	l.deleted[s] = nil
	s.release = l.machine.Hold(time.Now())
	l.pool.start(s)
	return s
}

// requestFullScan requests a full scan. A scan that is already running does not satisfy the
// request.
func (l *loop) requestFullScan(done func(error)) {
	if done == nil {
		done = func(error) {}
	}
	l.fullScanWaiters = append(l.fullScanWaiters, done)
	l.startFullScan()
}

// startFullScan starts a requested full scan unless one is running.
func (l *loop) startFullScan() {
	if l.fullScan != nil || len(l.fullScanWaiters) == 0 {
		return
	}
	waiting := l.fullScanWaiters
	l.fullScanWaiters = nil
	l.hardLinkChanged = false
	if err := l.checkMarker(); err != nil {
		l.nextFullScan = time.Now().Add(l.w.opts.UnwatchedEvery)
		for _, f := range waiting {
			f(err)
		}
		return
	}
	if !l.hasUnscannedMove(l.scans) {
		l.w.dirs.clear() // Forget deleted directories. The scan adds the others again.
	}
	l.fullScan = l.startScan("", true, func(r scanResult) {
		l.fullScan = nil
		l.finishFullScan(r)
		for _, f := range waiting {
			f(r.err)
		}
		l.startFullScan()
	})
}

// finishFullScan records the result and schedules the next full scan, sooner if this one
// failed.
func (l *loop) finishFullScan(r scanResult) {
	now := time.Now()
	if r.err != nil {
		l.nextFullScan = now.Add(max(pollIntervalFactor*r.took, l.w.opts.UnwatchedEvery))
		return
	}
	l.nextFullScan = nextScan(now, l.w.opts.ScanEvery, scanIntervalFactor*r.took)
	if l.pollingReason != "" {
		l.nextFullScan = nextScan(now, l.w.opts.UnwatchedEvery, pollIntervalFactor*r.took)
	}
	// Count what the scan found first, or the folder would look in sync until the end of this round.
	l.publishStatus()
	l.w.mu.Lock()
	l.w.status.LastScan = now
	l.w.status.ScanTook = r.took
	l.w.status.Entries = r.scan.entries
	l.w.status.RescanPending = l.w.status.RescanPending && l.rebuild // The recovery scan may still be pending.
	l.w.mu.Unlock()
	if l.hardLinkChanged {
		l.scheduleHardLinkScan(now)
	}
	l.w.log.Debug("folder scanned", "entries", r.scan.entries, "took", r.took)
}

// nextScan returns when to repeat a periodic scan. All folders are scanned at the same time, except for
// those that need a longer rest.
func nextScan(now time.Time, interval, rest time.Duration) time.Time {
	shared := slowclock.Next(now, interval)
	if rested := now.Add(rest); rested.After(shared) {
		return rested
	}
	return shared
}

// scheduleHardLinkScan moves the next full scan forward to find the other names of a changed
// file.
func (l *loop) scheduleHardLinkScan(now time.Time) {
	l.hardLinkChanged = true
	if at := now.Add(max(pollIntervalFactor*l.w.Status().ScanTook, hardLinkScanDelay)); l.nextFullScan.IsZero() || at.Before(l.nextFullScan) {
		l.nextFullScan = at
	}
}

func (l *loop) applyDirResult(r dirResult) {
	l.received += len(r.dirty) + len(r.atRest) + len(r.deleted)
	now := time.Now()
	if r.move != nil {
		l.addMove(r.move)
	}
	for _, p := range r.dirty {
		l.machine.Found(p, now)
	}
	if r.scan.atRest += len(r.atRest); r.scan.atRest >= l.machine.ImportBatch() {
		l.imports[r.scan] = true
		r.scan.isImport.Store(true)
		r.scan.release() // An import is too large for one commit anyway.
	}
	for _, c := range r.atRest {
		l.machine.FoundAtRest(c.path, c.st, r.scan.isImport.Load(), now)
	}
	for _, b := range r.blocked {
		if l.w.block(b.Path, b.Reason, r.scan.number) {
			l.newlyBlocked = append(l.newlyBlocked, Dirty{Path: b.Path, Seen: now, Settled: now, Blocked: b.Reason})
		}
	}
	// Defer deletions until the scan has found all possible rename targets.
	l.deleted[r.scan] = append(l.deleted[r.scan], r.deleted...)
}

// finishScan applies the deletions found by a scan and releases its hold.
func (l *loop) finishScan(r scanResult) {
	s := r.scan
	gone := l.deleted[s]
	delete(l.deleted, s)
	delete(l.imports, s)
	if r.err != nil {
		l.scanFailed(r)
		gone = nil // Rename targets may have been missed.
	}
	if len(gone) > 0 && l.checkMarker() != nil {
		gone = nil
		l.scheduleRebuild() // Find the deletions again later.
	}
	now := time.Now()
	for _, p := range gone {
		l.machine.Found(p, now)
	}
	if r.err == nil {
		l.w.unblockWithin(s.under, s.number)
	}
	if s.all { // Events for held paths may have been lost.
		l.w.noteHeldChange()
	}
	l.scheduleAudit(now)
	if s.done != nil {
		s.done(r)
	}
	s.release()
}

// scanFailed stops the loop if the index failed or the root is missing, and logs other errors.
func (l *loop) scanFailed(r scanResult) {
	var index *indexFailure
	if errors.As(r.err, &index) {
		l.fail(r.err)
		return
	}
	if l.checkMarker() == nil {
		l.w.log.Warn("scan failed", "under", r.scan.under, "error", r.err)
	}
	if !r.scan.all { // A full scan has its own retry.
		l.table.poll(r.scan.under, r.err)
	}
}

// checkMarker verifies the marker and stops the loop if it is missing. Callers must not report
// deletions after any error.
func (l *loop) checkMarker() error {
	err := CheckRoot(l.w.opts.FS, l.w.opts.Folder)
	switch {
	case errors.Is(err, ErrRootMissing):
		l.fail(err)
	case err != nil:
		l.w.log.Warn("cannot read the folder marker", "error", err)
	}
	return err
}

// runTimers starts the rebuilds, retries and periodic scans that are due.
func (l *loop) runTimers(now time.Time) {
	due := func(t time.Time) bool { return !t.IsZero() && !t.After(now) }
	if l.paused(now) {
		return
	}
	if l.rebuild && l.fullScan == nil && due(l.rebuildAt) {
		l.rebuild = false
		l.rebuildAt = time.Time{}
		l.rebuilt = now
		l.w.log.Warn("file events were lost; rescanning the folder")
		l.resetNotifier()
		l.requestFullScan(nil)
	}
	l.retryRules(now)
	if due(l.nextAudit) {
		l.auditWatches()
	}
	if due(l.nextWriterPoll) {
		l.pollWriters()
	}
	if l.fullScan == nil && due(l.nextFullScan) {
		if l.table.noNotifier() {
			l.resetNotifier() // An inotify instance may be available now.
		}
		l.requestFullScan(nil)
	}
	if l.polls > 0 || l.fullScan != nil {
		return
	}
	tops, why := l.table.unwatchedRoots()
	switch {
	case len(tops) == 0:
		l.nextPoll = time.Time{}
	case l.nextPoll.IsZero():
		l.w.log.Warn("some directories cannot be watched; scanning them periodically instead", "why", why, "first", tops[0])
		l.nextPoll = now.Add(l.w.opts.UnwatchedEvery)
	case due(l.nextPoll):
		l.pollTime = 0
		for _, p := range tops {
			l.polls++
			l.startScan(p, false, l.finishPoll)
		}
	}
}

func (l *loop) finishPoll(r scanResult) {
	l.polls--
	l.pollTime += r.took
	l.nextPoll = nextScan(time.Now(), l.w.opts.UnwatchedEvery, pollIntervalFactor*l.pollTime)
}

func (l *loop) scheduleAudit(now time.Time) {
	if l.nextAudit.IsZero() {
		watches, _ := l.table.counts()
		l.nextAudit = now.Add(auditDelay + time.Duration(watches)*auditDelayPerWatch)
	}
}

// auditWatches removes the watches that moved directories have left behind, and restores lost ones. If
// a directory moves while it is being added, fsnotify can report success without watching the path.
func (l *loop) auditWatches() {
	l.nextAudit = time.Time{}
	if !l.hasUnscannedMove(l.scans) { // Otherwise the end of its scan schedules another audit.
		l.table.removeStaleWatches()
		clear(l.renamed)
	}
	if l.pollingReason != "" {
		return
	}
	for _, p := range l.table.lost() {
		if p == "" {
			l.checkRoot = true
		} else if l.table.drop(p) {
			l.startScan(p, false, nil)
		}
	}
}

// rewatch scans, and thereby watches, those of paths that are directories. It must follow every
// removal of watches. Even a remove event does not prove that its path is vacant: it can be
// late, or carry the former name of a directory.
func (l *loop) rewatch(f vfs.FS, paths ...id.Path) {
	n := vfs.NewDirCache(f) // A new cache cannot predate the removal.
	defer n.Close()
	slices.Sort(paths)
	var others []id.Path
	sources := make(map[id.Path]bool)
	for _, p := range slices.Compact(paths) {
		st, err := n.Lstat(p)
		if err != nil || st.Kind != vfs.Dir {
			continue
		}
		l.w.rules.drop(p)
		if from, _ := l.w.movedFrom(f, p, st); from != "" {
			l.addMove(&move{from: from, to: p, ino: st.Ino, origin: l.scans})
		} else {
			others = append(others, p)
		}
	}
	if len(others) == 0 {
		return
	}
	for _, m := range l.moves {
		sources[m.from] = true
	}
	for _, p := range others {
		if !sources[p] { // Both paths of a move are scanned later.
			l.startScan(p, false, nil)
		}
	}
}

// handleEvents applies events, or treats them as lost if the folder cannot be opened.
func (l *loop) handleEvents(events []event) {
	if len(events) == 0 {
		return
	}
	taken := !l.paused(time.Now()) && l.withFS(func(f vfs.FS) error {
		for i, e := range events {
			written := i+1 < len(events) && events[i+1] == event{e.name, opWrite}
			l.handleEvent(f, e, written)
		}
		l.rewatch(f, l.replaced...)
		l.replaced = nil
		l.redirectEvents(f, events)
		clear(l.owners)
		return nil
	})
	if !taken {
		l.scheduleRebuild()
	}
}

// handleEvent applies an event. If writeFollows is true, a write to the same path follows it.
func (l *loop) handleEvent(f vfs.FS, change event, writeFollows bool) {
	path, inFolder := l.table.rel(change.name)
	if inFolder && path == "" && change.op == opRemove {
		l.checkRoot = true
		return
	}
	if !inFolder || path == "" {
		return
	}
	if path.First() == id.ReservedName {
		// Nothing in here is synced. But a removal may have taken the folder's marker.
		l.checkRoot = l.checkRoot || change.op == opRemove
		if path == id.ReservedName && change.op == opWrite {
			l.barrier.event()
		}
		return
	}
	if err := path.Check(); err != nil {
		if change.op != opRemove && l.w.block(path, blockReason(err), l.scans) {
			now := time.Now()
			blocked := Dirty{Path: path, Seen: now, Settled: now, Blocked: blockReason(err)}
			l.newlyBlocked = append(l.newlyBlocked, blocked)
		}
		return
	}
	if l.machine.Len()-l.machine.Imports() >= 2*maxTracked {
		l.w.inbox.overflow() // Limit memory use. A scan will find the change.
		return
	}
	if db := l.eventOwner(f, path); db != "" {
		// A change to a database's log or journal is a change to the database, unless that file is itself
		// synced.
		if _, indexed, _ := l.w.opts.Index.Lookup(path); !indexed {
			path = db
			change.op = opWrite
		}
	}
	if change.op != opWrite && l.w.isHeld(path) {
		l.w.noteHeldChange()
	}
	if l.skipsEvent(f, change, path) {
		return
	}
	now := time.Now()
	l.machine.Touch(path, now)
	_, open := l.writers[path]
	if !open && change.op != opRemove && vfs.CapabilitiesOf(f).NoCTime && !l.w.installing(path) {
		l.writers[path] = writer{closed: true} // The stat may not show the change, so the file is read again.
	}
	if change.op == opWrite {
		return
	}
	// The path has been created or removed, so what is known about a directory there is out of date.
	if change.op == opRemove {
		l.w.rules.drop(path)
	}
	drop := l.table.drop
	if change.op == opRemove {
		drop = l.table.leave // A removal may be the first half of a rename.
	}
	switch wasDir := drop(path); {
	case wasDir:
		l.scheduleAudit(now)
		// Remember its inode, so that the directory is recognized if it appears under another name.
		if st, indexed, err := l.w.opts.Index.Lookup(path); err == nil && indexed && change.op == opRemove {
			l.w.dirs.put(path, st)
		}
		l.dirReplacedAt = now
		l.replaced = append(l.replaced, path)
	case change.op == opRemove:
	case writeFollows || l.w.installing(path):
		// It is probably a file or this node's own work, so the stat of its check is soon enough.
		l.unexamined[path] = true
	default:
		// It may be a directory. Whatever was put in it before it is watched has caused no event.
		l.replaced = append(l.replaced, path)
	}
	// A scan cannot notice the absence of paths that are only about to be indexed.
	for _, d := range cmp.Or(l.offered, l.inFlight).below(path) {
		l.machine.Touch(d.Path, now)
	}
}
