package repository

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/chunks/cdc"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/backend"
	"github.com/lockstep-sync/lockstep/internal/fileops"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// Options configures access to a repository.
type Options struct {
	Location    backend.Location
	Credentials backend.Credentials
	SSH         backend.SSH
	// Key is the recovery key; see NewKey.
	Key string
	// Writer must equal Owner.Writer, or writes fail with ErrNotOwner. Reads do not need it.
	Writer string
	// CheckOwner, if set, receives the owner in Open, before CheckHeads, and its error stops Open.
	// It is called again whenever a later operation finds another writer.
	CheckOwner func(context.Context, Owner) error
	// CheckHeads, if set, receives the heads in the newest snapshot. Its error stops Open, Claim,
	// Snapshot and Collect, so that an outdated writer cannot replace newer history.
	CheckHeads func(context.Context, Heads) error
	// Sign, if set, returns the Signature for a new snapshot with the given Digest.
	Sign func(id.Digest) []byte
	// Dir is reserved for the local index, which is rebuilt if it is absent or corrupt.
	Dir string
	// Local, if set, is where Walk and Collect look for manifest nodes first.
	Local *chunks.Store
	// Throttle, if set, is called concurrently before n bytes are uploaded, and may block.
	Throttle func(ctx context.Context, n int) error
	// Now, if set, replaces time.Now as the source of the snapshots' times.
	Now func() time.Time
	// Log and Fatal receive the errors of the index; see kv.Options.
	Log   *slog.Logger
	Fatal func(error)

	stallTimeout time.Duration // for tests
}

// Repository is an open repository. It is safe for concurrent use. Writes run one at a time and
// buffer about 55 MB; reads do not wait for them. After an error that wraps kv.ErrCorrupt, open it again.
type Repository struct {
	client *client
	index  *index
	local  *chunks.Store
	sign   func(id.Digest) []byte // may be nil
	owner  Owner
	now    func() time.Time
	cancel context.CancelFunc

	writing  *semaphore.Weighted // guards listed and uploader
	listed   time.Time           // when refresh last listed the packs
	uploader *uploader
	reading  sync.RWMutex // locked to wait for the readers of a pack before it is deleted
}

// Open opens a repository and brings the local index up to date. It does not write to the repository.
// ctx applies only to this call. The caller must call Close.
func Open(ctx context.Context, o Options) (*Repository, error) {
	r, err := open(ctx, o)
	if errors.Is(err, kv.ErrCorrupt) {
		if err := fileops.RemoveAll(o.Dir); err != nil {
			return nil, err
		}
		return open(ctx, o)
	}
	return r, err
}

