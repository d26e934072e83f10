package folder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/guestgate"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/merge/gitrepo"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/dirtime"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/schedule"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/content"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/ingest"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/integrity"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/restoreguard"
	"github.com/lockstep-sync/lockstep/daemon/folder/tentative"
	"github.com/lockstep-sync/lockstep/daemon/folder/trace"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/watcher"
)

// loop is the state of the goroutine that makes a folder's decisions. It waits for an event, does all that
// is due, and publishes its state.
//
// Only Engine.run holds the loop, and no field of another type may refer to it. Other goroutines send a
// function to the inbox, which gets the loop as its argument. Having a *loop thus means running on it.
//
// A job (jobs.go) that is being installed writes the records of its own entries. Until it is done, the
// loop only queues local changes that are unrelated.
type loop struct {
	// These are shared with other goroutines.
	ws      *workspace.Workspace
	scope   *scope
	board   *board
	watch   *watcher.Watcher
	puller  *pull.Puller
	packer  *content.Packer
	checker *integrity.Checker
	restore *restoreguard.Guard
	census  *census
	// unignored is shared with the job that is being installed.
	unignored *unignored
	// lane, wake, moved and lacking are described at Options.
	lane           *propose.Lane
	wake           <-chan struct{}
	moved, lacking func()
	// These are the receiving ends of the inbox.
	requests                     <-chan request
	leaderChanged, rightsChanged <-chan struct{}

	// The rest is the loop's alone.
	policy    reconcile.Policy
	ingester  *ingest.Ingester
	outbox    *outbox.Outbox
	pulls     *schedule.Queue
	jobs      *jobQueue
	dirTimes  *dirtime.Setter
	tentative *tentative.Tree
	git       *gitrepo.Guard // except for its Run, which reaches the state through the inbox
	reserved  *reservations
	gate      *guestgate.Gate // nil unless the folder is another person's
	newID     func() [16]byte
	// authors has the nodes whose changes arrived last, newest first.
	authors []id.Node
	// notedRevision is the applied revision for which a generation was last due.
	notedRevision id.Revision
	// withdrawals counts the times that the owner has refused a guest's save.
	withdrawals int
	// untracked counts the entries that have left the synced tree and stayed on disk.
	untracked int
	// ingestWaits is true if local changes wait for the job that is being installed.
	ingestWaits bool
	// requestErr halts the folder, because a request has failed halfway.
	requestErr error
}

// run returns nil when ctx is done or the watcher has stopped. An error halts the folder.
func (l *loop) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	// These run in reverse. cancel comes first, because the jobs and the ingester wait for their workers.
	defer l.tentative.Close()
	defer l.ingester.Close()
	defer l.jobs.abandon()
	defer cancel()
	committed, unwatch := l.ws.Machine.Watch()
	defer unwatch()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		// An event only hands its data to a component. step then finds out what is due, so some cases are empty.
		var err error
		select {
		case <-ctx.Done():
			return nil
		case batch, ok := <-l.watch.Batches():
			if !ok {
				return nil
			}
			l.addBatch(ctx, batch)
		case round := <-l.ingester.Rounds():
			err = l.ingester.Finish(round)
		case j := <-l.jobs.stagingDone:
			err = l.finishStaging(j)
		case j := <-l.jobs.installingDone:
			err = l.finishInstalling(j)
		case <-l.wake:
			l.pulls.Retry(materialize.Missing)
			l.checker.Wake()
		case r := <-l.servableRequests():
			err = l.outbox.TrackAppended() // A wait must include them.
			l.serve(r)
		case <-l.unignored.changed:
			l.unignored.noteChange()
		case <-committed:
		case <-l.lane.Grown():
		case <-l.leaderChanged:
		case <-l.rightsChanged:
		case <-timer.C:
		}
		if err == nil {
			err = l.step(ctx)
		}
		if err != nil {
			return fmt.Errorf("sync %q: %w", l.ws.Root, err)
		}
		l.publish()
		l.ingester.Acknowledge() // after publish, so that a change is always counted somewhere
		timer.Reset(l.untilDue())
	}
}

// serveWhilePaused replaces run in a paused folder.
func (l *loop) serveWhilePaused(ctx context.Context) error {
	for {
		select {
		case r := <-l.requests:
			r.done <- r.run(l)
		case <-ctx.Done():
			return nil
		}
	}
}

