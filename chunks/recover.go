package chunks

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// recovery derives the index from the packs, after a crash or on request.
type recovery struct {
	db          *kv.DB
	log         *slog.Logger
	maintenance *sync.Mutex // see collector.maintenance
	packBytes   int64
	packs       *packSet
	index       *index
	damage      *damageLog
	writer      *writer

	// Packs numbered below syncedBelow were synced before their rows were lost.
	// Damage in them is real loss, not a torn write; see keyUnknownLoss.
	syncedBelow uint32
}

// run brings the index up to date with the packs and sets where the next record is written. It
// must finish before the store is used.
func (rc *recovery) run(ctx context.Context) error {
	numbers, err := rc.packs.list(rc.index)
	if err != nil {
		return err
	}
	// A killed process may have left unsynced directory entries, including that of the pack
	// directory. They must be durable before index rows refer to them.
	for _, dir := range []string{rc.packs.dir, filepath.Dir(rc.packs.dir)} {
		if err := rc.packs.fs.SyncDir(dir); err != nil {
			return fmt.Errorf("sync directory %q: %w", dir, err)
		}
	}
	last, err := rc.suspectMissing(numbers)
	if err != nil {
		return err
	}
	if err := rc.damage.load(); err != nil {
		return err
	}
	next, err := rc.index.nextPackNumber(last)
	if err != nil {
		return err
	}
	if last == 0 && len(numbers) > maxSealed+1 { // the index was lost; only the newest packs can be unsynced
		rc.syncedBelow = numbers[len(numbers)-maxSealed-1]
	}
	var active *openPack
	for i, n := range numbers {
		next = max(next, n+1)
		w, err := rc.recoverPack(ctx, n)
		if errors.Is(err, errDetached) {
			continue
		}
		inFolder := rc.packs.fs.link(n).folder != mainDir
		folderDiskFailed := err != nil && inFolder
		if folderDiskFailed || errors.Is(err, syscall.EIO) { // the other packs are still usable
			rc.log.Error("pack cannot be read", "pack", packName(n), "error", err)
			rc.damage.suspect(packRange{n, 0, packEnd})
			continue
		}
		if err != nil {
			return fmt.Errorf("recover pack %q: %w", packName(n), err)
		}
		if w == nil {
			continue
		}
		if i == len(numbers)-1 && w.end < rc.packBytes && !inFolder {
			active = w
		} else if err := w.f.Close(); err != nil {
			return fmt.Errorf("close pack %q: %w", packName(n), err)
		}
	}
	rc.writer.appender.resume(active, next)
	return nil
}

// suspectMissing queues the indexed packs that are not in present for checking.
// It returns the highest indexed pack number, which must not be reused.
func (rc *recovery) suspectMissing(present []uint32) (last uint32, err error) {
	marks, err := rc.index.watermarks()
	if err != nil {
		return 0, err
	}
	for _, m := range marks {
		last = max(last, m.pack)
		if !slices.Contains(present, m.pack) {
			rc.log.Error("pack is missing", "pack", packName(m.pack))
			rc.damage.suspect(packRange{m.pack, 0, packEnd})
		}
	}
	return last, nil
}

// recoverPack indexes the records above the watermark and truncates a torn tail. It returns the
// open pack, or nil if the pack must not be appended to.
func (rc *recovery) recoverPack(ctx context.Context, n uint32) (w *openPack, err error) {
	f, err := rc.packs.openWrite(n)
	if err != nil {
		return nil, err
	}
	defer func() {
		if w == nil {
			err = errors.Join(err, f.Close())
		}
	}()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	mark, err := rc.index.watermark(n)
	if err != nil {
		return nil, err
	}
	intact, err := checkPackHeader(f, n, size)
	if err != nil {
		return nil, err
	}
	if size < mark {
		rc.log.Error("pack is shorter than its synced length", "pack", packName(n), "bytes", size, "synced", mark)
		rc.damage.suspect(packRange{n, 0, packEnd})
		return nil, nil
	}
	if intact && size == mark {
		return &openPack{n: n, f: f, end: size, synced: size}, nil
	}
	res, err := rc.indexPack(ctx, f, n, max(mark, pack.HeaderLen), size)
	if err != nil {
		return nil, err
	}
	if res.Damaged > 0 {
		rc.log.Error("pack is damaged", "pack", packName(n), "regions", res.Damaged)
	}
	if !intact {
		return nil, rc.handleBadHeader(n, mark, res.End)
	}
	if res.End < size {
		rc.log.Warn("truncating an incomplete write at the end of a pack", "pack", packName(n), "bytes", size-res.End)
		if err := errors.Join(f.Truncate(res.End), f.Sync()); err != nil {
			return nil, err
		}
	}
	return &openPack{n: n, f: f, end: res.End, synced: res.End}, nil
}

