package purge

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	erasedNote = "erased" // local note: by folder, how many purges this node has finished erasing
	// patience is how long the eraser waits for a folder's engine to delete its copies of purged content. After
	// that, the node erases what it can from the packs and tells the user what remains.
	patience = 15 * time.Second
	maxRetry = 5 * time.Minute
)

var errArchived = errors.New("an archived history still holds the content")

// follow calls step with all folders until ctx is done. It calls step at once, whenever the folder records or the
// checkpoints change, and after the delay that step last returned, unless that delay is zero.
func (s *Service) follow(ctx context.Context, step func(context.Context, []meta.Folder) time.Duration) error {
	changed, stop := s.opts.Machine.WatchRecords()
	defer stop()
	checkpointsChanged, stopCheckpoints := s.opts.Checkpoints.Watch()
	defer stopCheckpoints()
	for {
		all, err := s.folders()
		if err != nil {
			return err
		}
		var due <-chan time.Time
		if delay := step(ctx, all); delay > 0 {
			due = time.After(delay)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-checkpointsChanged:
		case <-due:
		}
	}
}

func (s *Service) folders() ([]meta.Folder, error) {
	v := s.opts.Machine.View()
	defer v.Close()
	return v.Folders()
}

func (s *Service) erased() map[id.Folder]uint64 {
	done := map[id.Folder]uint64{}
	_, _ = s.opts.Local.ReadNote(erasedNote, &done) // If the note is unreadable, erasing is merely repeated.
	return done
}

func (s *Service) saveNote(name string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return s.opts.Local.SetNote(name, data, true)
}

// Notice says why this node still has purged data, or is nil.
func (s *Service) Notice() *reason.Reason { return s.notice.Load() }

// eraser removes purged data from this node's disks.
type eraser struct {
	*Service
	// goal has each folder's number of purges, and since is when these numbers last changed. partial is true if the
	// packs have been erased at least once since then, even if some folders were not ready.
	goal    map[id.Folder]uint64
	since   time.Time
	partial bool
	// archives has the directory that was last found to hold purged content of a folder.
	archives map[id.Folder]string
	// cleared has, by folder, the value of holds.clear at the last erasure. While a checkpoint holds some purges,
	// erasing again is pointless unless that number has grown.
	cleared map[id.Folder]uint64
}

func (e *eraser) step(ctx context.Context, all []meta.Folder) time.Duration {
	err := e.erase(ctx, all)
	if err == nil || ctx.Err() != nil {
		e.notice.Store(nil)
		return 0
	}
	waited := time.Since(e.since)
	if waited > patience || errors.Is(err, errArchived) {
		previous := e.notice.Swap(reason.PurgePending(api.ErrorText(err)))
		if previous == nil {
			e.opts.Log.Warn("cannot erase all purged data yet", "error", err)
		}
	}
	return min(max(waited/4, time.Second), maxRetry)
}

func (e *eraser) erase(ctx context.Context, all []meta.Folder) (waiting error) {
	if err := e.dropCached(all); err != nil {
		return err
	}
	done := e.erased()
	goal := map[id.Folder]uint64{}
	cleared := maps.Clone(e.cleared)
	progress := false
	for _, f := range all {
		goal[f.ID] = f.Purges
		if f.Purges == done[f.ID] {
			continue
		}
		h, err := e.holdsOn(f, done[f.ID])
		e.publish(f.ID, peers.FolderErasure{
			Known: f.Purges, Erased: min(done[f.ID], f.Purges), Held: h.longest.Held(), Until: h.longest.Until,
		})
		if err == nil && h.longest.Held() && h.clear <= max(done[f.ID], cleared[f.ID]) {
			continue // Nothing more can be erased until a checkpoint is dropped.
		}
		if err == nil {
			err = e.release(ctx, f)
		}
		if err == nil {
			err = e.checkArchives(ctx, f)
		}
		if err != nil {
			waiting = fmt.Errorf("folder %q: %w", f.Name, err)
		} else {
			done[f.ID] = h.clearUpTo
			cleared[f.ID] = h.clear
			progress = true
		}
	}
	if !maps.Equal(goal, e.goal) {
		e.goal = goal
		e.since = time.Now()
		e.partial = false
	}
	overdue := waiting != nil && !e.partial && time.Since(e.since) >= patience
	if !progress && !overdue {
		return waiting
	}
	e.opts.Keepers.WaitBatch()
	if err := e.opts.Collector.Erase(ctx); err != nil {
		return err
	}
	e.partial = true
	e.cleared = cleared
	if err := e.saveNote(erasedNote, done); err != nil {
		return err
	}
	for f, p := range e.Erasure().Folders {
		p.Erased = min(done[f], p.Known)
		e.publish(f, p)
	}
	return waiting
}

// dropCached deletes what the read cache stored for each folder before the folder's last purge. Unlike the packs,
// the read cache need not wait for checkpoints.
func (e *eraser) dropCached(all []meta.Folder) error {
	purges := make(map[id.Folder]uint64, len(all))
	for _, f := range all {
		purges[f.ID] = f.Purges
	}
	return e.opts.ReadCache.Retain(purges)
}

// release has the folder's engine drop its copies of purged content. It returns nil once the engine can no longer
// put such content back into the packs.
func (e *eraser) release(ctx context.Context, f meta.Folder) error {
	engine := e.opts.Folders.Engine(f.ID)
	switch {
	case engine == nil:
		return nil
	case f.Removed:
		return errors.New("it has not stopped yet")
	}
	return engine.DropPurged(ctx)
}

// checkArchives returns an error while a previous home on this machine holds content that was purged from f.
// Lockstep never deletes a previous home, so the error asks the user to.
func (e *eraser) checkArchives(ctx context.Context, f meta.Folder) (err error) {
	if _, gone := os.Stat(e.archives[f.ID]); gone != nil {
		e.archives[f.ID], err = e.opts.Collector.ArchiveWithPurged(ctx, f)
	}
	if dir := e.archives[f.ID]; dir != "" {
		return fmt.Errorf("%w; delete %s once you need nothing else from it", errArchived, dir)
	}
	return err
}

// GC collects garbage. With r.DestroyRemoved it first destroys the removed folders, so that no node frees
// content that the cluster still counts on.
func (s *Service) GC(ctx context.Context, r api.GCRequest) (api.GCResult, error) {
	res, err := s.opts.Collector.GC(ctx, r, func() error {
		all, err := s.folders()
		for _, f := range all {
			if f.Restorable && err == nil {
				err = s.destroy(ctx, f)
			}
		}
		return err
	})
	if err != nil || !r.Now || r.DryRun {
		return res, err
	}
	all, err := s.folders()
	done := s.erased()
	res.Erasing = slices.ContainsFunc(all, func(f meta.Folder) bool { return f.Purges != done[f.ID] })
	return res, err
}
