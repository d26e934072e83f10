package chunks

import (
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// maxLocations bounds how many files are tried for one chunk.
const maxLocations = 16

// A location is the position of a chunk in a clone or working file.
type location struct {
	file uint64
	Row
}

// The locationIndex records which chunks are in which clones and working files.
// Each location has two rows, one keyed by chunk and one by file.
type locationIndex struct {
	db    *kv.DB
	log   *slog.Logger
	state *writeState
	index *index
}

// find returns up to maxLocations locations of chunk d.
func (li *locationIndex) find(d id.Digest) (out []location, err error) {
	return li.findFrom(d, 0)
}

// findFrom is like find but considers only files numbered from or higher.
func (li *locationIndex) findFrom(d id.Digest, from uint64) (out []location, err error) {
	if li.index.filter.excludes(d) {
		return nil, nil
	}
	c := scratches.Get().(*scratch)
	defer scratches.Put(c)
	it, err := c.locations(li.db, d, from)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for len(out) < maxLocations && it.Next() {
		file, r, err := decodeLocation(it.Key(), it.Value())
		if err != nil {
			li.log.Error("ignoring a malformed chunk index entry", "object", d, "error", err)
			continue
		}
		out = append(out, location{file, r})
	}
	return out, nil
}

// has reports whether chunk d has any location.
func (li *locationIndex) has(d id.Digest) bool {
	if li.index.filter.excludes(d) {
		return false
	}
	c := scratches.Get().(*scratch)
	defer scratches.Put(c)
	it, err := c.locations(li.db, d, 0)
	if err != nil {
		return false
	}
	ok := it.Next()
	return it.Close() == nil && ok
}

// contains reports whether l is indexed.
func (li *locationIndex) contains(l location) bool {
	_, ok, err := li.db.Get(locationKey(l.ID, l.file, l.Offset))
	return ok && err == nil
}

// inFile iterates over the chunks recorded for file n in offset order.
func (li *locationIndex) inFile(n uint64) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		lo := filePrefix(n)
		it, err := li.db.Iter(lo, kv.PrefixEnd(lo))
		if err != nil {
			yield(Row{}, err)
			return
		}
		for it.Next() {
			r, err := decodeFileRow(it.Key(), it.Value())
			if err != nil {
				li.log.Error("ignoring a malformed chunk index entry", "file", n, "error", err)
				continue
			}
			if !yield(r, nil) {
				_ = it.Close() // there is no consumer left to report to
				return
			}
		}
		if err := it.Close(); err != nil {
			yield(Row{}, err)
		}
	}
}

// add validates rows and records them as locations in file n.
func (li *locationIndex) add(n uint64, rows []Row) error {
	if err := li.state.writable(); err != nil {
		return err
	}
	l := locationWriter{locations: li, file: n}
	defer l.discard()
	for _, r := range rows {
		if err := r.checkBounds(); err != nil {
			return err
		}
		if err := l.add(r); err != nil {
			return err
		}
	}
	return l.flush()
}

// addAll is like add for the rows of a manifest.
func (li *locationIndex) addAll(n uint64, rows iter.Seq2[Row, error]) error {
	if err := li.state.writable(); err != nil {
		return err
	}
	l := locationWriter{locations: li, file: n}
	defer l.discard()
	for r, err := range rows {
		if err != nil {
			return err
		}
		if err := l.add(r); err != nil {
			return err
		}
	}
	return l.flush()
}

// drop deletes all locations in file n.
func (li *locationIndex) drop(n uint64) error {
	b := li.db.NewBatch()
	defer func() { b.Discard() }()
	for r, err := range li.inFile(n) {
		if err != nil {
			return fmt.Errorf("drop locations in file %d: %w", n, err)
		}
		b.Delete(locationKey(r.ID, n, r.Offset))
		if b.Len() >= rowBatchBytes {
			full := b
			b = li.db.NewBatch()
			if err := full.Commit(false); err != nil {
				return fmt.Errorf("drop locations in file %d: %w", n, err)
			}
		}
	}
	if err := li.deleteFileRows(b, n); err != nil {
		return fmt.Errorf("drop locations in file %d: %w", n, err)
	}
	full := b
	b = li.db.NewBatch()
	if err := full.Commit(false); err != nil {
		return fmt.Errorf("drop locations in file %d: %w", n, err)
	}
	return nil
}

// dropAll is like drop for many files. It avoids range deletions; see maxPointDeletes.
func (li *locationIndex) dropAll(ns []uint64) error {
	b := li.db.NewBatch()
	defer func() { b.Discard() }()
	flush := func() error {
		full := b
		b = li.db.NewBatch()
		if err := full.Commit(false); err != nil {
			return fmt.Errorf("drop locations in %d files: %w", len(ns), err)
		}
		return nil
	}
	for _, n := range ns {
		for r, err := range li.inFile(n) {
			if err != nil {
				return fmt.Errorf("drop locations in file %d: %w", n, err)
			}
			b.Delete(locationKey(r.ID, n, r.Offset))
			b.Delete(fileKey(n, r.Offset))
			if b.Len() >= rowBatchBytes {
				if err := flush(); err != nil {
					return err
				}
			}
		}
	}
	return flush()
}

// maxPointDeletes is the number of rows above which a range deletion is used. Each range
// deletion slows all reads until the key-value store is flushed, so using one for each of
// thousands of small files would take minutes.
const maxPointDeletes = 64

// deleteFileRows adds the deletion of all prefixFile rows of file n to b, including malformed
// ones.
func (li *locationIndex) deleteFileRows(b *kv.Batch, n uint64) (err error) {
	lo := filePrefix(n)
	it, err := li.db.Iter(lo, kv.PrefixEnd(lo))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for i := 0; it.Next(); i++ {
		if i == maxPointDeletes {
			b.DeleteRange(lo, kv.PrefixEnd(lo))
			return nil
		}
		b.Delete(slices.Clone(it.Key()))
	}
	return nil
}

// A locationWriter writes the location rows of one file in batches of bounded size.
type locationWriter struct {
	locations *locationIndex
	file      uint64
	b         *kv.Batch
}

func (l *locationWriter) add(r Row) error {
	if IsZero(r.ID, r.Len) {
		return nil // zero chunks are implicit
	}
	if l.b == nil {
		l.b = l.locations.db.NewBatch()
	}
	l.locations.index.filter.add(r.ID)
	l.b.Set(fileKey(l.file, r.Offset), fileValue(r))
	l.b.Set(locationKey(r.ID, l.file, r.Offset), lengthValue(r.Len))
	if l.b.Len() >= rowBatchBytes {
		return l.flush()
	}
	return nil
}

func (l *locationWriter) flush() error {
	if l.b == nil {
		return nil
	}
	b := l.b
	l.b = nil
	if err := b.Commit(false); err != nil {
		return fmt.Errorf("record locations in file %d: %w", l.file, err)
	}
	l.locations.index.markLocationsDirty()
	return nil
}

func (l *locationWriter) discard() {
	if l.b != nil {
		l.b.Discard()
	}
}
