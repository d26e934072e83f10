package folder

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// cloneBytes is from which size on a file that is kept thin gets a clone: its inode, its name and its rows take about
// a kilobyte, as much as a smaller text does in a pack.
const cloneBytes = 4 << 10

// Thin reports whether this node keeps the current versions of the folder in its files alone.
func (e *Engine) Thin() bool { return e.o.Thin }

// Lossy reports whether versions that only this disk holds may be lost when its user writes there.
func (e *Engine) Lossy() bool { return e.o.Lossy }

// Whole reports whether this node keeps all of the folder, not a part of it.
func (e *Engine) Whole() bool { return e.o.Only == nil }

// CanThin says why the folder cannot be kept thin here: its disk and the node's home must share blocks.
func (e *Engine) CanThin() error {
	h, err := e.openFile(id.Path(id.ReservedName + "/folder"))
	if err != nil {
		return err
	}
	return errors.Join(e.o.Chunks.Clones().Probe(h), h.Close())
}

// ThinRecords lists the contents that the disk is known to hold, of those that may have clones.
func (e *Engine) ThinRecords(fn func(chunks.File) error) error {
	return e.o.Local.Below(e.o.ID, "", func(_ id.Path, r local.Row) error {
		if !cloneable(r.Entry) {
			return nil
		}
		return fn(fileOf(r.Entry))
	})
}

func cloneable(e meta.Entry) bool { return e.Kind == meta.File && e.Size >= cloneBytes }

// packedOnly reports whether a file has bytes that packs hold, and is not noted as a place of them.
func packedOnly(r local.Row) bool {
	return r.Entry.Kind == meta.File && r.Entry.Size > 0 && r.File == 0
}

// MakeThin gives those files clones of which the home holds something, and returns how many bytes they have.
// What was changed meanwhile, or cannot be read, is left out. Where there can be no clones the files themselves are
// noted as places of their bytes, so that packs can do without.
func (e *Engine) MakeThin(ctx context.Context) (bytes int64, err error) {
	if errors.Is(e.CanThin(), vfs.ErrNotSupported) {
		return 0, e.useFiles(ctx)
	}
	f, err := e.openFS()
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	clones := e.o.Chunks.Clones().NewBatch()
	flush := func() error {
		kept, err := clones.Flush(ctx)
		bytes += kept
		return err
	}
	err = e.o.Local.Below(e.o.ID, "", func(p id.Path, r local.Row) error {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if !cloneable(r.Entry) {
			return nil
		}
		switch err := e.cloneOne(ctx, clones, f, p, r); {
		case err == nil, errors.Is(err, chunks.ErrChanged), errors.Is(err, chunks.ErrMissing), errors.Is(err, fs.ErrNotExist):
		case ctx.Err() != nil, errors.Is(err, chunks.ErrBroken), errors.Is(err, chunks.ErrClosed), errors.Is(err, vfs.ErrNotSupported), diskFull(err):
			return fmt.Errorf("apply thin history to %q: %w", string(p), err)
		default:
			e.log.Warn("failed to apply thin history to a file", "path", p, "error", err)
		}
		if clones.Full() {
			return flush()
		}
		return nil
	})
	err = errors.Join(err, flush())
	return bytes, err
}

func (e *Engine) cloneOne(ctx context.Context, clones *chunks.CloneBatch, f vfs.FS, p id.Path, r local.Row) error {
	file := fileOf(r.Entry)
	if is, err := e.o.Chunks.Clones().Has(file); is || err != nil {
		return err
	}
	if some, err := e.o.Chunks.Clones().WouldSaveSpace(ctx, file); !some || err != nil { // received, and nothing like it was made here
		return err
	}
	h, err := f.Open(p)
	if err != nil {
		return err
	}
	st, err := h.Stat()
	if err == nil && (st.Size != r.Stat.Size || st.MTime != r.Stat.MTime) {
		err = chunks.ErrChanged // to read all of it would only show that
	}
	if err == nil {
		err = clones.Add(ctx, file, h)
	}
	return errors.Join(err, h.Close())
}

// protect makes history independent of a large file that was committed by location: by a clone where the
// folder is kept thin, else, and where that cannot be, by packing what the file still holds.
func (e *Engine) protect(ctx context.Context, file chunks.File, h vfs.Handle) error {
	if e.o.Thin {
		err := e.o.Chunks.Clones().Add(ctx, file, h)
		if err == nil || ctx.Err() != nil {
			return err
		}
		e.log.Debug("cannot clone a large file; copying it instead", "error", err)
	}
	if e.o.Taking != nil && e.o.Taking().Behind {
		// Peers are pulling, so keep new commits fast at the cost of slower packing.
		return e.o.Chunks.PackFile(ctx, file, &syncingReader{ReaderAt: h, sync: func() error { return e.o.Chunks.Sync(ctx) }})
	}
	return e.o.Chunks.PackFile(ctx, file, h)
}

// useFiles notes the files of the folder that were read for packs as places of their bytes, once they are durable.
func (e *Engine) useFiles(ctx context.Context) (err error) {
	var paths []id.Path
	err = e.o.Local.Below(e.o.ID, "", func(p id.Path, r local.Row) error {
		if packedOnly(r) {
			paths = append(paths, p)
		}
		return context.Cause(ctx)
	})
	if err != nil || len(paths) == 0 {
		return err
	}
	f, err := e.openFS()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	for _, p := range paths {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := e.useFile(ctx, f, p); err != nil {
			return fmt.Errorf("apply thin history to %q: %w", string(p), err)
		}
	}
	return nil
}

func (e *Engine) useFile(ctx context.Context, f vfs.FS, p id.Path) error {
	row, had, err := e.o.Local.Get(e.o.ID, p)
	if err != nil || !had || !packedOnly(row) || !e.synced(f, p, row) {
		return err
	}
	n := e.o.Local.NewFile()
	b := e.o.Local.NewBatch()
	b.SetFilePath(e.o.ID, p, n)
	if err := b.Commit(false); err != nil {
		return err
	}
	if err := e.o.Chunks.Files().Add(ctx, n, fileOf(row.Entry)); err != nil {
		e.dropNumber(n)
		if errors.Is(err, chunks.ErrMissing) || errors.Is(err, chunks.ErrCorrupt) {
			return nil // the packs keep what they have
		}
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	now, had, err := e.o.Local.Get(e.o.ID, p)
	if err != nil || !had || now.File != 0 || !sameRecord(now, row) {
		e.dropNumber(n)
		return err
	}
	next := now
	next.File = n
	b = e.o.Local.NewBatch()
	b.Put(e.o.ID, p, next, &now)
	return b.Commit(false)
}

// synced makes a file durable, and reports whether it is as it is recorded.
func (e *Engine) synced(f vfs.FS, p id.Path, row local.Row) bool {
	h, err := f.Open(p)
	if err != nil {
		return false
	}
	err = h.Sync()
	st, serr := h.Stat()
	return errors.Join(err, serr, h.Close()) == nil && st.Same(row.Stat)
}

// Has reports whether the disk has a file as it is recorded.
func (e *Engine) Has(p id.Path, row local.Row) bool {
	f, err := e.openFS()
	if err != nil {
		return false
	}
	st, err := lstat(f, p)
	return errors.Join(err, f.Close()) == nil && st.Same(row.Stat)
}
