package propose

import (
	"errors"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// Queued reports whether the command with the given hash is queued in the cluster's lane or in the
// folder's. A command stays queued until the local state machine has applied it. If the queue cannot be
// read, the result is false.
func Queued(db *local.DB, folder id.Folder, hash id.Digest) bool {
	errFound := errors.New("found")
	for _, lane := range []id.Folder{{}, folder} {
		err := db.Queue(lane, 1, func(it local.Item) error {
			body, err := command.UnmarshalBody(it.Body)
			if err == nil && body.Hash == hash {
				return errFound
			}
			return err
		})
		if errors.Is(err, errFound) {
			return true
		}
	}
	return false
}
