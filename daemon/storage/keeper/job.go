package keeper

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// minRetry and maxRetry bound the delay after a failure or a missing version.
	minRetry = 2 * time.Second
	maxRetry = 15 * time.Minute
	// refusalTime is how long the size of a refused import is trusted. Pruning may reduce it.
	refusalTime = 6 * time.Hour
	// assignTime is how long it may take the leader to assign a keeper that the folder needs.
	assignTime = 2 * time.Second
)

// job is what one keeper knows about one folder. Its methods make the decisions. They do no I/O and
// read no clock: the worker does that, and reports the results.
type job struct {
	folder id.Folder
	state  state
	// due is the deadline of the states anticipating and uncommitted.
	due time.Time
	// want is what the keeper's record should say. Its watermark claims only what is durable in the target, because
	// it comes either from the existing record or from finishCommit.
	want command.Keeper
	// progress says which versions have been handed to the target. They may not be durable yet, so want claims them
	// only after Target.Commit has succeeded.
	progress
	// newest is the last revision that was considered for storing ahead of a backlog.
	newest id.Revision
	// anticipated is the first version that has not been stored in the state anticipating.
	anticipated meta.Position
	pacer       pacer
	candidate   candidate
	// comeback tests whether the history fits after the keeper was replaced for lack of room.
	comeback candidate
	// nextEdit is the first version that storeEdits has not examined.
	nextEdit meta.Position
	// These say whether imports fit. newVerdict covers the versions that are tried for the first time, and
	// retryVerdict the missing versions in the current retry.
	newVerdict, retryVerdict verdict
	// refusedImport is true if some of the missing versions were left out for lack of room.
	refusedImport bool
	// recheckDue is true from the start of another attempt at lost versions until Target.Recheck has succeeded.
	recheckDue bool
	// err is why the last attempt failed. The next attempt clears it.
	err     error
	backoff backoff
	// request is the request to catch up that the job is serving, or nil if nobody is waiting.
	request *request
	// proposing is true while a change to the record is being proposed in the background.
	proposing atomic.Bool
}

// request asks a worker to catch up with a folder now.
type request struct {
	upTo id.Revision // set by the worker
	err  error       // valid once done is closed
	done chan struct{}
}

// observation is what a worker reads at the start of a step.
type observation struct {
	folder      meta.Folder
	replication meta.Replication
	// record is the keeper's record, or zero if it has none.
	record command.Keeper
	totals meta.Totals
	// offer and disk are what the record should now say about the target's willingness and its disk.
	offer command.Offer
	disk  command.Disk
	// sole is what the record should say about holding the only copy.
	sole bool
	// proposing is true if record may be about to change because of the job's last proposal.
	proposing bool
	// request is a new request, or nil.
	request *request
	// peerConnected is true if a member has come online or has resumed the folder since the last step.
	peerConnected bool
	// stillRefused is true if all that is missing is an import for which there is still no room.
	stillRefused bool
}

// handle changes the job's state. Nothing else does.
func (j *job) handle(e event) { j.state = j.state.after(e) }

// handoverInterrupted reports whether the keeper is still marked as leaving by a handover that a restart cut short.
func (j *job) handoverInterrupted(o observation) bool {
	return j.state == starting && o.record.Leaving && !o.folder.Removed
}

// observe brings the job up to date with its record, and accepts a request.
func (j *job) observe(keeper Config, o observation, now time.Time) {
	if j.state == starting || j.want.Epoch != o.record.Epoch { // A new epoch means that the keeper lost data.
		j.want = o.record
		j.progress = resume(o.record)
		j.newest = o.replication.Head
	}
	j.handle(onRecordRead)

	j.want.ID = keeper.ID
	j.want.Removable = keeper.Removable
	j.want.Sole = o.sole
	j.want.Name = keeper.Name
	j.want.Offer = o.offer
	j.want.Disk = o.disk
	if o.folder.Removed { // Leave the offer as it is, so that a removed folder can still be restored.
		j.want.Name = o.record.Name
		j.want.Offer = o.record.Offer
	}

	if o.request != nil {
		j.request = o.request
		j.request.upTo = o.replication.Head
	}
	due := j.backoff.remaining(now) <= 0
	prompted := o.request != nil || o.peerConnected
	if due && o.stillRefused && !prompted {
		j.backoff.cancel()
		j.scheduleMissing(now)
	} else if due || prompted {
		j.tryAgain(now)
	}
}

