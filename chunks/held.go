package chunks

import (
	"context"
	"errors"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// ensureStored implements Store.EnsureStored.
func (s *Store) Held(ctx context.Context, ids []id.Digest, within time.Duration, room func() error) (held []bool, err error) {
	for end := time.Now().Add(within); len(held) < len(ids) && (len(held) == 0 || time.Now().Before(end)); {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		k := key{Chunk, ids[len(held)]}
		is, err := s.stored(k)
		if err == nil && !is {
			is, err = s.packFiled(ctx, k, room)
		}
		if err != nil {
			return nil, err
		}
		held = append(held, is)
	}
	return held, s.Sync(ctx)
}

// packLocated copies a chunk from a working file into a pack. It returns false if no file
// contains the chunk or there is no space.
func (s *Store) packFiled(ctx context.Context, k key, room func() error) (bool, error) {
	if room == nil || !s.has(k) || room() != nil {
		return false, nil
	}
	buf := getBuf(MaxChunk)
	defer putBuf(buf)
	data, err := s.get(ctx, k, *buf, s.openLocation)
	if errors.Is(err, ErrMissing) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, s.put(ctx, k, data)
}
