package meta

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// errLayout is returned for a commit that is laid out otherwise than encodeCommand does. Logs may hold such
// ones, so they are decoded as a whole.
var errLayout = errors.New("not laid out as this program does")

// readCommit decodes a large commit change by change, and gives each to take: a list of what msgpack
// holds of them would take three times the commit's bytes, beside what they become. Changes of
// the commit that it returns is nil.
func readCommit(data []byte, take func(Change)) (CommitCmd, error) {
	before, list, after, ok := aroundChanges(data)
	if !ok {
		return CommitCmd{}, errLayout
	}
	var w wireCommit
	if err := unpack(slices.Concat(before, []byte{0x90}, after), &w); err != nil { // with an empty list
		return CommitCmd{}, err
	}
	c, err := fromWireCommit(&w)
	if err != nil {
		return CommitCmd{}, fmt.Errorf("decode %T: %w", c, err)
	}
	c.Changes = nil
	d := unpackers.Get().(*codec.Decoder)
	head, _, n := measure(list)
	list = list[head:]
	for i := range n {
		rest, _, err := walk(list)
		if err != nil {
			return CommitCmd{}, err
		}
		var x wireChange
		one := list[:len(list)-len(rest)]
		if unpackWith(d, one, &x) != nil {
			x = wireChange{}
			if err := unpack(one, &x); err != nil { // which tells what is newer
				return CommitCmd{}, fmt.Errorf("change %d: %w", i, err)
			}
		}
		ch, err := fromWireChange(&x)
		if err != nil {
			return CommitCmd{}, fmt.Errorf("decode %T: change %d: %w", c, i, err)
		}
		take(ch)
		list = rest
	}
	d.ResetBytes(nil)
	unpackers.Put(d)
	return c, nil
}

// aroundChanges finds the list of changes in a commit's or an outcome's msgpack, a map with keys of one letter.
func aroundChanges(data []byte) (before, list, after []byte, ok bool) {
	if len(data) == 0 || data[0]&0xf0 != 0x80 {
		return nil, nil, nil, false
	}
	b := data[1:]
	for range data[0] & 0xf {
		if len(b) < 3 || b[0] != 0xa1 {
			return nil, nil, nil, false
		}
		value := b[2:]
		rest, _, err := walk(value)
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
