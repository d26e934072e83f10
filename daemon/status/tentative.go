package status

import (
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder"
)

// tentative returns api.FolderStatus.Tentative for a running folder without a quorum. It is nil if the
// folder has nobody to exchange saves with, and carries none.
func (r *Reporter) tentative(e *folder.Engine, info folder.Info) *api.Tentative {
	t := &api.Tentative{Scanning: info.Phase != folder.StateRunning || info.Incomplete, Unsaved: info.Unqueued}
	for _, state := range r.Exchange.Peers(info.ID) {
		name := r.Cluster.Members.Name(state.Node)
		h, _ := r.Cluster.Peers.Last(state.Node)
		st, _ := folderState(h, info.ID)
		delivered, obstacle := exchangeProgress(name, st, state)
		if st.Halted {
			continue // It is reported with the problems of the other nodes.
		}
		t.Peers = append(t.Peers, api.TentativePeer{Name: name, Exchanged: delivered && state.WeHaveTheirs, Waiting: state.Waiting, Cause: obstacle})
	}
	slices.SortFunc(t.Peers, func(a, b api.TentativePeer) int { return strings.Compare(a.Name, b.Name) })

	// A save moves from the disk to the peers, and from the peers to the disk, so they are read in that order.
	saves := e.Inspect().Tentative()
	if len(t.Peers) == 0 && saves.CarriedSaves == 0 {
		return nil
	}
	t.OwnSaves = saves.OwnSaves
	t.CarriedSaves = saves.CarriedSaves
	t.Installing = !saves.Installed || e.Inspect().InstallState() != folder.Installed
	t.Full = saves.Full
	for _, author := range saves.Authors {
		t.Authors = append(t.Authors, r.Cluster.Members.NameInHistory(author))
	}
	slices.Sort(t.Authors)
	for _, w := range saves.Waiting {
		switch w.Reason.Code {
		case reason.EditedOnBothSides.Code():
			t.EditedOnBothSides++
		case reason.ByFormerMachine.Code():
			t.ByFormerMachines++
		default:
			t.GitDirectories++
		}
		if len(t.Waiting) < api.MaxWaitingPaths {
			p := api.BlockedPath{Cause: w.Reason}
			p.Path, p.PathB64 = api.EncodePath(string(w.Path))
			t.Waiting = append(t.Waiting, p)
		}
	}
	return t
}
