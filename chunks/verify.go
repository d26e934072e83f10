package chunks

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// Verifier finds corruption in packs, clones and the index, lists the objects
// that it has destroyed and repairs them from local data. It is safe for
// concurrent use.
type Verifier struct {
	db         *kv.DB
	packs      *packSet
	index      *index
	pins       *pinSet
	leases     *leaseSet
	damage     *damageLog
	locations  *locationIndex
	cloneSet   *cloneSet
	writer     *writer
	packReader *packReader
	objects    *objectReader
	ingester   *ingester
}

// Damaged returns a channel that receives a value when an object is lost or a
// pack is suspected of corruption. The receiver should call Check and then Lost.
// Notifications are coalesced.
func (vf *Verifier) Damaged() <-chan struct{} { return vf.damage.changed }

// Lost calls fn for every lost object and stops at the first error.
func (vf *Verifier) Lost(fn func(Lost) error) error { return vf.damage.eachLost(fn) }

// MarkLost records referenced objects that the caller found missing as lost, except those that
// are in a pack, and signals Damaged.
func (vf *Verifier) MarkLost(all []Lost) error {
	if len(all) == 0 {
		return nil
	}
	vf.damage.anyLost.Store(true) // Restore clears any object that is stored concurrently
	b := vf.db.NewBatch()
	for _, l := range all {
		k := key{l.Kind, l.ID}
		if _, ok, err := vf.pins.lookup(k); err != nil {
			b.Discard()
			return err
		} else if !ok {
			vf.damage.setLost(b, k, l.Len)
		}
	}
	if err := b.Commit(false); err != nil {
		return fmt.Errorf("record missing objects: %w", err)
	}
	vf.damage.notify()
	return nil
}

// Restore repairs a lost object from local data. It returns false if there is no local copy;
// the caller must then fetch the object and call Store.Put. In both cases the object stops
// being lost at the next Store.Sync.
//
// It returns ErrNoSpace for a chunk that may belong on a folder's disk while Options.Dir is short of
// space. Such a chunk must be stored through Store.For.
func (vf *Verifier) Restore(ctx context.Context, l Lost) (bool, error) {
	k := key{l.Kind, l.ID}
	if ok, err := vf.objects.stored(k); err != nil {
		return false, err
	} else if ok {
		b := vf.db.NewBatch()
		vf.damage.clearLost(b, k)
		return true, b.Commit(false)
	}
	if to, _ := vf.writer.space.allocate(mainDir, 0); l.Kind == Chunk && to.short() && vf.packs.fs.used.Load() {
		return false, ErrNoSpace
	}
	data, err := vf.objects.get(ctx, k, nil)
	if errors.Is(err, ErrMissing) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, vf.ingester.put(ctx, k, data)
}

// Check scans the packs that are suspected of corruption and records which objects are lost. If
// it finds corruption, it also reads the whole index.
func (vf *Verifier) Check(ctx context.Context) (err error) {
	all := vf.damage.takeSuspects()
	defer func() {
		if err != nil {
			vf.damage.requeue(all)
		}
	}()
	var bad []packRange
	for _, x := range all {
		found, err := vf.scanPack(ctx, x, nil)
		if err != nil {
			return fmt.Errorf("check pack %q: %w", packName(x.pack), err)
		}
		bad = append(bad, found...)
	}
	if len(bad) > 0 {
		if _, err := vf.checkRows(ctx, bad); err != nil {
			return fmt.Errorf("check packs: %w", err)
		}
	}
	for _, x := range all {
		if err := vf.finishCheck(x); err != nil {
			return err
		}
	}
	return nil
}

