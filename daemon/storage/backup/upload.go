package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const (
	// Objects are copied in windows of at most this many bytes and objects.
	windowBytes   = 8 << 20
	windowObjects = 1024
	// yieldTime is the pause after each window while the folder is syncing.
	yieldTime = 250 * time.Millisecond
)

// uploader copies the versions of one folder to a backup. Chunks from peers pass only through memory.
type uploader struct {
	*Options
	repo     *repository.Repository
	backupID id.Node
	folder   id.Folder
	window   fetch.Window[meta.Position]
	failed   map[meta.Position]bool
	last     entry.ID // the file of the last object that was put
	buf      []byte
	between  func(meta.Position) error
	// flushFailed is true if the last flush failed. That must end the upload, even for an error that would
	// otherwise fail only the current version, because the lost window held objects of earlier versions too.
	flushFailed bool
}

// upload passes the versions in span to the repository, and returns those that no node could supply. It does not
// flush the repository. While the folder is paused, it fails with peers.ErrPaused instead of transferring anything.
// After each full window, it calls between with the version in progress, and stops if that fails.
func (t *target) upload(
	ctx context.Context, folder *meta.FolderView, span command.Span, between func(meta.Position) error,
) (failed map[meta.Position]bool, err error) {
	u := uploader{
		Options:  t.opts,
		repo:     t.repo,
		backupID: t.backup.ID,
		folder:   folder.ID(),
		between:  between,
		failed:   map[meta.Position]bool{},
	}
	err = folder.ContentsIn(span, func(c meta.Content) error {
		err := u.repo.Walk(ctx, workspace.FileOf(c.Content), func(o repository.Object, length int) error { return u.add(ctx, c.Position, o, length) })
		if unusable(err) && !u.flushFailed {
			u.failed[c.Position] = true
			err = nil
		}
		return errors.Join(err, ctx.Err())
	})
	if err == nil {
		err = u.flush(ctx)
	}
	t.buffered[folder.ID()] = cmp.Or(u.last, t.buffered[folder.ID()])
	return u.failed, err
}

func unusable(err error) bool {
	return errors.Is(err, chunks.ErrMissing) || errors.Is(err, chunks.ErrCorrupt)
}

func (u *uploader) add(ctx context.Context, version meta.Position, o repository.Object, length int) error {
	if ids := []id.Digest{o.ID}; o.Kind == chunks.Node && !u.Chunks.HasKind(o.Kind, ids)[0] { // Walk needs it locally.
		if err := u.checkNotPaused(); err != nil {
			return err
		}
		if err := fetch.PullNodes(ctx, u.Chunks, u.Objects, u.folder, nil, fetch.Nodes(version.ID, chunks.File{}, ids...)); err != nil {
			return err
		}
	}
	if has, err := u.repo.Reuse(o); has || err != nil {
		return err
	}
	if err := u.checkNotPaused(); err != nil {
		return err
	}
	u.window.Add(peers.Want{Kind: o.Kind, ID: o.ID, Len: length, Entry: version.ID}, version)
	if !u.window.IsFull(windowObjects, windowBytes) {
		return nil
	}
	if e := u.Folders.Engine(u.folder); e != nil {
		if info, err := e.Inspect().Info(); err == nil && manager.State(info, true) == api.StateSyncing {
			_ = ctxutil.Sleep(ctx, yieldTime) // flush notices if ctx is done.
		}
	}
	if err := u.flush(ctx); err != nil {
		return err
	}
	return u.between(version)
}

func (u *uploader) checkNotPaused() error {
	if !u.Pauses.Paused(u.folder) {
		return nil
	}
	name := u.Folders.Name(u.folder)
	return reason.Errorf(reason.FolderPaused(name), "upload the history of %q: %w", name, peers.ErrPaused)
}

func objectOf(w peers.Want) repository.Object { return repository.Object{Kind: w.Kind, ID: w.ID} }

// put passes an object to the backup. That blocks while earlier uploads are using the network.
func (u *uploader) put(ctx context.Context, w peers.Want, data []byte, zstd bool) error {
	if err := u.checkNotPaused(); err != nil {
		return err
	}
	u.last = w.Entry
	defer u.Objects.BeginUpload(u.folder, u.backupID, w.Entry)()
	return u.repo.Put(ctx, objectOf(w), data, zstd)
}

// flush copies the window from this node where possible, and pulls the rest.
func (u *uploader) flush(ctx context.Context) error {
	files := u.Chunks.Reader()
	defer files.Close()
	missing, err := u.window.Flush(ctx, bufferedPuller{u.Objects}, u.folder, fetch.Destination{
		CopyLocal: func(w fetch.Want) error {
			data, zstd, err := files.Raw(ctx, w.ID, w.Kind, u.buf)
			if err != nil {
				return err
			}
			u.buf = data
			return u.put(ctx, w, data, zstd)
		},
		PutPulled: func(w fetch.Want, data []byte) error { return u.put(ctx, w, data, false) },
	})
	u.flushFailed = err != nil
	for _, object := range missing {
		for _, version := range object.NeededBy {
			u.failed[version] = true
		}
	}
	return err
}

// bufferedPuller finishes a pull before it hands over the objects, in order and one at a time. If the callback ran
// during the pull, a slow upload would tie up the peer connections and buffers that live sync needs.
type bufferedPuller struct{ from fetch.Puller }

func (b bufferedPuller) Pull(
	ctx context.Context, folder id.Folder, prefer []id.Node, want []fetch.Want, got func(int, []byte) error,
) ([]int, error) {
	pulled := make([][]byte, len(want))
	missing, err := b.from.Pull(ctx, folder, prefer, want, func(i int, data []byte) error {
		pulled[i] = slices.Clone(data)
		return nil
	})
	if err != nil {
		return nil, err
	}
	for i, data := range pulled {
		if data == nil {
			continue
		}
		if err := got(i, data); err != nil {
			return nil, err
		}
	}
	return missing, nil
}
