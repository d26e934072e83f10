package wire

import (
	"encoding/binary"
	"fmt"

	"github.com/lockstep-sync/lockstep/meta/history"
)

// Prescan checks, without decoding b, that it contains all the data that its msgpack headers
// declare, and that no array or map has more than limit elements. A map has two for each entry. This guards
// a decoder against input that would make it allocate far more than the input's size.
func Prescan(b []byte, limit int) error {
	for left := uint64(1); left > 0; left-- {
		if len(b) == 0 {
			return fmt.Errorf("%w: truncated msgpack value", history.ErrCorrupt)
		}
		head, payload, elements := valueHeader(b)
		if elements > uint64(limit) {
			return fmt.Errorf("%w: list of %d elements", history.ErrCorrupt, elements)
		}
		if uint64(len(b)) < uint64(head)+payload {
			return fmt.Errorf("%w: truncated msgpack value", history.ErrCorrupt)
		}
		b = b[uint64(head)+payload:]
		left += elements
	}
	return nil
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
