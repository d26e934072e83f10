package gc

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/storage/liveset"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// A file of smallFile bytes or more gets an undo copy only once it has been edited. Most large files are never
	// edited, so copying them all would waste the budget.
	smallFile = 1 << 20
	// minUndoCost is the least that a file takes of the budget, which bounds the number of files.
	minUndoCost = 4 << 10
	// Stop making undo copies this far above the low-disk threshold. Otherwise a new copy could trigger the
	// eviction that deletes it.
	undoMargin = 64 << 20
	// undoDelay is the wait between a change and copying the folder's current files into the chunk store, from which an
	// undo can take them (see undoCopies). The wait lets syncing install the change first.
	undoDelay = 2 * time.Second
	// A folder gets no undo copies while it is receiving more than busyFiles files, so as not to slow syncing down.
	busyFiles = 64
)

// errBudgetSpent ends the search for files.
var errBudgetSpent = errors.New("the budget is spent")

// undoCopies stores the current content of the files that are likely to be overwritten, in folders of which
// this node is not a keeper. A mistake can then be undone while no keeper is reachable.
type undoCopies struct {
	self    id.Node
	machine *meta.StateMachine
	local   *local.DB
	chunks  *chunks.Store
	folders *manager.Registry
	// budget limits the total bytes of the undo copies. Evictions spare these copies, so the budget is well below
	// the cache size that triggers an eviction. Otherwise the copies alone could keep triggering evictions.
	budget int64
}

// undoFile is the current version of a file.
type undoFile struct {
	meta.Content
	folder id.Folder
	saved  time.Time
}

func (f undoFile) cost() int64 { return max(f.Size, minUndoCost) }

// engines returns the folders that get undo copies: those that this node syncs without being their keeper, unless
// their disk is low on space.
func (u undoCopies) engines() map[id.Folder]*folder.Engine {
	v := u.machine.View()
	defer v.Close()
	engines := map[id.Folder]*folder.Engine{}
	for f, e := range u.folders.Engines() {
		if workspace.CoverageOf(v, f, u.self).IsCache() && !u.chunks.For(f).Space().Low {
			engines[f] = e
		}
	}
	return engines
}

// choose returns the files that should have undo copies and fit in the budget, the most recently saved first. It
// considers only the folders in after, and in each only the files that were saved after the given revision.
func (u undoCopies) choose(ctx context.Context, after map[id.Folder]id.Revision) ([]undoFile, error) {
	var chosen []undoFile
	for f, revision := range after {
		files, err := u.recent(ctx, f, revision)
		if err != nil {
			return nil, err
		}
		chosen = mostRecent(append(chosen, files...), u.budget)
	}
	return chosen, nil
}

// mostRecent sorts files, and returns the newest that fit in budget.
func mostRecent(files []undoFile, budget int64) []undoFile {
	slices.SortStableFunc(files, func(a, b undoFile) int { return b.saved.Compare(a.saved) })
	for i, file := range files {
		budget -= file.cost()
		if budget < 0 {
			return files[:i]
		}
	}
	return files
}

// recent returns the files of f that were saved after the given revision and qualify for an undo copy, newest
// first. It stops once they add up to the budget.
func (u undoCopies) recent(ctx context.Context, f id.Folder, after id.Revision) (files []undoFile, err error) {
	v := u.machine.View()
	defer v.Close()
	view := v.In(f)
	head, err := view.Head()
	if err != nil || head.Revision <= after {
		return nil, err
	}
	tree := view.Entries()
	synced := u.local.Tree(f)
	isCandidate := func(c meta.Content) bool {
		crowdsOutOthers := c.Size > u.budget/2
		if crowdsOutOthers || tree.Revision(c.ID) != c.Revision || synced.Get(c.ID).Hash != c.Hash {
			return false
		}
		return c.Size < smallFile || workspace.IsEdited(tree, c)
	}
	left := u.budget
	err = view.Commits(head.Revision, after+1, func(commit meta.Commit) error {
		return view.Contents(commit.Revision-1, commit.Revision, func(c meta.Content) error {
			if left <= 0 {
				return errBudgetSpent
			}
			if isCandidate(c) {
				file := undoFile{Content: c, folder: f, saved: commit.Time}
				files = append(files, file)
				left -= file.cost()
			}
			return context.Cause(ctx)
		})
	})
	if errors.Is(err, errBudgetSpent) {
		err = nil
	}
	return files, errors.Join(err, tree.Err(), synced.Err())
}

// protect adds the undo copies to exempt, so that an eviction keeps them, and returns their size in bytes. With
// exceptThin, it leaves the copies in thin folders unprotected.
func (u undoCopies) protect(ctx context.Context, exempt liveset.Exemptions, exceptThin bool) (int64, error) {
	folders := map[id.Folder]id.Revision{}
	for f, e := range u.engines() {
		if !exceptThin || !e.Thin() {
			folders[f] = 0
		}
	}
	files, err := u.choose(ctx, folders)
	var bytes int64
	for _, file := range files {
		exemption := exempt[file.folder]
		exemption.Keep = append(exemption.Keep, workspace.FileOf(file.Content.Content))
		exempt[file.folder] = exemption
		bytes += file.Size
	}
	return bytes, err
}

