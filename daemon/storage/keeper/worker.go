package keeper

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// A batch ends when it has batchFiles versions or batchBytes bytes.
	batchFiles = 1024
	batchBytes = 32 << 20
	// minRetry and maxRetry bound the delay after a failure or a missing version.
	minRetry = 2 * time.Second
	maxRetry = 15 * time.Minute
)

// worker is the loop of one keeper. Its folders take turns, a batch at a time.
type worker struct {
	Config
	s          *Service
	wake, lost chan struct{}
	stopped    chan struct{}
	requests   sync.Map // id.Folder -> *request
	failures   sync.Map // id.Folder -> error
	proposals  sync.WaitGroup
	storing    sync.Mutex // held from reading a batch until it is stored
}

// request asks a worker to catch up with a folder now.
type request struct {
	upTo id.Revision // set by the worker
	err  error       // valid once done is closed
	done chan struct{}
}

func newWorker(s *Service, c Config) *worker {
	return &worker{Config: c, s: s, wake: make(chan struct{}, 1), lost: make(chan struct{}, 1), stopped: make(chan struct{})}
}

func (w *worker) run(ctx context.Context) error {
	defer close(w.stopped)
	defer w.proposals.Wait()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() (err error) {
		for err == nil {
			select {
			case <-ctx.Done():
				return nil
			case <-w.lost:
				err = w.s.void(ctx, w.ID)
			}
		}
		return err
	})
	jobs, online := map[id.Folder]*job{}, map[id.Node]bool{}
	step := func() (time.Duration, error) {
		delay, connected := never, false
		for _, m := range w.s.opts.Members.Nodes() {
			now := w.s.opts.Peers.Online(m)
			connected = connected || now && !online[m]
			online[m] = now
		}
		err := w.s.eachFolder(id.Folder{}, func(f meta.Folder, _ meta.Replication) error {
			if jobs[f.ID] == nil {
				jobs[f.ID] = &job{w: w, folder: f.ID}
			}
			next, err := jobs[f.ID].step(ctx, connected)
			delay = min(delay, next)
			return err
		})
		return delay, err
	}
	g.Go(func() error { return w.s.loop(ctx, w.wake, step) })
	return g.Wait()
}

// job is a worker's state for one folder.
type job struct {
	w      *worker
	folder id.Folder
	// want is what the keeper's record should say. Its watermark is durable in the target.
	want meta.Keeper
	progress
	pacer pacer
	// newest is the last revision that was considered for storing ahead of a backlog.
	newest id.Revision
	// anticipate stores the versions from early on, starting at earlyAt.
	early   meta.Position
	earlyAt time.Time
	// request is being served, and err is the last failure.
	request *request
	err     error
	// commitAt and retryAt are zero unless there is something to commit or to retry.
	commitAt, retryAt time.Time
	backoff           time.Duration
	proposing         atomic.Bool
	voiding           bool
}

