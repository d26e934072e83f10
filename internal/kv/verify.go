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

// verifyStep is the number of bytes read between calls to pace.
const verifyStep = 1 << 20

// Verify checks the block checksums of all tables that exist when it starts. It bypasses the
// block cache and, where possible, the page cache, since either could hide corruption. On
// corruption it calls Options.OnCorruption and returns an error wrapping ErrCorrupt.
//
// Verify periodically calls pace with the bytes read since the last call. pace may block to
// limit the rate, or return an error to stop.
func (d *DB) Verify(ctx context.Context, pace func(ctx context.Context, n int64) error) error {
	tables, err := d.tables()
	if err != nil {
		return err
	}
	var o pebble.Options
	o.EnsureDefaults() // The options set by Open do not affect reading.
	for _, name := range tables {
		err := verifyTable(engineOf(d).disk, name, o.MakeReaderOptions(), func(n int64) error { return pace(ctx, n) })
		corrupt := pebble.IsCorruptionError(err)
		if errors.Is(err, fs.ErrNotExist) {
			now, lerr := d.tables()
			if lerr != nil {
				return lerr
			}
			if !slices.Contains(now, name) {
				continue // A compaction replaced the table.
			}
			corrupt = true
		}
		if corrupt {
			d.reportCorruption(err)
			return fmt.Errorf("%w: table %q: %w", ErrCorrupt, name, err)
		}
		if err != nil {
			return fmt.Errorf("verify table %q: %w", name, err)
		}
	}
	return nil
}

// tables lists the paths of the tables that the store consists of now.
func (d *DB) tables() (out []string, err error) {
	h := d.pin()
	defer h.release()
	levels, err := pebbleDB(d).SSTables()
	if err != nil {
		return nil, wrapCorruption(err)
	}
	for _, level := range levels {
		for _, t := range level {
			out = append(out, engineOf(d).disk.PathJoin(d.dir, t.BackingSSTNum.String()+".sst"))
		}
	}
	return out, nil
}

// verifyTable checks one table. Once opened, the table stays readable even if a compaction
// removes it.
func verifyTable(d *disk, name string, o sstable.ReaderOptions, pace func(n int64) error) (err error) {
	f, err := d.Open(name)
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

// pacedFile rate-limits reads by calling pace.
type pacedFile struct {
	pebblevfs.File
	pace func(n int64) error
	read int64 // bytes since the last call to pace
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
