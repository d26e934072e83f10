package kv

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// verifyStep is how many bytes are read between two calls of the pace.
const verifyStep = 1 << 20

// Verify reads every table of the store, each block of which has a checksum: an error that matches
// ErrDamaged says that one is wrong, and Options.Damaged is told too. The bytes come from the disk, where
// the system lets them: the store's cache, and the system's, may have a block as it was before the disk
// changed it. What is written meanwhile is left to the next time. pace is told how many bytes were read,
// and may wait; its error ends it.
func (d *DB) Verify(ctx context.Context, pace func(ctx context.Context, n int64) error) error {
	tables, err := d.tables()
	if err != nil {
		return err
	}
	var o pebble.Options
	o.EnsureDefaults() // what Open sets says nothing of how a table is read
	for _, name := range tables {
		err := d.verifyTable(name, o.MakeReaderOptions(), func(n int64) error { return pace(ctx, n) })
		wrong := pebble.IsCorruptionError(err)
		if errors.Is(err, fs.ErrNotExist) {
			now, lerr := d.tables()
			if lerr != nil {
				return lerr
			}
			if !slices.Contains(now, name) {
				continue // it was compacted: the tables in its place have just been written
			}
			wrong = true
		}
		if wrong {
			d.damaged(err)
			return fmt.Errorf("%w: table %q: %w", ErrDamaged, name, err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// tables lists the paths of the tables that the store consists of now.
func (d *DB) tables() (out []string, err error) {
	h := d.hold()
	defer h.release()
	levels, err := d.p.SSTables()
	if err != nil {
		return nil, damage(err)
	}
	for _, level := range levels {
		for _, t := range level {
			out = append(out, d.disk.PathJoin(d.dir, t.BackingSSTNum.String()+".sst"))
		}
	}
	return out, nil
}

// verifyTable reads a table. The store may remove it meanwhile: then it is read to its end all the same.
func (d *DB) verifyTable(name string, o sstable.ReaderOptions, pace func(n int64) error) (err error) {
	f, err := d.disk.Open(name)
	if err != nil {
		return err
	}
	vfs.DropFileCache(f)
	p := &pacedFile{File: f, pace: pace}
	from, err := sstable.NewSimpleReadable(p)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	r, err := sstable.NewReader(context.Background(), from, o) // without a cache
	if err != nil {
		return errors.Join(err, from.Close())
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	if err := r.ValidateBlockChecksums(); err != nil {
		return err
	}
	return pace(p.read)
}

// pacedFile is a file that is read as fast as pace lets it.
type pacedFile struct {
	pebblevfs.File
	pace func(n int64) error
	read int64 // since pace was told last
}

// ReadAt implements io.ReaderAt.
func (f *pacedFile) ReadAt(b []byte, at int64) (int, error) {
	if f.read >= verifyStep {
		if err := f.pace(f.read); err != nil {
			return 0, err
		}
		f.read = 0
	}
	n, err := f.File.ReadAt(b, at)
	f.read += int64(n)
	return n, err
}
