package keeper

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// A batch ends when it has batchFiles versions or batchBytes bytes.
	batchFiles = 1024
	batchBytes = 32 << 20
	// maxSkipped bounds the versions that one call of skipStored examines.
	maxSkipped = 32 * batchFiles
)

// errStop ends an iteration early.
var errStop = errors.New("stop iteration")

// feeder passes versions to a target in batches, and gives way to live sync, the folder engine's own transfer of
// current files. It advances a job's progress, but never its watermark, which has to wait for Target.Commit.
type feeder struct {
	target  Target
	local   localTarget // nil for a backup
	imports importGate
	machine *meta.StateMachine
	folders *manager.Registry
	peers   *peers.Presence
	isLost  func(ctx context.Context, f id.Folder, c meta.Content, confirmed bool) bool

	storing sync.Mutex // held from reading a batch until it is stored
}

// wait waits for the batch that is being stored.
func (f *feeder) wait() {
	f.storing.Lock()
	defer f.storing.Unlock()
}

// isSuspended reports whether a folder is paused or halted. e is nil if it is not synced on this node.
func isSuspended(e *folder.Engine) bool {
	if e == nil {
		return false
	}
	return e.Paused() || e.Halted()
}

// feed stores the next batch of j, unless it has to give way to live sync. It returns the delay until the next
// call, or the constant never if there is nothing to do. After an error, the caller must discard j's progress.
func (f *feeder) feed(ctx context.Context, j *job, head id.Revision) (time.Duration, error) {
	engine := f.folders.Engine(j.folder)
	suspended := isSuspended(engine) || f.peers.PausedHere(j.folder) || failpoint.Hit("keeper/suspended") != nil
	requested := j.request != nil
	onHold := suspended && !requested
	if onHold || !j.hasWork(head) {
		j.pacer = pacer{}
		return never, nil
	}

	limit, busy := head, false
	if engine != nil && !suspended {
		live, err := engine.Inspect().Info()
		if err != nil {
			return 0, err
		}
		limit, busy = j.pacer.observe(live, time.Now())
	}
	if f.awaitsImport(j.folder) && !requested {
		if err := f.skipStored(ctx, j, limit); err != nil {
			return 0, err
		}
		return minRetry, f.storeEdits(ctx, j, head)
	}
	backlog := j.hasBacklog()
	if !busy {
		if err := f.storeArrivals(ctx, j, limit); err != nil {
			return 0, err
		}
		busy = backlog && f.peers.Behind(j.folder)
	}

	yield := j.pacer.yield(busy && !requested, time.Now())
	switch {
	case !yield && j.hasWork(limit):
		return 0, f.storeNext(ctx, j, limit)
	case backlog:
		return settleDelay, nil
	}
	return settleDelay, f.skipStored(ctx, j, limit)
}

// awaitsImport reports whether storing must wait for an import (a large set of new files; see chunks.Imports) to
// end. Until then, this node cannot tell whether it has room for a copy of the whole import.
func (f *feeder) awaitsImport(folder id.Folder) bool {
	engine := f.folders.Engine(folder)
	return f.local != nil && engine != nil && engine.Content().AwaitsImport()
}

// storeEdits stores a batch of edited files while the new files of an import have to wait; see awaitsImport. It
// ignores the edits that no source can supply, because the regular pass will reach them and try again.
func (f *feeder) storeEdits(ctx context.Context, j *job, head id.Revision) error {
	if j.nextEdit.Compare(j.next) < 0 {
		j.nextEdit = j.next
	}
	f.storing.Lock()
	defer f.storing.Unlock()
	view := f.machine.View()
	tree := view.In(j.folder).Entries()
	var edits []meta.Content
	var size int64
	examined := 0
	rest, err := f.takeWhile(j.folder, spanUpTo(j.nextEdit, head), func(c meta.Content) bool {
		examined++
		if examined > maxSkipped || len(edits) == batchFiles || size >= batchBytes {
			return false
		}
		if workspace.IsEdited(tree, c) {
			edits = append(edits, c)
			size += c.Size
		}
		return true
	})
	if err := errors.Join(err, tree.Err(), view.Close()); err != nil {
		return err
	}
	if len(edits) > 0 {
		if _, err := f.target.Store(ctx, j.folder, edits); err != nil {
			return err
		}
	}
	j.nextEdit = continueAt(rest, head)
	return nil
}

// storeArrivals lets the versions that have just arrived on this node skip the queue of older versions. Their
// content can be read from the synced files now, but the user may overwrite those before the backlog is done.
func (f *feeder) storeArrivals(ctx context.Context, j *job, limit id.Revision) error {
	if limit <= j.newest {
		return nil
	}
	if f.local != nil && j.hasBacklog() {
		if _, _, err := f.storeBatch(ctx, j.folder, command.SpanOf(j.newest, limit), new(verdict)); err != nil {
			return err
		}
	}
	j.newest = limit
	return nil
}

