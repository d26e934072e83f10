package drive

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/home/spool"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Machines ask the author of a commit for its content, and a machine with the destination may lack the source. So this
// machine must store what it carries between folders. All folders share its store, and what that has is not read again.

// fetchContent stores the content of the copies among changes. originals is as in a selection. Fetching can be slow,
// so it keeps no lease, which would hold up garbage collection. holdContent must follow.
func (w *Writer) fetchContent(
	ctx context.Context, from id.Folder, to Identity, changes []entry.Change, originals map[entry.ID]entry.Version,
) error {
	store := w.opts.Chunks.For(to.Folder)
	disk := spool.Dir{Path: w.opts.SpoolDir, Reserve: w.opts.Reserve, Cache: w.opts.Cache}
	for _, c := range changes {
		if c.New.Size == 0 || store.Retain(ctx, workspace.FileOf(c.New.Content)) {
			continue
		}
		if to.isShare() { // It must leave room for the owner's saves.
			if err := disk.Admit(c.New.Size); err != nil {
				return err
			}
		}
		if err := w.pack(ctx, store, from, originals[c.ID]); err != nil {
			return err
		}
	}
	return nil
}

// holdContent is the Batch.Prepare that follows fetchContent. It fetches only what has been evicted in between.
func (w *Writer) holdContent(
	ctx context.Context, from, to id.Folder, changes []entry.Change, originals map[entry.ID]entry.Version,
) (release func(), _ error) {
	store := w.opts.Chunks.For(to)
	release = store.Lease()
	for _, c := range changes {
		if c.New.Size == 0 || store.Retain(ctx, workspace.FileOf(c.New.Content)) {
			continue
		}
		if err := w.pack(ctx, store, from, originals[c.ID]); err != nil {
			release()
			return nil, err
		}
	}
	if err := store.Sync(ctx); err != nil {
		release()
		return nil, fmt.Errorf("store the data: %w", err)
	}
	return release, nil
}

// pack reads the file x of folder f like any client of the drive, and stores it.
func (w *Writer) pack(ctx context.Context, store *chunks.Store, f id.Folder, x entry.Version) error {
	defer store.Lease()()
	read := func(offset, length int64, to io.Writer) error {
		return w.opts.ReadTo(ctx, f, EntryOf(x), offset, length, to)
	}
	file, err := store.Ingest(ctx, rangeReader(read), x.Size, chunks.Pack)
	if err != nil {
		return fmt.Errorf("store %q: %w", x.Name, err)
	}
	if file != workspace.FileOf(x.Content) {
		return fmt.Errorf("store %q: %w", x.Name, chunks.ErrCorrupt)
	}
	return nil
}

// A rangeReader writes a range of a file, or less if the file ends first.
type rangeReader func(offset, length int64, to io.Writer) error

func (read rangeReader) ReadAt(p []byte, offset int64) (int, error) {
	got := bytes.NewBuffer(p[:0:len(p)])
	err := read(offset, int64(len(p)), got)
	n := copy(p, got.Bytes())
	if err == nil && n < len(p) {
		err = io.EOF
	}
	return n, err
}
