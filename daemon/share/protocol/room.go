package protocol

import (
	"context"
	"errors"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Limits for each guest. Reads and commits beyond the limit wait for their turn. A connection beyond the limit
// replaces the guest's oldest connection.
const (
	connectionsPerGuest = 2 * maxCalls
	readsPerGuest       = 4
	commitsPerGuest     = 1
)

// Limits for all guests together. The limits for each guest keep it below half of these, so that one guest cannot
// starve the others.
const (
	maxReads = 24
	// commitMemory is in bytes, as estimated by commitCost.
	commitMemory = 160 << 20
)

// commitCost estimates the memory, in bytes, that a commit needs if its request has size bytes. It counts the buffers
// for the upload, the request both encoded and decoded, and the decoded changes. In the worst case, every byte of a
// hostile request decodes to a whole Change.
func commitCost(size int) int64 {
	const buffers, change = 4 << 20, 512
	return int64(buffers + 2*size + change*min(size, MaxList))
}

var errReplaced = errors.New("the guest has too many connections")

// room shares out a member's connections and memory among its guests.
type room struct {
	reads, commits *pool

	mu     sync.Mutex
	guests map[id.Node]*allowance // the guests that have a connection; guarded by mu
}

// allowance is what one guest uses of a room.
type allowance struct {
	reads, commits *semaphore.Weighted
	links          []*link // oldest first; guarded by room.mu
	seats          int     // len(links), plus replaced links that are still in a call; guarded by room.mu
}

func newRoom() *room {
	return &room{
		reads:   newPool(maxReads),
		commits: newPool(commitMemory),
		guests:  make(map[id.Node]*allowance),
	}
}

// seat is one connection's registration in a room. Calls on the connection reserve resources through it.
type seat struct {
	room  *room
	key   id.Node
	guest *allowance
	link  *link
}

// enter registers a new connection of the guest with the given key. If the guest is at its limit, its oldest
// connection is closed instead of the new one being refused. The oldest may well be dead, for example because the
// guest has moved to another network.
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

// reserve waits for the resources needed by the call whose request has the header h. For a commit it also calls
// mayCommit, which may block or refuse. It does so before taking anything from the shared pool, so that a guest that
// is being throttled does not hold up other guests.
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

// reserveBoth takes a slot from the guest's own semaphore, calls check, and then takes weight from the shared pool. In
// this order, a guest with many pending calls queues them on its own semaphore, and not in the shared pool ahead of
// other guests.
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
