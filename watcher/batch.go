package watcher

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
	"github.com/lockstep-sync/lockstep/watcher/settle"
)

const (
	// maxStatAge is the age at which a stat is repeated before it enters a batch. Missing paths
	// are always checked again, in case they have reappeared.
	maxStatAge = 20 * time.Millisecond
	// maxRepeatedStats is the size of a batch beyond which that is skipped for files at rest.
	maxRepeatedStats = 500
	// maxOfferTTL limits how long an unreceived batch is offered before it is rebuilt.
	maxOfferTTL = 10 * time.Second
	// maxRenameCandidates limits the unsettled paths searched for rename targets.
	maxRenameCandidates = 5000
	// renameWait limits how long the source of a rename waits for its target to settle.
	renameWait = 10 * time.Second
	// maxDirSample limits the entries compared to recognize a renamed directory.
	maxDirSample = 100
)

// batch is the loop's record of a Batch that is offered or in flight.
type batch struct {
	b       Batch
	settled map[id.Path]settle.Settled // by reported path
	lowest  uint64                     // lowest sequence number in settled
	until   time.Time                  // when the offer expires
	// seq separates the paths that became dirty before receivedAt from later ones.
	seq        uint64
	receivedAt time.Time

	moves       []*move
	removedDirs []id.Path // indexed directories that the batch reports as deleted or replaced
}

func (b *batch) size() int {
	if b == nil {
		return 0
	}
	return len(b.settled)
}

func (b *batch) has(p id.Path) bool {
	if b == nil {
		return false
	}
	_, is := b.settled[p]
	return is
}

// search returns the position of p in the batch and whether it is there.
func (b *batch) search(p id.Path) (int, bool) {
	if b == nil {
		return 0, false
	}
	return slices.BinarySearchFunc(b.b.Paths, p, func(d Dirty, p id.Path) int { return cmp.Compare(d.Path, p) })
}

// reports is like has but includes the parents that the builder added.
func (b *batch) reports(p id.Path) bool {
	_, ok := b.search(p)
	return ok
}

// below returns the changes inside dir.
func (b *batch) below(dir id.Path) []Dirty {
	if b == nil {
		return nil
	}
	from, _ := b.search(dir + "/")
	to, _ := b.search(dir + "0") // '0' follows '/'.
	return b.b.Paths[from:to]
}

// includesUpTo reports whether b has a path with a sequence number of mark or less.
func (b *batch) includesUpTo(mark uint64) bool { return b != nil && b.lowest <= mark }

// offer builds the next batch if one is ready and none is in flight.
func (l *loop) offer() {
	if l.fatal != nil || l.inFlight != nil {
		return
	}
	now := time.Now()
	if l.offered != nil {
		if now.Before(l.offered.until) {
			return
		}
		l.withdrawOffer(now)
	}
	if !l.hasBatch(now) || l.paused(now) {
		l.expireBarrier(now)
		return
	}
	l.withFS(func(f vfs.FS) error {
		if !l.passBarrier(f, now) {
			return nil
		}
		batch := l.machine.Close(now)
		cache := vfs.NewDirCache(f)
		defer cache.Close()
		b := &builder{l: l, f: f, cache: cache, now: now, changes: make(map[id.Path]Dirty, len(batch)), settled: make(map[id.Path]settle.Settled, len(batch)),
			dirs: make(map[id.Path]bool), deletedDirs: make(map[id.Path]bool), isLarge: len(batch) > maxRepeatedStats}
		return b.build(b.withMoveSources(batch))
	})
}

// hasBatch reports whether settled paths are due, or only newly blocked ones remain to be reported.
func (l *loop) hasBatch(now time.Time) bool {
	if l.machine.Ready(now) {
		return true
	}
	return len(l.newlyBlocked) > 0 && l.machine.Idle()
}

// withdrawOffer returns the paths of an expired offer to the settle machine.
func (l *loop) withdrawOffer(now time.Time) {
	o := l.offered
	l.offered = nil
	l.offerTTL = min(2*l.offerTTL, maxOfferTTL)
	back := make([]settle.Settled, 0, len(o.settled))
	for _, s := range o.settled {
		back = append(back, s)
	}
	l.machine.Return(back, now)
	for _, d := range o.b.Paths {
		if _, ok := o.settled[d.Path]; !ok && d.Blocked != "" {
			l.newlyBlocked = append(l.newlyBlocked, d)
		}
	}
}

