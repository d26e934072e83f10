package chunks

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/internal/vfs/reflink"
)

// Clones are added and dropped in batches of at most this many files or bytes, because fsync
// dominates the cost for small files.
const (
	cloneBatchFiles = 256
	cloneBatchBytes = 64 << 20
)

// Clones stores files as reflinks. A clone shares its blocks with a working file,
// so it takes no space until that file is modified, and then preserves the old
// content. Clones is safe for concurrent use.
type Clones struct {
	log         *slog.Logger
	maintenance *sync.Mutex // see collector.maintenance
	state       *writeState
	index       *index
	locations   *locationIndex
	cloneSet    *cloneSet
	writer      *writer
	packReader  *packReader
	fileReader  *fileReader
	objects     *objectReader
}

// Has reports whether there is a clone of f.
func (cl *Clones) Has(f File) (bool, error) {
	if !cl.cloneSet.inUse.Load() {
		return false, nil
	}
	content, ok, err := cl.cloneSet.content(cloneNumber(f))
	return ok && content == f, err
}

// Each calls fn with the content of every clone.
func (cl *Clones) Each(ctx context.Context, fn func(File) error) error {
	return cl.cloneSet.each(ctx, func(_ uint64, f File) error { return fn(f) })
}

// WouldSaveSpace reports whether any chunk of f is in a pack or clone. If so, cloning f saves
// space, either at the next collection or when the other clone is dropped.
func (cl *Clones) WouldSaveSpace(ctx context.Context, f File) (bool, error) {
	for r, err := range cl.objects.rows(ctx, f, nil) {
		if err != nil {
			return false, err
		}
		if IsZero(r.ID, r.Len) {
			continue
		}
		if _, ok, err := cl.index.find(key{Chunk, r.ID}); ok || err != nil {
			return ok, err
		}
		if locs, err := cl.cloneSet.locationsOf(r.ID); len(locs) > 0 || err != nil {
			return len(locs) > 0, err
		}
	}
	return false, nil
}

// Probe checks whether from can be cloned. It returns vfs.ErrNotSupported if not.
func (cl *Clones) Probe(from vfs.Handle) error {
	x, err := cl.cloneSet.create(from)
	if err != nil {
		return err
	}
	return cl.cloneSet.release(x)
}

// Add stores f as a clone of the open file from. Its chunks then count as stored, and the next
// garbage collection removes them from the packs. The manifest of f must be in the store.
//
// Add returns vfs.ErrNotSupported if from cannot be reflinked into the clone directory, and
// ErrChanged if its content is not f.
func (cl *Clones) Add(ctx context.Context, f File, from vfs.Handle) error {
	c := cl.NewBatch()
	if err := c.Add(ctx, f, from); err != nil {
		return err
	}
	if _, err := c.Flush(ctx); err != nil {
		return err
	}
	if ok, err := cl.Has(f); ok || err != nil || f.Size == 0 {
		return err
	}
	return fmt.Errorf("clone file %s: the manifest is unreadable or the clone number is already in use", f.Content.Short())
}

// createVerified reflinks from into a temporary file and verifies that this contains f.
func (cl *Clones) createVerified(ctx context.Context, f File, from vfs.Handle) (pendingClone, error) {
	replacesCopy, err := cl.WouldSaveSpace(ctx, f)
	if err != nil {
		return pendingClone{}, err
	}
	before, atRest := restingStat(from)
	x, err := cl.cloneSet.create(from)
	if err != nil {
		return pendingClone{}, err
	}
	x.f = f
	// A first copy is verified in memory, as a packed one is. Before another copy is given up for
	// the clone, the disk itself must show that it has the content.
	content := io.ReaderAt(x.h)
	if atRest && !replacesCopy {
		content = reflink.Reader{Clone: x.h, Original: from, Stat: before}
	}
	if err := cl.checkContent(ctx, f, x.h, content); err != nil {
		return pendingClone{}, errors.Join(err, cl.cloneSet.release(x))
	}
	return x, nil
}

// ctimeTick exceeds the lag of a kernel's coarse clock, which is two ticks at 100 Hz.
const ctimeTick = 24 * time.Millisecond

// restingStat returns the stat of h, and whether every later write is sure to change it. That is so once
// the clock has passed its ctime, unless a program already has the file open or mapped for writing.
func restingStat(h vfs.Handle) (st vfs.Stat, atRest bool) {
	st, err := h.Stat()
	if err != nil {
		return st, false
	}
	age := time.Since(time.Unix(0, st.CTime))
	if age < 0 {
		return st, false
	}
	time.Sleep(ctimeTick - age)
	lease, err := h.Lease()
	if err != nil {
		return st, false
	}
	lease.Release()
	return st, true
}

