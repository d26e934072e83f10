package watcher

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
	"github.com/lockstep-sync/lockstep/watcher/settle"
)

var (
	// ErrRootMissing means that the folder's root or marker is missing, or that the marker
	// belongs to another folder. No deletions are reported in that case.
	ErrRootMissing = errors.New("the folder's root or its marker is missing")
	// ErrStopped is returned by Scan and Flush once Run has ended.
	ErrStopped = errors.New("watcher has stopped")
)

// Index is the watcher's view of the local index. It must be safe for concurrent use. An error
// stops Run.
type Index interface {
	// Children returns the recorded stats of the first limit entries of dir whose names follow
	// after in byte order. The caller owns the map.
	Children(dir id.Path, after string, limit int) (map[string]vfs.Stat, error)
	// Lookup returns the recorded stat of p and whether there is one.
	Lookup(p id.Path) (vfs.Stat, bool, error)
}

// Options configures a Watcher. FS, Root, Folder and Index are required.
type Options struct {
	// FS opens the folder. The watcher closes it after each round or scan, so that the disk can
	// be unmounted.
	FS func() (vfs.FS, error)
	// Root is the folder's absolute operating system path.
	Root string
	// Folder is the ID that the marker must hold.
	Folder id.Folder
	Index  Index
	// Head, if set, exempts committed paths from ignore rules.
	Head Head
	// Databases, if set, identifies databases and their sidecars.
	Databases Databases
	// Only selects the paths that this node syncs; nil selects all. Other paths are ignored and
	// must not appear in Head or Index.
	Only *ignore.Only
	// Installing, if set, reports whether this node is installing p and has not indexed it yet,
	// and whether to skip checking p for now. Both must become false soon, because they delay
	// the user's changes to p. It is called concurrently.
	Installing func(p id.Path) (installing, skip bool)
	Log        *slog.Logger
	// Settle configures debouncing.
	Settle settle.Config
	// ScanWorkers is the number of directories scanned concurrently. The default is 2 to 4,
	// depending on GOMAXPROCS.
	ScanWorkers int
	// ScanEvery is the interval between periodic full scans. The default is 5 minutes.
	// The actual interval is at least 500 times the scan's duration.
	ScanEvery time.Duration
	// UnwatchedEvery is the interval between scans of directories that cannot be
	// watched. The default is 10 seconds. The actual interval is at least 100 times the scan's
	// duration.
	UnwatchedEvery time.Duration
	// RulesChanged, if set, is called when an ignore file is loaded or gone. It must not block.
	RulesChanged func()
	// HeldChanged, if set, is called when a held path may have appeared or gone. It must not block.
	HeldChanged func()

	// Injector, if set, replaces operating system events and disables mount watching.
	Injector *Injector

	// newNotifier replaces fsnotify in tests.
	newNotifier    func() (notifier, error)
	barrierTimeout time.Duration // overrides the default in tests
	// DirCTimes also reports a directory whose ctime changed, as it does with its owner or extended attributes.
	DirCTimes bool
}

// Dirty describes a changed path.
type Dirty struct {
	Path id.Path
	// Stat is the state on disk. It is zero if the path was deleted or is blocked.
	Stat vfs.Stat
	// Seen is when the change was first detected, and Settled is when it settled.
	Seen, Settled time.Time
	// Overdue is true if the file has been written for so long that it is reported without
	// waiting for the writer. The consumer should accept what it reads even if the file changes
	// meanwhile.
	Overdue bool
	// Open is true if a program has the file open or mapped for writing.
	Open bool
	// Unprobed is true if the watcher has not opened the file, which saves much of the cost of an
	// import. The consumer must requeue it if it cannot be opened or Handle.Lease finds a writer.
	Unprobed bool
	// MovedFrom, if not empty, is the former path of the directory with this inode number, which
	// the filesystem may have reused. The contents are compared with the index only after the
	// batch is acknowledged, so the consumer should move them in the index first. A consumer
	// that moves any other directory of a batch in the index must call RecheckTree.
	MovedFrom id.Path
	// Reread is true if the file was last reported while it was open or mapped for writing. The
	// consumer must read it even if Stat matches the index, because writes through a mapping
	// need not change the stat. The flag survives requeuing.
	Reread bool
	// Tries is the number of times the path was requeued.
	Tries int
	// Blocked, if not empty, explains why the path cannot be synced. The path is reported once
	// and then listed by Watcher.Blocked.
	Blocked string
}

