package backup

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/backend"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/daemon/storage/keeper"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/retry"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// saveInterval is how long new versions wait for a snapshot, since every request costs money.
	saveInterval = 5 * time.Minute
	// checkInterval is the time between routine garbage collections. If no snapshot was saved in that time, there
	// is no garbage, and the repository is only checked for missing objects.
	checkInterval = 24 * time.Hour
	// settleDelay limits how often changes of the metadata are examined.
	settleDelay = 500 * time.Millisecond
	// minRetry and maxRetry bound the delay after a failure.
	minRetry = time.Second
	maxRetry = time.Minute
	// minErasureWait is the least time between attempts to erase purged content that is due. Without it, an attempt
	// that achieves nothing, for example without a quorum, would be repeated in a busy loop.
	minErasureWait = 15 * time.Second
	// diskInterval is how often a directory is checked for having been unplugged or plugged in.
	diskInterval = 5 * time.Second
	// openWait is how long after startup reads wait for a backup to open.
	openWait = 5 * time.Second
)

// errClaimed ends a session so that the next one finds out who the writer is.
var errClaimed = errors.New("another machine has claimed the backup")

// progress is the state of one backup that is saved in the local store. If it is lost, some work is merely
// repeated.
type progress struct {
	// Generation is the generation of the repository (see repository.Repository.Generation) for which the backup's
	// watermarks are valid. The generation changes when the repository loses data, and the watermarks are then
	// reset.
	Generation string
	// Snapshot describes the metadata that was uploaded at the time Saved.
	Snapshot summary
	Saved    time.Time
	// Backlog is true if content was still to be uploaded at the last snapshot. SavedWhole is then the time
	// of the last snapshot without a backlog, or zero.
	Backlog    bool
	SavedWhole time.Time
	// Full is true from a write that found no room until there is room again.
	Full bool
	// Checked is the time of the last collection or check, and Requested that of the last gc command.
	Checked, Requested time.Time
	// DropAt, unless it is zero, asks the next collection to drop all old snapshots. It holds summary.Records as of
	// the user's request, and the request lapses if the records change. Otherwise the request could erase at once
	// the content of a later purge, which the user has not seen.
	DropAt id.Digest
	// Holding is true if the last collection left content that only old snapshots need.
	Holding bool
	Erasure erasure
}

// newestCopy returns when the backup last held everything, or zero if it never has.
func (p progress) newestCopy() time.Time {
	if p.Backlog {
		return p.SavedWhole
	}
	return p.Saved
}

// hasNewPurges reports whether the last snapshot has purges that no collection has seen.
func (p progress) hasNewPurges() bool { return p.Erasure.known().total() != p.Snapshot.Purges }

// collectNow reports whether the user is waiting for content to be deleted.
func (p progress) collectNow() bool { return !p.Requested.IsZero() || p.hasNewPurges() }

// backup is one that this node writes. It opens the repository in a session, and reopens it when the session
// ends.
type backup struct {
	Config
	service *Service
	opts    *Options
	self    id.Node
	stop    func() // set by start; waits until the backup has stopped
	// tried is closed once the first attempt to open the backup has ended or has taken openWait.
	tried    chan struct{}
	setTried func()
	// refusedAt is when testify last rejected the repository's history. Only the goroutine of run uses it.
	refusedAt time.Time

	mu       sync.Mutex
	session  *session // nil while the backup is not open
	failure  error
	progress progress
}

func newBackup(s *Service, c Config) *backup {
	r := &backup{Config: c, service: s, opts: &s.opts, self: s.self, tried: make(chan struct{})}
	r.setTried = sync.OnceFunc(func() { close(r.tried) })
	time.AfterFunc(openWait, r.setTried)
	if found, err := s.opts.Local.ReadNote(r.note(), &r.progress); !found || err != nil {
		r.progress = progress{Checked: time.Now()}
	}
	return r
}

// untilErasure returns the time until the old snapshots that keep purged content start to expire. It returns false
// if no snapshot keeps purged content.
func (r *backup) untilErasure() (time.Duration, bool) {
	p, _ := r.state()
	due, held := p.Erasure.nextDue(r.opts.EraseDelay)
	if !held {
		return 0, false
	}
	earliest, _ := r.opts.Clock.Bounds()
	return due.Sub(earliest), true
}

// erasureDue reports whether the erase delay of a purge is over.
func (r *backup) erasureDue() bool {
	remaining, held := r.untilErasure()
	return held && remaining <= 0
}

func (r *backup) note() string { return "remote/" + r.Writer }

