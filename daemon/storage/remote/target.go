package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/zeebo/blake3"
	"golang.org/x/sync/semaphore"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/storage/bucket"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// snapshotWindows is how many windows of each folder a snapshot waits for. The keeper uploads the rest.
const snapshotWindows = 4

// errBacklog means that a folder has more to upload than a snapshot waits for.
var errBacklog = errors.New("the folder has a backlog")

// summary identifies the metadata that is worth a snapshot. It leaves out the keeper records, since
// every snapshot changes them.
type summary struct {
	Heads   id.Digest
	Records id.Digest // what changes without a new revision
	Purges  uint64    // over all folders
	// Generation is the bucket's generation at the time of the snapshot.
	Generation string
}

func summarize(v *meta.View) (s summary, err error) {
	heads, records := blake3.New(), blake3.New()
	names, e1 := v.NodeNames()
	all, e2 := v.Folders()
	fmt.Fprintln(records, names) // Maps are printed in key order.
	for _, f := range all {
		head, e1 := v.Head(f.ID)
		tags, e2 := v.Tags(f.ID)
		pruned, e3 := v.PrunedRanges(f.ID)
		conflicts, e4 := v.OpenConflicts(f.ID)
		err = cmp.Or(err, e1, e2, e3, e4)
		s.Purges += f.Purges
		fmt.Fprintln(heads, head.Hash)
		fmt.Fprintln(records, f.ID, f.Name, f.Removed, f.Options, f.Purges, pruned, conflicts)
		for _, t := range tags {
			fmt.Fprintln(records, t.Name, t.Revision)
		}
	}
	s.Heads = id.Digest(heads.Sum(nil))
	s.Records = id.Digest(records.Sum(nil))
	return s, cmp.Or(err, e1, e2)
}

// target writes to a bucket. It implements keeper.Target.
type target struct {
	x *session
	// busy is held for each operation, and guards the other fields.
	busy *semaphore.Weighted
	// saved has the heads in this session's last snapshot, except those of folders with a backlog.
	saved map[id.Folder]id.Revision
	// savedAt is the time of the last snapshot, or of the start of the session.
	savedAt time.Time
}

func newTarget(x *session) *target {
	return &target{x: x, busy: semaphore.NewWeighted(1), saved: map[id.Folder]id.Revision{}, savedAt: time.Now()}
}

// exclusive calls fn with a view that includes all that earlier operations have stored.
func (t *target) exclusive(ctx context.Context, fn func(*meta.View) error) error {
	if err := t.busy.Acquire(ctx, 1); err != nil {
		return err
	}
	defer t.busy.Release(1)
	v := t.x.r.s.opts.Machine.View()
	defer v.Close()
	return t.x.observe(ctx, fn(v))
}

func (t *target) Offer(id.Folder) meta.Offer { return meta.OfferFull }

func (t *target) Store(ctx context.Context, f id.Folder, batch []meta.Content) (missing []int, err error) {
	err = t.exclusive(ctx, func(v *meta.View) error {
		// Reading the versions again skips any that were purged and collected while this call waited.
		span := meta.Span{First: batch[0].Position, Last: batch[len(batch)-1].Position}
		failed, err := upload(ctx, t.x, v, f, span, func(meta.Position) (err error) {
			if time.Since(t.savedAt) >= saveInterval { // One file can take days.
				_, err = view(t.x.r.s, func(now *meta.View) (int, error) { return t.snapshot(ctx, now, false) })
			}
			return err
		})
		for i, c := range batch {
			if failed[c.Position] {
				missing = append(missing, i)
			}
		}
		return err
	})
	return missing, err
}

func (t *target) Commit(ctx context.Context, f id.Folder, upTo id.Revision) error {
	return t.exclusive(ctx, func(v *meta.View) error {
		if p, _ := t.x.r.state(); upTo <= t.saved[f] && p.Snapshot.Generation == t.x.repo.Generation() {
			return t.x.repo.Flush(ctx) // One snapshot serves all folders.
		}
		_, err := t.snapshot(ctx, v, false)
		return err
	})
}

// save takes a snapshot of the current metadata.
func (t *target) save(ctx context.Context, recheck bool) (missing int, err error) {
	err = t.exclusive(ctx, func(v *meta.View) error {
		missing, err = t.snapshot(ctx, v, recheck)
		return err
	})
	return missing, err
}