// handleBadHeader removes a pack with an invalid header if it is empty, which is the result of
// a crash during its creation. Other packs are left alone.
func (rc *recovery) handleBadHeader(n uint32, mark, end int64) error {
	if mark == 0 && end <= pack.HeaderLen {
		rc.log.Warn("removing an empty pack left by a crash", "pack", packName(n))
		return rc.packs.remove(n)
	}
	rc.log.Error("pack has a damaged header", "pack", packName(n))
	return nil
}

// indexPack indexes the intact records between from and size and then advances the watermark.
// It fsyncs first, because records written by a killed process may exist only in the page
// cache.
func (rc *recovery) indexPack(ctx context.Context, f packFile, n uint32, from, size int64) (pack.Result, error) {
	if err := f.Sync(); err != nil {
		return pack.Result{}, err
	}
	dropPageCache(f) // after an earlier failed fsync, the cache can have data that the disk does not
	b := rc.db.NewBatch()
	defer func() { b.Discard() }()
	res, err := pack.Scan(f, from, size, maxLen, func(r pack.Found) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		k := key{Kind(r.Kind), r.ID}
		if r.Resync && verifyRecord(k, r) != nil {
			return nil
		}
		p := packEntry{pack: n, off: uint32(r.Offset), stored: r.Stored, raw: r.Raw, flags: r.Flags}
		rc.index.set(b, k, p)
		rc.damage.clearLost(b, k)
		if b.Len() < rowBatchBytes {
			return nil
		}
		var full *kv.Batch
		full, b = b, rc.db.NewBatch()
		return full.Commit(false)
	})
	if err != nil {
		return res, err
	}
	if from == pack.HeaderLen && res.Damaged > 0 && n < rc.syncedBelow {
		b.Set([]byte(keyUnknownLoss), nil)
	}
	b.Set(watermarkKey(n), watermarkValue(res.End))
	full := b
	b = rc.db.NewBatch()
	return res, full.Commit(false)
}

// rebuild implements Store.RebuildIndex.
func (rc *recovery) rebuild(ctx context.Context) error {
	rc.maintenance.Lock()
	defer rc.maintenance.Unlock()
	if err := rc.writer.sync(ctx); err != nil {
		return err
	}
	numbers, err := rc.packs.list(rc.index)
	if err != nil {
		return fmt.Errorf("rebuild chunk index: %w", err)
	}
	b := rc.db.NewBatch()
	b.DeleteRange([]byte(prefixPack), kv.PrefixEnd([]byte(prefixPack)))
	b.DeleteRange([]byte(prefixWatermark), kv.PrefixEnd([]byte(prefixWatermark)))
	if err := b.Commit(true); err != nil {
		return fmt.Errorf("rebuild chunk index: %w", err)
	}
	rc.syncedBelow = math.MaxUint32
	for _, n := range numbers {
		if err := rc.rebuildPack(ctx, n); err != nil && !errors.Is(err, errDetached) {
			return fmt.Errorf("rebuild chunk index: pack %q: %w", packName(n), err)
		}
	}
	return nil
}

func (rc *recovery) rebuildPack(ctx context.Context, n uint32) (err error) {
	f, err := rc.packs.openWrite(n)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err := f.Size()
	if err != nil {
		return err
	}
	if _, err := checkPackHeader(f, n, size); err != nil {
		return err
	}
	_, err = rc.indexPack(ctx, f, n, pack.HeaderLen, size)
	return err
}
