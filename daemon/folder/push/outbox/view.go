package outbox

import (
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// View returns the history with the folder's queued commits. The caller must close it.
func View(ws *workspace.Workspace) (*meta.View, error) {
	var queue []meta.QueuedCommit
	err := ws.Local.Queue(ws.ID, 1, func(it local.Item) error {
		cmd, err := propose.Decode(it.Body)
		if commit, ok := cmd.(command.CommitCmd); ok {
			queue = append(queue, meta.QueuedCommit{Sequence: it.Sequence, CommitCmd: commit})
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read the queue: %w", err)
	}
	return ws.Machine.ViewWith(ws.Self, queue)
}
