package protocol

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// kind says what a frame contains. The values are part of the protocol.
type kind byte

const (
	// kindPing is empty. Either end sends it at any time.
	kindPing kind = 0

	// A guest begins a call with a request, whose kind is from 1 to lastRequest.
	kindAccept  kind = 1
	kindFollow  kind = 2
	kindRead    kind = 3
	kindCommit  kind = 4
	kindTell    kind = 5
	kindProve   kind = 6
	kindRecall  kind = 7
	kindSupply  kind = 8
	lastRequest kind = 31

	// kindContent carries a piece of the upload that follows a commit or supply request. An empty frame of this kind
	// ends the upload.
	kindContent kind = 32

	// The remaining kinds are sent by the member. It answers a call with any number of frames, the last of which is a
	// kindResult.
	kindResult    kind = 64
	kindPart      kind = 65 // data, and then the index of the part in 16 bits
	kindGrant     kind = 66
	kindBatch     kind = 67
	kindPurged    kind = 68
	kindCaughtUp  kind = 69
	kindConflicts kind = 70
	kindWanted    kind = 71
)

// Limits on payloads in bytes, before and after compression.
const (
	maxSmall   = 4 << 10
	maxMedium  = 256 << 10
	maxContent = 256 << 10
	maxPart    = 4<<20 + indexSize
	maxBatch   = 16 << 20
	maxSave    = 24 << 20

	indexSize = 2
)

// limit returns the size limit of a payload, and whether this version knows the kind.
func (k kind) limit() (int, bool) {
	switch k {
	case kindPing:
		return 0, true
	case kindAccept, kindFollow, kindTell, kindProve, kindRecall, kindSupply, kindCaughtUp, kindWanted:
		return maxSmall, true
	case kindRead, kindResult, kindGrant:
		return maxMedium, true
	case kindContent:
		return maxContent, true
	case kindPart:
		return maxPart, true
	case kindBatch, kindPurged, kindConflicts:
		return maxBatch, true
	case kindCommit:
		return maxSave, true
	}
	return maxBatch, false
}

func (k kind) isRequest() bool { return k != kindPing && k <= lastRequest }

// mayCompress reports whether frames of this kind may be compressed. The two requests that a stranger (a key without a
// share) can make may not, so that unauthenticated input never reaches the decompressor.
func (k kind) mayCompress() bool { return k != kindAccept && k != kindProve }

// isContent reports whether the payload counts towards the bandwidth limits.
func (k kind) isContent() bool { return k == kindContent || k == kindPart }

func unexpected(k kind) error { return fmt.Errorf("%w: unexpected frame of kind %d", ErrMalformed, k) }

const headerSize = 9

// header begins a frame. It is encoded as the kind in one byte, then sent and size as big-endian 32-bit numbers.
type header struct {
	kind kind
	// sent is the length of the payload that follows. If it is less than size, the payload is one or
	// more zstd frames that expand to size bytes.
	sent, size int
}

func (h header) appendTo(b []byte) []byte {
	b = append(b, byte(h.kind))
	b = binary.BigEndian.AppendUint32(b, uint32(h.sent))
	return binary.BigEndian.AppendUint32(b, uint32(h.size))
}

func decodeHeader(b [headerSize]byte) (header, error) {
	k := kind(b[0])
	sent := binary.BigEndian.Uint32(b[1:])
	size := binary.BigEndian.Uint32(b[5:])
	limit, _ := k.limit()
	if sent > size || size > uint32(limit) {
		return header{}, fmt.Errorf("%w: frame of kind %d with %d bytes", ErrMalformed, k, max(sent, size))
	}
	if sent < size && !k.mayCompress() {
		return header{}, fmt.Errorf("%w: compressed frame of kind %d", ErrMalformed, k)
	}
	return header{kind: k, sent: int(sent), size: int(size)}, nil
}

var unzipper = sync.OnceValue(func() *zstd.Decoder {
	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(min(runtime.GOMAXPROCS(0), 4)), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxMemory(maxSave), zstd.WithDecodeAllCapLimit(true))
	if err != nil {
		panic(err) // the options are valid
	}
	return d
})

// unpackPayload decompresses packed into out, and fails unless the result fills out exactly. It never allocates more
// than len(out), even if packed claims to be larger, so a decompression bomb is harmless.
func unpackPayload(out, packed []byte) error {
	got, err := unzipper().DecodeAll(packed, out[:0:len(out)])
	if err != nil || len(got) != len(out) {
		return fmt.Errorf("%w: compressed payload", ErrMalformed)
	}
	copy(out, got) // in case the decoder has used a buffer other than out
	return nil
}
