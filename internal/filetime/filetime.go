// Package filetime represents modification times. Filesystems hold dates that do not fit in 64 bits
// of nanoseconds, and a [time.Time] cannot be compared with ==.
package filetime

import (
	"cmp"
	"time"
)

// Time is an instant with the range of a POSIX timespec. The zero Time is the start of 1970.
type Time struct {
	Seconds int64
	Nanos   uint32 // less than 1e9
}

// Of converts t.
func Of(t time.Time) Time { return Time{t.Unix(), uint32(t.Nanosecond())} }

// Unix is like [time.Unix].
func Unix(sec, nsec int64) Time { return Of(time.Unix(sec, nsec)) }

// Time converts t. It clamps t to the years 1 to 9999, which JSON can encode in any time zone.
func (t Time) Time() time.Time {
	const first, last = -62135510400, 253402214399
	return time.Unix(min(max(t.Seconds, first), last), int64(t.Nanos))
}

// UnixNano returns t in nanoseconds, clamped to the years 1678 to 2262.
func (t Time) UnixNano() int64 { return int64(t.Time().Sub(time.Unix(0, 0))) }

// Compare returns -1, 0 or 1 if t is before, equal to or after u.
func (t Time) Compare(u Time) int {
	return cmp.Or(cmp.Compare(t.Seconds, u.Seconds), cmp.Compare(t.Nanos, u.Nanos))
}

// IsZero reports whether t is the zero Time.
func (t Time) IsZero() bool { return t == Time{} }
