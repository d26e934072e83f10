package backup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/backend"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/retry"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// This file handles a backup that is full. Normally, new content is uploaded first, then a snapshot is taken, and
// then garbage is collected. In a full backup the first step fails, so nothing would ever be freed. The session
// therefore stops its keeper, collects without a new snapshot, and starts the keeper again once a trial upload
// fits. The backup can be read all the while.

const (
	// maxServerRetry bounds the delay between trial uploads to a server. Each sends several packs in vain.
	maxServerRetry = 15 * time.Minute
	// collectRetry is the delay after a collection has failed in a full backup.
	collectRetry = time.Hour
)

// awaitRoom frees what it can in a full backup, and returns nil once the backup can be written again. The keeper
// must not be running, because the objects that it has buffered are discarded.
func (x *session) awaitRoom() error {
	longestPause := maxServerRetry
	if x.backup.isDirectory() {
		longestPause = maxRetry
	}
	pauses := retry.Doubling(minRetry, longestPause)
	m := roomMaker{session: x}
	for {
		err := x.unpaused(x.ctx, func(ctx context.Context, _ bool) error { return m.attempt(ctx) })
		if err == nil {
			break
		}
		_ = x.observe(x.ctx, err)
		if !errors.Is(err, backend.ErrFull) { // observe has just signaled, which would cut the pause short.
			drain(x.wakeMaintain)
		}
		select {
		case <-x.ctx.Done():
			return context.Cause(x.ctx)
		case <-x.wakeMaintain: // The user has run gc.
		case <-time.After(pauses.NextBackOff()):
		}
	}
	drain(x.filled)
	x.backup.setFailure(nil)
	return x.backup.update(func(p *progress) { p.Full = false })
}

func drain(c chan struct{}) {
	select {
	case <-c:
	default:
	}
}

// roomMaker tries to free space in a backup that is full. It remembers its last collection between attempts.
type roomMaker struct {
	*session
	// The next collection runs at the time due. It runs earlier if the demand differs from collectedFor, which
	// means that the user has purged something or run gc since the last collection.
	due          time.Time
	collectedFor demand
}

// demand changes whenever the user purges something or runs gc.
type demand struct {
	purges    uint64
	requested time.Time
}

// attempt returns nil if the backup has room now.
func (m *roomMaker) attempt(ctx context.Context) error {
	if err := m.repo.Ping(ctx); err != nil {
		return err
	}
	if err := m.target.discard(ctx); err != nil {
		return err
	}
	if err := m.collectIfDue(ctx); err != nil {
		return err
	}
	err := m.tryWriting(ctx)
	if errors.Is(err, backend.ErrFull) { // Unsent objects would take up memory and make verify fail.
		return errors.Join(err, m.target.discard(ctx))
	}
	return err
}

