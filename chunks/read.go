package chunks

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync"
	"syscall"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// maxLocations bounds how many files are tried for one chunk.
const maxLocations = 16

// Get returns the verified content of object d, using buf if it is large enough. It tries
// packs, clones and working files in that order, and forgets copies that turn out to be
// corrupt. It returns a *MissingError if there is no intact copy.
func (s *Store) Get(ctx context.Context, d id.Digest, k Kind, buf []byte) ([]byte, error) {
	return s.get(ctx, key{k, d}, buf, s.openLocation)
}

// Raw returns object d in its stored form, which Decode accepts. For packed objects only the
// checksum is verified, because the receiver verifies the hash.
func (s *Store) Raw(ctx context.Context, d id.Digest, k Kind) (data []byte, zstd bool, err error) {
	return s.raw(ctx, key{k, d}, nil, s.openLocation)
}

func (s *Store) raw(ctx context.Context, k key, buf []byte, open openFunc) (data []byte, zstd bool, err error) {
	if n, ok := zeroChunks()[k.id]; ok && k.kind == Chunk {
		data, zstd = compress(nil, make([]byte, n))
		return data, zstd, nil
	}
	p, ok, err := s.lookup(k)
	if err != nil {
		return nil, false, err
	}
	if ok {
		p, err = s.follow(k, p, func(p place) (err error) {
			data, err = s.readPayload(k, p, buf)
			return err
		})
		if err == nil {
			return data, p.zstd(), nil
		}
	}
	why := err
	// get handles the bad record and falls back to clones and working files.
	data, err = s.get(ctx, k, buf, open)
	if err == nil && errors.Is(why, syscall.EIO) { // the disk may be failing
		s.log.Warn("reading a stored object succeeded only after a retry", "kind", k.kind, "id", k.id, "error", why)
	}
	return data, false, err
}

// Has reports for each chunk whether it is indexed. It does not read the data.
func (s *Store) Has(ids []id.Digest) []bool { return s.HasKind(Chunk, ids) }

// HasKind is like Has for objects of kind k.
func (s *Store) HasKind(k Kind, ids []id.Digest) []bool {
	out := make([]bool, len(ids))
	for i, d := range ids {
		out[i] = s.has(key{k, d})
	}
	return out
}

func (s *Store) has(k key) bool {
	if _, ok := zeroChunks()[k.id]; ok && k.kind == Chunk {
		return true
	}
	if _, ok, err := s.lookup(k); ok || err != nil {
		return ok
	}
	if k.kind != Chunk {
		return false
	}
	c := scratches.Get().(*scratch)
	defer scratches.Put(c)
	it, err := c.locations(s.kv, k.id, 0)
	if err != nil {
		return false
	}
	ok := it.Next()
	return it.Close() == nil && ok
}

// find returns the pack entry of an object without pinning it. Callers that rely on the object
// staying in the store must use pinSet.lookup.
func (s *Store) find(k key) (place, bool, error) {
	s.mu.RLock()
	p, ok := s.fresh[k]
	if !ok {
		p, ok = s.syncing[k]
	}
	if !ok {
		p, ok = s.recent[k]
	}
	s.mu.RUnlock()
	if ok {
		return p, true, nil
	}
	c := scratches.Get().(*scratch)
	defer scratches.Put(c)
	c.key = appendPackKey(c.key[:0], k)
	v, ok, err := s.kv.Read(c.key, c.value)
	if err != nil || !ok {
		return place{}, false, err
	}
	c.value = v
	p, err = decodePlace(k.kind, v)
	if err != nil {
		s.log.Error("ignoring a malformed chunk index entry", "object", k.id, "error", err)
		s.dropRow(packKey(k), v)
		return place{}, false, nil
	}
	return p, true, nil
}

