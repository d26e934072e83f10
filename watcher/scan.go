package watcher

import (
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

var (
	errNoEntry error = fs.ErrNotExist
	errNoDir   error = syscall.ENOTDIR
)

// maxTracked is the number of dirty paths at which scans pause. At twice as many, which take about
// 27 MB, events are dropped in favor of a scan.
const maxTracked = 25000

// scanBatchSize is the number of directory entries compared at once. Each needs about 300
// bytes.
const scanBatchSize = 4096

// scan is one comparison of a subtree with the index.
type scan struct {
	under  id.Path
	number uint64 // increases with each scan
	all    bool   // covers the whole folder
	move   *move  // set for the background scan that follows a move
	done   func(scanResult)
	// release ends the hold that keeps batches open during the scan.
	release func()
	// atRest counts the new paths at rest that the loop has received.
	atRest int
	// isImport is set by the loop once there are many of them.
	isImport atomic.Bool

	// Guarded by pool.mu:
	remaining int           // directories not yet compared
	took      time.Duration // summed over all directories
	entries   int
	// newDirs are compared after the indexed directories, when the possible sources of moves are
	// known.
	newDirs   []job
	inNewDirs bool
	err       error
}

// follows reports whether s follows a move that includes the one between from and to. If the
// consumer left the index as it was, the move must not be reported again.
func (s *scan) follows(from, to id.Path) bool {
	if s.move == nil {
		return false
	}
	return to == s.under || from.Within(s.move.from) || !to.Within(s.move.to)
}

// scanResult is the outcome of a scan.
type scanResult struct {
	scan *scan
	err  error // non-nil if the scan is incomplete
	took time.Duration
}

// dirResult is the result of comparing one directory with the index.
type dirResult struct {
	scan    *scan
	dirty   []id.Path
	atRest  []dirEntry // new and long unchanged, so that they need no check
	deleted []id.Path  // indexed but not on disk
	blocked []BlockedPath
	newDirs map[id.Path]bool // subdirectories that are not indexed under their name
	move    *move            // set if the directory has moved and was not compared
	entries int
	self    vfs.Stat // of the directory, if it was compared
}

// job is one directory to compare.
type job struct {
	scan *scan
	dir  id.Path
	// isNew is true if the directory is not indexed under its name. It is reported together with its
	// entries, so that they can be committed and installed together.
	isNew bool
}

// indexFailure marks an error from the local index, which stops the watcher.
type indexFailure struct{ error }

func (e *indexFailure) Unwrap() error { return e.error }

// pool runs scans on up to max workers and keeps the folder open only while it has jobs. The
// loop receives all directory results of a scan before its scanResult.
type pool struct {
	w         *Watcher
	table     *table
	max       int
	batchSize int // scanBatchSize, except in tests
	group     sync.WaitGroup

	mu           sync.Mutex // guards the fields below
	more         *sync.Cond // signaled when the backlog shrinks or the pool stops
	stack        []job
	background   []job // run one at a time, and only while stack is empty or waits for an import
	inBackground bool  // one of them is running
	active       int   // workers
	fs           vfs.FS
	tracked      int  // dirty paths in the loop
	sent         int  // dirty paths still in the inbox
	importsWait  bool // a whole batch of imported paths is waiting
	stopped      bool
}

func newPool(w *Watcher, t *table) *pool {
	p := &pool{w: w, table: t, max: w.opts.ScanWorkers, batchSize: scanBatchSize}
	if p.max <= 0 {
		p.max = min(max(runtime.GOMAXPROCS(0), 2), 4)
	}
	p.more = sync.NewCond(&p.mu)
	return p
}

func (p *pool) start(s *scan) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.push(job{scan: s, dir: s.under})
}

// push queues jobs and starts workers up to the limit. The caller must hold mu.
func (p *pool) push(jobs ...job) {
	for _, j := range jobs {
		j.scan.remaining++
		if j.scan.move != nil {
			p.background = append(p.background, j)
		} else {
			p.stack = append(p.stack, j)
		}
	}
	for n := len(*p.runnable()); n > 0 && p.active < p.max && !p.stopped; n-- {
		p.active++
		p.group.Go(p.work)
	}
}

