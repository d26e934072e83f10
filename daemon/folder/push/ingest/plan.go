package ingest

import (
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/merge/gitrepo"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/trace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher"
)

const (
	// retryInterval and recheckInterval are the shortest times between plans for delayed and for
	// parked paths. They grow with the cost of planning.
	retryInterval   = 15 * time.Millisecond
	recheckInterval = time.Second
	// importBacklog is the number of paths in the watcher that suggests a bulk change.
	importBacklog = 1000
	// rereadInterval is how often an unreadable file is tried.
	rereadInterval = 30 * time.Second
	// A missing path may be the source of a move whose target has not been reported. It waits this
	// long for pending events, or for a scan.
	eventPatience, scanPatience = time.Second, 30 * time.Second
)

var parkedCauses = map[reconcile.Reason]*reason.Reason{
	reconcile.DeleteHeld:     reason.DeletionHeld(),
	reconcile.CreatedLocally: reason.CreatedLocally(),
	reconcile.ChangedLocally: reason.ChangedLocally(),
	reconcile.DeletedLocally: reason.DeletedLocally(),
	reconcile.Private:        reason.PrivateEdit(),
	reconcile.Forbidden:      reason.GuestMayNotChange(),
	reconcile.Withheld:       reason.NameWithheld(),
	reconcile.OverQuota:      reason.ExceedsQuota(),
	reconcile.OwnerRefused:   reason.OwnerRefused(),
}

// Deadline returns when Plan is due, or zero if it is not.
func (in *Ingester) Deadline() time.Time {
	switch {
	case in.small != nil:
		return time.Time{} // Changes that were reported together are committed together.
	case in.planAt.IsZero():
		return in.recheckAt
	case !in.recheckAt.IsZero() && in.recheckAt.Before(in.planAt):
		return in.recheckAt
	}
	return in.planAt
}

// Plan plans the paths that are due, records the result in the outbox and returns its updates.
// treeErr reports failed reads of the trees in state. installing has the paths that the puller is
// changing. If the plan could interfere with those, ok is false and it must be repeated afterwards.
func (in *Ingester) Plan(
	state reconcile.State, treeErr func() error, installing map[id.Path]bool,
) (_ []reconcile.Update, ok bool, err error) {
	f, err := in.ws.Open()
	if err != nil {
		return nil, false, err
	}
	defer f.Close()
	p := &pass{in: in, start: time.Now(), watcher: in.watch.Status(), recheck: isDue(in.recheckAt)}
	p.disk = newDisk(in, f)
	defer p.disk.dirs.Close()

	if !in.opts.ReceiveOnly {
		state.Observe = in.ws.Observer(f)
	}
	if in.deleting {
		state.Limit = min(state.Limit, importRound)
	}
	paths := p.choosePaths()
	p.plan = reconcile.PlanLocal(state, p.disk, paths, p.awaitsTarget)
	// Check after the disk has been examined, so that a restore that began meanwhile is noticed too.
	if err := in.checkGeneration(f); err != nil {
		return nil, false, err
	}
	if len(installing) > 0 && p.interferes(installing) {
		return nil, false, treeErr()
	}
	if p.rereadAdmitted(paths) || p.splitsWrites() {
		p.postpone(paths)
	}
	if len(p.plan.Deleted) > 0 {
		if err := p.review(); err != nil {
			return nil, false, err
		}
		if p.verdict.Held || p.verdict.Wait > 0 {
			// Plan again with every deletion held, so that the other changes need not wait.
			p.plan = reconcile.PlanLocal(state, p.disk, paths, func(id.Path) bool { return true })
			if p.rereadAdmitted(paths) {
				p.postpone(paths)
			}
		}
	}
	// A failed read looks like a missing entry, so a plan that is based on one must not be recorded.
	if err := treeErr(); err != nil {
		return nil, false, err
	}
	gitrepo.HideCopies(f, p.plan)
	if err := in.outbox.Record(p.plan.Updates, p.plan.Changes, p.verdict.Message); err != nil {
		return nil, false, err
	}
	p.followUp()
	p.advance()
	return p.plan.Updates, true, nil
}

// postpone empties the plan, and makes all its paths wait.
func (p *pass) postpone(paths []id.Path) {
	p.plan = reconcile.LocalPlan{Waiting: p.plan.Waiting}
	for _, path := range paths {
		if p.plan.Waiting[path] == 0 {
			p.plan.Waiting[path] = reconcile.Dependency
		}
	}
}

// checkGeneration fails if what was just planned may be the work of a restore, rather than the user's.
func (in *Ingester) checkGeneration(f vfs.FS) error {
	if in.opts.ReceiveOnly {
		return nil
	}
	return in.ws.CheckGeneration(f)
}

