package chunks

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// ErrCollecting is returned by Store.Collect and Clones.Drop while a garbage collection or
// another exclusive operation is running.
var ErrCollecting = errors.New("garbage collection is already running")

// CollectOptions configures a garbage collection.
type CollectOptions struct {
	// Mark must mark every file that has a durable reference at the time of the call. If it
	// returns an error, nothing is freed.
	Mark func(ctx context.Context, l *Marker) error
	// DryRun computes the statistics without freeing anything.
	DryRun bool
	// LostOnly frees nothing. It only removes unreferenced objects from the list of lost
	// objects.
	LostOnly bool
	// GiveUp frees chunks that only lost manifest nodes refer to. Later collections ignore
	// those nodes too, until they are stored again.
	GiveUp bool
	// Exhaustive rewrites every pack that has any dead record. Collect fails if one must be kept.
	Exhaustive bool
	// KeepClone, if set, reports whether to keep a clone that has no live chunk. By default all are kept.
	KeepClone func(File) (bool, error)
}

// CollectStats describes what a garbage collection did or, in a dry run, would do.
type CollectStats struct {
	Objects   int64 // number of unreferenced objects in the index
	Dead      int64 // bytes of unreferenced and duplicate records
	Freed     int64 // bytes by which the packs shrank, ignoring new pack headers
	Remaining int64 // dead bytes left in packs that were not worth rewriting
	Live      int64 // bytes of referenced records
}

const (
	// A pack is rewritten if at least 1/rewriteRatio of it is dead. That copies at most seven
	// times as much as it frees.
	rewriteRatio = 8
	// Until cheapBytes have been copied, which takes a second or two, the threshold is
	// 1/cheapRatio instead. A small store thus loses nearly all its garbage.
	cheapBytes = 256 << 20
	cheapRatio = 64
	// roundBytes is how much is copied before the source packs are removed. It bounds the free
	// space that a collection needs.
	roundBytes = 1 << 30
)

// The collector runs garbage collections. The package comment describes the steps.
type collector struct {
	// maintenance makes garbage collection, Clones.Drop and Store.RebuildIndex
	// mutually exclusive.
	maintenance *sync.Mutex

	db         *kv.DB
	log        *slog.Logger
	state      *writeState
	packs      *packSet
	index      *index
	pins       *pinSet
	leases     *leaseSet
	damage     *damageLog
	cloneSet   *cloneSet
	writer     *writer
	fileReader *fileReader
	objects    *objectReader
}

// collect implements Store.Collect.
func (gc *collector) collect(ctx context.Context, o CollectOptions) (c CollectStats, err error) {
	if !gc.maintenance.TryLock() {
		return c, ErrCollecting
	}
	defer gc.maintenance.Unlock()
	if err := gc.state.writable(); err != nil {
		return c, err
	}
	if err := gc.removeCondemned(ctx); err != nil { // left by an interrupted collection
		return c, fmt.Errorf("collect chunks: %w", err)
	}
	w, err := gc.markAndSweep(ctx, o)
	if err == nil && !o.LostOnly {
		c = w.result()
		var victims []*packUsage
		victims, c.Remaining = w.victims()
		if o.DryRun {
			c.Freed = c.Dead - c.Remaining
			return c, nil
		}
		c.Freed, err = gc.rewriteAll(ctx, victims)
		c.Remaining = max(0, c.Dead-c.Freed)
		if err == nil && o.Exhaustive {
			err = gc.checkRemoved(victims)
		}
	}
	if err != nil {
		return c, fmt.Errorf("collect chunks: %w", err)
	}
	return c, nil
}

// checkRemoved returns an error if a victim of this or an earlier collection still exists.
func (gc *collector) checkRemoved(victims []*packUsage) error {
	condemned, err := gc.index.condemned()
	if err != nil {
		return err
	}
	numbers := slices.Collect(maps.Keys(condemned))
	for _, u := range victims {
		numbers = append(numbers, u.n)
	}
	for _, n := range slices.DeleteFunc(numbers, gc.packs.fs.abandoned) {
		f, err := gc.packs.openRead(n)
		if err == nil {
			return errors.Join(fmt.Errorf("pack %s is corrupt, cannot be removed or has no room to be rewritten", packName(n)), f.Close())
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("rewrite pack %s: %w", packName(n), err)
		}
	}
	return nil
}

