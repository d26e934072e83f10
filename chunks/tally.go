package chunks

import (
	"context"
	"errors"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// A Tally measures the deduplicated size of a set of files. It uses Bloom filters of about 2
// bytes per object and so misses about one object in a thousand. It is not safe for concurrent
// use.
type Tally struct {
	index     *index
	clones    *cloneSet
	objects   *objectReader
	seen      []*bloomFilter // each twice the size of the previous one
	remaining int64          // remaining capacity of the last filter

	// Files is the total size in bytes of the files added.
	Files int64
	// Distinct is the size in bytes of their distinct chunks. Packed is the part of that in
	// local packs, and Stored is its size after compression.
	Distinct, Packed, Stored int64
	// Cloned is the part of Distinct that is in clones and in no pack.
	Cloned int64
}

// firstTallyFilter is the capacity of the first filter, in objects.
const firstTallyFilter = 1 << 12

// first records k and reports whether it is new.
func (t *Tally) first(k key) bool {
	for _, f := range t.seen {
		if f.has(k) {
			return false
		}
	}
	if t.remaining == 0 {
		t.remaining = firstTallyFilter << len(t.seen)
		t.seen = append(t.seen, newBloomFilter(t.remaining))
	}
	t.seen[len(t.seen)-1].add(k)
	t.remaining--
	return true
}

// Add counts f, skipping the chunks below missing manifest nodes.
func (t *Tally) Add(ctx context.Context, f File) error {
	t.Files += f.Size
	switch {
	case f.Size == 0:
		return nil
	case f.Manifest.IsZero():
		return t.object(key{Chunk, f.Content}, f.Size)
	}
	return t.node(ctx, f.Manifest)
}

func (t *Tally) object(k key, n int64) error {
	zeros := k.kind == Chunk && IsZero(k.id, int(n))
	if zeros || !t.first(k) {
		return nil
	}
	p, ok, err := t.index.find(k)
	if err != nil {
		return err
	}
	t.Distinct += n
	if ok {
		t.Packed += n
		t.Stored += int64(p.stored)
		return nil
	}
	inClones, err := t.clones.locationsOf(k.id)
	if len(inClones) > 0 {
		t.Cloned += n
	}
	return err
}

func (t *Tally) node(ctx context.Context, d id.Digest) error {
	k := key{Node, d}
	if !t.first(k) {
		return nil
	}
	b, err := t.objects.get(ctx, k, nil)
	if errors.Is(err, ErrMissing) {
		return nil
	}
	if err != nil {
		return err
	}
	n, err := DecodeNode(b)
	if err != nil {
		return nil // reporting corruption is the Verifier's job
	}
	for _, r := range n.Rows {
		if n.Level == 0 {
			err = t.object(key{Chunk, r.ID}, r.Len)
		} else {
			err = t.node(ctx, r.ID)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
