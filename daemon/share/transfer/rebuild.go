package transfer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/chunks/cdc"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// A rebuilder reconstructs the files of a save, one after another, from the uploaded segments. It takes new bytes from
// the upload, and resolves ranges by reading the file's base. It is not safe for concurrent use.
type rebuilder struct {
	segments *protocol.FileReader
	objects  *objects

	file upload
	// announced is the total length of the current file's segments that have been parsed so far. offset is how many
	// bytes of the file read has returned.
	announced, offset int64
	// touched is the total size of the base's chunks that have been read for the current file's ranges. It may not
	// exceed the size of the base; see protocol.Segment.
	touched int64
	rest    protocol.Segment // the part of a range that has not been loaded
	unread  []byte

	rangeBuf, chunkBuf []byte
	hasher             *blake3.Hasher
}

func newRebuilder(content io.Reader, o *objects) *rebuilder {
	return &rebuilder{segments: protocol.NewFileReader(content), objects: o, hasher: blake3.New()}
}

func (b *rebuilder) begin(file upload) {
	b.file = file
	b.announced = 0
	b.offset = 0
	b.touched = 0
}

// read fills p with the next bytes of the file.
func (b *rebuilder) read(ctx context.Context, p []byte) error {
	for len(p) > 0 {
		if len(b.unread) == 0 {
			if err := b.load(ctx); err != nil {
				return err
			}
		}
		n := copy(p, b.unread)
		p = p[n:]
		b.unread = b.unread[n:]
		b.offset += int64(n)
	}
	return nil
}

