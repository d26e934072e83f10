package gc

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/storage/liveset"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// minEviction is the number of bytes below which an eviction is not worth a scan of all history.
	minEviction = 1 << 20
	// minCache lets ordinary saves be packed before their commit, however small the cache is set.
	minCache = 4 << 20
	// After an eviction, the next one waits evictPause times as long as it took, up to thinInterval.
	evictPause = 4
)

// cache estimates how many bytes of the packs belong to folders of which this node is not a keeper. All folders
// share the packs, so the exact figure would take a scan of all history. The estimate starts at the size of all
// packs, and then grows with writes and shrinks with evictions.
type cache struct {
	size int64 // the configured limit in bytes

	mu      sync.Mutex
	used    int64
	written map[id.Folder]int64 // bytes written per folder at the last measurement; nil before the first
	// At the last measurement, kept was true for the folders of which this node was a keeper, and held for the
	// folders whose content a checkpoint retained. When either ends, the folder's content turns into cache.
	kept, held map[id.Folder]bool
}

func (c *cache) add(bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.used += bytes
}

// cacheState describes the folders of which this node is not a keeper.
type cacheState struct {
	used int64
	// written counts the bytes that were stored for them in this run. Evictions do not reduce it.
	written int64
	// evictable lists the folders of which enough keepers hold some revisions. watermarks is the sum of the
	// revisions up to which they do. It only serves to notice that the keepers have advanced.
	evictable  []id.Folder
	watermarks id.Revision
	// behind is true if the keepers lack recent changes, which therefore cannot be evicted yet. awaited lists the folders
	// that have such changes.
	behind  bool
	awaited []id.Folder
	// low is true if a disk is close to its free-space reserve, or if the cache takes half of the room for uploads.
	low bool
}

func (c *Collector) measureCache() (s cacheState, err error) {
	cache := &c.cache
	cache.mu.Lock()
	defer cache.mu.Unlock()
	v := c.machine.View()
	defer v.Close()
	all, foldersErr := v.Folders()
	packs, err := c.chunks.PackBytes()
	if err := errors.Join(foldersErr, err); err != nil {
		return s, err
	}
	sources := sync.OnceValues(func() ([]id.Folder, error) { return c.sourceFolders(v) })
	written := map[id.Folder]int64{}
	kept := map[id.Folder]bool{}
	held := map[id.Folder]bool{}
	firstTime := cache.written == nil
	uploadRoom := int64(math.MaxInt64)
	for _, f := range all {
		coverage := workspace.CoverageOf(v, f.ID, c.self)
		space := c.chunks.For(f.ID).Space()
		written[f.ID] = space.Written
		kept[f.ID] = !coverage.IsCache()
		held[f.ID] = c.checkpoints.Keeps(f.ID)
		if kept[f.ID] || f.Destroyed() {
			continue
		}
		writes := c.folders.Engine(f.ID) != nil
		if !writes {
			others, err := sources()
			writes = err != nil || slices.Contains(others, f.ID) // In doubt, look for content to evict.
		}
		s.written += space.Written
		cache.used += space.Written - cache.written[f.ID]
		resigned := cache.kept[f.ID]
		released := cache.held[f.ID] && !held[f.ID]
		unmeasured := firstTime && writes
		if resigned || released || unmeasured { // The folder's share of the packs is unknown, so assume the worst.
			cache.used = packs
		}
		watermark, atHead := coverage.Watermark()
		if watermark > 0 {
			s.evictable = append(s.evictable, f.ID)
			s.watermarks += watermark
		}
		if writes && !atHead {
			s.behind = true
			s.awaited = append(s.awaited, f.ID)
		}
		s.low = s.low || space.Low
		if writes && c.folders.Engine(f.ID) == nil {
			uploadRoom = min(uploadRoom, space.Spare)
		}
	}
	// Uploads stop before the disk is low, so that alone would never make room for them.
	s.low = s.low || cache.used > uploadRoom
	cache.written = written
	cache.kept = kept
	cache.held = held
	s.used = cache.used
	return s, nil
}

