package history

import (
	"errors"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// namePausedFolder makes the advice to resume a paused folder name it. It returns other errors unchanged.
func namePausedFolder(err error, name string) error {
	if failure, ok := errors.AsType[*reason.Error](err); ok && failure.Reason.Code == reason.CommitPaused {
		return failure.WithFolder(name)
	}
	return err
}
