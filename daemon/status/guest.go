package status

import (
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/manager"
)

// ShareReporter describes a folder that someone else has shared with this machine. Each accepted share is synced by a
// separate node, which has only that folder. It is implemented by *guest.ShareState.
type ShareReporter interface {
	Status() api.AcceptedShare
}

// applyShare adjusts st for a folder that someone else shares with this machine. Such a folder commits through its
// owner, so its state depends on the connection to the owner and not on a quorum.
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