// Batch is a set of changes sorted by path, so parents precede their children. A deleted tree
// is represented by its root.
type Batch struct {
	Paths []Dirty
	// Done acknowledges the batch and allows the next one to be sent. Requeue any unprocessed
	// paths first. Done is idempotent.
	Done func()
}

// BlockedPath is a path that cannot be synced, and why.
type BlockedPath struct {
	Path   id.Path
	Reason string
}

// Status is a snapshot of the watcher's state.
type Status struct {
	Watches int // directories that are watched
	// Unwatched counts the directories that are polled because they cannot be watched. Why
	// gives the reason for one of them.
	Unwatched int
	Why       string
	Overflows uint64 // number of times events were lost
	// LastOverflow is when the event queue last overflowed, or zero. RescanPending is true
	// from any loss of events until the resulting scan finishes.
	LastOverflow  time.Time
	RescanPending bool
	Dirty         int // changed paths not yet processed
	Backlog       int // dirty paths not yet in a batch
	Scanning      bool
	LastScan      time.Time     // end of the last scan of the whole folder
	ScanTook      time.Duration // its duration, excluding waits
	NextScan      time.Time
	Entries       int // files, directories and symlinks found by that scan
	// Incomplete is true while Dirty may lack changes, because events were lost or a moved
	// directory has yet to be scanned. Periodic scans do not set it.
	Incomplete bool
}

// Watcher watches one folder. Its methods are safe for concurrent use.
type Watcher struct {
	opts    Options
	log     *slog.Logger
	inbox   *inbox
	batches chan Batch
	stopped chan struct{} // closed when Run has returned
	rules   rules
	dirs    dirPaths

	mu      sync.Mutex // guards the fields below
	status  Status
	blocked map[id.Path]blocked
	busy    []id.Path
}

type blocked struct {
	reason string
	scan   uint64 // scan number when the problem was last seen
}

// NeverSynced reports whether a BlockedPath reason refers to a special file or mount point,
// rather than to a problem that the user can fix.
func NeverSynced(reason string) bool { return reason == reasonSpecial || reason == reasonMount }

// Denied reports whether a BlockedPath reason means that the system refuses access to the path.
func Denied(reason string) bool { return reason == reasonDenied }

// IsPlaceholder reports whether a BlockedPath reason is vfs.ErrPlaceholder.
func IsPlaceholder(reason string) bool { return reason == vfs.ErrPlaceholder.Error() }

// New returns a Watcher. It does no I/O until Run is called.
func New(o Options) *Watcher {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	o.Root = filepath.Clean(o.Root)
	if o.ScanEvery == 0 {
		o.ScanEvery = 5 * time.Minute
	}
	if o.UnwatchedEvery == 0 {
		o.UnwatchedEvery = 10 * time.Second
	}
	if o.barrierTimeout == 0 {
		o.barrierTimeout = barrierTimeout
	}
	switch {
	case o.Injector != nil:
		o.newNotifier = o.Injector.open
	case o.newNotifier == nil:
		o.newNotifier = func() (notifier, error) { return newSystemNotifier(o.Root) }
	}
	w := &Watcher{
		opts: o, log: o.Log.With("component", "watcher"), inbox: newInbox(),
		batches: make(chan Batch), stopped: make(chan struct{}), blocked: make(map[id.Path]blocked),
	}
	w.rules.set.SetOnly(o.Only)
	w.rules.active.Store(o.Only != nil)
	return w
}