// scanPack returns the ranges of x's pack that contain no intact record. If each is not nil, it
// is called for every record with valid checksums and may reject the record by returning
// ErrCorrupt.
func (vf *Verifier) scanPack(ctx context.Context, x packRange, each func(pack.Found) error) (bad []packRange, err error) {
	f, err := vf.packs.openRead(x.pack)
	if errors.Is(err, errDetached) {
		return nil, nil
	}
	if isPermanent(err) {
		// The file was deleted but may still be open. Stop writing to it and reading from it.
		vf.writer.appender.sealIfActive(x.pack)
		if err := vf.writer.sync(ctx); err != nil { // index its last records so that they are reported as lost
			return nil, err
		}
		vf.packs.handles.closeWhenIdle(x.pack)
		return []packRange{{x.pack, 0, packEnd}}, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if each != nil {
		dropPageCache(f)
	}
	mark, err := vf.index.watermark(x.pack)
	if err != nil {
		return nil, err
	}
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	at := int64(pack.HeaderLen)
	var callbackErr error
	_, err = pack.Scan(f, at, min(size, mark), maxLen, func(r pack.Found) error {
		if each != nil {
			if err := each(r); errors.Is(err, ErrCorrupt) {
				return nil
			} else if err != nil {
				callbackErr = err
				return err
			}
		}
		if r.Offset > at {
			bad = append(bad, packRange{x.pack, at, r.Offset})
		}
		at = r.Offset + r.Len()
		return ctx.Err()
	})
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if callbackErr != nil {
		return nil, callbackErr
	}
	// After a read error, every remaining object must be checked individually.
	if err != nil || at < mark {
		bad = append(bad, packRange{x.pack, at, packEnd})
	}
	return bad, nil
}

// checkRows reads every indexed object that overlaps one of the ranges. It records the
// unreadable ones as lost and returns their number.
func (vf *Verifier) checkRows(ctx context.Context, bad []packRange) (lost int, err error) {
	it, err := vf.db.Iter([]byte(prefixPack), kv.PrefixEnd([]byte(prefixPack)))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	var buf []byte
	for it.Next() {
		k, p, err := decodePackRow(it.Key(), it.Value())
		if err != nil || !slices.ContainsFunc(bad, func(x packRange) bool {
			return x.pack == p.pack && int64(p.off) < x.to && int64(p.off)+pack.RecordHeaderLen+int64(p.stored) > x.from
		}) {
			continue
		}
		if err := ctx.Err(); err != nil {
			return lost, context.Cause(ctx)
		}
		p, err = vf.packReader.follow(k, p, func(p packEntry) error {
			data, err := vf.packs.readObject(k, p, buf)
			if err == nil {
				buf = data
			}
			return err
		})
		if err != nil {
			vf.packReader.invalidate(k, p, err)
			if isDamage(err) {
				lost++
			}
		}
	}
	return lost, nil
}

// finishCheck adjusts the watermark of a missing or truncated pack, so that the next Open does
// not suspect it again.
func (vf *Verifier) finishCheck(x packRange) error {
	f, err := vf.packs.openRead(x.pack)
	if errors.Is(err, errDetached) {
		return nil
	}
	if isPermanent(err) {
		if l := vf.packs.fs.link(x.pack); l.folder != mainDir {
			if err := vf.packs.fs.unlink(x.pack, l); err != nil {
				return err
			}
		}
		b := vf.db.NewBatch()
		b.Delete(watermarkKey(x.pack))
		return b.Commit(false)
	}
	if err != nil {
		return err
	}
	size, err := f.Size()
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if mark, err := vf.index.watermark(x.pack); err != nil || size >= mark {
		return err
	}
	return vf.index.setWatermark(x.pack, size)
}

// PackCheck is the result of verifying one pack.
type PackCheck struct {
	Pack    uint32
	Objects int // number of intact objects
	// Indexed is the number of intact objects that the index points to. VerifyIndex takes it as
	// input.
	Indexed int
	// Damaged is the number of corrupt ranges, and Lost the number of indexed objects in them.
	// A corrupt range may contain only garbage or duplicates.
	Damaged, Lost int
	// Header is true if the pack header is corrupt. That does not affect the records.
	Header bool
}

// Name returns the pack's file name.
func (c PackCheck) Name() string { return packName(c.Pack) }

// A Pace is called after n bytes have been read and may block to limit the rate. Returning an
// error stops the scan.
type Pace func(ctx context.Context, n int64) error

// VerifyPack hashes every object in the first pack whose number is greater than after, and
// records the corrupt ones as lost. ok is false if there is no such pack.
func (vf *Verifier) VerifyPack(ctx context.Context, after uint32, pace Pace) (c PackCheck, ok bool, err error) {
	if err := vf.writer.sync(ctx); err != nil { // the scan stops at the watermark
		return c, false, err
	}
	defer vf.leases.acquire()() // keep garbage collection from removing the pack
	marks, err := vf.index.watermarks()
	if err != nil {
		return c, false, err
	}
	for _, m := range marks {
		if m.pack > after && !vf.packs.fs.detached(m.pack) {
			c.Pack = m.pack
			if err := vf.verifyPack(ctx, &c, pace); err != nil {
				return c, true, fmt.Errorf("verify pack %q: %w", c.Name(), err)
			}
			return c, true, nil
		}
	}
	return c, false, nil
}

func (vf *Verifier) verifyPack(ctx context.Context, c *PackCheck, pace Pace) error {
	var err error
	if c.Header, err = vf.packs.headerCorrupt(c.Pack); err != nil {
		return err
	}
	bad, err := vf.scanPack(ctx, packRange{c.Pack, 0, packEnd}, func(r pack.Found) error {
		k := key{Kind(r.Kind), r.ID}
		if err := verifyRecord(k, r); err != nil {
			return err
		}
		v, _, err := vf.db.Get(packKey(k))
		if err != nil {
			return err
		}
		c.Objects++
		if p, err := decodePackEntry(k.kind, v); err == nil && p.pack == c.Pack && int64(p.off) == r.Offset {
			c.Indexed++
		}
		return pace(ctx, r.Len())
	})
	if err != nil || len(bad) == 0 {
		return err
	}
	c.Damaged = len(bad)
	c.Lost, err = vf.checkRows(ctx, bad)
	return err
}

// RepairHeader rewrites the header of pack n, which depends only on its number.
func (vf *Verifier) RepairHeader(n uint32) error {
	f, err := vf.packs.openWrite(n)
	if err != nil {
		return fmt.Errorf("repair header of pack %q: %w", packName(n), err)
	}
	_, err = f.WriteAt(pack.AppendHeader(nil, uint64(n)), 0)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("repair header of pack %q: %w", packName(n), err)
	}
	return nil
}

