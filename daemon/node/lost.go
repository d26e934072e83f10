package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// minMend and maxMend bound the pause before what nobody had is sought again.
	minMend = time.Second
	maxMend = 5 * time.Minute
	// lostBatch bounds the lost objects that are asked for at once.
	lostBatch = 256
	// maxLost bounds those that are sought in files and named.
	maxLost = 100_000
	// maxNamed bounds the files that are named.
	maxNamed = 5
)

// lostChunks is what damaged packs have taken in this run. Guarded by mu.
type lostChunks struct {
	search sync.Mutex // held while it is sought
	// needed is what was nowhere when it was found out what of that is needed; guarded by search.
	needed map[id.Digest]bool

	mu    sync.Mutex
	back  int      // came back
	left  int      // are nowhere that can be reached
	files []string // that need those, the first few
	stuck bool     // collections free nothing because of them
}

// notice says what happened, "" where nothing did.
func (l *lostChunks) notice() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.left > 0:
		of := ""
		if len(l.files) > 0 {
			of = ", of " + strings.Join(l.files, ", ")
		}
		stuck := ""
		if l.stuck {
			stuck = "; until then no space is freed here, unless you give them up with `lockstep gc --accept-loss`"
		}
		return fmt.Sprintf("packs of chunks were damaged on this disk: %d pieces came back, and %d%s are on no member that is online; they are fetched when one comes that has them%s", l.back, l.left, of, stuck)
	case l.back > 0:
		return fmt.Sprintf("packs of chunks were damaged on this disk: all that they held is back (%d pieces), from the files here and from other members", l.back)
	}
	return ""
}

// mendChunks brings back what damaged packs have lost, until ctx ends.
func (n *Node) mendChunks(ctx context.Context) error {
	for pause := minMend; ; {
		left, err := n.mendOnce(ctx)
		if err != nil && ctx.Err() == nil {
			n.log.Warn("bring back what damaged packs held", "error", err)
		}
		var again <-chan time.Time
		if left > 0 || err != nil {
			again = time.After(pause)
			pause = min(2*pause, maxMend)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-n.chunks.Damaged():
			pause = minMend
		case <-again: // somebody may have come who has it
		}
	}
}

// mendOnce looks for everything that is lost: in the files of this disk, then on the other
// members. It returns how much nobody has.
func (n *Node) mendOnce(ctx context.Context) (left int, err error) {
	n.taken.search.Lock()
	defer n.taken.search.Unlock()
	if err := n.chunks.Check(ctx); err != nil {
		return 0, err
	}
	m := search{n: n, ids: make(map[id.Digest]bool)}
	if err := n.chunks.Lost(func(l chunks.Lost) error { return m.one(ctx, l) }); err != nil {
		return 0, err
	}
	if err := m.pull(ctx); err != nil {
		return 0, err
	}
	if len(m.ids) > 0 {
		if err := m.fromFiles(ctx); err != nil {
			return 0, err
		}
	}
	if len(m.ids) > 0 && !maps.Equal(m.ids, n.taken.needed) {
		if err := m.forget(ctx); err != nil {
			return 0, err
		}
	}
	if m.back > 0 {
		if err := n.chunks.Sync(ctx); err != nil {
			return 0, err
		}
		n.log.Warn("what damaged packs held came back", "pieces", m.back, "missing", len(m.ids))
	}
	var files []string
	stuck := false
	if len(m.ids) > 0 {
		if files, err = m.name(ctx, maxNamed); err != nil {
			return 0, err
		}
		err = n.chunks.Lost(func(l chunks.Lost) error { stuck = stuck || l.Kind == chunks.Node && !l.GivenUp; return nil })
		if err != nil {
			return 0, err
		}
	}
	n.taken.mu.Lock()
	n.taken.back, n.taken.left, n.taken.files, n.taken.stuck = n.taken.back+m.back, len(m.ids), files, stuck
	n.taken.mu.Unlock()
	if m.back > 0 {
		n.changes.Notify()
	}
	return len(m.ids), nil
}

// search is one search for what is lost.
type search struct {
	n    *Node
	want []peers.Want
	ids  map[id.Digest]bool // what was not found so far
	back int
}

