package keeper

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// coordinator is the part of the Service that its workers share.
type coordinator interface {
	loop(ctx context.Context, wake <-chan struct{}, step func() (time.Duration, error)) error
	hasLeader() bool
	propose(ctx context.Context, op command.KeeperOp, f id.Folder, k command.Keeper) (meta.Outcome, error)
	void(ctx context.Context, keeper id.Node) error
	isLost(ctx context.Context, f id.Folder, c meta.Content, confirmed bool) bool
}

// worker is the loop of one keeper. It has a job for each folder, and does the I/O that the job
// decides on. The jobs take turns, a batch at a time.
type worker struct {
	Config
	coordinator coordinator
	feeder      *feeder
	machine     *meta.StateMachine
	members     *cluster.Members
	peers       *peers.Presence
	chunks      *chunks.Store
	log         *slog.Logger
	// local is the Target if that is this node's chunk store. It is nil for a backup.
	local localTarget
	// surveyor is nil for a backup too.
	surveyor *surveyor

	wake      chan struct{} // signaled when there may be work
	dataLost  chan struct{} // signaled when all watermarks must be voided
	stopped   chan struct{} // closed when run returns
	requests  sync.Map      // id.Folder -> *request that no job has accepted yet
	hurried   sync.Map      // id.Folder -> nil, if its next progress is to be committed at once
	failures  sync.Map      // id.Folder -> error
	proposals sync.WaitGroup

	// Only the loop uses these.
	jobs map[id.Folder]*job
	// idle has the folders whose last step left nothing to do, and idleUntil is when they get their next one.
	idle      map[id.Folder]bool
	idleUntil time.Time
	canAsk    map[source]bool
}

// source is a member that may supply the versions of a folder.
type source struct {
	member id.Node
	folder id.Folder
}

func newWorker(c Config, o Options, shared coordinator) *worker {
	local, _ := c.Target.(localTarget)
	return &worker{
		Config:      c,
		coordinator: shared,
		feeder: &feeder{
			target:  c.Target,
			local:   local,
			imports: importGate{machine: o.Machine, chunks: o.Chunks, folders: o.Folders, isLocal: local != nil},
			machine: o.Machine,
			folders: o.Folders,
			peers:   o.Peers,
			isLost:  shared.isLost,
		},
		machine:  o.Machine,
		members:  o.Members,
		peers:    o.Peers,
		chunks:   o.Chunks,
		log:      o.Log,
		local:    local,
		wake:     make(chan struct{}, 1),
		dataLost: make(chan struct{}, 1),
		stopped:  make(chan struct{}),
		jobs:     map[id.Folder]*job{},
		idle:     map[id.Folder]bool{},
		canAsk:   map[source]bool{},
	}
}

// ask returns a request to catch up with f. All callers get the same request until the folder's job accepts it.
func (w *worker) ask(f id.Folder) *request {
	r, _ := w.requests.LoadOrStore(f, &request{done: make(chan struct{})})
	return r.(*request)
}

// failure returns the reason why the keeper cannot store the history of f, or nil.
func (w *worker) failure(f id.Folder) error {
	failure, _ := w.failures.Load(f)
	err, _ := failure.(error)
	return err
}

// waitBatch waits for the batch that is being stored.
func (w *worker) waitBatch() { w.feeder.wait() }

func (w *worker) run(ctx context.Context) error {
	defer close(w.stopped)
	defer w.proposals.Wait()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return w.voidOnLoss(ctx) })
	g.Go(func() error {
		return w.coordinator.loop(ctx, w.wake, func() (time.Duration, error) { return w.stepAll(ctx) })
	})
	return g.Wait()
}

// voidOnLoss resets the watermarks whenever data is lost. It does not wait for a batch to end.
func (w *worker) voidOnLoss(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-w.dataLost:
			if err := w.coordinator.void(ctx, w.ID); err != nil {
				return err
			}
		}
	}
}

// stepAll gives each folder a turn, and returns the delay until one of them has more to do. Idle folders get
// only one turn per settleDelay, or each batch of a busy folder would cost a look at all the others.
func (w *worker) stepAll(ctx context.Context) (time.Duration, error) {
	view := w.machine.View()
	folders, err := view.Folders()
	if err := errors.Join(err, view.Close()); err != nil {
		return 0, err
	}
	rest := time.Until(w.idleUntil)
	delay := never
	for _, f := range folders {
		if rest > 0 && w.mayRest(f.ID) {
			delay = min(delay, rest) // Whatever has woken the loop may concern this folder.
			continue
		}
		j := w.jobs[f.ID]
		if j == nil {
			j = &job{folder: f.ID}
			w.jobs[f.ID] = j
		}
		o, err := w.observe(j, w.updateSources(f.ID))
		if err != nil {
			return 0, err
		}
		if w.surveyor != nil {
			o.offer, o.disk = w.surveyor.offer(ctx, j, o)
		}
		next := w.step(ctx, j, o)
		w.idle[f.ID] = next == never && j.request == nil && !j.proposing.Load()
		delay = min(delay, next)
	}
	if rest <= 0 {
		w.idleUntil = time.Now().Add(settleDelay)
	}
	return delay, nil
}

