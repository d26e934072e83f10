// Package ingest turns the paths that the watcher reports into queued changes.
//
// A path is read (read.go), planned against the disk (disk.go, plan.go) and recorded in the outbox.
// Small files are read in rounds of about a second, newest first, and each round makes one commit.
// Large files are read beside them, one at a time.
package ingest

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/progress"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/trace"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/placeholder"
	"github.com/lockstep-sync/lockstep/internal/sysmem"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher"
)

// Options configures an Ingester. All fields are optional.
type Options struct {
	ReceiveOnly bool
	// Review decides whether a plan's deletions go ahead. backlog counts the paths still to come.
	Review func(f vfs.FS, plan reconcile.LocalPlan, backlog int) (Verdict, error)
	// Corrupt returns the committed content of a file whose hash is that of known corruption.
	Corrupt func(id.Path, vfs.Stat, id.Digest) (entry.Content, bool)
	// Hold returns a reason if a file must not be proposed.
	Hold func(id.Path, vfs.Stat) *reason.Reason
	// HasLeader reports whether this node knows a leader. Without one, checkouts are held (checkout.go).
	HasLeader func() bool
	// Progress is told how far the files have been read, so that other goroutines can report it.
	Progress *progress.Files
}

// Verdict is the result of Options.Review. The zero Verdict allows the deletions.
type Verdict struct {
	// Held makes them wait for the user, and Wait postpones them.
	Held bool
	Wait time.Duration
	// Message is the commit message if they go ahead.
	Message string
}

// Ingester holds the local changes that are not queued yet. It is not safe for concurrent use.
type Ingester struct {
	ws     *workspace.Workspace
	watch  *watcher.Watcher
	outbox *outbox.Outbox
	opts   Options
	reader reader

	// items has every path. active omits those that are parked.
	items, active map[id.Path]*item
	reserved      reconcile.Subtrees
	// unstable says since when each large file or database has changed whenever it was read.
	unstable map[id.Path]time.Time
	// batch is the number of the newest batch. ack acknowledges it, and is nil once it has.
	batch uint64
	ack   func()
	// planned is the value of batch at the last plan.
	planned uint64
	// deleting is true if a deletion is known to be too large for one plan. It is then split like an
	// import, to save memory.
	deleting bool
	// installs counts the calls of Installed.
	installs uint64

	rounds       chan *Round
	workers      sync.WaitGroup
	small, large *Round // in progress
	// planAt and recheckAt are when active and parked paths are planned next. Zero means never.
	planAt, recheckAt time.Time
	status            Status
	parkedChanged     bool
}

type state uint8

const (
	unread  state = iota
	inRound       // a worker is reading it
	ready         // it can be planned
	delayed       // it was planned and has to wait briefly
	parked        // it waits for the user; see item.cause
)

// item is a path that may differ from the synced tree.
type item struct {
	watcher.Dirty
	batch    uint64
	position int // in the batch
	state    state
	reading  *reading
	cause    *reason.Reason
	// next is a newer report that arrived while the file was being read. It follows this one.
	next *item
}

// New returns an Ingester. The caller must close it.
func New(ws *workspace.Workspace, watch *watcher.Watcher, out *outbox.Outbox, opts Options) *Ingester {
	return &Ingester{
		ws: ws, watch: watch, outbox: out, opts: opts,
		reader: reader{ws: ws, watch: watch, progress: cmp.Or(opts.Progress, new(progress.Files))},
		items:  map[id.Path]*item{}, active: map[id.Path]*item{}, unstable: map[id.Path]time.Time{},
		rounds: make(chan *Round, 2),
	}
}

// Add takes a batch from the watcher.
func (in *Ingester) Add(b watcher.Batch) {
	in.batch++
	in.ack = b.Done
	steps := in.ws.Trace.For(len(b.Paths))
	for i, d := range b.Paths {
		steps.MarkAt(d.Path, trace.Event, d.Seen)
		steps.MarkAt(d.Path, trace.Settled, d.Settled)
		old := in.items[d.Path]
		switch {
		case old == nil:
		case old.Stat.Same(d.Stat) && d.Blocked == "" && !d.Reread && !isReadError(old.cause):
			continue
		case old.state == inRound && old.Stat.Ino == d.Stat.Ino && d.Blocked == "":
			old.next = &item{Dirty: d, batch: in.batch}
			continue
		default:
			in.noteRestart(old)
			in.drop(old)
		}
		if in.reserved.Contains(d.Path) {
			in.noteReserved(d)
		} else if d.Blocked == "" {
			in.admit(&item{Dirty: d, batch: in.batch, position: i})
		}
	}
}

// admit gives a path its first state.
func (in *Ingester) admit(it *item) {
	in.items[it.Path] = it
	if in.isSidecar(it.Path) {
		it.Stat = vfs.Stat{}
	}
	if it.Stat.Kind != vfs.File {
		delete(in.unstable, it.Path)
		in.setState(it, ready, nil)
		in.planAt = time.Now()
	} else if cause := in.hold(it); cause != nil {
		in.setState(it, parked, cause)
	} else {
		in.setState(it, unread, nil)
	}
}