func (s *Store) get(ctx context.Context, k key, buf []byte, open openFunc) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, context.Cause(ctx)
	}
	if n, ok := zeroChunks()[k.id]; ok && k.kind == Chunk {
		b := grow(buf, n)
		clear(b)
		return b, nil
	}
	p, ok, err := s.lookup(k)
	if err != nil {
		return nil, fmt.Errorf("look up %s %s: %w", k.kind, k.id.Short(), err)
	}
	var why error
	if ok {
		var b []byte
		p, err := s.follow(k, p, func(p place) (err error) {
			b, err = s.readPlace(k, p, buf)
			return err
		})
		if err == nil {
			return b, nil
		}
		s.badPlace(k, p, err)
		why = err
	}
	if k.kind == Chunk {
		b, err := s.readClones(k, buf, open)
		if err != nil {
			b, err = s.readLocations(k.id, buf, open)
		}
		if err == nil {
			return b, nil
		}
		why = errors.Join(why, err)
	}
	return nil, &MissingError{Kind: k.kind, ID: k.id, Err: why}
}

// follow calls read with p. If that fails because garbage collection has moved the object, it
// retries with the new entry. It returns the last entry tried.
func (s *Store) follow(k key, p place, read func(place) error) (place, error) {
	for {
		err := read(p)
		if err == nil {
			return p, nil
		}
		now, ok, ferr := s.find(k)
		if ferr != nil || !ok || now == p {
			return p, err
		}
		p = now
	}
}

// payloads pools buffers for compressed payloads.
var payloads = sync.Pool{New: func() any { return new([]byte) }}

// readObject reads, decompresses and verifies the object at p.
func (s *Store) readPlace(k key, p place, buf []byte) ([]byte, error) {
	if !p.zstd() {
		data, err := s.readPayload(k, p, buf)
		if err != nil {
			return nil, err
		}
		return data, Verify(k.kind, k.id, data)
	}
	tmp := payloads.Get().(*[]byte)
	defer payloads.Put(tmp)
	data, err := s.readPayload(k, p, *tmp)
	if err != nil {
		return nil, err
	}
	*tmp = data
	return Decode(k.kind, k.id, data, true, int(p.raw), grow(buf, int(p.raw)))
}

// readPayload returns the stored form of object k after checking the record's header and
// checksum. It uses buf if that is large enough.
func (s *Store) readPayload(k key, p place, buf []byte) ([]byte, error) {
	h, err := s.read.acquire(p.pack)
	if err != nil {
		return nil, fmt.Errorf("open pack %q: %w", packName(p.pack), err)
	}
	defer s.read.release(h)
	f := h.f
	c := scratches.Get().(*scratch)
	defer scratches.Put(c)
	hdr := &c.header
	if err := pack.ReadFull(f, hdr[:], int64(p.off)); err != nil {
		return nil, s.unread(p.pack, err)
	}
	rec, err := pack.ParseRecord(hdr[:], maxLen)
	if err != nil || rec.ID != k.id || Kind(rec.Kind) != k.kind || rec.Stored != p.stored || rec.Raw != p.raw || rec.Flags != p.flags {
		return nil, fmt.Errorf("pack %q at %d: %w: record does not match the index", packName(p.pack), p.off, ErrCorrupt)
	}
	data := grow(buf, int(p.stored))
	if err := pack.ReadFull(f, data, int64(p.off)+pack.RecordHeaderLen); err != nil {
		return nil, s.unread(p.pack, err)
	}
	if err := rec.CheckPayload(data); err != nil {
		return nil, fmt.Errorf("pack %q at %d: %w: %w", packName(p.pack), p.off, ErrCorrupt, err)
	}
	return data, nil
}

// readError wraps an error from reading pack n. It also logs I/O errors, because a successful
// retry would otherwise hide a failing disk.
func (s *Store) unread(n uint32, err error) error {
	err = fmt.Errorf("read pack %q: %w", packName(n), err)
	if errors.Is(err, syscall.EIO) {
		s.log.Warn("I/O error while reading a pack; the disk may be failing", "error", err)
	}
	return err
}

// isPermanent reports whether err means that the data is gone, so that retrying cannot help.
func gone(err error) bool {
	return errors.Is(err, ErrCorrupt) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.ErrUnexpectedEOF)
}

// handleFailure invalidates an entry that could not be read and, if the cause is damage, queues
// its pack for checking.
func (s *Store) badPlace(k key, p place, err error) {
	if s.dropPlace(k, p, err) && spoilt(err) {
		s.suspectPack(p.pack)
	}
}