// pass is one call of Plan.
type pass struct {
	in      *Ingester
	disk    *disk
	start   time.Time
	watcher watcher.Status
	// recheck is true if parked paths take part.
	recheck bool
	items   []*item
	// patience is how long deletions wait in this pass.
	patience time.Duration
	plan     reconcile.LocalPlan
	verdict  Verdict
}

// choosePaths selects the items of this pass, and returns their paths with other possible targets of moves.
func (p *pass) choosePaths() (paths []id.Path) {
	candidates := p.in.active
	if p.recheck {
		candidates = p.in.items
	}
	held, anyDelayed := p.in.holdCheckouts(p.disk.fs, candidates)
	var finished, unfinished []id.Path
	filling := map[id.Path]bool{}    // directories with unread small files
	incomplete := map[id.Path]bool{} // git repositories with unread objects
	for path, it := range candidates {
		if held[path] {
			continue
		}
		isRead := it.state != unread && it.state != inRound
		if isRead {
			finished = append(finished, path)
			continue
		}
		unfinished = append(unfinished, path)
		if it.Stat.Size < chunks.LocateBytes {
			filling[path.Dir()] = true
		}
		if repository, isObject := gitrepo.Classify(path); isObject {
			incomplete[repository] = true
		}
	}
	slices.Sort(finished)
	anyMissing, anyKindChanged := false, false
	for _, path := range finished {
		it := candidates[path]
		switch {
		case it.Stat.Kind == vfs.Dir && it.MovedFrom == "" && it.state != parked && filling[path]:
			// It goes with its files, so that receivers install them with one rename.
			it.state = delayed
			unfinished = append(unfinished, path)
		case p.awaitsObjects(it, incomplete):
			it.state = delayed
		default:
			kind := p.disk.Stat(path).Kind
			anyMissing = anyMissing || kind == vfs.Absent
			anyKindChanged = anyKindChanged || kind != it.Stat.Kind // The events for that are still to come.
			p.items = append(p.items, it)
			paths = append(paths, path)
		}
	}
	open := p.in.watch.Busy()
	if isImporting(p.watcher) || anyDelayed { // The target of a move may be among the paths to come.
		p.patience = scanPatience
	} else if anyKindChanged || p.watcher.Backlog > len(open) {
		p.patience = eventPatience
	}
	if anyMissing {
		// The planner recognizes a move only if it sees both ends. A file that is unread, still open or held
		// can be the target, and a move does not need its content.
		paths = slices.Concat(paths, unfinished, open, p.in.suspectedOfDamage())
		slices.Sort(paths)
		paths = slices.Compact(paths)
	}
	return paths
}

// suspectedOfDamage returns the files that Options.Hold has parked.
func (in *Ingester) suspectedOfDamage() (paths []id.Path) {
	if len(in.items) == len(in.active) {
		return nil
	}
	for path, it := range in.items {
		if it.cause.Is(reason.EmptyAfterPowerLoss) || it.cause.Is(reason.ZerosAfterPowerLoss) {
			paths = append(paths, path)
		}
	}
	return paths
}

// awaitsObjects reports whether a change in a Git repository waits for objects that it may depend on.
// incomplete has the repositories with unread objects.
func (p *pass) awaitsObjects(it *item, incomplete map[id.Path]bool) bool {
	repository, isObject := gitrepo.Classify(it.Path)
	addsObject := isObject && it.Stat.Kind != vfs.Absent
	if repository == "" || addsObject || it.state == parked {
		return false
	}
	if incomplete[repository] {
		return true
	}
	return isImporting(p.watcher) && time.Since(it.Settled) < scanPatience
}

// isImporting reports whether many paths may be still to come, in no particular order.
func isImporting(s watcher.Status) bool { return s.Scanning || s.Backlog > importBacklog }

// awaitsTarget reports whether a missing path is too recent to be taken as deleted.
func (p *pass) awaitsTarget(path id.Path) bool {
	it := p.in.items[path]
	// A path whose disappearance has not been reported yet will be, together with its target.
	if it == nil {
		return true
	}
	if it.Stat.Kind != vfs.Absent && p.disk.Stat(path).Kind == vfs.Absent {
		return true
	}
	return it.state != parked && time.Since(it.Settled) < p.patience
}

// splitsWrites reports whether a new entry waits briefly for the deletion of the one that it replaces.
// The other changes then wait too, so that files that were written together are committed together.
func (p *pass) splitsWrites() (splits bool) {
	for _, it := range p.items {
		if it.state == parked {
			continue
		}
		if time.Since(it.Settled) >= eventPatience {
			return false
		}
		splits = splits || p.awaitsDeletion(it)
	}
	return splits
}

// awaitsDeletion reports whether an entry is on disk as reported, and waits for a deletion.
func (p *pass) awaitsDeletion(it *item) bool {
	return it.Stat.Kind != vfs.Absent && p.plan.Waiting[it.Path] == reconcile.DeleteHeld && p.disk.Stat(it.Path).Same(it.Stat)
}

