// Package kv wraps Pebble, the embedded ordered key-value store. It provides atomic batches,
// iterators, snapshots and checkpoints with bounded memory use.
//
// After a crash, a store contains a prefix of the committed batches. With a write-ahead log
// (WAL), that prefix includes every batch committed with sync. With Options.NoWAL, only Flush
// and Checkpoint guarantee durability. The replicated metadata uses that mode, because the Raft
// log can replay the rest.
//
// Corruption is reported as ErrCorrupt. Unrecoverable write failures go to Options.Fatal,
// because continuing would silently lose data.
//
// A DB and its Snapshots are safe for concurrent use; a Batch is not.
package kv

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"strings"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// ErrCorrupt is wrapped by errors caused by invalid, missing or unreadable store files.
var ErrCorrupt = errors.New("key-value store is corrupt")

// ErrRemoved is passed to Options.Fatal if the directory of an open store has been deleted or moved.
var ErrRemoved = errors.New("the key-value store's directory is gone")

// Options configures a store. The zero value enables the WAL and uses small caches.
type Options struct {
	// NoWAL disables the write-ahead log, for state that can be replayed from elsewhere.
	NoWAL bool
	// CacheBytes bounds the block cache and the memtables together; 0 means 24 MiB. This default and
	// the next shrink if memory is short; see sysmem.Scale.
	CacheBytes int64
	// MemtableBytes is the size at which a memtable is flushed; 0 means 8 MiB. Two memtables
	// count against CacheBytes, and reads are about ten times slower if they fill it. Halving
	// the default costs about a third more CPU for writes.
	MemtableBytes uint64
	// NoCompaction leaves the tables as they are, for a store that shares them with another through
	// hard links and is rarely written.
	NoCompaction bool
	// InMemory keeps everything in memory; dir is then only a name. For tests.
	InMemory bool
	// FS replaces the filesystem in crash tests. It is ignored if InMemory is set.
	FS vfs.FS
	// Log receives the store's errors; nil discards them.
	Log *slog.Logger
	// Fatal is called after an unrecoverable error, such as a failed WAL write. The failing
	// operation never returns, so Fatal must arrange for the process to exit, unless it can retry
	// a *StalledError. If it is nil, the store panics.
	Fatal func(error)
	// OnCorruption, if set, is called when a read or compaction finds corruption. Pebble
	// retries compactions forever, so the store should be closed soon. The function may be
	// called repeatedly from any goroutine and must not block.
	OnCorruption func(error)
}

func (o Options) reportCorruption(err error) {
	if o.OnCorruption != nil {
		o.OnCorruption(fmt.Errorf("%w: %w", ErrCorrupt, err))
	}
}

// onBackgroundError handles a failed flush or compaction. Pebble retries these in a tight loop,
// so a full or failing disk is treated as fatal, and so is the loss of the store's directory.
func (o Options) onBackgroundError(dir string, err error) {
	if errors.Is(err, fs.ErrNotExist) && o.Fatal != nil && o.isRemoved(dir) {
		o.Fatal(fmt.Errorf("%w: %s", ErrRemoved, dir))
		select {}
	}
	for _, e := range []error{syscall.ENOSPC, syscall.EDQUOT, syscall.EIO, syscall.EROFS} {
		if errors.Is(err, e) && o.Fatal != nil {
			o.Fatal(fmt.Errorf("key-value store: %w", err))
			select {}
		}
	}
	if pebble.IsCorruptionError(err) {
		o.reportCorruption(err)
		if o.OnCorruption != nil {
			return // The retries would flood the log.
		}
	}
	logger{l: o.Log}.Errorf("background error: %v", err)
}

// isRemoved reports whether dir is known to be missing from the real filesystem.
func (o Options) isRemoved(dir string) bool {
	if o.InMemory || o.FS != nil {
		return false
	}
	_, err := vfs.Default.Stat(dir)
	return errors.Is(err, fs.ErrNotExist)
}

// DB is one open store.
type DB struct {
	dir              string
	engine           opaque
	noWAL            bool
	cacheBytes       int64 // 0 selects the default
	log              logger
	reportCorruption func(error)

	// mu guards the engine's store and cache. Every call, iterator, snapshot and batch holds a read lock.
	// ReleaseMemory holds the write lock while it reopens the store.
	mu sync.RWMutex
}

