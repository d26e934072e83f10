package chunks

import (
	"hash/maphash"
	"sync/atomic"
)

// filterBits is the number of filter bits per object. It gives a false positive rate of about
// 0.1%.
const filterBits = 16

// A bloomFilter is a set of objects with false positives but no false negatives. It uses
// 256-bit blocks and sets one bit in each of a block's eight words (Putze, Sanders and Singler,
// 2007). It is safe for concurrent use.
type bloomFilter struct {
	seed   maphash.Seed
	blocks [][8]uint32
}

// salts are the odd multipliers of Apache Parquet's split block Bloom filter. Each selects the
// bit for one word.
var salts = [8]uint32{0x47b6137b, 0x44974d91, 0x8824ad5b, 0xa2b7289d, 0x705495c7, 0x2df1424b, 0x9efc4947, 0x5c6bfb31}

// newBloomFilter returns a filter sized for n objects. Adding more raises the false positive
// rate.
func newBloomFilter(n int64) *bloomFilter {
	return &bloomFilter{seed: maphash.MakeSeed(), blocks: make([][8]uint32, n*filterBits/256+64)}
}

func (f *bloomFilter) block(k key) (b *[8]uint32, h uint32) {
	sum := maphash.Comparable(f.seed, k)
	return &f.blocks[(sum>>32)*uint64(len(f.blocks))>>32], uint32(sum)
}

func (f *bloomFilter) add(k key) {
	b, h := f.block(k)
	for i, salt := range salts {
		bit := uint32(1) << (h * salt >> 27)
		if atomic.LoadUint32(&b[i])&bit == 0 { // avoid dirtying a shared cache line
			atomic.OrUint32(&b[i], bit)
		}
	}
}

func (f *bloomFilter) has(k key) bool {
	b, h := f.block(k)
	for i, salt := range salts {
		if atomic.LoadUint32(&b[i])&(1<<(h*salt>>27)) == 0 {
			return false
		}
	}
	return true
}
