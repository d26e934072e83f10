package meta

import (
	"encoding/binary"
	"fmt"
	"sync"
	"time"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// MaxPart is the maximum size in bytes of one part of a body. Log entries larger than 512
	// KiB would starve Raft heartbeats.
	MaxPart = 256<<10 - 512
	// MaxParts is the maximum number of parts in a body, enough for an incompressible command
	// of MaxCommand bytes.
	MaxParts = MaxCommand/MaxPart + 2
	// MaxEntry is the maximum size of a log entry in bytes.
	MaxEntry = 256 << 10
)

// A body consists of bodyVersion, a compression byte and the possibly compressed command.
const (
	bodyVersion = 1
	bodyPlain   = 0
	bodyZstd    = 1
	// minCompressSize is the size in bytes below which commands are not compressed. Small
	// commands consist mostly of hashes.
	minCompressSize = 512
)

// EncodeCommand encodes and compresses c. It returns an error wrapping ErrTooLarge if c exceeds
// MaxCommand or MaxChanges.
func EncodeCommand(c Command) (Body, error) {
	raw, err := encodeCommand(c)
	if err != nil {
		return Body{}, err
	}
	if len(raw) > MaxCommand {
		return Body{}, fmt.Errorf("encode command of %d bytes: %w (limit %d)", len(raw), ErrTooLarge, MaxCommand)
	}
	all := append([]byte{bodyVersion, bodyPlain}, raw...)
	if len(raw) >= minCompressSize {
		if z := compress(raw); len(z) < len(raw) {
			all = append([]byte{bodyVersion, bodyZstd}, z...)
		}
	}
	return newBody(all), nil
}

func newBody(all []byte) Body {
	b := Body{Hash: id.Sum(all)}
	for len(all) > MaxPart {
		b.Parts = append(b.Parts, all[:MaxPart:MaxPart])
		all = all[MaxPart:]
	}
	b.Parts = append(b.Parts, all)
	return b
}

// Command verifies the body's hash and decodes it.
func (b Body) Command() (Command, error) {
	if err := b.check(); err != nil {
		return nil, err
	}
	return decodeBody(b.bytes())
}

// Size returns the total size of the parts in bytes.
func (b Body) Size() (n int) {
	for _, p := range b.Parts {
		n += len(p)
	}
	return n
}

func (b Body) bytes() []byte {
	if len(b.Parts) == 1 {
		return b.Parts[0]
	}
	all := make([]byte, 0, b.Size())
	for _, p := range b.Parts {
		all = append(all, p...)
	}
	return all
}

// check verifies the sizes and the hash.
func (b Body) check() error {
	if len(b.Parts) == 0 || len(b.Parts) > MaxParts {
		return fmt.Errorf("%w: body of %d parts", ErrCorrupt, len(b.Parts))
	}
	h := blake3.New()
	for i, p := range b.Parts {
		mustBeFull := i < len(b.Parts)-1
		tooShort := mustBeFull && len(p) < MaxPart
		if len(p) == 0 || len(p) > MaxPart || tooShort {
			return fmt.Errorf("%w: body part of %d bytes", ErrCorrupt, len(p))
		}
		_, _ = h.Write(p)
	}
	if id.Digest(h.Sum(nil)) != b.Hash {
		return fmt.Errorf("%w: body hash mismatch", ErrCorrupt)
	}
	return nil
}

// Marshal encodes b as its hash followed by its parts.
func (b Body) Marshal() []byte {
	out := make([]byte, 0, len(b.Hash)+b.Size())
	out = append(out, b.Hash[:]...)
	for _, p := range b.Parts {
		out = append(out, p...)
	}
	return out
}

// UnmarshalBody is the inverse of Marshal. It verifies the size and hash. The returned parts
// alias data.
func UnmarshalBody(data []byte) (Body, error) {
	const h = len(id.Digest{})
	if len(data) <= h || len(data) > h+MaxPart*MaxParts {
		return Body{}, fmt.Errorf("%w: body of %d bytes", ErrCorrupt, len(data))
	}
	b := newBody(data[h:])
	if b.Hash != id.Digest(data[:h]) {
		return Body{}, fmt.Errorf("%w: body hash mismatch", ErrCorrupt)
	}
	return b, nil
}

func decodeBody(all []byte) (Command, error) {
	raw, err := rawCommand(all)
	if err != nil {
		return nil, err
	}
	return decodeCommand(raw)
}

