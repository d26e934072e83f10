package chunks

import (
	"sync"

	"github.com/lockstep-sync/lockstep/chunks/pack"
)

// A batchEntry describes one record in a batch.
type batchEntry struct {
	key
	packEntry // off is relative to the batch
}

// A batch accumulates records for a single write.
type batch struct {
	buf  []byte
	objs []batchEntry
}

// batches pools batches, whose buffers grow to a few hundred KB.
var batches = sync.Pool{New: func() any { return new(batch) }}

// maxPooled is the capacity in bytes above which a batch is not reused.
const maxPooled = 2 << 20

func getBatch() *batch { return batches.Get().(*batch) }

func putBatch(b *batch) {
	if cap(b.buf) <= maxPooled {
		b.reset()
		batches.Put(b)
	}
}

// copy appends an already encoded record.
func (b *batch) copy(r pack.Record, payload []byte) {
	start := len(b.buf)
	b.buf = append(b.buf, make([]byte, pack.RecordHeaderLen)...)
	b.buf = append(b.buf, payload...)
	r.Put(b.buf[start:])
	b.objs = append(b.objs, batchEntry{key{Kind(r.Kind), r.ID}, packEntry{off: uint32(start), stored: r.Stored, raw: r.Raw, flags: r.Flags}})
}

func (b *batch) reset() {
	b.buf = b.buf[:0]
	b.objs = b.objs[:0]
}

// has reports whether the batch contains k. Batches are small enough for a linear search.
func (b *batch) has(k key) bool {
	for i := range b.objs {
		if b.objs[i].key == k {
			return true
		}
	}
	return false
}

// add appends a record for an object, compressing it if that pays off. g may be nil.
func (b *batch) add(k key, data []byte, g *compressProbe) {
	start := len(b.buf)
	var hdr [pack.RecordHeaderLen]byte
	b.buf = append(b.buf, hdr[:]...)
	shrunk := false
	if g.shouldTry() {
		b.buf, shrunk = compress(b.buf, data)
		g.record(shrunk)
	}
	rec := pack.Record{Kind: uint8(k.kind), Raw: uint32(len(data)), ID: k.id}
	if shrunk {
		rec.Flags = pack.FlagZstd
	} else {
		b.buf = append(b.buf, data...)
	}
	payload := b.buf[start+pack.RecordHeaderLen:]
	rec.Stored = uint32(len(payload))
	rec.Sum = pack.Checksum(payload)
	rec.Put(b.buf[start:])
	b.objs = append(b.objs, batchEntry{k, packEntry{off: uint32(start), stored: rec.Stored, raw: rec.Raw, flags: rec.Flags}})
}
