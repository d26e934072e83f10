package folder

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/dirtime"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/schedule"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/trace"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// loop is the goroutine that makes a folder's decisions. It waits for an event, and then plans.
//
// Jobs are staged concurrently and committed one at a time. A job that is being committed writes the
// records of its own entries. Until it is done, the loop only queues local changes that are unrelated.
type loop struct {
	*Engine
	newID   func() [16]byte
	workers sync.WaitGroup
	events  chan *job // jobs that were staged or committed
	staging map[*job]context.CancelFunc
	staged  []*job
	// installing has the paths of the job that is being committed, and is nil if there is none.
	// ingestWaits is true if local changes wait for that job.
	installing  map[id.Path]bool
	ingestWaits bool
	authors     []id.Node
	dirTimes    *dirtime.Setter
}

// job is a schedule.Job in progress.
type job struct {
	schedule.Job
	files   *pull.Job
	results []materialize.Result
	err     error
}

// trees is the planner's input for one step.
type trees struct {
	reconcile.State
	view   *meta.View
	synced *local.Tree
	remote *history.Tree
}

func (t trees) err() error { return cmp.Or(t.synced.Err(), t.remote.Err()) }

func newLoop(e *Engine) *loop {
	return &loop{
		Engine: e, newID: workspace.NewIDs(), events: make(chan *job), staging: map[*job]context.CancelFunc{},
		dirTimes: dirtime.New(e.ws, e.opts.Mode == ModeSend, e.outbox.Pending, e.watch.Recheck),
	}
}

func (l *loop) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer l.close()
	defer cancel()
	committed, unwatch := l.ws.Machine.Watch()
	defer unwatch()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		requests := l.requests
		if l.installing != nil {
			requests = nil
		}
		var err error
		select {
		case <-ctx.Done():
			return nil
		case batch, ok := <-l.watch.Batches():
			if !ok {
				return nil
			}
			for _, d := range batch.Paths {
				l.git.Changed(d.Path, false)
			}
			l.ingester.Add(batch)
			l.ingester.StartReading(ctx)
		case round := <-l.ingester.Rounds():
			err = l.ingester.Finish(round)
		case j := <-l.events:
			err = l.advance(j)
		case <-l.opts.Wake:
			l.pulls.Retry(materialize.Missing)
			l.checker.Wake()
		case r := <-requests:
			l.serve(r)
		case <-committed:
		case <-timer.C:
		}
		if err = cmp.Or(err, l.editErr); err == nil {
			err = l.withTrees(func(t trees) error { return l.step(ctx, t) })
		}
		if err != nil {
			return fmt.Errorf("sync %q: %w", l.ws.Root, err)
		}
		l.publish()
		l.ingester.Acknowledge() // after publish, so that a change is always counted somewhere
		timer.Reset(l.untilDue())
	}
}

func (l *loop) withTrees(fn func(trees) error) error {
	v := l.ws.Machine.View()
	defer v.Close()
	t := trees{view: v, synced: l.ws.Local.Tree(l.ws.ID), remote: v.Entries(l.ws.ID)}
	t.State = reconcile.State{
		Synced: t.synced, Remote: t.remote, Queued: l.outbox.Queued, NewID: l.newID,
		Now: time.Now().UnixNano(), Limit: meta.MaxChanges, Policy: l.policy, Capabilities: l.ws.Capabilities(),
		Reserved: l.reserved, Disturbed: l.dirTimes.Disturbed, Started: l.dirTimes.Started(),
	}
	return cmp.Or(fn(t), t.err())
}

// step does all that is due. Local changes come first.
func (l *loop) step(ctx context.Context, t trees) error {
	if isDue(l.ingester.Deadline()) && !l.ingestWaits {
		if err := cmp.Or(l.ingest(t), l.transactions.updateReserved()); err != nil {
			return err
		}
		t.Reserved = l.reserved
	}
	l.ingester.StartReading(ctx)
	if l.installing != nil { // The job writes rows and the committed log index, as the steps below do.
		return nil
	}
	if err := l.follow(t); err != nil {
		return err
	}
	if err := l.startJobs(ctx, t); err != nil {
		return err
	}
	if err := l.dirTimes.Flush(t.State, t.err); err != nil {
		return err
	}
	return l.startCommit(ctx, t)
}

// ingest plans and queues local changes.
func (l *loop) ingest(t trees) error {
	updates, ok, err := l.ingester.Plan(t.State, t.err, l.installing)
	l.ingestWaits = !ok
	l.packer.Add(updates...)
	for _, u := range updates {
		if e := cmp.Or(u.New.ID, u.Old.ID); !l.outbox.Pending(e) {
			l.pulls.Recheck(e)
		} else {
			l.pulls.Changed(e)
			l.git.Changed(u.Path, true)
		}
	}
	if len(updates) > 0 {
		l.pulls.Retry(materialize.Raced)
	}
	return err
}