// runnable returns the stack that supplies the next job. The caller must hold mu.
func (p *pool) runnable() *[]job {
	if len(p.background) == 0 || p.inBackground {
		return &p.stack
	}
	if len(p.stack) == 0 || p.awaitsImport(p.stack) {
		return &p.background
	}
	return &p.stack
}

// awaitsImport reports whether the top job waits for a batch of imported paths. Indexed directories
// do not, because they need their watches. The caller must hold mu.
func (p *pool) awaitsImport(jobs []job) bool { return p.importsWait && jobs[len(jobs)-1].isNew }

// setTracked records the loop's number of dirty paths, how many it has received from scans since
// the last call, and whether a batch of imported paths is waiting.
func (p *pool) setTracked(tracked, taken int, importsWait bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sent -= taken
	p.tracked = tracked
	p.importsWait = importsWait
	if !p.isPaused() {
		p.more.Broadcast()
	}
}

// isPaused reports whether the next job waits for the consumer. The caller must hold mu.
func (p *pool) isPaused() bool {
	jobs := *p.runnable()
	if len(jobs) == 0 {
		return false
	}
	return p.tracked+p.sent > maxTracked || p.awaitsImport(jobs)
}

// stop stops the workers and waits for them to exit.
func (p *pool) stop() {
	p.mu.Lock()
	p.stopped = true
	p.more.Broadcast()
	p.mu.Unlock()
	p.group.Wait()
}

func (p *pool) work() {
	for {
		j, f, ok := p.next()
		if !ok {
			return
		}
		start := time.Now()
		var r dirResult
		var dirs []id.Path
		err := f.err
		if err == nil {
			r, dirs, err = p.compare(f.fs, j)
		}
		if self := (dirEntry{path: j.dir, st: r.self}); j.isNew && p.w.isAtRest(f.fs, nil, self) {
			r.atRest = append(r.atRest, self)
		} else if j.isNew {
			r.dirty = append(r.dirty, j.dir)
		}
		p.finish(j, r, dirs, time.Since(start), err)
	}
}

// openResult is the result of opening the folder.
type openResult struct {
	fs  vfs.FS
	err error
}

// next returns a job, or false if the worker should exit. The last worker to exit closes the
// folder.
func (p *pool) next() (job, openResult, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.isPaused() && !p.stopped {
		p.more.Wait()
	}
	jobs := p.runnable()
	if len(*jobs) == 0 || p.stopped {
		p.active--
		if p.active == 0 && p.fs != nil {
			if err := p.fs.Close(); err != nil {
				p.w.log.Warn("close folder after a scan", "error", err)
			}
			p.fs = nil
		}
		return job{}, openResult{}, false
	}
	j := (*jobs)[len(*jobs)-1]
	*jobs = (*jobs)[:len(*jobs)-1]
	p.inBackground = p.inBackground || j.scan.move != nil
	if p.fs == nil {
		f, err := p.w.opts.FS()
		if err != nil {
			return j, openResult{err: err}, true
		}
		p.fs = f
	}
	return j, openResult{fs: p.fs}, true
}

// finish sends a job's result to the loop and completes the scan after its last job.
func (p *pool) finish(j job, r dirResult, dirs []id.Path, took time.Duration, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := j.scan
	s.took += took
	s.entries += r.entries
	if err != nil && s.err == nil {
		s.err = err
	}
	if s.err == nil {
		for _, d := range dirs {
			if next := (job{s, d, r.newDirs[d]}); s.all && next.isNew && !s.inNewDirs {
				s.newDirs = append(s.newDirs, next)
			} else {
				p.push(next)
			}
		}
		if s.remaining == 1 {
			p.push(s.newDirs...)
			s.newDirs = nil
			s.inNewDirs = true
		}
	}
	if s.move != nil {
		p.inBackground = false
	}
	if n := len(r.dirty) + len(r.atRest) + len(r.deleted); n+len(r.blocked) > 0 || r.move != nil {
		p.sent += n
		r.scan = s
		p.w.inbox.call(func(l *loop) { l.applyDirResult(r) })
	}
	s.remaining--
	if s.remaining == 0 {
		res := scanResult{scan: s, err: s.err, took: s.took / time.Duration(p.max)}
		p.w.inbox.call(func(l *loop) { l.finishScan(res) })
	}
}

