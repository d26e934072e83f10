package deleteguard

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// SentBefore returns the deletions that lead up to a small last step.
func SentBefore(ws *workspace.Workspace, view *meta.View, noticed, onDisk time.Time) ([]history.Record, error) {
	start, err := findStart(ws, view, ending{noticed: noticed, onDisk: onDisk, pause: window})
	if err != nil {
		return nil, err
	}
	return sentDeletions(ws, view, start, noticed)
}