// invalidate records that reading k at p failed with err. After a permanent failure it removes
// the entry, so that a good copy can be stored. It returns false if p is no longer the object's
// entry.
func (s *Store) dropPlace(k key, p place, err error) bool {
	if now, ok, ferr := s.find(k); ferr == nil && (!ok || now != p) {
		return false
	}
	s.log.Error("cannot read a stored object", "kind", k.kind, "id", k.id, "error", err)
	s.known.forget(k)
	if !spoilt(err) {
		return true
	}
	if gone(err) {
		s.mu.Lock()
		if s.fresh[k] == p {
			delete(s.fresh, k)
		}
		delete(s.recent, k)
		s.mu.Unlock()
	}
	s.lose(k, p, gone(err))
	return true
}

// deleteIfEqual deletes a row if it still has the given value.
func (s *Store) dropRow(row, what []byte) {
	s.rowMu.Lock()
	defer s.rowMu.Unlock()
	v, ok, err := s.kv.Get(row)
	if err != nil || !ok || string(v) != string(what) {
		return
	}
	b := s.kv.NewBatch()
	b.Delete(row)
	if err := b.Commit(false); err != nil {
		s.log.Error("cannot delete a chunk index entry", "error", err)
	}
}

// An openFunc opens a clone or working file by number. The caller calls done when it has
// finished reading.
type openFunc func(file uint64) (r io.ReaderAt, done func(), err error)

func (s *Store) openLocation(file uint64) (io.ReaderAt, func(), error) {
	f, err := s.openFile(file)
	if err != nil {
		return nil, nil, err
	}
	return f, func() { _ = f.Close() }, nil // read-only
}

// A location is the position of a chunk in a clone or working file.
type location struct {
	file uint64
	Row
}

// find returns up to maxLocations locations of chunk d.
func (s *Store) locations(d id.Digest) (out []location, err error) {
	return s.locationsFrom(d, 0)
}

// findFrom is like find but considers only files numbered from or higher.
func (s *Store) locationsFrom(d id.Digest, from uint64) (out []location, err error) {
	c := scratches.Get().(*scratch)
	defer scratches.Put(c)
	it, err := c.locations(s.kv, d, from)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for len(out) < maxLocations && it.Next() {
		file, r, err := decodeLocation(it.Key(), it.Value())
		if err != nil {
			s.log.Error("ignoring a malformed chunk index entry", "object", d, "error", err)
			continue
		}
		out = append(out, location{file, r})
	}
	return out, nil
}

func (s *Store) readLocations(d id.Digest, buf []byte, open openFunc) ([]byte, error) {
	locs, err := s.locations(d)
	if err != nil {
		return nil, err
	}
	var why error
	for _, l := range locs {
		b, err := s.readLocation(l, buf, open)
		if err == nil {
			return b, nil
		}
		why = err
	}
	if why == nil {
		why = errNowhere
	}
	return nil, why
}

var errNowhere = errors.New("no known location")

// readLocation reads and verifies the chunk at l. It deletes the location if the file is gone
// or has changed.
func (s *Store) readLocation(l location, buf []byte, open openFunc) ([]byte, error) {
	r, done, err := open(l.file)
	if err == nil {
		b := grow(buf, l.Len)
		err = pack.ReadFull(r, b, l.Offset)
		if f, ok := r.(served); err == nil && !(ok && f.Unchanged.Unchanged()) { // must be checked after the read
			err = Verify(Chunk, l.ID, b)
		}
		done()
		if err == nil {
			return b, nil
		}
	}
	switch {
	case isClone(l.file) && spoilt(err):
		s.loseCloned(l, err)
	case gone(err):
		s.dropRow(locationKey(l.ID, l.file, l.Offset), lengthValue(l.Len))
	}
	return nil, fmt.Errorf("file %d at %d: %w", l.file, l.Offset, err)
}

// grow returns a slice of n bytes, reusing buf if it is large enough.
func grow(buf []byte, n int) []byte {
	if cap(buf) >= n {
		return buf[:n]
	}
	return make([]byte, n)
}