// compare compares one directory with the index and returns the directories to visit next. It
// adds the watch before listing, so every change appears in the listing or as an event.
func (p *pool) compare(f vfs.FS, j job) (r dirResult, dirs []id.Path, err error) {
	st, err := f.Lstat(j.dir)
	switch {
	case err != nil:
		return p.listFailed(r, j.dir, err)
	case st.Kind != vfs.Dir:
		r.dirty = append(r.dirty, j.dir)
		return r, nil, nil
	}
	if skip, err := p.w.skipsDir(j.dir); err != nil || skip {
		return r, nil, p.unwatch(j.dir, err)
	}
	if from, recorded := p.w.movedFrom(f, j.dir, st); from != "" && !recorded && !j.scan.follows(from, j.dir) {
		r.move = &move{from: from, to: j.dir, ino: st.Ino, origin: j.scan.number}
		if j.scan.move != nil {
			r.move.origin = j.scan.move.origin
		}
		return r, nil, nil
	}
	p.w.dirs.put(j.dir, st)
	p.w.loadRules(f, j.dir)
	if err := p.table.add(j.dir); err != nil {
		return p.listFailed(r, j.dir, err)
	}
	// Watches are added by path, so make sure that the directory was not replaced meanwhile.
	if again, err := f.Lstat(j.dir); err != nil || again.Kind != vfs.Dir || again.Ino != st.Ino {
		p.table.drop(j.dir)
		return r, []id.Path{j.dir}, nil
	}
	names, err := f.ReadDir(j.dir)
	if err != nil {
		return p.listFailed(r, j.dir, err)
	}
	if _, is := slices.BinarySearch(names, ignore.Name); is || p.w.rules.has(j.dir) {
		p.w.loadRules(f, j.dir) // The file may have changed before the watch was added.
	}
	names = slices.DeleteFunc(names, func(name string) bool { return p.w.owner(f, j.dir.Join(name)) != "" })
	if st.Mode&0o500 == 0o500 && !p.w.isBlocked(j.dir) { // Otherwise its check starts another scan.
		r.self = st
	}
	dirs, err = p.compareNames(f, j, names, &r)
	if err == nil && len(r.deleted) > 0 {
		// If the directory moved during the comparison, its entries only seem to be deleted.
		if again, err := f.Lstat(j.dir); err != nil || again.Ino != st.Ino {
			return dirResult{}, []id.Path{j.dir}, nil
		}
	}
	return r, dirs, err
}

// compareNames compares a sorted listing with the index in batches and returns the
// subdirectories.
func (p *pool) compareNames(f vfs.FS, j job, names []string, r *dirResult) (dirs []id.Path, err error) {
	dir, cache := j.dir, vfs.NewDirCache(f)
	defer cache.Close()
	// An import skips the check for writers, which opens every file. Its paths are reported as Unprobed.
	probeWith := cache
	if j.scan.isImport.Load() {
		probeWith = nil
	}
	for after, more := "", true; more; {
		indexedStats, err := p.w.opts.Index.Children(dir, after, p.batchSize)
		if err != nil {
			return nil, &indexFailure{indexError(dir, err)}
		}
		end := len(names)
		more = len(indexedStats) == p.batchSize
		if more {
			// This page of the index says nothing about later names, so they are left for the next one.
			for name := range indexedStats {
				after = max(after, name)
			}
			end = sort.Search(end, func(i int) bool { return names[i] > after })
		}
		for group := range slices.Chunk(names[:end], p.batchSize) {
			entries, err := p.statEntries(cache, dir, group, indexedStats)
			if err != nil {
				return nil, err
			}
			for _, found := range entries {
				_, indexed := indexedStats[found.path.Base()]
				isNewLeaf := !indexed && found.st.Kind != vfs.Dir // A new directory is reported by its own job.
				if isNewLeaf && p.w.isAtRest(f, probeWith, found) {
					r.atRest = append(r.atRest, found)
					r.entries++
				} else if p.compareEntry(found, indexedStats, r) {
					dirs = append(dirs, found.path)
				}
				delete(indexedStats, found.path.Base())
			}
		}
		// What remains of the page is not on disk. The inodes of its directories may turn up under other
		// names.
		for name, st := range indexedStats {
			p.w.dirs.put(dir.Join(name), st)
			r.deleted = append(r.deleted, dir.Join(name))
		}
		names = names[end:]
	}
	return dirs, nil
}