func open(ctx context.Context, o Options) (*Repository, error) {
	c, err := newClient(o)
	if err != nil {
		return nil, err
	}
	r := &Repository{client: c, local: o.Local, sign: o.Sign, now: o.Now, writing: semaphore.NewWeighted(1)}
	if r.now == nil {
		r.now = time.Now
	}
	if r.owner, _, err = c.readOwner(ctx); err == nil && o.CheckOwner != nil {
		err = o.CheckOwner(ctx, r.owner)
	}
	if err == nil {
		_, err = c.checkHeads(ctx, r.owner)
	}
	if err == nil {
		r.index, err = openIndex(o)
	}
	if err != nil {
		c.close()
		return nil, err
	}
	r.uploader = &uploader{client: c, index: r.index}
	r.uploader.ctx, r.cancel = context.WithCancel(context.Background())
	if err = r.index.db.Verify(ctx, func(context.Context, int64) error { return nil }); err == nil {
		_, err = r.refresh(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// Close discards what has not been flushed. No other calls may be in progress.
func (r *Repository) Close() error {
	r.cancel()
	r.uploader.running.Wait()
	r.client.close()
	return r.index.db.Close()
}

// Owner returns the owner at the time of Open.
func (r *Repository) Owner() Owner { return r.owner }

// Ping checks that the server responds and that this node is still the writer. It does not wait
// for other calls.
func (r *Repository) Ping(ctx context.Context) error { return r.client.checkOwner(ctx) }

// Unplugged reports whether the repository is in a directory whose disk is absent. It is cheap.
func (r *Repository) Unplugged(ctx context.Context) bool {
	return backend.Unplugged(ctx, r.client.store)
}

// Bytes returns the total size of the packs.
func (r *Repository) Bytes() (n int64) {
	for _, p := range r.index.list() {
		n += p.Size
	}
	return n
}

// Generation returns a token that survives restarts. It changes when stored data turns out to be
// lost, and when the index is rebuilt. The caller should then store everything again, which uploads
// only what is missing, and write a snapshot.
func (r *Repository) Generation() string {
	r.index.mu.RLock()
	defer r.index.mu.RUnlock()
	return r.index.generation
}

// ReleaseMemory frees the caches of the index before an idle period. It may return kv.ErrBusy.
func (r *Repository) ReleaseMemory() error { return r.index.db.ReleaseMemory() }

// Has reports whether o is stored or buffered, or is a zero chunk. It sends no request. The presence
// of a manifest node says nothing about its children.
func (r *Repository) Has(o Object) (bool, error) {
	if o.Kind == chunks.Chunk && isFullZeroChunk(o.ID) {
		return true, nil
	}
	return r.uploader.has(o)
}

// Reuse is like Has, but for a caller that will skip Put if the answer is true. If a collection had found o unused,
// Reuse cancels the pending deletion, so that o stays for as long as a newly stored object would.
func (r *Repository) Reuse(o Object) (bool, error) {
	if err := r.index.use(o); err != nil {
		return false, err
	}
	return r.Has(o)
}

// isFullZeroChunk reports whether d identifies a chunk of zeros that has one of the maximum lengths.
func isFullZeroChunk(d id.Digest) bool {
	return chunks.IsZero(d, cdc.For(0).Max) || chunks.IsZero(d, chunks.MaxChunk)
}

// Put stores o unless it is already stored. data and zstd are as returned by chunks.Reader.Raw. Put does not retain
// data, and returns chunks.ErrCorrupt if data is not the content of o. The object is durable and readable after the
// next successful Flush, even if other calls fail in between. Only Discard undoes a Put.
func (r *Repository) Put(ctx context.Context, o Object, data []byte, zstd bool) error {
	return r.write(ctx, func() error { return r.uploader.put(ctx, o, data, zstd) })
}

// Flush uploads the buffered objects.
func (r *Repository) Flush(ctx context.Context) error {
	return r.write(ctx, func() error { return r.uploader.flush(ctx) })
}

// Discard forgets the buffered objects. If the repository has no room for them, Collect and Verify fail until this
// is called, because they flush first. The caller must not rely on any Put or Reuse since the last Flush.
func (r *Repository) Discard(ctx context.Context) error {
	return r.write(ctx, func() error { return r.uploader.discard(ctx) })
}

func (r *Repository) write(ctx context.Context, fn func() error) error {
	if err := r.writing.Acquire(ctx, 1); err != nil {
		return err
	}
	defer r.writing.Release(1)
	return fn()
}

// maxAbsent is how many listed packs may turn out not to exist before refresh gives up on the listing. A few can be
// deleted just after the listing, but a faulty server could list any number.
const maxAbsent = 100

var errFalseListing = errors.New("the backup lists many packs that it does not have")

// refresh makes the index match the repository's listing, and returns the names of the packs and
// snapshot objects that have disappeared or changed size. The caller must hold r.writing.
func (r *Repository) refresh(ctx context.Context) (lost []string, err error) {
	lost, err = r.listPacks(ctx, false)
	if err != nil {
		return nil, err
	}
	r.listed = r.now()
	snapshots, err := r.checkSnapshot(ctx)
	return append(lost, snapshots...), err
}

// listPacks is the part of refresh that concerns the packs. With keepAbsent, a pack that the listing lacks stays in the
// index, so that reads go on trying it.
func (r *Repository) listPacks(ctx context.Context, keepAbsent bool) (lost []string, err error) {
	if err := r.uploader.flush(ctx); err != nil {
		return nil, err
	}
	sizes, err := r.client.store.List(ctx, packDir)
	if err != nil {
		return nil, fmt.Errorf("list packs: %w", err)
	}
	for p, row := range r.index.list() {
		size, isListed := sizes[p.name()]
		if !isListed && keepAbsent {
			continue
		}
		if isListed && size == row.Size {
			if row.Records > 0 { // A pack without records is read again: its table may be readable now.
				delete(sizes, p.name())
			}
			continue
		}
		if err := r.index.drop(p, true); err != nil {
			return nil, err
		}
		lost = append(lost, p.name())
	}
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(readers)
	var absent atomic.Int64
	for name, size := range sizes {
		if absent.Load() > maxAbsent {
			break
		}
		p, _ := hex.DecodeString(strings.TrimPrefix(name, packDir))
		if len(p) != len(packID{}) || packID(p).name() != name || size > maxObject {
			continue // not written by Lockstep
		}
		g.Go(func() error {
			entries, err := r.client.table(gctx, packID(p), size)
			if errors.Is(err, backend.ErrAbsent) {
				absent.Add(1)
				return nil
			}
			if err != nil && !errors.Is(err, ErrCorrupt) {
				return err
			}
			return r.index.add(packID(p), packRow{Size: size, Corrupt: err != nil}, entries, false)
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	if absent.Load() > maxAbsent {
		return nil, errFalseListing
	}
	return lost, nil
}