// begin compares the whole synced tree with the head. Usually they are equal, and that is much
// cheaper to confirm than to list the differences.
func (l *loop) begin(t trees) error {
	head, headErr := t.view.Head(l.ws.ID)
	totals, err := t.view.Totals(l.ws.ID)
	if err := cmp.Or(headErr, err); err != nil {
		return err
	}
	var matching uint64
	for r := range t.synced.All(entry.Location{}) {
		if v := t.remote.Head(r.ID); !v.IsLive() || v.Entry != r.Entry || v.Version != r.Version || r.OffDisk() || t.Includes != nil {
			return l.follow(t)
		}
		matching++
	}
	if matching == totals.Files+totals.Dirs+totals.Symlinks {
		l.pulls.StartAt(head.Revision)
	}
	return l.follow(t)
}

// follow takes applied proposals out of the outbox, and finds the entries that differ from the head.
func (l *loop) follow(t trees) error {
	decided, err := l.outbox.Collect(t.view)
	if err != nil {
		return err
	}
	head, err := t.view.Head(l.ws.ID)
	if err != nil {
		return err
	}
	now := time.Now()
	for _, c := range decided {
		l.ws.Trace.For(len(decided)).MarkAt(c.Path, trace.Outcome, now)
	}
	if head.Revision != l.pulls.Head() {
		l.noteAuthor(head.Node)
		l.cancelDeleted(t)
	}
	l.pulls.Update(t.State, head.Revision, t.remote.ChangedSince(l.pulls.Head()), decided, func(p id.Path) {
		l.ws.Trace.For(int(head.Changes)).MarkAt(p, trace.Arrived, now)
		l.git.Arrived(p)
	})
	if isDue(l.pulls.Deadline()) {
		l.pulls.Retry()
	}
	held, err := l.git.Update(t.remote, head.Revision, l.pulls.Repositories, l.reserved, l.isIdle)
	l.pulls.HoldRepositories(held)
	return err
}

// isIdle reports whether the folder has been scanned and all closed files are committed.
func (l *loop) isIdle() bool {
	w := l.watch.Status()
	return l.outbox.Len() == 0 && !w.LastScan.IsZero() && w.Dirty <= len(l.watch.Busy()) && l.ingester.Status().Active == 0
}

// noteAuthor remembers the last few authors, which are the first peers to ask for content.
func (l *loop) noteAuthor(n id.Node) {
	if n != l.ws.Self {
		others := slices.DeleteFunc(slices.Clone(l.authors), func(a id.Node) bool { return a == n })
		l.authors = append([]id.Node{n}, others[:min(len(others), 3)]...)
	}
}

// cancelDeleted stops large downloads that nobody needs any more.
func (l *loop) cancelDeleted(t trees) {
	for j, cancel := range l.staging {
		if last := j.Ops[len(j.Ops)-1]; j.Lane == schedule.Bulk && last.New.Exists() && !t.remote.Head(last.ID()).IsLive() {
			cancel()
		}
	}
}

// startJobs plans remote changes and starts to download them.
func (l *loop) startJobs(ctx context.Context, t trees) error {
	for {
		plan, jobs, ok := l.pulls.Next(t.State)
		if !ok {
			return nil
		}
		index, err := t.view.AppliedIndex()
		if err := cmp.Or(err, t.err()); err != nil {
			return err
		}
		if err := l.outbox.Record(plan.Updates, plan.Changes, ""); err != nil {
			return err
		}
		for _, rebind := range plan.Rebinds {
			if err := l.ws.Local.Rebind(l.ws.ID, rebind); err != nil {
				return err
			}
		}
		l.dirTimes.Add(plan.DirTimes)
		for _, planned := range jobs {
			l.dirTimes.Begin(planned.Ops)
			j := &job{Job: planned}
			jobCtx, cancel := context.WithCancel(ctx)
			l.staging[j] = cancel
			l.work(j, func() {
				if j.err = l.ws.Room(); j.err == nil {
					j.files = l.puller.Stage(jobCtx, j.Ops, index)
				}
			})
		}
	}
}

