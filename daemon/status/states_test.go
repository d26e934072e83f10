package status

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestFileStates(t *testing.T) {
	type facts struct {
		list      folder.Listing
		conflicts []id.Path
		folder    api.FolderStatus
		cluster   api.ClusterStatus
	}
	const synced, syncing, waiting, attention = api.FileSynced, api.FileSyncing, api.FileWaiting, api.FileAttention
	deepDown := func(step folder.Step) func(*facts) {
		return func(f *facts) { f.list.Pending = map[id.Path]folder.Explanation{"dir/a/b": {Step: step}} }
	}
	for _, test := range []struct {
		name      string
		change    func(*facts)
		file, dir api.FileState
	}{
		{"idle", func(*facts) {}, synced, synced},
		{"ignored", func(f *facts) { f.list.Entries[0].Step = folder.Ignored }, "", synced},
		{"open", func(f *facts) { f.list.Entries[0].Step = folder.Open }, syncing, synced},
		{"queued below", deepDown(folder.Queued), synced, syncing},
		{"missing below", deepDown(folder.Missing), synced, waiting},
		{"blocked below", deepDown(folder.Stuck), synced, attention},
		{"conflict below", func(f *facts) { f.conflicts = []id.Path{"dir/a", ""} }, synced, attention},
		{"scanning", func(f *facts) { f.folder.State = api.StateScanning }, synced, syncing},
		{"engine stalled", func(f *facts) { f.list.Complete = false }, synced, syncing},
		{"paused", func(f *facts) { f.folder.State = api.StatePaused }, waiting, waiting},
		{"halted", func(f *facts) { f.folder.State = api.StateHalted }, attention, attention},
		{"no quorum", func(f *facts) { f.cluster.HasQuorum = false }, waiting, waiting},
		{"peer lacks the file", func(f *facts) { f.folder.Nodes[0].AppliedRevision = 1 }, syncing, syncing},
		{"peer lacks the head", func(f *facts) { f.folder.Nodes[0].AppliedRevision = 2 }, synced, syncing},
		{"blocked on peer", func(f *facts) { f.folder.Nodes[0].Paths = []api.BlockedPath{{Path: "file"}} }, attention, synced},
	} {
		t.Run(test.name, func(t *testing.T) {
			file := folder.Explanation{Path: "file", Step: folder.InSync}
			file.Head.Revision = 2
			dir := file
			dir.Path = "dir"
			dir.Head.Entry.Kind = entry.Dir
			f := facts{
				list:    folder.Listing{Entries: []folder.Explanation{file, dir}, Complete: true},
				folder:  api.FolderStatus{HeadRevision: 3, Nodes: []api.FolderNode{{Online: true, AppliedRevision: 3}}},
				cluster: api.ClusterStatus{HasQuorum: true},
			}
			test.change(&f)
			got := map[api.RawPath]api.FileState{}
			for state, names := range fileStates(f.list, f.conflicts, f.folder, f.cluster).Names {
				for _, name := range names {
					got[name] = state
				}
			}
			if got["file"] != test.file || got["dir"] != test.dir {
				t.Errorf("got %v, want file %q and dir %q", got, test.file, test.dir)
			}
		})
	}
}
