package meta

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// prescanThreshold is the command size in bytes from which prescan is used. Smaller commands
// cannot decode to more than a few megabytes.
const prescanThreshold = 64 << 10

// prescan checks the structure of a msgpack value without decoding it and returns the element
// count of its largest array or map. It rejects counts above MaxChanges. Without this check, a
// few compressed kilobytes could make the decoder allocate 16 million structs.
func prescan(b []byte) (longest int, err error) {
	_, longest, err = skipValue(b)
	return longest, err
}

// skipValue is like prescan but also returns the bytes that follow the value.
func skipValue(b []byte) (rest []byte, longest int, err error) {
	for left := 1; left > 0; left-- {
		if len(b) == 0 {
			return nil, 0, fmt.Errorf("%w: truncated msgpack value", ErrCorrupt)
		}
		head, payload, elements := valueHeader(b)
		if elements > MaxChanges {
			return nil, 0, fmt.Errorf("%w: list of %d elements", ErrCorrupt, elements)
		}
		if uint64(len(b)) < uint64(head)+payload {
			return nil, 0, fmt.Errorf("%w: truncated msgpack value", ErrCorrupt)
		}
		b = b[uint64(head)+payload:]
		left += int(elements)
		longest = max(longest, int(elements))
	}
	return b, longest, nil
}

// valueHeader parses the header of the msgpack value at the start of b. It returns the lengths
// in bytes of the header and payload, and the number of nested values (two per map entry).
func valueHeader(b []byte) (head int, payload, elements uint64) {
	// number reads the n-byte length that follows the type byte. It returns 0 if b is
	// truncated, which the caller detects because the header is longer than b.
	number := func(n int) uint64 {
		var v [8]byte
		if len(b) > n {
			copy(v[8-n:], b[1:1+n])
		}
		return binary.BigEndian.Uint64(v[:])
	}
	switch t := b[0]; {
	case t < 0x80 || t >= 0xe0: // fixint
		return 1, 0, 0
	case t < 0x90:
		return 1, 0, 2 * uint64(t&0xf)
	case t < 0xa0:
		return 1, 0, uint64(t & 0xf)
	case t < 0xc0:
		return 1, uint64(t & 0x1f), 0
	case t < 0xc4: // nil, false, true
		return 1, 0, 0
	case t < 0xc7: // bin
		n := 1 << (t - 0xc4)
		return 1 + n, number(n), 0
	case t < 0xca: // ext
		n := 1 << (t - 0xc7)
		return 2 + n, number(n), 0
	case t < 0xcc: // float
		return 1, 4 << (t - 0xca), 0
	case t < 0xd0:
		return 1, 1 << (t - 0xcc), 0
	case t < 0xd4:
		return 1, 1 << (t - 0xd0), 0
	case t < 0xd9: // fixext
		return 2, 1 << (t - 0xd4), 0
	case t < 0xdc: // str
		n := 1 << (t - 0xd9)
		return 1 + n, number(n), 0
	case t < 0xde:
		n := 2 << (t - 0xdc)
		return 1 + n, 0, number(n)
	default:
		n := 2 << (t - 0xde)
		return 1 + n, 0, 2 * number(n)
	}
}

// errLayout means that a commit is not in the layout that encodeCommand produces and cannot be
// streamed. Old logs may contain such commits, so decodeCommand falls back to decoding them in
// one piece.
var errLayout = errors.New("non-canonical encoding")

// streamCommit decodes a commit one change at a time, passing each to yield, and returns the
// commit with Changes set to nil. This avoids an intermediate []wireChange, which would take
// three times the encoded size.
func streamCommit(data []byte, yield func(Change)) (CommitCmd, error) {
	before, list, after, ok := splitChanges(data)
	if !ok {
		return CommitCmd{}, errLayout
	}
	var w wireCommit
	if err := unpack(slices.Concat(before, []byte{0x90}, after), &w); err != nil { // 0x90 is an empty array
		return CommitCmd{}, err
	}
	c, err := fromWireCommit(&w)
	if err != nil {
		return CommitCmd{}, fmt.Errorf("decode %T: %w", c, err)
	}
	c.Changes = nil
	d := unpackers.Get().(*codec.Decoder)
	head, _, n := valueHeader(list)
	list = list[head:]
	for i := range n {
		rest, _, err := skipValue(list)
		if err != nil {
			return CommitCmd{}, err
		}
		var x wireChange
		one := list[:len(list)-len(rest)]
		if unpackWith(d, one, &x) != nil {
			x = wireChange{}
			if err := unpack(one, &x); err != nil { // unpack detects ErrNewer
				return CommitCmd{}, fmt.Errorf("change %d: %w", i, err)
			}
		}
		ch, err := fromWireChange(&x)
		if err != nil {
			return CommitCmd{}, fmt.Errorf("decode %T: change %d: %w", c, i, err)
		}
		yield(ch)
		list = rest
	}
	d.ResetBytes(nil)
	unpackers.Put(d)
	return c, nil
}

// splitChanges splits an encoded commit or outcome around its array of changes. It reports
// false unless data is a small map with one-letter keys and exactly one such array.
func splitChanges(data []byte) (before, list, after []byte, ok bool) {
	if len(data) == 0 || data[0]&0xf0 != 0x80 {
		return nil, nil, nil, false
	}
	b := data[1:]
	for range data[0] & 0xf {
		if len(b) < 3 || b[0] != 0xa1 {
			return nil, nil, nil, false
		}
		value := b[2:]
		rest, _, err := skipValue(value)
		if err != nil {
			return nil, nil, nil, false
		}
		if b[1] == 'c' {
			if t := value[0]; list != nil || t&0xf0 != 0x90 && t != 0xdc && t != 0xdd {
				return nil, nil, nil, false
			}
			before, list, after = data[:len(data)-len(value)], value[:len(value)-len(rest)], rest
		}
		b = rest
	}
	return before, list, after, list != nil
}