// dirEntry is a path with the result of its Lstat.
type dirEntry struct {
	path id.Path
	st   vfs.Stat
	err  error
}

// statEntries stats names in dir, omitting those that are ignored and untracked.
func (p *pool) statEntries(n vfs.DirCache, dir id.Path, names []string, known map[string]vfs.Stat) ([]dirEntry, error) {
	rules := p.w.rules.scope(dir)
	out := make([]dirEntry, 0, len(names))
	var ignored []dirEntry
	for _, name := range names {
		if dir == "" && name == id.ReservedName {
			continue
		}
		c := dirEntry{path: dir.Join(name)}
		if c.err = c.path.Check(); c.err == nil {
			c.st, c.err = n.Lstat(c.path)
		}
		if _, indexed := known[name]; !indexed {
			if m := p.w.match(&rules, c.path, c.st.Kind == vfs.Dir || errors.Is(c.err, vfs.ErrMount)); m.Ignored() {
				ignored = append(ignored, c)
				continue
			}
		}
		out = append(out, c)
	}
	if len(ignored) == 0 {
		return out, nil
	}
	paths := make([]id.Path, len(ignored))
	for i, c := range ignored {
		paths[i] = c.path
	}
	live, err := p.w.live(paths)
	for _, c := range ignored {
		switch {
		case Resembles(c.st, live[c.path]):
			out = append(out, c)
		case c.st.Kind == vfs.Dir:
			err = p.unwatch(c.path, err)
		}
	}
	return out, err
}

// unwatch drops the watches and rules of an ignored directory if err is nil. It returns err.
func (p *pool) unwatch(dir id.Path, err error) error {
	if err == nil {
		p.table.drop(dir)
		p.w.rules.drop(dir)
	}
	return err
}

// compareEntry compares c with the index and reports whether to descend into it.
func (p *pool) compareEntry(c dirEntry, known map[string]vfs.Stat, r *dirResult) bool {
	child, st, err := c.path, c.st, c.err
	old, indexed := known[child.Base()]
	switch {
	case errors.Is(err, vfs.ErrEscape): // A symlink replaced the directory after the listing.
		r.dirty = append(r.dirty, child)
		return false
	case err != nil:
		r.blocked = append(r.blocked, BlockedPath{child, blockReason(err)})
		return false
	case st.Kind == vfs.Absent: // removed after the listing
		if indexed {
			r.deleted = append(r.deleted, child)
		}
		return false
	case st.Kind == vfs.Other:
		r.blocked = append(r.blocked, BlockedPath{child, reasonSpecial})
		return false
	}
	r.entries++
	if old.Ino != st.Ino {
		p.w.dirs.put(child, old)
	}
	if old.Ino != st.Ino && st.Kind == vfs.Dir {
		if r.newDirs == nil {
			r.newDirs = make(map[id.Path]bool)
		}
		r.newDirs[child] = true
	} else if !indexed || !p.w.unchanged(old, st) {
		r.dirty = append(r.dirty, child)
	}
	return st.Kind == vfs.Dir
}

// listFailed returns the result for a directory that cannot be listed. A missing directory
// becomes dirty. Any other is blocked, and its contents are not reported as deleted.
func (p *pool) listFailed(r dirResult, dir id.Path, err error) (dirResult, []id.Path, error) {
	if dir == "" {
		return r, nil, fmt.Errorf("list the folder's root: %w", err)
	}
	if isMissingDir(err) || errors.Is(err, vfs.ErrEscape) {
		r.dirty = append(r.dirty, dir)
		return r, nil, nil
	}
	r.blocked = append(r.blocked, BlockedPath{dir, blockReason(err)})
	return r, nil, nil
}

const (
	reasonSpecial = "FIFOs, sockets and devices are never synced; add an ignore rule to hide this message"
	reasonMount   = "filesystems mounted inside the folder are never synced; add an ignore rule to hide this message"
	reasonDenied  = "permission denied: the daemon's user cannot read it"
)

// blockReason converts err to a message for the user.
func blockReason(err error) string {
	var pe *fs.PathError
	switch {
	case errors.Is(err, vfs.ErrMount):
		return reasonMount
	case errors.Is(err, fs.ErrPermission):
		return reasonDenied
	case errors.As(err, &pe):
		return pe.Err.Error()
	}
	return err.Error()
}
