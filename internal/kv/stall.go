package kv

import (
	"fmt"
	"path/filepath"

	"github.com/lockstep-sync/lockstep/internal/diskfull"
)

// StalledError is passed to Options.Fatal when a write finds the disk full. Unlike the other errors
// that Fatal receives, it leaves the store intact: the write blocks until Retry is called. Any other
// use of the store may block as well.
type StalledError struct {
	err   error
	retry chan struct{}
}

// Error implements error.
func (e *StalledError) Error() string { return fmt.Sprintf("key-value store: %v", e.err) }

// Unwrap returns the error of the write.
func (e *StalledError) Unwrap() error { return e.err }

// Retry repeats the write, which reports a new error if the disk is still full. Call it at most once.
func (e *StalledError) Retry() { close(e.retry) }

// persist calls attempt, an operation on the named file, until it does not find the disk full. Files
// outside the store, such as those of a checkpoint, get one attempt, because their failure is harmless.
func (d *disk) persist(op, name string, attempt func() error) error {
	for {
		err := attempt()
		if err == nil {
			return nil
		}
		canStall := d.fatal != nil && filepath.Dir(name) == filepath.Clean(d.dir)
		if !canStall || !diskfull.Is(err) {
			return d.checkError(op, name, err)
		}
		stalled := &StalledError{err: withName(op, name, err), retry: make(chan struct{})}
		d.fatal(stalled)
		<-stalled.retry
	}
}