// undoProgress says how far a folder's files have been considered.
type undoProgress struct {
	revision id.Revision
	skipped  int64 // the size in bytes of the smallest file that did not fit, or zero
}

// skip notes a file that did not fit.
func (p undoProgress) skip(size int64) undoProgress {
	if p.skipped == 0 || size < p.skipped {
		p.skipped = size
	}
	return p
}

// resume returns the progress from which to continue. If a file that was skipped earlier now fits in room bytes,
// the folder is considered again from the start.
func (p undoProgress) resume(room int64) undoProgress {
	if p.skipped > 0 && p.skipped <= room {
		return undoProgress{}
	}
	return p
}

// room returns how many bytes of f's files fit both on the disk and in cacheRoom. It may be negative.
func (u undoCopies) room(f id.Folder, cacheRoom int64) int64 {
	return min(cacheRoom, u.chunks.For(f).Space().Spare-undoMargin)
}

// store makes undo copies of the files that have changed since the progress recorded in done, as far as there is
// room, and advances done. It reports whether nothing is left to do until the next change.
func (u undoCopies) store(ctx context.Context, done map[id.Folder]undoProgress, cacheRoom func() int64) (bool, error) {
	cacheRoom = sync.OnceValue(cacheRoom)
	engines := u.engines()
	maps.DeleteFunc(done, func(f id.Folder, _ undoProgress) bool { return engines[f] == nil })
	after := map[id.Folder]id.Revision{}
	reached := map[id.Folder]undoProgress{}
	complete := true
	for f, e := range engines {
		room := u.room(f, cacheRoom())
		if room <= 0 {
			complete = false
			continue
		}
		info, err := e.Inspect().Info()
		if err != nil {
			return false, err
		}
		if info.OnDisk < info.Head.Revision {
			complete = false
		}
		busy := info.ReceiveRate > 0 && info.PendingFiles > busyFiles
		if !busy && !e.Paused() && !e.Halted() {
			from := done[f].resume(room)
			after[f] = from.revision
			reached[f] = undoProgress{revision: info.OnDisk, skipped: from.skipped}
		}
	}
	files, err := u.choose(ctx, after)
	if err != nil {
		return false, err
	}
	files = slices.DeleteFunc(files, func(f undoFile) bool {
		return u.chunks.SeemsStored(ctx, workspace.FileOf(f.Content.Content))
	})
	if len(files) > 0 {
		skipped, err := u.pack(ctx, engines, files, cacheRoom())
		if err != nil {
			return false, err
		}
		for _, file := range skipped {
			reached[file.folder] = reached[file.folder].skip(file.Size)
		}
	}
	for f, progress := range reached {
		done[f] = progress
		complete = complete && progress.skipped == 0
	}
	return complete, nil
}

// pack stores files in order, and returns those for which there was no room.
func (u undoCopies) pack(
	ctx context.Context, engines map[id.Folder]*folder.Engine, files []undoFile, cacheRoom int64,
) (skipped []undoFile, err error) {
	for _, file := range files {
		if file.Size > u.room(file.folder, cacheRoom) {
			skipped = append(skipped, file)
			continue
		}
		if err := engines[file.folder].Content().PackVersion(ctx, file.Content); err != nil {
			return nil, err
		}
		cacheRoom -= file.Size
	}
	return skipped, u.chunks.Sync(ctx)
}

// undoLoop keeps the copies for undo up to date.
func (c *Collector) undoLoop(ctx context.Context) error {
	applied, stop := c.machine.Watch()
	defer stop()
	if err := c.folders.WaitReady(ctx); err != nil {
		return err
	}
	done := map[id.Folder]undoProgress{}
	retry := undoDelay
	for pause := undoDelay; ctxutil.Sleep(ctx, pause) == nil; {
		if !c.running.TryAcquire(1) { // Without the lock, a purged file could be packed again after Erase.
			continue
		}
		start := time.Now()
		var complete bool
		var err error
		vfs.WithLowIOPriority(func() { complete, err = c.undo.store(ctx, done, c.CacheRoom) })
		c.running.Release(1)
		if err != nil && ctx.Err() == nil {
			c.log.Warn("could not store copies of current files for undo", "error", err)
		}
		pause = undoDelay + min(evictPause*time.Since(start), thinInterval)
		var again <-chan time.Time
		if !complete {
			again = time.After(retry)
		}
		select {
		case <-ctx.Done():
		case <-applied:
			retry = undoDelay
		case <-again:
			retry = min(2*retry, thinInterval)
		}
	}
	return nil
}
