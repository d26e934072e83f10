package folder

import (
	"context"
	"fmt"
	"io"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// DropPurged deletes partial downloads, and the copies of purged content that were set aside in the
// folder's reserved directory. It returns an error while syncing has yet to remove such content.
func (e *Engine) DropPurged(ctx context.Context) error {
	v := e.ws.Machine.View()
	defer v.Close()
	folder := v.In(e.ws.ID)
	purges, err := folder.Purges()
	if err != nil {
		return err
	}
	if len(purges) == 0 {
		return nil
	}
	if err := e.board.awaitPurge(ctx, purges[len(purges)-1].Revision); err != nil {
		return err
	}
	remote := folder.Entries()
	purged := purgedContent(remote)
	// Rows come first, because a file is displaced before its row changes.
	rowsErr := purged.checkRowsReplaced(ctx, e.ws, remote)
	f, err := e.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()

	// As much as possible is deleted, whatever fails.
	var failure firstError
	failure.add(remote.Err())
	failure.add(rowsErr)
	for _, dir := range vfs.AsideDirs {
		failure.add(purged.find(f, dir, f.Unlink))
	}
	failure.add(e.puller.DropLeftovers())
	failure.add(purged.find(f, id.ReservedName+"/kept", func(p id.Path) error {
		return fmt.Errorf("%q is being checked for late writes", string(p))
	}))
	return failure.err
}

// firstError remembers the first failure among steps that must all run.
type firstError struct{ err error }

func (f *firstError) add(err error) {
	if f.err == nil {
		f.err = err
	}
}

type contentSet struct {
	sizes  map[int64]bool
	hashes map[id.Digest]bool
}

// purgedContent returns the content of all purged versions.
func purgedContent(remote *history.Tree) contentSet {
	s := contentSet{sizes: map[int64]bool{}, hashes: map[id.Digest]bool{}}
	for x := range remote.All() {
		if x.Purged {
			s.sizes[x.Size] = true
			s.hashes[x.Hash] = true
		}
	}
	return s
}

// checkRowsReplaced fails if a synced file has content of the set that it does not have in the head.
func (s contentSet) checkRowsReplaced(ctx context.Context, ws *workspace.Workspace, remote *history.Tree) error {
	return ws.Local.Below(ws.ID, "", func(p id.Path, r local.Row) error {
		if !s.hashes[r.Hash] {
			return ctx.Err()
		}
		if head := remote.Head(r.ID); !head.IsLive() || head.Hash != r.Hash {
			return fmt.Errorf("%q is still on disk", string(p))
		}
		return ctx.Err()
	})
}

// find calls fn for each file at or below p whose content is in the set. It continues after an error.
func (s contentSet) find(f vfs.FS, p id.Path, fn func(id.Path) error) error {
	st, err := f.Lstat(p)
	switch {
	case err != nil:
	case st.Kind == vfs.Dir:
		err = s.findInDir(f, p, fn)
	case st.Kind == vfs.File && s.sizes[st.Size]:
		var sum id.Digest
		sum, err = hashFile(f, p, st.Size)
		if err == nil && s.hashes[sum] {
			err = fn(p)
		}
	}
	if workspace.IsGone(err) {
		return nil
	}
	return err
}

func (s contentSet) findInDir(f vfs.FS, dir id.Path, fn func(id.Path) error) error {
	names, err := f.ReadDir(dir)
	failure := firstError{err}
	for _, name := range names {
		failure.add(s.find(f, dir.Join(name), fn))
	}
	return failure.err
}

// hashFile returns the hash of a file's first size bytes.
func hashFile(f vfs.FS, p id.Path, size int64) (id.Digest, error) {
	h, err := f.Open(p)
	if err != nil {
		return id.Digest{}, err
	}
	sum := blake3.New()
	if _, err := io.Copy(sum, io.NewSectionReader(h, 0, size)); err != nil {
		_ = h.Close()
		return id.Digest{}, err
	}
	return id.Digest(sum.Sum(nil)), h.Close()
}
