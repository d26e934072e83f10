package chunks

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"syscall"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// The objectReader finds objects wherever they are stored.
type objectReader struct {
	log        *slog.Logger
	packs      *packSet
	index      *index
	pins       *pinSet
	locations  *locationIndex
	cloneSet   *cloneSet
	packReader *packReader
	fileReader *fileReader
}

// get implements Store.Get.
func (rd *objectReader) get(ctx context.Context, k key, buf []byte) ([]byte, error) {
	return rd.read(ctx, k, buf, rd.fileReader.open)
}

// read is like get but opens files with open.
func (rd *objectReader) read(ctx context.Context, k key, buf []byte, open openFunc) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, context.Cause(ctx)
	}
	if n, ok := zeroChunks()[k.id]; ok && k.kind == Chunk {
		b := grow(buf, n)
		clear(b)
		return b, nil
	}
	p, ok, err := rd.pins.lookup(k)
	if err != nil {
		return nil, fmt.Errorf("look up %s %s: %w", k.kind, k.id.Short(), err)
	}
	var cause error
	if ok {
		var b []byte
		p, err := rd.packReader.follow(k, p, func(p packEntry) (err error) {
			b, err = rd.packs.readObject(k, p, buf)
			return err
		})
		if err == nil {
			return b, nil
		}
		rd.packReader.handleFailure(k, p, err)
		cause = err
	}
	if k.kind == Chunk {
		b, err := rd.readClones(k, buf, open)
		if err != nil {
			b, err = rd.fileReader.readAny(k.id, buf, open)
		}
		if err == nil {
			return b, nil
		}
		cause = errors.Join(cause, err)
	}
	return nil, &MissingError{Kind: k.kind, ID: k.id, Err: cause}
}

// readClones reads a chunk from a clone. Clones are tried separately because stale locations in
// working files could use up maxLocations. If no clone has the chunk, the packs are checked
// again, since Clones.Drop may just have moved it there.
func (rd *objectReader) readClones(k key, buf []byte, open openFunc) ([]byte, error) {
	if !rd.cloneSet.inUse.Load() {
		return nil, errNoLocation
	}
	locs, err := rd.cloneSet.locationsOf(k.id)
	for _, l := range locs {
		var b []byte
		if b, err = rd.fileReader.readLocation(l, buf, open); err == nil {
			return b, nil
		}
	}
	if p, ok, ferr := rd.index.find(k); ferr == nil && ok {
		if b, rerr := rd.packs.readObject(k, p, buf); rerr == nil {
			return b, nil
		}
	}
	if err == nil {
		err = errNoLocation
	}
	return nil, err
}

// raw implements Store.Raw.
func (rd *objectReader) raw(ctx context.Context, k key, buf []byte, open openFunc) (data []byte, zstd bool, err error) {
	if n, ok := zeroChunks()[k.id]; ok && k.kind == Chunk {
		data, zstd = compress(nil, make([]byte, n))
		return data, zstd, nil
	}
	p, ok, err := rd.pins.lookup(k)
	if err != nil {
		return nil, false, err
	}
	if ok {
		p, err = rd.packReader.follow(k, p, func(p packEntry) (err error) {
			data, err = rd.packs.readPayload(k, p, buf)
			return err
		})
		if err == nil {
			return data, p.zstd(), nil
		}
	}
	cause := err
	// get handles the bad record and falls back to clones and working files.
	data, err = rd.read(ctx, k, buf, open)
	if err == nil && errors.Is(cause, syscall.EIO) { // the disk may be failing
		rd.log.Warn("reading a stored object succeeded only after a retry", "kind", k.kind, "id", k.id, "error", cause)
	}
	return data, false, err
}

// has reports whether k is indexed anywhere, and pins it.
func (rd *objectReader) has(k key) bool {
	if _, ok := zeroChunks()[k.id]; ok && k.kind == Chunk {
		return true
	}
	p, ok, err := rd.pins.lookup(k)
	if err != nil {
		return ok
	}
	if ok && !rd.packs.fs.detached(p.pack) {
		return true
	}
	return k.kind == Chunk && rd.locations.has(k.id)
}

// stored reports whether a pack or clone has an intact copy of the object. It is the
// deduplication check, so working files do not count.
func (rd *objectReader) stored(k key) (bool, error) {
	if ok, err := rd.packReader.hasIntact(k); ok || err != nil {
		return ok, err
	}
	return rd.fileReader.inClone(k)
}

// maxReaderFiles limits the number of files that a Reader keeps open.
const maxReaderFiles = 16

// A Reader reads many objects efficiently by keeping files open until Close. It
// should be short-lived, since open files prevent unmounting a disk. It is safe
// for concurrent use.
type Reader struct {
	objects    *objectReader
	fileReader *fileReader

	mu    sync.Mutex
	files map[uint64]LocationFile
}

// Get is like Store.Get.
func (r *Reader) Get(ctx context.Context, d id.Digest, k Kind, buf []byte) ([]byte, error) {
	return r.objects.read(ctx, key{k, d}, buf, r.open)
}

// Raw is like Store.Raw but uses buf if it is large enough. It skips verification for files
// that report being Unchanged, so the receiver must verify the data.
func (r *Reader) Raw(ctx context.Context, d id.Digest, k Kind, buf []byte) (data []byte, zstd bool, err error) {
	return r.objects.raw(ctx, key{k, d}, buf, r.openTrusted)
}

// open is an openFunc that caches up to maxReaderFiles files.
func (r *Reader) open(n uint64) (io.ReaderAt, func(), error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if f, ok := r.files[n]; ok {
		return f, func() {}, nil
	}
	if len(r.files) >= maxReaderFiles {
		return r.fileReader.open(n)
	}
	f, err := r.fileReader.openFile(n)
	if err != nil {
		return nil, nil, err
	}
	r.files[n] = f
	return f, func() {}, nil
}

// openTrusted is like open but allows unchanged files to be read without verification.
func (r *Reader) openTrusted(n uint64) (io.ReaderAt, func(), error) {
	f, done, err := r.open(n)
	if u, ok := f.(Unchanged); ok && err == nil {
		return trustedFile{u}, done, nil
	}
	return f, done, err
}

// Close closes the cached files. No other calls may be in progress.
func (r *Reader) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	var err error
	for n, f := range r.files {
		err = errors.Join(err, f.Close())
		delete(r.files, n)
	}
	return err
}