func (p *pass) interferes(installing map[id.Path]bool) bool {
	for path := range p.disk.stats {
		if installing[path] {
			return true
		}
	}
	return slices.ContainsFunc(p.plan.Updates, func(u reconcile.Update) bool { return u.Old.Exists() && u.Old.Location != u.New.Location })
}

// review decides whether the plan's deletions are real and allowed.
func (p *pass) review() (err error) {
	if !p.disk.isStable() {
		p.verdict.Wait = retryInterval
	} else if review := p.in.opts.Review; review != nil && !p.in.opts.ReceiveOnly {
		if p.verdict, err = review(p.disk.fs, p.plan, p.watcher.Backlog); err != nil {
			return err
		}
	}
	return watcher.CheckOpened(p.disk.fs, p.in.ws.ID)
}

// followUp has the watcher compare again what it may have compared with the old records.
func (p *pass) followUp() {
	in := p.in
	now := time.Now()
	deleted := map[id.Path]bool{}
	for _, path := range p.plan.Deleted {
		deleted[path] = true
	}
	for _, u := range p.plan.Updates {
		in.ws.Trace.For(len(p.plan.Updates)).MarkAt(u.Path, trace.Queued, now)
		it := in.items[u.Path]
		inBatch := in.isInBatch(it)
		movedOrReplaced := u.Old.Location != u.New.Location || u.Old.Stat.Ino != u.New.Stat.Ino
		switch {
		case !u.New.Exists() && !deleted[u.Path]: // The root of the deleted tree covers it.
		case inBatch && it.MovedFrom != "": // The watcher scans it in the background.
		case u.Old.Kind == entry.Dir && movedOrReplaced:
			in.watch.RecheckTree(u.Path) // The records of its contents are only a guess.
			in.status.Restarts++
			in.status.LastRestart = u.Path
		case !inBatch && !entry.OnlyDirTime(u.Old.Entry, u.New.Entry):
			in.watch.Recheck(u.Path)
		}
	}
}

// isInBatch reports whether it is unacknowledged, so that the watcher reports any change since.
func (in *Ingester) isInBatch(it *item) bool {
	return it != nil && it.batch == in.batch && in.ack != nil
}

// advance gives each item of the pass its next state, and schedules the next pass.
func (p *pass) advance() {
	in := p.in
	in.planned = in.batch
	in.planAt = time.Time{}
	in.deleting = false
	for _, it := range p.items {
		if len(p.plan.Changes) > 0 && it.Stat.Kind == vfs.Absent && p.plan.Waiting[it.Path] == reconcile.PlanFull {
			in.deleting = true
		}
		p.advanceItem(it)
	}
	cost := time.Since(p.start)
	for _, it := range in.active {
		if it.state == delayed {
			in.planAt = time.Now().Add(max(retryInterval, cost, p.verdict.Wait))
			break
		}
	}
	if len(in.items) == len(in.active) {
		in.recheckAt = time.Time{}
	} else if p.recheck {
		in.recheckAt = time.Now().Add(max(recheckInterval, min(50*cost, time.Minute)))
	}
}

func (p *pass) advanceItem(it *item) {
	in := p.in
	wait := p.disk.databaseWait(it.reading, p.plan.Waiting[it.Path])
	st := p.disk.Stat(it.Path)
	unchanged := st.Same(it.Stat) || it.cause.Is(reason.DatabaseBusy) // It stays in the status.
	if wait == reconcile.DeleteHeld && !p.verdict.Held && it.state != parked {
		wait = reconcile.Dependency // The deletion is only postponed.
	}
	readErr := p.disk.failure(it.Path, wait)
	switch {
	case it.next != nil:
		in.noteRestart(it)
		in.drop(it)
		in.admit(it.next)
	case readErr != nil:
		in.setState(it, parked, readFailure(readErr))
	case wait == 0:
		if st.Kind != it.Stat.Kind { // It may have been renamed.
			in.noteRestart(it)
		}
		in.drop(it)
		if p.disk.superseded[it.Path] {
			in.watch.Changed(it.Path)
		}
	case st.Kind != it.Stat.Kind,
		!unchanged && it.Stat.Kind != vfs.Dir,
		wait == reconcile.Unread && it.state != parked:
		// The report is out of date, so the path has to settle again.
		in.noteRestart(it)
		in.drop(it)
		in.watch.Requeue(it.Path)
	case wait == reconcile.Unread: // It was parked, and may be readable or released by now.
		if !isReadError(it.cause) || time.Since(it.Settled) > rereadInterval {
			it.Settled = time.Now()
			in.admit(it)
		}
	case parkedCauses[wait] != nil:
		in.setState(it, parked, parkedCause(wait, it.Path))
	default:
		in.setState(it, delayed, nil)
	}
}
