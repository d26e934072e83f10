package dav

import (
	"crypto/rand"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// maxLocks limits the locks of one login, and maxLockSeconds the time for which one lasts without a refresh.
	maxLocks       = 256
	maxLockSeconds = 3600
)

// lockTable holds the locks of one login, in memory. They keep its own programs apart and
// bind nobody else, whose concurrent edits become conflicts. Its zero value is ready for concurrent use.
type lockTable struct {
	mu      sync.Mutex
	byToken map[string]lock
}

// lock is a write lock of RFC 4918.
type lock struct {
	root id.Path
	// isDeep is set if the lock also covers everything below root.
	isDeep bool
	// isShared is set if other shared locks may cover the same paths.
	isShared bool
	ownerXML string
	duration time.Duration

	// The table sets these.
	token   string
	expires time.Time
}

func (l lock) covers(path id.Path) bool {
	if l.isDeep {
		return path.Within(l.root)
	}
	return path == l.root
}

func (l lock) conflictsWith(other lock) bool {
	if l.isShared && other.isShared {
		return false
	}
	return l.covers(other.root) || other.covers(l.root)
}

// expire needs t.mu.
func (t *lockTable) expire(now time.Time) {
	maps.DeleteFunc(t.byToken, func(_ string, l lock) bool { return !now.Before(l.expires) })
}

func (t *lockTable) isEmpty(now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(now)
	return len(t.byToken) == 0
}

// covers reports whether token is that of a lock on path.
func (t *lockTable) covers(now time.Time, token string, path id.Path) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(now)
	return t.anyCovers([]string{token}, path)
}

// anyCovers reports whether one of tokens is that of a lock on path. It needs t.mu.
func (t *lockTable) anyCovers(tokens []string, path id.Path) bool {
	return slices.ContainsFunc(tokens, func(token string) bool {
		l, ok := t.byToken[token]
		return ok && l.covers(path)
	})
}

// allows reports whether tokens include one for everything that is locked at path or below it. Where shared locks
// overlap, the token of any of them will do.
func (t *lockTable) allows(now time.Time, path id.Path, tokens []string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(now)
	for _, l := range t.byToken {
		if l.covers(path) && !t.anyCovers(tokens, path) {
			return false
		}
		if l.root.Within(path) && !t.anyCovers(tokens, l.root) {
			return false
		}
	}
	return true
}

// dropWithin ends the locks on path and below it, once that is gone.
func (t *lockTable) dropWithin(path id.Path) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.byToken, func(_ string, l lock) bool { return l.root.Within(path) })
}

// create returns wanted with its token, or false if it conflicts with another lock or the table is full.
func (t *lockTable) create(now time.Time, wanted lock) (lock, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(now)
	if len(t.byToken) >= maxLocks {
		return lock{}, false
	}
	for _, l := range t.byToken {
		if l.conflictsWith(wanted) {
			return lock{}, false
		}
	}
	if t.byToken == nil {
		t.byToken = make(map[string]lock)
	}
	wanted.token = "urn:lockstep:" + rand.Text()
	wanted.expires = now.Add(wanted.duration)
	t.byToken[wanted.token] = wanted
	return wanted, true
}

// refresh makes a lock last for duration from now. It returns false if there is no such lock.
func (t *lockTable) refresh(now time.Time, token string, duration time.Duration) (lock, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(now)
	l, ok := t.byToken[token]
	if !ok {
		return lock{}, false
	}
	l.duration = duration
	l.expires = now.Add(duration)
	t.byToken[token] = l
	return l, true
}

// release ends a lock. It returns false if there is no such lock.
func (t *lockTable) release(now time.Time, token string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(now)
	_, ok := t.byToken[token]
	delete(t.byToken, token)
	return ok
}
