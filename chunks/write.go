package chunks

import (
	"context"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// batches pools batches, whose buffers grow to a few hundred KB.
var batches = sync.Pool{New: func() any { return new(batch) }}

// maxPooled is the capacity in bytes above which a batch is not reused.
const maxPooled = 2 << 20

func getBatch() *batch { return batches.Get().(*batch) }

func putBatch(b *batch) {
	if cap(b.buf) <= maxPooled {
		b.reset()
		batches.Put(b)
	}
}

// Put verifies that data is the content of object d and packs it unless it is already stored.
// It does not retain data. The object is readable immediately and durable after Sync.
func (s *Store) Put(ctx context.Context, k Kind, d id.Digest, data []byte) error {
	if err := Verify(k, d, data); err != nil {
		return err
	}
	return s.put(ctx, key{k, d}, data)
}

// putNodes implements Store.PutNodes.
func (s *Store) PutNodes(ctx context.Context, nodes [][]byte) ([]id.Digest, error) {
	ids := make([]id.Digest, len(nodes))
	b := getBatch()
	defer putBatch(b)
	for i, data := range nodes {
		if _, err := DecodeNode(data); err != nil {
			return nil, err
		}
		ids[i] = Sum(Node, data)
		k := key{Node, ids[i]}
		if ok, err := s.stored(k); err != nil {
			return nil, err
		} else if !ok && !b.has(k) {
			b.add(k, data, nil)
		}
		if len(b.buf) >= outBytes {
			if err := s.flush(ctx, b); err != nil {
				return nil, err
			}
		}
	}
	return ids, s.flush(ctx, b)
}

// put packs an already verified object unless it is stored.
func (s *Store) put(ctx context.Context, k key, data []byte) error {
	if ok, err := s.stored(k); ok || err != nil {
		return err
	}
	b := getBatch()
	defer putBatch(b)
	b.add(k, data, nil)
	return s.flush(ctx, b)
}

// stored reports whether a pack or clone has an intact copy of the object. It is the
// deduplication check, so working files do not count.
func (s *Store) stored(k key) (bool, error) {
	if ok, err := s.packed(k); ok || err != nil {
		return ok, err
	}
	return s.inClone(k)
}

// hasIntact reports whether a pack has an intact copy of the object, and pins it. A copy that
// has not been verified since Open is read first. Otherwise a corrupt copy would keep good data
// from ever being stored again.
func (s *Store) packed(k key) (bool, error) {
	if _, ok := zeroChunks()[k.id]; ok && k.kind == Chunk {
		return true, nil
	}
	p, ok, err := s.lookup(k)
	if err != nil || !ok {
		return false, err
	}
	if s.known.has(k) {
		return true, nil
	}
	tmp := payloads.Get().(*[]byte)
	defer payloads.Put(tmp)
	var data []byte
	p, err = s.follow(k, p, func(p place) (err error) {
		data, err = s.readPlace(k, p, *tmp)
		return err
	})
	if err != nil {
		s.badPlace(k, p, err)
		return false, nil
	}
	*tmp = data
	s.known.add(k)
	return true, nil
}