// VerifyIndex looks for index entries that have no matching record. indexed maps each pack to
// its PackCheck.Indexed count. If a pack has more entries than that, each of them is read.
// VerifyIndex returns the number of objects that it recorded as lost.
func (vf *Verifier) VerifyIndex(ctx context.Context, indexed map[uint32]int) (lost int, err error) {
	rows := make(map[uint32]int)
	if err := vf.index.each(ctx, func(_ key, p packEntry) error { rows[p.pack]++; return nil }); err != nil {
		return 0, fmt.Errorf("verify the chunk index: %w", err)
	}
	var suspects []packRange
	for n, count := range rows {
		if count > indexed[n] {
			suspects = append(suspects, packRange{n, 0, packEnd})
		}
	}
	if len(suspects) == 0 {
		return 0, nil
	}
	return vf.checkRows(ctx, suspects)
}

// Reindex scans all packs for wanted objects that are missing from the index, adds them and
// returns their number. This never happens automatically, since an unindexed record is usually
// garbage.
func (vf *Verifier) Reindex(ctx context.Context, wanted func(Kind, id.Digest) bool, pace Pace) (found int, err error) {
	defer vf.leases.acquire()() // keep garbage collection from removing a pack that gains a row
	marks, err := vf.index.watermarks()
	if err != nil {
		return 0, err
	}
	for _, m := range marks {
		_, err := vf.scanPack(ctx, packRange{m.pack, 0, packEnd}, func(r pack.Found) error {
			k := key{Kind(r.Kind), r.ID}
			if wanted(k.kind, k.id) && verifyRecord(k, r) == nil {
				p := packEntry{pack: m.pack, off: uint32(r.Offset), stored: r.Stored, raw: r.Raw, flags: r.Flags}
				added, err := vf.index.addIfAbsent(k, p)
				if err != nil {
					return err
				}
				if added {
					found++
				}
			}
			return pace(ctx, r.Len())
		})
		if err != nil {
			return found, fmt.Errorf("scan pack %q: %w", packName(m.pack), err)
		}
	}
	return found, nil
}

// VerifyClone verifies the first clone whose number is greater than after. It returns the
// clone's number and how many of its chunks were newly found corrupt. ok is false if there is
// no such clone.
func (vf *Verifier) VerifyClone(ctx context.Context, after uint64, pace Pace) (n uint64, lost int, ok bool, err error) {
	err = vf.cloneSet.each(ctx, func(at uint64, _ File) error {
		if at <= after {
			return nil
		}
		n, ok = at, true
		return errStop
	})
	if errors.Is(err, errStop) {
		lost, err = vf.verifyClone(ctx, n, pace)
	}
	if err != nil {
		return n, lost, ok, fmt.Errorf("verify clone %x: %w", n, err)
	}
	return n, lost, ok, nil
}

func (vf *Verifier) verifyClone(ctx context.Context, n uint64, pace Pace) (lost int, err error) {
	h, cause := vf.cloneSet.open(n)
	defer func() { err = errors.Join(err, closeIfOpen(h)) }()
	for r, err := range vf.locations.inFile(n) {
		if err != nil {
			return lost, err
		}
		bad, err := vf.verifyCloneChunk(location{n, r}, h, cause)
		if bad {
			lost++
		}
		if err == nil {
			err = pace(ctx, int64(r.Len))
		}
		if err != nil {
			return lost, err
		}
	}
	return lost, nil
}

// verifyCloneChunk verifies one chunk of clone h. cause is the error from opening h, if any.
func (vf *Verifier) verifyCloneChunk(l location, h LocationFile, cause error) (bad bool, err error) {
	buf := getBuf(l.Len)
	defer putBuf(buf)
	if cause == nil {
		data := (*buf)[:l.Len]
		if cause = pack.ReadFull(h, data, l.Offset); cause == nil {
			cause = Verify(Chunk, l.ID, data)
		}
	}
	if cause == nil || !isDamage(cause) {
		return false, cause
	}
	return vf.cloneSet.markDamaged(l, cause), nil
}

func closeIfOpen(h LocationFile) error {
	if h == nil {
		return nil
	}
	return h.Close()
}
