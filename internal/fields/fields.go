// Package fields decodes binary records made of fixed-size fields, varints and length-prefixed
// strings. Malformed input never causes a panic or an allocation larger than the input.
package fields

import (
	"encoding/binary"
	"math"

	"github.com/lockstep-sync/lockstep/internal/filetime"
)

// Reader decodes consecutive fields from a byte slice. After a failure all reads return zero
// values, so callers need only check Done at the end. Returned slices alias the input. A Reader
// is not safe for concurrent use.
type Reader struct {
	rest []byte
	bad  bool
}

// NewReader returns a reader of b.
func NewReader(b []byte) *Reader { return &Reader{rest: b} }

// Done reports whether all reads succeeded and consumed the whole input.
func (r *Reader) Done() bool { return !r.bad && len(r.rest) == 0 }

// Bad reports whether a read has failed or Fail was called.
func (r *Reader) Bad() bool { return r.bad }

// Fail marks the input as malformed. Call it when a decoded value is invalid.
func (r *Reader) Fail() {
	r.bad = true
	r.rest = nil
}

// Len returns the number of unread bytes.
func (r *Reader) Len() int { return len(r.rest) }

// Take reads n bytes. It fails and returns nil if fewer remain.
func (r *Reader) Take(n int) []byte {
	if r.bad || n < 0 || n > len(r.rest) {
		r.Fail()
		return nil
	}
	v := r.rest[:n]
	r.rest = r.rest[n:]
	return v
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if v := r.Take(1); v != nil {
		return v[0]
	}
	return 0
}

// Copy reads len(dst) bytes into dst.
func (r *Reader) Copy(dst []byte) { copy(dst, r.Take(len(dst))) }

// Uvarint reads an unsigned varint.
func (r *Reader) Uvarint() uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 {
		r.Fail()
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// Varint reads a signed varint.
func (r *Reader) Varint() int64 {
	v, n := binary.Varint(r.rest)
	if n <= 0 {
		r.Fail()
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// Text reads a length-prefixed string of at most limit bytes.
func (r *Reader) Text(limit int) string {
	n := r.Uvarint()
	if n > uint64(limit) {
		r.Fail()
		return ""
	}
	return string(r.Take(int(n)))
}

// AppendText appends s to b, prefixed by its length as a uvarint.
func AppendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// AppendTime appends the seconds and nanoseconds of t to b.
func AppendTime(b []byte, t filetime.Time) []byte {
	return binary.AppendUvarint(binary.AppendVarint(b, t.Seconds), uint64(t.Nanos))
}

// Time is the inverse of AppendTime.
func (r *Reader) Time() filetime.Time {
	seconds, nanos := r.Varint(), r.Uvarint()
	if nanos > math.MaxUint32 {
		r.Fail()
	}
	return filetime.Time{Seconds: seconds, Nanos: uint32(nanos)}
}
