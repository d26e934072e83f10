package summary

import (
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// G9: the state of another node decides the summary, the in_sync key and the check.
func TestInSyncRule(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		change func(*api.FolderNode, *api.ClusterStatus)
		fails  bool
		want   string
	}{
		{func(*api.FolderNode, *api.ClusterStatus) {}, false, "in sync at revision 5 on 2 of 2 machines"},
		{func(n *api.FolderNode, _ *api.ClusterStatus) { n.Blocked = 3 }, true, `out of sync at revision 5; 3 paths are blocked on "b"`},
		{func(n *api.FolderNode, _ *api.ClusterStatus) { n.Blocked, n.AppliedRevision = 1, 4 }, true, `out of sync at revision 5; 1 path is blocked on "b"`},
		{func(n *api.FolderNode, _ *api.ClusterStatus) { n.Halted = true }, true, `out of sync at revision 5; the folder is halted on "b"`},
		{func(n *api.FolderNode, _ *api.ClusterStatus) { n.Held = 60 }, true, `out of sync at revision 5; 60 deletions need approval on "b"`},
		{func(n *api.FolderNode, _ *api.ClusterStatus) { n.LocalOnly = 1 }, true, `out of sync at revision 5; 1 change exists only on "b"`},
		{func(n *api.FolderNode, _ *api.ClusterStatus) { n.NeverSynced = 1 }, true, `in sync at revision 5 on 2 of 2 machines; 1 special file`},
		{func(n *api.FolderNode, _ *api.ClusterStatus) { n.AppliedRevision = 4 }, false, `revision 5 has reached 1 of 2 machines; "b" is behind`},
		{func(n *api.FolderNode, _ *api.ClusterStatus) { n.Unknown = true }, false, `revision 5 has reached 1 of 2 machines; "b" has not reported`},
		{func(n *api.FolderNode, _ *api.ClusterStatus) { n.Online = false }, false, `in sync at revision 5 on 2 of 2 machines; "b" is offline`},
		{func(n *api.FolderNode, _ *api.ClusterStatus) { n.Online, n.Blocked = false, 1 }, false, `in sync at revision 5 on 1 of 2 machines; "b" is offline`},
		{func(n *api.FolderNode, _ *api.ClusterStatus) { n.Paused, n.Held = true, 60 }, false, `in sync at revision 5 on 1 of 2 machines; syncing is paused on "b"`},
		{func(n *api.FolderNode, _ *api.ClusterStatus) { n.Partial = true }, false, `in sync at revision 5 on 2 of 2 machines; "b" syncs only part`},
		{func(n *api.FolderNode, _ *api.ClusterStatus) { n.Skipped = 2 }, false, `in sync at revision 5 on 1 of 2 machines; "b" is send-only`},
		{func(_ *api.FolderNode, c *api.ClusterStatus) { c.Unreported = []string{"c"} }, false, `in sync at revision 5 on 2 of 3 machines; "c" is offline`},
		{func(_ *api.FolderNode, c *api.ClusterStatus) { c.Stale = true }, false, "checking the cluster"},
	} {
		f := api.FolderStatus{State: api.StateIdle, HeadRevision: 5, AppliedRevision: 5}
		f.Nodes = []api.FolderNode{LocalNode(f, "a"), {Name: "b", Online: true, AppliedRevision: 5}}
		c := api.ClusterStatus{HasQuorum: true}
		tt.change(&f.Nodes[1], &c)
		st := api.Status{Cluster: c, Folders: []api.FolderStatus{f}}
		CompleteStatus(&st, time.Now())
		f = st.Folders[0]
		if !strings.HasPrefix(f.Summary, tt.want) || f.InSync != strings.HasPrefix(tt.want, "in sync") || len(st.Problems) > 0 != tt.fails {
			t.Errorf("summary %q, in_sync %t, problems %q; want %q, failure %t", f.Summary, f.InSync, render.Text(st.Problems...), tt.want, tt.fails)
		}
	}
}

// After a restart, nothing is known about an offline member, which may well hold the revision.
func TestUnreportedMemberRulesOutAlone(t *testing.T) {
	t.Parallel()
	nodes := []api.FolderNode{{Name: "a", Self: true, Online: true, AppliedRevision: 5}}
	const want = "in sync at revision 5 on 1 of 2 machines"
	if got := render.Text(SyncVerdict(5, nodes, []string{"b"})); got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestVotersNeeded(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		online        int
		offline, want string
	}{
		{0, "", ""},
		{2, "a", ""},
		{0, "a", `"a"`},
		{1, "a", `"a"`},
		{0, "a b c", `any 2 of "a", "b" and "c"`},
		{1, "a b c d", `any 2 of "a", "b", "c" and "d"`},
	} {
		_, got, _ := strings.Cut(render.Message(VotersNeeded(tt.online, strings.Fields(tt.offline))), "reconnect ")
		if got != tt.want {
			t.Errorf("%d online and %q offline: got %q, want %q", tt.online, tt.offline, got, tt.want)
		}
	}
}
