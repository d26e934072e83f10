package appmeta

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const (
	// roundPause precedes each round, so that a burst of commits causes few, and an upload can store its own checksum.
	roundPause = time.Second
	// After turnTime, a folder begins no more files until the others have had their turn.
	turnTime = 5 * time.Second
	// Content often arrives after its commit. The pause before looking for it again doubles from firstRetry to lastRetry.
	// After that, only a change to the folder leads to another attempt.
	firstRetry = 2 * time.Second
	lastRetry  = time.Hour
	// retryPerFile lengthens that pause, so that looking for many files takes little of a processor's time.
	retryPerFile = time.Millisecond
)

// follower is what Run knows of one folder.
type follower struct {
	store  *Store
	folder id.Folder
	// purges and pruned are as they were at the last sweep, if isSwept is true.
	isSwept bool
	purges  uint64
	pruned  []command.RevisionRange
	// cursor is the last revision whose files have been queued. It is nil if all files have yet to be.
	cursor *meta.Commit
	// queue has the files that may lack a checksum, and absent those whose content was not on this machine.
	queue  []entry.ID
	absent map[entry.ID]bool
	// retryPause is the time from lastAttempt until the absent files are queued again.
	retryPause  time.Duration
	lastAttempt time.Time
}

// Run deletes what history no longer needs, until ctx is done. On a server it also computes the checksums of the current
// files in the folders that apps sync. It has no timer while there is nothing to do.
func (s *Store) Run(ctx context.Context) {
	applied, stop := s.opts.Machine.Watch()
	defer stop()
	followers := make(map[id.Folder]*follower)
	for ctxutil.Sleep(ctx, roundPause) == nil {
		if err := s.round(ctx, followers); err != nil && ctx.Err() == nil {
			s.opts.Log.Warn("cannot update the checksums for apps", "error", err)
		}
		select {
		case <-ctx.Done():
		case <-applied:
		case <-nextRound(followers):
		}
	}
}

// nextRound returns a channel that delivers when a follower has work. It is nil if none will.
func nextRound(followers map[id.Folder]*follower) <-chan time.Time {
	var waits []time.Duration
	for _, f := range followers {
		if len(f.queue) > 0 {
			waits = append(waits, 0)
		}
		if wait, willRetry := f.untilRetry(); willRetry {
			waits = append(waits, wait)
		}
	}
	if len(waits) == 0 {
		return nil
	}
	return time.After(slices.Min(waits))
}

// round gives each folder a turn.
func (s *Store) round(ctx context.Context, followers map[id.Folder]*follower) error {
	folders, synced, err := s.folders()
	if err != nil {
		return err
	}
	var failures []error
	for _, folder := range folders {
		f := followers[folder.ID]
		if f == nil {
			f = &follower{store: s, folder: folder.ID}
			followers[folder.ID] = f
		}
		failures = append(failures, f.sweepIfShrunk(ctx, folder.Purges))
		if folder.Removed || len(synced[folder.ID]) == 0 {
			f.startOver()
			continue
		}
		failures = append(failures, f.queueChanges(ctx))
		f.takeTurn(ctx)
	}
	return errors.Join(failures...)
}

// folders returns all folders, and the shares through which this machine serves them to apps.
func (s *Store) folders() (all []meta.Folder, synced map[id.Folder][]meta.Share, err error) {
	v := s.opts.Machine.View()
	defer v.Close()
	if all, err = v.Folders(); err != nil {
		return nil, nil, err
	}
	self, _, err := v.Members().Get(s.opts.Self)
	if err != nil || !self.Server {
		return all, nil, err
	}
	synced, err = v.Shares().OfApps()
	return all, synced, err
}

func (f *follower) startOver() {
	f.cursor = nil
	f.queue = nil
	f.absent = nil
}

// sweepIfShrunk sweeps the folder at first, and after each purge or pruning.
func (f *follower) sweepIfShrunk(ctx context.Context, purges uint64) error {
	v := f.store.opts.Machine.View()
	pruned, err := v.In(f.folder).PrunedRanges()
	v.Close()
	if err != nil {
		return err
	}
	if f.isSwept && purges == f.purges && slices.Equal(pruned, f.pruned) {
		return nil
	}
	if err := f.store.sweep(ctx, f.folder); err != nil {
		return err
	}
	f.isSwept = true
	f.purges = purges
	f.pruned = pruned
	return nil
}

// queueChanges queues the files that have changed since the cursor.
func (f *follower) queueChanges(ctx context.Context) error {
	v := f.store.opts.Machine.View()
	defer v.Close()
	folder := v.In(f.folder)
	head, err := folder.Head()
	if err != nil {
		return err
	}
	var since id.Revision
	if f.cursor != nil {
		if f.cursor.Hash == head.Hash {
			return nil
		}
		same, _, err := folder.Commit(f.cursor.Revision)
		if err != nil {
			return err
		}
		if same.Hash == f.cursor.Hash { // Otherwise it has been pruned, or history has been replaced.
			since = same.Revision
		}
	}
	if since == 0 {
		f.startOver()
	}
	tree := folder.Entries()
	for _, i := range tree.ChangedSince(since) {
		tree.Fail(ctx.Err()) // This ends the loop.
		f.queue = append(f.queue, i)
	}
	if err := tree.Err(); err != nil {
		return err
	}
	f.cursor = &head
	f.retryPause = firstRetry
	return nil
}

func (f *follower) untilRetry() (wait time.Duration, willRetry bool) {
	pause := max(f.retryPause, time.Duration(len(f.absent))*retryPerFile)
	return pause - time.Since(f.lastAttempt), len(f.absent) > 0 && f.retryPause <= lastRetry
}

// takeTurn works through the queue for about turnTime.
func (f *follower) takeTurn(ctx context.Context) {
	if wait, willRetry := f.untilRetry(); willRetry && wait <= 0 && len(f.queue) == 0 {
		for i := range f.absent {
			f.queue = append(f.queue, i)
		}
		f.absent = nil
		f.retryPause *= 2
	}
	for start := time.Now(); len(f.queue) > 0 && time.Since(start) < turnTime && ctx.Err() == nil; {
		f.attempt(ctx, f.queue[0])
		f.queue = f.queue[1:]
	}
	if len(f.queue) == 0 {
		f.queue = nil // Free its array.
	}
}

// attempt computes the checksum of an entry's current version, if that is a file that lacks one.
func (f *follower) attempt(ctx context.Context, i entry.ID) {
	v := f.store.opts.Machine.View()
	x := v.In(f.folder).Entries().At(i, ^id.Revision(0)) // Failures of the store are reported elsewhere.
	v.Close()
	if !x.IsLive() || x.Kind != entry.File || x.Purged {
		return
	}
	content := chunks.File{Size: x.Size, Content: x.Hash, Manifest: x.Manifest}
	if _, isKnown := f.store.Checksum(f.folder, content); isKnown {
		return
	}
	_, err := f.store.Compute(ctx, f.folder, content)
	switch {
	case err == nil:
		f.retryPause = firstRetry // More content may be arriving.
	case errors.Is(err, chunks.ErrCorrupt): // Reading it again would cost as much, and end the same way.
	default:
		if f.absent == nil {
			f.absent = make(map[entry.ID]bool)
			f.lastAttempt = time.Now()
		}
		f.absent[i] = true
	}
}