// tryAgain clears the last failure, and makes the missing versions due for another attempt.
func (j *job) tryAgain(now time.Time) {
	j.backoff.cancel()
	j.err = nil
	j.retryMissing()
	j.recheckDue = slices.ContainsFunc(j.retry, func(s command.Span) bool { return s.Lost })
	j.retryVerdict = verdict{isRetry: true, trustedUntil: now.Add(refusalTime)}
	j.handle(onRetry)
}

// losePacks handles the loss of history that this node keeps on the folder's own disk: pack files are gone, or the
// disk is unplugged. It resets the watermark, the keeper's claim to hold everything up to some revision, to zero.
// Other machines would otherwise count on this copy, and might discard theirs.
func (j *job) losePacks(err error, now time.Time) {
	j.want.Watermark = 0
	j.want.Missing = nil
	j.progress = resume(j.want)
	j.err = err
	j.backoff.scheduleAt(now.Add(minRetry))
	j.handle(onPacksLost)
}

// checkVoided ends the state voiding once the record claims no history. It waits for any proposal in flight, which
// could still set a watermark that covers the lost packs.
func (j *job) checkVoided(o observation) {
	mayClaim := o.proposing || o.record.Watermark > 0
	if !o.record.Active || !mayClaim {
		j.handle(onVoided)
	}
}

// isAssigned reports whether the keeper should store the folder's history and claim it.
func (j *job) isAssigned(record command.Keeper) bool {
	return record.Active && j.want.Offer != command.OfferNone
}

// keep moves the job to a state in which it stores history. If the last attempt failed, the job goes to the state
// failed instead, and waits for the next attempt as planned.
func (j *job) keep() {
	j.comeback = candidate{}
	j.handle(onAssigned)
	if j.err != nil {
		j.handle(onFailure)
	}
}

// standBy handles a keeper that is not assigned to the folder. If the keeper is this node and the folder needs it,
// the job enters the state anticipating, so that it stores versions even if no leader can be reached to assign it.
// onNode is false for a backup. diskLow is called only if the keeper had run out of room.
func (j *job) standBy(r meta.Replication, onNode bool, diskLow func() bool, now time.Time) {
	if j.want.NoRoom {
		j.want.NoRoom = diskLow()
	}
	canStore := onNode && !j.want.NoRoom && j.anticipated.Revision <= r.Head
	if !canStore || !isNeeded(j.want.Offer, r) {
		j.handle(onReleased)
		return
	}
	if j.state != anticipating {
		j.due = now.Add(assignTime)
	}
	j.handle(onNeeded)
}

// isNeeded reports whether the leader would assign a keeper that makes the given offer.
func isNeeded(offer command.Offer, r meta.Replication) bool {
	if offer != command.OfferAuto {
		return offer == command.OfferFull
	}
	active := 0
	for _, k := range r.Keepers {
		if k.Active {
			active++
		}
	}
	return active < r.Copies
}

// lacksImport reports whether versions that were left out for lack of room are still missing.
func (j *job) lacksImport() bool { return j.refusedImport && len(j.missing)+len(j.retry) > 0 }

// awaitsOnlyRoom reports whether another attempt is pointless unless there is room for retryVerdict.bytes.
func (j *job) awaitsOnlyRoom(now time.Time) bool {
	attemptIsOver := j.err == nil && len(j.retry) == 0
	return attemptIsOver && j.lacksImport() && j.retryVerdict.refused && now.Before(j.retryVerdict.trustedUntil)
}

// hasBacklog reports whether the job is behind by more than the versions that have just arrived.
func (j *job) hasBacklog() bool { return j.next.Revision <= j.newest }

