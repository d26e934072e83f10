package folder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// DropPurged deletes partial downloads, and the copies of purged content that were set aside in the
// folder's reserved directory. It returns an error while syncing has yet to remove such content.
func (e *Engine) DropPurged(ctx context.Context) error {
	v := e.ws.Machine.View()
	defer v.Close()
	purges, err := v.Purges(e.ws.ID)
	if err != nil || len(purges) == 0 {
		return err
	}
	wait, cancel := context.WithTimeoutCause(ctx, time.Second, errors.New("it is still syncing"))
	defer cancel()
	if err := e.running(wait); err != nil {
		return err
	}
	last := int64(purges[len(purges)-1].Revision)
	if err := e.until(wait, func(s snapshot) (bool, error) { return s.pulls.Attempted >= last, nil }); err != nil {
		return err
	}
	remote, purged := v.Entries(e.ws.ID), contentSet{map[int64]bool{}, map[id.Digest]bool{}}
	for x := range remote.All() {
		if x.Purged {
			purged.sizes[x.Size] = true
			purged.hashes[x.Hash] = true
		}
	}
	// Rows come first, because a file is displaced before its row changes.
	err = e.ws.Local.Below(e.ws.ID, "", func(p id.Path, r local.Row) error {
		if purged.hashes[r.Hash] && (!remote.Head(r.ID).IsLive() || remote.Head(r.ID).Hash != r.Hash) {
			return fmt.Errorf("%q is still on disk", string(p))
		}
		return ctx.Err()
	})
	f, openErr := e.ws.Open()
	if openErr != nil {
		return openErr
	}
	defer f.Close()
	for _, dir := range []id.Path{"reverted", "torn", "damaged"} {
		err = cmp.Or(err, purged.find(f, id.ReservedName+"/"+dir, f.Unlink))
	}
	return cmp.Or(remote.Err(), err, e.puller.DropLeftovers(), purged.find(f, id.ReservedName+"/kept", func(p id.Path) error {
		return fmt.Errorf("%q is being checked for late writes", string(p))
	}))
}

type contentSet struct {
	sizes  map[int64]bool
	hashes map[id.Digest]bool
}

// find calls fn for each file at or below p whose content is in the set.
func (s contentSet) find(f vfs.FS, p id.Path, fn func(id.Path) error) error {
	st, err := f.Lstat(p)
	switch {
	case err != nil:
	case st.Kind == vfs.Dir:
		var names []string
		names, err = f.ReadDir(p)
		for _, name := range names {
			err = cmp.Or(err, s.find(f, p.Join(name), fn))
		}
	case st.Kind == vfs.File && s.sizes[st.Size]:
		var h vfs.Handle
		if h, err = f.Open(p); err != nil {
			break
		}
		sum := blake3.New()
		_, err = io.Copy(sum, io.NewSectionReader(h, 0, st.Size))
		if err = cmp.Or(err, h.Close()); err == nil && s.hashes[id.Digest(sum.Sum(nil))] {
			err = fn(p)
		}
	}
	if workspace.IsGone(err) {
		return nil
	}
	return err
}