// state returns the progress, and the reason why the backup does not work, or nil. A full backup is reported as
// full until awaitRoom has found room, even if other requests succeed in the meantime.
func (r *backup) state() (progress, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failure == nil && r.progress.Full {
		return r.progress, backend.ErrFull
	}
	return r.progress, r.failure
}

func (r *backup) update(change func(*progress)) error {
	defer r.service.changed()
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.progress)
	note, err := json.Marshal(r.progress)
	if err != nil {
		return err
	}
	return r.opts.Local.SetNote(r.note(), note, false)
}

// setFailure records why the backup does not work, or nil.
func (r *backup) setFailure(err error) {
	r.mu.Lock()
	old := r.failure
	r.failure = err
	r.mu.Unlock()
	switch {
	case codeOf(old) == codeOf(err):
		return
	case err == nil:
		r.opts.Log.Info("the backup works again", "backup", r.Name)
	case r.isAway(err):
		r.opts.Log.Info("the backup's disk is unplugged", "backup", r.Name)
	default:
		r.opts.Log.Warn("the backup has failed", "backup", r.Name, "error", err)
	}
	r.service.changed()
}

// isAway reports whether err only means that a removable disk is unplugged, which is no failure.
func (r *backup) isAway(err error) bool { return r.removable() && errors.Is(err, backend.ErrUnplugged) }

// isSole reports whether the backup is to hold the only copy of folder f.
func (r *backup) isSole(f id.Folder) bool { return r.OnlyCopy && !r.opts.Folders.Mapped(f) }

// owns reports whether k is a keeper record of this backup that names this node as its writer.
func (r *backup) owns(k command.Keeper) bool { return k.ID == r.ID && k.Writer == r.self }

// takenOver reports whether k is a keeper record of this backup that names another node as its writer.
func (r *backup) takenOver(k command.Keeper) bool { return k.ID == r.ID && k.Writer != r.self }

// void resets the backup's watermarks, so that it claims no history, unless they are already valid for the given
// generation of the repository.
func (r *backup) void(ctx context.Context, generation string) error {
	if p, _ := r.state(); p.Generation == generation {
		return nil
	}
	if err := r.service.change(ctx, command.KeeperVoid, command.Keeper{}, r.owns); err != nil {
		return err
	}
	return r.update(func(p *progress) { p.Generation = generation })
}

// isGone reports whether err means that nothing in the backup can be read any more.
func isGone(err error) bool {
	return errors.Is(err, repository.ErrNotFound) || errors.Is(err, backend.ErrNoBucket) ||
		errors.Is(err, backend.ErrNoDirectory) || errors.Is(err, repository.ErrWrongKey)
}

func (r *backup) start(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	r.stop = func() {
		cancel()
		running.Wait()
	}
	running.Go(func() { r.run(ctx) })
}

// run runs one session after another, until ctx is done or another node has taken over the backup.
func (r *backup) run(ctx context.Context) {
	pauses := retry.Doubling(minRetry, maxRetry)
	for ctx.Err() == nil {
		err := r.runSession(ctx)
		r.setTried()
		if ctx.Err() != nil {
			return
		}
		r.setFailure(err)
		// If one of these changes fails, the next round repeats it.
		switch {
		case errors.Is(err, backend.ErrUnplugged): // An unplugged disk keeps its data, so the watermarks stay.
			_ = ctxutil.Sleep(ctx, diskInterval)
			continue
		case isGone(err):
			_ = r.void(ctx, "gone")
		case errors.Is(err, repository.ErrAhead):
			_ = r.void(ctx, "gone")
			r.testify(ctx)
		case errors.Is(err, repository.ErrNotOwner):
			if err := r.service.change(ctx, command.KeeperDrop, command.Keeper{}, r.owns); err == nil {
				return
			}
		}
		_ = ctxutil.Sleep(ctx, pauses.NextBackOff())
	}
}

// session is the time during which a backup's repository is open, with the loops that use it. It survives network
// outages. It ends if the repository is gone, unplugged, taken over or ahead of the cluster, or if its local index
// is corrupt.
type session struct {
	backup *backup
	opts   *Options
	repo   *repository.Repository
	target *target
	ctx    context.Context
	end    context.CancelCauseFunc
	users  sync.WaitGroup
	// These wake the loops that run checkRecords and maintain.
	wakeCheck, wakeMaintain chan struct{}
	// filled is signaled when a write has found no room.
	filled chan struct{}
}

