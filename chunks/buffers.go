package chunks

import (
	"sync"
)

// bufPools has buffers for a small file, a chunk of the small class and a block of each class.
var bufPools = [...]struct {
	size int
	pool sync.Pool
}{{size: 64 << 10}, {size: 256 << 10}, {size: blockBytes + 256<<10}, {size: 2 * MaxChunk}}

// getBuf returns a buffer of at least n bytes. Release it with putBuf.
func getBuf(n int) *[]byte {
	for i := range bufPools {
		if p := &bufPools[i]; n <= p.size {
			if b, ok := p.pool.Get().(*[]byte); ok {
				return b
			}
			b := make([]byte, p.size)
			return &b
		}
	}
	b := make([]byte, n)
	return &b
}

func putBuf(b *[]byte) {
	for i := range bufPools {
		if p := &bufPools[i]; len(*b) == p.size {
			p.pool.Put(b)
		}
	}
}

// payloads pools buffers for compressed payloads.
var payloads = sync.Pool{New: func() any { return new([]byte) }}

// grow returns a slice of n bytes, reusing buf if it is large enough.
func grow(buf []byte, n int) []byte {
	if cap(buf) >= n {
		return buf[:n]
	}
	return make([]byte, n)
}
