// Package ondemand reads ranges of files, and fetches only the chunks that they need.
//
// An object comes from the chunk store, or else from the read cache, or else from a pull. Callers keep no open
// files here. Reads that continue one another are recognized as a stream, for which the chunks ahead are pulled.
// A stream holds what it has pulled in memory until it has passed it, so reading needs no room on the disk.
package ondemand

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/home/readcache"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const (
	// stepBytes is the most of a read that is looked up at once.
	stepBytes = 1 << 20
	// maxLocated limits the chunks that are looked up at once, because a hostile tree can have tiny ones.
	maxLocated = 256
	// patience is how long a pull may make no progress. A pull needs up to 4.5 s to turn from a silent peer to another.
	patience = 5500 * time.Millisecond
)

// ErrUnavailable means that content is not on this machine, and that no source has supplied it.
var ErrUnavailable = errors.New("the content is not on this machine, and no machine that has it can be reached")

// File is the content to read.
type File struct {
	chunks.File
	// Epoch has the file's folder.
	Epoch readcache.Epoch
	// Entry names the file in the status of a transfer, and to a share's owner.
	Entry entry.ID
	// Uncached keeps what is pulled out of the read cache.
	Uncached bool
	// IsInBackup says that the folder is left to a backup. Each pull from a bucket costs three requests, however
	// small it is, so such a file comes in few and large pulls.
	IsInBackup bool
}

// Fetcher reads files. It is safe for concurrent use.
type Fetcher struct {
	store  *chunks.Store
	cache  *readcache.Cache
	puller fetch.Puller

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	workers sync.WaitGroup
	// progress is when any pull last made some.
	progress atomic.Pointer[time.Time]

	mu      sync.Mutex // guards the fields below, and those of the streams, objects and pulls
	streams []*stream  // the most recently used last
	objects map[objectKey]*object
	// heldBytes is the size of all objects that are in use.
	heldBytes int
	// gaveUp is when a pull last ran out of patience.
	gaveUp time.Time
}

// New returns a Fetcher, which does nothing until it is used.
func New(store *chunks.Store, cache *readcache.Cache, puller fetch.Puller) *Fetcher {
	f := &Fetcher{store: store, cache: cache, puller: puller, objects: make(map[objectKey]*object)}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	f.progress.Store(new(time.Time))
	return f
}

// Close ends all pulls and waits for them. Later reads can use only local content.
func (f *Fetcher) Close() {
	f.mu.Lock()
	f.cancel()
	for len(f.streams) > 0 {
		f.endStream(f.streams[0])
	}
	f.mu.Unlock()
	f.workers.Wait()
}

// Read writes the bytes from offset to end, which must be within the file, to w. It writes only verified content.
// If that cannot be had, the error matches ErrUnavailable or chunks.ErrCorrupt.
func (f *Fetcher) Read(ctx context.Context, file File, offset, end int64, w io.Writer) error {
	r := read{fetcher: f, file: file, to: w, stored: f.store.Reader()}
	defer r.stored.Close() // read-only
	for first := true; offset < end; first = false {
		step := span{offset, min(end, offset+stepBytes)}
		s, continues := f.follow(file, step)
		if first {
			// One read says how much it needs. Only a series of them suggests that more will follow.
			r.aheadLimit = end
			if continues {
				r.aheadLimit = file.Size
			}
		}
		if err := r.step(ctx, s, step); err != nil {
			return err
		}
		offset = step.end
	}
	return nil
}

// A span is a half-open range of a file's bytes.
type span struct{ start, end int64 }

// read is the state of one call of Read.
type read struct {
	fetcher *Fetcher
	file    File
	to      io.Writer
	stored  *chunks.Reader
	buf     []byte
	// aheadLimit is the offset up to which it may cause reading ahead.
	aheadLimit int64
}

