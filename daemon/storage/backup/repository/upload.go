package repository

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/backend"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
)

// transfers is the number of whole packs that are in memory for uploading or downloading.
const transfers = 3

// uploader collects records into packs and uploads them in the background. A pack stays queued until
// its upload succeeds, so an error never loses an accepted record. Only has is safe for concurrent use.
type uploader struct {
	ctx    context.Context // ends when the repository is closed
	client *client
	index  *index

	open    [classes]*packBuilder
	queue   []*upload
	spare   *bytes.Buffer
	scratch []byte
	pending sync.Map // set of the Objects in open and queued packs
	running sync.WaitGroup
	sending sync.RWMutex // locked by an upload that must be the only one
}

type upload struct {
	*packBuilder
	done chan error // nil after a failure has been reported
}

func (u *uploader) has(o Object) (bool, error) {
	if _, ok := u.pending.Load(o); ok {
		return true, nil
	}
	l, ok, err := u.index.find(o)
	return ok && !l.Corrupt, err
}

// put verifies an object and adds it unless it is already stored.
func (u *uploader) put(ctx context.Context, o Object, payload []byte, zstd bool) error {
	if err := u.index.use(o); err != nil {
		return err
	}
	if ok, err := u.has(o); ok || err != nil {
		return err
	}
	data, err := o.decode(payload, zstd, &u.scratch)
	if err != nil {
		return err
	}
	if !zstd && !chunks.LooksIncompressible(data) {
		payload, zstd = chunks.Compress(data)
	}
	r := pack.Record{Kind: uint8(o.Kind), ID: o.ID, Raw: uint32(len(data)), Flags: pack.FlagZstd}
	if !zstd || len(payload) >= len(data) {
		payload = data
		r.Flags = 0
	}
	r.Stored = uint32(len(payload))
	r.Sum = pack.Checksum(payload)
	return u.add(ctx, r, payload)
}

func (u *uploader) add(ctx context.Context, r pack.Record, payload []byte) (err error) {
	o := Object{chunks.Kind(r.Kind), r.ID}
	c := o.class()
	if u.open[c] != nil && !u.open[c].fits(r) {
		u.seal(c)
	}
	if u.open[c] == nil {
		if err := u.wait(ctx, transfers-1); err != nil {
			return err
		}
		if u.spare == nil {
			u.spare = new(bytes.Buffer)
		}
		p, err := u.client.newPack(u.spare)
		if err != nil {
			return err
		}
		u.open[c] = p
		u.spare = nil
	}
	u.open[c].add(r, payload)
	u.pending.Store(o, nil)
	return nil
}

func (u *uploader) seal(c class) {
	if p := u.open[c]; p != nil {
		p.finish()
		u.open[c] = nil
		u.queue = append(u.queue, &upload{packBuilder: p})
	}
}

// wait starts the queued uploads and waits until at most n remain.
func (u *uploader) wait(ctx context.Context, n int) error {
	for _, p := range u.queue {
		if p.done == nil {
			done := make(chan error, 1)
			p.done = done
			u.running.Go(func() { done <- u.send(p.packBuilder) })
		}
	}
	// After a failure, wait for the others too, so that the next call reports no outdated error.
	var failure error
	for i := 0; i < len(u.queue); {
		if failure == nil && len(u.queue) <= n {
			break
		}
		p := u.queue[i]
		select {
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), failure)
		case err := <-p.done:
			if err != nil {
				failure = fmt.Errorf("upload a pack: %w", err)
				p.done = nil
				i++
				continue
			}
		}
		p.buf.Reset()
		u.spare = p.buf
		u.queue = slices.Delete(u.queue, i, i+1)
	}
	return failure
}

func (u *uploader) send(p *packBuilder) error {
	if err := u.client.checkOwner(u.ctx); err != nil {
		return err
	}
	if err := u.putPack(p); err != nil {
		return err
	}
	if err := failpoint.Hit("bucket/uploaded"); err != nil {
		return err
	}
	if err := u.index.add(p.id, packRow{Size: int64(p.buf.Len())}, p.entries, true); err != nil {
		return err
	}
	for _, e := range p.entries {
		u.pending.Delete(e.Object)
	}
	return nil
}

// putPack uploads a pack. If there is no room, it tries again while no other upload is running. Concurrent uploads
// can all fail although some would fit, and the repository would then seem full at one attempt and have room at the
// next.
func (u *uploader) putPack(p *packBuilder) error {
	u.sending.RLock()
	err := u.client.store.Put(u.ctx, p.id.name(), p.buf.Bytes())
	u.sending.RUnlock()
	if !errors.Is(err, backend.ErrFull) {
		return err
	}
	u.sending.Lock()
	defer u.sending.Unlock()
	return u.client.store.Put(u.ctx, p.id.name(), p.buf.Bytes())
}

// discard waits for the uploads that are running, and forgets the records that have not been uploaded.
func (u *uploader) discard(ctx context.Context) error {
	for _, p := range u.queue {
		if p.done == nil {
			continue
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-p.done:
			p.done = nil
		}
	}
	u.open = [classes]*packBuilder{}
	u.queue = nil
	u.spare = nil
	u.pending.Clear()
	return nil
}

// flush uploads everything and frees the buffers.
func (u *uploader) flush(ctx context.Context) error {
	for c := range class(classes) {
		u.seal(c)
	}
	if err := u.wait(ctx, 0); err != nil {
		return err
	}
	u.spare = nil
	u.scratch = nil
	return u.index.db.NewBatch().Commit(true) // Sync the index, or a later loss of these packs could go unnoticed.
}
