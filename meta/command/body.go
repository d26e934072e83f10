package command

import (
	"errors"
	"fmt"
	"sync"

	"github.com/klauspost/compress/zstd"
	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// ErrTooLarge is returned for a command that exceeds MaxCommand or MaxChanges.
var ErrTooLarge = errors.New("command too large")

// MaxCommand is the maximum size in bytes of an encoded command before compression. It bounds
// the memory needed to apply a command. Raising it requires a new level.
const MaxCommand = wire.MaxValue

const (
	// MaxPart is the maximum size in bytes of one part of a body. Log entries larger than 512
	// KiB would starve Raft heartbeats.
	MaxPart = 256<<10 - 512
	// MaxParts is the maximum number of parts in a body, enough for an incompressible command
	// of MaxCommand bytes.
	MaxParts = MaxCommand/MaxPart + 2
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

// Body is an encoded command, split into parts that each fit in a log entry. It is the form in
// which proposals are queued and sent to the leader.
type Body struct {
	Parts [][]byte
	// Hash is the hash of the concatenated parts. It distinguishes a retry from a reused
	// sequence number.
	Hash id.Digest
}

// Encode encodes and compresses c. It returns an error wrapping ErrTooLarge if c exceeds
// MaxCommand or MaxChanges.
func Encode(c Command) (Body, error) {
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
	return Decode(b.bytes())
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
		return fmt.Errorf("%w: body of %d parts", history.ErrCorrupt, len(b.Parts))
	}
	h := blake3.New()
	for i, p := range b.Parts {
		mustBeFull := i < len(b.Parts)-1
		tooShort := mustBeFull && len(p) < MaxPart
		if len(p) == 0 || len(p) > MaxPart || tooShort {
			return fmt.Errorf("%w: body part of %d bytes", history.ErrCorrupt, len(p))
		}
		_, _ = h.Write(p)
	}
	if id.Digest(h.Sum(nil)) != b.Hash {
		return fmt.Errorf("%w: body hash mismatch", history.ErrCorrupt)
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
		return Body{}, fmt.Errorf("%w: body of %d bytes", history.ErrCorrupt, len(data))
	}
	b := newBody(data[h:])
	if b.Hash != id.Digest(data[:h]) {
		return Body{}, fmt.Errorf("%w: body hash mismatch", history.ErrCorrupt)
	}
	return b, nil
}

// Decode decodes the concatenated parts of a body. The caller must have verified their hash. Its errors wrap
// wire.ErrNewer, history.ErrCorrupt or ErrTooLarge.
func Decode(all []byte) (Command, error) {
	raw, err := rawCommand(all)
	if err != nil {
		return nil, err
	}
	return decodeCommand(raw)
}

// rawCommand strips a body's header and decompresses the command.
func rawCommand(all []byte) ([]byte, error) {
	if len(all) < 4 {
		return nil, fmt.Errorf("%w: body of %d bytes", history.ErrCorrupt, len(all))
	}
	if all[0] != bodyVersion {
		return nil, fmt.Errorf("body version %d: %w", all[0], wire.ErrNewer)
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
		return nil, fmt.Errorf("body compression %d: %w", all[1], wire.ErrNewer)
	}
	return raw, nil
}

// The zstd codecs are created lazily because most importers never compress. EncodeAll and
// DecodeAll are safe for concurrent use.
var (
	zstdEncoder = sync.OnceValue(func() *zstd.Encoder {
		e, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
			zstd.WithWindowSize(1<<20), zstd.WithLowerEncoderMem(true))
		if err != nil {
			panic("command: zstd encoder: " + err.Error()) // unreachable: the options are constant
		}
		return e
	})
	// The decoder's output is limited to MaxCommand bytes, whatever size a frame declares.
	zstdDecoder = sync.OnceValue(func() *zstd.Decoder {
		d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxWindow(8<<20), zstd.WithDecoderMaxMemory(MaxCommand))
		if err != nil {
			panic("command: zstd decoder: " + err.Error()) // unreachable: the options are constant
		}
		return d
	})
)

func compress(b []byte) []byte { return zstdEncoder().EncodeAll(b, nil) }

// decompress decodes a zstd frame. It returns ErrTooLarge if the result would exceed
// MaxCommand.
func decompress(b []byte) ([]byte, error) {
	out, err := zstdDecoder().DecodeAll(b, nil)
	switch {
	case errors.Is(err, zstd.ErrDecoderSizeExceeded):
		return nil, fmt.Errorf("%w: exceeds %d bytes", ErrTooLarge, MaxCommand)
	case err != nil:
		return nil, fmt.Errorf("%w: zstd: %w", history.ErrCorrupt, err)
	}
	return out, nil
}
