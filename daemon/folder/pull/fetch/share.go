package fetch

import (
	"context"
	"fmt"
	"sync"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// maxShared is the number of chunks in one generation of a Share. Two generations cover about
// 16 GiB of content and use about 20 MB.
const maxShared = 1 << 17

// A ForwardCache serves chunks from staged files, which the chunk store does not know about until they
// are installed. It also tracks the chunks being pulled, so that a peer can wait for them
// instead of asking the author too.
//
// A ForwardCache is a bounded in-memory cache that evicts the oldest entries. It is safe for
// concurrent use. A nil Share is empty.
type ForwardCache struct {
	mu       sync.Mutex // guards the fields below, Source.added and Source.dropped
	cur, old map[id.Digest]sharedChunk
	expected map[id.Digest]int
	// stale is at least the number of entries whose Source has been dropped.
	stale int
}

// sharedChunk is the position of a chunk in a Source.
type sharedChunk struct {
	src    *Source
	offset int64
	len    int
}

// A Source is a staged file whose chunks are shared.
type Source struct {
	share   *ForwardCache
	open    func() (chunks.LocationFile, error)
	added   int // number of entries
	dropped bool
}

// NewForwardCache returns an empty Share.
func NewForwardCache() *ForwardCache {
	return &ForwardCache{cur: make(map[id.Digest]sharedChunk), expected: make(map[id.Digest]int)}
}

// Source starts sharing the file that open opens. The caller must call Drop once the file has
// been installed or removed.
func (s *ForwardCache) Source(open func() (chunks.LocationFile, error)) *Source {
	if s == nil {
		return nil
	}
	return &Source{share: s, open: open}
}

// Drop stops sharing the file.
func (src *Source) Drop() {
	if src == nil {
		return
	}
	s := src.share
	s.mu.Lock()
	defer s.mu.Unlock()
	if src.dropped {
		return
	}
	src.dropped = true
	s.stale += src.added
	if 2*s.stale > len(s.cur)+len(s.old) {
		s.cur = withoutDropped(s.cur)
		s.old = withoutDropped(s.old)
		s.stale = 0
	}
}

// withoutDropped returns a new map, because a map does not shrink.
func withoutDropped(m map[id.Digest]sharedChunk) map[id.Digest]sharedChunk {
	out := make(map[id.Digest]sharedChunk)
	for d, at := range m {
		if !at.src.dropped {
			out[d] = at
		}
	}
	return out
}

// add records that the file contains chunk d.
func (src *Source) add(d id.Digest, offset int64, n int) {
	if src == nil {
		return
	}
	s := src.share
	s.mu.Lock()
	defer s.mu.Unlock()
	if src.dropped {
		return
	}
	if len(s.cur) >= maxShared {
		s.old = s.cur
		s.cur = make(map[id.Digest]sharedChunk)
	}
	s.cur[d] = sharedChunk{src, offset, n}
	src.added++
}

func (s *ForwardCache) find(d id.Digest) (sharedChunk, bool) {
	if s == nil {
		return sharedChunk{}, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	at, ok := s.cur[d]
	if !ok {
		at, ok = s.old[d]
	}
	return at, ok && !at.src.dropped
}

// Get returns a verified chunk, or an error matching chunks.ErrMissing.
func (s *ForwardCache) Get(ctx context.Context, d id.Digest) ([]byte, error) {
	r := s.Reader()
	defer r.Close() // read-only
	return r.Get(ctx, d, nil)
}

// A ShareReader reads many chunks from a Share, keeping the most recent file open. It should be
// short-lived and is not safe for concurrent use.
type ShareReader struct {
	share *ForwardCache
	src   *Source
	file  chunks.LocationFile // the open file of src, or nil
}

// Reader returns a ShareReader; the caller closes it.
func (s *ForwardCache) Reader() *ShareReader { return &ShareReader{share: s} }

// Get is like ForwardCache.Get but uses buf if it is large enough.
func (r *ShareReader) Get(ctx context.Context, d id.Digest, buf []byte) ([]byte, error) {
	at, ok := r.share.find(d)
	if !ok {
		return nil, &chunks.MissingError{Kind: chunks.Chunk, ID: d}
	}
	if err := ctx.Err(); err != nil {
		return nil, context.Cause(ctx)
	}
	data, err := r.read(at, buf)
	if err == nil {
		err = chunks.Verify(chunks.Chunk, d, data)
	}
	if err != nil {
		return nil, &chunks.MissingError{Kind: chunks.Chunk, ID: d, Err: fmt.Errorf("read staged file: %w", err)}
	}
	return data, nil
}

func (r *ShareReader) read(at sharedChunk, buf []byte) (_ []byte, err error) {
	if r.file == nil || r.src != at.src {
		_ = r.Close()
		if r.file, err = at.src.open(); err != nil {
			r.file = nil
			return nil, err
		}
		r.src = at.src
	}
	if cap(buf) < at.len {
		buf = make([]byte, at.len)
	}
	return buf[:at.len], pack.ReadFull(r.file, buf[:at.len], at.offset)
}

// Close closes the file.
func (r *ShareReader) Close() error {
	f := r.file
	r.src = nil
	r.file = nil
	if f == nil {
		return nil
	}
	return f.Close()
}

// Expects reports whether chunk d is part of a running pull.
func (s *ForwardCache) Expects(d id.Digest) bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.expected[d] > 0
}

// expect marks chunks as being pulled until done is called.
func (s *ForwardCache) expect(want []Want) (done func()) {
	if s == nil {
		return func() {}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, w := range want {
		s.expected[w.ID]++
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, w := range want {
			s.expected[w.ID]--
			if s.expected[w.ID] <= 0 {
				delete(s.expected, w.ID)
			}
		}
	}
}