// builder turns settled paths into a batch. It checks each path against the disk and the index
// again, because either may have changed since the path settled.
type builder struct {
	l            *loop
	f            vfs.FS
	cache        vfs.DirCache // may be slightly stale, so never used to confirm a deletion
	now          time.Time
	changes      map[id.Path]Dirty
	settled      map[id.Path]settle.Settled
	dirs         map[id.Path]bool // results of isDir
	deletedDirs  map[id.Path]bool // indexed directories that are reported as deleted
	isLarge      bool             // see maxRepeatedStats
	hasDeletions bool
	removedDirs  []id.Path
	inodes       map[uint64]bool           // of the changes; built on first use
	dirtyByInode map[uint64]settle.Settled // paths that are still dirty; built on first use
}

func (b *builder) build(batch []settle.Settled) error {
	l := b.l
	if slices.ContainsFunc(batch, func(s settle.Settled) bool { return s.Stat.Kind == vfs.Absent && s.Blocked == "" }) {
		if err := CheckOpened(b.f, l.w.opts.Folder); err != nil {
			return b.handleMarkerError(batch, err)
		}
	}
	for _, s := range batch { // Rule files apply to the rest of the batch.
		if s.Path.Base() == ignore.Name {
			l.reloadRules(b.f, s.Path.Dir())
		}
	}
	for _, gone := range []bool{false, true} { // Deletions go last, in case a rename target is requeued.
		for _, s := range batch {
			if (s.Stat.Kind == vfs.Absent && s.Blocked == "") != gone {
				continue
			}
			if err := b.add(s); err != nil {
				return err
			}
		}
	}
	if b.hasDeletions {
		// Checking the marker both before and after the stats ensures that an unmounted disk is
		// not reported as deleted files.
		if err := CheckOpened(b.f, l.w.opts.Folder); err != nil {
			return b.handleMarkerError(batch, err)
		}
	}
	for _, d := range l.newlyBlocked {
		if _, ok := b.changes[d.Path]; !ok {
			b.changes[d.Path] = d
		}
	}
	l.newlyBlocked = nil
	if len(b.changes) == 0 {
		return nil
	}
	l.offered = b.finish()
	return nil
}

// handleMarkerError returns err if the marker is missing. For any other error it schedules a
// retry of the batch.
func (b *builder) handleMarkerError(batch []settle.Settled, err error) error {
	if errors.Is(err, ErrRootMissing) {
		return err
	}
	b.l.w.log.Warn("cannot read the folder marker", "error", err)
	b.l.machine.Return(batch, b.now)
	b.l.pausedUntil = b.now.Add(openRetryDelay)
	return nil
}

// add adds a settled path, unless there is nothing to report any more.
func (b *builder) add(settled settle.Settled) error {
	if settled.Blocked != "" {
		b.put(settled, vfs.Stat{}, settled.Path)
		return nil
	}
	if top, ok := b.deletedAncestor(settled); ok {
		b.put(settled, vfs.Stat{}, top)
		return nil
	}
	st := settled.Stat
	if b.needsNewStat(settled) {
		lstat := b.cache.Lstat
		if st.Kind == vfs.Absent {
			lstat = b.f.Lstat // The cache may be stale, so it must not confirm a deletion.
		}
		fresh, err := lstat(settled.Path)
		if errors.Is(err, vfs.ErrEscape) { // An ancestor is a symlink, so the path does not exist.
			fresh, err = vfs.Stat{}, nil
		}
		if err != nil || !staysSettled(settled, fresh) {
			b.l.machine.Requeue(settled, b.now)
			return nil
		}
		st = fresh
	}
	recorded, indexed, err := b.l.w.opts.Index.Lookup(settled.Path)
	if err != nil {
		return indexError(settled.Path, err)
	}
	if st.Kind == vfs.Absent {
		return b.addDeleted(settled, recorded, indexed)
	}
	// The index may have caught up since the path settled. But a file whose writer has closed it is read again,
	// because its stat may not show the last writes.
	matchesIndex := indexed && b.l.w.unchanged(recorded, st) && !recorded.MayHaveMoved(st)
	if matchesIndex && !b.l.writers[settled.Path].closed {
		return nil
	}
	if !indexed {
		if skip, err := b.l.w.skips(b.f, settled.Path, st); err != nil || skip {
			return err
		}
	}
	parentsExist, err := b.addParents(settled)
	if err != nil {
		return err
	}
	if !parentsExist {
		b.l.machine.Requeue(settled, b.now)
		return nil
	}
	if recorded.Kind == vfs.Dir && st.Kind != vfs.Dir {
		// If the directory comes back while the batch is in flight, loop.done has it scanned again.
		b.removedDirs = append(b.removedDirs, settled.Path)
	}
	b.put(settled, st, settled.Path)
	return nil
}

