package folder

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/folder/pull"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/schedule"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// jobQueue has the jobs that are in progress. They are staged concurrently, and installed one at a time.
// It belongs to the loop.
type jobQueue struct {
	worker worker
	// staging has the jobs that are being downloaded, and staged those that wait to be installed.
	staging map[*job]context.CancelFunc
	staged  []*job
	// installing has the paths of the job that is being installed, and is nil if there is none.
	installing map[id.Path]bool

	// Each running worker sends its job to stagingDone or installingDone.
	running                     sync.WaitGroup
	stagingDone, installingDone chan *job
}

func newJobQueue(w worker) *jobQueue {
	return &jobQueue{
		worker:         w,
		staging:        map[*job]context.CancelFunc{},
		stagingDone:    make(chan *job),
		installingDone: make(chan *job),
	}
}

func (q *jobQueue) isInstalling() bool { return q.installing != nil }

// startStaging has a worker download a job that was planned at the given index of the log.
func (q *jobQueue) startStaging(ctx context.Context, j *job, logIndex uint64) {
	ctx, cancel := context.WithCancel(ctx)
	q.staging[j] = cancel
	q.running.Go(func() {
		j.err = q.worker.stage(ctx, j, logIndex)
		q.stagingDone <- j
	})
}

// cancelDeleted stops large downloads that nobody needs any more.
func (q *jobQueue) cancelDeleted(t trees) {
	for j, cancel := range q.staging {
		last := j.Ops[len(j.Ops)-1]
		hasLargeFiles := j.Lane == schedule.Recent || j.Lane == schedule.Bulk
		isLargeDownload := hasLargeFiles && last.New.Exists()
		if isLargeDownload && !t.remote.Head(last.ID()).IsLive() {
			cancel()
		}
	}
}

// finishStaging takes a job from its worker, and lets it wait for its turn to be installed.
func (q *jobQueue) finishStaging(j *job) error {
	cancel := q.staging[j]
	cancel()
	delete(q.staging, j)
	if j.err != nil {
		return j.err
	}
	q.staged = append(q.staged, j)
	return nil
}

// startInstalling has a worker install the most urgent staged job, if there is one.
func (q *jobQueue) startInstalling(ctx context.Context, t trees) error {
	if len(q.staged) == 0 {
		return nil
	}
	slices.SortStableFunc(q.staged, func(a, b *job) int { return cmp.Compare(a.Lane, b.Lane) })
	j := q.staged[0]
	fits := reconcile.Check(t.synced, t.Queued, j.Ops)
	if err := t.err(); err != nil {
		return err
	}
	q.staged = slices.Delete(q.staged, 0, 1)
	q.installing = pathsOf(j.Ops)
	q.running.Go(func() {
		j.err = q.worker.install(ctx, j, fits)
		q.installingDone <- j
	})
	return nil
}

// pathsOf returns the paths that ops change. It is never nil.
func pathsOf(ops []reconcile.Op) map[id.Path]bool {
	paths := make(map[id.Path]bool, len(ops))
	for _, op := range ops {
		paths[op.Path] = true
		paths[op.Source()] = true
	}
	return paths
}

// abandon waits for the workers, whose context must be done, and discards what they have staged.
func (q *jobQueue) abandon() {
	for len(q.staging) > 0 {
		_ = q.finishStaging(<-q.stagingDone) // The folder is stopping anyway.
	}
	if q.isInstalling() {
		<-q.installingDone
	}
	q.running.Wait()
	for _, j := range q.staged {
		j.files.Discard()
	}
}

// worker does the parts of a job that run beside the loop. It has only what is safe for concurrent use.
type worker struct {
	ws     *workspace.Workspace
	watch  *watcher.Watcher
	puller *pull.Puller
}

// stage downloads a job's files.
func (w worker) stage(ctx context.Context, j *job, logIndex uint64) error {
	if err := w.ws.Room(); err != nil {
		return err
	}
	j.files = w.puller.Stage(peers.WithPriority(ctx, j.priority(), j.Bytes), j.Ops, logIndex)
	return nil
}

// install changes the disk. fits is the result of reconcile.Check.
func (w worker) install(ctx context.Context, j *job, fits []bool) (err error) {
	if err := w.refreshIgnoreRules(j.Ops); err != nil {
		return err
	}
	j.results, err = j.files.Commit(ctx, fits)
	if err != nil {
		return err
	}
	return w.loadRulesAfter(j)
}

// refreshIgnoreRules makes sure that files are ignored before they are untracked.
func (w worker) refreshIgnoreRules(ops []reconcile.Op) error {
	refreshed := map[entry.ID]bool{}
	for _, op := range ops {
		if op.Kind != reconcile.Untrack || refreshed[op.Old.Parent] {
			continue
		}
		f, err := w.ws.Open()
		if err != nil {
			return err
		}
		w.watch.Refresh(f, op.Path)
		_ = f.Close() // It was only read.
		refreshed[op.Old.Parent] = true
	}
	return nil
}

// loadRulesAfter makes sure that another party cannot outrun the watcher. That must know the rules that a job
// has installed, and those of the paths that it is about to be told of, even if no scan has reached them.
func (w worker) loadRulesAfter(j *job) error {
	var dirs, changed []id.Path
	for i, op := range j.Ops {
		switch state := j.results[i].State; {
		case state == materialize.Raced:
			dirs = append(dirs, op.Path.Dir(), op.Source().Dir())
		case state == materialize.Done && op.Path.Base() == ignore.Name:
			dirs = append(dirs, op.Path.Dir())
			changed = append(changed, op.Path.Dir())
		}
	}
	if len(dirs) == 0 || !w.ws.HasOtherParty() {
		return nil
	}
	f, err := w.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	for _, dir := range slices.Compact(dirs) {
		w.watch.Refresh(f, dir.Join(ignore.Name))
	}
	for _, dir := range changed { // The watcher no longer notices that by itself.
		w.watch.RecheckTree(dir)
	}
	return nil
}