// startCommit installs the most urgent staged job.
func (l *loop) startCommit(ctx context.Context, t trees) error {
	if len(l.staged) == 0 {
		return nil
	}
	slices.SortStableFunc(l.staged, func(a, b *job) int { return cmp.Compare(a.Lane, b.Lane) })
	j := l.staged[0]
	fits := reconcile.Check(t.synced, l.outbox.Queued, j.Ops)
	if err := t.err(); err != nil {
		return err
	}
	l.staged = slices.Delete(l.staged, 0, 1)
	l.installing = make(map[id.Path]bool, len(j.Ops))
	for _, op := range j.Ops {
		l.installing[op.Path], l.installing[cmp.Or(op.From, op.Path)] = true, true
	}
	l.work(j, func() {
		if j.err = l.refreshIgnoreRules(j.Ops); j.err == nil {
			j.results, j.err = j.files.Commit(ctx, fits)
		}
	})
	return nil
}

// refreshIgnoreRules makes sure that files are ignored before they are untracked.
func (l *loop) refreshIgnoreRules(ops []reconcile.Op) error {
	refreshed := map[entry.ID]bool{}
	for _, op := range ops {
		if op.Kind == reconcile.Untrack && !refreshed[op.Old.Parent] {
			f, err := l.ws.Open()
			if err != nil {
				return err
			}
			l.watch.Refresh(f, op.Path)
			refreshed[op.Old.Parent], _ = true, f.Close()
		}
	}
	return nil
}

func (l *loop) work(j *job, fn func()) {
	l.workers.Go(func() {
		fn()
		l.events <- j
	})
}

// advance takes a job from a worker.
func (l *loop) advance(j *job) error {
	if cancel, ok := l.staging[j]; ok {
		cancel()
		if delete(l.staging, j); j.err == nil {
			l.staged = append(l.staged, j)
		}
		return j.err
	}
	l.installing = nil
	l.ingestWaits = false
	if j.err != nil {
		return j.err
	}
	l.ingester.Installed()
	l.dirTimes.End(j.Ops, j.results)
	l.pulls.Finish(j.Job, j.results)
	for i, op := range j.Ops {
		switch r := j.results[i]; {
		case r.State == materialize.Raced:
			if !op.Old.Exists() {
				restoreParents(l.ws, l.board.get().local, op.Path)
			}
			l.watch.Pause(0, op.Path, cmp.Or(op.From, op.Path))
		case r.State == materialize.Done && (r.Rescan || op.Kind == reconcile.Untrack):
			l.watch.Recheck(op.Path)
		}
	}
	// A series of jobs must not starve requests.
	select {
	case r := <-l.requests:
		l.serve(r)
	default:
	}
	return nil
}

func (l *loop) serve(r request) {
	err := r.run(l.board)
	l.publish()
	r.done <- err
}

// close waits for the workers. Their context must be done.
func (l *loop) close() {
	running := len(l.staging)
	if l.installing != nil {
		running++
	}
	for range running {
		if j := <-l.events; l.staging[j] != nil && j.err == nil {
			l.staged = append(l.staged, j)
		}
	}
	l.workers.Wait()
	for _, j := range l.staged {
		j.files.Discard()
	}
	l.ingester.Close()
}

func (l *loop) untilDue() time.Duration {
	var deadlines []time.Time
	if !l.ingestWaits {
		deadlines = append(deadlines, l.ingester.Deadline())
	}
	if l.installing == nil {
		deadlines = append(deadlines, l.pulls.Deadline(), l.outbox.Deadline())
	}
	wait := time.Hour
	for _, t := range deadlines {
		if !t.IsZero() {
			wait = min(wait, time.Until(t))
		}
	}
	return wait
}

func isDue(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

// publish makes the loop's state visible to other goroutines.
func (l *loop) publish() {
	before, local := l.board.get(), l.ingester.Status()
	pulls := l.pulls.Status(obstacles(local))
	applied := id.Revision(max(int64(before.applied), pulls.Applied))
	var rejected []Blocked
	if cause := l.outbox.Rejection(); cause != nil {
		for p := range l.queuedPaths() {
			rejected = append(rejected, Blocked{p, cause})
		}
	}
	l.board.update(func(s *snapshot) {
		s.phase = StateScanning
		s.applied = applied
		s.local = local
		s.pulls = pulls
		s.queued = l.outbox.Len()
		s.rejected = rejected
		s.authors = l.authors
		s.reserved = l.reserved
		s.proposals = l.outbox.Proposals()
	})
	for p, wasNew := range before.pulls.NewIgnoreFiles {
		if wasNew && !pulls.NewIgnoreFiles[p] {
			l.watch.Reread(p.Dir())
		}
	}
	for _, b := range pulls.Blocked {
		if pulls.NewIgnoreFiles[b.Path] && len(pulls.Blocked) != len(before.pulls.Blocked) {
			l.watch.Reread(b.Path.Dir())
		}
	}
	if applied != before.applied && l.opts.Moved != nil {
		l.opts.Moved()
	}
}
