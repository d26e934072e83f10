package node

import (
	"context"
	"errors"
	"sync"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// usage counts what folders take. The first look at a folder reads its whole history, and the
// manifests of its large files; later ones read what was committed since.
type usage struct {
	mu      sync.Mutex // held while one counts
	folders map[id.Folder]*counted
}

// counted is how far a folder was counted.
type counted struct {
	tally   *chunks.Tally
	until   meta.Commit
	thinned thinning
}

// of counts one folder up to its head.
func (u *usage) of(ctx context.Context, n *Node, v *meta.View, f id.Folder) (*chunks.Tally, error) {
	thinned, err := thinningOf(v, f)
	if err != nil {
		return nil, err
	}
	c := u.folders[f]
	if c != nil {
		// What was counted must still be this folder's history.
		was, ok, err := v.Commit(f, c.until.Revision)
		if err != nil {
			return nil, err
		}
		if c.thinned != thinned || c.until.Revision != 0 && (!ok || was.Hash != c.until.Hash) {
			c = nil
		}
	}
	if c == nil {
		c = &counted{tally: n.chunks.NewTally(), thinned: thinned}
	}
	head, err := v.Head(f)
	if err != nil {
		return nil, err
	}
	if head.Revision > c.until.Revision {
		delete(u.folders, f) // an error leaves it half counted
		err = v.Versions(f, "", head.Revision, c.until.Revision+1, func(x meta.Version) error {
			if err := ctx.Err(); err != nil {
				return err
			}
			for _, e := range []meta.Entry{x.Entry, x.Lost} {
				if e.Kind == meta.File {
					if err := c.tally.Add(ctx, folder.FileOf(e)); err != nil {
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
	if u.folders == nil {
		u.folders = make(map[id.Folder]*counted)
	}
	u.folders[f] = c
	return c.tally, nil
}

// Space implements control.Service.
func (s service) Space(ctx context.Context, r control.SpaceRequest) (out control.Space, err error) {
	u := &s.n.usage
	u.mu.Lock()
	defer u.mu.Unlock()
	v := s.n.machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	all, err := v.Folders()
	if err != nil {
		return out, err
	}
	for _, f := range all {
		if r.Folder != "" && f.Name != r.Folder || r.Folder == "" && !f.Removed && s.n.folders.Engine(f.ID) == nil {
			continue
		}
		var now meta.Totals // an ended folder has no files
		if !f.Removed {
			if now, err = v.Totals(f.ID); err != nil {
				return out, err
			}
		}
		t, err := u.of(ctx, s.n, v, f.ID)
		if err != nil {
			return out, err
		}
		if f.Removed && t.Stored == 0 {
			continue
		}
		out.Folders = append(out.Folders, control.FolderSpace{
			Name: f.Name, Ended: f.Removed, Working: int64(now.Bytes), History: max(0, t.Files-int64(now.Bytes)),
			DedupSaved: max(0, t.Files-t.Distinct), CompressionSaved: t.Packed - t.Stored, Stored: t.Stored,
		})
	}
	if r.Folder != "" && len(out.Folders) == 0 {
		return out, control.Errorf(control.CodeFailed, "there is no folder %q", r.Folder).WithHint("see `lockstep folder ls`")
	}
	out.Packs, err = s.n.chunks.PackBytes()
	return out, err
}