// deletedAncestor returns the directory above a missing path that the batch already reports as deleted,
// if there is one. That covers the path, so removing a tree costs one examination.
func (b *builder) deletedAncestor(s settle.Settled) (id.Path, bool) {
	if s.Stat.Kind != vfs.Absent {
		return "", false
	}
	for d := s.Path.Dir(); d != ""; d = d.Dir() {
		if b.deletedDirs[d] {
			return d, true
		}
	}
	return "", false
}

// needsNewStat reports whether s is examined again before it enters the batch.
func (b *builder) needsNewStat(s settle.Settled) bool {
	if s.Stat.Kind == vfs.Absent || s.At.Before(b.l.dirReplacedAt) {
		return true
	}
	if b.isLarge && wasAtRest(s) {
		return false
	}
	return b.now.Sub(s.At) > maxStatAge
}

// staysSettled reports whether s belongs in the batch, given a newer stat.
func staysSettled(s settle.Settled, now vfs.Stat) bool {
	stillWriting := s.Overdue && now.Kind == vfs.File && s.Stat.Kind == vfs.File
	// Git touches its read-only objects, which must stay in the batch with their refs.
	onlyTouched := now.SameFile(s.Stat) && now.Mode&0o222 == 0
	return now.Same(s.Stat) || stillWriting || onlyTouched
}

// wasAtRest reports whether a file had stopped changing well before it was found, as in a first scan.
// It is not worth another stat, because the consumer checks it when reading.
func wasAtRest(s settle.Settled) bool {
	return s.Stat.Kind == vfs.File && s.First.Sub(time.Unix(0, s.Stat.CTime)) > restPeriod
}

// addDeleted adds s, or its topmost indexed ancestor that was deleted too.
func (b *builder) addDeleted(s settle.Settled, prev vfs.Stat, indexed bool) error {
	top := s.Path
	for d := s.Path.Dir(); d != ""; d = d.Dir() {
		if b.isDir(d) {
			break
		}
		dir, known, err := b.l.w.opts.Index.Lookup(d)
		if err != nil {
			return indexError(d, err)
		}
		if !known || dir.Kind != vfs.Dir { // Only the deletion of a directory covers the paths below it.
			continue
		}
		st, err := b.f.Lstat(d)
		if err != nil { // The directory's state is unknown.
			b.l.machine.Touch(d, b.now)
			return nil
		}
		if st.Kind != vfs.Absent { // The directory was replaced.
			b.l.machine.Touch(d, b.now)
			return nil
		}
		top = d
		prev = dir
		indexed = true
	}
	if !indexed {
		return nil
	}
	if _, ok := b.changes[top]; ok {
		b.put(s, vfs.Stat{}, top)
		return nil
	}
	if waits, err := b.renamePending(s, top, prev); err != nil {
		return err
	} else if waits {
		b.l.machine.Requeue(s, b.now)
		return nil
	}
	b.hasDeletions = true
	if prev.Kind == vfs.Dir {
		b.removedDirs = append(b.removedDirs, top)
		b.deletedDirs[top] = true
	}
	b.put(s, vfs.Stat{}, top)
	return nil
}

// renamePending reports whether the entry indexed at top has moved to a path that is still
// dirty. Reporting top first would turn the rename into a deletion and a creation.
func (b *builder) renamePending(s settle.Settled, top id.Path, prev vfs.Stat) (bool, error) {
	if prev.Ino == 0 || b.now.Sub(s.MissingSince) > renameWait {
		return false, nil
	}
	if b.mayBeInMovedDir(prev) {
		return true, nil
	}
	if b.dirtyByInode == nil {
		b.indexDirtyInodes()
	}
	to, ok := b.dirtyByInode[prev.Ino]
	// Inode numbers are reused, so a match needs more evidence.
	switch {
	case !ok || to.Stat.Kind != prev.Kind:
		return false, nil
	case prev.Kind == vfs.Dir && b.l.moves[to.Path] != nil:
		return true, nil
	case prev.Kind == vfs.Dir:
		return b.sameDir(top, to.Path)
	}
	if alike := to.Stat.Size == prev.Size && to.Stat.MTime == prev.MTime; alike || prev.Kind != vfs.File {
		return alike, nil
	}
	same, _ := vfs.IsSameInode(b.f, to.Path, prev)
	return same, nil
}

