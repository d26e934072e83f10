package folders

import (
	"context"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/internal/id"
)

func State(in folder.Info, quorum bool) control.FolderState {
	left := len(in.Kept) // local changes that time does not commit
	if in.Held != nil {
		left += in.Held.Deletes
	}
	switch {
	case in.Phase == folder.StatePaused:
		return control.StatePaused
	case in.Phase == folder.StateHalted:
		return control.StateHalted
	case !quorum:
		return control.StateOffline
	case in.Phase != folder.StateRunning:
		return control.StateScanning
	case in.LocalChanges > left || in.PendingFiles > len(in.Blocked) || in.OnDisk < in.Head.Revision:
		return control.StateSyncing
	}
	return control.StateIdle
}

// reachTime is how long a command that has committed something waits until this disk
// holds it: who asks for a version looks at his files next. A larger change goes on by
// itself.
const reachTime = 5 * time.Second

// reached waits until the revision, or a later one, is on this node's disk, and reports
// whether it is. It gives up at once where the folder does not bring anything.
func WaitApplied(ctx context.Context, e *folder.Engine, r id.Revision) bool {
	if r == 0 {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, reachTime)
	defer cancel()
	for {
		changed := e.Changed()
		_, onDisk, err := e.Progress()
		switch {
		case err != nil:
			return false
		case onDisk >= r:
			in, err := e.Info()
			return err == nil && in.Skipped == 0 && in.Left == 0 // what the folder's mode leaves as it is counts there, but not for who looks
		}
		in, err := e.Info()
		if err != nil || in.Phase != folder.StateRunning {
			return false
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}
