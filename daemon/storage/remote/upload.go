package remote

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
	"github.com/lockstep-sync/lockstep/daemon/storage/bucket"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const (
	// Objects are copied in windows of at most this many bytes and objects.
	windowBytes   = 8 << 20
	windowObjects = 1024
	// yieldTime is the pause after each window while the folder is syncing.
	yieldTime = 250 * time.Millisecond
)

// uploader copies the versions of one folder to a bucket. Chunks from peers pass only through memory.
type uploader struct {
	*Options
	repo    *bucket.Repository
	bucket  id.Node
	folder  id.Folder
	window  []peers.Want
	users   map[bucket.Object][]meta.Position // the versions that need each object in the window
	size    int                               // of the window, in bytes
	failed  map[meta.Position]bool
	last    entry.ID // the file of the last object that was put
	buf     []byte
	between func(meta.Position) error
}

// upload puts the versions in span, and returns those that no node could supply. It does not flush the bucket.
// It fails with peers.ErrPaused instead of transferring anything while the folder is paused.
// After each full window it calls between with the version in progress, and stops if that fails.
func (t *target) upload(ctx context.Context, v *meta.View, f id.Folder, span meta.Span, between func(meta.Position) error) (failed map[meta.Position]bool, err error) {
	u := uploader{
		Options: t.opts,
		repo:    t.repo,
		bucket:  t.remote.ID,
		folder:  f,
		between: between,
		users:   map[bucket.Object][]meta.Position{},
		failed:  map[meta.Position]bool{},
	}
	err = v.ContentsIn(f, span, func(c meta.Content) error {
		err := u.repo.Walk(ctx, workspace.FileOf(c.Content), func(o bucket.Object, length int) error { return u.add(ctx, c.Position, o, length) })
		if unusable(err) {
			u.failed[c.Position] = true
			err = nil
		}
		return errors.Join(err, ctx.Err())
	})
	if err == nil {
		err = u.flush(ctx)
	}
	t.buffered[f] = cmp.Or(u.last, t.buffered[f])
	return u.failed, err
}

func unusable(err error) bool {
	return errors.Is(err, chunks.ErrMissing) || errors.Is(err, chunks.ErrCorrupt)
}

func (u *uploader) add(ctx context.Context, version meta.Position, o bucket.Object, length int) error {
	if ids := []id.Digest{o.ID}; o.Kind == chunks.Node && !u.Chunks.HasKind(o.Kind, ids)[0] { // Walk reads it next.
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
	if u.users[o] == nil {
		u.window = append(u.window, peers.Want{Kind: o.Kind, ID: o.ID, Len: length, Entry: version.ID})
	}
	u.users[o] = append(u.users[o], version)
	u.size += length
	if u.size < windowBytes && len(u.window) < windowObjects {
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
	return reason.Errorf(reason.FolderPaused, "upload the history of %q: %w", name, peers.ErrPaused).WithFolder(name)
}

func objectOf(w peers.Want) bucket.Object { return bucket.Object{Kind: w.Kind, ID: w.ID} }

// put passes an object to the bucket. That blocks while earlier uploads are using the network.
func (u *uploader) put(ctx context.Context, w peers.Want, data []byte, zstd bool) error {
	if err := u.checkNotPaused(); err != nil {
		return err
	}
	u.last = w.Entry
	defer u.Objects.BeginUpload(u.folder, u.bucket, w.Entry)()
	return u.repo.Put(ctx, objectOf(w), data, zstd)
}

// flush copies the window from this node where possible, and pulls the rest.
func (u *uploader) flush(ctx context.Context) error {
	files := u.Chunks.Reader()
	defer files.Close()
	var want []peers.Want
	for _, w := range u.window {
		data, zstd, err := files.Raw(ctx, w.ID, w.Kind, u.buf)
		if err == nil {
			u.buf = data
			err = u.put(ctx, w, data, zstd)
		}
		if unusable(err) {
			want = append(want, w)
		} else if err != nil {
			return err
		}
	}
	// A callback that waited for the bucket would hold connections and buffers that live sync needs.
	pulled := make([][]byte, len(want))
	_, err := u.Objects.Pull(ctx, u.folder, nil, want, func(i int, data []byte) error {
		pulled[i] = slices.Clone(data)
		return nil
	})
	for i, w := range want {
		if pulled[i] == nil {
			for _, version := range u.users[objectOf(w)] {
				u.failed[version] = true
			}
		} else if err == nil {
			err = u.put(ctx, w, pulled[i], false)
		}
	}
	u.window = u.window[:0]
	u.size = 0
	clear(u.users)
	return err
}