// sameDir reports whether directory to contains an unchanged entry that is indexed under from.
func (b *builder) sameDir(from, to id.Path) (bool, error) {
	names, err := b.f.ReadDir(to)
	if err != nil {
		return false, nil // Do not wait for an unreadable directory.
	}
	for _, name := range names[:min(len(names), maxDirSample)] {
		known, indexed, err := b.l.w.opts.Index.Lookup(from.Join(name))
		if err != nil {
			return false, indexError(from.Join(name), err)
		}
		if !indexed {
			continue
		}
		if st, err := b.cache.Lstat(to.Join(name)); err == nil && st.Same(known) {
			return true, nil
		}
	}
	return false, nil
}

func (b *builder) indexDirtyInodes() {
	b.dirtyByInode = make(map[uint64]settle.Settled)
	checks := 0
	b.l.machine.Each(func(s settle.Settled, isSettled bool) {
		if !isSettled {
			checks++
			if checks > maxRenameCandidates {
				return
			}
			var err error
			if s.Stat, err = b.cache.Lstat(s.Path); err != nil {
				return
			}
		}
		if s.Stat.Kind != vfs.Absent {
			b.dirtyByInode[s.Stat.Ino] = s
		}
	})
}

// addParents adds the ancestors of s that are not indexed. It returns false if one of them is
// no longer a directory.
func (b *builder) addParents(s settle.Settled) (bool, error) {
	for d := s.Path.Dir(); d != ""; d = d.Dir() {
		if _, ok := b.changes[d]; ok {
			return true, nil
		}
		if !b.isDir(d) {
			return false, nil
		}
		known, indexed, err := b.l.w.opts.Index.Lookup(d)
		if err != nil {
			return false, indexError(d, err)
		}
		if indexed && known.Kind == vfs.Dir {
			return true, nil
		}
		st, err := b.f.Lstat(d)
		if err != nil || st.Kind != vfs.Dir {
			return false, nil
		}
		b.changes[d] = Dirty{Path: d, Stat: st, Seen: s.First, Settled: s.At}
	}
	return true, nil
}

func (b *builder) isDir(d id.Path) bool {
	is, ok := b.dirs[d]
	if !ok {
		st, err := b.f.Lstat(d)
		is = err == nil && st.Kind == vfs.Dir
		b.dirs[d] = is
	}
	return is
}

// put adds s, reported as p.
func (b *builder) put(s settle.Settled, st vfs.Stat, p id.Path) {
	if old, ok := b.settled[p]; ok {
		s.Seq = min(s.Seq, old.Seq)
		if old.First.Before(s.First) {
			s.First = old.First
		}
	}
	s.Path = p
	b.settled[p] = s
	reread := b.l.trackWriter(p, st, s.Open)
	b.changes[p] = Dirty{
		Path: p, Stat: st, Seen: s.First, Settled: s.At, Tries: s.Tries, Blocked: s.Blocked,
		Open: s.Open, Unprobed: s.Unprobed, Reread: reread, Overdue: s.Overdue,
	}
}

func (b *builder) finish() *batch {
	l := b.l
	out := &batch{settled: b.settled, removedDirs: b.removedDirs, until: b.now.Add(l.offerTTL), lowest: ^uint64(0)}
	paths := make([]Dirty, 0, len(b.changes))
	for p, d := range b.changes {
		if m := l.moves[p]; m != nil && d.Stat.Kind == vfs.Dir && d.Stat.Ino == m.ino {
			d.MovedFrom = m.from
			out.moves = append(out.moves, m)
		}
		paths = append(paths, d)
		if s, ok := b.settled[p]; ok {
			out.lowest = min(out.lowest, s.Seq)
		}
	}
	slices.SortFunc(paths, func(x, y Dirty) int { return strings.Compare(string(x.Path), string(y.Path)) })
	var once sync.Once
	out.b = Batch{Paths: paths, Done: func() { once.Do(func() { l.w.inbox.call(func(l *loop) { l.done(out) }) }) }}
	return out
}

// done handles Batch.Done.
func (l *loop) done(b *batch) {
	if l.inFlight == b {
		l.inFlight = nil
		l.forgetClosedWriters()
		for _, m := range b.moves {
			if l.moves[m.to] != m { // It was superseded, but the consumer may still have applied it.
				l.scanMove(m, m.to)
				l.scanMove(m, m.from)
			} else if m.deadline.IsZero() {
				m.deadline = time.Now().Add(renameWait)
			}
		}
		// If a directory came back meanwhile, its scan saw index entries that are now gone.
		for _, p := range b.removedDirs {
			if l.table.has(p) {
				l.machine.Found(p, time.Now())
				l.startScan(p, false, nil)
			}
		}
	}
}