// skipStored advances j over the versions up to revision limit that live sync has just packed on this node.
// Recognizing them takes no I/O while they are fresh, whereas later each would have to be looked up and verified on
// disk.
func (f *feeder) skipStored(ctx context.Context, j *job, limit id.Revision) error {
	if f.local == nil || j.next.Revision > limit {
		return nil
	}
	f.storing.Lock()
	defer f.storing.Unlock()
	isStored := f.local.storedIn(ctx, j.folder)
	examined := 0
	rest, err := f.takeWhile(j.folder, spanUpTo(j.next, limit), func(c meta.Content) bool {
		examined++
		return examined <= maxSkipped && c.Size <= batchBytes && ctx.Err() == nil && isStored(c)
	})
	if err != nil {
		return err
	}
	j.next = continueAt(rest, limit)
	return nil
}

// storeNext stores a batch of new versions, and then a batch of those to retry.
func (f *feeder) storeNext(ctx context.Context, j *job, limit id.Revision) error {
	if j.next.Revision <= limit {
		next, missing, err := f.storeFrom(ctx, j.folder, j.next, limit, &j.newVerdict)
		if err != nil {
			return err
		}
		j.tried(next, missing)
		j.retryVerdict.trustedUntil = time.Time{}
		j.refusedImport = j.refusedImport || j.newVerdict.refused
	}
	if len(j.retry) > 0 {
		rest, missing, err := f.storeBatch(ctx, j.folder, j.retry[0], &j.retryVerdict)
		if err != nil {
			return err
		}
		j.retried(rest, missing)
		if len(j.retry) == 0 {
			j.refusedImport = j.retryVerdict.refused
		}
	}
	return nil
}

// storeFrom stores a batch that starts at the version first and ends at or before revision limit. next is the
// position after the batch.
func (f *feeder) storeFrom(
	ctx context.Context, folder id.Folder, first meta.Position, limit id.Revision, v *verdict,
) (next meta.Position, missing []command.Span, err error) {
	rest, missing, err := f.storeBatch(ctx, folder, spanUpTo(first, limit), v)
	return continueAt(rest, limit), missing, err
}

// storeBatch stores one batch of versions from the start of s. rest is the first version that did not fit in the
// batch, or zero. missing covers the versions that no source could supply or that were refused for lack of room.
func (f *feeder) storeBatch(
	ctx context.Context, folder id.Folder, s command.Span, v *verdict,
) (rest meta.Position, missing []command.Span, err error) {
	f.storing.Lock()
	defer f.storing.Unlock()
	var batch []meta.Content
	var size int64
	rest, err = f.takeWhile(folder, s, func(c meta.Content) bool {
		if len(batch) == batchFiles || size >= batchBytes {
			return false
		}
		batch = append(batch, c)
		size += c.Size
		return true
	})
	if err != nil {
		return rest, nil, err
	}
	if len(batch) == 0 {
		return rest, nil, nil
	}
	batch, missing, err = f.imports.filter(ctx, folder, batch, v)
	if err != nil {
		return rest, nil, err
	}
	unavailable, err := f.target.Store(ctx, folder, batch)
	if err != nil {
		return rest, nil, err
	}
	if len(unavailable) > 0 {
		v.trustedUntil = time.Time{}
	}
	for _, i := range unavailable {
		c := batch[i]
		missing = append(missing, command.Span{
			First: c.Position, Last: c.Position, Lost: f.isLost(ctx, folder, c, s.Lost),
		})
	}
	return rest, missing, nil
}

// takeWhile passes the versions in s to take until it returns false. rest is the version that it did
// not take, or zero.
func (f *feeder) takeWhile(
	folder id.Folder, s command.Span, take func(meta.Content) bool,
) (rest meta.Position, err error) {
	view := f.machine.View()
	err = view.In(folder).ContentsIn(s, func(c meta.Content) error {
		if take(c) {
			return nil
		}
		rest = c.Position
		return errStop
	})
	if errors.Is(err, errStop) {
		err = nil
	}
	return rest, errors.Join(err, view.Close())
}

// spanUpTo returns the versions from first to the end of revision limit.
func spanUpTo(first meta.Position, limit id.Revision) command.Span {
	return command.Span{First: first, Last: command.SpanOf(0, limit).Last}
}

// continueAt returns where the next batch of versions begins, after a batch that was to end with the revision limit.
// rest is the first version that this batch left out, or zero if it took them all.
func continueAt(rest meta.Position, limit id.Revision) meta.Position {
	if rest.Revision == 0 {
		return meta.Position{Revision: limit + 1}
	}
	return rest
}
