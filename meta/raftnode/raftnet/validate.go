package raftnet

import (
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// MaxAppend is the maximum number of entries in one AppendEntries request or apply batch.
	// It limits a request to 8 MiB. Larger ones would starve heartbeats on slow links.
	MaxAppend = 32
	// MaxField is the maximum length in bytes of one string in a message. It fits the largest
	// log entry plus Raft's overhead. Raising meta.MaxEntry or MaxAppend raises these limits,
	// and older nodes then reject the larger messages.
	MaxField = meta.MaxEntry + 16<<10
	// maxRequest and maxResponse limit the total length in bytes of the strings in a message.
	maxRequest  = (MaxAppend + 1) * MaxField
	maxResponse = 16 << 10
	// largeRequest is the size in bytes above which a request counts against maxLarge.
	largeRequest = 256 << 10
	// maxValues limits the number of values in a message. Raft sends 12 per entry and about 20
	// more.
	maxValues = 64 * MaxAppend
	// maxNesting allows a message, its entry list, an entry and one spare level.
	maxNesting = 4
	// maxKey is the maximum length in bytes of a field name, that of a msgpack fixstr. Raft's
	// longest has 18.
	maxKey = 31
)

// The msgpack type bytes that Raft's encoder emits, apart from the "fix" formats.
const (
	headNil, headFalse, headTrue = 0xc0, 0xc2, 0xc3
	headUint8, headInt64         = 0xcc, 0xd3
	headString16, headString32   = 0xda, 0xdb
	headArray16, headArray32     = 0xdc, 0xdd
	headMap16, headMap32         = 0xde, 0xdf
)

// Request type bytes of raft.NetworkTransport. An InstallSnapshot request is followed by the
// raw snapshot.
const installSnapshotType, maxRequestType = 2, 4

// streamValidator scans the bytes that Raft's transport is about to decode and rejects messages
// that no well-behaved node sends. The decoder trusts declared lengths, so a short message
// could otherwise make it allocate gigabytes.
//
// The validator must agree with the decoder on where each message ends. It therefore accepts
// only the subset of msgpack that Raft's encoder emits. FuzzStreamValidator compares the two.
type streamValidator struct {
	responses bool // the stream carries responses, which have no leading type byte

	open    [maxNesting]container
	depth   int
	values  int // values still allowed in this message
	bytes   int // string bytes still allowed in this message
	request byte
	started bool // the request's type byte has been read

	head       byte // msgpack type byte of the current value
	numberLeft int  // unread bytes of number
	number     uint64

	stringLeft int // unread bytes of the current string
	key        [maxKey]byte
	keyLen     int
	isKey      bool  // the current string is a map key
	snapshot   int64 // declared snapshot size; after the request, its unread bytes
}

// container is an unfinished array or map. Map keys count as values.
type container struct {
	left  int
	isMap bool
}

func newStreamValidator(responses bool) *streamValidator {
	b := &streamValidator{responses: responses}
	b.next()
	return b
}

// next resets the limits for a new message.
func (b *streamValidator) next() {
	b.values = maxValues
	b.bytes = maxRequest
	b.started = b.responses
	if b.responses {
		b.bytes = maxResponse
	}
}

// large reports whether the current message is a request larger than largeRequest.
func (b *streamValidator) large() bool { return !b.responses && b.bytes < maxRequest-largeRequest }

// check consumes the next bytes of the stream and returns how many of them are safe to decode.
// After an error the stream must be closed.
func (b *streamValidator) check(p []byte) (good int, err error) {
	for good < len(p) {
		rest := p[good:]
		switch {
		case b.stringLeft > 0:
			n, err := b.read(rest[:min(b.stringLeft, len(rest))])
			good += n
			if err != nil {
				return good, err
			}
		case !b.started && b.snapshot > 0:
			n := min(b.snapshot, int64(len(rest)))
			b.snapshot -= n
			good += int(n)
		default:
			if err := b.step(rest[0]); err != nil {
				return good, err
			}
			good++
		}
	}
	return good, nil
}

// step consumes one byte outside a string.
func (b *streamValidator) step(c byte) error {
	switch {
	case !b.started:
		if c > maxRequestType {
			return fmt.Errorf("bad message: unknown request %d", c)
		}
		b.request = c
		b.started = true
		b.snapshot = 0
		return nil
	case b.numberLeft > 0:
		b.number = b.number<<8 | uint64(c)
		b.numberLeft--
		if b.numberLeft > 0 {
			return nil
		}
		return b.endNumber()
	}
	b.head = c
	b.number = 0
	validKey := c > 0xa0 && c <= 0xbf // a short string; an empty key would panic the decoder
	if b.atKey() && !validKey {
		return fmt.Errorf("bad message: invalid key type %#x", c)
	}
	switch {
	case c <= 0x7f || c >= 0xe0:
		return b.integer(int64(int8(c)))
	case c <= 0x8f:
		return b.container(uint64(c&0x0f), true)
	case c <= 0x9f:
		return b.container(uint64(c&0x0f), false)
	case c <= 0xbf:
		return b.string(uint64(c & 0x1f))
	case c == headNil:
		return b.integer(0) // the decoder reads nil as zero
	case c == headFalse || c == headTrue:
		return b.endValue()
	case c >= headUint8 && c <= headInt64:
		b.numberLeft = 1 << ((c - headUint8) % 4)
	case c == headString16 || c == headArray16 || c == headMap16:
		b.numberLeft = 2
	case c == headString32 || c == headArray32 || c == headMap32:
		b.numberLeft = 4
	default:
		return fmt.Errorf("bad message: unsupported value type %#x", c)
	}
	return nil
}

