package ondemand

import (
	"context"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/home/readcache"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// demandBytes limits a pull that a read is waiting for. One of this size needs no new connection, and does
	// not wait behind larger ones.
	demandBytes = 256 << 10
	// promptBytes limits the pulls of a short read. A reused stream is only sure to have half of its window, and
	// a larger answer may wait a round trip for the rest.
	promptBytes = demandBytes / 2
	// demandRank puts such a pull before others of its priority. See peers.WithPriority.
	demandRank = 1
	// retryPause is how long pulls fail at once after one has run out of patience. A kernel repeats a failed read.
	retryPause = 500 * time.Millisecond
)

type objectKey struct {
	epoch readcache.Epoch
	id    id.Digest
}

// An object is a chunk or node that is being pulled, or has been. All that need it share it.
type object struct {
	key   objectKey
	want  fetch.Want
	pull  *pull
	users int
	// data and err are set when done is closed.
	done chan struct{}
	data []byte
	err  error
}

// wait returns the object's content, which must not be modified.
func (o *object) wait(ctx context.Context) ([]byte, error) {
	select {
	case <-o.done:
		return o.data, o.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// A pull is one call of the Puller.
type pull struct {
	file File
	want []fetch.Want
	// objects corresponds to want. An element is nil once it is done, so that the pull keeps no content in memory.
	objects []*object
	bytes   int
	// inUse counts its objects that have users. The pull is canceled when none has.
	inUse  int
	cancel context.CancelFunc
}

// acquire returns an object for each element of want, which the caller must release. It starts pulls of up to
// pullBytes for those that nobody is using yet. The caller must hold mu.
func (f *Fetcher) acquire(file File, want []fetch.Want, pullBytes int, rank int64) []*object {
	var pulls []*pull
	var p *pull
	objects := make([]*object, len(want))
	for i, w := range want {
		key := objectKey{file.Epoch, w.ID}
		o := f.objects[key]
		if o == nil {
			if p == nil || p.bytes+w.Len > pullBytes {
				p = &pull{file: file}
				pulls = append(pulls, p)
			}
			w.File = file.File
			w.Entry = file.Entry
			o = &object{key: key, want: w, pull: p, done: make(chan struct{})}
			f.objects[key] = o
			f.heldBytes += w.Len
			p.want = append(p.want, w)
			p.objects = append(p.objects, o)
			p.bytes += w.Len
			p.inUse++
		}
		o.users++
		objects[i] = o
	}
	for i, p := range pulls {
		f.start(p, rank+int64(i))
	}
	return objects
}

func (f *Fetcher) release(objects []*object) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, o := range objects {
		f.releaseLocked(o)
	}
}

func (f *Fetcher) releaseLocked(o *object) {
	o.users--
	if o.users > 0 {
		return
	}
	f.heldBytes -= o.want.Len
	f.unlist(o)
	o.pull.inUse--
	if o.pull.inUse == 0 {
		o.pull.cancel()
	}
}

// unlist keeps later reads from sharing o. The caller must hold mu.
func (f *Fetcher) unlist(o *object) {
	if f.objects[o.key] == o {
		delete(f.objects, o.key)
	}
}

// start runs p in the background. The caller must hold mu.
func (f *Fetcher) start(p *pull, rank int64) {
	ctx, cancel := context.WithCancel(f.ctx)
	p.cancel = cancel
	justGaveUp := time.Since(f.gaveUp) < retryPause && f.progress.Load().Before(f.gaveUp)
	if ctx.Err() != nil || justGaveUp {
		f.fail(p, ErrUnavailable)
		return
	}
	ctx = peers.WithPriority(ctx, peers.Ordinary, rank)
	ctx = peers.WithProgress(ctx, f.noteProgress)
	f.workers.Go(func() { f.watch(ctx, p) })
	f.workers.Go(func() {
		defer cancel()
		_, err := f.puller.Pull(ctx, p.file.Epoch.Folder, nil, p.want, func(i int, data []byte) error {
			f.deliver(p, i, data)
			return nil
		})
		if err == nil || ctx.Err() != nil {
			err = ErrUnavailable
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		f.fail(p, err)
	})
}

func (f *Fetcher) noteProgress() { f.progress.Store(new(time.Now())) }

// watch fails p if no pull makes progress for too long. Any will do, since they wait for each other.
func (f *Fetcher) watch(ctx context.Context, p *pull) {
	for left := patience; left > 0; left = patience - time.Since(*f.progress.Load()) {
		if ctxutil.Sleep(ctx, left) != nil {
			return
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.gaveUp = time.Now()
	f.fail(p, ErrUnavailable)
	p.cancel()
}

// deliver takes the verified content of an object.
func (f *Fetcher) deliver(p *pull, i int, data []byte) {
	f.noteProgress()
	if !p.file.Uncached {
		f.cache.Put(p.file.Epoch, p.want[i].ID, data)
	}
	data = slices.Clone(data)
	f.mu.Lock()
	defer f.mu.Unlock()
	if o := p.objects[i]; o != nil {
		p.objects[i] = nil
		o.data = data
		close(o.done)
	}
}

// fail ends the wait for the objects of p that have not arrived. The caller must hold mu.
func (f *Fetcher) fail(p *pull, err error) {
	for _, o := range p.objects {
		if o != nil {
			o.err = err
			close(o.done)
			f.unlist(o)
		}
	}
	clear(p.objects)
}