// mayRest reports whether f is idle, and nobody has asked for anything since.
func (w *worker) mayRest(f id.Folder) bool {
	_, isAsked := w.requests.Load(f)
	_, isHurried := w.hurried.Load(f)
	return w.idle[f] && !isAsked && !isHurried
}

// updateSources reports whether a member has come online or has resumed f since the last call, in which case
// missing versions may be available again. This node counts as a member here, because it supplies the backups that
// it writes to.
func (w *worker) updateSources(f id.Folder) (returned bool) {
	for _, member := range slices.Concat(w.members.Nodes(), []id.Node{w.members.Self()}) {
		canAsk := w.peers.CanAsk(member, f)
		if canAsk && !w.canAsk[source{member, f}] {
			returned = true
		}
		w.canAsk[source{member, f}] = canAsk
	}
	return returned
}

// observe reads what the next step of j depends on.
func (w *worker) observe(j *job, peerConnected bool) (observation, error) {
	o := observation{peerConnected: peerConnected}
	if j.request == nil {
		asked, _ := w.requests.LoadAndDelete(j.folder)
		o.request, _ = asked.(*request)
	}
	o.proposing = j.proposing.Load()
	o.offer = w.Target.Offer(j.folder)
	o.sole = w.IsSole != nil && w.IsSole(j.folder)
	if j.awaitsOnlyRoom(time.Now()) {
		o.stillRefused = !w.chunks.For(j.folder).Imports().Fits(j.retryVerdict.bytes)
	}

	// Open the view of the metadata only after reading the fields above, so that it is at least as new as they are.
	// Otherwise a proposed change to this keeper's record could be applied in between. The job would then see the old
	// record with no proposal under way, and take it for current. A new request could also name revisions that the
	// view lacks.
	view := w.machine.View()
	folder, _, folderErr := view.Folder(j.folder)
	replication, replicationErr := view.Keepers(j.folder).Replication()
	totals, totalsErr := view.In(j.folder).Totals()
	if err := errors.Join(folderErr, replicationErr, totalsErr, view.Close()); err != nil {
		return observation{}, err
	}
	o.folder = folder
	o.totals = totals
	o.replication = replication
	o.record = replication.Keeper(w.ID)
	return o, nil
}

// step does a bounded amount of work for j, and returns the delay until there is more.
func (w *worker) step(ctx context.Context, j *job, o observation) time.Duration {
	if j.handoverInterrupted(o) { // The restart ended the handover, so clear the Leaving mark.
		w.propose(ctx, j, command.KeeperLeave, command.Keeper{ID: w.ID})
	}
	j.observe(w.Config, o, time.Now())
	w.checkPacks(j, o)
	if j.state == voiding {
		if !o.proposing {
			w.propose(ctx, j, command.KeeperVoid, command.Keeper{ID: w.ID})
		}
		return never // The proposal wakes the loop.
	}
	w.updateRole(ctx, j, o)
	if j.request == nil { // Nobody is waiting, so let other transfers go first.
		ctx = peers.WithPriority(ctx, peers.Background, 0)
	}

	delay := never
	switch {
	case j.state == anticipating:
		w.anticipate(ctx, j, o.replication.Head)
	case j.state.storing():
		delay = w.advance(ctx, j, o)
	}

	published := w.publish(ctx, j, o)
	if j.canAnswerRequest(published) {
		j.answerRequest()
		return 0 // Another request may be waiting.
	}
	return min(delay, j.untilDeadline(time.Now()))
}

// checkPacks voids the watermark if packs on the folder's disk are gone, and keeps it from advancing
// while the disk is absent.
func (w *worker) checkPacks(j *job, o observation) {
	if w.local != nil && o.record.Active {
		if err := w.local.checkPacks(j.folder); err != nil {
			w.failures.Store(j.folder, err)
			j.losePacks(err, time.Now())
		}
	}
	j.checkVoided(o)
}