func (in *Ingester) hold(it *item) *reason.Reason {
	if in.opts.Hold == nil || in.opts.ReceiveOnly {
		return nil
	}
	return in.opts.Hold(it.Path, it.Stat)
}

func (in *Ingester) setState(it *item, s state, cause *reason.Reason) {
	in.parkedChanged = in.parkedChanged || cause != it.cause
	it.state = s
	it.cause = cause
	if s != parked {
		in.active[it.Path] = it
		return
	}
	delete(in.active, it.Path)
	in.release(it.reading)
	if in.recheckAt.IsZero() {
		in.recheckAt = time.Now().Add(recheckInterval)
	}
}

func (in *Ingester) drop(it *item) {
	if it.state != inRound {
		in.release(it.reading)
	}
	in.parkedChanged = in.parkedChanged || it.state == parked
	delete(in.items, it.Path)
	delete(in.active, it.Path)
}

// noteRestart records that a later report takes over from it; see Status.Restarts. Nobody waits for a
// parked path, and the watcher's Flush follows the paths of an unacknowledged batch by itself.
func (in *Ingester) noteRestart(it *item) {
	if it.state != parked && !in.isInBatch(it) {
		in.status.Restarts++
		in.status.LastRestart = it.Path
	}
}

// release gives up the stored chunks of a reading, unless a record refers to them.
func (in *Ingester) release(r *reading) {
	if r == nil || r.round == nil {
		return
	}
	if r.file != 0 {
		if row, _, err := in.ws.Local.Get(in.ws.ID, r.Path); err == nil && row.File != r.file {
			b := in.ws.Local.NewBatch()
			in.ws.DropFile(b, r.file)
			_ = b.Commit(false) // The next write reports a failed store.
		}
	}
	r.round.users--
	if r.round.users == 0 {
		r.round.release()
	}
	r.round = nil
	r.file = 0
}

// overdueAfter is how long a file may keep changing before it is committed as it was read.
const overdueAfter = 30 * time.Second

// busyAfter is how long a database may be impossible to capture before it is reported as blocked.
const busyAfter = 15 * time.Second

// importRound is the size of a round while more is to come. Such batches end at arbitrary points
// anyway, and smaller ones need less memory and let receivers start sooner.
const importRound = 4000

// StartReading starts rounds for unread files. They arrive on Rounds, even if ctx is canceled.
func (in *Ingester) StartReading(ctx context.Context) {
	if in.small != nil {
		return
	}
	var small, large []*item
	for _, it := range in.active {
		switch {
		case it.state == ready && it.reading != nil:
			return // The last round must be planned first.
		case it.state == unread && it.Stat.Size < chunks.LocateBytes:
			small = append(small, it)
		case it.state == unread:
			large = append(large, it)
		}
	}
	if len(small) > 0 {
		slices.SortFunc(small, func(a, b *item) int { return cmp.Or(cmp.Compare(b.batch, a.batch), a.position-b.position) })
		if isImporting(in.watch.Status()) {
			small = small[:min(len(small), sysmem.Scale(importRound))]
		}
		in.small = in.startRound(ctx, false, small...)
	}
	if len(large) > 0 && in.large == nil {
		it := slices.MinFunc(large, func(a, b *item) int {
			return cmp.Or(cmp.Compare(a.batch, b.batch), cmp.Compare(a.Stat.Size, b.Stat.Size))
		})
		if since, ok := in.unstable[it.Path]; ok {
			it.Tries++
			it.Overdue = it.Overdue || time.Since(since) > overdueAfter
		}
		in.large = in.startRound(ctx, true, it)
	}
}

func (in *Ingester) startRound(ctx context.Context, large bool, items ...*item) *Round {
	round := &Round{large: large, release: in.ws.Chunks.Lease(), users: len(items)}
	for _, it := range in.active {
		if it.state == unread && !in.ws.Reflinks(it.Stat.Size) {
			round.backlog += it.Stat.Size
		}
	}
	for _, it := range items {
		it.state = inRound
		it.reading = &reading{Dirty: it.Dirty, round: round, installs: in.installs}
		round.files = append(round.files, it.reading)
	}
	in.workers.Go(func() {
		round.err = in.reader.run(ctx, round)
		in.rounds <- round
	})
	return round
}

// Rounds delivers the rounds that must be passed to Finish.
func (in *Ingester) Rounds() <-chan *Round { return in.rounds }

// Finish takes the results of a round. An error halts the folder.
func (in *Ingester) Finish(round *Round) error {
	in.planAt = time.Now()
	if round.large {
		in.large = nil
	} else {
		in.small = nil
	}
	for _, r := range round.files {
		in.finishReading(r, round.large)
	}
	return round.err
}

