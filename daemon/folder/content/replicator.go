package content

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/reconcile"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Replicator packs the current versions whose author no longer stores them. Normally only the author
// has them in packs, and other nodes have them in working files. It carries out the requests of
// local.DB.RequestReplication, and is safe for concurrent use.
type Replicator struct {
	ws        *workspace.Workspace
	peers     fetch.Puller
	wake      chan struct{}
	remaining atomic.Int64
	failure   atomic.Pointer[error]
}

// NewReplicator returns a Replicator.
func NewReplicator(ws *workspace.Workspace, peers fetch.Puller) *Replicator {
	return &Replicator{ws: ws, peers: peers, wake: make(chan struct{}, 1)}
}

// Status reports whether a request is pending, how many files are known to remain, and why the
// last attempt failed.
func (r *Replicator) Status() (pending bool, files int, err error) {
	from, err := r.ws.Local.ReplicationRequests(r.ws.ID)
	if err != nil || len(from) == 0 {
		return false, 0, err
	}
	if failure := r.failure.Load(); failure != nil {
		err = *failure
	}
	return true, int(r.remaining.Load()), err
}

// Wake starts or retries the pending requests.
func (r *Replicator) Wake() {
	r.failure.Store(nil)
	signal(r.wake)
}

// replication is the progress of some requests. It is kept between attempts.
type replication struct {
	from  []id.Node
	files []entry.ID // still to be packed
}

// Run carries out requests until ctx is done. It retries failures after a minute to an hour.
func (r *Replicator) Run(ctx context.Context) error {
	var job replication
	for delay := time.Minute; ; {
		r.failure.Store(nil)
		var err error
		before := len(job.files)
		vfs.WithLowIOPriority(func() { err = r.attempt(ctx, &job) })
		if err == nil || len(job.files) < before {
			delay = time.Minute
		}
		var retry <-chan time.Time
		if err != nil && ctx.Err() == nil {
			r.failure.Store(&err)
			r.ws.Log.Warn("failed to copy current versions into history", "error", err, "retry_in", delay)
			retry, delay = time.After(delay), min(2*delay, time.Hour)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-r.wake:
		case <-retry:
		}
	}
}

func (r *Replicator) attempt(ctx context.Context, job *replication) error {
	from, err := r.ws.Local.ReplicationRequests(r.ws.ID)
	if err != nil || len(from) == 0 {
		return err
	}
	if len(job.files) == 0 || !slices.Equal(job.from, from) {
		files, err := r.orphans(ctx, from)
		if err != nil {
			return err
		}
		*job = replication{from, files}
	}
	total := len(job.files)
	if err := errors.Join(r.packAll(ctx, job), r.ws.Chunks.Sync(ctx)); err != nil {
		return err
	}
	r.ws.Log.Info("copied current versions into history", "files", total)
	return r.ws.Local.FinishReplication(r.ws.ID, from)
}

// packAll tries each file once, and leaves those that fail in the job.
func (r *Replicator) packAll(ctx context.Context, job *replication) error {
	const syncBytes = 64 << 20
	var unsynced int64
	var failed id.Path
	total := len(job.files)
	r.remaining.Store(int64(total))
	for range total {
		tree := r.ws.Local.Tree(r.ws.ID)
		row := tree.Get(job.files[0])
		path := reconcile.SyncedPaths(tree).Of(row.Location)
		if err := cmp.Or(failpoint.Hit("takeover/file"), tree.Err(), r.ws.CheckRoot()); err != nil {
			return err
		}
		if err := r.pack(ctx, path, row, job.from); ctx.Err() != nil || isStoreError(err) {
			return cmp.Or(err, ctx.Err())
		} else if err != nil {
			failed, job.files = path, append(job.files, row.ID)
		}
		job.files = job.files[1:]
		r.remaining.Store(int64(len(job.files)))
		if unsynced += row.Size; unsynced >= syncBytes {
			if err := r.ws.Chunks.Sync(ctx); err != nil {
				return err
			}
			unsynced = 0
		}
	}
	if failed != "" {
		return fmt.Errorf("%d of %d files could not be read or fetched, including %q", len(job.files), total, string(failed))
	}
	return nil
}

// pack stores the content of a row. If the user has changed the file, the content is pulled from a
// node in from that is still a member, or else skipped.
func (r *Replicator) pack(ctx context.Context, path id.Path, row local.Row, from []id.Node) error {
	if row.File == 0 {
		return nil
	}
	file := workspace.FileOf(row.Content)
	h, err := r.ws.OpenFile(path)
	if err == nil {
		err = errors.Join(r.ws.Chunks.PackFile(ctx, file, h), h.Close())
	}
	if !errors.Is(err, chunks.ErrChanged) && !workspace.IsGone(err) {
		return err
	}
	v := r.ws.Machine.View()
	members, err := v.Nodes()
	i := slices.IndexFunc(members, func(m meta.NodeRecord) bool { return m.ID != r.ws.Self && slices.Contains(from, m.ID) })
	if err = errors.Join(err, v.Close()); err != nil || i < 0 {
		return err
	}
	return fetch.Pack(ctx, r.ws.Chunks, r.peers, r.ws.ID, []id.Node{members[i].ID}, file)
}

// orphans lists the indexed files whose author is in from, is no longer a member or is unknown.
func (r *Replicator) orphans(ctx context.Context, from []id.Node) (files []entry.ID, err error) {
	v := r.ws.Machine.View()
	defer v.Close()
	members, err := v.Nodes()
	if err != nil {
		return nil, err
	}
	members = slices.DeleteFunc(members, func(m meta.NodeRecord) bool { return slices.Contains(from, m.ID) })
	err = eachFile(ctx, r.ws, func(_ id.Path, row local.Row) error {
		if row.File == 0 || row.Unpacked {
			return nil
		}
		author, err := authorOf(v, r.ws.ID, row)
		if err != nil {
			return err
		}
		for _, m := range members {
			if stays, err := v.SameNode(m.ID, author); stays || err != nil {
				return err
			}
		}
		files = append(files, row.ID)
		return nil
	})
	return files, err
}

// authorOf returns the node that wrote a row's content, or zero if history does not show it. A node
// that only moved, restored or displaced the file may never have packed it.
func authorOf(v *meta.View, f id.Folder, row local.Row) (id.Node, error) {
	tree := v.Entries(f)
	var oldest id.Revision
	for x := range tree.Records(row.ID, tree.Revision(row.ID)) {
		if x.Content == row.Content {
			if oldest = x.Revision; x.Gap != 0 || x.CopyOf != entry.Root {
				return id.Node{}, nil
			}
		} else if oldest != 0 {
			break
		}
	}
	commit, ok, err := v.Commit(f, oldest)
	if err = cmp.Or(tree.Err(), err); err != nil || !ok || commit.Origin != meta.OriginEdit {
		return id.Node{}, err
	}
	return commit.Node, nil
}
