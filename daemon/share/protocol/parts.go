package protocol

import (
	"context"
	"encoding/binary"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/network/peers"
)

// A CompressedReader is an Owner that can supply parts in the compressed form in which they are stored. This spares
// the member from decompressing and recompressing them for each guest. If an Owner implements it, Serve calls
// ReadCompressed instead of Read.
type CompressedReader interface {
	// ReadCompressed is like Owner.Read, but also passes each part's uncompressed size to got. If data is shorter than
	// size, data is a zstd frame, and must be at least MinSaving bytes shorter.
	ReadCompressed(ctx context.Context, parts []Part, got func(i int, data []byte, size int) error) error
}

// indexFrame is the header of a zstd frame that holds two uncompressed bytes. The payload of a kindPart frame is the
// part followed by its two-byte index. When the part is already compressed, wrapping the index in this second zstd
// frame makes the whole payload valid zstd without recompressing the part.
const indexFrame = "\x28\xb5\x2f\xfd\x20\x02\x11\x00\x00"

// MinSaving is how many bytes shorter than the original a compressed part must be. The receiver decompresses a payload
// only if it is shorter than its declared size, and that must still hold once indexFrame is added.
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
