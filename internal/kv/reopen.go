package kv

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/lockstep-sync/lockstep/internal/retry"
	"github.com/lockstep-sync/lockstep/internal/sysmem"
)

// pin prevents the store from being reopened until release is called, from any goroutine. Pins
// may nest, because ReleaseMemory never waits for the write lock.
func (d *DB) pin() pin {
	d.mu.RLock()
	return pin{d}
}

// pin is a read lock on a store. Releasing it twice is harmless.
type pin struct{ d *DB }

func (h *pin) release() {
	if h.d != nil {
		h.d.mu.RUnlock()
		h.d = nil
	}
}

const (
	// Reopening is retried with exponential backoff, because failures such as running out of
	// file descriptors may be temporary.
	openTries      = 6
	openBackoff    = 100 * time.Millisecond
	maxOpenBackoff = 5 * time.Second
)

// ErrBusy is returned by ReleaseMemory during a flush or compaction, when closing the store
// could block its users for seconds. All data is durable, and the call can be retried later.
var ErrBusy = errors.New("the key-value store is compacting")

// ReleaseMemory flushes the store and frees its caches before an idle period. Pebble never
// frees its memtables, so the store is closed and reopened unless it is in use. Failure to
// reopen it is fatal.
func (d *DB) ReleaseMemory() error {
	if err := d.Flush(); err != nil { // Do most of the work without the write lock.
		return d.describe("flush", err)
	}
	if !d.mu.TryLock() { // Waiting for the lock would block new readers.
		h := d.pin()
		defer h.release()
		cache := engineOf(d).cache
		cache.Reserve(int(cache.MaxSize()))() // Reserving the whole cache evicts its contents.
		return nil
	}
	defer d.mu.Unlock()
	// Without a WAL, Close would lose batches committed since the flush above.
	if d.noWAL {
		if err := pebbleDB(d).Flush(); err != nil {
			return d.describe("flush", err)
		}
	}
	// Writers are locked out, so no new background work can start.
	if m := pebbleDB(d).Metrics(); m.Compact.NumInProgress > 0 || m.Flush.NumInProgress > 0 {
		return ErrBusy
	}
	err := pebbleDB(d).Close()
	if err == nil {
		err = d.reopen()
	}
	if err != nil {
		d.log.Fatalf("reopen store %q: %v", d.dir, err)
	}
	return nil
}

// reopen opens the store, retrying all errors except corruption.
func (d *DB) reopen() (err error) {
	pauses := retry.Doubling(openBackoff, maxOpenBackoff)
	for range openTries {
		if err = d.open(); err == nil || errors.Is(err, ErrCorrupt) {
			return err
		}
		time.Sleep(pauses.NextBackOff())
	}
	return err
}

const (
	// Read errors during Open are retried, so that a transient failure does not cause a healthy
	// store to be quarantined.
	readTries = 3
	readPause = 100 * time.Millisecond
)

// open opens the store in d.dir.
func (d *DB) open() error {
	for try := 1; ; try++ {
		err := d.openOnce()
		if err == nil {
			return nil
		}
		if try == readTries || !isReadFailure(err) {
			return fmt.Errorf("open store %q: %w", d.dir, wrapOpenError(err))
		}
		d.log.Errorf("open store %q (will retry): %w", d.dir, err)
		time.Sleep(readPause)
	}
}

// openOnce opens the store with a cache of its own. The default sizes follow the current memory budget.
func (d *DB) openOnce() error {
	const usualCache, usualMemtable = 24 << 20, 8 << 20
	cache := pebble.NewCache(cmp.Or(d.cacheBytes, int64(sysmem.Scale(usualCache))))
	defer cache.Unref() // The store holds its own reference.
	e := engineOf(d)
	po := e.options
	po.Cache = cache
	po.MemTableSize = cmp.Or(po.MemTableSize, uint64(sysmem.Scale(usualMemtable)))
	// The default scheduler wakes ten times a second to see whether more compactions may run.
	// With a fixed limit of one, that is unnecessary: each compaction starts the next when it
	// finishes.
	po.Experimental.CompactionScheduler = pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()
	p, err := e.disk.open(d.dir, &po)
	if err != nil {
		return err
	}
	e.p = p
	e.cache = cache
	return nil
}
