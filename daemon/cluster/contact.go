package cluster

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/slowclock"
)

// ContactNote is the local note with the time at which this node last confirmed that its state was current.
const ContactNote = "last current"

const (
	// contactLimit is how long a node that has not heard from the others goes on serving visitors.
	contactLimit = 24 * time.Hour
	// contactRenewal is long so that an idle disk can spin down. It makes the limit up to this much shorter.
	contactRenewal = 6 * time.Hour
	// contactPoll is how soon a node that has slept notices that a renewal is due.
	contactPoll = time.Minute
)

// ContactOptions holds the dependencies of a Contact.
type ContactOptions struct {
	Local *local.DB
	// IsCurrent is Quorum.IsCurrent.
	IsCurrent func(context.Context) bool
	// IsReliedOn is Quorum.IsReliedOn.
	IsReliedOn func() bool
	// WatchLeader is raftnode.Node.WatchLeader.
	WatchLeader func() (changed <-chan struct{}, stop func())
	Log         *slog.Logger
}

// Contact bounds how long this node can act on a state that lacks a revocation. Unlike Absence, it counts from the
// last contact, so time that the node spends off or asleep counts too. It is safe for concurrent use.
type Contact struct {
	opts ContactOptions

	mu   sync.Mutex
	last time.Time // has no monotonic reading, which would stop while a laptop sleeps
}

// NewContact continues the measurement of earlier runs. The first one begins now.
func NewContact(opts ContactOptions) *Contact {
	c := &Contact{opts: opts}
	found, err := opts.Local.ReadNote(ContactNote, &c.last)
	if err != nil {
		opts.Log.Warn("cannot read when this machine last heard from the others", "error", err)
	} else if !found {
		c.renew()
	}
	return c
}

// Run renews the contact until ctx is done. It always returns nil.
func (c *Contact) Run(ctx context.Context) error {
	leaderChanged, stop := c.opts.WatchLeader()
	defer stop()
	for ctx.Err() == nil {
		if c.age() >= contactRenewal && c.opts.IsCurrent(ctx) {
			c.renew()
		}
		select {
		case <-ctx.Done():
		case <-leaderChanged:
		case <-slowclock.After(contactPoll):
		}
	}
	return nil
}

// HasLapsed reports whether this node must stop serving visitors, because it may have missed a revocation for too long.
func (c *Contact) HasLapsed() bool { return c.age() >= contactLimit && !c.opts.IsReliedOn() }

// age returns the time since the last contact. A clock that was set far back must not extend the limit.
func (c *Contact) age() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.last).Abs()
}

// renew takes effect even if it cannot be stored.
func (c *Contact) renew() {
	now := time.Now().Round(0)
	c.mu.Lock()
	c.last = now
	c.mu.Unlock()
	note, err := json.Marshal(now)
	if err == nil {
		err = c.opts.Local.SetNote(ContactNote, note, true)
	}
	if err != nil {
		c.opts.Log.Warn("cannot store when this machine last heard from the others", "error", err)
	}
}