// addBatch takes the paths that the watcher has reported.
func (l *loop) addBatch(ctx context.Context, batch watcher.Batch) {
	for _, d := range batch.Paths {
		l.git.Changed(d.Path, false)
	}
	l.ingester.Add(batch)
	l.ingester.StartReading(ctx)
}

// servableRequests returns nil while a job is being installed, because a request may change any record.
func (l *loop) servableRequests() <-chan request {
	if l.jobs.isInstalling() {
		return nil
	}
	return l.requests
}

func (l *loop) serve(r request) {
	err := r.run(l)
	l.publish()
	r.done <- err
}

// trees is the planner's input for one step.
type trees struct {
	reconcile.State
	view   *meta.View
	synced *local.Tree
	// head is the committed tree. remote is State.Remote, which is ahead of it if there is a fork.
	head, remote *history.Tree
}

// err reports the reads that have failed. Nothing that was planned from those may be carried out.
func (t trees) err() error { return errors.Join(t.synced.Err(), t.head.Err(), t.remote.Err()) }

// withTrees calls fn with the trees for a view. It also fails if fn could not read them.
func (l *loop) withTrees(view *meta.View, fn func(trees) error) error {
	head := view.In(l.ws.ID).Entries()
	remote := cmp.Or(l.tentative.Remote(), head)
	t := trees{view: view, synced: l.ws.Local.Tree(l.ws.ID), head: head, remote: remote}
	t.State = reconcile.State{
		Synced:       t.synced,
		Remote:       l.tentative.ForPlanner(remote),
		Queued:       l.tentative.Queued,
		NewID:        l.newID,
		Now:          time.Now().UnixNano(),
		Limit:        command.MaxChanges,
		Capabilities: l.ws.Capabilities(),
		Originals:    func(e entry.ID) []entry.ID { return l.tentative.Originals(remote, e) },
		Reserved:     l.reserved.subtrees,
		Disturbed:    l.dirTimes.Disturbed,
		Started:      l.dirTimes.Started(),
		Policy:       l.policy,
	}
	t.ReceiveOnly = l.scope.receiveOnly()
	t.Withholding = l.scope.guest.Withholding(remote)
	if !t.Withholding.IsZero() {
		t.Includes = l.scope.includes
	}
	if err := fn(t); err != nil {
		return err
	}
	return t.err()
}

// step does all that is due. Local changes come first.
func (l *loop) step(ctx context.Context) error {
	if l.requestErr != nil {
		return l.requestErr
	}
	l.readRights()
	if err := l.outbox.TrackAppended(); err != nil {
		return err
	}
	view := l.ws.Machine.View()
	defer view.Close()
	if err := l.tentative.Update(view); err != nil {
		return err
	}
	err := l.withTrees(view, func(t trees) error {
		if err := l.stepLocal(ctx, t); err != nil {
			return err
		}
		if l.jobs.isInstalling() { // The job writes rows and the committed log index, as stepRemote does.
			return nil
		}
		t.Reserved = l.reserved.subtrees // A local move may have changed it.
		return l.stepRemote(ctx, t)
	})
	if err != nil {
		return err
	}
	return l.tentative.Schedule(view)
}

// stepLocal brings changes from the disk to the outbox.
func (l *loop) stepLocal(ctx context.Context, t trees) error {
	if isDue(l.ingester.Deadline()) && !l.ingestWaits {
		if err := l.ingest(t); err != nil {
			return err
		}
		if err := l.reserved.update(); err != nil {
			return err
		}
	}
	l.ingester.StartReading(ctx)
	return nil
}

// stepRemote brings changes from the head to the disk.
func (l *loop) stepRemote(ctx context.Context, t trees) error {
	if isDue(l.unignored.deadline()) {
		if err := l.unignored.review(); err != nil {
			return err
		}
	}
	if err := l.followHead(t); err != nil {
		return err
	}
	if err := l.startJobs(ctx, t); err != nil {
		return err
	}
	if err := l.dirTimes.Flush(t.State, t.err); err != nil {
		return err
	}
	return l.jobs.startInstalling(ctx, t)
}