// Run watches the folder until ctx is canceled and then returns nil. It returns early with
// ErrRootMissing if the root or marker disappears, or with the error of a failed index lookup.
// Call it only once.
func (w *Watcher) Run(ctx context.Context) error {
	defer close(w.stopped)
	defer close(w.batches)
	err := newLoop(w).run(ctx)
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// Batches returns the channel of settled changes. At most one batch is in flight at a time. The
// channel is closed when Run returns.
func (w *Watcher) Batches() <-chan Batch { return w.batches }

// Requeue marks paths as dirty again, with exponential backoff.
func (w *Watcher) Requeue(paths ...id.Path) {
	w.inbox.call(func(l *loop) { l.requeue(paths, l.machine.Requeue, l.machine.Touch) })
}

// Changed requeues paths of the in-flight batch that were processed but have changed again.
// They count as new changes, so a Flush that predates the batch does not wait for them.
func (w *Watcher) Changed(paths ...id.Path) {
	w.inbox.call(func(l *loop) {
		l.requeue(paths, func(s settle.Settled, now time.Time) {
			s.Seq = l.inFlight.seq
			s.First = l.inFlight.receivedAt
			l.machine.Requeue(s, now)
		}, l.machine.Touch)
	})
}

// Recheck is like Requeue without the backoff. Use it for paths that only had to wait for
// others.
func (w *Watcher) Recheck(paths ...id.Path) {
	w.inbox.call(func(l *loop) { l.requeue(paths, l.machine.Recheck, l.machine.Touch) })
}

// Pause rechecks paths after d, or sooner if they change.
func (w *Watcher) Pause(d time.Duration, paths ...id.Path) {
	w.inbox.call(func(l *loop) {
		l.requeue(paths, func(s settle.Settled, now time.Time) { l.machine.Pause(s, d, now) }, l.machine.Found)
	})
}

// RecheckTree rechecks p and scans everything below it. Use it when the index has changed for a
// subtree.
func (w *Watcher) RecheckTree(p id.Path) {
	w.inbox.call(func(l *loop) {
		l.requeue([]id.Path{p}, l.machine.Recheck, l.machine.Touch)
		l.startScan(p, false, nil)
	})
}

// ReportHash records the time taken to hash size bytes of p, so that large files that change
// often can be throttled.
func (w *Watcher) ReportHash(p id.Path, size int64, took time.Duration) {
	at := time.Now()
	w.inbox.call(func(l *loop) {
		l.machine.Hashed(p, size, took, at)
		if len(l.flushes) > 0 { // A pending Flush overrides throttling.
			l.machine.ExpeditePath(p, time.Now())
		}
	})
}

// Scan compares the subtree under with the index and waits for the comparison to finish. An
// empty path means the whole folder. Differences are sent to Batches. The contents of moved
// directories are compared later; Flush waits for those too.
func (w *Watcher) Scan(ctx context.Context, under id.Path) error {
	return w.request(ctx, func(l *loop, done chan<- error) {
		if under == "" {
			l.requestFullScan(func(err error) { done <- err })
			return
		}
		l.startScan(under, false, func(r scanResult) { done <- r.err })
	})
}

// Flush scans the whole folder and waits until every change found so far has been delivered and
// acknowledged. It does not wait for files that are open for writing, and returns those in byte order.
func (w *Watcher) Flush(ctx context.Context) ([]id.Path, error) {
	var open []id.Path
	err := w.request(ctx, func(l *loop, done chan<- error) {
		l.requestFullScan(func(err error) {
			if err != nil {
				done <- err
				return
			}
			l.pollWriters()
			now := time.Now()
			l.machine.Expedite(now)
			l.flushes = append(l.flushes, flush{mark: l.machine.Mark(), scan: l.scans, since: now, open: &open, done: done, ctx: ctx})
		})
	})
	if err != nil {
		return nil, err // The loop may still write to open.
	}
	return open, nil
}

// request runs f on the loop and waits for its result.
func (w *Watcher) request(ctx context.Context, f func(l *loop, done chan<- error)) error {
	done := make(chan error, 1)
	w.inbox.call(func(l *loop) { f(l, done) })
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-w.stopped:
		select {
		case err := <-done:
			return err
		default:
			return ErrStopped
		}
	}
}

// Blocked lists the paths that cannot be synced, in byte order.
func (w *Watcher) Blocked() []BlockedPath {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := make([]BlockedPath, 0, len(w.blocked))
	for p, b := range w.blocked {
		out = append(out, BlockedPath{p, b.reason})
	}
	out = append(slices.DeleteFunc(out, w.ignoresDenied), w.rules.problems()...)
	slices.SortFunc(out, func(a, b BlockedPath) int { return strings.Compare(string(a.Path), string(b.Path)) })
	return out
}

// Busy lists the changed files that somebody has open for writing, in byte order.
func (w *Watcher) Busy() []id.Path {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.busy)
}

// Status returns the watcher's state.
func (w *Watcher) Status() Status {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.status
}

// block marks p as blocked and reports whether its reason changed.
func (w *Watcher) block(p id.Path, reason string, scan uint64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	old := w.blocked[p]
	w.blocked[p] = blocked{reason, scan}
	return old.reason != reason
}

func (w *Watcher) unblock(p id.Path) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.blocked, p)
}

func (w *Watcher) isBlocked(p id.Path) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, is := w.blocked[p]
	return is
}

// unblockWithin unblocks the paths within dir that were last seen before scan number since.
func (w *Watcher) unblockWithin(dir id.Path, since uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.blocked, func(p id.Path, b blocked) bool { return p.Within(dir) && b.scan < since })
}
