// Package cdc implements content-defined chunking. It uses FastCDC with normalized chunking,
// rolling two bytes per step (Xia et al., "The Design of Fast Content-Defined Chunking for Data
// Deduplication Based Storage Systems", IEEE TPDS 2020).
//
// A boundary depends only on the preceding 64 bytes, the distance from the previous boundary
// and the file's size class. All nodes therefore split equal files identically, and boundaries
// resynchronize soon after an insertion.
//
// The gear table, masks and size classes are part of the storage format. Changing them would
// prevent deduplication against all existing data. All functions are safe for concurrent use.
package cdc

import (
	"bytes"
	"encoding/binary"

	"github.com/zeebo/blake3"
)

// seed is the BLAKE3 key derivation context that generates the gear table. It must never
// change.
const seed = "lockstep 2026 chunk gear table v1"

// window is the number of bytes that affect a 64-bit gear hash.
const window = 64

// gear is the hash table. gear2 is gear shifted left by one bit, for the first byte of each
// pair.
var gear, gear2 = tables()

func tables() (g, g2 [256]uint64) {
	h := blake3.NewDeriveKey(seed)
	var b [256 * 8]byte
	_, _ = h.Digest().Read(b[:]) // never fails
	for i := range g {
		g[i] = binary.LittleEndian.Uint64(b[8*i:])
		g2[i] = g[i] << 1
	}
	return g, g2
}

// A Class is a set of chunking parameters. Use For to obtain one.
type Class struct {
	// Min, Avg and Max are the sizes of chunks in bytes. Only the last chunk of a
	// file may be shorter than Min. In random data the mean is about Avg.
	Min, Avg, Max int
	// strict is the mask used below Avg and loose the one used above it. They have log2(Avg)+2
	// and log2(Avg)-2 bits, which concentrates sizes around Avg (normalization level 2).
	strict, loose uint64
}

// MaxChunk is the maximum chunk size of any class, in bytes.
const MaxChunk = 4 << 20

// largeFile is the file size above which the large class is used. A file of this size has about
// 260,000 small chunks. There is only one threshold because a file that crosses it is rechunked
// completely.
const largeFile = 16 << 30

var (
	small = newClass(16)
	large = newClass(20)
)

// For returns the class for a file of size bytes. Up to 16 GiB, chunks are 16 to 256 KiB and
// average 64 KiB. Above that, they are 256 KiB to 4 MiB and average 1 MiB.
func For(size int64) Class {
	if size <= largeFile {
		return small
	}
	return large
}

// newClass returns the class with an average size of 1<<bits. The masks select high bits, which
// depend on the most input. They omit the top bit because scan shifts them left by one.
func newClass(bits int) Class {
	mask := func(n int) uint64 { return (1<<n - 1) << (63 - n) }
	return Class{
		Min: 1 << (bits - 2), Avg: 1 << bits, Max: 1 << (bits + 2),
		strict: mask(bits + 2), loose: mask(bits - 2),
	}
}

// Cut returns the length of the first chunk of b, which must contain the rest of the file or at
// least Max bytes. It returns 0 only if b is empty.
func (c Class) Cut(b []byte) int {
	if len(b) <= c.Min {
		return len(b)
	}
	if len(b) > c.Max {
		b = b[:c.Max]
	}
	if len(b) == c.Max && Zeros(b) {
		// A run of zeros contains no boundary; see TestConstantRunsNeverCutEarly.
		return c.Max
	}
	var h uint64
	for _, x := range b[c.Min-window : c.Min] {
		h = h<<1 + gear[x]
	}
	mid := min(c.Avg, len(b))
	n, h := scan(b[c.Min:mid], h, c.strict)
	if n > 0 {
		return c.Min + n
	}
	n, _ = scan(b[mid:], h, c.loose)
	if n > 0 {
		return mid + n
	}
	return len(b)
}

// scan rolls the hash h over b. It returns the offset of the first boundary, or 0 if there is
// none, and the final hash.
func scan(b []byte, h, mask uint64) (int, uint64) {
	mask2 := mask << 1
	i := 0
	for ; i+1 < len(b); i += 2 {
		h = h<<2 + gear2[b[i]]
		if h&mask2 == 0 {
			return i + 1, h
		}
		h += gear[b[i+1]]
		if h&mask == 0 {
			return i + 2, h
		}
	}
	if i < len(b) {
		h = h<<1 + gear[b[i]]
		if h&mask == 0 {
			return i + 1, h
		}
	}
	return 0, h
}

// zeros lets Zeros use the vectorized bytes.Equal.
var zeros [64 << 10]byte

// Zeros reports whether b contains only zero bytes. It rejects most other input in constant
// time.
func Zeros(b []byte) bool {
	if len(b) == 0 {
		return true
	}
	if b[0] != 0 || b[len(b)-1] != 0 || b[len(b)/2] != 0 {
		return false
	}
	for len(b) > len(zeros) {
		if !bytes.Equal(b[:len(zeros)], zeros[:]) {
			return false
		}
		b = b[len(zeros):]
	}
	return bytes.Equal(b, zeros[:len(b)])
}