// ingest plans and queues local changes.
func (l *loop) ingest(t trees) error {
	if l.gate != nil && !t.ReceiveOnly {
		f, err := l.ws.Open()
		if err != nil {
			return err
		}
		defer f.Close()
		t.NewGate = func() reconcile.Gate { return l.gate.ForSave(t.remote, f, l.outbox.Cost()) }
	}
	if l.gate == nil && !t.Withholding.IsZero() {
		t.NewGate = func() reconcile.Gate { return guestgate.ForMember(t.Withholding) }
	}
	updates, planned, err := l.ingester.Plan(t.State, t.err, l.jobs.installing)
	if err != nil {
		return err
	}
	l.ingestWaits = !planned
	l.noteUpdates(updates)
	return nil
}

// noteUpdates tells the other components that local changes have reached the synced tree.
func (l *loop) noteUpdates(updates []reconcile.Update) {
	l.packer.Add(updates...)
	for _, u := range updates {
		e := cmp.Or(u.New.ID, u.Old.ID)
		if l.tentative.Pending(e) {
			l.pulls.Changed(e)
			l.git.Changed(u.Path, true)
			l.restore.NoteChange()
		} else {
			l.pulls.Recheck(e)
		}
	}
	if len(updates) > 0 {
		l.pulls.Retry(materialize.Raced)
		l.unignored.noteChange()
	}
}

// compareAtStart compares the whole synced tree with the head. Usually they are equal, and that is much
// cheaper to confirm than to list the differences.
func (l *loop) compareAtStart(t trees) error {
	head, err := t.view.In(l.ws.ID).Head()
	if err != nil {
		return err
	}
	totals, err := t.view.In(l.ws.ID).Totals()
	if err != nil {
		return err
	}
	if t.syncedEqualsHead(totals.Files + totals.Dirs + totals.Symlinks) {
		l.pulls.StartAt(head.Revision)
	}
	return l.followHead(t)
}

// syncedEqualsHead reports whether the synced tree is known to match the head, which has the given
// number of entries. With a filter, any row may have to be untracked, so none counts as matching.
func (t trees) syncedEqualsHead(headEntries uint64) bool {
	var matching uint64
	for have := range t.synced.All(entry.Location{}) {
		want := t.head.Head(have.ID)
		matches := want.IsLive() && want.Entry == have.Entry && want.Version == have.Version
		if !matches || have.OffDisk() || t.Includes != nil {
			return false
		}
		matching++
	}
	return matching == headEntries
}

// followHead takes applied proposals out of the outbox, and finds the entries that differ from the head.
func (l *loop) followHead(t trees) error {
	// The outbox and the head are read from one view. A change thus stops counting as queued exactly when
	// the head shows its outcome. Otherwise the planner could install the older version over it.
	decided, err := l.outbox.Collect(t.view)
	if err != nil {
		return err
	}
	head, err := t.view.In(l.ws.ID).Head()
	if err != nil {
		return err
	}
	l.followRefusals()
	now := time.Now()
	for _, c := range decided {
		l.ws.Trace.For(len(decided)).MarkAt(c.Path, trace.Outcome, now)
		if c.Refused {
			l.recheckRefused(c)
		}
	}

	previous := l.pulls.Head()
	if head.Revision != previous {
		// Right after a commit, its author may be the only node that has the content.
		l.noteAuthor(head.Node)
		l.noteAuthor(head.Proposer()) // Only the carrier can supply what a guest has saved.
		l.jobs.cancelDeleted(t)
		l.scope.guest.RecheckRepositories(l.pulls, t.head, previous)
		if l.gate == nil && !t.Withholding.IsZero() { // A name that was withheld may be free now.
			l.ingester.Retry()
		}
	}

	// Only two kinds of entries can have come to differ: those with new versions, and those whose queued
	// changes were decided, perhaps in favor of another node.
	arrived := func(p id.Path) {
		l.ws.Trace.For(int(head.Changes)).MarkAt(p, trace.Arrived, now)
		l.git.Arrived(p)
	}
	l.pulls.Update(t.State, head.Revision, t.head.ChangedSince(previous), decided, arrived)
	if isDue(l.pulls.Deadline()) {
		l.pulls.Retry()
	}

	// A repository that changed on both sides must be checked before its files are replaced, so it is held
	// before stepRemote starts any job.
	held, err := l.git.Update(t.head, head.Revision, l.pulls.Repositories, l.reserved.subtrees, l.isIdle)
	l.pulls.HoldRepositories(held)
	return err
}

