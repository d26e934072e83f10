package summary

import (
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// A node can learn that it was removed before its folders notice the lost leader.
func TestRemovedNodeIsNotInSync(t *testing.T) {
	t.Parallel()
	got := summaryText(api.FolderStatus{State: api.StateIdle}, api.ClusterStatus{HasQuorum: true, Removed: true}, time.Now())
	if strings.Contains(got, "in sync") || !strings.Contains(got, "removed") {
		t.Errorf("summary = %q, want it to report the removal", got)
	}
}

func TestSummaryText(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)
	lost := time.Date(2026, 11, 25, 15, 4, 5, 0, time.Local)
	seen := now.Add(-2*time.Hour - 5*time.Minute)
	alone := api.ClusterStatus{Nodes: []api.ClusterMember{{Name: "b", Role: "voter", LastSeen: &seen}}}
	gone := alone
	gone.Removed = true
	if got := summaryText(api.FolderStatus{Name: "docs", State: api.StateOffline, LocalChanges: 12}, gone, now); got != "12 local changes cannot be committed because this machine was removed from the cluster; its files remain on disk but are no longer synced; to sync again with a new invite, run `lockstep machine join TOKEN`" {
		t.Errorf("on a removed node: %q", got)
	}
	if got := render.Message(Tolerance(gone)); got != "this machine was removed from the cluster" {
		t.Errorf("on a removed node: %q", got)
	}
	if got := summaryText(api.FolderStatus{Name: "docs", State: api.StateOffline, LocalChanges: 12}, alone, now); got != `12 local changes are queued because "b" is offline` {
		t.Errorf("with one voter offline: %s", got)
	}
	three := []api.FolderNode{{Name: "a", AppliedRevision: 42, Online: true}, {Name: "b", AppliedRevision: 42, Online: true}, {Name: "c", AppliedRevision: 42, Online: true}}
	cluster := api.ClusterStatus{HasQuorum: true, Nodes: []api.ClusterMember{
		{Name: "a", Role: "voter", Online: true}, {Name: "b", Role: "voter", LastSeen: &seen}, {Name: "c", Role: "voter"}, {Name: "d", Role: "learner"},
	}}
	idle := api.FolderStatus{Name: "docs", State: api.StateIdle, HeadRevision: 42, AppliedRevision: 42, Nodes: three}
	for want, change := range map[string]func(*api.FolderStatus){
		"in sync at revision 42 on 3 of 3 machines": func(f *api.FolderStatus) {},
		"in sync at revision 42 on this machine only": func(f *api.FolderStatus) {
			f.Nodes = three[:1]
		},
		`revision 42 has reached 1 of 3 machines; "c" is behind; "b" is offline (last seen 2 h ago)`: func(f *api.FolderStatus) {
			f.Nodes = []api.FolderNode{{Name: "a", AppliedRevision: 42, Online: true}, {Name: "b", AppliedRevision: 40, Online: false}, {Name: "c", AppliedRevision: 40, Online: true}}
		},
		"out of sync at revision 42; 1 path is blocked; 2 conflicts are open; both versions are kept until you choose; see `lockstep conflicts`": func(f *api.FolderStatus) {
			f.Blocked = make([]api.BlockedPath, 1)
			f.ConflictsOpen = 2
		},
		"in sync at revision 42 on 3 of 3 machines; 24 directories cannot be watched and are scanned periodically; see `lockstep doctor`": func(f *api.FolderStatus) {
			f.Unwatched = 24
		},
		"in sync at revision 42 on 3 of 3 machines; the system dropped file events at 15:04:05, so the folder was rescanned": func(f *api.FolderStatus) {
			f.EventsLost = lost
		},
		"processing 12 changed paths; the system dropped file events at 15:04:05, so the folder is being rescanned": func(f *api.FolderStatus) {
			f.EventsLost, f.Rescanning, f.LocalChanges = lost, true, 12
		},
		"applying revision 42; 1 path is blocked; 1 special file or mount point is never synced; a disk is full; free some space and syncing will resume": func(f *api.FolderStatus) {
			f.AppliedRevision, f.Blocked = 41, []api.BlockedPath{{Cause: reason.NeverSynced()}, {Cause: reason.DiskFull("")}}
		},
		`revision 42 has reached 1 of 2 machines; "c" has been behind for 2 h`: func(f *api.FolderStatus) {
			f.Nodes = []api.FolderNode{{Name: "a", AppliedRevision: 42, Online: true}, {Name: "c", AppliedRevision: 40, Online: true, BehindSince: &seen}}
		},
		`in sync at revision 42 on 2 of 4 machines; syncing is paused on "b" and "c"; "d" is offline`: func(f *api.FolderStatus) {
			f.Nodes = []api.FolderNode{{Name: "a", AppliedRevision: 42, Online: true}, {Name: "b", AppliedRevision: 42, Online: true, Paused: true},
				{Name: "c", AppliedRevision: 40, Online: true, Paused: true}, {Name: "d", AppliedRevision: 40, Paused: true}}
		},
		`receiving 312 paths; 1.2 GB left; about 40 s to go at 30 MB/s; downloading from "b" and "c"`: func(f *api.FolderStatus) {
			f.PendingFiles, f.PendingBytes, f.ReceiveRate, f.Sources = 312, 1.2e9, 30e6, []string{"b", "c"}
		},
		"receiving 1 path; processing 1 changed path": func(f *api.FolderStatus) {
			f.PendingFiles, f.LocalChanges = 1, 1
		},
		"processing 12 changed paths": func(f *api.FolderStatus) {
			f.LocalChanges = 12
		},
		"applying revision 42": func(f *api.FolderStatus) {
			f.AppliedRevision = 41
		},
		`12 local changes are queued because "b" and "c" are offline`: func(f *api.FolderStatus) {
			f.State, f.LocalChanges = api.StateOffline, 12
		},
		`changes cannot be committed because "b" and "c" are offline`: func(f *api.FolderStatus) {
			f.State = api.StateOffline
		},
		"scanning for local changes": func(f *api.FolderStatus) {
			f.State = api.StateScanning
		},
		"syncing is paused on this machine; run `lockstep folder resume docs`; 3 local changes are not committed": func(f *api.FolderStatus) {
			f.State, f.LocalChanges = api.StatePaused, 3
		},
		"halted: the root is missing; more": func(f *api.FolderStatus) {
			f.State, f.Error, f.ConflictsOpen = api.StateHalted, "the root is missing\nmore", 1
		},
		"out of sync at revision 42; 812 deletions need approval; to bring the files back, run `lockstep folder revert docs`; to delete them everywhere, run `lockstep folder allow docs`": func(f *api.FolderStatus) {
			f.LocalChanges, f.Held = 812, []api.Held{{Deletes: 812}}
		},
		"out of sync at revision 42; 2 local changes are not committed because this machine is receive-only; to undo local changes, run `lockstep folder revert docs`": func(f *api.FolderStatus) {
			f.LocalChanges, f.LocalOnly, f.Mode = 2, make([]api.BlockedPath, 2), "receive"
		},
		"all local changes are committed; 1 incoming change is not applied because this machine is send-only": func(f *api.FolderStatus) {
			f.Skipped = 1
		},
		`revision 42 has reached 1 of 2 machines; "c" is behind; 2 incoming changes are not applied because this machine is send-only`: func(f *api.FolderStatus) {
			f.Skipped, f.Nodes = 2, []api.FolderNode{{Name: "a", AppliedRevision: 42, Online: true}, {Name: "c", AppliedRevision: 40, Online: true}}
		},
		"processing 1 changed path; 1 incoming change is not applied because this machine is send-only": func(f *api.FolderStatus) {
			f.LocalChanges, f.Skipped = 1, 1
		},
	} {
		f := idle
		change(&f)
		f.Nodes = append([]api.FolderNode{LocalNode(f, "a")}, f.Nodes[1:]...)
		if got := summaryText(f, cluster, now); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestStableSummaryIgnoresProgress(t *testing.T) {
	t.Parallel()
	then, later := time.Unix(1000, 0), time.Unix(2000, 0)
	f := api.FolderStatus{State: api.StateSyncing, PendingFiles: 3, PendingBytes: 10, ReceiveRate: 5, Sources: []string{"b"}, Nodes: []api.FolderNode{{Name: "b", Online: true, BehindSince: &then}}}
	c := api.ClusterStatus{Nodes: []api.ClusterMember{{Name: "b", Role: "voter", LastSeen: &then}}}
	a := render.Text(Stable(f, c)...)
	f.PendingBytes, f.ReceiveRate, f.Sources = 5, 6, nil
	c.Nodes[0].LastSeen, f.Nodes[0].BehindSince = &later, &later
	if b := render.Text(Stable(f, c)...); a != b || f.Nodes[0].BehindSince == nil || c.Nodes[0].LastSeen == nil {
		t.Errorf("summary changed from %q to %q, or its input was modified", a, b)
	}
	if f.PendingFiles = 2; render.Text(Stable(f, c)...) == a {
		t.Errorf("summary %q did not change with the number of pending paths", a)
	}
}

func TestTolerance(t *testing.T) {
	t.Parallel()
	voter := func(name string, online bool) api.ClusterMember {
		return api.ClusterMember{Name: name, Role: "voter", Online: online}
	}
	server := api.ClusterMember{Name: "s", Role: "voter", Online: true, Server: true}
	learner := api.ClusterMember{Name: "z", Role: "learner", Online: true}
	for _, c := range []struct {
		nodes  []api.ClusterMember
		quorum bool
		want   string
	}{
		{nil, true, ""},
		{[]api.ClusterMember{server, learner}, true, `history needs only the server "s" to be online`},
		{[]api.ClusterMember{voter("a", true), learner}, true, `commits require "a" to be online`},
		{[]api.ClusterMember{voter("a", true), voter("b", true), voter("c", true)}, true, "any 1 of the 3 machines that order changes can fail"},
		{[]api.ClusterMember{voter("a", true), voter("b", false), voter("c", true)}, true, `commits require "a" and "c" to be online`},
		{[]api.ClusterMember{voter("a", true), voter("b", false), voter("c", false)}, false, "too few machines are online"},
	} {
		if got := render.Message(Tolerance(api.ClusterStatus{Nodes: c.nodes, HasQuorum: c.quorum})); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func summaryText(f api.FolderStatus, c api.ClusterStatus, now time.Time) string {
	return render.ForTerminal(Folder(f, c, now)...)
}

func TestProblems(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)
	old, recent := now.Add(-61*time.Minute), now.Add(-59*time.Minute)
	for want, change := range map[string]func(*api.Status){
		"": func(st *api.Status) {
			st.Folders[0].State = api.StateSyncing
		},
		"too few machines are online": func(st *api.Status) {
			st.Cluster.HasQuorum = false
			st.Folders[0].State = api.StateOffline
		},
		"docs: halted: no disk; more": func(st *api.Status) {
			st.Folders[0].State, st.Folders[0].Error = api.StateHalted, "no disk\nmore"
		},
		"docs: syncing is paused on this machine": func(st *api.Status) {
			st.Folders[0].State = api.StatePaused
		},
		"docs: 1 path is blocked": func(st *api.Status) {
			st.Folders[0].Blocked = make([]api.BlockedPath, 1)
		},
		"docs: 812 deletions need approval": func(st *api.Status) {
			st.Folders[0].Held = []api.Held{{Deletes: 812}}
		},
		"docs: 1 file is not committed because a power loss may have damaged it": func(st *api.Status) {
			st.Folders[0].LocalOnly = make([]api.BlockedPath, 1)
		},
		"docs: 2 conflicts are open": func(st *api.Status) {
			st.Folders[0].ConflictsOpen = 2
		},
		`docs: "c" has been behind for 1 h`: func(st *api.Status) {
			st.Folders[0].Nodes = []api.FolderNode{{Name: "b", BehindSince: &recent}, {Name: "c", BehindSince: &old}, {Name: "d", BehindSince: &old, Paused: true}}
		},
		"1 corrupt item has not been repaired": func(st *api.Status) {
			st.Scrub.Problems = 1
		},
		"too few machines are online; docs: 1 path is blocked": func(st *api.Status) {
			st.Cluster.HasQuorum = false
			st.Folders[0].Blocked = make([]api.BlockedPath, 1)
		},
	} {
		st := api.Status{Cluster: api.ClusterStatus{HasQuorum: true}, Folders: []api.FolderStatus{{Name: "docs", State: api.StateIdle}}}
		change(&st)
		var messages []string
		for _, p := range AllProblems(st, now).Failing().Reasons() {
			messages = append(messages, render.Message(p))
		}
		if got := strings.Join(messages, "; "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// A download that cannot proceed names the machines that it waits for.
func TestReceivingWithoutSources(t *testing.T) {
	c := api.ClusterStatus{Nodes: []api.ClusterMember{{Name: "a", Online: true}, {Name: "relay", Online: true}, {Name: "laptop"}}}
	got := receiving(api.FolderStatus{PendingFiles: 1, Nodes: []api.FolderNode{{Name: "a", Online: true, Self: true}}}, c)
	if last := got[len(got)-1]; !strings.HasSuffix(render.Message(last), "downloads wait for laptop") {
		t.Errorf("last reason = %+v", last)
	}
}

func TestOnlyCopyNamesThePersonAsWritten(t *testing.T) {
	only := api.OnlyCopy{Folder: "diary", Title: "Diary", Person: "name-47e9dd", PersonTitle: "王小明"}
	if got := OnlyCopies("nas", []api.OnlyCopy{only})[0]; !strings.Contains(got, "Diary (王小明's own folder)") {
		t.Errorf("got %q", got)
	}
}

func TestServerIsChosenOnThisMachine(t *testing.T) {
	for _, r := range []*reason.Reason{reason.OwnFolderNeedsServer("sam"), reason.OwnFolderUnstored("sam")} {
		actions := api.NewProblem(r, r.Severity(), api.Subject{}).Actions
		if len(actions) != 1 || actions[0].Place != "" {
			t.Errorf("%s has the actions %v, want one that gets a button", r.Code, actions)
		}
	}
}
