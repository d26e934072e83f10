package meta

import (
	"encoding/binary"
	"fmt"
)

// skimFrom is the length in bytes from which skim is worth its time: below it elements of one
// byte decode into no more than some megabytes.
const skimFrom = 64 << 10

// skim walks through msgpack without decoding it. It refuses a list of more than MaxChanges
// elements, or a map of as many keys and values: the decoder would make a struct of some
// hundred bytes for each before anybody could count them, and a body of some kilobytes can
// hold 16 million. It returns how many the longest has.
func skim(b []byte) (longest int, err error) {
	_, longest, err = walk(b)
	return longest, err
}

// walk is skim that returns what is behind the value.
func walk(b []byte) (rest []byte, longest int, err error) {
	for left := 1; left > 0; left-- {
		if len(b) == 0 {
			return nil, 0, fmt.Errorf("%w: cut short", ErrDamaged)
		}
		head, inside, elements := measure(b)
		if elements > MaxChanges {
			return nil, 0, fmt.Errorf("%w: list of %d elements", ErrDamaged, elements)
		}
		if uint64(len(b)) < uint64(head)+inside {
			return nil, 0, fmt.Errorf("%w: cut short", ErrDamaged)
		}
		b = b[uint64(head)+inside:]
		left += int(elements)
		longest = max(longest, int(elements))
	}
	return b, longest, nil
}

// measure reads the head of the value that b begins with: the head's length, how many bytes
// belong to the value behind it, and how many values lie in it (two for each pair of a map).
func measure(b []byte) (head int, inside, elements uint64) {
	// number reads a length of n bytes behind the type's byte; what is cut short is 0,
	// and found by the caller, for the head is longer than b.
	number := func(n int) uint64 {
		var v [8]byte
		if len(b) > n {
			copy(v[8-n:], b[1:1+n])
		}
		return binary.BigEndian.Uint64(v[:])
	}
	switch t := b[0]; {
	case t < 0x80 || t >= 0xe0: // small numbers
		return 1, 0, 0
	case t < 0x90:
		return 1, 0, 2 * uint64(t&0xf)
	case t < 0xa0:
		return 1, 0, uint64(t & 0xf)
	case t < 0xc0:
		return 1, uint64(t & 0x1f), 0
	case t < 0xc4: // nil, false, true
		return 1, 0, 0
	case t < 0xc7: // bytes
		n := 1 << (t - 0xc4)
		return 1 + n, number(n), 0
	case t < 0xca: // extensions
		n := 1 << (t - 0xc7)
		return 2 + n, number(n), 0
	case t < 0xcc: // floats
		return 1, 4 << (t - 0xca), 0
	case t < 0xd0:
		return 1, 1 << (t - 0xcc), 0
	case t < 0xd4:
		return 1, 1 << (t - 0xd0), 0
	case t < 0xd9: // extensions of fixed length
		return 2, 1 << (t - 0xd4), 0
	case t < 0xdc: // text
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
