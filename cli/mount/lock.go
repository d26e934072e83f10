//go:build linux || darwin

package mount

import (
	"context"
	"sync"
)

// A nodeLock gives its holder the sole right to change a node, and to use its draft. Unlike volume.mu, it may
// be held while waiting for the daemon. Its zero value is unlocked.
type nodeLock struct {
	mu sync.Mutex
	// released is set while the lock is held, and is closed afterwards.
	released chan struct{}
}

// acquire fails if the request is interrupted.
func (l *nodeLock) acquire(request context.Context) error {
	released := l.try()
	if released == nil {
		return nil
	}
	ctx, cancel := withGrace(request)
	defer cancel()
	for ; released != nil; released = l.try() {
		select {
		case <-released:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// acquirePatiently is acquire for work that must not be given up.
func (l *nodeLock) acquirePatiently() {
	for released := l.try(); released != nil; released = l.try() {
		<-released
	}
}

// try returns nil if it has acquired the lock, and otherwise a channel that is closed when that is released.
func (l *nodeLock) try() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.released != nil {
		return l.released
	}
	l.released = make(chan struct{})
	return nil
}

func (l *nodeLock) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.released)
	l.released = nil
}