// step does a bounded amount of work, and returns the delay until there is more.
func (j *job) step(ctx context.Context, peerConnected bool) (time.Duration, error) {
	// The view must not be older than any of these.
	var asked any
	if j.request == nil {
		asked, _ = j.w.requests.LoadAndDelete(j.folder)
	}
	proposing := j.proposing.Load()
	offer := j.w.Target.Offer(j.folder)
	v := j.w.s.opts.Machine.View()
	f, _, folderErr := v.Folder(j.folder)
	r, err := v.Replication(j.folder)
	if err := errors.Join(folderErr, err, v.Close()); err != nil {
		return 0, err
	}
	record := r.Keeper(j.w.ID)
	if j.want.ID.IsZero() && record.Leaving && !f.Removed { // A restart ends an interrupted handover.
		j.propose(ctx, meta.KeeperLeave, meta.Keeper{ID: j.w.ID})
	}
	if j.want.ID.IsZero() || j.want.Epoch != record.Epoch {
		j.want = record
		j.progress = resume(record)
		j.newest = r.Head
	}
	j.want.ID = j.w.ID
	j.want.Name = j.w.Name
	j.want.Offer = offer
	if f.Removed { // Its history is kept for as long as it can be restored.
		j.want.Name = record.Name
		j.want.Offer = record.Offer
	}
	if asked != nil {
		j.request = asked.(*request)
		j.request.upTo = r.Head
	}
	if asked != nil || peerConnected || until(j.retryAt) <= 0 {
		j.retryAt = time.Time{}
		j.err = nil
		j.retryMissing()
	}

	if record.Active && j.w == j.w.s.node && !j.checkPacks(ctx, record, proposing) {
		return never, nil // The proposal wakes the loop.
	}
	delay, keeping := never, record.Active && j.want.Offer != meta.OfferNone
	if !keeping {
		j.w.failures.Delete(j.folder)
		j.want.NoRoom = j.want.NoRoom && j.w.s.opts.Chunks.For(j.folder).Space().Low
		delay = j.anticipate(ctx, r)
	} else if j.err == nil {
		delay = j.advance(ctx, f.Name, r.Head)
	}
	published := !proposing && j.publish(ctx, record)
	if j.request != nil && (j.err != nil || published && (!keeping || j.served())) {
		j.request.err = j.err
		close(j.request.done)
		j.request = nil
		delay = 0
	}
	return min(delay, until(j.retryAt)), nil
}

// checkPacks voids the watermark if packs on the folder's disk are gone, and keeps it from advancing
// while the disk is absent. It returns false until the record shows that.
func (j *job) checkPacks(ctx context.Context, record meta.Keeper, proposing bool) bool {
	err := j.w.s.opts.Chunks.Verifier().CheckFolder(j.folder)
	if err != nil {
		j.w.failures.Store(j.folder, err)
		j.want.Watermark = 0
		j.want.Missing = nil
		j.progress = resume(j.want)
		j.err = err
		j.commitAt = time.Time{}
		j.voiding = true
		j.retryAt = time.Now().Add(minRetry)
	}
	j.voiding = j.voiding && (proposing || record.Watermark > 0)
	if j.voiding && !proposing {
		j.propose(ctx, meta.KeeperVoid, meta.Keeper{ID: j.w.ID})
	}
	return !j.voiding
}

// assignTime is how long it may take the leader to assign a keeper that the folder needs.
const assignTime = 2 * time.Second

// anticipate stores a batch of received versions on a node that should be a keeper, but was disconnected
// before it could be assigned. They count as cache, so no watermark moves.
func (j *job) anticipate(ctx context.Context, r meta.Replication) time.Duration {
	active := slices.DeleteFunc(slices.Clone(r.Keepers), func(k meta.Keeper) bool { return !k.Active })
	needed := j.want.Offer == meta.OfferFull || j.want.Offer == meta.OfferAuto && len(active) < r.Copies
	if !needed || j.w != j.w.s.node || j.want.NoRoom || j.early.Revision > r.Head {
		j.earlyAt = time.Time{}
		return never
	}
	j.earlyAt = cmp.Or(j.earlyAt, time.Now().Add(assignTime))
	if until(j.earlyAt) > 0 {
		return until(j.earlyAt)
	}
	rest, _, err := j.storeBatch(ctx, meta.Span{First: j.early, Last: meta.SpanOf(0, r.Head).Last})
	if err != nil {
		j.earlyAt = time.Now().Add(maxRetry) // If it persists, it is reported after the assignment.
		return maxRetry
	}
	j.early = cmp.Or(rest, meta.Position{Revision: r.Head + 1})
	return 0
}

// served reports whether someone is waiting, and all that they asked for has been tried.
func (j *job) served() bool {
	return j.request != nil && j.next.Revision > j.request.upTo && len(j.retry) == 0
}