// rawCommand strips a body's header and decompresses the command.
func rawCommand(all []byte) ([]byte, error) {
	if len(all) < 4 {
		return nil, fmt.Errorf("%w: body of %d bytes", ErrCorrupt, len(all))
	}
	if all[0] != bodyVersion {
		return nil, fmt.Errorf("body version %d: %w", all[0], ErrNewer)
	}
	raw := all[2:]
	switch all[1] {
	case bodyPlain:
		if len(raw) > MaxCommand {
			return nil, fmt.Errorf("%w: %d bytes", ErrTooLarge, len(raw))
		}
	case bodyZstd:
		var err error
		if raw, err = decompress(raw); err != nil {
			return nil, err
		}
	default:
		return nil, fmt.Errorf("body compression %d: %w", all[1], ErrNewer)
	}
	return raw, nil
}

// A log entry is a fixed header and one part of a body:
//
//	version 1 · node 32 · session 16 · lane 16 · sequence 8 · time 8 · hash 32 ·
//	part 2 · parts 2 · data
//
// Sizes are in bytes. Integers are big-endian, and the time is in Unix nanoseconds.
const (
	entryVersion = 1
	entryHeader  = 1 + 32 + 16 + 16 + 8 + 8 + 32 + 2 + 2
)

// logEntry is one decoded log entry.
type logEntry struct {
	env         Envelope
	time        int64
	hash        id.Digest
	part, parts int
	data        []byte
}

func (e logEntry) encode() []byte {
	b := make([]byte, 0, entryHeader+len(e.data))
	b = append(b, entryVersion)
	b = append(b, e.env.Node[:]...)
	b = append(b, e.env.Session[:]...)
	b = append(b, e.env.Lane[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(e.env.Sequence))
	b = binary.BigEndian.AppendUint64(b, uint64(e.time))
	b = append(b, e.hash[:]...)
	b = binary.BigEndian.AppendUint16(b, uint16(e.part))
	b = binary.BigEndian.AppendUint16(b, uint16(e.parts))
	return append(b, e.data...)
}

func decodeLogEntry(b []byte) (e logEntry, err error) {
	if len(b) == 0 {
		return e, fmt.Errorf("%w: empty log entry", ErrCorrupt)
	}
	if b[0] != entryVersion {
		return e, fmt.Errorf("log entry version %d: %w", b[0], ErrNewer)
	}
	if len(b) <= entryHeader || len(b) > entryHeader+MaxPart {
		return e, fmt.Errorf("%w: log entry of %d bytes", ErrCorrupt, len(b))
	}
	r := b[1:]
	take := func(dst []byte) { copy(dst, r); r = r[len(dst):] }
	take(e.env.Node[:])
	take(e.env.Session[:])
	take(e.env.Lane[:])
	e.env.Sequence = id.Sequence(binary.BigEndian.Uint64(r))
	e.time = int64(binary.BigEndian.Uint64(r[8:]))
	r = r[16:]
	take(e.hash[:])
	e.part = int(binary.BigEndian.Uint16(r))
	e.parts = int(binary.BigEndian.Uint16(r[2:]))
	e.data = r[4:]
	if e.parts == 0 || e.parts > MaxParts || e.part >= e.parts {
		return e, fmt.Errorf("%w: log entry part %d of %d", ErrCorrupt, e.part, e.parts)
	}
	return e, nil
}

// validateMu serializes the decoding of proposals. They come from peers, and a few compressed
// kilobytes can expand to a hundred megabytes.
var validateMu sync.Mutex

// LogEntries returns the entries that the leader must append, in order, for a proposal. now is
// the leader's current time. LogEntries validates the body first, because an undecodable entry
// in the log would stop every node.
func LogEntries(env Envelope, body Body, now time.Time) ([][]byte, error) {
	validateMu.Lock()
	_, err := body.Command()
	validateMu.Unlock()
	if err != nil {
		return nil, fmt.Errorf("proposal %s of node %s: %w", env.Sequence, env.Node.Short(), err)
	}
	e := logEntry{env: env, time: now.UnixNano(), hash: body.Hash, parts: len(body.Parts)}
	out := make([][]byte, len(body.Parts))
	for i, p := range body.Parts {
		e.part = i
		e.data = p
		out[i] = e.encode()
	}
	return out, nil
}