// checkContent verifies that the new clone h, which it reads through content, contains f. The source
// file may have been modified since it was ingested.
func (cl *Clones) checkContent(ctx context.Context, f File, h vfs.Handle, content io.ReaderAt) error {
	st, err := h.Stat()
	if err != nil {
		return err
	}
	if st.Size != f.Size {
		return fmt.Errorf("%w: size is %d bytes, expected %d", ErrChanged, st.Size, f.Size)
	}
	buf := getBuf(MaxChunk)
	defer putBuf(buf)
	for r, err := range cl.objects.rows(ctx, f, nil) {
		if err != nil {
			return err
		}
		if IsZero(r.ID, r.Len) {
			continue // zero chunks are never read from a clone
		}
		b := (*buf)[:r.Len]
		if err = pack.ReadFull(content, b, r.Offset); err == nil {
			err = Verify(Chunk, r.ID, b)
		}
		if isPermanent(err) {
			return fmt.Errorf("%w: content differs at offset %d", ErrChanged, r.Offset)
		}
		if err != nil {
			return err
		}
		cl.cloneSet.verified.add(key{Chunk, r.ID})
	}
	return nil
}

// A CloneBatch adds clones that share their fsyncs. The caller must finish with
// Flush. It is not safe for concurrent use.
type CloneBatch struct {
	clones  *Clones
	pending []pendingClone
	bytes   int64 // total size of the pending clones
}

// NewBatch returns an empty batch.
func (cl *Clones) NewBatch() *CloneBatch { return &CloneBatch{clones: cl} }

// Add is like Clones.Add, but the clone takes effect only at the next Flush. The caller may
// close from as soon as Add returns.
func (c *CloneBatch) Add(ctx context.Context, f File, from vfs.Handle) error {
	if ok, err := c.clones.Has(f); ok || err != nil || f.Size == 0 {
		return err
	}
	if err := c.clones.state.writable(); err != nil {
		return err
	}
	x, err := c.clones.createVerified(ctx, f, from)
	if err != nil {
		return fmt.Errorf("clone file %s: %w", f.Content.Short(), err)
	}
	c.pending = append(c.pending, x)
	c.bytes = c.bytes + f.Size
	return nil
}

// Full reports whether the batch should be flushed. Each pending clone uses a file descriptor.
func (c *CloneBatch) Full() bool {
	return len(c.pending) >= cloneBatchFiles || c.bytes >= cloneBatchBytes
}

// Flush makes the pending clones durable and returns their total size. It skips clones whose
// manifests have become unreadable. Canceling ctx does not interrupt it.
func (c *CloneBatch) Flush(ctx context.Context) (bytes int64, err error) {
	pending := c.pending
	c.pending = nil
	c.bytes = 0
	if len(pending) == 0 {
		return 0, nil
	}
	for _, x := range pending {
		if err == nil {
			err = x.h.Sync()
		}
	}
	if err == nil {
		bytes, err = c.clones.cloneSet.install(context.WithoutCancel(ctx), pending, c.clones.objects.rows)
	}
	for _, x := range pending {
		err = errors.Join(err, c.clones.cloneSet.release(x))
	}
	if err != nil {
		return bytes, fmt.Errorf("store %d clones: %w", len(pending), err)
	}
	return bytes, nil
}

// Drop removes the clones for which keep returns false and returns their number. The clones are
// listed before keep is first called. Chunks that exist only in those clones are packed first,
// so no data is lost.
//
// If checkSpace is not nil, it is called periodically while packing. An error from it stops
// Drop and leaves the current clone in place. Drop returns ErrCollecting during a garbage
// collection.
func (cl *Clones) Drop(ctx context.Context, keep func(File) (bool, error), checkSpace func() error) (dropped int, err error) {
	if !cl.cloneSet.inUse.Load() {
		return 0, nil
	}
	// A running collection relies on the existing clones.
	if !cl.maintenance.TryLock() {
		return 0, ErrCollecting
	}
	defer cl.maintenance.Unlock()
	if err := cl.cloneSet.checkPresent(ctx); err != nil {
		return 0, fmt.Errorf("drop clones: %w", err)
	}
	d := &dropBatch{clones: cl, checkSpace: checkSpace}
	if checkSpace == nil {
		d.checkSpace = func() error { return nil }
	}
	err = cl.cloneSet.each(ctx, func(n uint64, f File) error {
		kept, err := keep(f)
		if err != nil {
			return err
		}
		if kept {
			return nil
		}
		err = d.add(ctx, n, f)
		if errors.Is(err, ErrCorrupt) {
			cl.log.Warn("keeping a corrupt clone until its chunks are repaired", "content", f.Content, "error", err)
			return nil
		}
		if err != nil {
			return err
		}
		if len(d.numbers) < cloneBatchFiles && d.bytes < cloneBatchBytes {
			return nil
		}
		return d.flush(ctx)
	})
	if err = errors.Join(err, d.flush(ctx)); err != nil { // flush even after an error, to free space
		return d.dropped, fmt.Errorf("drop clones: %w", err)
	}
	return d.dropped, nil
}

