package status

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// States handles api.OpStates.
func (r *Reporter) States(ctx context.Context, req api.WhyRequest) (res api.FileStates, err error) {
	rec, e, dir, err := r.Folders.Resolve(req.Target)
	if err != nil {
		return res, err
	}
	if e == nil {
		return res, notLocalError(rec.Name)
	}
	r.Folders.WaitKnown(ctx)
	r.Cluster.Peers.RefreshProgress(ctx, rec.ID)
	list, err := e.Inspect().WhyEach(ctx, dir)
	if err != nil {
		return res, err
	}
	v := r.Machine.View()
	defer v.Close()
	c := r.Cluster.snapshot()
	st, err := r.folderStatus(v, rec.ID, e, c.HasQuorum)
	if err != nil {
		return res, err
	}
	conflicts, err := conflictPaths(v.In(rec.ID))
	if err != nil {
		return res, err
	}
	return fileStates(list, conflicts, st, c), nil
}

// conflictPaths returns the paths of the open conflicts and of their copies.
func conflictPaths(v *meta.FolderView) (paths []id.Path, _ error) {
	records, err := v.OpenConflictRecords()
	if err != nil {
		return nil, err
	}
	for _, record := range records {
		conflict, _, err := v.Conflict(record.Number)
		if err != nil {
			return nil, err
		}
		paths = append(paths, conflict.Path, conflict.CopyPath)
	}
	return paths, nil
}

// fileStates groups the entries of a directory listing by their sync state, for the icons in a file manager. Each entry
// gets the worst of four states: its own, that of anything below it, that of the whole folder, and that of its copies
// on other nodes.
func fileStates(list folder.Listing, conflicts []id.Path, st api.FolderStatus, c api.ClusterStatus) api.FileStates {
	within := unsyncedTrees(list, conflicts, st)
	best := summary.BestState(st, c)
	contentsUnknown := !list.Complete || st.State == api.StateScanning || st.Rescanning
	names := map[api.FileState][]api.RawPath{}
	for _, x := range list.Entries {
		state := summary.StepState(string(x.Step), x.Reason)
		if state == "" {
			continue
		}
		revision := uint64(x.Head.Revision)
		if x.Head.Entry.Kind == entry.Dir {
			revision = st.HeadRevision // A directory's own revision says nothing about its contents.
			if contentsUnknown {
				state = summary.WorseState(state, api.FileSyncing)
			}
		}
		state = summary.WorseState(state, within[x.Path])
		state = summary.WorseState(state, best)
		state = summary.WorseState(state, stateOnPeers(x.Path, revision, st.Nodes))
		names[state] = append(names[state], api.RawPath(x.Path.Base()))
	}
	return api.FileStates{Names: names}
}

// unsyncedTrees maps each path that is out of sync, and each directory above such a path, to the worst state found at
// or below it.
func unsyncedTrees(list folder.Listing, conflicts []id.Path, st api.FolderStatus) map[id.Path]api.FileState {
	worst := map[id.Path]api.FileState{}
	mark := func(p id.Path, state api.FileState) {
		for ; p != ""; p = p.Dir() {
			worst[p] = summary.WorseState(worst[p], state)
		}
	}
	for p, x := range list.Pending {
		mark(p, summary.StepState(string(x.Step), x.Reason))
	}
	for _, p := range st.Transactions {
		mark(id.Path(p), api.FileSyncing)
	}
	for _, p := range conflicts {
		mark(p, api.FileAttention)
	}
	if st.Stranded != nil && st.Stranded.Unsent {
		mark(id.Path(st.Stranded.Path), api.FileAttention)
	}
	return worst
}

// stateOnPeers reduces the reasons from pathOnPeers to one state, which says how far the other nodes are from having
// path as of the given revision.
func stateOnPeers(path id.Path, revision uint64, nodes []api.FolderNode) api.FileState {
	state := api.FileSynced
	for _, cause := range pathOnPeers(path, revision, nodes) {
		switch {
		case cause.Is(reason.PathOnPeer):
			return api.FileAttention
		case cause.Is(reason.PathUnconfirmed):
			state = api.FileWaiting
		default:
			state = summary.WorseState(state, api.FileSyncing)
		}
	}
	return state
}
