package chunks

import (
	"context"
	"sync"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// A Packer packs chunks that the caller has already verified, combining many into one write. The first
// failure stops it and is returned by Close. It is safe for concurrent use.
type Packer struct {
	ingester *ingester
	release  func()

	mu    sync.Mutex
	batch *batch
	err   error
}

// NewPacker returns a Packer, which holds a lease until it is closed.
func (s *Store) NewPacker() *Packer {
	return &Packer{ingester: s.ingester, release: s.Lease(), batch: getBatch()}
}

// Add packs chunk d, which the caller did not find in the store. If compressed is not nil, it is the
// zstd encoding from which data was decoded, and saves compressing it again. Add retains neither.
func (p *Packer) Add(ctx context.Context, d id.Digest, data, compressed []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.err != nil:
		return
	case compressed != nil && len(compressed) < len(data):
		p.batch.copy(pack.Record{
			Kind: uint8(Chunk), Flags: pack.FlagZstd, ID: d,
			Raw: uint32(len(data)), Stored: uint32(len(compressed)), Sum: pack.Checksum(compressed),
		}, compressed)
	default:
		p.batch.add(key{Chunk, d}, data, nil)
	}
	if len(p.batch.buf) >= flushBytes {
		p.err = p.ingester.writer.flush(ctx, p.ingester.folder, p.batch)
	}
}

// Ensure packs chunk d unless a pack or clone has an intact copy.
func (p *Packer) Ensure(ctx context.Context, d id.Digest, data []byte) {
	if stored, _ := p.ingester.stored(ctx, key{Chunk, d}); !stored { // A second copy is harmless.
		p.Add(ctx, d, data, nil)
	}
}

// Close writes the remaining chunks. If it returns nil, all are readable, and durable after Store.Sync.
// No other calls may be in progress.
func (p *Packer) Close(ctx context.Context) error {
	defer p.release()
	defer putBatch(p.batch)
	if p.err != nil {
		return p.err
	}
	return p.ingester.writer.flush(ctx, p.ingester.folder, p.batch)
}