// markAndSweep marks the live objects and deletes the index rows of all others.
func (gc *collector) markAndSweep(ctx context.Context, o CollectOptions) (*sweep, error) {
	if o.Exhaustive {
		// A pin would keep a dead object, so let current writes finish first.
		if err := errors.Join(gc.leases.wait(ctx), gc.writer.sync(ctx)); err != nil {
			return nil, err
		}
	}
	live, err := gc.findCandidates(ctx, o)
	if err != nil {
		return nil, err
	}
	if !o.DryRun { // Background reads would make a dry run report too little.
		gc.pins.start(live)
		defer gc.pins.stop()
	}
	if err := gc.writer.sync(ctx); err != nil {
		return nil, err
	}
	// Objects stored before pinning started have durable references once the current leases
	// end.
	if err := gc.leases.wait(ctx); err != nil {
		return nil, err
	}
	marker, err := gc.newMarker(live)
	if err == nil {
		err = o.Mark(ctx, marker)
	}
	if err == nil {
		err = marker.finish(o)
	}
	if err != nil {
		return nil, fmt.Errorf("mark live objects: %w", err)
	}
	// Wait for readers of versions that were pruned just before the mark.
	if err := gc.leases.wait(ctx); err != nil {
		return nil, err
	}
	if err := failpoint.Hit("chunks.gc.marked"); err != nil {
		return nil, err
	}
	w := &sweep{gc: gc, live: live, dry: o.DryRun, exhaustive: o.Exhaustive, keepClone: o.KeepClone}
	if o.LostOnly {
		return w, w.dropLost(ctx)
	}
	return w, w.run(ctx)
}

// rewriteAll moves the live records out of victims and removes those packs, in rounds of about
// roundBytes. Entirely dead packs get a round of their own first, so that a full disk gains
// space before any is needed. It returns the net number of bytes freed.
func (gc *collector) rewriteAll(ctx context.Context, victims []*packUsage) (freed int64, err error) {
	for len(victims) > 0 {
		if u := victims[0]; u.live > gc.budget(u.n) || gc.diskIsAway(u.n) {
			gc.log.Info("not compacting a pack because its disk is full or absent", "pack", packName(u.n))
			victims = victims[1:]
			continue
		}
		n := gc.roundLength(victims)
		got, err := gc.rewrite(ctx, victims[:n])
		freed += got
		if err != nil {
			return freed, err
		}
		victims = victims[n:]
	}
	return freed, nil
}

// diskIsAway reports whether pack n is on a disk that is absent but may return.
func (gc *collector) diskIsAway(n uint32) bool {
	return gc.packs.fs.detached(n) && !gc.packs.fs.abandoned(n)
}

// roundLength returns how many of the first victims to rewrite together, which is at least one.
func (gc *collector) roundLength(victims []*packUsage) int {
	bytes := victims[0].live
	for n := 1; n < len(victims); n++ {
		u := victims[n]
		if bytes+u.live > min(roundBytes, gc.budget(u.n)) {
			return n
		}
		if bytes == 0 && u.live != 0 {
			return n // free the packs that need no copying first
		}
		bytes += u.live
	}
	return len(victims)
}

// destination returns where the live records of pack n are copied. They stay on their disk.
func (gc *collector) destination(n uint32) destination {
	dir := gc.packs.fs.link(n).folder
	return destination{dir, gc.writer.space.measure(dir)}
}

// budget returns how many bytes a round may copy on the disk of pack n, which includes the reserve.
func (gc *collector) budget(n uint32) int64 { return gc.destination(n).free / 2 }

// rewrite performs one round of rewriteAll.
func (gc *collector) rewrite(ctx context.Context, victims []*packUsage) (freed int64, err error) {
	round := make(map[uint32]int64, len(victims)) // pack number to size
	for _, victim := range victims {
		// Neither the copies nor new objects may be appended to a pack that is about to be removed.
		gc.writer.appender.sealIfActive(victim.n)
		round[victim.n] = 0
	}
	if err := gc.writer.sync(ctx); err != nil { // index all their records
		return 0, err
	}
	copied := int64(0)
	for number := range round {
		bytes, intact, err := gc.copyLive(ctx, number)
		copied += bytes
		if err != nil {
			return -copied, err
		}
		if round[number], err = gc.index.watermark(number); err != nil {
			return -copied, err
		}
		if !intact {
			// The damaged pack may still have records that a repair can find.
			if lost, err := gc.damage.needsRepair(); err != nil || lost {
				gc.log.Warn("keeping a corrupt pack until all lost objects are repaired", "pack", packName(number))
				delete(round, number)
			}
		}
	}
	if err := failpoint.Hit("chunks.gc.copied"); err != nil {
		return -copied, err
	}
	// The sync makes the copies durable and points the index at them. Only then are the old packs
	// unreferenced.
	if err := gc.writer.sync(ctx); err != nil {
		return -copied, err
	}
	if err := failpoint.Hit("chunks.gc.moved"); err != nil {
		return -copied, err
	}
	if err := gc.condemn(ctx, round); err != nil {
		return -copied, err
	}
	for _, size := range round {
		freed += size
	}
	return freed - copied, gc.removeCondemned(ctx)
}