// recheckRefused compares the folder with history again after a carried change was dropped.
func (l *loop) recheckRefused(c outbox.Change) {
	l.pulls.RecheckAll()
	if c.Path != "" {
		l.watch.Recheck(c.Path)
	}
}

// isIdle reports whether the folder has been scanned and all closed files are committed.
func (l *loop) isIdle() bool {
	watch := l.watch.Status()
	if l.outbox.Len() > 0 || watch.LastScan.IsZero() {
		return false
	}
	return watch.Dirty <= len(l.watch.Busy()) && l.ingester.Status().Active == 0
}

// maxAuthors is the number of authors that the loop remembers.
const maxAuthors = 4

// noteAuthor remembers the last few authors, which are the first peers to ask for content.
func (l *loop) noteAuthor(n id.Node) {
	if n == l.ws.Self {
		return
	}
	others := slices.DeleteFunc(slices.Clone(l.authors), func(a id.Node) bool { return a == n })
	others = others[:min(len(others), maxAuthors-1)]
	l.authors = append([]id.Node{n}, others...)
}

// untilDue returns how long the loop may sleep if there is no event.
func (l *loop) untilDue() time.Duration {
	deadlines := []time.Time{l.tentative.Deadline()}
	if !l.ingestWaits {
		deadlines = append(deadlines, l.ingester.Deadline())
	}
	if !l.jobs.isInstalling() {
		deadlines = append(deadlines, l.pulls.Deadline(), l.outbox.Deadline(), l.unignored.deadline())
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

// publish makes the loop's state visible to other goroutines, and then tells those whom a change concerns.
func (l *loop) publish() {
	before := l.board.get()
	local := l.ingester.Status()
	pulls := l.pulls.Status(obstacles(local))
	// pulls.Applied can decrease, but the revision that is published must not.
	applied := id.Revision(max(int64(before.applied), pulls.Applied))
	rejected := l.rejectedPaths()
	unsent := l.sampleUnsent()
	l.board.update(func(s *snapshot) {
		s.phase = StateScanning
		s.applied = applied
		s.local = local
		s.pulls = pulls
		s.queued = l.outbox.Len()
		s.proposals = l.outbox.Proposals()
		s.unsent = unsent
		s.tentative = l.tentative.Status(pulls)
		s.rejected = rejected
		s.unignored = l.unignored.waiting
		s.reviewsUnignored = l.unignored.isStale
		s.withdrawals = l.withdrawals
		s.untracked = l.untracked
		s.authors = l.authors
		s.reserved = l.reserved.subtrees
	})

	// The watcher and the callbacks read the board, so they are told only now.
	l.ws.NoteAside() // Any change to the folder may be part of that, even one by another process.
	l.rereadIgnoreFiles(before.pulls, pulls)
	if pulls.Counts[schedule.InProgress] == 0 {
		l.puller.ResetRate()
	}
	if applied != l.notedRevision {
		l.notedRevision = applied
		l.restore.NoteChange()
	}
	if applied != before.applied {
		l.census.noteTree()
	}
	if applied != before.applied && l.moved != nil {
		l.moved()
	}
	if pulls.Counts[schedule.Missing] > before.pulls.Counts[schedule.Missing] && l.lacking != nil {
		l.lacking()
	}
}

// rejectedPaths returns the paths in the outbox if the cluster does not take its proposals.
func (l *loop) rejectedPaths() []Blocked {
	cause := l.outbox.Rejection()
	if cause == nil {
		return nil
	}
	var rejected []Blocked
	for p := range l.queuedPaths(false) {
		rejected = append(rejected, Blocked{p, cause})
	}
	return rejected
}

// rereadIgnoreFiles tells the watcher about the ignore files that are no longer awaited, and about
// those that may just have become blocked.
func (l *loop) rereadIgnoreFiles(before, now schedule.Status) {
	for p := range before.AwaitedRules {
		if !now.AwaitedRules[p] {
			l.watch.Reread(p.Dir())
		}
	}
	if len(now.Blocked) == len(before.Blocked) {
		return
	}
	for _, b := range now.Blocked {
		if now.AwaitedRules[b.Path] {
			l.watch.Reread(b.Path.Dir())
		}
	}
}