// finishReading gives the item that r was read for its next state.
func (in *Ingester) finishReading(r *reading, large bool) {
	changed := errors.Is(r.err, chunks.ErrChanged)
	costly := large || r.database
	if !changed {
		delete(in.unstable, r.Path)
	} else if costly && in.unstable[r.Path].IsZero() {
		in.unstable[r.Path] = r.Seen
	}
	succeeded := r.attempted && r.err == nil
	switch it := in.items[r.Path]; {
	case it == nil || it.reading != r:
		in.release(r)
	case it.next != nil && !succeeded:
		in.release(r)
		in.noteRestart(it)
		in.admit(it.next)
	case !r.attempted:
		in.release(r)
		it.state = unread
		it.reading = nil
	case changed && r.database && time.Since(in.unstable[r.Path]) > busyAfter:
		in.setState(it, parked, reason.DatabaseBusy())
	case succeeded || changed:
		it.state = ready
	default:
		in.setState(it, parked, readFailure(r.err))
	}
}

// maxBacklog is the number of active paths above which the watcher has to wait.
const maxBacklog = 40_000

// Acknowledge lets the watcher send another batch, once the last one has been planned.
func (in *Ingester) Acknowledge() {
	awaitsRound := in.small != nil && in.planned < in.batch
	if in.ack == nil || awaitsRound {
		return
	}
	waiting := 0
	for _, it := range in.active {
		if it.state == ready && it.batch == in.batch {
			return
		} else if it.state != delayed {
			waiting++
		}
	}
	if waiting >= maxBacklog {
		return
	}
	// A few new changes may overtake the rest of the batch, but the next part of an import waits.
	if in.small != nil && isImporting(in.watch.Status()) {
		return
	}
	in.ack()
	in.ack = nil
}

// Installed must be called after the puller has changed the disk.
func (in *Ingester) Installed() { in.installs++ }

// Retry plans all waiting paths again at once.
func (in *Ingester) Retry() {
	if len(in.items) > 0 {
		in.planAt = time.Now()
		in.recheckAt = time.Now()
	}
}

// ExpectLargeDeletion announces that the next plan has a deletion that is too large for one commit.
func (in *Ingester) ExpectLargeDeletion() { in.deleting = true }

// Close waits for the workers, whose context must be done, and releases what was read.
func (in *Ingester) Close() {
	in.workers.Wait()
	for len(in.rounds) > 0 {
		_ = in.Finish(<-in.rounds)
	}
	for _, it := range in.active {
		in.drop(it)
	}
}

// Status summarizes an Ingester. Its maps must not be modified.
type Status struct {
	// Active counts the paths that are on their way to the outbox.
	Active int
	// Received is the number of the newest batch. All paths up to the batch Handled are queued, parked
	// or counted in Restarts.
	Received, Handled uint64
	// Restarts counts the times that a path or a subtree was left to a later batch.
	Restarts uint64
	// LastRestart is the path that Restarts counted last.
	LastRestart id.Path
	// Rechecking is true if the parked paths are due to be examined.
	Rechecking bool
	// Unreadable, LocalOnly and Held have the parked paths. A deleted tree is listed by its root.
	Unreadable, LocalOnly, Held map[id.Path]*reason.Reason
	// Refused has the topmost parked paths that must not be sent to the other party of a shared folder.
	Refused map[id.Path]*reason.Reason
}

// Status returns the current state.
func (in *Ingester) Status() Status {
	s := &in.status
	s.Active = len(in.active)
	s.Received = in.batch
	s.Handled = in.batch
	s.Rechecking = isDue(in.recheckAt)
	for _, it := range in.active {
		s.Handled = min(s.Handled, it.batch-1)
	}
	if in.parkedChanged {
		in.parkedChanged = false
		s.Unreadable = map[id.Path]*reason.Reason{}
		s.LocalOnly = map[id.Path]*reason.Reason{}
		s.Held = map[id.Path]*reason.Reason{}
		refused := map[id.Path]*reason.Reason{}
		for p, it := range in.items {
			switch {
			case IsRefusal(it.cause):
				refused[p] = it.cause
			case isReadError(it.cause), it.cause.Is(reason.GitLocked):
				s.Unreadable[p] = it.cause
			case it.cause.Is(reason.DeletionHeld):
				s.Held[p] = it.cause
			case it.cause != nil:
				s.LocalOnly[p] = it.cause
			}
		}
		s.Refused = topmost(refused)
	}
	return *s
}

// LocalOnly returns the changed paths that are deliberately not proposed, in byte order.
func (in *Ingester) LocalOnly() []id.Path { return slices.Sorted(maps.Keys(in.Status().LocalOnly)) }

// ActivePaths returns the paths that Status.Active counts.
func (in *Ingester) ActivePaths() []id.Path { return slices.Collect(maps.Keys(in.active)) }

// readFailure returns the cause for which a path is parked after err.
func readFailure(err error) *reason.Reason {
	if errors.Is(err, placeholder.Err) {
		return reason.Placeholder()
	}
	return workspace.IOReason(reason.ReadFailed.Code(), err)
}

func isReadError(cause *reason.Reason) bool {
	return cause.Is(reason.ReadFailed) || cause.Is(reason.DiskFull) || cause.Is(reason.DatabaseBusy) || cause.Is(reason.Placeholder)
}

func isDue(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }
