package chunks

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"
	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/chunks/cdc"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// MaxChunk is the maximum size of a chunk in bytes.
	MaxChunk = cdc.MaxChunk
	// MaxNode is the maximum size of a manifest node in bytes.
	MaxNode = 64 << 10
)

// nodeContext is the BLAKE3 key derivation context that separates node IDs from chunk IDs. It
// is part of the storage format.
const nodeContext = "lockstep 2026 manifest node v1"

// A hasher is 11 KB, so they are reused.
var (
	nodeHashers = sync.Pool{New: func() any { return blake3.NewDeriveKey(nodeContext) }}
	fileHashers = sync.Pool{New: func() any { return blake3.New() }}
)

// Sum returns the ID of data as an object of kind k, or the zero digest if k is unknown.
func Sum(k Kind, data []byte) (d id.Digest) {
	switch k {
	case Chunk:
		return id.Sum(data)
	case Node:
		h := nodeHashers.Get().(*blake3.Hasher)
		h.Reset()
		_, _ = h.Write(data)
		h.Sum(d[:0])
		nodeHashers.Put(h)
	}
	return d
}

// Verify returns an error matching ErrCorrupt unless data is the content of object d.
func Verify(k Kind, d id.Digest, data []byte) error {
	if len(data) == 0 || len(data) > k.MaxLen() || Sum(k, data) != d {
		return fmt.Errorf("%s %s: %w: content (%d bytes) does not match the hash", k, d.Short(), ErrCorrupt, len(data))
	}
	return nil
}

// zeroChunks maps the IDs of the zero chunks to their lengths. A long run of zeros splits into
// chunks of its class's maximum size. Every node knows these chunks, so they are never stored.
// This is part of the storage format.
var zeroChunks = sync.OnceValue(func() map[id.Digest]int {
	m := make(map[id.Digest]int)
	for _, size := range []int64{0, 1 << 62} {
		n := cdc.For(size).Max
		m[id.Sum(make([]byte, n))] = n
	}
	return m
})

// zeroIDs is the inverse of zeroChunks.
var zeroIDs = sync.OnceValue(func() map[int]id.Digest {
	m := make(map[int]id.Digest)
	for d, n := range zeroChunks() {
		m[n] = d
	}
	return m
})

// IsZero reports whether chunk d of n bytes is a zero chunk, which can be written as a hole. It
// does not recognize the shorter chunk at the end of a run of zeros.
func IsZero(d id.Digest, n int) bool { m, ok := zeroChunks()[d]; return ok && m == n }

// The encoder and decoder are shared. Each serves up to GOMAXPROCS calls concurrently.
var (
	encoder = sync.OnceValue(func() *zstd.Encoder {
		e, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderCRC(false),
			zstd.WithEncoderConcurrency(runtime.GOMAXPROCS(0)), zstd.WithWindowSize(256<<10), zstd.WithSingleSegment(true))
		if err != nil {
			panic(err) // the options are constant
		}
		return e
	})
	decoder = sync.OnceValue(func() *zstd.Decoder {
		d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(runtime.GOMAXPROCS(0)), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxMemory(MaxChunk), zstd.WithDecodeAllCapLimit(true))
		if err != nil {
			panic(err)
		}
		return d
	})
)

// minCompress is the size in bytes below which zstd's frame overhead outweighs any saving.
const minCompress = 64

// compress appends the zstd encoding of data to dst if that saves at least a sixteenth.
// Otherwise it returns dst unchanged and false.
func compress(dst, data []byte) ([]byte, bool) {
	if len(data) < minCompress {
		return dst, false
	}
	if len(data) <= 2*sampleBytes && LooksIncompressible(data) {
		return dst, false
	}
	out := encoder().EncodeAll(data, dst)
	if len(out)-len(dst) > len(data)-len(data)/16 {
		return dst, false
	}
	return out, true
}

// Compress returns data compressed in the form that Decode accepts. It returns false if
// compression saves less than a sixteenth.
func Compress(data []byte) ([]byte, bool) { return compress(nil, data) }

const (
	// LooksIncompressible samples evenly spaced pieces, up to 2 KiB in total. That is enough to
	// estimate the collision rate of random bytes to within 1%.
	samplePieces = 16
	samplePiece  = 128
	sampleBytes  = samplePieces * samplePiece
	// minSample is the size below which the estimate is too uncertain.
	minSample = 4 * samplePiece
)

// LooksIncompressible reports whether a sample of data has the uniform byte distribution of
// compressed, encrypted or random data. It takes 1-2 µs, compared with about 300 µs to
// compress a chunk of text. It does not detect repetitions of random data.
func LooksIncompressible(data []byte) bool {
	if len(data) < minSample {
		return false
	}
	var count [256]int
	pieces := min(samplePieces, len(data)/samplePiece)
	n, step := pieces*samplePiece, (len(data)-samplePiece)/(pieces-1)
	for i := range pieces {
		for _, b := range data[i*step : i*step+samplePiece] {
			count[b]++
		}
	}
	// Uniform data has n*(n-1)/256 ordered pairs of equal bytes. Up to 15% more corresponds to
	// a Rényi entropy of 7.8 bits per byte, which is a lower bound on the Shannon entropy.
	pairs := 0
	for _, c := range count {
		pairs += c * (c - 1)
	}
	return pairs*256 < n*(n-1)*115/100
}

// decompress appends the decompressed data to dst. It fails rather than produce more than n
// bytes, whatever the frame header claims.
func decompress(dst, data []byte, n int) ([]byte, error) {
	if cap(dst)-len(dst) < n {
		dst = append(make([]byte, 0, len(dst)+n), dst...)
	}
	out, err := decoder().DecodeAll(data, dst[:len(dst):len(dst)+n])
	if err != nil {
		return dst, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return dst[:len(out)], nil // keep the full capacity for reuse
}

// Decode decompresses and verifies object d as returned by Store.Raw. n is the uncompressed
// length, or 0 if unknown. The result aliases data if that was not compressed, and otherwise
// uses buf if it is large enough.
func Decode(k Kind, d id.Digest, data []byte, zstd bool, n int, buf []byte) ([]byte, error) {
	limit := k.MaxLen()
	if n < 0 || n > limit {
		return nil, fmt.Errorf("%s %s: %w: %d bytes long", k, d.Short(), ErrCorrupt, n)
	}
	if n == 0 {
		n = limit
	}
	if zstd {
		out, err := decompress(buf[:0], data, n)
		if err != nil {
			return nil, fmt.Errorf("%s %s: %w", k, d.Short(), err)
		}
		data = out
	}
	return data, Verify(k, d, data)
}

// A compressProbe avoids compressing incompressible files. After four consecutive chunks fail
// to shrink, only every eighth is tried. A nil probe always tries.
type compressProbe struct{ misses, calls atomic.Uint32 }

func (g *compressProbe) shouldTry() bool {
	return g == nil || g.misses.Load() < 4 || g.calls.Add(1)%8 == 0
}

func (g *compressProbe) record(shrunk bool) {
	if g == nil {
		return
	}
	if shrunk {
		g.misses.Store(0)
	} else {
		g.misses.Add(1)
	}
}