// sourceFolders returns the folders for which this node may have stored new content even though it does not sync
// them: the folders that it has saved files to, and those with a share that has received uploads. Every such share
// counts, because any member can take a share's uploads. Shares that have ended still have a record, so they count
// too.
func (c *Collector) sourceFolders(v *meta.View) ([]id.Folder, error) {
	folders, err := c.local.SavedTo()
	if err != nil {
		return nil, err
	}
	shares, err := v.Shares().All()
	if err != nil {
		return nil, err
	}
	for _, share := range shares {
		if share.Used > 0 {
			folders = append(folders, share.Folder)
		}
	}
	return folders, nil
}

// CacheRoom returns how many more bytes fit in the cache. It is negative if the cache is too large.
func (c *Collector) CacheRoom() int64 {
	s, _ := c.measureCache() // After an error s.used is zero, so callers go on storing content.
	return max(c.cache.size, minCache) - s.used
}

// needsEviction reports whether a cache of the given size has enough to evict, and is short of space.
func (s cacheState) needsEviction(size int64) bool {
	if len(s.evictable) == 0 || s.used < minEviction {
		return false
	}
	return s.low || s.used > size/4*3
}

// mayFreeMoreThan reports whether another eviction could free anything, given the state that the last one left. It
// could if the keepers have advanced, or if the cache has grown by content that the keepers already hold.
func (s cacheState) mayFreeMoreThan(last cacheState) bool {
	if s.watermarks != last.watermarks {
		return true
	}
	return !s.behind && s.used >= last.used+minEviction
}

// evictLoop empties the cache when it is three quarters full, when a disk is close to its reserve, or when
// incoming files need the room.
func (c *Collector) evictLoop(ctx context.Context) error {
	applied, stop := c.machine.Watch()
	defer stop()
	var last cacheState // what the last eviction left
	for pause := time.Second; ctxutil.Sleep(ctx, pause) == nil; {
		c.readCache.Trim()
		start := time.Now()
		s, err := c.measureCache()
		s.low = s.low || slices.ContainsFunc(s.evictable, c.filesNeedRoom)
		if s.needsEviction(c.cache.size) && s.mayFreeMoreThan(last) && !c.raft.Leader().IsZero() {
			if !c.running.TryAcquire(1) {
				continue
			}
			vfs.WithLowIOPriority(func() { _, _, err = c.evict(ctx, api.GCRequest{}, false) })
			c.running.Release(1)
			last, _ = c.measureCache()
			last.watermarks = s.watermarks
		}
		pause = time.Second + min(evictPause*time.Since(start), thinInterval)
		if err != nil && ctx.Err() == nil {
			last = cacheState{}
			if !errors.Is(err, chunks.ErrCollecting) {
				c.log.Warn("could not evict cached history", "error", err)
				pause = max(pause, time.Minute)
			}
			continue
		}
		var again <-chan time.Time
		if len(s.evictable) > 0 { // Check again even without a commit: other programs can fill the disk too.
			again = time.After(thinInterval)
		}
		select {
		case <-ctx.Done():
		case <-applied:
		case <-again:
		}
	}
	return nil
}

// filesNeedRoom reports whether the disk with the history of f is too full for the files that it has yet to receive.
func (c *Collector) filesNeedRoom(f id.Folder) bool {
	disk := c.chunks.For(f).Capacity()
	return disk.Incoming > max(0, disk.Free-disk.Reserve)
}

