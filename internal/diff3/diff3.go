// Package diff3 implements a conservative, line-based three-way merge.
//
// A merge is clean only if every shortest diff gives the same result. Clean merges match git
// merge-file byte for byte, but Git also accepts some ambiguous cases that this package
// rejects.
package diff3

import "bytes"

// Input limits. A merge at all three limits takes about 80 MB and one second.
const (
	// MaxSize is the maximum size of each input in bytes.
	MaxSize = 4 << 20
	// maxLines is how many lines a text may have.
	maxLines = 1 << 18
	// maxEdits limits the lines inserted or deleted on each side. Memory use is quadratic in
	// it.
	maxEdits = 2000
)

// Merge combines the changes from base to ours and from base to theirs. It returns nil, false
// if the sides may have changed the same or adjacent lines differently, or if an input contains
// NUL or exceeds the limits. Line endings are significant.
//
// The algorithm is from Khanna, Kunal and Pierce, "A Formal Investigation of Diff3" (2007),
// except that a line counts as unchanged only if all shortest diffs agree.
func Merge(base, ours, theirs []byte) (merged []byte, clean bool) {
	return combine(base, ours, theirs, nil)
}

// combine is Merge, but if m is not nil, it marks overlapping changes instead of giving up. It
// returns nil, false only if it gives up.
func combine(base, ours, theirs []byte, m *marker) (merged []byte, clean bool) {
	names := make(map[string]int32)
	var t [3]text
	for i, b := range [][]byte{base, ours, theirs} {
		var ok bool
		if t[i], ok = split(b, names); !ok {
			return nil, false
		}
	}
	left, ok := changes(t[0].ids, t[1].ids)
	if !ok {
		return nil, false
	}
	right, ok := changes(t[0].ids, t[2].ids)
	if !ok {
		return nil, false
	}
	return merge(t[0], t[1], t[2], left, right, m)
}

// text is an input split into lines. Equal lines have equal ids, and ends holds each line's end
// offset.
type text struct {
	bytes []byte
	ids   []int32
	ends  []int
}

func split(b []byte, names map[string]int32) (t text, ok bool) {
	if len(b) > MaxSize || bytes.IndexByte(b, 0) >= 0 {
		return t, false
	}
	t.bytes = b
	for at := 0; at < len(b); {
		end := len(b)
		if i := bytes.IndexByte(b[at:], '\n'); i >= 0 {
			end = at + i + 1
		}
		if len(t.ids) == maxLines {
			return t, false
		}
		n, known := names[string(b[at:end])]
		if !known {
			n = int32(len(names))
			names[string(b[at:end])] = n
		}
		t.ids = append(t.ids, n)
		t.ends = append(t.ends, end)
		at = end
	}
	return t, true
}

// lines returns the bytes of the lines from..to-1.
func (t text) lines(from, to int) []byte {
	start, end := 0, 0
	if from > 0 {
		start = t.ends[from-1]
	}
	if to > 0 {
		end = t.ends[to-1]
	}
	return t.bytes[start:end]
}

// change replaces lines [from, to) of the base with lines [start, end) of a side.
type change struct{ from, to, start, end int }

// side holds one side's remaining changes and its current line offset from the base.
type side struct {
	text
	next  []change
	shift int
}

// consume advances past the changes that start at or before base line to, and returns the
// extended end of the region.
func (s *side) consume(to int) (end int, took bool) {
	for len(s.next) > 0 && s.next[0].from <= to {
		c := s.next[0]
		to, took = max(to, c.to), true
		s.next = s.next[1:]
		s.shift = c.end - c.to
	}
	return to, took
}

// merge applies both lists of changes to base. Changes that touch must produce identical text,
// or else m marks them.
func merge(base, ours, theirs text, left, right []change, m *marker) (merged []byte, clean bool) {
	clean = true
	a, b := side{text: ours, next: left}, side{text: theirs, next: right}
	out := make([]byte, 0, len(ours.bytes)+max(0, len(theirs.bytes)-len(base.bytes)))
	at := 0
	for len(a.next) > 0 || len(b.next) > 0 {
		from := len(base.ids)
		for _, s := range []side{a, b} {
			if len(s.next) > 0 {
				from = min(from, s.next[0].from)
			}
		}
		out = append(out, base.lines(at, from)...)
		inA, inB := from+a.shift, from+b.shift
		to, byA, byB := from, false, false
		for more := true; more; { // Overlaps can chain between the sides.
			var tookA, tookB bool
			to, tookA = a.consume(to)
			to, tookB = b.consume(to)
			byA, byB, more = byA || tookA, byB || tookB, tookA || tookB
		}
		mine, other := a.lines(inA, to+a.shift), b.lines(inB, to+b.shift)
		switch {
		case !byB, byA && bytes.Equal(mine, other):
			out = append(out, mine...)
		case !byA:
			out = append(out, other...)
		case m == nil:
			return nil, false
		default:
			out = m.appendOverlap(out, mine, other)
			clean = false
		}
		at = to
	}
	return append(out, base.lines(at, len(base.ids))...), clean
}