// advance stores a batch, commits it if that is due, and schedules retries.
func (j *job) advance(ctx context.Context, name string, head id.Revision) time.Duration {
	delay, err := never, error(nil)
	if !j.served() {
		delay, err = j.store(ctx, head)
	}
	if err == nil {
		err = j.commit(ctx)
	}
	if err != nil && ctx.Err() == nil {
		j.w.s.opts.Log.Warn("cannot store history", "folder", name, "keeper", cmp.Or(j.w.Name, "this node"), "error", err)
		j.w.failures.Store(j.folder, err)
	}
	if err != nil {
		j.progress = resume(j.want)
		j.err = err
		j.want.NoRoom = errors.Is(err, ErrNoRoom)
		j.commitAt = time.Time{}
		delay = never
	} else if delay == never && j.commitAt.IsZero() {
		j.w.failures.Delete(j.folder)
		j.want.NoRoom = false
	}
	if j.retryAt.IsZero() && (err != nil || len(j.missing) > 0 && len(j.retry) == 0) {
		j.backoff = min(max(2*j.backoff, minRetry), maxRetry)
		j.retryAt = time.Now().Add(j.backoff)
	}
	return min(delay, until(j.commitAt))
}

// store passes the next batch to the target, unless live sync comes first.
func (j *job) store(ctx context.Context, head id.Revision) (time.Duration, error) {
	e := j.w.s.opts.Folders.Engine(j.folder)
	suspended := e != nil && (e.Paused() || e.Halted())
	if j.next.Revision > head && len(j.retry) == 0 || suspended && j.request == nil {
		j.pacer = pacer{}
		return never, nil
	}
	limit, busy := head, false
	if e != nil && !suspended {
		live, err := e.Info()
		if err != nil {
			return 0, err
		}
		limit, busy = j.pacer.observe(live, time.Now())
	}
	// A version that has just arrived does not wait for a backlog, because the user may overwrite it.
	if j.w == j.w.s.node && !busy && j.next.Revision <= j.newest && j.newest < limit {
		if _, _, err := j.storeBatch(ctx, meta.SpanOf(j.newest, limit)); err != nil {
			return 0, err
		}
	}
	backlog := j.next.Revision <= j.newest
	if !busy {
		j.newest = max(j.newest, limit)
	}
	busy = busy || backlog && j.w.s.opts.Peers.Behind(j.folder)
	if j.pacer.yield(busy && j.request == nil, time.Now()) || j.next.Revision > limit && len(j.retry) == 0 {
		if backlog {
			return settleDelay, nil
		}
		return settleDelay, j.skipStored(ctx, limit)
	}
	return 0, j.storeNext(ctx, limit)
}

// maxSkipped bounds the versions that one call of skipStored examines.
const maxSkipped = 32 * batchFiles

// skipStored advances over the versions up to limit that live sync has just packed on this node. That
// takes no I/O now, whereas later each would have to be looked up and verified on disk.
func (j *job) skipStored(ctx context.Context, limit id.Revision) error {
	if j.w != j.w.s.node || j.next.Revision > limit {
		return nil
	}
	j.w.storing.Lock()
	defer j.w.storing.Unlock()
	left := maxSkipped
	store, next := j.w.s.opts.Chunks.For(j.folder), meta.Position{Revision: limit + 1}
	v := j.w.s.opts.Machine.View()
	err := v.ContentsIn(j.folder, meta.Span{First: j.next, Last: meta.SpanOf(0, limit).Last}, func(c meta.Content) error {
		if left--; left >= 0 && c.Size <= batchBytes && ctx.Err() == nil && store.IsStored(ctx, workspace.FileOf(c.Content)) {
			return nil
		}
		next = c.Position
		return errStop
	})
	if err = cmp.Or(v.Close(), err); err != nil && !errors.Is(err, errStop) {
		return err
	}
	j.next = next
	return nil
}

