package folder

import (
	"context"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

const (
	// besideFor is how long a batch waits for the large files that are read beside it. Then they
	// come again with the next one, and what the user has left alone meanwhile is in history.
	besideFor = time.Second
	// besideKept is how long what was read of one is kept for a batch that asks for it.
	besideKept = time.Minute
)

// besideReads are the large files that are read beside the batches: to read one may take minutes.
// There is at most one of a path, and no more at a time than files are hashed by one batch.
type besideReads struct {
	ctx     context.Context // of the local loop
	running sync.WaitGroup
	slots   chan struct{}

	mu   sync.Mutex              // guards the rest; innermost
	at   map[id.Path]*besideRead // nil: none may begin
	busy bool                    // a batch is being taken
}

// besideRead is one of them.
type besideRead struct {
	stat    vfs.Stat // of the file when it began
	was     vfs.Stat // that was recorded then
	packs   bool     // what is read of it, for the file goes on to change
	cancel  context.CancelFunc
	release func()        // of what it has stored
	done    chan struct{} // closed when the rest is set
	fd      found         // what was read
	took    time.Duration // 0 once the watcher knows it
	err     error
	expiry  *time.Timer // once it is done; guarded by besideReads.mu
}

// forget takes a read out, which the caller has from now on.
func (b *besideReads) forget(p id.Path, r *besideRead) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.at[p] == r {
		delete(b.at, p)
	}
}

// beginBeside has reads run until ctx ends or end is called.
func (e *Engine) beginBeside(ctx context.Context) (end func()) {
	b := &e.beside
	ctx, cancel := context.WithCancel(ctx)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ctx, b.slots, b.at = ctx, make(chan struct{}, hashWorkers), make(map[id.Path]*besideRead)
	return func() {
		b.mu.Lock()
		for p, r := range b.at {
			e.giveUp(p, r)
		}
		b.at = nil
		b.mu.Unlock()
		cancel()
		b.running.Wait()
	}
}

// readBeside is read for a large file, of which fd has nothing yet where that takes longer than the
// batch waits: then it comes again. The handle is closed once it is read.
func (e *Engine) readBeside(ctx context.Context, h vfs.Handle, before vfs.Stat, fd *found) error {
	wait := time.NewTimer(time.Until(fd.until))
	defer wait.Stop()
	r, old := e.besideOf(fd, before)
	if old {
		fd.again = true
		_ = h.Close()
		return nil
	}
	switch {
	case r != nil:
		_ = h.Close()
	case sent(ctx, e.beside.slots, wait.C):
		r = e.startBeside(h, before, fd)
	default:
		fd.early, fd.unread = true, true
		_ = h.Close()
		return ctx.Err()
	}
	select {
	case <-r.done:
	case <-wait.C:
	case <-ctx.Done():
	}
	select {
	case <-r.done: // also where the batch waits no more
	default:
		fd.early, fd.unread = true, true
		return ctx.Err()
	}
	e.beside.forget(fd.path, r)
	fd.beside = r // this batch's: keepBeside
	fd.again, fd.problem, fd.unsure, fd.disk, fd.file = r.fd.again, r.fd.problem, r.fd.unsure, r.fd.disk, r.fd.file
	fd.overdue, fd.turn = r.fd.overdue, r.fd.turn
	if r.err != nil {
		return r.err
	}
	if r.took > 0 {
		e.watch.ReportHash(fd.path, before.Size, r.took)
		r.took = 0 // it is told once
	}
	return nil
}

// sent sends to a channel, unless a context or a time ends before there is room.
func sent(ctx context.Context, to chan<- struct{}, end <-chan time.Time) bool {
	select {
	case to <- struct{}{}:
		return true
	default:
	}
	select {
	case to <- struct{}{}:
		return true
	case <-end:
	case <-ctx.Done():
	}
	return false
}

// startBeside begins to read a file. The caller has taken a slot.
func (e *Engine) startBeside(h vfs.Handle, before vfs.Stat, fd *found) *besideRead {
	b := &e.beside
	ctx, cancel := context.WithCancel(b.ctx)
	r := &besideRead{stat: before, was: fd.was, packs: fd.packs(), cancel: cancel, release: e.o.Chunks.Lease(), done: make(chan struct{}), fd: *fd}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.at[fd.path] = r
	b.running.Go(func() {
		defer func() { <-b.slots }()
		start := time.Now()
		r.err = e.read(ctx, h, before, &r.fd)
		_ = h.Close()
		r.took = time.Since(start)
		close(r.done)
		b.mu.Lock()
		defer b.mu.Unlock()
		r.expiry = time.AfterFunc(besideKept, func() { e.expireBeside(fd.path, r) })
	})
	return r
}

// besideOf returns the read of a path, if there is one. It is given up where the file is another
// by now, unless it changes whenever it is read: see found.holds. Even so what was read before the
// version that is recorded, of others perhaps, is no change of that.
func (e *Engine) besideOf(fd *found, st vfs.Stat) (r *besideRead, old bool) {
	b := &e.beside
	b.mu.Lock()
	defer b.mu.Unlock()
	r = b.at[fd.path]
	if r == nil || r.stat.Same(st) || r.packs && r.was == fd.was {
		return r, false
	}
	e.giveUp(fd.path, r)
	return nil, true
}

// expireBeside gives up what no batch asks for any more.
func (e *Engine) expireBeside(p id.Path, r *besideRead) {
	b := &e.beside
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.at[p] != r:
	case b.busy: // the next batch may
		r.expiry.Reset(besideKept)
	default:
		e.giveUp(p, r)
	}
}

// giveUp ends a read that nobody wants, and drops what it has stored. beside.mu is held.
func (e *Engine) giveUp(p id.Path, r *besideRead) {
	delete(e.beside.at, p)
	r.cancel()
	e.beside.running.Go(func() {
		<-r.done
		if r.fd.file != 0 {
			b := e.o.Local.NewBatch()
			e.dropFile(b, r.fd.file)
			if err := b.Commit(false); err != nil {
				e.log.Warn("failed to remove unused chunk locations", "error", err)
			}
		}
		r.release()
		e.beside.mu.Lock()
		defer e.beside.mu.Unlock()
		if e.beside.at[p] == nil {
			e.hashing.end(p)
		}
	})
}

// takeBeside notes that a batch is taken until done is called, and gives up reads of what is no file any more.
func (e *Engine) takeBeside(all []*found) (done func()) {
	b := &e.beside
	b.mu.Lock()
	defer b.mu.Unlock()
	b.busy = true
	for _, fd := range all {
		if r := b.at[fd.path]; r != nil && fd.told.Kind != vfs.File {
			e.giveUp(fd.path, r)
		}
	}
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.busy = false
	}
}

// keepBeside reports whether what was read of a file is kept for the next batch: this one left
// it out for others. Otherwise done is to be called when what it has stored is named, or dropped.
func (e *Engine) keepBeside(fd *found) (keep bool, done func()) {
	r := fd.beside
	if r == nil {
		return false, func() {}
	}
	b := &e.beside
	b.mu.Lock()
	defer b.mu.Unlock()
	if fd.early && !fd.again && b.at != nil && b.at[fd.path] == nil {
		b.at[fd.path] = r
		if r.expiry != nil {
			r.expiry.Reset(besideKept)
		}
		return true, func() {}
	}
	r.cancel()
	return false, r.release
}
