package manager

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder"
)

func TestFolderIsNotIdleBeforeRescanEnds(t *testing.T) {
	t.Parallel()
	for want, info := range map[api.FolderState]folder.Info{
		api.StateIdle:     {Phase: folder.StateRunning},
		api.StateScanning: {Phase: folder.StateRunning, Incomplete: true},
		api.StateSyncing:  {Phase: folder.StateRunning, Incomplete: true, LocalChanges: 1},
	} {
		if got := State(info, true); got != want {
			t.Errorf("state = %q, want %q", got, want)
		}
	}
}
