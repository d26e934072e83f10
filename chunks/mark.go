package chunks

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// ErrIncompleteMark is returned by Marker.File and Store.Collect when a live manifest node that
// should be in the store is unreadable. The objects it refers to are unknown, so nothing is
// freed until the node is repaired or given up with CollectOptions.GiveUp.
var ErrIncompleteMark = errors.New("some referenced data cannot be read")

// A Marker records the live objects during the mark phase of a garbage
// collection. It is not safe for concurrent use.
type Marker struct {
	index   *index
	damage  *damageLog
	objects *objectReader

	filter      *liveSet
	marked      visitedSet // nodes whose subtrees are fully marked
	listed      visitedSet // nodes that are marked without their chunks
	buf         []byte
	unknownLoss bool // see keyUnknownLoss
	missing     bool // some manifest node could not be read
	lost        map[id.Digest]bool
}

func (gc *collector) newMarker(live *liveSet) (*Marker, error) {
	unknownLoss, err := gc.damage.hasUnknownLoss()
	return &Marker{
		index: gc.index, damage: gc.damage, objects: gc.objects,
		filter: live, unknownLoss: unknownLoss, lost: make(map[id.Digest]bool),
	}, err
}

// Lost lists the lost manifest nodes found so far, except those already given up. If there are
// any, nothing is freed unless CollectOptions.GiveUp is set.
func (m *Marker) Lost() []id.Digest { return slices.Collect(maps.Keys(m.lost)) }

// File marks the manifest nodes and chunks of f.
//
// If the error matches ErrMissing, part of the manifest is absent. The rest has been marked and
// the caller may continue. If it also matches ErrIncompleteMark, that part was lost to
// corruption and Collect will fail unless GiveUp is set. After any other error the caller must
// abandon the mark.
func (m *Marker) File(ctx context.Context, f File) error {
	switch {
	case f.Size == 0:
		return nil
	case f.Manifest.IsZero():
		m.filter.add(key{Chunk, f.Content})
		return nil
	}
	return m.node(ctx, f.Manifest, &m.marked, m.chunk)
}

func (m *Marker) chunk(d id.Digest) error {
	m.filter.add(key{Chunk, d})
	return nil
}

// Manifest is like File, but does not mark the chunks.
func (m *Marker) Manifest(ctx context.Context, f File) error {
	if f.Manifest.IsZero() {
		return nil
	}
	return m.node(ctx, f.Manifest, &m.listed, func(id.Digest) error { return nil })
}

// node marks node d and its descendants and calls chunk for each chunk below it.
func (m *Marker) node(ctx context.Context, d id.Digest, seen *visitedSet, chunk func(id.Digest) error) error {
	if m.marked.has(d) || seen.has(d) {
		return nil
	}
	m.filter.add(key{Node, d})
	n, err := m.load(ctx, d)
	if err != nil {
		return err
	}
	var missing error
	for _, r := range n.Rows {
		if n.Level == 0 {
			if err := chunk(r.ID); err != nil {
				return err
			}
			continue
		}
		err := m.node(ctx, r.ID, seen, chunk)
		if err != nil && !errors.Is(err, ErrMissing) {
			return err
		}
		missing = errors.Join(missing, err)
	}
	if missing == nil {
		seen.add(d)
	}
	return missing
}

// load reads a manifest node and classifies a failure as described for File.
func (m *Marker) load(ctx context.Context, d id.Digest) (DecodedNode, error) {
	k := key{Node, d}
	// Check the index first, so that a node stored just after a failed read does not look unreadable.
	_, known, err := m.index.find(k)
	if err != nil {
		return DecodedNode{}, err
	}
	b, err := m.objects.get(ctx, k, m.buf)
	if err == nil {
		m.buf = b
		n, err := DecodeNode(b)
		if err != nil {
			err = fmt.Errorf("%w: %s: %w", ErrIncompleteMark, d.Short(), err)
		}
		return n, err
	}
	if !errors.Is(err, ErrMissing) {
		return DecodedNode{}, err
	}
	lost, abandoned, lerr := m.damage.lostState(k)
	if lerr != nil {
		return DecodedNode{}, lerr
	}
	m.missing = true
	switch {
	case abandoned:
		return DecodedNode{}, err
	case lost, m.unknownLoss && !known:
		m.lost[d] = true
		return DecodedNode{}, fmt.Errorf("%w: %w", ErrIncompleteMark, err)
	case known: // a transient read error
		return DecodedNode{}, fmt.Errorf("%w: %v", ErrIncompleteMark, err)
	}
	return DecodedNode{}, err
}

// finish completes the mark. It fails if manifest nodes are lost, unless o allows
// giving them up.
func (m *Marker) finish(o CollectOptions) error {
	if len(m.lost) > 0 && !o.GiveUp {
		return fmt.Errorf("%w: %d manifest nodes are lost", ErrIncompleteMark, len(m.lost))
	}
	if o.DryRun {
		return nil
	}
	accountedFor := !m.missing || o.GiveUp
	return m.damage.giveUp(m.Lost(), m.unknownLoss && accountedFor)
}

// maxVisited is the size of one generation of a visitedSet. Two generations take about 20 MB.
const maxVisited = 1 << 18

// A visitedSet remembers the most recently visited manifest nodes. It cannot be a Bloom filter,
// because a false positive would leave live chunks unmarked.
type visitedSet struct{ cur, old map[id.Digest]struct{} }

func (w *visitedSet) has(d id.Digest) bool {
	_, cur := w.cur[d]
	_, old := w.old[d]
	return cur || old
}

func (w *visitedSet) add(d id.Digest) {
	if w.cur == nil || len(w.cur) >= maxVisited {
		w.old = w.cur
		w.cur = make(map[id.Digest]struct{})
	}
	w.cur[d] = struct{}{}
}
