package repository

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"

	"filippo.io/age"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/backend"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	packDir     = "packs/"
	packBytes   = 16 << 20 // a pack is closed at this size
	packRecords = 1 << 15  // or at this number of records
	packBuffer  = packBytes + 2<<20

	entryLen   = 1 + 32 + 4 // kind, ID and record length
	trailerLen = 16 + 4     // pack ID and number of entries

	ageChunk = 64 << 10 // the unit of encryption
)

// These are the kinds of the chunks that hold a snapshot's metadata. Successive snapshots share most of these
// chunks, so the loss of one could make every snapshot unreadable, and with it the whole backup. Each chunk is
// therefore stored twice, once as each kind, and the two kinds never share a pack.
const (
	metaPrimary chunks.Kind = 3
	metaSpare   chunks.Kind = 4
)

// Object identifies a chunk or a manifest node.
type Object struct {
	Kind chunks.Kind
	ID   id.Digest
}

// A class is a set of kinds that may share a pack.
type class uint8

const contentClass class = 0

// classes is the number of classes.
const classes = 3

func (o Object) class() class { return class(max(o.Kind, chunks.Node) - chunks.Node) }

// hashKind returns the kind as which objects of kind k are hashed.
func hashKind(k chunks.Kind) chunks.Kind {
	if k == metaPrimary || k == metaSpare {
		return chunks.Chunk
	}
	return k
}

func maxLen(kind uint8) int { return hashKind(chunks.Kind(kind)).MaxLen() }

// decode verifies a payload and returns its content, which is valid until *buf is reused.
func (o Object) decode(payload []byte, zstd bool, buf *[]byte) ([]byte, error) {
	data, err := chunks.Decode(hashKind(o.Kind), o.ID, payload, zstd, 0, *buf)
	if zstd && err == nil {
		*buf = data
	}
	return data, err
}

type packID [16]byte

func (p packID) name() string { return packDir + hex.EncodeToString(p[:]) }

// entry is the position of a record in the plaintext of a pack.
type entry struct {
	Object
	offset, length uint32
}

// packBuilder encrypts a pack in memory.
type packBuilder struct {
	id      packID
	buf     *bytes.Buffer
	plain   io.WriteCloser
	entries []entry
	size    uint32 // of the records
}

func (c *client) newPack(buf *bytes.Buffer) (p *packBuilder, err error) {
	p = &packBuilder{buf: buf}
	rand.Read(p.id[:])
	p.plain, err = age.Encrypt(buf, c.key.Recipient())
	return p, err
}

// add appends a record. Writes to memory cannot fail.
func (p *packBuilder) add(r pack.Record, payload []byte) {
	if p.size > 1<<20 {
		p.buf.Grow(packBuffer - p.buf.Len()) // grow once to the final size; doubling would overshoot it
	}
	var header [pack.RecordHeaderLen]byte
	r.Put(header[:])
	_, _ = p.plain.Write(header[:])
	_, _ = p.plain.Write(payload)
	p.entries = append(p.entries, entry{Object{chunks.Kind(r.Kind), r.ID}, p.size, uint32(r.Len())})
	p.size += uint32(r.Len())
}

func (p *packBuilder) fits(r pack.Record) bool {
	return int64(p.size)+r.Len() <= packBytes && len(p.entries) < packRecords
}

// finish appends the table of contents and the trailer.
func (p *packBuilder) finish() {
	b := make([]byte, 0, len(p.entries)*entryLen+trailerLen)
	for _, e := range p.entries {
		b = append(append(b, byte(e.Kind)), e.ID[:]...)
		b = binary.LittleEndian.AppendUint32(b, e.length)
	}
	_, _ = p.plain.Write(binary.LittleEndian.AppendUint32(append(b, p.id[:]...), uint32(len(p.entries))))
	_ = p.plain.Close()
}

// decodeTable decodes the table of contents for size bytes of records.
func decodeTable(b []byte, size int64) (entries []entry, err error) {
	var offset int64
	for ; len(b) >= entryLen && maxLen(b[0]) > 0; b = b[entryLen:] {
		e := entry{Object{chunks.Kind(b[0]), id.Digest(b[1:33])}, uint32(offset), binary.LittleEndian.Uint32(b[33:])}
		entries = append(entries, e)
		offset += int64(e.length)
	}
	if len(b) > 0 || offset != size {
		return nil, ErrCorrupt
	}
	return entries, nil
}

