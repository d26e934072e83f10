package floor

import (
	"math/rand/v2"
	"runtime"

	"github.com/klauspost/compress/zstd"
)

// Chunks are content-defined, using a Gear hash, and average 64 KiB.
const (
	minChunk     = 32 << 10
	maxChunk     = 256 << 10
	boundaryBits = 15 // boundaries fall 32 KiB after minChunk on average
)

var gear = func() (g [256]uint64) {
	r := rand.New(rand.NewPCG(1, 2))
	for i := range g {
		g[i] = r.Uint64()
	}
	return g
}()

// nextBoundary returns the length of the first chunk of b. Unless b is the end of the file, it
// must have at least maxChunk bytes.
func nextBoundary(b []byte) int {
	b = b[:min(len(b), maxChunk)]
	var h uint64
	for i := minChunk; i < len(b); i++ {
		h = h<<1 + gear[b[i]]
		if h>>(64-boundaryBits) == 0 {
			return i + 1
		}
	}
	return len(b)
}

// The constructors cannot fail with these options.
var (
	encoder, _ = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderCRC(false),
		zstd.WithEncoderConcurrency(runtime.GOMAXPROCS(0)), zstd.WithWindowSize(maxChunk), zstd.WithSingleSegment(true))
	decoder, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(runtime.GOMAXPROCS(0)))
)