// Open opens the store in dir, creating it if necessary.
func Open(dir string, o Options) (*DB, error) {
	po := pebble.Options{
		DisableWAL:         o.NoWAL,
		MemTableSize:       o.MemtableBytes,
		FormatMajorVersion: pebble.FormatNewest,
		Logger:             logger{o.Log, o.Fatal},
		MaxOpenFiles:       256,
		// Pebble treats corruption as fatal by default. Let the caller decide instead.
		EventListener: &pebble.EventListener{
			DataCorruption: func(i pebble.DataCorruptionInfo) {
				if o.OnCorruption == nil {
					logger{l: o.Log}.Errorf("%v", i)
				}
				o.reportCorruption(i.Details)
			},
			BackgroundError: func(err error) { o.onBackgroundError(dir, err) },
		},
	}
	po.CompactionConcurrencyRange = func() (lower, upper int) { return 1, 1 } // see openOnce
	// A compaction of keys that are hashes rewrites all such keys in the next level. Merge four flushes at
	// a time, into a small level.
	po.L0CompactionThreshold = 8
	po.L0StopWritesThreshold = 24
	if o.NoCompaction {
		po.DisableAutomaticCompactions = true
		po.L0StopWritesThreshold = math.MaxInt32
	}
	po.LBaseMaxBytes = 16 << 20
	po.Experimental.SpanPolicyFunc = splitByKind
	po.Levels[0].FilterPolicy = bloom.FilterPolicy(10)
	po.Levels[0].BlockSize = 16 << 10
	po.ApplyCompressionSettings(func() pebble.DBCompressionSettings {
		return pebble.UniformDBCompressionSettings(block.FastestCompression)
	})
	// Setting FS disables Pebble's disk health checks, which would wake an idle daemon every
	// two seconds.
	po.FS = RealFS()
	switch {
	case o.InMemory:
		po.FS = vfs.NewMem()
	case o.FS != nil:
		po.FS = o.FS
	}
	under := &disk{FS: po.FS, dir: dir, fatal: o.Fatal}
	po.FS = under
	po.EventListener.FlushBegin = under.onFlushBegin
	d := &DB{
		dir: dir, engine: &engine{disk: under, options: po}, noWAL: o.NoWAL, cacheBytes: o.CacheBytes,
		log: logger{o.Log, o.Fatal}, reportCorruption: o.reportCorruption,
	}
	if err := d.open(); err != nil {
		return nil, err
	}
	return d, nil
}

// splitByKind keeps keys with different first bytes in different tables. Most kinds of key are written
// in ascending order, so their new tables overlap no old ones and need not be merged with them.
func splitByKind(start []byte) (_ pebble.SpanPolicy, end []byte, _ error) {
	return pebble.SpanPolicy{}, PrefixEnd(start[:min(len(start), 1)]), nil
}

// Close closes the store, flushing it first if it has no WAL.
func (d *DB) Close() error {
	h := d.pin()
	defer h.release()
	var ferr error
	if d.noWAL {
		ferr = pebbleDB(d).Flush()
	}
	return d.describe("close", errors.Join(ferr, pebbleDB(d).Close()))
}

// Flush makes all committed batches durable.
func (d *DB) Flush() error {
	h := d.pin()
	defer h.release()
	return pebbleDB(d).Flush()
}

// Checkpoint flushes and writes a consistent copy of the store to dir, by hard
// links where it can. dir must not exist; its parent must.
func (d *DB) Checkpoint(dir string) error {
	h := d.pin()
	defer h.release()
	if d.noWAL { // Otherwise the copy would miss the memtable.
		if err := pebbleDB(d).Flush(); err != nil {
			return err
		}
	}
	return pebbleDB(d).Checkpoint(dir, pebble.WithFlushedWAL())
}

// Reader is the read interface of DB, Snapshot and Batch.
type Reader interface {
	// Get returns a copy of the value and whether the key exists.
	Get(key []byte) ([]byte, bool, error)
	// Iter iterates over lo <= key < hi in order; hi nil means to the end. The
	// caller closes it.
	Iter(lo, hi []byte) (*Iter, error)
}

// Get implements Reader.
func (d *DB) Get(key []byte) ([]byte, bool, error) {
	h := d.pin()
	defer h.release()
	return get(pebbleDB(d), key)
}

// Read is like Get but reuses dst if it is large enough.
func (d *DB) Read(key, dst []byte) ([]byte, bool, error) {
	h := d.pin()
	defer h.release()
	return read(pebbleDB(d), key, dst[:0])
}

// Iter implements Reader.
func (d *DB) Iter(lo, hi []byte) (*Iter, error) {
	h := d.pin()
	return iter(h, pebbleDB(d), lo, hi)
}

