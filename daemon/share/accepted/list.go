package accepted

import (
	"context"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// listTimeout is how long a share may take for the next item of a list over all folders.
const listTimeout = 30 * time.Second

var errListTimeout = fmt.Errorf("no answer within %s", listTimeout)

// listShares calls list for one share after another, and passes the items to emit. It stops early only if emit fails
// or ctx is done. A share that fails or stalls is skipped. The returned error then names those shares, and
// api.IsPartial is true for it.
func listShares[T any](ctx context.Context, shares []*share, emit func(T) error, list func(context.Context, *share, func(T) error) error) error {
	var failures []string
	for _, s := range shares {
		limited, cancel := context.WithCancelCause(ctx)
		stalled := time.AfterFunc(listTimeout, func() { cancel(errListTimeout) })
		var emitErr error
		err := list(limited, s, func(item T) error {
			// Stop the timer while emit runs, so that a slow client does not make the share look stalled.
			stalled.Stop()
			defer stalled.Reset(listTimeout)
			emitErr = emit(item)
			return emitErr
		})
		if err != nil && limited.Err() != nil {
			err = context.Cause(limited)
		}
		stalled.Stop()
		cancel(nil)
		switch {
		case emitErr != nil:
			return emitErr
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			failures = append(failures, fmt.Sprintf("%s (%s)", s.name, api.ErrorText(err)))
		}
	}
	if len(failures) == 0 {
		return nil
	}
	return api.NewError(reason.SharesLeftOut(failures))
}