// runSession opens the backup and keeps it up to date. It returns the reason why it stopped.
func (r *backup) runSession(ctx context.Context) error {
	opts := r.service.backupOptions(r.Config)
	opts.CheckOwner = r.checkOwner
	repo, err := repository.Open(ctx, opts)
	if err != nil {
		return err
	}
	defer repo.Close() // An error does not matter, because the local index can be rebuilt.
	x := &session{backup: r, opts: r.opts, repo: repo, wakeCheck: make(chan struct{}, 1), wakeMaintain: make(chan struct{}, 1)}
	x.filled = make(chan struct{}, 1)
	x.target = newTarget(x)
	x.ctx, x.end = context.WithCancelCause(ctx)
	defer x.users.Wait()
	r.setSession(x)
	defer r.setSession(nil)
	r.setFailure(nil)
	r.setTried()

	if r.isDirectory() {
		x.users.Go(x.watchDisk)
	}
	x.end(r.keep(x))
	return context.Cause(x.ctx)
}

// watchDisk ends the session when the disk is unplugged, even if there is nothing to write.
func (x *session) watchDisk() {
	for ctxutil.Sleep(x.ctx, diskInterval) == nil {
		if x.repo.Unplugged(x.ctx) {
			_ = x.observe(x.ctx, backend.ErrUnplugged)
		}
	}
}

// keep makes this node the writer in the backup's keeper records, and then writes to the repository until the
// session ends. Whenever the repository is full, it stops writing and waits for room.
func (r *backup) keep(x *session) error {
	if err := r.service.change(x.ctx, command.KeeperClaim, command.Keeper{}, r.takenOver); err != nil {
		return err
	}
	if err := r.void(x.ctx, x.repo.Generation()); err != nil {
		return err
	}
	x.users.Go(func() { x.loop(x.ctx, x.wakeCheck, x.checkRecords) })
	for {
		if p, _ := r.state(); p.Full {
			if err := x.awaitRoom(); err != nil {
				return err
			}
		}
		if err := x.write(); !errors.Is(err, backend.ErrFull) {
			return err
		}
	}
}

// write runs the backup's keeper and its maintenance. It returns backend.ErrFull once the backup is full and
// both have stopped.
func (x *session) write() error {
	r := x.backup
	ctx, stop := context.WithCancelCause(x.ctx)
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { x.runMaintenance(ctx) })
	running.Go(func() {
		select {
		case <-x.filled:
			stop(backend.ErrFull)
		case <-ctx.Done():
		}
	})
	stop(r.opts.Keepers.Keep(ctx, keeper.Config{
		ID: r.ID, Name: r.Name, Target: x.target, Interval: saveInterval, Removable: r.removable(), IsSole: r.isSole,
	}))
	return context.Cause(ctx)
}

func (r *backup) setSession(x *session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.session = x
}