// collectIfDue only logs the failure of a collection, because the user may have made room in another way.
func (m *roomMaker) collectIfDue(ctx context.Context) error {
	p, _ := m.backup.state()
	now, err := view(m.opts.Machine, summarize)
	if err != nil {
		return err
	}
	wanted := demand{purges: now.Purges, requested: p.Requested}
	if wanted == m.collectedFor && time.Now().Before(m.due) {
		return nil
	}
	if _, err := m.opts.Quorum.Freshness(ctx, true); err != nil { // An outdated node could delete newer history.
		return ctx.Err()
	}

	err = m.target.collectWithoutSnapshot(ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	interval := checkInterval
	if err != nil {
		m.opts.Log.Warn("cannot free all the garbage in a full backup", "backup", m.backup.Name, "error", err)
		interval = collectRetry
	}
	m.collectedFor = wanted
	m.due = time.Now().Add(min(interval, m.opts.EraseDelay))
	return m.target.discard(ctx) // The collection may have left a rewritten pack that did not fit.
}

// tryWriting tests for room, and returns nil if there is some. If there is a large backlog, only the start of it
// must fit. Otherwise all outstanding work must fit, including the snapshot.
func (m *roomMaker) tryWriting(ctx context.Context) error {
	hasBacklog, err := m.target.uploadSample(ctx)
	if err != nil || hasBacklog {
		return err
	}
	return m.maintain(ctx, true)
}

// discard forgets the objects that have not been uploaded. Some of them may have been purged since.
func (t *target) discard(ctx context.Context) error {
	return t.exclusive(ctx, func(*meta.View) error {
		clear(t.buffered)
		return t.repo.Discard(ctx)
	})
}

// uploadSample uploads up to snapshotWindows windows of the content that the backup lacks, as a test for room. It
// reports whether more remains to be uploaded.
func (t *target) uploadSample(ctx context.Context) (hasBacklog bool, err error) {
	err = t.exclusive(ctx, func(v *meta.View) error {
		all, err := foldersOf(v)
		if err != nil {
			return err
		}
		windows := 0
		countWindow := func(meta.Position) error {
			windows++
			if windows >= snapshotWindows {
				return errBacklog
			}
			return nil
		}
		for _, f := range all {
			unclaimed := command.SpanOf(f.Keeper(t.backup.ID).Complete(), f.Head)
			_, err := t.upload(ctx, v.In(f.ID), unclaimed, countWindow)
			if errors.Is(err, errBacklog) {
				hasBacklog = true
				break
			}
			if err != nil && !errors.Is(err, peers.ErrPaused) {
				return err
			}
		}
		return t.repo.Flush(ctx)
	})
	return hasBacklog, err
}

// collectWithoutSnapshot is like collect, but for a backup that has no room for a new snapshot. The newest existing
// snapshot stays, and may still list purged files. The purges are therefore not recorded as erased: an ordinary
// collection finishes the work once there is room.
func (t *target) collectWithoutSnapshot(ctx context.Context) error {
	p, _ := t.backup.state()
	o := t.expireByAge()
	o.Full = true
	if _, err := t.opts.Local.ReadNote(epochNote, &o.Epoch); err != nil { // Read before the view; see collect.
		return fmt.Errorf("collect garbage: %w", err)
	}
	return t.exclusive(ctx, func(v *meta.View) error {
		now, err := summarize(v)
		if err != nil {
			return err
		}
		o.ExpireAll = p.DropAt == now.Records
		o.Exhaustive = o.ExpireAll || now.Purges != p.Erasure.Erased.total()
		res, err := t.repo.Collect(ctx, o, func(keep func(chunks.File) error) error {
			if err := mark(ctx, v, keep); err != nil {
				return err
			}
			return t.markLastCopies(ctx, v, keep)
		})
		if err != nil {
			return fmt.Errorf("collect garbage: %w", err)
		}
		t.opts.Log.Info("collected the garbage in a full backup", "backup", t.backup.Name, "freed", res.Freed)
		return nil
	})
}

// markLastCopies calls keep for the backup's newest copy of each file that still exists in v, even if that version
// has been pruned. A full backup cannot receive the versions that replaced it, so deleting the copy would leave the
// backup without the file. Retention alone does not prevent this. It spares the revision at the backup's watermark,
// but the watermark may be behind the newest snapshot, or may have been reset.
func (t *target) markLastCopies(ctx context.Context, v *meta.View, keep func(chunks.File) error) error {
	all, err := foldersOf(v)
	if err != nil {
		return err
	}
	scratch := filepath.Join(t.backup.service.backupOptions(t.backup.Config).Dir, "snapshot")
	_, err = t.opts.viewSnapshot(ctx, t.repo, scratch, func(saved *meta.View) error {
		for _, f := range all {
			complete := f.Keeper(t.backup.ID).Complete()
			err := eachLastCopy(saved.In(f.ID), v.In(f.ID), complete, func(c meta.Content) error {
				if err := keep(workspace.FileOf(c.Content)); err != nil && !errors.Is(err, chunks.ErrMissing) {
					return err
				}
				return ctx.Err()
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	if errors.Is(err, repository.ErrNotFound) { // The backup filled up before its first snapshot.
		return nil
	}
	return err
}

// eachLastCopy calls fn for each version in the snapshot saved that may be the backup's newest copy of a file that
// still exists in now. It skips purged versions. The backup is known to hold everything up to the revision
// complete. It may lack any later version, so a later version does not count as replacing an earlier one.
func eachLastCopy(saved, now *meta.FolderView, complete id.Revision, fn func(meta.Content) error) error {
	savedTree := saved.Entries()
	tree := now.Entries()
	err := saved.EachContent(func(c meta.Content) error {
		hasStoredSuccessor := savedTree.At(c.ID, complete).Revision > c.Revision
		if hasStoredSuccessor || !tree.Head(c.ID).IsLive() {
			return nil
		}
		record := tree.At(c.ID, c.Revision)
		if record.Revision == c.Revision && record.Purged {
			return nil
		}
		return fn(c)
	})
	return errors.Join(err, savedTree.Err(), tree.Err())
}
