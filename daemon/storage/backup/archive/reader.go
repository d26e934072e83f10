package archive

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/zeebo/blake3"
)

// Part is a verified frame. Payload is valid until the next call to Next.
type Part struct {
	Kind    Kind
	Payload []byte
}

// Reader reads an archive sequentially. It is not safe for concurrent use.
type Reader struct {
	r         *bufio.Reader
	hash      *blake3.Hasher // covers all bytes before the current frame
	off       int64
	archiveID uint64
	haveID    bool   // archiveID is valid
	next      uint64 // expected frame number
	payload   []byte
	ended     bool
	corrupt   bool
	pending   *frame // header found after a corrupt range; its payload is still unread
}

// NewReader reads the archive header. If the header fails its checksum, NewReader returns a
// usable Reader together with an error matching ErrCorrupt.
func NewReader(r io.Reader) (*Reader, error) {
	in := &Reader{r: bufio.NewReaderSize(r, 1<<20), hash: blake3.New()}
	b, err := in.r.Peek(headerLen)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read the backup's header: %w", err)
	}
	in.archiveID, err = parseHeader(b)
	if err != nil && !errors.Is(err, ErrCorrupt) {
		return nil, err
	}
	in.haveID = err == nil
	in.corrupt = err != nil
	return in, errors.Join(err, in.skip(headerLen))
}

// Offset returns the number of bytes consumed.
func (r *Reader) Offset() int64 { return r.off }

// skip hashes and discards n buffered bytes.
func (r *Reader) skip(n int) error {
	b, err := r.r.Peek(n)
	if err != nil {
		return err
	}
	_, _ = r.hash.Write(b)
	r.off += int64(n)
	_, err = r.r.Discard(n)
	return err
}

// Next returns the next frame. It returns io.EOF after the trailer and ErrTruncated if the
// input ends without one. After ErrCorrupt, call Next again to continue with the following
// frame.
func (r *Reader) Next() (Part, error) {
	if r.ended {
		return Part{}, io.EOF
	}
	if f := r.pending; f != nil {
		r.pending = nil
		return r.readPayload(*f)
	}
	at := r.off
	f, err := r.nextHeader()
	if err != nil {
		return Part{}, err
	}
	if r.off != at+frameLen || f.number != r.next {
		r.pending = &f
		r.next = f.number
		r.corrupt = true
		return Part{}, fmt.Errorf("%w: bytes %d to %d", ErrCorrupt, at, r.off-frameLen)
	}
	return r.readPayload(f)
}

// readPayload reads and verifies the payload of f.
func (r *Reader) readPayload(f frame) (Part, error) {
	r.next++
	at := r.off
	if cap(r.payload) < int(f.length) {
		r.payload = make([]byte, f.length)
	}
	p := r.payload[:f.length]
	n, err := io.ReadFull(r.r, p)
	r.off += int64(n)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return Part{}, r.truncated(r.off)
	}
	if err != nil {
		return Part{}, fmt.Errorf("read the backup at byte %d: %w", r.off, err)
	}
	if crc32.Checksum(p, castagnoli) != f.sum {
		r.corrupt = true
		return Part{}, fmt.Errorf("%w: bytes %d to %d", ErrCorrupt, at, r.off)
	}
	if f.kind == KindTrailer {
		r.ended = true
		return Part{KindTrailer, p}, r.checkTrailer(p)
	}
	if !r.corrupt { // after corruption the overall hash cannot match anyway
		_, _ = r.hash.Write(f.append(nil))
		_, _ = r.hash.Write(p)
	}
	return Part{f.kind, p}, nil
}

func (r *Reader) truncated(at int64) error { return fmt.Errorf("%w at byte %d", ErrTruncated, at) }

func (r *Reader) checkTrailer(p []byte) error {
	var e Trailer
	if err := json.Unmarshal(p, &e); err != nil {
		return fmt.Errorf("%w: decode trailer: %w", ErrCorrupt, err)
	}
	if !r.corrupt && e.Sum != hex.EncodeToString(r.hash.Sum(nil)) {
		return fmt.Errorf("%w: checksum of the whole file does not match", ErrCorrupt)
	}
	return nil
}

// nextHeader reads the next valid frame header, searching forward if necessary. It skips frames
// with a different archive ID, which belong to a backup stored inside this one.
func (r *Reader) nextHeader() (frame, error) {
	for {
		b, err := r.r.Peek(frameLen)
		if errors.Is(err, io.EOF) {
			return frame{}, r.truncated(r.off + int64(len(b)))
		}
		if err != nil {
			return frame{}, fmt.Errorf("read the backup at byte %d: %w", r.off, err)
		}
		f, ok := parseFrame(b)
		foreign := r.haveID && f.archiveID != r.archiveID
		if ok && !foreign {
			r.archiveID = f.archiveID
			r.haveID = true
			r.off += frameLen
			_, err := r.r.Discard(frameLen)
			return f, err
		}
		b, _ = r.r.Peek(max(r.r.Buffered(), frameLen))
		n := bytes.Index(b[1:], []byte(frameMagic)) + 1
		if n == 0 {
			n = len(b) - len(frameMagic) + 1
		}
		if err := r.skip(n); err != nil {
			return frame{}, err
		}
	}
}