// evict is like collect, but also frees the cached content that enough keepers hold. It does so only after catching
// up with the leader, because an outdated record could show content on a keeper that has since lost its data.
// Without a leader, it only collects.
//
// The undo copies (see undoCopies) are not evicted. The exception is when the user has asked to free space, as
// asked says: then thin folders lose their undo copies.
func (c *Collector) evict(ctx context.Context, r api.GCRequest, asked bool) (chunks.CollectStats, []id.Digest, error) {
	s, err := c.measureCache()
	if err != nil || len(s.evictable) == 0 || c.raft.Leader().IsZero() {
		return c.collect(ctx, r)
	}
	for _, f := range s.evictable {
		e := c.folders.Engine(f)
		if e == nil {
			unsent, err := c.local.UnsentSaves(f)
			s.behind = s.behind || err != nil || unsent > 0
			continue
		}
		info, err := e.Inspect().Info()
		s.behind = s.behind || err != nil || info.LocalChanges > 0
		if err := e.Content().Index(ctx); err != nil && ctx.Err() == nil {
			c.log.Warn("cannot index a folder's files, so their packed copies stay", "root", e.Root(), "error", err)
		}
	}
	if _, err := c.pruner.quorum.Freshness(ctx, !r.DryRun); err != nil {
		c.log.Info("not evicting cached history", "error", err)
		return c.collect(ctx, r)
	}
	exempt := liveset.Exemptions{}
	for _, f := range s.evictable {
		exempt[f] = liveset.Exemption{EvictFrom: c.self}
	}
	kept, err := c.undo.protect(ctx, exempt, asked)
	if err != nil {
		return chunks.CollectStats{}, nil, err
	}
	stats, lost, err := c.collectExcept(ctx, r, exempt)
	if err == nil && !r.DryRun {
		c.noteEviction(s, stats.Freed, kept)
	}
	return stats, lost, err
}

// noteEviction reduces the estimate of the cache after an eviction that began in the state before. kept is the size of
// the undo copies.
func (c *Collector) noteEviction(before cacheState, freed, kept int64) {
	gone := before.used
	if before.behind || c.hasSavesSince(before) { // What the keepers lack is still cached, so subtract only what was freed.
		gone = min(gone, max(0, freed))
	}
	c.cache.mu.Lock()
	defer c.cache.mu.Unlock()
	c.cache.used = max(kept, c.cache.used-gone)
}

// hasSavesSince reports whether a save may have been queued since a state in which the keepers had everything. An upload
// counts as cache while it is being stored, which is before it makes the keepers fall behind. If the estimate forgot
// it, later uploads would be refused although it could give way to them.
func (c *Collector) hasSavesSince(before cacheState) bool {
	// Look at the queue first, because a save leaves it only once it is in history.
	if lanes, err := c.local.Lanes(); err != nil || len(lanes) > 0 {
		return true
	}
	now, err := c.measureCache()
	return err != nil || now.behind || now.watermarks != before.watermarks
}

// Free evicts the selected versions if any other keeper holds them, however few copies that leaves.
// It returns the bytes that it has freed. The caller must have caught up with the leader.
func (c *Collector) Free(ctx context.Context, selected meta.Selection) (int64, error) {
	if err := c.running.Acquire(ctx, 1); err != nil {
		return 0, err
	}
	defer c.running.Release(1)
	exempt := liveset.Exemptions{selected.Folder: {EvictFrom: c.self, Freed: selected.Versions}}
	// Collect before updating the clones. A collection deletes most clones of the freed files outright, whereas
	// updateClones must copy a clone's chunks into packs to drop it. The collection also makes room for those
	// copies.
	freed, err := c.collectExhaustively(ctx, exempt)
	if err != nil {
		return freed, err
	}
	before := c.chunks.Space().Written
	cloned, err := c.updateClones(ctx)
	if err != nil {
		return freed, err
	}
	packed := c.chunks.Space().Written - before
	if cloned == 0 && packed == 0 {
		return freed, nil
	}
	more, err := c.collectExhaustively(ctx, exempt)
	return freed + max(0, more-packed), err
}

// collectExhaustively frees all that is unreferenced or exempt, and returns its size in bytes.
func (c *Collector) collectExhaustively(ctx context.Context, exempt liveset.Exemptions) (int64, error) {
	var stats chunks.CollectStats
	err := retryWhileCollecting(ctx, func() (err error) {
		stats, _, err = c.collectExcept(ctx, api.GCRequest{Exhaustive: true}, exempt)
		return err
	})
	return max(0, stats.Freed), err
}

// retryWhileCollecting repeats attempt for as long as it fails with chunks.ErrCollecting. Scheduled collections and
// repairs cause that error, because they do not take Collector.running. The wait can be long, so any check whose
// result could become outdated belongs inside attempt.
func retryWhileCollecting(ctx context.Context, attempt func() error) error {
	for {
		if err := attempt(); !errors.Is(err, chunks.ErrCollecting) {
			return err
		}
		if err := ctxutil.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}