// A dropBatch is a group of clones that are removed together. Their unique chunks have been
// packed but not yet synced.
type dropBatch struct {
	clones     *Clones
	checkSpace func() error
	numbers    []uint64
	names      []id.Path
	bytes      int64
	dropped    int // clones removed by earlier flushes
	packed     int // bytes packed since the last space check
}

// add packs the unique chunks of clone n and adds it to the batch. Clones already in the batch
// do not count as copies.
func (d *dropBatch) add(ctx context.Context, n uint64, f File) error {
	dir, err := d.clones.cloneSet.ensureDir()
	if err != nil {
		return err
	}
	h, err := dir.Open(cloneName(f))
	if err != nil {
		return err
	}
	dropping := append(d.numbers, n)
	if err := errors.Join(d.pack(ctx, n, h, dropping), h.Close()); err != nil {
		return err
	}
	d.numbers = dropping
	d.names = append(d.names, cloneName(f))
	d.bytes = d.bytes + f.Size
	return nil
}

// flush makes the packed chunks durable and then removes the clones.
func (d *dropBatch) flush(ctx context.Context) error {
	numbers, names := d.numbers, d.names
	d.numbers = nil
	d.names = nil
	d.bytes = 0
	if len(numbers) == 0 {
		return nil
	}
	if err := d.clones.writer.sync(ctx); err != nil {
		return err
	}
	if err := failpoint.Hit("chunks.clone.packed"); err != nil {
		return err
	}
	removed, err := d.clones.cloneSet.remove(numbers, names)
	d.dropped += removed
	return err
}

// pack packs the chunks of a clone that are in no pack and in no clone outside dropping. Working files do
// not count, since the user can modify them.
func (d *dropBatch) pack(ctx context.Context, number uint64, clone vfs.Handle, dropping []uint64) error {
	if err := d.clones.state.writable(); err != nil {
		return err
	}
	packed := getBatch()
	defer putBatch(packed)
	buf := getBuf(MaxChunk)
	defer putBuf(buf)
	var probe compressProbe
	damaged := 0
	for row, err := range d.clones.locations.inFile(number) {
		if err == nil && ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		if err != nil {
			return err
		}
		chunkKey := key{Chunk, row.ID}
		// An index row is not enough. This clone may be the last good copy of a chunk that is corrupt in
		// its pack.
		hasCopy, err := d.clones.packReader.hasIntact(chunkKey)
		if err == nil && !hasCopy && !packed.has(chunkKey) {
			hasCopy, err = d.clones.fileReader.inClone(chunkKey, dropping...)
		}
		if err != nil {
			return err
		}
		if hasCopy || packed.has(chunkKey) {
			continue
		}
		data := (*buf)[:row.Len]
		if err = pack.ReadFull(clone, data, row.Offset); err == nil {
			err = Verify(Chunk, row.ID, data)
		}
		if isDamage(err) {
			// Save the other chunks. The error at the end keeps the clone from being dropped.
			damaged++
			d.clones.cloneSet.markDamaged(location{number, row}, err)
			continue
		}
		if err != nil {
			return err
		}
		packed.add(chunkKey, data, &probe)
		d.packed += row.Len
		if d.packed >= flushBytes {
			d.packed = 0
			err := d.checkSpace()
			if err == nil {
				err = d.clones.writer.flush(ctx, mainDir, packed)
			}
			if err != nil {
				return err
			}
		}
	}
	if err := d.clones.writer.flush(ctx, mainDir, packed); err != nil {
		return err
	}
	if damaged > 0 {
		return fmt.Errorf("%w: %d chunks of a clone", ErrCorrupt, damaged)
	}
	return nil
}
