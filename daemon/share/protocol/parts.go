package protocol

import (
	"context"
	"encoding/binary"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/network/peers"
)

// A CompressedReader is an Owner that can supply parts as they are stored, which spares a member from
// compressing them again for each guest. Serve uses it in place of Owner.Read.
type CompressedReader interface {
	// ReadCompressed is like Owner.Read, and also passes each part's size. If data is shorter than that, it is
	// a zstd frame, and must be shorter by at least MinSaving.
	ReadCompressed(ctx context.Context, parts []Part, got func(i int, data []byte, size int) error) error
}

// indexFrame is the start of a zstd frame with one uncompressed block, which is the index of a part.
const indexFrame = "\x28\xb5\x2f\xfd\x20\x02\x11\x00\x00"

// MinSaving is the number of bytes that a compressed part must save.
const MinSaving = len(indexFrame) + 1

// A partWriter sends the answer to a read. It is safe for concurrent use.
type partWriter struct {
	link *link
	up   peers.Limit

	mu      sync.Mutex // guards payload
	payload []byte
}

func (w *partWriter) answer(ctx context.Context, owner Owner, parts []Part) error {
	if reader, ok := owner.(CompressedReader); ok {
		return reader.ReadCompressed(ctx, parts, func(i int, data []byte, size int) error { return w.write(ctx, i, data, size) })
	}
	return owner.Read(ctx, parts, func(i int, data []byte) error { return w.write(ctx, i, data, len(data)) })
}

func (w *partWriter) write(ctx context.Context, i int, data []byte, size int) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := context.Cause(ctx); err != nil {
		return err
	}
	w.payload = append(w.payload[:0], data...)
	if len(data) < size {
		w.payload = append(w.payload, indexFrame...)
	}
	w.payload = binary.BigEndian.AppendUint16(w.payload, uint16(i))
	return w.link.queueSized(kindPart, w.payload, size+indexSize, w.up)
}