func (r *read) step(ctx context.Context, s *stream, step span) error {
	for step.start < step.end {
		want, err := locate(ctx, s.trees, r.file, step)
		if err != nil {
			return err
		}
		if err := r.writeChunks(ctx, s, want, step); err != nil {
			return err
		}
		step.start = endOf(want[len(want)-1])
	}
	return nil
}

// writeChunks writes what the chunks have of part.
func (r *read) writeChunks(ctx context.Context, s *stream, want []fetch.Want, part span) error {
	f := r.fetcher
	pullBytes := demandBytes
	if part.end-part.start <= promptBytes {
		pullBytes = promptBytes
	}
	demanded := want
	if f.pullsNeighbors(s, want, part) {
		// Leave a failure to the read that needs those chunks.
		neighbors, _ := locate(ctx, s.trees, r.file, span{endOf(want[len(want)-1]), min(part.start+backupBytes, r.file.Size)})
		demanded = slices.Concat(want, neighbors)
		pullBytes = 2 * backupBytes // The first and the last chunk reach beyond the span.
	}
	pulled := f.demand(s, demanded, pullBytes)
	defer f.release(pulled)
	if len(pulled) > 0 {
		f.pullHead(s, part)
	}
	f.readAhead(s, r.aheadLimit)
	for _, w := range want {
		data, err := r.chunk(ctx, w, pulled)
		if err != nil {
			return err
		}
		if len(data) != w.Len {
			return fmt.Errorf("chunk %s: %w: it has %d bytes, not %d", w.ID.Short(), chunks.ErrCorrupt, len(data), w.Len)
		}
		from := max(part.start, w.Offset) - w.Offset
		to := min(part.end, endOf(w)) - w.Offset
		if _, err := r.to.Write(data[from:to]); err != nil {
			return err
		}
	}
	return nil
}

// chunk returns data that is valid until the next call.
func (r *read) chunk(ctx context.Context, w fetch.Want, pulled []*object) ([]byte, error) {
	for _, o := range pulled {
		if o.key.id == w.ID {
			return o.wait(ctx)
		}
	}
	if data, err := r.stored.Get(ctx, w.ID, w.Kind, r.buf); err == nil {
		r.buf = data[:0]
		return data, nil
	}
	return r.fetcher.cachedOrPulled(ctx, r.file, w)
}

// newTrees returns the navigator of a file's tree.
func (f *Fetcher) newTrees(file File) *fetch.Trees {
	return fetch.NewTrees(func(ctx context.Context, w fetch.Want) ([]byte, error) {
		if data, err := f.store.Get(ctx, w.ID, w.Kind, nil); err == nil {
			return data, nil
		}
		return f.cachedOrPulled(ctx, file, w)
	})
}

func (f *Fetcher) cachedOrPulled(ctx context.Context, file File, w fetch.Want) ([]byte, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if data, ok := f.cache.Get(file.Epoch, w.Kind, w.ID); ok {
		return data, nil
	}
	f.mu.Lock()
	pulled := f.acquire(file, []fetch.Want{w}, demandBytes, demandRank)
	f.mu.Unlock()
	defer f.release(pulled)
	return pulled[0].wait(ctx)
}

// locate returns the first chunks of a part that is not empty. There is at least one.
func locate(ctx context.Context, trees *fetch.Trees, file File, part span) ([]fetch.Want, error) {
	var want []fetch.Want
	for part.start < part.end && len(want) < maxLocated {
		w, err := trees.Descend(ctx, file.File, part.start, fetch.ChunkDepth)
		if errors.Is(err, fetch.ErrNoPart) {
			return nil, errBadTree
		}
		if err != nil {
			return nil, err
		}
		if w.Kind != chunks.Chunk || w.Len > chunks.MaxChunk {
			return nil, errBadTree
		}
		want = append(want, w)
		part.start = endOf(w)
	}
	return want, nil
}

var errBadTree = fmt.Errorf("%w: the list of chunks does not match the file's size", chunks.ErrCorrupt)

func endOf(chunk fetch.Want) int64 { return chunk.Offset + int64(chunk.Len) }
