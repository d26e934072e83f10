package protocol

import (
	"context"
	"errors"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// What one guest may use at a time. Its further calls wait, and a further connection replaces its oldest.
const (
	connectionsPerGuest = 2 * maxCalls
	readsPerGuest       = 4
	commitsPerGuest     = 1
)

// What all guests together may use. One guest can take less than half of each.
const (
	maxReads = 24
	// commitMemory is in bytes, as estimated by commitCost.
	commitMemory = 160 << 20
)

// commitCost estimates the memory of a commit whose request has the given size: buffers for the
// upload, the request before and after decoding, and a Change for as little as one byte of it.
func commitCost(size int) int64 {
	const buffers, change = 4 << 20, 512
	return int64(buffers + 2*size + change*min(size, MaxList))
}

var errReplaced = errors.New("the guest has too many connections")

// room shares out a member's connections and memory among its guests.
type room struct {
	reads, commits *pool

	mu     sync.Mutex
	guests map[id.Node]*allowance // those with a connection; guarded by mu
}

// allowance is what one guest uses of a room.
type allowance struct {
	reads, commits *semaphore.Weighted
	links          []*link // oldest first; guarded by room.mu
	seats          int     // also counts replaced links whose calls have not ended; guarded by room.mu
}

func newRoom() *room {
	return &room{
		reads:   newPool(maxReads),
		commits: newPool(commitMemory),
		guests:  make(map[id.Node]*allowance),
	}
}

// seat is the place of one connection in a room.
type seat struct {
	room  *room
	key   id.Node
	guest *allowance
	link  *link
}

// enter adds a guest's connection. The oldest gives way, because it may be left over from another network.
func (r *room) enter(key id.Node, l *link) *seat {
	r.mu.Lock()
	defer r.mu.Unlock()
	guest := r.guests[key]
	if guest == nil {
		guest = &allowance{reads: semaphore.NewWeighted(readsPerGuest), commits: semaphore.NewWeighted(commitsPerGuest)}
		r.guests[key] = guest
	}
	if len(guest.links) == connectionsPerGuest {
		guest.links[0].close(errReplaced)
		guest.links = slices.Delete(guest.links, 0, 1)
	}
	guest.links = append(guest.links, l)
	guest.seats++
	return &seat{room: r, key: key, guest: guest, link: l}
}

func (s *seat) leave() {
	s.room.mu.Lock()
	defer s.room.mu.Unlock()
	s.guest.links = slices.DeleteFunc(s.guest.links, func(l *link) bool { return l == s.link })
	s.guest.seats--
	if s.guest.seats == 0 {
		delete(s.room.guests, s.key)
	}
}

// reserve waits until there is room for the call that h begins. A commit must also pass mayCommit, while it
// holds nothing that guests share.
func (s *seat) reserve(ctx context.Context, h header, mayCommit func(context.Context) error) (release func(), err error) {
	switch h.kind {
	case kindRead:
		return s.reserveBoth(ctx, s.guest.reads, context.Cause, s.room.reads, 1)
	case kindCommit:
		return s.reserveBoth(ctx, s.guest.commits, mayCommit, s.room.commits, commitCost(h.size))
	case kindSupply:
		return s.reserveBoth(ctx, s.guest.commits, context.Cause, s.room.commits, commitCost(0))
	}
	return func() {}, ctx.Err()
}

// reserveBoth takes one of a guest's own turns first, so that its backlog never queues ahead of other guests.
func (s *seat) reserveBoth(
	ctx context.Context, own *semaphore.Weighted, check func(context.Context) error, shared *pool, weight int64,
) (release func(), err error) {
	if err := own.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	if err := check(ctx); err != nil {
		own.Release(1)
		return nil, err
	}
	releaseShared, err := shared.take(ctx, s.link, weight)
	if err != nil {
		own.Release(1)
		return nil, err
	}
	return func() {
		releaseShared()
		own.Release(1)
	}, nil
}