// updateRole tells j whether its keeper is assigned to the folder.
func (w *worker) updateRole(ctx context.Context, j *job, o observation) {
	if j.isAssigned(o.record) {
		j.keep()
		return
	}
	w.failures.Delete(j.folder)
	diskLow := func() bool { return w.stillLacksRoom(ctx, j, o) }
	j.standBy(o.replication, w.local != nil, diskLow, time.Now())
}

// stillLacksRoom reports whether a keeper that was replaced for lack of room must keep NoRoom set in its record.
// Free space alone does not clear the flag, because evicting the history frees space. If that got the keeper
// assigned again, it would fill and empty its disk in cycles.
func (w *worker) stillLacksRoom(ctx context.Context, j *job, o observation) bool {
	if w.chunks.For(j.folder).Space().Low {
		return true
	}
	if isNeeded(j.want.Offer, o.replication) { // No other keeper can take over, and some history beats none.
		return false
	}
	return w.surveyor != nil && !w.surveyor.hasRoomAgain(ctx, j, o)
}

// anticipate stores a batch of versions although the leader has not assigned this node yet, once the assignment is
// overdue. The versions count as cache, so no watermark moves.
func (w *worker) anticipate(ctx context.Context, j *job, head id.Revision) {
	if time.Now().Before(j.due) {
		return
	}
	if w.feeder.awaitsImport(j.folder) {
		j.due = time.Now().Add(minRetry)
		return
	}
	next, _, err := w.feeder.storeFrom(ctx, j.folder, j.anticipated, head, &j.newVerdict)
	if err != nil {
		j.due = time.Now().Add(maxRetry) // If the error persists, it is reported after the assignment.
		return
	}
	j.anticipated = next
}

// advance stores a batch and commits it if that is due. It returns the delay until the next batch.
func (w *worker) advance(ctx context.Context, j *job, o observation) time.Duration {
	delay, err := w.storeAndCommit(ctx, j, o.replication.Head)
	if err != nil {
		if ctx.Err() == nil {
			w.log.Warn("cannot store history", "folder", o.folder.Name, "keeper", cmp.Or(w.Name, "this machine"), "error", err)
			w.failures.Store(j.folder, err)
		}
		j.fail(err, time.Now())
		return never
	}
	idle := delay == never && j.state == copying
	if j.lacksImport() {
		w.failures.Store(j.folder, errImportRefused)
		j.want.NoRoom = true
	} else if idle {
		w.failures.Delete(j.folder)
		j.want.NoRoom = false
	}
	j.scheduleMissing(time.Now())
	return delay
}

func (w *worker) storeAndCommit(ctx context.Context, j *job, head id.Revision) (delay time.Duration, err error) {
	if j.recheckDue {
		if err := w.Target.Recheck(ctx); err != nil {
			return 0, err
		}
		j.recheckDue = false
	}
	delay = never
	if !j.served() {
		delay, err = w.feeder.feed(ctx, j, head)
		if err != nil {
			return 0, err
		}
	}
	isDue := j.planCommit(w.Interval, time.Now())
	_, isHurried := w.hurried.Load(j.folder)
	isHurried = isHurried && j.state == uncommitted
	if !isDue && !isHurried {
		return delay, nil
	}
	w.hurried.Delete(j.folder)
	watermark, _ := j.watermark()
	if err := w.Target.Commit(ctx, j.folder, watermark); err != nil {
		return 0, err
	}
	if !j.lacksImport() {
		w.failures.Delete(j.folder)
	}
	j.finishCommit()
	return delay, nil
}

// publish reports whether the record is up to date. If not, it proposes a change when it can.
func (w *worker) publish(ctx context.Context, j *job, o observation) bool {
	if o.proposing {
		return false
	}
	op, differs := j.recordChange(o.record)
	if differs && w.coordinator.hasLeader() {
		w.propose(ctx, j, op, j.want)
	}
	return !differs
}

// propose commits a command in the background, so that storing continues without a quorum.
func (w *worker) propose(ctx context.Context, j *job, op command.KeeperOp, k command.Keeper) {
	j.proposing.Store(true)
	w.proposals.Go(func() {
		outcome, err := w.coordinator.propose(ctx, op, j.folder, k)
		refused := outcome.Kind == meta.Refused && op != command.KeeperAdvance // Expected after a void.
		unsuccessful := err != nil || refused
		if unsuccessful && ctx.Err() == nil {
			w.log.Warn("cannot update a keeper record", "folder", j.folder, "reason", outcome.Reason, "error", err)
			_ = ctxutil.Sleep(ctx, time.Minute) // Delay the next attempt. The loop notices if ctx is done.
		}
		j.proposing.Store(false)
		signal(w.wake)
	})
}
