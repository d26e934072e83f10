package status

import (
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/manager"
)

// ShareReporter describes the only folder of a node that syncs an accepted share. It is implemented by *guest.ShareState.
type ShareReporter interface {
	Status() api.AcceptedShare
}

// applyShare makes st describe a folder that someone else shares. The owner takes the place of the quorum.
func applyShare(st *api.FolderStatus, share api.AcceptedShare, info folder.Info) {
	st.Share = &share
	st.State = manager.State(info, share.State != api.LinkOffline)
	switch {
	case share.State == api.LinkStopped:
		st.State = api.StateHalted
		st.Cause = share.Cause
		for _, p := range info.Unsent {
			st.UnsentPaths = append(st.UnsentPaths, string(p))
		}
	case share.State == api.LinkConnecting && st.State == api.StateIdle:
		st.State = api.StateSyncing
	}
}
