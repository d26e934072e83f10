package folders

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// AddPending adds the folders that this machine synced before it joined the cluster. It retries
// failures, and returns when no folder is pending or ctx is done.
func (s *Service) AddPending(ctx context.Context) error {
	h := s.manager.opts.Home
	for backoff := minRetry; ; backoff = min(2*backoff, maxRetry) {
		all, err := h.PendingFolders()
		if err != nil || len(all) == 0 {
			return err
		}
		var failed []home.PendingFolder
		for i, p := range all {
			err := s.addPending(ctx, p)
			if ctx.Err() != nil {
				return nil
			}
			if err != nil {
				p.Error = err.Error()
				failed = append(failed, p)
			}
			rest := slices.Concat(failed, all[i+1:])
			if len(rest) == 0 {
				return os.RemoveAll(h.PendingFoldersFile())
			}
			if err := home.WriteJSON(h.PendingFoldersFile(), rest); err != nil {
				return err
			}
		}
		if ctxutil.Sleep(ctx, backoff) != nil {
			return nil
		}
	}
}

// addPending merges p into the cluster's folder of the same name, or creates that. It is idempotent.
func (s *Service) addPending(ctx context.Context, p home.PendingFolder) error {
	for _, e := range s.manager.Engines() {
		if e.Root() == p.Root {
			return nil
		}
	}
	if _, err := os.Lstat(filepath.Join(p.Root, id.ReservedName)); err != nil {
		return fmt.Errorf("the directory was moved or its disk is not mounted: %w", err)
	}
	if _, err := s.opts.Quorum.Freshness(ctx, true); err != nil {
		return err
	}
	if folder.CheckRoot(p.Root, p.ID) == nil {
		if err := os.Remove(folder.MarkerPath(p.Root)); err != nil {
			return fmt.Errorf("remove the previous folder marker: %w", err)
		}
	}
	v := s.machine.View()
	rec, _, err := v.Folder(p.ID)
	if err = errors.Join(err, v.Close()); err != nil {
		return err
	}
	if rec.Removed { // while this machine was not a member
		return s.manager.recordRemoved(p.Name, p.Root)
	}
	_, err = s.add(ctx, control.FolderAddRequest{Path: control.RawPath(p.Root), Name: p.Name, Prefer: cmp.Or(p.Prefer, "both")}, p.Settings)
	return err
}
