package dav

import (
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/webdav"
)

const (
	// maxLocks limits the locks of one login, and maxLockSeconds the time for which one lasts without a refresh.
	maxLocks       = 256
	maxLockSeconds = 3600
)

// lockTable holds the exclusive locks of one login, in memory. They keep its own programs apart and
// bind nobody else, whose concurrent edits become conflicts. Names are results of href.
// It implements webdav.LockSystem, and its zero value is ready for concurrent use.
type lockTable struct {
	mu      sync.Mutex
	byToken map[string]heldLock
}

type heldLock struct {
	webdav.LockDetails
	expires time.Time
}

func isWithin(name, root string) bool { return strings.HasPrefix(name+"/", root+"/") }

func (l heldLock) covers(name string) bool {
	if l.ZeroDepth {
		return name == l.Root
	}
	return isWithin(name, l.Root)
}

// expire needs t.mu.
func (t *lockTable) expire(now time.Time) {
	maps.DeleteFunc(t.byToken, func(_ string, l heldLock) bool { return !now.Before(l.expires) })
}

func (t *lockTable) isEmpty(now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(now)
	return len(t.byToken) == 0
}

// covers reports whether token is that of a lock on name.
func (t *lockTable) covers(now time.Time, token, name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(now)
	l, ok := t.byToken[token]
	return ok && l.covers(name)
}

// allows reports whether tokens include those of all locks on name and below it.
func (t *lockTable) allows(now time.Time, name string, tokens []string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(now)
	for token, l := range t.byToken {
		affected := l.covers(name) || isWithin(l.Root, name)
		if affected && !slices.Contains(tokens, token) {
			return false
		}
	}
	return true
}

// dropWithin ends the locks on name and below it, once that is gone.
func (t *lockTable) dropWithin(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.byToken, func(_ string, l heldLock) bool { return isWithin(l.Root, name) })
}

// Confirm refuses, because the methods that would ask have been checked with allows.
func (t *lockTable) Confirm(time.Time, string, string, ...webdav.Condition) (func(), error) {
	return nil, webdav.ErrConfirmationFailed
}

// Create implements webdav.LockSystem. The duration must be finite.
func (t *lockTable) Create(now time.Time, details webdav.LockDetails) (string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(now)
	if len(t.byToken) >= maxLocks {
		return "", webdav.ErrLocked
	}
	wanted := heldLock{LockDetails: details, expires: now.Add(details.Duration)}
	for _, l := range t.byToken {
		if l.covers(wanted.Root) || wanted.covers(l.Root) {
			return "", webdav.ErrLocked
		}
	}
	if t.byToken == nil {
		t.byToken = make(map[string]heldLock)
	}
	token := "urn:lockstep:" + rand.Text()
	t.byToken[token] = wanted
	return token, nil
}

// Refresh implements webdav.LockSystem. The duration must be finite.
func (t *lockTable) Refresh(now time.Time, token string, duration time.Duration) (webdav.LockDetails, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(now)
	l, ok := t.byToken[token]
	if !ok {
		return webdav.LockDetails{}, webdav.ErrNoSuchLock
	}
	l.Duration = duration
	l.expires = now.Add(duration)
	t.byToken[token] = l
	return l.LockDetails, nil
}

// Unlock implements webdav.LockSystem.
func (t *lockTable) Unlock(now time.Time, token string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(now)
	if _, ok := t.byToken[token]; !ok {
		return webdav.ErrNoSuchLock
	}
	delete(t.byToken, token)
	return nil
}
