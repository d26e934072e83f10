package summary_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
)

// votersOffline returns a cluster without a quorum, in which some voters are online and the named ones are not.
func votersOffline(online int, offline ...string) (c api.ClusterStatus) {
	c.Nodes = slices.Repeat([]api.ClusterMember{{Role: "voter", Online: true}}, online)
	for _, name := range offline {
		c.Nodes = append(c.Nodes, api.ClusterMember{Name: name, Role: "voter"})
	}
	c.Nodes = append(c.Nodes, api.ClusterMember{Name: "tablet", Role: "learner"})
	return c
}

// syncedWithLaptop returns the status of a machine that has exchanged everything with a laptop.
func syncedWithLaptop() api.Status {
	return api.Status{Cluster: votersOffline(1, "desktop", "nas"), Folders: []api.FolderStatus{{
		Name: "docs", State: api.StateOffline, HeadRevision: 4, AppliedRevision: 4, LocalChanges: 30,
		Nodes:     []api.FolderNode{{Name: "laptop", Online: true, AppliedRevision: 4}},
		Tentative: &api.Tentative{OwnSaves: 5, CarriedSaves: 7, Peers: []api.TentativePeer{{Name: "laptop", Exchanged: true}}},
	}}}
}

func TestSyncedWithoutQuorum(t *testing.T) {
	st := syncedWithLaptop()
	summary.CompleteStatus(&st, time.Now())
	f := st.Folders[0]
	if want := `synced with "laptop"; 12 saves will be added to history when "desktop" or "nas" is back`; f.Summary != want {
		t.Errorf("got %q, want %q", f.Summary, want)
	}
	if f.InSync || len(st.Problems) != 1 || !slices.Equal(f.Tentative.SyncedWith, []string{"laptop"}) {
		t.Errorf("in sync %v, problems %v, synced with %v", f.InSync, st.Problems, f.Tentative.SyncedWith)
	}
}

func TestNeverFalselySyncedWith(t *testing.T) {
	type folder = *api.FolderStatus
	const exchanging, differ = `exchanging saves with "laptop"`, `some files differ from those on "laptop"`
	for i, c := range []struct {
		change func(folder)
		want   string
	}{
		{func(f folder) { f.Tentative.Scanning = true }, "scanning"},
		{func(f folder) { f.Tentative.Unsaved = 1 }, "processing 1 changed path"},
		{func(f folder) { f.PendingFiles = 2 }, "receiving 2 paths"},
		{func(f folder) { f.Rescanning = true }, exchanging},
		{func(f folder) { f.Tentative.Installing = true }, exchanging},
		{func(f folder) { f.Tentative.Peers[0].Exchanged = false }, exchanging},
		{func(f folder) { f.Nodes[0].AppliedRevision = 3 }, exchanging},
		{func(f folder) { f.Nodes[0].AppliedRevision = 5 }, exchanging},
		{func(f folder) { f.Nodes[0].Blocked = 1 }, differ},
		{func(f folder) { f.Nodes[0].Skipped = 1 }, differ},
		{func(f folder) { f.Skipped = 1 }, differ},
		{func(f folder) { f.Blocked = []api.BlockedPath{{Path: "x"}} }, differ},
		{func(f folder) { f.Held = []api.Held{{Deletes: 9}} }, differ},
		{func(f folder) { f.Transactions = []string{"x"} }, differ},
		{func(f folder) { f.Tentative.EditedOnBothSides = 1 }, "1 path was changed on more than one machine"},
		{func(f folder) { f.Tentative.GitDirectories = 2 }, "2 Git directories"},
		{func(f folder) { f.Tentative.ByFormerMachines = 2 }, "2 paths were changed by a machine that has been removed"},
		{func(f folder) { f.Tentative.Peers[0].Waiting = 1 }, differ},
		{func(f folder) { f.Tentative.Peers[0].Waiting = 2 }, `2 paths are not updated on "laptop"`},
		{func(f folder) { f.Tentative.Full = true }, "nothing is lost"},
		{func(f folder) {
			f.Tentative.Peers[0] = api.TentativePeer{Name: "laptop", Cause: reason.PeerPaused("laptop")}
		}, "paused on"},
	} {
		st := syncedWithLaptop()
		c.change(&st.Folders[0])
		summary.CompleteStatus(&st, time.Now())
		f := st.Folders[0]
		if len(f.Tentative.SyncedWith) > 0 || strings.Contains(f.Summary, "synced with") || !strings.Contains(f.Summary, c.want) {
			t.Errorf("case %d: got %q and %v, want %q", i, f.Summary, f.Tentative.SyncedWith, c.want)
		}
	}
}

func TestQuorumReturn(t *testing.T) {
	for want, c := range map[string]api.ClusterStatus{
		`"a" is back`:                                          votersOffline(0, "a"),
		`"a", "b" or "c" is back`:                              votersOffline(2, "a", "b", "c"),
		`2 of "a", "b" and "c" are back`:                       votersOffline(0, "a", "b", "c"),
		`"a" and "b" are back`:                                 votersOffline(0, "a", "b"),
		`the machines that are online have agreed to carry on`: votersOffline(2, "a"),
	} {
		if got := render.Message(summary.QuorumReturn(c)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
