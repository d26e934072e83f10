package node

import (
	"context"
	"errors"
	"path/filepath"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/history"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
)

// stoppedHistory reads history while the node is halted or waits to rejoin. It opens the stores for the
// first request, and keeps them until close. It is safe for concurrent use.
type stoppedHistory struct {
	// newNode returns a node that is used only for its stores.
	newNode func() (*node, error)
	// checkpointsOnly puts an empty history in the place of the current one, which may be unusable.
	checkpointsOnly bool

	reading   sync.RWMutex // held by each request, and write-locked permanently by close
	closeOnce sync.Once

	mu       sync.Mutex // guards the fields below, which open sets
	node     *node
	library  *history.Library
	handlers api.Handlers
}

// handle takes over the operations in h that read history. Their previous handlers, which explain why
// the node has stopped, still answer if there is nothing to read.
func (s *stoppedHistory) handle(h api.Handlers) {
	reads := api.Handlers{}
	new(history.Library).Handle(reads) // only to learn which operations those are
	for op := range reads {
		refuse := h[op]
		h[op] = func(ctx context.Context, c *api.Call) error {
			if !s.reading.TryRLock() {
				return refuse(ctx, c)
			}
			defer s.reading.RUnlock()
			handlers, err := s.open()
			if errors.Is(err, errNoHistory) {
				return refuse(ctx, c)
			}
			if err != nil {
				return err
			}
			return handlers.Do(ctx, c)
		}
	}
}

var errNoHistory = errors.New("the stores have no history")

// open returns the handlers that read the stores.
func (s *stoppedHistory) open() (api.Handlers, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.handlers != nil {
		return s.handlers, nil
	}
	n, err := s.newNode()
	if err != nil {
		return nil, err
	}
	ident, err := transport.LoadIdentity(n.home.IdentityDir())
	if err != nil {
		return nil, err
	}
	n.self = ident.ID()
	metaDir := n.home.MetaDir()
	sizes := n.checkpointSizes
	if s.checkpointsOnly {
		metaDir = filepath.Join(n.home.ScratchDir(), "empty-meta")
		sizes = func(context.Context) (map[string]int64, error) { return nil, errNoHistory }
	}
	if err := n.openStores(metaDir); err != nil {
		return nil, err
	}
	n.locations.Stopped = n.local
	n.locations.Home = n.home
	if n.machine.AppliedIndex() == 0 && len(n.checkpoints.List()) == 0 { // as after the metadata was quarantined
		return nil, errors.Join(errNoHistory, n.closeStores())
	}
	library, err := history.NewStopped(history.StoppedOptions{
		Self: n.self, Machine: n.machine, Local: n.local, Chunks: n.chunks, Checkpoints: n.checkpoints, Sizes: sizes,
		Guest: stoppedPolicy(n.home),
	})
	if err != nil {
		return nil, errors.Join(err, n.closeStores())
	}
	s.node = n
	s.library = library
	s.handlers = api.Handlers{}
	library.Handle(s.handlers)
	return s.handlers, nil
}

// close waits for the requests in progress, refuses later ones, and closes the stores. It may be called
// more than once.
func (s *stoppedHistory) close() {
	s.closeOnce.Do(func() {
		s.reading.Lock()
		if s.node == nil {
			return
		}
		s.library.Close()
		if err := s.node.closeStores(); err != nil {
			s.node.log.Warn("cannot close the stores of the stopped node", "error", err)
		}
	})
}