// storeNext stores a batch of new versions, and then a batch of those to retry.
func (j *job) storeNext(ctx context.Context, limit id.Revision) error {
	if j.next.Revision <= limit {
		rest, missing, err := j.storeBatch(ctx, meta.Span{First: j.next, Last: meta.SpanOf(0, limit).Last})
		if err != nil {
			return err
		}
		j.next, j.missing = cmp.Or(rest, meta.Position{Revision: limit + 1}), compact(j.missing, missing)
	}
	if len(j.retry) == 0 {
		return nil
	}
	rest, missing, err := j.storeBatch(ctx, j.retry[0])
	j.retry[0].First, j.missing = rest, compact(j.missing, missing)
	if rest.Revision == 0 {
		j.retry = j.retry[1:]
	}
	return err
}

// errStop ends an iteration early.
var errStop = errors.New("stop iteration")

// storeBatch stores the first versions in s. rest is the first one that did not fit, or zero.
func (j *job) storeBatch(ctx context.Context, s meta.Span) (rest meta.Position, missing []meta.Span, err error) {
	j.w.storing.Lock()
	defer j.w.storing.Unlock()
	var batch []meta.Content
	var size int64
	v := j.w.s.opts.Machine.View()
	err = v.ContentsIn(j.folder, s, func(c meta.Content) error {
		if len(batch) == batchFiles || size >= batchBytes {
			rest = c.Position
			return errStop
		}
		batch, size = append(batch, c), size+c.Size
		return nil
	})
	if err = cmp.Or(v.Close(), err); len(batch) == 0 || err != nil && !errors.Is(err, errStop) {
		return rest, nil, err
	}
	failed, err := j.w.Target.Store(ctx, j.folder, batch)
	for _, i := range failed {
		lost := j.w.s.isLost(ctx, j.folder, batch[i], s.Lost)
		missing = append(missing, meta.Span{First: batch[i].Position, Last: batch[i].Position, Lost: lost})
	}
	return rest, missing, err
}

// commit makes the progress durable once it is Interval old, or as soon as it satisfies a request.
func (j *job) commit(ctx context.Context) error {
	watermark, missing := j.watermark()
	if watermark != j.want.Watermark || !slices.Equal(missing, j.want.Missing) {
		j.commitAt = cmp.Or(j.commitAt, time.Now().Add(j.w.Interval))
		if until(j.commitAt) > 0 && !j.served() {
			return nil
		}
		if err := j.w.Target.Commit(ctx, j.folder, watermark); err != nil {
			return err
		}
		j.w.failures.Delete(j.folder)
		j.want.Watermark = watermark
		j.want.Missing = missing
		if len(missing) == 0 {
			j.backoff = 0
		}
	}
	j.commitAt = time.Time{}
	return nil
}

// publish reports whether the record is up to date. If not, it proposes a change.
func (j *job) publish(ctx context.Context, record meta.Keeper) bool {
	op, want := meta.KeeperAdvance, j.want
	if record.Offer != want.Offer || want.Offer != meta.OfferNone && (record.Name != want.Name || record.NoRoom != want.NoRoom) {
		op = meta.KeeperOffer
	} else if record.Watermark == want.Watermark && slices.Equal(record.Missing, want.Missing) {
		return true
	}
	if !j.w.s.opts.Raft.Leader().IsZero() {
		j.propose(ctx, op, want)
	}
	return false
}

// propose commits a command in the background, so that storing continues without a quorum.
func (j *job) propose(ctx context.Context, op meta.KeeperOp, k meta.Keeper) {
	j.proposing.Store(true)
	j.w.proposals.Go(func() {
		out, err := j.w.s.propose(ctx, op, j.folder, k)
		if ctx.Err() == nil && (err != nil || out.Kind == meta.Refused && op != meta.KeeperAdvance) { // A void refuses an advance.
			j.w.s.opts.Log.Warn("cannot update a keeper record", "folder", j.folder, "reason", out.Reason, "error", err)
			_ = ctxutil.Sleep(ctx, time.Minute) // The loop notices if ctx is done.
		}
		j.proposing.Store(false)
		signal(j.w.wake)
	})
}

// until is like time.Until, but the zero time never comes.
func until(t time.Time) time.Duration {
	if t.IsZero() {
		return never
	}
	return time.Until(t)
}
