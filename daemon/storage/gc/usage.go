package gc

import (
	"context"
	"errors"
	"sync"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/history"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Usage computes disk usage per folder. The first query for a folder reads its whole history
// and all manifests; later queries read only new commits. It is safe for concurrent use.
type Usage struct {
	machine *meta.Machine
	chunks  *chunks.Store
	folders *manager.Manager

	mu    sync.Mutex // guards cache and serializes queries
	cache map[id.Folder]*cachedTally
}

// NewUsage returns a Usage with an empty cache.
func NewUsage(m *meta.Machine, c *chunks.Store, f *manager.Manager) *Usage {
	return &Usage{machine: m, chunks: c, folders: f}
}

// Reset discards the cached totals.
func (u *Usage) Reset() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.cache = nil
}

// cachedTally is a folder's usage up to a commit.
type cachedTally struct {
	tally      *chunks.Tally
	until      meta.Commit
	pruneState history.PruneState
	purges     uint64
}

// tally returns the usage of f up to its head. u.mu must be held.
func (u *Usage) tally(ctx context.Context, v *meta.View, f id.Folder) (*chunks.Tally, error) {
	pruneState, err := history.PruneStateOf(v, f)
	if err != nil {
		return nil, err
	}
	rec, _, err := v.Folder(f)
	if err != nil {
		return nil, err
	}
	c := u.cache[f]
	if c != nil {
		// The cache is stale if the history was pruned or replaced.
		prev, ok, err := v.Commit(f, c.until.Revision)
		if err != nil {
			return nil, err
		}
		sameCommit := ok && prev.Hash == c.until.Hash
		replaced := c.until.Revision != 0 && !sameCommit
		if replaced || c.pruneState != pruneState || c.purges != rec.Purges {
			c = nil
		}
	}
	if c == nil {
		c = &cachedTally{tally: u.chunks.NewTally(), pruneState: pruneState, purges: rec.Purges}
	}
	head, err := v.Head(f)
	if err != nil {
		return nil, err
	}
	if head.Revision > c.until.Revision {
		delete(u.cache, f) // do not cache a partial result on error
		err = v.Versions(f, "", head.Revision, c.until.Revision+1, func(x meta.Version) error {
			if err := ctx.Err(); err != nil {
				return err
			}
			for _, e := range []entry.Entry{x.Entry, x.Lost} {
				if e.Kind == entry.File && !x.Purged {
					if err := c.tally.Add(ctx, workspace.FileOf(e.Content)); err != nil {
						return err
					}
				}
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		c.until = head
	}
	if u.cache == nil {
		u.cache = make(map[id.Folder]*cachedTally)
	}
	u.cache[f] = c
	return c.tally, nil
}

// covers reports whether the report for the named folder, or for all if name is empty, includes f.
func (u *Usage) covers(name string, f meta.Folder) bool {
	switch {
	case f.Destroyed():
		return false
	case name != "":
		return f.Name == name
	}
	return f.Removed || u.folders.Engine(f.ID) != nil
}

// Space reports the disk usage of the named folder. By default it covers all folders on this
// node and removed folders that still take up space.
func (u *Usage) Space(ctx context.Context, r api.SpaceRequest) (out api.Space, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	v := u.machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	all, err := v.Folders()
	if err != nil {
		return out, err
	}
	for _, f := range all {
		if !u.covers(r.Folder, f) {
			continue
		}
		var now meta.Totals // zero for a removed folder
		if !f.Removed {
			if now, err = v.Totals(f.ID); err != nil {
				return out, err
			}
		}
		t, err := u.tally(ctx, v, f.ID)
		if err != nil {
			return out, err
		}
		if f.Removed && t.Stored == 0 {
			continue
		}
		out.Folders = append(out.Folders, api.FolderSpace{
			Name: f.Name, Removed: f.Removed, Working: int64(now.Bytes), History: max(0, t.Files-int64(now.Bytes)),
			DedupSaved: max(0, t.Files-t.Distinct), CompressionSaved: t.Packed - t.Stored, Stored: t.Stored,
		})
	}
	if r.Folder != "" && len(out.Folders) == 0 {
		return out, reason.Errorf(reason.UnknownFolder, "there is no folder %q", r.Folder)
	}
	out.Packs, err = u.chunks.PackBytes()
	return out, err
}
