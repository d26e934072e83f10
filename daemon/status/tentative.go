package status

import (
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder"
)

// tentative describes how a running folder exchanges saves directly with its peers while there is no quorum to commit
// them. It returns nil if the folder has no peer to exchange with, and holds no saves on behalf of other machines.
func (r *Reporter) tentative(e *folder.Engine, info folder.Info) *api.Tentative {
	t := &api.Tentative{Scanning: info.Phase != folder.StateRunning || info.Incomplete, Unsaved: info.Unqueued}
	for _, state := range r.Exchange.Peers(info.ID) {
		name := r.Cluster.Members.Name(state.Node)
		h, _ := r.Cluster.Peers.Last(state.Node)
		st, _ := folderState(h, info.ID)
		delivered, obstacle := exchangeProgress(name, st, state)
		if st.Halted {
			// A halted peer is reported with the problems of the other nodes.
			continue
		}
		t.Peers = append(t.Peers, api.TentativePeer{Name: name, Exchanged: delivered && state.WeHaveTheirs, Waiting: state.Waiting, Cause: obstacle})
	}
	slices.SortFunc(t.Peers, func(a, b api.TentativePeer) int { return strings.Compare(a.Name, b.Name) })

	// Read the local state only now, after that of the peers. A save that has just arrived from a peer is then seen
	// here as still being installed. In the other order both readings could miss the save, and the folder would look
	// finished too early.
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