// Snapshot is a frozen view. The caller closes it.
type Snapshot struct {
	s opaque
	d *DB
	h pin
}

// Snapshot returns a view of the committed batches.
func (d *DB) Snapshot() *Snapshot {
	h := d.pin()
	return &Snapshot{pebbleDB(d).NewSnapshot(), d, h}
}

// Get implements Reader.
func (s *Snapshot) Get(key []byte) ([]byte, bool, error) { return get(pebbleSnapshot(s), key) }

// Iter implements Reader.
func (s *Snapshot) Iter(lo, hi []byte) (*Iter, error) {
	return iter(s.d.pin(), pebbleSnapshot(s), lo, hi)
}

// Close releases the view.
func (s *Snapshot) Close() error {
	defer s.h.release()
	return pebbleSnapshot(s).Close()
}

// Iter walks keys in order: for it.Next() { it.Key(); it.Value() }; it.Close().
// After its first error it yields nothing more.
type Iter struct {
	it      opaque
	h       pin
	started bool
	seeked  bool
	err     error // saved because Pebble clears its error on each seek
	// seekKey is the key of the last seek. atSeek is true until the iterator advances.
	seekKey []byte
	atSeek  bool
}

// Next advances to the next key, or to the first key on the first call. It returns false at the
// end or on error. Check Err before concluding that a key is missing.
func (i *Iter) Next() bool {
	if i.err != nil {
		return false
	}
	if i.seeked {
		i.seeked = false
		return pebbleIter(i).Valid()
	}
	if !i.started {
		i.started = true
		return pebbleIter(i).First()
	}
	i.atSeek = false
	return pebbleIter(i).Next()
}

// maxSeekSteps is the number of keys that Seek steps over before it looks one up. A lookup visits every
// level of the store, whereas a step usually advances only one.
const maxSeekSteps = 8

// Seek makes the following Next return the first key >= key. It skips the lookup if that is the
// key that the previous Seek found, or one shortly after it, so reading keys in order is cheap.
func (i *Iter) Seek(key []byte) {
	if i.Err() != nil {
		return
	}
	i.started = true
	i.seeked = true
	reached := func() bool { return !pebbleIter(i).Valid() || bytes.Compare(key, pebbleIter(i).Key()) <= 0 }
	forward := i.atSeek && bytes.Compare(i.seekKey, key) <= 0
	if forward && reached() {
		return
	}
	i.seekKey = append(i.seekKey[:0], key...)
	i.atSeek = true
	for n := 0; forward && n < maxSeekSteps; n++ {
		pebbleIter(i).Next()
		if reached() {
			return
		}
	}
	pebbleIter(i).SeekGE(key)
}

// Err returns the iterator's first error, if any.
func (i *Iter) Err() error {
	if i.err == nil {
		i.err = wrapCorruption(pebbleIter(i).Error())
	}
	return i.err
}

// steps returns how many stored keys the iterator has passed, including deleted and overwritten ones.
func (i *Iter) steps() int { return pebbleIter(i).Stats().ForwardStepCount[pebble.InternalIterCall] }

// Key is valid until the next call of Next or Seek.
//
//go:noinline
func (i *Iter) Key() []byte { return pebbleIter(i).Key() }

// Value is valid until the next call of Next or Seek.
//
//go:noinline
func (i *Iter) Value() []byte { return pebbleIter(i).Value() }

// Close releases the iterator and returns the first error it met.
func (i *Iter) Close() error {
	defer i.h.release()
	err := i.Err()
	closeErr := pebbleIter(i).Close()
	if err != nil {
		return err
	}
	return wrapCorruption(closeErr)
}

// Batch collects writes that become visible together.
type Batch struct {
	b opaque
	d *DB
	h pin
	// fork, if set, receives the writes instead of d.
	fork *Fork
}

// NewBatch starts a batch. End it with Commit or Discard.
func (d *DB) NewBatch() *Batch {
	h := d.pin()
	return &Batch{b: pebbleDB(d).NewBatch(), d: d, h: h}
}

// NewReadBatch starts a batch whose Get and Iter see its own writes too. It is
// slower than NewBatch to write to.
func (d *DB) NewReadBatch() *Batch {
	h := d.pin()
	return &Batch{b: pebbleDB(d).NewIndexedBatch(), d: d, h: h}
}

// Set stores value under key. Like Delete and DeleteRange, it panics if the batch is closed.
func (b *Batch) Set(key, value []byte) { must(pebbleBatch(b).Set(key, value, nil)) }