// end checks that the file ends after the bytes that were read.
func (b *rebuilder) end() error {
	_, err := b.next()
	if err == nil {
		return refuse(protocol.Invalid)
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func (b *rebuilder) next() (protocol.Segment, error) {
	s, err := b.segments.Next()
	if errors.Is(err, protocol.ErrBadContent) {
		return s, refuse(protocol.Invalid)
	}
	return s, err
}

// load refills b.unread with the next bytes of the file, from the rest of the current range or else from the next
// segment.
func (b *rebuilder) load(ctx context.Context) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	if b.rest.Length > 0 {
		return b.loadRange(ctx)
	}
	s, err := b.next()
	switch {
	case errors.Is(err, io.EOF), s.Length > b.file.size-b.announced:
		return refuse(protocol.Invalid)
	case err != nil:
		return err
	}
	b.announced += s.Length
	if s.Data != nil {
		b.unread = s.Data
		return nil
	}
	if s.Offset+s.Length > b.file.base.Size {
		return refuse(protocol.Invalid)
	}
	b.rest = s
	return b.loadRange(ctx)
}

// loadRange reads the first part of the range b.rest, about pullBytes at most, from the base into b.unread. If the
// base's content is unavailable, it refuses with NotVisible, which makes the guest send the file again without ranges.
func (b *rebuilder) loadRange(ctx context.Context) error {
	start := b.rest.Offset
	end := start + b.rest.Length
	var want []fetch.Want
	for at := start; at < min(end, start+pullBytes); {
		w, err := b.objects.trees.Descend(ctx, b.file.base, at, fetch.ChunkDepth)
		if errors.Is(err, chunks.ErrMissing) {
			return refuse(protocol.NotVisible)
		}
		if err != nil {
			return err
		}
		want = append(want, w)
		at = w.Offset + int64(w.Len)
		b.touched += int64(w.Len)
	}
	if b.touched > b.file.base.Size {
		return refuse(protocol.Invalid)
	}
	b.rangeBuf = b.rangeBuf[:0]
	err := b.objects.each(ctx, want, func(i int, data []byte) error {
		w := want[i]
		if len(data) != w.Len {
			return refuse(protocol.NotVisible)
		}
		b.rangeBuf = append(b.rangeBuf, data[max(0, start-w.Offset):min(int64(w.Len), end-w.Offset)]...)
		return nil
	})
	b.unread = b.rangeBuf
	b.rest.Offset += int64(len(b.unread))
	b.rest.Length -= int64(len(b.unread))
	return err
}

// verify reads the next file and checks its size and hash, without storing any of it. It cuts the file into chunks,
// and calls fresh with the length of each chunk that the base lacks, so that the caller can charge for it. An error
// from fresh aborts the verification.
func (b *rebuilder) verify(ctx context.Context, file upload, fresh func(bytes int64) error) error {
	known, err := chunksOf(ctx, b.objects, file.base)
	if err != nil {
		return err
	}
	b.begin(file)
	b.hasher.Reset()
	class := cdc.For(file.size)
	b.chunkBuf = slices.Grow(b.chunkBuf[:0], int(min(file.size, int64(2*class.Max))))
	var uncut []byte
	for b.offset < file.size || len(uncut) > 0 {
		if len(uncut) < class.Max && b.offset < file.size {
			kept := len(uncut)
			uncut = append(b.chunkBuf, uncut...)
			uncut = uncut[:kept+int(min(int64(cap(uncut)-kept), file.size-b.offset))]
			if err := b.read(ctx, uncut[kept:]); err != nil {
				return err
			}
			_, _ = b.hasher.Write(uncut[kept:]) // never fails
		}
		chunk := uncut[:class.Cut(uncut)]
		uncut = uncut[len(chunk):]
		if known.has(chunk) {
			continue
		}
		if err := fresh(int64(len(chunk))); err != nil {
			return err
		}
	}
	if id.Digest(b.hasher.Sum(nil)) != file.hash {
		return refuse(protocol.Invalid)
	}
	return b.end()
}

// store writes the next file into the chunk store. The file must already have passed verify. The caller must hold a
// lease on the store, or garbage collection could delete the new chunks.
func (b *rebuilder) store(ctx context.Context, file upload) (chunks.File, error) {
	b.begin(file)
	inOrder := readerAtFunc(func(p []byte, offset int64) (int, error) {
		if offset != b.offset {
			return 0, fmt.Errorf("read an upload at byte %d instead of %d", offset, b.offset)
		}
		if err := b.read(ctx, p); err != nil {
			return 0, err
		}
		return len(p), nil
	})
	stored, err := b.objects.store.Ingest(ctx, inOrder, file.size, chunks.Pack)
	if err != nil {
		return stored, err
	}
	if stored.Content != file.hash {
		return stored, errSpoolChanged
	}
	return stored, b.end()
}

type readerAtFunc func(p []byte, offset int64) (int, error)

func (f readerAtFunc) ReadAt(p []byte, offset int64) (int, error) { return f(p, offset) }

// chunkSet is a sorted set of chunk IDs. To save memory it keeps only the first 16 bytes of each ID, which comes to
// about 1/4096 of the size of the chunks themselves.
type chunkSet [][16]byte

func compareHalves(a, b [16]byte) int { return bytes.Compare(a[:], b[:]) }

// chunksOf returns the set of a file's chunks. It fetches missing nodes of the file's chunk tree from other members
// into the store. If a node is unavailable, the set has only the chunks found up to that point.
func chunksOf(ctx context.Context, o *objects, file chunks.File) (chunkSet, error) {
	var set chunkSet
	for row, err := range o.store.Rows(ctx, file, o.pullNodes) {
		if errors.Is(err, chunks.ErrMissing) {
			break
		}
		if err != nil {
			return nil, err
		}
		set = append(set, [16]byte(row.ID[:]))
	}
	slices.SortFunc(set, compareHalves)
	return set, nil
}

func (s chunkSet) has(chunk []byte) bool {
	if len(s) == 0 {
		return false
	}
	sum := chunks.Sum(chunks.Chunk, chunk)
	_, found := slices.BinarySearchFunc(s, [16]byte(sum[:]), compareHalves)
	return found
}
