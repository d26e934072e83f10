package accepted

import (
	"context"
	"errors"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/retry"
)

// pause handles api.OpFolderPause. When the whole machine is paused or resumed, it returns only after every share that
// is answering has done the same. forwardPauses updates the other shares once they answer again.
func (r *router) pause(ctx context.Context, req api.FolderPauseRequest) (api.FolderPauseResult, error) {
	res, err := api.OpFolderPause.Call(ctx, r.own, req)
	if err != nil || req.Name != "" {
		return res, err
	}
	var failures []error
	for _, s := range r.answering(ctx) {
		err := s.refreshPause(ctx)
		// Resuming the machine resumes every folder, so also lift any pause that was set on this share's folder alone.
		if err == nil && !req.Paused {
			_, err = api.OpFolderPause.Call(ctx, s, api.FolderPauseRequest{Name: s.name})
		}
		failures = append(failures, err)
	}
	return res, errors.Join(failures...)
}

// refreshPause tells the child process that syncs this share to read again whether the whole machine is paused. It
// sends a pause request without a folder name, which has only that effect on such a child.
func (s *share) refreshPause(ctx context.Context) error {
	_, err := api.OpFolderPause.Call(ctx, s, api.FolderPauseRequest{})
	return err
}

// forwardPauses calls refreshPause whenever the machine is paused or resumed, until ctx is done. first is the channel
// for the first such change. The caller obtains it before starting the node, so that no change is missed.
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
		// If the node is restarting or halted, try again later. The error is not logged, because the share's status
		// already shows the problem.
		if s.refreshPause(ctx) != nil {
			again = time.After(delays.NextBackOff())
		}
	}
}
