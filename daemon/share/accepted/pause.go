package accepted

import (
	"context"
	"errors"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/retry"
)

// pause returns once the shares that answer have followed the machine. The others do so when they answer again.
func (r *router) pause(ctx context.Context, req api.FolderPauseRequest) (api.FolderPauseResult, error) {
	res, err := api.OpFolderPause.Call(ctx, r.own, req)
	if err != nil || req.Name != "" {
		return res, err
	}
	var failures []error
	for _, s := range r.answering(ctx) {
		err := s.refreshPause(ctx)
		if err == nil && !req.Paused { // Its folder may have a pause of its own.
			_, err = api.OpFolderPause.Call(ctx, s, api.FolderPauseRequest{Name: s.name})
		}
		failures = append(failures, err)
	}
	return res, errors.Join(failures...)
}

// refreshPause makes the node read the machine's pause again, which is all that a request without a name does there.
func (s *share) refreshPause(ctx context.Context) error {
	_, err := api.OpFolderPause.Call(ctx, s, api.FolderPauseRequest{})
	return err
}

// forwardPauses tells the node of each change of the machine's pause, from first on, until ctx is done.
func (s *share) forwardPauses(ctx context.Context, first <-chan struct{}) {
	delays := retry.Doubling(retryInterval, time.Minute)
	changed := first
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-changed:
			delays.Reset()
		case <-again:
		}
		changed = s.pauseChanged()
		if s.refreshPause(ctx) != nil { // The node is restarting or halted, as its status says.
			again = time.After(delays.NextBackOff())
		}
	}
}
