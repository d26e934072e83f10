package folder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

func (e *Engine) wakePacker() {
	select {
	case e.pack <- struct{}{}:
	default:
	}
}

// packLoop packs large files that were committed by location, so that history
// does not depend on the user's own file for longer than need be.
func (e *Engine) packLoop(ctx context.Context) error {
	e.wakePacker()
	t := time.NewTimer(time.Hour)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-e.pack:
		case <-t.C:
		}
		left, err := e.packAll(ctx)
		if errors.Is(err, chunks.ErrBroken) {
			return err
		}
		if err != nil && ctx.Err() == nil {
			e.log.Warn("failed to store large files", "error", err)
		}
		if left {
			t.Reset(10 * time.Second)
		} else {
			t.Reset(time.Hour)
		}
	}
}

// packJob is a large file that is committed by location.
type packJob struct {
	path id.Path
	row  local.Row
	// h is the file, held open so that removing or replacing it takes no byte from
	// history; nil where it is opened when its turn comes.
	h vfs.Handle
}

// maxPackOpen bounds the files that wait open.
const maxPackOpen = 16

// toPack returns jobs with those files that have come since, and says how much is
// unprotected.
func (e *Engine) toPack(jobs []packJob) ([]packJob, error) {
	e.mu.Lock()
	//nolint:staticcheck // Waits until the goroutine that woke the packer has written its row.
	e.mu.Unlock()
	known := make(map[uint64]bool, len(jobs))
	for _, j := range jobs {
		known[j.row.File] = true
	}
	err := e.o.Local.Below(e.o.ID, "", func(p id.Path, r local.Row) error {
		if r.Unpacked && !known[r.File] {
			jobs = append(jobs, packJob{path: p, row: r})
		}
		return nil
	})
	var bytes int64
	for i := range jobs {
		j := &jobs[i]
		bytes += j.row.Entry.Size
		if j.h == nil && i < maxPackOpen {
			j.h, _ = e.openFile(j.path) // packOne tells the error
		}
	}
	e.st.setUnprotected(bytes)
	return jobs, err
}

func (e *Engine) packAll(ctx context.Context) (left bool, err error) {
	jobs, err := e.toPack(nil)
	if err == nil && len(jobs) > 0 {
		jobs, err = e.letPull(ctx, jobs)
	}
	defer func() {
		for _, j := range jobs {
			if j.h != nil {
				_ = j.h.Close() // read only: nothing to lose
			}
		}
	}()
	if err != nil {
		return false, err
	}
	var bytes int64
	for _, j := range jobs {
		bytes += j.row.Entry.Size
	}
	for _, j := range jobs {
		err := e.packOne(ctx, j)
		switch {
		case ctx.Err() != nil:
			return true, ctx.Err()
		case errors.Is(err, chunks.ErrBroken):
			return true, err
		case errors.Is(err, chunks.ErrChanged), errors.Is(err, fs.ErrNotExist):
			// The user has changed it: the watcher takes it from here.
		case err != nil:
			e.log.Warn("failed to store a large file", "path", j.path, "error", err)
			left = true
			continue
		}
		bytes -= j.row.Entry.Size
		e.st.setUnprotected(bytes)
	}
	return left, nil
}

func (e *Engine) packOne(ctx context.Context, j packJob) error {
	h := j.h
	if h == nil {
		var err error
		if h, err = e.openFile(j.path); err != nil {
			return err
		}
		defer h.Close()
	}
	if err := e.protect(ctx, fileOf(j.row.Entry), h); err != nil {
		return err
	}
	if err := e.o.Chunks.Sync(ctx); err != nil {
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	now, ok, err := e.o.Local.Get(e.o.ID, j.path)
	if err != nil || !ok || now.File != j.row.File {
		return err
	}
	old := now
	now.Unpacked = false
	b := e.o.Local.NewBatch()
	b.Put(e.o.ID, j.path, now, &old)
	return b.Commit(false)
}

// packSyncBytes is how much a syncingReader reads between syncs.
const packSyncBytes = 4 << 20

// syncingReader reads a file that is being packed, and syncs the chunk store at intervals. Every
// commit syncs the store, so it would otherwise wait for all that has been packed so far.
type syncingReader struct {
	io.ReaderAt
	sync func() error
	read atomic.Int64
}

// ReadAt implements io.ReaderAt.
func (r *syncingReader) ReadAt(b []byte, off int64) (int, error) {
	if n := int64(len(b)); r.read.Add(n)%packSyncBytes < n {
		if err := r.sync(); err != nil {
			return 0, err
		}
	}
	return r.ReaderAt.ReadAt(b, off)
}

// errNoRoom is for what cannot be packed because the home's disk would be too full.
var errNoRoom = errors.New("not enough space to store the content")

// sparedStep is after how many bytes packed it is asked again whether there is room.
const sparedStep = 4 << 20

// spared reads what is to be packed, as long as there is room for that: a home that is
// filled up stops the node, and nobody asked for the packing.
type spared struct {
	io.ReaderAt
	room func() error
	read atomic.Int64
}

// ReadAt implements io.ReaderAt.
func (s *spared) ReadAt(b []byte, off int64) (int, error) {
	n := s.read.Add(int64(len(b)))
	if before := n - int64(len(b)); before == 0 || before/sparedStep != n/sparedStep {
		if err := s.room(); err != nil {
			return 0, fmt.Errorf("%w: %w", errNoRoom, err)
		}
	}
	return s.ReaderAt.ReadAt(b, off)
}