// packReader decrypts ranges of a pack. It is not safe for concurrent use.
type packReader struct {
	source rangeReader
	plain  io.ReaderAt
	// The sizes of the object, its plaintext and its records, in bytes.
	size, plainSize, records int64
}

// readPack opens a pack of the given size and passes it to fn.
func (c *client) readPack(ctx context.Context, p packID, size int64, fn func(*packReader) error) (err error) {
	r := &packReader{source: rangeReader{ctx: ctx, client: c, name: p.name()}, size: size}
	defer r.source.close()
	if r.plain, r.plainSize, err = age.DecryptReaderAt(&r.source, size, c.key); err != nil {
		return fmt.Errorf("open %q: %w", p.name(), r.failure())
	}
	var trailer [trailerLen]byte
	if err := r.read(trailer[:], r.plainSize-trailerLen); err != nil {
		return err
	}
	r.records = r.plainSize - trailerLen - entryLen*int64(binary.LittleEndian.Uint32(trailer[16:]))
	if packID(trailer[:16]) != p || r.records < 0 || size > maxObject {
		return fmt.Errorf("read the trailer of %q: %w", p.name(), ErrCorrupt)
	}
	return fn(r)
}

// failure returns the reason why decryption has failed: a request's error or else corruption.
func (r *packReader) failure() error {
	if r.source.err != nil {
		return r.source.err
	}
	if r.source.unreadable {
		return backend.ErrUnreadable
	}
	return ErrCorrupt
}

// read fills b with one request. If it returns ErrCorrupt, the unreadable parts of b are zero.
func (r *packReader) read(b []byte, off int64) (err error) {
	r.source.end = min(r.size, off+int64(len(b))+ageChunk+r.size-r.plainSize)
	for len(b) > 0 {
		n, _ := r.plain.ReadAt(b, off)
		if n < len(b) {
			err = r.failure()
			if !errors.Is(err, ErrCorrupt) {
				return fmt.Errorf("read %q: %w", r.source.name, err)
			}
			next := min(len(b), n+ageChunk-int((off+int64(n))%ageChunk))
			clear(b[n:next])
			n = next
		}
		b, off = b[n:], off+int64(n)
	}
	return err
}

// table returns the entries of a pack. With ErrCorrupt, it returns those of the intact records.
func (c *client) table(ctx context.Context, p packID, size int64) (entries []entry, err error) {
	err = c.readPack(ctx, p, size, func(r *packReader) (err error) {
		b := make([]byte, r.plainSize-trailerLen-r.records)
		if err = r.read(b, r.records); err == nil {
			entries, err = decodeTable(b, r.records)
		}
		return err
	})
	if errors.Is(err, backend.ErrAbsent) {
		return nil, err
	}
	if errors.Is(err, backend.ErrUnreadable) {
		return nil, err // Salvage nothing, so that the next refresh reads this pack again.
	}
	if errors.Is(err, ErrCorrupt) {
		return c.download(ctx, p, size, new([]byte))
	}
	return entries, err
}

// download reads the plaintext of a pack into *buf and returns its entries. With ErrCorrupt, it
// returns those of the intact records.
func (c *client) download(ctx context.Context, p packID, size int64, buf *[]byte) (entries []entry, err error) {
	err = c.readPack(ctx, p, size, func(r *packReader) error {
		b := slices.Grow((*buf)[:0], packBuffer)
		b = slices.Grow(b, int(r.plainSize))[:r.plainSize]
		*buf = b
		err := r.read(b, 0)
		if err == nil {
			entries, err = decodeTable(b[r.records:r.plainSize-trailerLen], r.records)
		}
		if errors.Is(err, ErrCorrupt) {
			entries = salvage(b[:r.records])
		}
		return err
	})
	return entries, err
}

// salvage finds the intact records in b.
func salvage(b []byte) (entries []entry) {
	var buf []byte
	_, _ = pack.Scan(bytes.NewReader(b), 0, int64(len(b)), maxLen, func(f pack.Found) error { // reading memory cannot fail
		o := Object{chunks.Kind(f.Kind), f.ID}
		if _, err := o.decode(f.Payload, f.Zstd(), &buf); err == nil {
			entries = append(entries, entry{o, uint32(f.Offset), uint32(f.Len())})
		}
		return nil
	})
	return entries
}