// Delete removes key if it exists.
func (b *Batch) Delete(key []byte) { must(pebbleBatch(b).Delete(key, nil)) }

// DeleteRange removes lo <= key < hi.
func (b *Batch) DeleteRange(lo, hi []byte) { must(pebbleBatch(b).DeleteRange(lo, hi, nil)) }

// Get implements Reader on a batch made by NewReadBatch.
func (b *Batch) Get(key []byte) ([]byte, bool, error) { return get(pebbleBatch(b), key) }

// Iter implements Reader on a batch made by NewReadBatch.
func (b *Batch) Iter(lo, hi []byte) (*Iter, error) { return iter(b.d.pin(), pebbleBatch(b), lo, hi) }

// Len is the batch's size in bytes.
//
//go:noinline
func (b *Batch) Len() int { return pebbleBatch(b).Len() }

// Empty reports whether nothing was written.
//
//go:noinline
func (b *Batch) Empty() bool { return pebbleBatch(b).Empty() }

// Commit applies and closes the batch. If sync is true and the store has a WAL, this batch and
// all earlier ones are durable on return, even if this one is empty. After an error the store
// must be reopened.
func (b *Batch) Commit(sync bool) error {
	defer b.h.release()
	if b.fork != nil {
		return b.fork.commit(b)
	}
	o := pebble.NoSync
	if sync && !b.d.noWAL && pebbleBatch(b).Empty() {
		must(pebbleBatch(b).LogData([]byte{0}, nil))
	}
	if sync && !b.d.noWAL {
		o = pebble.Sync
	}
	err := pebbleBatch(b).Commit(o)
	return b.d.describe("write to", errors.Join(err, pebbleBatch(b).Close()))
}

// Discard drops the batch.
func (b *Batch) Discard() {
	defer b.h.release()
	_ = pebbleBatch(b).Close()
}

// PrefixEnd returns the smallest key greater than every key that starts with
// prefix, nil if there is none: the hi for iterating over a prefix.
func PrefixEnd(prefix []byte) []byte {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] != 0xff {
			end := append([]byte(nil), prefix[:i+1]...)
			end[i]++
			return end
		}
	}
	return nil
}

func get(r pebble.Reader, key []byte) ([]byte, bool, error) { return read(r, key, []byte{}) }

// read appends the value to dst.
func read(r pebble.Reader, key, dst []byte) ([]byte, bool, error) {
	v, c, err := r.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, wrapCorruption(err)
	}
	return append(dst, v...), true, c.Close()
}

// iter returns an iterator that takes ownership of h.
func iter(h pin, r pebble.Reader, lo, hi []byte) (*Iter, error) {
	if len(lo) == 0 {
		lo = nil // Pebble's assertions reject an empty non-nil key.
	}
	it, err := r.NewIter(&pebble.IterOptions{LowerBound: lo, UpperBound: hi})
	if err != nil {
		h.release()
		return nil, wrapCorruption(err)
	}
	return &Iter{it: it, h: h}, nil
}

// describe adds the action and the store to an error from Pebble. It returns nil if err is nil.
func (d *DB) describe(action string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s store %q: %w", action, d.dir, err)
}

// wrapCorruption wraps Pebble's corruption errors in ErrCorrupt.
func wrapCorruption(err error) error {
	if pebble.IsCorruptionError(err) {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return err
}

// wrapOpenError is like wrapCorruption but also covers missing, truncated and unreadable files.
func wrapOpenError(err error) error {
	if pebble.IsCorruptionError(err) || errors.Is(err, fs.ErrNotExist) || isReadFailure(err) ||
		errors.Is(err, pebble.ErrDBNotPristine) || strings.Contains(err.Error(), "object size mismatch") {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return err
}

func must(err error) {
	if err != nil {
		panic(fmt.Sprintf("kv: write to a closed batch: %v", err))
	}
}

// logger forwards Pebble's errors and discards its informational messages.
type logger struct {
	l     *slog.Logger
	fatal func(error)
}

func (l logger) Infof(string, ...any) {}

func (l logger) Errorf(f string, a ...any) {
	if l.l != nil {
		l.l.Error("key-value store", "error", fmt.Errorf(f, a...))
	}
}

// Fatalf reports an unrecoverable error. Pebble requires that it never return.
func (l logger) Fatalf(f string, a ...any) {
	err := fmt.Errorf("key-value store: "+f, a...)
	if l.fatal == nil {
		panic(err.Error())
	}
	l.fatal(err)
	select {}
}
