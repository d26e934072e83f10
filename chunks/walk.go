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
func (rd *objectReader) rows(ctx context.Context, f File, fetch Fetch) iter.Seq2[Row, error] {
	return rd.walk(ctx, f, fetch, nil)
}

// walk is like rows but also calls node, if it is not nil, for each manifest node in preorder.
func (rd *objectReader) walk(ctx context.Context, f File, fetch Fetch, node func(id.Digest) error) iter.Seq2[Row, error] {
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
		w := walker{objects: rd, fetch: fetch, onNode: node, yield: yield}
		if err := w.node(ctx, f.Manifest, -1, f.Size); err != nil && !errors.Is(err, errStop) {
			yield(Row{}, err)
		}
	}
}

// A walker traverses a manifest depth first.
type walker struct {
	objects *objectReader
	fetch   Fetch
	onNode  func(id.Digest) error // may be nil
	yield   func(Row, error) bool
	off     int64
}

// node walks the subtree rooted at d, which must cover total bytes and have the given level. A
// level of -1 matches any.
func (w *walker) node(ctx context.Context, d id.Digest, level int, total int64) error {
	n, err := w.load(ctx, d)
	if err == nil && w.onNode != nil {
		err = w.onNode(d)
	}
	if err != nil {
		return err
	}
	wrongLevel := level >= 0 && n.Level != level
	if wrongLevel || n.Total != total {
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
	b, err := w.objects.get(ctx, key{Node, d}, nil)
	if errors.Is(err, ErrMissing) && w.fetch != nil {
		if err := w.fetch(ctx, []id.Digest{d}); err != nil {
			return DecodedNode{}, fmt.Errorf("fetch manifest node %s: %w", d.Short(), err)
		}
		b, err = w.objects.get(ctx, key{Node, d}, nil)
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
		if !w.objects.has(key{Node, r.ID}) {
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
