package wire

import (
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/meta/history"
)

// Fixed is the set of array types that are encoded as byte strings.
type Fixed interface {
	~[8]byte | ~[16]byte | ~[32]byte
}

// PutFixed returns a as a slice. It returns nil for the zero value so that omitempty applies.
func PutFixed[T Fixed](a T) []byte {
	var zero T
	if a == zero {
		return nil
	}
	out := make([]byte, len(a))
	for i := range len(a) {
		out[i] = a[i]
	}
	return out
}

// GetFixed is the inverse of PutFixed. b must be empty or have exactly the length of T.
func GetFixed[T Fixed](b []byte) (a T, err error) {
	if len(b) == 0 {
		return a, nil
	}
	if len(b) != len(a) {
		return a, fmt.Errorf("%w: invalid length %d for %T", history.ErrCorrupt, len(b), a)
	}
	for i := range len(a) {
		a[i] = b[i]
	}
	return a, nil
}

// Nanos returns t in Unix nanoseconds, mapping the zero time to 0.
func Nanos(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}

// FromNanos is the inverse of Nanos. The result is in UTC.
func FromNanos(n int64) time.Time {
	if n == 0 {
		return time.Time{}
	}
	return time.Unix(0, n).UTC()
}

// BytesOrNil returns s as a byte slice, or nil if s is empty.
func BytesOrNil[S ~string](s S) []byte {
	if s == "" {
		return nil
	}
	return []byte(s)
}
