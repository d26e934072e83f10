package chunks

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// fetchAhead is the maximum number of manifest nodes in one call to a Fetch.
const fetchAhead = 64

// rows implements Store.Rows.
func (s *Store) Rows(ctx context.Context, f File, fetch Fetch) iter.Seq2[Row, error] {
	return s.rows(ctx, f, fetch, nil)
}

// walk is like rows but also calls node, if it is not nil, for each manifest node in preorder.
func (s *Store) rows(ctx context.Context, f File, fetch Fetch, node func(id.Digest) error) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		if f.Size == 0 {
			return
		}
		if f.Manifest.IsZero() {
			if f.Size < 0 || f.Size > MaxChunk {
				yield(Row{}, fmt.Errorf("file %s: %w: %d bytes without a manifest", f.Content.Short(), ErrCorrupt, f.Size))
				return
			}
			yield(Row{ID: f.Content, Len: int(f.Size)}, nil)
			return
		}
		w := walker{s: s, fetch: fetch, told: node, yield: yield}
		if err := w.node(ctx, f.Manifest, -1, f.Size); err != nil && !errors.Is(err, errStop) {
			yield(Row{}, err)
		}
	}
}

// errStop ends a walk whose consumer has enough.
var errStop = errors.New("stop")

type walker struct {
	s     *Store
	fetch Fetch
	told  func(id.Digest) error // may be nil
	yield func(Row, error) bool
	off   int64
}

// node walks the subtree rooted at d, which must cover total bytes and have the given level. A
// level of -1 matches any.
func (w *walker) node(ctx context.Context, d id.Digest, level int, total int64) error {
	n, err := w.load(ctx, d)
	if err == nil && w.told != nil {
		err = w.told(d)
	}
	if err != nil {
		return err
	}
	if level >= 0 && n.Level != level || n.Total != total {
		return fmt.Errorf("manifest node %s: %w: level %d with %d bytes, want level %d with %d",
			d.Short(), ErrCorrupt, n.Level, n.Total, level, total)
	}
	ahead := 0 // children before this index have been prefetched
	for i, r := range n.Rows {
		if n.Level == 0 {
			if !w.yield(Row{ID: r.ID, Offset: w.off, Len: int(r.Len)}, nil) {
				return errStop
			}
			w.off += r.Len
			continue
		}
		if w.fetch != nil && i >= ahead {
			ahead = min(i+fetchAhead, len(n.Rows))
			if err := w.fetchMissing(ctx, n.Rows[i:ahead]); err != nil {
				return err
			}
		}
		if err := w.node(ctx, r.ID, n.Level-1, r.Len); err != nil {
			return err
		}
	}
	return nil
}

// load reads a node, fetching it if it is missing.
func (w *walker) load(ctx context.Context, d id.Digest) (DecodedNode, error) {
	b, err := w.s.Get(ctx, d, Node, nil)
	if errors.Is(err, ErrMissing) && w.fetch != nil {
		if err := w.fetch(ctx, []id.Digest{d}); err != nil {
			return DecodedNode{}, fmt.Errorf("fetch manifest node %s: %w", d.Short(), err)
		}
		b, err = w.s.Get(ctx, d, Node, nil)
	}
	if err != nil {
		return DecodedNode{}, err
	}
	n, err := DecodeNode(b)
	if err != nil {
		return DecodedNode{}, fmt.Errorf("%s: %w", d.Short(), err)
	}
	return n, nil
}

func (w *walker) fetchMissing(ctx context.Context, rows []NodeRow) error {
	var ids []id.Digest
	for _, r := range rows {
		if !w.s.has(key{Node, r.ID}) {
			ids = append(ids, r.ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	if err := w.fetch(ctx, ids); err != nil {
		return fmt.Errorf("fetch %d manifest nodes: %w", len(ids), err)
	}
	return nil
}

// Assemble is like Rows but also reports whether each chunk is available locally, can be left
// as a hole or must be pulled.
func (s *Store) Assemble(ctx context.Context, f File, fetch Fetch) iter.Seq2[Piece, error] {
	return func(yield func(Piece, error) bool) {
		for r, err := range s.Rows(ctx, f, fetch) {
			p := Piece{Row: r}
			if err == nil {
				p.Zero = IsZero(r.ID, r.Len)
				p.Local = p.Zero || s.has(key{Chunk, r.ID})
			}
			if !yield(p, err) {
				return
			}
		}
	}
}

// Unpacked returns the number of bytes of f that are not in any pack. The manifest of f must be
// in the store.
func (s *Store) Unpacked(ctx context.Context, f File) (int64, error) {
	var n int64
	for r, err := range s.Rows(ctx, f, nil) {
		if err != nil {
			return 0, err
		}
		if IsZero(r.ID, r.Len) {
			continue
		}
		if _, ok, err := s.lookup(key{Chunk, r.ID}); err != nil {
			return 0, err
		} else if !ok {
			n += int64(r.Len)
		}
	}
	return n, nil
}