// prepare uploads the versions of f that follow revision after, and returns how many no node could supply.
// Unless all is set, it may stop with errBacklog, but only after the revision that follows the last pruned
// one. A snapshot therefore never drops a stored version in favour of one that is still to be uploaded.
func (t *target) prepare(ctx context.Context, v *meta.View, f folder, after id.Revision, all bool) (missing int, err error) {
	pruned, err := v.PrunedRanges(f.ID)
	if err != nil {
		return 0, err
	}
	var required id.Revision
	if len(pruned) > 0 {
		required = pruned[len(pruned)-1].Last + 1
	}
	windows := 0
	failed, err := upload(ctx, t.x, v, f.ID, meta.SpanOf(after, f.Head), func(at meta.Position) error {
		if windows++; !all && windows >= snapshotWindows && at.Revision > required {
			return errBacklog
		}
		return nil
	})
	return len(failed), err
}

// snapshot uploads the content in v, apart from backlogs, and then v itself, unless it is unchanged. It returns
// the number of versions that no node could supply. With recheck, it ignores the watermarks and leaves no backlog.
func (t *target) snapshot(ctx context.Context, v *meta.View, recheck bool) (missing int, err error) {
	r, repo := t.x.r, t.x.repo
	p, _ := r.state()
	now, e1 := summarize(v)
	all, e2 := foldersOf(v)
	if err := cmp.Or(e1, e2); err != nil {
		return 0, err
	}
	now.Generation = repo.Generation()
	info := bucket.Info{Node: r.s.opts.Members.Name(r.s.self), Paths: map[string]string{}, Heads: bucket.Heads{}}
	saved := map[id.Folder]id.Revision{}
	for _, f := range all {
		var after id.Revision
		if !recheck && now.Generation == p.Snapshot.Generation {
			after = max(t.saved[f.ID], f.Keeper(r.ID).Watermark)
		}
		failed, err := t.prepare(ctx, v, f, after, recheck)
		if err == nil {
			saved[f.ID] = f.Head
		} else if !errors.Is(err, errBacklog) {
			return 0, err
		}
		missing += failed
		head, err := v.Head(f.ID)
		if err != nil {
			return 0, err
		}
		info.Heads[f.ID] = bucket.Head{Revision: head.Revision, Hash: head.Hash, Purges: f.Purges}
		if e := r.s.opts.Folders.Engine(f.ID); e != nil {
			info.Paths[f.Name] = e.Root()
		}
	}
	if now == p.Snapshot {
		err = repo.Flush(ctx)
	} else if err = repo.Snapshot(ctx, v, info); err == nil {
		err = r.update(func(p *progress) {
			p.Snapshot = now
			p.Saved = time.Now()
		})
	}
	if err != nil {
		return 0, err
	}
	t.saved = saved
	t.savedAt = time.Now()
	return missing, nil
}

// collect deletes what no retained version needs. After a purge, it leaves nothing of that behind.
// Without a quorum it does nothing, because the bucket may hold history that this node has yet to see.
func (t *target) collect(ctx context.Context) error {
	r := t.x.r
	if _, err := r.s.opts.Quorum.Freshness(ctx, true); err != nil {
		return ctx.Err()
	}
	before, _ := r.state()
	return t.exclusive(ctx, func(v *meta.View) error {
		if _, err := t.snapshot(ctx, v, false); err != nil {
			return err
		}
		p, _ := r.state()
		freed, err := t.x.repo.Collect(ctx, p.Purges != p.Snapshot.Purges, func(keep func(chunks.File) error) error {
			return mark(ctx, v, keep)
		})
		if err != nil {
			return fmt.Errorf("collect garbage: %w", err)
		}
		r.s.opts.Log.Info("collected the garbage in a remote", "remote", r.Name, "freed", freed)
		return r.update(func(p *progress) {
			p.Checked = time.Now()
			p.Purges = p.Snapshot.Purges
			if p.Requested.Equal(before.Requested) {
				p.Requested = time.Time{}
			}
		})
	})
}

// mark calls keep for every retained version.
func mark(ctx context.Context, v *meta.View, keep func(chunks.File) error) error {
	all, err := foldersOf(v)
	for _, f := range all {
		err = v.Contents(f.ID, 0, f.Head, func(c meta.Content) error {
			if err := keep(workspace.FileOf(c.Content)); err != nil && !errors.Is(err, chunks.ErrMissing) {
				return err
			}
			return ctx.Err() // Without its manifest, the bucket does not hold a version anyway.
		})
		if err != nil {
			break
		}
	}
	return err
}
