package chunks

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
)

// Files tracks the chunks in working files and packs them before a file is
// removed. Files are identified by the numbers that Options.Files resolves. It is
// safe for concurrent use.
type Files struct {
	locations  *locationIndex
	writer     *writer
	fileReader *fileReader
	objects    *objectReader
	ingester   *ingester

	mu       *sync.RWMutex  // shared by all views of the store
	retiring map[uint64]int // number of running Retire calls per file
}

// Add records that file n has the content f, whose manifest must be in the store.
// Existing locations remain, so call Drop first if the file was replaced. The
// locations are durable after Store.Sync.
func (wf *Files) Add(ctx context.Context, n uint64, f File) error {
	return wf.locations.addAll(n, wf.objects.rows(ctx, f, nil))
}

// AddAll is like Add for many files, with fewer writes. It returns the numbers of those that are
// not fully indexed because their manifest is missing or corrupt.
func (wf *Files) AddAll(ctx context.Context, files map[uint64]File) (incomplete []uint64, err error) {
	if err := wf.locations.state.writable(); err != nil {
		return nil, err
	}
	w := locationWriter{locations: wf.locations}
	defer w.discard()
	for n, f := range files {
		w.file = n
		for r, err := range wf.objects.rows(ctx, f, nil) {
			if err == nil {
				err = w.add(r)
			}
			if errors.Is(err, ErrMissing) || errors.Is(err, ErrCorrupt) {
				incomplete = append(incomplete, n)
			} else if err != nil {
				return nil, err
			}
		}
	}
	return incomplete, w.flush()
}

// AddLocations is like Add for an explicit list of chunks.
func (wf *Files) AddLocations(n uint64, rows []Row) error { return wf.locations.add(n, rows) }

// Drop forgets the locations in file n. Chunks that exist nowhere else become
// missing; use Retire or Rescue to preserve them.
func (wf *Files) Drop(n uint64) error { return wf.locations.drop(n) }

// DropAll is like Drop but is more efficient for many files.
func (wf *Files) DropAll(ns []uint64) error { return wf.locations.dropAll(ns) }

// Retire prepares for the removal of file n. It packs the chunks that exist nowhere else,
// reading them from r, then syncs and drops the file's locations. r is nil if the file can no
// longer be read. Files that are retired concurrently never rely on each other for a shared
// chunk.
//
// After an error the locations remain. If the error is ErrChanged, all chunks that the file
// still contains have been packed.
func (wf *Files) Retire(ctx context.Context, n uint64, r io.ReaderAt) error {
	wf.mu.Lock()
	wf.retiring[n]++
	wf.mu.Unlock()
	defer func() {
		wf.mu.Lock()
		defer wf.mu.Unlock()
		wf.retiring[n]--
		if wf.retiring[n] == 0 {
			delete(wf.retiring, n)
		}
	}()
	if r != nil {
		packed := wf.packUnique(ctx, n, r)
		changed := errors.Is(packed, ErrChanged)
		if changed { // further writes could destroy chunks that other files rely on
			if err := wf.Rescue(ctx, n, r); err != nil && !errors.Is(err, ErrChanged) {
				return err
			}
		}
		if packed != nil && !changed {
			return packed
		}
		if err := wf.writer.sync(ctx); err != nil {
			return err
		}
		if packed != nil {
			return packed
		}
	}
	return wf.locations.drop(n)
}

// Rescue packs every chunk of file n that is not in a pack or clone, reading it from r. It does
// not rely on other working files, so after Store.Sync the file may be removed at any time. If
// some chunks have changed, Rescue packs the others and returns ErrChanged.
func (wf *Files) Rescue(ctx context.Context, n uint64, r io.ReaderAt) error {
	if err := wf.ingester.packRows(ctx, wf.locations.inFile(n), r, nil); err != nil {
		return fmt.Errorf("rescue chunks of file %d: %w", n, err)
	}
	return nil
}

// packUnique is like Rescue but skips chunks that another working file will continue to
// provide. The caller must have marked n as retiring.
func (wf *Files) packUnique(ctx context.Context, n uint64, r io.ReaderAt) error {
	elsewhere := func(row Row) bool {
		locs, err := wf.locations.find(row.ID)
		if err != nil {
			return false
		}
		for _, l := range locs {
			if l.file == n {
				continue
			}
			buf := getBuf(l.Len)
			_, err := wf.fileReader.readLocation(l, *buf, wf.fileReader.open)
			putBuf(buf)
			if err == nil && wf.willRemain(l) {
				return true
			}
		}
		return false
	}
	if err := wf.ingester.packRows(ctx, wf.locations.inFile(n), r, elsewhere); err != nil {
		return fmt.Errorf("rescue chunks of file %d: %w", n, err)
	}
	return nil
}

// willRemain reports whether l is still indexed and its file is not being retired. The order of
// the checks matters: Retire deletes a file's rows before it clears the retiring mark.
func (wf *Files) willRemain(l location) bool {
	wf.mu.RLock()
	retiring := wf.retiring[l.file] > 0
	wf.mu.RUnlock()
	return !retiring && wf.locations.contains(l)
}
