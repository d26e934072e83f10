package node

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/history"
)

// stoppedHistory reads history while the node is halted or waits to rejoin. It opens the stores for the
// first request, and keeps them until close. It is safe for concurrent use.
type stoppedHistory struct {
	// newEnvironment reads the current configuration.
	newEnvironment func() (*environment, error)
	log            *slog.Logger
	// checkpointsOnly puts an empty history in the place of the current one, which may be unusable.
	checkpointsOnly bool

	reading   sync.RWMutex // held by each request, and write-locked permanently by close
	closeOnce sync.Once

	mu       sync.Mutex // guards the fields below, which open sets
	stores   *storeLayer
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
	env, err := s.newEnvironment()
	if err != nil {
		return nil, err
	}
	if err := env.loadIdentity(); err != nil {
		return nil, err
	}
	metaDir := env.home.MetaDir()
	if s.checkpointsOnly {
		metaDir = filepath.Join(env.home.ScratchDir(), "empty-meta")
	}
	stores, err := openStores(env, metaDir)
	if err != nil {
		return nil, err
	}
	stores.locations.Stopped = stores.local
	stores.locations.Home = env.home
	if stores.machine.AppliedIndex() == 0 && len(stores.checkpoints.List()) == 0 { // as after the metadata was quarantined
		return nil, errors.Join(errNoHistory, stores.close())
	}
	sizes := stores.checkpointSizes(env.self)
	if s.checkpointsOnly {
		sizes = func(context.Context) (map[string]int64, error) { return nil, errNoHistory }
	}
	library, err := history.NewStopped(history.StoppedOptions{
		Self: env.self, Machine: stores.machine, Local: stores.local, Chunks: stores.chunks,
		Checkpoints: stores.checkpoints, Sizes: sizes, Guest: stoppedPolicy(env.home),
	})
	if err != nil {
		return nil, errors.Join(err, stores.close())
	}
	s.stores = stores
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
		if s.stores == nil {
			return
		}
		s.library.Close()
		if err := s.stores.close(); err != nil {
			s.log.Warn("cannot close the stores of the stopped node", "error", err)
		}
	})
}
