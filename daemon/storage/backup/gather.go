package backup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Objects are gathered in windows of at most this many objects and bytes.
const (
	windowObjects = 1024
	windowBytes   = 32 << 20
)

// gather writes the referenced objects that were not in the packs, reading them from synced
// files or from peers.
func (b *backupJob) gather(ctx context.Context) (err error) {
	seen, err := kv.Open(filepath.Join(b.dir, "seen"), kv.Options{NoWAL: true, Log: b.s.log, Fatal: b.s.fatal})
	if err != nil {
		return err
	}
	g := &gatherer{backupJob: b, seen: seen, r: b.s.chunks.Reader(), counted: make(map[string]bool)}
	defer func() { err = errors.Join(err, g.r.Close(), seen.Close()) }()
	return eachFolder(b.v, func(f meta.Folder, head meta.Commit) error {
		g.folder = f
		gatherVersion := func(x meta.Version) error { return g.version(ctx, x) }
		if err := b.v.In(f.ID).Versions("", head.Revision, 1, gatherVersion); err != nil {
			return err
		}
		return g.flush(ctx)
	})
}

type gatherer struct {
	*backupJob
	seen   *kv.DB // objects already handled; may not fit in memory
	r      *chunks.Reader
	buf    []byte
	folder meta.Folder

	window  fetch.Window[string] // by the name of the version
	current string               // name of the version being visited
	counted map[string]bool      // versions in this window that were already counted as incomplete
}

func (g *gatherer) version(ctx context.Context, x meta.Version) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	for _, e := range []entry.Entry{x.Entry, x.Lost} {
		if e.Kind != entry.File || e.Size == 0 || x.Purged {
			continue
		}
		name := versionName(g.folder, x)
		g.current = name
		author := func() []id.Node {
			c, _, err := g.v.In(g.folder.ID).Commit(x.Revision)
			if err != nil {
				return nil // the author is only a hint for whom to ask first
			}
			return []id.Node{c.Node, c.Proposer()}
		}
		nodes := func(ctx context.Context, ids []id.Digest) error {
			return fetch.PullNodes(ctx, g.s.chunks, g.s.puller, g.folder.ID, author(), fetch.Nodes(x.ID, workspace.FileOf(e.Content), ids...))
		}
		err := g.packs.Missing(ctx, workspace.FileOf(e.Content), nodes, func(k chunks.Kind, d id.Digest, length int) error {
			return g.object(ctx, name, peers.Want{Kind: k, ID: d, Len: length})
		})
		if errors.Is(err, chunks.ErrMissing) && ctx.Err() == nil {
			g.markIncomplete(name) // the manifest is unavailable
			continue
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// Values in gatherer.seen.
const (
	written     = "+"
	unavailable = "-"
)

func seenKey(w peers.Want) []byte { return append([]byte{byte(w.Kind)}, w.ID[:]...) }

// object adds an object to the window, unless an earlier window had it.
func (g *gatherer) object(ctx context.Context, name string, w peers.Want) error {
	state, ok, err := g.seen.Get(seenKey(w))
	if err != nil {
		return err
	}
	if ok {
		if string(state) == unavailable {
			g.markIncomplete(name)
		}
		return nil
	}
	g.window.Add(w, name)
	if !g.window.IsFull(windowObjects, windowBytes) {
		return nil
	}
	return g.flush(ctx)
}

func (g *gatherer) put(w peers.Want, data []byte) error {
	if err := g.w.Object(chunks.AppendRecord(nil, w.Kind, w.ID, data)); err != nil {
		return err
	}
	return g.markSeen(w, written)
}

func (g *gatherer) markSeen(w peers.Want, state string) error {
	b := g.seen.NewBatch()
	b.Set(seenKey(w), []byte(state))
	return b.Commit(false)
}

// flush writes the window from this node where possible, and pulls the rest.
func (g *gatherer) flush(ctx context.Context) error {
	var mu sync.Mutex // serializes writes to the archive
	missing, err := g.window.Flush(ctx, g.s.puller, g.folder.ID, fetch.Destination{
		CopyLocal: func(w fetch.Want) error {
			data, err := g.r.Get(ctx, w.ID, w.Kind, g.buf)
			if err != nil {
				return err
			}
			g.buf = data
			return g.put(w, data)
		},
		PutPulled: func(w fetch.Want, data []byte) error {
			mu.Lock()
			defer mu.Unlock()
			return g.put(w, data)
		},
	})
	if err != nil {
		return err
	}
	for _, object := range missing {
		for _, name := range object.NeededBy {
			g.markIncomplete(name)
		}
		if err := g.markSeen(object.Want, unavailable); err != nil {
			return err
		}
	}
	again := g.counted[g.current] // only the current version can span windows
	clear(g.counted)
	g.counted[g.current] = again
	return nil
}

// markIncomplete counts a version whose content is not fully in the backup.
func (g *gatherer) markIncomplete(name string) {
	if g.counted[name] {
		return
	}
	g.counted[name] = true
	g.trailer.Incomplete++
	if len(g.trailer.Names) < maxNamed {
		g.trailer.Names = append(g.trailer.Names, name)
	}
}