// use calls fn with the current session, and with a context that is also canceled when the session ends. It fails
// if the repository is not open.
func (r *backup) use(ctx context.Context, fn func(context.Context, *session) error) error {
	r.mu.Lock()
	x, failure := r.session, r.failure
	if x != nil {
		x.users.Add(1)
		defer x.users.Done()
	}
	r.mu.Unlock()
	if x == nil {
		if failure != nil {
			return failure
		}
		return errors.New("the backup is still being opened")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(x.ctx, cancel)()
	return fn(ctx, x)
}

// awaitOpen waits briefly for a backup that is being opened for the first time.
func (r *backup) awaitOpen(ctx context.Context) {
	select {
	case <-r.tried:
	case <-ctx.Done():
	}
}

// observe reacts to the result of an operation on the repository, and returns err unchanged. It records a failure,
// and ends the session if the repository must be opened again. It wakes checkRecords even after a success, because
// the operation may have come across corruption and changed the generation.
func (x *session) observe(ctx context.Context, err error) error {
	signal(x.wakeCheck)
	if err == nil || ctx.Err() != nil {
		return err
	}
	if errors.Is(err, backend.ErrFull) {
		_ = x.backup.update(func(p *progress) { p.Full = true }) // Full is set in memory even if saving fails.
		x.backup.setFailure(err)
		signal(x.filled)
		return err
	}
	x.backup.setFailure(err)
	signal(x.wakeMaintain)
	if isGone(err) || errors.Is(err, repository.ErrNotOwner) || errors.Is(err, repository.ErrAhead) || errors.Is(err, kv.ErrCorrupt) {
		x.end(err)
	}
	if errors.Is(err, backend.ErrUnplugged) { // The disk may be changed elsewhere, so open it afresh later.
		x.end(err)
	}
	return err
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// loop calls step on wake, after the metadata has changed, and hourly in case a check is due.
func (x *session) loop(ctx context.Context, wake chan struct{}, step func(context.Context) error) {
	applied, stop := x.opts.Machine.Watch()
	defer stop()
	pauses := retry.Doubling(minRetry, maxRetry)
	for delay := settleDelay; ctxutil.Sleep(ctx, delay) == nil; {
		if err := step(ctx); err != nil {
			_ = x.observe(ctx, err)
			delay = pauses.NextBackOff()
			continue
		}
		pauses.Reset()
		delay = settleDelay
		select {
		case <-ctx.Done():
		case <-applied:
		case <-wake:
		case <-time.After(time.Hour):
		}
	}
}

// checkRecords keeps the backup's keeper records true. It ends the session if another node has claimed them, and
// corrects the watermarks if the repository has lost data or got it back. It sends no request to the storage, so an
// outage cannot delay it.
func (x *session) checkRecords(ctx context.Context) error {
	all, err := view(x.opts.Machine, foldersOf)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(all, func(f folder) bool { return slices.ContainsFunc(f.Records(), x.backup.takenOver) }) {
		x.end(errClaimed)
	}
	if x.repo.TakeReturned() {
		x.catchUp()
	}
	generation := x.repo.Generation()
	if p, _ := x.backup.state(); p.Generation == generation {
		return nil
	}
	_ = x.observe(ctx, repository.ErrCorrupt)
	defer x.catchUp()
	return x.backup.void(ctx, generation)
}

// catchUp lets the watermarks advance without waiting for saveInterval. It does not block.
func (x *session) catchUp() {
	x.users.Go(func() { _ = x.opts.Keepers.CatchUp(x.ctx, id.Folder{}, 0) }) // The target reports its failures.
}

func (x *session) runMaintenance(ctx context.Context) {
	force := true // Save at startup, in case the daemon never runs for as long as saveInterval.
	alarm := time.AfterFunc(checkInterval, func() { signal(x.wakeMaintain) })
	defer alarm.Stop()
	x.loop(ctx, x.wakeMaintain, func(ctx context.Context) error {
		err := x.unpaused(ctx, func(ctx context.Context, interrupted bool) error { return x.maintain(ctx, force || interrupted) })
		force = err != nil
		if remaining, held := x.backup.untilErasure(); held {
			alarm.Reset(max(remaining, minErasureWait))
		}
		return err
	})
}

// unpaused calls step, but first waits while the whole machine is paused. Snapshots and collections are large
// transfers that belong to no folder, so the pause of a single folder does not stop them. If a pause interrupts
// step, step is called again after the pause, with interrupted set.
func (x *session) unpaused(ctx context.Context, step func(ctx context.Context, interrupted bool) error) error {
	var noFolder id.Folder // The zero ID stands for the whole machine.
	interrupted := false
	for {
		if err := x.opts.Pauses.AwaitResumed(ctx, noFolder); err != nil {
			return err
		}
		unpaused, cancel := x.opts.Pauses.UntilPaused(ctx, noFolder)
		err := step(unpaused, interrupted)
		interrupted = err != nil && errors.Is(context.Cause(unpaused), peers.ErrPaused)
		cancel()
		if !interrupted {
			return err
		}
	}
}

// maintain does the work that the keeper's loop does not: it saves changes that create no revision, such as tags,
// collects garbage, and finds out when a failure is over. Unless force is set, it returns at once if none of that
// is due.
func (x *session) maintain(ctx context.Context, force bool) error {
	p, failure := x.backup.state()
	now, err := view(x.opts.Machine, summarize)
	if err != nil {
		return err
	}
	due := p.collectNow() || x.backup.erasureDue() || time.Since(p.Checked).Abs() >= checkInterval
	if !force && !due && failure == nil && now.Records == p.Snapshot.Records {
		return nil
	}
	if failure != nil {
		if err := x.repo.Ping(ctx); err != nil {
			return err
		}
		// The server answers again, so clear the failure now and let reads go ahead of the upload below. After a
		// stall, wait for the upload to succeed instead, because a server that answers a ping may still get stuck
		// on it.
		if errors.Is(failure, backend.ErrUnreachable) && !errors.Is(failure, backend.ErrStalled) {
			x.backup.setFailure(nil)
		}
	}
	if _, err := x.target.save(ctx, false); err != nil {
		return err
	}
	x.catchUp()
	p, _ = x.backup.state()
	mayHaveGarbage := p.Saved.After(p.Checked) || p.Holding
	switch {
	case p.collectNow(), x.backup.erasureDue(), due && mayHaveGarbage:
		err = x.target.collect(ctx)
	case due:
		err = x.checkListing(ctx)
	}
	if err == nil {
		x.backup.setFailure(nil)
	}
	return x.observe(ctx, err)
}

// checkListing finds out whether objects have disappeared from the backup.
func (x *session) checkListing(ctx context.Context) error {
	if _, err := x.repo.Verify(ctx, false); err != nil {
		return err
	}
	return x.backup.update(func(p *progress) { p.Checked = time.Now() })
}