// endNumber handles a value once its length or integer payload has been read.
func (b *streamValidator) endNumber() error {
	switch b.head {
	case headString16, headString32:
		return b.string(b.number)
	case headArray16, headArray32:
		return b.container(b.number, false)
	case headMap16, headMap32:
		return b.container(b.number, true)
	}
	n := int64(b.number)
	if b.head >= headUint8+4 { // signed
		unused := 64 - 8<<((b.head-headUint8)%4)
		n = n << unused >> unused
	}
	return b.integer(n)
}

func (b *streamValidator) container(n uint64, isMap bool) error {
	topLevelArray := b.depth == 0 && !isMap
	if topLevelArray || b.depth == maxNesting {
		return fmt.Errorf("bad message: unexpected container at depth %d", b.depth)
	}
	if isMap {
		n *= 2
	}
	if n > uint64(b.values) {
		return fmt.Errorf("bad message: container of %d values exceeds the remaining limit of %d", n, b.values)
	}
	b.values -= int(n)
	if n == 0 {
		return b.endValue()
	}
	b.open[b.depth] = container{left: int(n), isMap: isMap}
	b.depth++
	return nil
}

func (b *streamValidator) string(n uint64) error {
	if n > MaxField || n > uint64(b.bytes) {
		return fmt.Errorf("bad message: string of %d bytes is too long", n)
	}
	b.bytes -= int(n)
	b.stringLeft = int(n)
	b.isKey = b.atKey()
	b.keyLen = 0
	if n == 0 {
		return b.endValue()
	}
	return nil
}

// read consumes part of a string and returns the number of valid bytes.
func (b *streamValidator) read(p []byte) (int, error) {
	if b.isKey {
		for i, c := range p {
			// The decoder searches for field names in one concatenated string. A key containing
			// separator bytes could match across two names.
			if c < 'A' || c > 'z' {
				return i, fmt.Errorf("bad message: invalid byte %#x in key", c)
			}
		}
		b.keyLen += copy(b.key[b.keyLen:], p)
	}
	b.stringLeft -= len(p)
	if b.stringLeft > 0 {
		return len(p), nil
	}
	return len(p), b.endValue()
}

// atKey reports whether the next value is a map's key.
func (b *streamValidator) atKey() bool {
	return b.depth > 0 && b.open[b.depth-1].isMap && b.open[b.depth-1].left%2 == 0
}

// integer ends an integer value, recording it if it is the size of a snapshot. As in the
// decoder, the last of duplicate keys wins.
func (b *streamValidator) integer(n int64) error {
	if b.request == installSnapshotType && b.depth == 1 && string(b.key[:b.keyLen]) == "Size" {
		b.snapshot = n
	}
	return b.endValue()
}

// endValue completes a value and closes every container that it fills.
func (b *streamValidator) endValue() error {
	for b.depth > 0 {
		c := &b.open[b.depth-1]
		c.left--
		if c.left > 0 {
			return nil
		}
		b.depth--
	}
	b.next()
	return nil
}

// CheckRequest rejects malformed requests that would make the library panic. Some would be
// written to the log first and then cause a panic at every start.
func CheckRequest(command any) error {
	switch r := command.(type) {
	case *raft.AppendEntriesRequest:
		for i, e := range r.Entries {
			if err := CheckEntry(e, r.PrevLogEntry+1+uint64(i)); err != nil {
				return err
			}
		}
	case *raft.InstallSnapshotRequest:
		if r.SnapshotVersion > 0 {
			return checkConfiguration(r.Configuration)
		}
	}
	return nil
}

// CheckEntry validates the entry expected at index. The library would notice a gap only when it
// applied the surrounding entries.
func CheckEntry(e *raft.Log, index uint64) error {
	switch {
	case e == nil:
		return fmt.Errorf("bad request: no entry at %d", index)
	case e.Index != index || index == 0:
		return fmt.Errorf("bad request: entry %d at %d", e.Index, index)
	case e.Type > raft.LogConfiguration:
		return fmt.Errorf("bad request: entry %d of unknown type %d", index, e.Type)
	case e.Type == raft.LogConfiguration:
		return checkConfiguration(e.Data)
	}
	return nil
}

// checkConfiguration returns an error if raft.DecodeConfiguration would panic on b.
func checkConfiguration(b []byte) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("bad request: %v", r)
		}
	}()
	raft.DecodeConfiguration(b)
	return nil
}
