package revisions

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// commitGrace is how long a save is left out of history while there is a leader to commit it.
	commitGrace = 3 * time.Second
	// importChanges is the size of a commit that suggests a bulk change. While a leader is working
	// through one, every request would have to replay the rest of it.
	importChanges = 500
	// viewLifetime is how long an unused view of the queue is cached.
	viewLifetime = 5 * time.Second
)

// Views opens one history, with or without the saves that this node has queued. It is safe for concurrent use.
type Views struct {
	self      id.Node
	machine   *meta.StateMachine
	local     *local.DB
	hasLeader func() bool
	// forShares selects the views of a meta.SharedState.
	forShares bool

	cache viewCache
}

// NewViews returns the views of the history in machine. db has the queued saves of the node self. It is nil
// for a history to which they do not apply, and Queued must then not be called.
func NewViews(self id.Node, machine *meta.StateMachine, db *local.DB, hasLeader func() bool) *Views {
	return &Views{self: self, machine: machine, local: db, hasLeader: hasLeader}
}

// Close releases the cached view. Call it after the last request and before closing the stores.
func (s *Views) Close() { s.cache.clear() }

// Committed returns the history without queued saves. The caller must close it.
func (s *Views) Committed() *meta.View {
	if s.forShares {
		return meta.SharedState{StateMachine: s.machine}.View()
	}
	return s.machine.View()
}

// ForShares returns views of the same history that have neither queued saves nor what is withdrawn. They need no Close.
func (s *Views) ForShares() *Views {
	return &Views{self: s.self, machine: s.machine, hasLeader: s.hasLeader, forShares: true}
}

// For returns the history in which to resolve r. It includes the folders' queued saves, unless those
// are about to be committed. The caller must close it.
func (s *Views) For(r api.Rev, folders ...id.Folder) (*meta.View, error) {
	// Tags and ordinary numbers name committed revisions, so the queue cannot change what they mean.
	committedNumber := r.Kind == api.RevNumber && !api.IsQueued(r.Number)
	if s.local == nil || r.Kind == api.RevTag || committedNumber {
		return s.Committed(), nil
	}
	for _, f := range folders {
		waiting := false
		err := s.local.Queue(f, 0, func(item local.Item) error {
			// Here, a number names a queued save. Without a leader, the queue is the only place that has the saves.
			waiting = r.Kind == api.RevNumber || !s.hasLeader()
			if !waiting {
				cmd, _ := propose.Decode(item.Body) // Queued reports an error.
				commit, ok := cmd.(command.CommitCmd)
				if !ok {
					return nil
				}
				// With a leader, replaying the queue is worth its cost only if the oldest commit seems to be stuck.
				waiting = time.Since(commit.Saved()) > commitGrace && len(commit.Changes) < importChanges
			}
			return errStop
		})
		if err := ignoreStop(err); err != nil {
			return nil, fmt.Errorf("read queued saves: %w", err)
		}
		if waiting {
			return s.Queued(slices.Compact(folders)...)
		}
	}
	return s.Committed(), nil
}

// Queued returns the history with the folders' queued saves. The caller must close it.
func (s *Views) Queued(folders ...id.Folder) (*meta.View, error) {
	key := fmt.Sprint(s.machine.AppliedIndex())
	for _, f := range folders {
		last, err := s.local.LastSequence(f)
		if err != nil {
			return nil, err
		}
		key += fmt.Sprintf(" %s:%d", f, last)
	}
	return s.cache.get(key, func() (*meta.View, error) {
		// The queue is read first, so that a save that is committed meanwhile is not missed.
		var queue []meta.QueuedCommit
		for _, f := range folders {
			err := s.local.Queue(f, 0, func(it local.Item) error {
				cmd, err := propose.Decode(it.Body)
				if len(command.Edits(cmd)) > 0 {
					queue = append(queue, meta.QueuedCommit{Sequence: it.Sequence, CommitCmd: cmd.(command.CommitCmd)})
				}
				return err
			})
			if err != nil {
				return nil, fmt.Errorf("read queued saves: %w", err)
			}
		}
		return s.machine.ViewWith(s.self, queue)
	})
}

// viewCache holds the last view of the queue, because a diff or a listing can take many requests.
type viewCache struct {
	mu     sync.Mutex
	key    string
	view   *meta.View
	expiry *time.Timer
}

func (c *viewCache) get(key string, open func() (*meta.View, error)) (*meta.View, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.key != key {
		c.drop()
		v, err := open()
		if err != nil {
			return nil, err
		}
		c.key = key
		c.view = v
		c.expiry = time.AfterFunc(viewLifetime, c.clear)
	}
	c.expiry.Reset(viewLifetime)
	return c.view.Hold(), nil
}

func (c *viewCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drop()
}

func (c *viewCache) drop() {
	if c.view != nil {
		c.expiry.Stop()
		_ = c.view.Close() // Its readers have seen any error.
		c.key = ""
		c.view = nil
	}
}
