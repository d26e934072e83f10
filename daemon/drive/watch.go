package drive

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/history"
)

const (
	// maxEventChanges is the most versions or proposals that are examined for one event.
	maxEventChanges = 2000
	// eventPause follows each event, so that a burst of changes causes few of them.
	eventPause = 50 * time.Millisecond
)

// QueueGrew tells the watchers of a folder that it has new queued saves. It does not block.
func (t *Trees) QueueGrew(f id.Folder) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for wake, watched := range t.watchers {
		if watched != f {
			continue
		}
		select {
		case wake <- struct{}{}:
		default:
		}
	}
}

func (t *Trees) watchQueue(f id.Folder) (grew <-chan struct{}, stop func()) {
	wake := make(chan struct{}, 1)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.watchers[wake] = f
	return wake, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.watchers, wake)
	}
}

// Watch emits the events of api.OpDriveWatch. A save of this machine is reported when it is queued, and again when
// it is committed. The paths below a directory that has moved are not listed.
func (t *Trees) Watch(ctx context.Context, r api.DriveWatchRequest, emit func(api.DriveEvent) error) error {
	f, err := t.Folder(r.Folder)
	if err != nil {
		return err
	}
	applied, stopApplied := t.opts.Machine.Watch()
	defer stopApplied()
	queued, stopQueued := t.watchQueue(f.ID)
	defer stopQueued()

	w := watcher{trees: t, folder: f.ID}
	for {
		event, err := w.next()
		if err != nil {
			return err
		}
		if event.All || len(event.Paths) > 0 {
			if err := emit(event); err != nil {
				return err
			}
			select {
			case <-ctx.Done():
			case <-time.After(eventPause):
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-applied:
		case <-queued:
		}
	}
}

// watcher finds the changes to one folder.
type watcher struct {
	trees  *Trees
	folder id.Folder
	// seen is nil before the first event.
	seen *watchPosition
}

// watchPosition is a state of a folder and its queue.
type watchPosition struct {
	// head is the newest committed revision.
	head   meta.Commit
	purges uint64
	// applied is the last proposal of this machine that the log has, and queued the last that exists.
	applied, queued id.Sequence
}

// next returns what has changed since the last call, which may be nothing.
func (w *watcher) next() (event api.DriveEvent, err error) {
	queued, err := w.trees.opts.Local.LastSequence(w.folder)
	if err != nil {
		return event, err
	}
	// The queue comes first, so that a save cannot be missed by moving into the log.
	paths := map[api.RawPath]bool{}
	complete := w.seen != nil
	if complete && queued > w.seen.queued {
		err := w.trees.Current(w.folder, func(v *meta.View) (err error) {
			complete, err = w.addQueued(v, paths)
			return err
		})
		if err != nil {
			return event, err
		}
	}
	v := w.trees.opts.Machine.View()
	defer v.Close()
	now, err := w.position(v, queued)
	if err != nil {
		return event, err
	}
	if complete {
		complete, err = w.addCommitted(v, now, paths)
	}
	w.seen = &now
	if !complete {
		return api.DriveEvent{All: true}, err
	}
	return api.DriveEvent{Paths: slices.Sorted(maps.Keys(paths))}, err
}

func (w *watcher) position(v *meta.View, queued id.Sequence) (watchPosition, error) {
	f, _, err := v.Folder(w.folder)
	if err != nil {
		return watchPosition{}, err
	}
	if f.Removed {
		return watchPosition{}, reason.Errorf(reason.UnknownFolder(), "folder %q has been removed", f.Name)
	}
	head, err := v.In(w.folder).Head()
	if err != nil {
		return watchPosition{}, err
	}
	lane, err := v.Lane(w.trees.opts.Self, w.folder)
	if err != nil {
		return watchPosition{}, err
	}
	return watchPosition{head: head, purges: f.Purges, applied: lane.Last, queued: queued}, nil
}

// addQueued adds the paths that newly queued saves change in the current tree. It reports whether that is all.
func (w *watcher) addQueued(v *meta.View, paths map[api.RawPath]bool) (complete bool, err error) {
	folder := v.In(w.folder)
	head, err := folder.Head()
	if err != nil {
		return false, err
	}
	reported := head.Revision
	for _, c := range slices.Backward(folder.Queued()) {
		if c.Sequence <= w.seen.queued {
			break
		}
		reported = c.Revision - 1
	}
	return w.addSince(v, reported, head, paths)
}

// addCommitted is like addQueued for the new revisions in the log.
func (w *watcher) addCommitted(v *meta.View, now watchPosition, paths map[api.RawPath]bool) (complete bool, err error) {
	continues, err := w.continuesTo(v, now)
	if err != nil || !continues {
		return false, err
	}
	return w.addSince(v, w.seen.head.Revision, now.head, paths)
}

func (w *watcher) addSince(v *meta.View, from id.Revision, head meta.Commit, paths map[api.RawPath]bool) (complete bool, err error) {
	err = w.trees.readCommit(v, head, 0, func(tree visibleTree) error {
		complete = tree.addChanged(paths, from, head.Revision)
		return nil
	})
	return complete, err
}

// continuesTo reports whether new revisions are all that separates now from what was seen. That is not so
// if history was purged, pruned or replaced, or if a queued save was refused.
func (w *watcher) continuesTo(v *meta.View, now watchPosition) (bool, error) {
	seen := w.seen
	if seen.purges != now.purges || seen.head.Revision > now.head.Revision {
		return false, nil
	}
	if now.applied < seen.applied || now.applied-seen.applied > maxEventChanges {
		return false, nil
	}
	folder := v.In(w.folder)
	then, _, err := folder.Commit(seen.head.Revision)
	if err != nil || then.Hash != seen.head.Hash {
		return false, err
	}
	retained, _, _, err := folder.Retained(seen.head.Revision)
	if err != nil || !retained {
		return false, err
	}
	for s := seen.applied + 1; s <= now.applied; s++ {
		outcome, _, err := v.Outcome(w.trees.opts.Self, w.folder, s)
		if err != nil || outcome.Kind == meta.Refused {
			return false, err
		}
	}
	return true, nil
}

// addChanged adds both paths of each entry that has changed between two revisions. It returns false if
// there are too many.
func (t visibleTree) addChanged(paths map[api.RawPath]bool, from, to id.Revision) bool {
	add := func(x history.Record, at id.Revision) {
		if !x.IsLive() {
			return
		}
		if p := t.entries.PathOf(x.Location, at); !t.withholding.Covers(p, x.Kind) {
			paths[api.RawPath(p)] = true
		}
	}
	count := 0
	for change := range t.entries.Between(from+1, to) {
		count++
		if count > maxEventChanges {
			return false
		}
		add(t.entries.At(change.ID, change.Revision), change.Revision)
		add(t.entries.At(change.ID, change.Revision-1), change.Revision-1)
	}
	return true
}
