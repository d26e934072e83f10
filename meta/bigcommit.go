package meta

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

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