// planCommit reports whether the target must commit now. Progress is committed once it has waited for interval, or
// as soon as it satisfies a request.
func (j *job) planCommit(interval time.Duration, now time.Time) bool {
	watermark, missing := j.watermark()
	if watermark == j.want.Watermark && slices.Equal(missing, j.want.Missing) {
		j.handle(onCommitted)
		return false
	}
	if j.state != uncommitted {
		j.due = now.Add(interval)
	}
	j.handle(onProgress)
	return j.served() || !now.Before(j.due)
}

// finishCommit records that the target has made all progress durable, so that it can be claimed.
func (j *job) finishCommit() {
	j.want.Watermark, j.want.Missing = j.watermark()
	if len(j.want.Missing) == 0 {
		j.backoff.reset()
	}
	j.handle(onCommitted)
}

// fail discards the progress since the last commit, which the target may have lost.
func (j *job) fail(err error, now time.Time) {
	j.progress = resume(j.want)
	j.err = err
	j.want.NoRoom = errors.Is(err, ErrNoRoom)
	j.backoff.schedule(now)
	j.handle(onFailure)
}

// scheduleMissing plans another attempt at the missing versions, once the current one is over.
func (j *job) scheduleMissing(now time.Time) {
	if len(j.missing) > 0 && len(j.retry) == 0 {
		j.backoff.schedule(now)
	}
}

// recordChange returns the operation that brings record closer to j.want, if they differ.
func (j *job) recordChange(record command.Keeper) (op command.KeeperOp, differs bool) {
	detailsDiffer := record.Name != j.want.Name || record.NoRoom != j.want.NoRoom || record.Sole != j.want.Sole
	switch {
	case record.Offer != j.want.Offer:
		return command.KeeperOffer, true
	case j.want.Offer != command.OfferNone && detailsDiffer:
		return command.KeeperOffer, true
	case j.want.Offer != command.OfferNone && record.Disk != j.want.Disk:
		return command.KeeperDescribe, true
	case j.want.Offer != command.OfferNone && record.Removable != j.want.Removable:
		return command.KeeperOffer, true
	case record.Watermark != j.want.Watermark || !slices.Equal(record.Missing, j.want.Missing):
		return command.KeeperAdvance, true
	}
	return 0, false
}

// served reports whether there is a request, and every version that it asks for has been tried.
func (j *job) served() bool {
	return j.request != nil && !j.hasWork(j.request.upTo)
}

// canAnswerRequest reports whether there is a request, and the job can do no more for it. published says that the
// keeper's record matches j.want.
func (j *job) canAnswerRequest(published bool) bool {
	switch {
	case j.request == nil:
		return false
	case j.err != nil:
		return true
	case j.state.storing():
		return published && j.served()
	}
	return published
}

// answerRequest passes the result of the last attempt to those who are waiting.
func (j *job) answerRequest() {
	j.request.err = j.err
	close(j.request.done)
	j.request = nil
}

// untilDeadline returns the time until the job must act, even if nothing else happens.
func (j *job) untilDeadline(now time.Time) time.Duration {
	delay := j.backoff.remaining(now)
	if j.state == anticipating || j.state == uncommitted {
		delay = min(delay, j.due.Sub(now))
	}
	return delay
}

// backoff times the next attempt, with a growing delay.
type backoff struct {
	delay     time.Duration // before the latest attempt
	scheduled bool
	due       time.Time // if scheduled
}

// schedule plans an attempt after twice the previous delay, unless one is planned.
func (b *backoff) schedule(now time.Time) {
	if !b.scheduled {
		b.delay = min(max(2*b.delay, minRetry), maxRetry)
		b.scheduleAt(now.Add(b.delay))
	}
}

func (b *backoff) scheduleAt(due time.Time) {
	b.scheduled = true
	b.due = due
}

// cancel forgets the planned attempt. The delay keeps growing.
func (b *backoff) cancel() { b.scheduled = false }

// reset makes the next delay the shortest one.
func (b *backoff) reset() { b.delay = 0 }

// remaining returns the time until the planned attempt, or never.
func (b *backoff) remaining(now time.Time) time.Duration {
	if !b.scheduled {
		return never
	}
	return b.due.Sub(now)
}
