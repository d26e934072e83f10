package chunks

import (
	"sync"
	"time"
)

// closeAfter is how long a lazyFile stays open without being used.
const closeAfter = 250 * time.Millisecond

// A lazyFile is a pack that is open only while it is in use, so that its disk can be unmounted.
type lazyFile struct {
	open func() (packFile, error)

	mu     sync.Mutex
	f      packFile // nil while closed
	idle   *time.Timer
	dirty  bool
	failed error // of an fsync, which must not be retried
}

// opened returns l if the file can be opened. dirty is true if another process may have left unsynced writes.
func (l *lazyFile) opened(dirty bool) (packFile, error) {
	if err := l.use(func() error { l.dirty = dirty; return nil }); err != nil {
		return nil, err
	}
	return l, nil
}

// use calls fn with l.f open and mu held.
func (l *lazyFile) use(fn func() error) (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.f == nil {
		if l.f, err = l.open(); err != nil {
			return err
		}
		l.idle = time.AfterFunc(closeAfter, func() { _ = l.Close() }) // Sync reports a failure.
	}
	defer l.idle.Reset(closeAfter)
	return fn()
}

func (l *lazyFile) ReadAt(b []byte, off int64) (n int, err error) {
	err = l.use(func() error { n, err = l.f.ReadAt(b, off); return err })
	return n, err
}

func (l *lazyFile) WriteAt(b []byte, off int64) (n int, err error) {
	err = l.use(func() error { l.dirty = true; n, err = l.f.WriteAt(b, off); return err })
	return n, err
}

func (l *lazyFile) Size() (n int64, err error) {
	err = l.use(func() error { n, err = l.f.Size(); return err })
	return n, err
}

func (l *lazyFile) Truncate(size int64) error {
	return l.use(func() error { l.dirty = true; return l.f.Truncate(size) })
}

// Sync does not reopen the file, so it succeeds after the disk was unmounted.
func (l *lazyFile) Sync() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sync()
}

func (l *lazyFile) sync() error {
	if l.dirty {
		l.dirty = false
		err := l.f.Sync()
		if l.failed == nil {
			l.failed = err
		}
	}
	return l.failed
}

// Close syncs first, because a later descriptor might not report a failed write.
func (l *lazyFile) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.f == nil {
		return nil
	}
	l.idle.Stop()
	syncErr := l.sync()
	closeErr := l.f.Close()
	l.f = nil
	if syncErr != nil {
		return syncErr
	}
	return closeErr
}