// copyLive appends the indexed records of a pack to the active pack. A record that fails
// verification is not copied, and its row then prevents the pack's removal. intact is false if
// the scan found any damage.
func (gc *collector) copyLive(ctx context.Context, number uint32) (copied int64, intact bool, err error) {
	f, err := gc.packs.openRead(number)
	if err != nil {
		gc.log.Warn("cannot open a pack for garbage collection", "pack", packName(number), "error", err)
		return 0, false, nil
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	watermark, err := gc.index.watermark(number)
	if err != nil {
		return 0, false, err
	}
	copies := getBatch()
	defer putBatch(copies)
	to := gc.destination(number)
	var buf []byte
	var abortErr error // an error that is not caused by the source pack
	scanned, err := pack.Scan(f, pack.HeaderLen, watermark, maxLen, func(record pack.Found) error {
		if ctx.Err() != nil {
			abortErr = context.Cause(ctx)
			return abortErr
		}
		objectKey := key{Kind(record.Kind), record.ID}
		here := packEntry{
			pack: number, off: uint32(record.Offset), stored: record.Stored, raw: record.Raw, flags: record.Flags,
		}
		indexed, ok, err := gc.index.find(objectKey)
		if err != nil {
			abortErr = err
			return abortErr
		}
		if !ok || indexed != here {
			return nil // The sweep has deleted its row, or the index uses another copy.
		}
		// Decoding verifies the hash. The payload is then copied as it is stored, without compressing it
		// again.
		data, err := Decode(objectKey.kind, objectKey.id, record.Payload, record.Zstd(), int(record.Raw), buf)
		if err != nil {
			return nil
		}
		if record.Zstd() {
			buf = data // Otherwise data belongs to the scan, and must not be written to.
		}
		copies.copy(record.Record, record.Payload)
		copied += record.Len()
		if len(copies.buf) >= flushBytes {
			abortErr = gc.writer.write(ctx, to, copies)
		}
		return abortErr
	})
	if abortErr == nil {
		abortErr = gc.writer.write(ctx, to, copies)
	}
	// An unreadable source is only damage, and must not stop the collection of other packs.
	intact = err == nil && scanned.Damaged == 0 && scanned.End >= watermark
	return copied, intact, abortErr
}

// condemn durably schedules the packs in round for removal. Packs that the index still refers
// to are deleted from round instead.
func (gc *collector) condemn(ctx context.Context, round map[uint32]int64) error {
	if err := gc.index.excludeReferenced(ctx, round); err != nil {
		return err
	}
	if len(round) == 0 {
		return nil
	}
	next := gc.writer.appender.nextNumber()
	b := gc.db.NewBatch()
	for n := range round {
		b.Delete(watermarkKey(n))
		b.Set(condemnedKey(n), nil)
	}
	b.Set([]byte(keyNextPack), binary.LittleEndian.AppendUint32(nil, next))
	// Syncing this batch also makes the earlier rows of the moved records durable.
	if err := b.Commit(true); err != nil {
		return fmt.Errorf("write chunk index: %w", err)
	}
	return failpoint.Hit("chunks.gc.condemned")
}

// removeCondemned waits for the current leases and deletes the condemned packs. It checks the
// index again first, because a repair may have reindexed an object in one of them. Such a pack
// is reinstated.
func (gc *collector) removeCondemned(ctx context.Context) error {
	dead, err := gc.index.condemned()
	if err != nil || len(dead) == 0 {
		return err
	}
	if err := gc.leases.wait(ctx); err != nil {
		return err
	}
	condemned := maps.Clone(dead)
	if err := gc.index.excludeReferenced(ctx, dead); err != nil {
		return err
	}
	b := gc.db.NewBatch()
	defer func() { b.Discard() }()
	for n := range condemned {
		if _, ok := dead[n]; !ok {
			b.Delete(condemnedKey(n)) // it has no watermark, so the next Open reindexes it
		}
	}
	for n := range dead {
		gc.packs.handles.closeWhenIdle(n)
		err := gc.packs.remove(n)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			gc.log.Warn("cannot remove an unused pack; will retry later", "pack", packName(n), "error", err)
			continue
		}
		b.Delete(condemnedKey(n))
		if err := failpoint.Hit("chunks.gc.removed"); err != nil {
			return err
		}
	}
	if err := gc.packs.syncDir(); err != nil {
		return err
	}
	full := b
	b = gc.db.NewBatch()
	return full.Commit(false)
}