func (m *search) one(ctx context.Context, l chunks.Lost) error {
	ok, err := m.n.chunks.Restore(ctx, l)
	if err != nil {
		return err
	}
	if ok {
		m.back++
		return nil
	}
	w := peers.Want{Kind: l.Kind, ID: l.ID}
	if l.Kind == chunks.Chunk {
		w.Len = l.Len
	}
	if m.want = append(m.want, w); len(m.want) < lostBatch {
		return nil
	}
	return m.pull(ctx)
}

// pull asks the other members. Which folder an object is of does not matter to them.
func (m *search) pull(ctx context.Context) error {
	want := m.want
	m.want = nil
	missing, err := m.n.pull(ctx, id.Folder{}, nil, want)
	if err != nil {
		return err
	}
	m.back += len(want) - len(missing)
	for _, i := range missing {
		if len(m.ids) < maxLost {
			m.ids[want[i].ID] = true
		}
	}
	return nil
}

// pull brings objects into the store, and lists those that nobody gave: see peers.Pull.
func (n *Node) pull(ctx context.Context, f id.Folder, from []id.Node, want []peers.Want) (missing []int, err error) {
	return n.peers.Pull(ctx, f, from, want, func(i int, data []byte) error {
		return n.chunks.Put(ctx, want[i].Kind, want[i].ID, data)
	})
}

// needs reports whether a file cannot be put together without what is lost.
func (m *search) needs(ctx context.Context, f chunks.File) bool {
	if f.Manifest.IsZero() {
		return m.ids[f.Content]
	}
	for r, err := range m.n.chunks.Rows(ctx, f, nil) {
		if missing, ok := errors.AsType[*chunks.MissingError](err); ok {
			return m.ids[missing.ID]
		}
		if err != nil {
			return false
		}
		if m.ids[r.ID] {
			return true
		}
	}
	return false
}

// fromFiles packs the files again that were packed when they were committed, and are still here.
func (m *search) fromFiles(ctx context.Context) error {
	for _, e := range m.n.folders.Engines() {
		if err := e.Repack(ctx, func(f chunks.File) bool { return m.needs(ctx, f) }); err != nil {
			m.n.log.Warn("look for lost chunks in a folder", "root", e.Root(), "error", err)
		}
	}
	if err := m.n.chunks.Sync(ctx); err != nil {
		return err
	}
	was := len(m.ids)
	err := m.still()
	m.back += max(0, was-len(m.ids))
	return err
}

// still lists anew what is lost.
func (m *search) still() error {
	clear(m.ids)
	return m.n.chunks.Lost(func(l chunks.Lost) error {
		if len(m.ids) < maxLost {
			m.ids[l.ID] = true
		}
		return nil
	})
}

// forget forgets what nothing needs any more of that which is nowhere: the others may have freed it. Where
// this cannot be told in a while, all of it counts as needed.
func (m *search) forget(ctx context.Context) error {
	soon, cancel := context.WithTimeout(ctx, catchTime)
	defer cancel()
	err := m.n.mayCollect(soon)
	if err == nil {
		m.n.taken.needed = maps.Clone(m.ids) // also where that fails: it reads all of history
		_, err = m.n.chunks.Collect(soon, chunks.Collection{Lost: true, Mark: func(ctx context.Context, live *chunks.Live) error {
			return m.n.markNeeded(ctx, live, &sparing{})
		}})
	}
	if errors.Is(err, chunks.ErrCollecting) {
		m.n.taken.needed = nil // it has read nothing
	}
	if err != nil {
		m.n.log.Debug("find out whether lost pieces are needed", "error", err)
		return context.Cause(ctx)
	}
	err = m.still()
	m.n.taken.needed = maps.Clone(m.ids)
	return err
}

// name names the first versions that need what is lost, at most so many.
func (m *search) name(ctx context.Context, most int) (out []string, err error) {
	v := m.n.machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	all, err := v.Folders()
	if err != nil {
		return nil, err
	}
	for _, f := range all {
		head, err := v.Head(f.ID)
		if err != nil {
			return nil, err
		}
		for rev := head.Revision; rev > 0 && len(out) < most; rev-- {
			if ctx.Err() != nil {
				return nil, context.Cause(ctx)
			}
			err := v.Changes(f.ID, rev, func(x meta.Version) error {
				if x.Entry.Kind == meta.File && len(out) < most && m.needs(ctx, folder.FileOf(x.Entry)) {
					out = append(out, fmt.Sprintf("%s:%s@%d", f.Name, x.Path, rev))
				}
				return nil
			})
			if err != nil {
				return nil, err
			}
		}
	}
	slices.Sort(out)
	return out, nil
}
