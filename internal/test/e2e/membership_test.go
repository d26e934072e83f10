package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// waitRoles waits until n lists exactly the given members and roles.
func waitRoles(t *testing.T, ctx context.Context, n *harness.Node, want map[string]string) {
	t.Helper()
	must(t, harness.Until(ctx, fmt.Sprintf("the members of %s to be %v", n.Name, want), func() error {
		nodes, err := api.OpNodes.Call(ctx, n.Client(), api.NodesRequest{})
		if err != nil {
			return err
		}
		got := map[string]string{}
		for _, m := range nodes {
			got[m.Name] = m.Role
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("%v", got)
		}
		return nil
	}))
}

// A removed node loses access immediately and reports its removal. It keeps its files, its
// later edits do not sync, and its unused tokens are revoked. If it is the only voter, it
// transfers its vote first.
func TestRemovedNodeLosesAccess(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "x", []byte("1"))
	waitSynced(t, ctx, c, a)
	token := strings.TrimSpace(lockstep(t, ctx, a, 0, "invite").Stdout)
	checkFails(t, ctx, a, 2, []string{"cannot remove itself"}, "machine", "rm", "a")
	checkFails(t, ctx, a, 1, []string{"no machine", "machine ls"}, "machine", "rm", "nobody")

	// Node a is the only voter.
	r := lockstep(t, ctx, b, 0, "machine", "rm", "a", "--dry-run")
	if !strings.Contains(r.Stdout, "would remove machine") {
		t.Errorf("dry run: %q", r.Stdout)
	}
	waitRoles(t, ctx, b, map[string]string{"a": "voter", "b": "learner"})
	lockstep(t, ctx, b, 0, "machine", "rm", "a")
	waitRoles(t, ctx, b, map[string]string{"b": "voter"})

	must(t, harness.Until(ctx, "a to report its removal", func() error {
		st, err := api.OpStatus.Call(ctx, a.Client(), api.StatusRequest{})
		if err == nil && !strings.Contains(st.Cluster.Notice, "removed from the cluster") {
			err = fmt.Errorf("notice %q", st.Cluster.Notice)
		}
		return err
	}))
	writeFile(t, a, "late", []byte("stays here"))
	writeFile(t, b, "y", []byte("2"))
	lockstep(t, ctx, b, 0, "wait", folderName, "--all")
	if got := snapshot(t, b); len(got) != 2 {
		t.Errorf("remaining node has %v, want x and y", got)
	}
	if got := snapshot(t, a); len(got) != 2 || got["late"].Size == 0 || got["x"].Size == 0 {
		t.Errorf("removed node has %v, want x and late", got)
	}

	// Tokens issued by the removed node must no longer work.
	d, err := c.NewNode("d")
	must(t, err)
	checkFails(t, ctx, d, 1, nil, "machine", "join", token, "--name", "d", "--listen", "127.0.0.1:0")
	must(t, a.Stop(ctx))
	must(t, a.Start(ctx))
	waitRoles(t, ctx, b, map[string]string{"b": "voter"})
}

// A voter that was removed while offline infers its removal from being refused by every peer.
func TestRemoveOfflineNode(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 3)
	must(t, c.WaitVoters(ctx, 3))
	a, b, gone := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	writeFile(t, gone, "x", []byte("1"))
	waitSynced(t, ctx, c, gone)
	must(t, gone.Kill())
	if r := lockstep(t, ctx, a, 0, "machine", "rm", gone.Name); !strings.Contains(r.Stdout, "is the only voter") {
		t.Errorf("node rm does not say that one voter remains: %q", r.Stdout)
	}
	must(t, harness.Until(ctx, "one voter and one learner", func() error {
		m, err := api.OpNodes.Call(ctx, b.Client(), api.NodesRequest{})
		if err == nil && (len(m) != 2 || m[0].Role == m[1].Role) {
			err = fmt.Errorf("%+v", m)
		}
		return err
	}))
	must(t, gone.Start(ctx))
	must(t, harness.Until(ctx, "the removed node to report its removal", func() error {
		st, err := api.OpStatus.Call(ctx, gone.Client(), api.StatusRequest{})
		if err == nil && !strings.Contains(st.Cluster.Notice, "removed from the cluster") {
			err = fmt.Errorf("notice %q", st.Cluster.Notice)
		}
		return err
	}))
	writeFile(t, b, "y", []byte("2"))
	lockstep(t, ctx, b, 0, "wait", folderName, "--all")
	if got := snapshot(t, gone); len(got) != 1 {
		t.Errorf("the removed node has %v", got)
	}
}

// Removing one of three voters while another is offline would lose the quorum, so the offline
// voter is demoted first.
func TestRemoveNodeWhileVoterIsOffline(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 3)
	must(t, c.WaitVoters(ctx, 3))
	leader := waitLeader(t, ctx, c)
	var others []*harness.Node
	for _, n := range c.Nodes {
		if n != leader {
			others = append(others, n)
		}
	}
	offline, out := others[0], others[1]
	must(t, offline.Kill())
	must(t, harness.Until(ctx, offline.Name+" to be seen as offline", func() error {
		nodes, err := api.OpNodes.Call(ctx, out.Client(), api.NodesRequest{})
		for _, m := range nodes {
			if m.Name == offline.Name && m.Online {
				err = fmt.Errorf("still online")
			}
		}
		return err
	}))
	lockstep(t, ctx, leader, 0, "machine", "rm", out.Name)
	waitRoles(t, ctx, leader, map[string]string{leader.Name: "voter", offline.Name: "learner"})
	writeFile(t, leader, "x", []byte("1"))
	lockstep(t, ctx, leader, 0, "wait", folderName)
	must(t, offline.Start(ctx))
	must(t, harness.WaitTree(ctx, snapshot(t, leader), offline))
}

// The user can move votes and leadership between nodes without losing the quorum.
func TestPromoteDemoteAndTransfer(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 4)
	must(t, c.WaitVoters(ctx, 3))
	a, d := c.Nodes[0], c.Nodes[3]
	nodes, err := api.OpNodes.Call(ctx, a.Client(), api.NodesRequest{})
	must(t, err)
	var voter, learner *harness.Node
	for i, m := range nodes {
		if m.Role == "learner" {
			learner = c.Nodes[i]
		} else if m.Name != waitLeader(t, ctx, c).Name {
			voter = c.Nodes[i]
		}
	}
	lockstep(t, ctx, learner, 0, "machine", "demote", voter.Name)
	want := map[string]string{"a": "voter", "b": "voter", "c": "voter", "d": "voter", voter.Name: "learner"}
	waitRoles(t, ctx, a, want)
	waitRoles(t, ctx, d, want)
	// A promoted node takes the vote of another, because the number of voters must be odd.
	r := lockstep(t, ctx, a, 0, "machine", "promote", voter.Name)
	if !strings.Contains(r.Stdout, voter.Name+" is a voter") {
		t.Errorf("promoting a fourth node printed %q", r.Stdout)
	}
	must(t, c.WaitVoters(ctx, 3))
	leader := waitLeader(t, ctx, c)
	checkFails(t, ctx, voter, 1, []string{"is not the leader", "on the leader, " + leader.Name}, "machine", "transfer-leadership")
	r = lockstep(t, ctx, leader, 0, "machine", "transfer-leadership")
	if strings.HasPrefix(r.Stdout, leader.Name+" ") || !strings.HasSuffix(r.Stdout, " is now the leader\n") {
		t.Errorf("transfer-leadership printed %q", r.Stdout)
	}
	writeFile(t, leader, "x", []byte("1"))
	waitSynced(t, ctx, c, leader)
}

// A node that was offline while its only peer was replaced refuses the replacement, until that
// has proven its membership. The replacement must not conclude that it has been removed.
func TestRefusalByStalePeerIsNotRemoval(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2, func(o *harness.Options) { o.LogLevel = "debug" })
	old, offline := c.Nodes[0], c.Nodes[1]
	must(t, offline.Stop(ctx))
	token := strings.TrimSpace(lockstep(t, ctx, old, 0, "invite").Stdout)
	successor, err := c.NewNode("successor")
	must(t, err)
	must(t, successor.Init(ctx, "join", token))
	must(t, successor.Start(ctx))
	waitRoles(t, ctx, successor, map[string]string{"a": "voter", "b": "learner", "successor": "learner"})
	lockstep(t, ctx, successor, 0, "machine", "rm", old.Name)
	waitRoles(t, ctx, successor, map[string]string{"b": "learner", "successor": "voter"})
	must(t, old.Kill())
	must(t, offline.Start(ctx))
	must(t, harness.Until(ctx, "a connection of the new node to be refused", func() error {
		log, err := os.ReadFile(successor.LogPath())
		for line := range strings.Lines(string(log)) {
			if strings.Contains(line, "dial failed") && strings.Contains(line, "refused by the other machine") {
				return nil
			}
		}
		return errors.Join(err, errors.New("no refusal logged"))
	}))
	st, err := api.OpStatus.Call(ctx, successor.Client(), api.StatusRequest{})
	must(t, err)
	if st.Cluster.Removed || st.Cluster.Notice != "" {
		t.Errorf("removed %v, notice %q", st.Cluster.Removed, st.Cluster.Notice)
	}
}

// c joined while b was off. They sync with each other although a, which admitted c, is gone.
func TestMembersThatHaveNeverMetSync(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	all := startCluster(t, ctx, 2)
	a, b := all.Nodes[0], all.Nodes[1]
	must(t, b.Stop(ctx))
	c, err := all.Add(ctx, "c")
	must(t, err)
	lockstep(t, ctx, c, 0, "folder", "add", c.Tree, "--name", folderName)
	writeFile(t, c, "before", []byte("1"))
	lockstep(t, ctx, c, 0, "wait", folderName, "--all")
	must(t, a.Stop(ctx))
	must(t, b.Start(ctx))
	must(t, harness.WaitTree(ctx, snapshot(t, c), b))
	writeFile(t, b, "after", []byte("2"))
	must(t, harness.WaitTree(ctx, snapshot(t, b), c))
}

// A node without a leader must not conclude that it was removed when its only online peer has never
// heard of it. That peer has none of the log, so it accepts no proof of membership.
func TestRefusalWithoutLeaderIsNotRemoval(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	all := startCluster(t, ctx, 1)
	a := all.Nodes[0]
	b, err := all.NewNode("b")
	must(t, err)
	must(t, b.Init(ctx, "join", strings.TrimSpace(lockstep(t, ctx, a, 0, "invite").Stdout)))
	c, err := all.Add(ctx, "c")
	must(t, err)
	waitRoles(t, ctx, c, map[string]string{"a": "voter", "b": "learner", "c": "learner"})
	must(t, a.Stop(ctx))
	must(t, b.Start(ctx))
	var out string
	must(t, harness.Until(ctx, "a refusal and no quorum", func() error {
		r, err := c.Run(ctx, "status", "--json")
		if out = r.Stdout; err == nil && (!strings.Contains(out, string(reason.NotRecognized.Code())) || decode[api.Status](t, out).Cluster.HasQuorum) {
			err = errors.New(out)
		}
		return err
	}))
	if st := decode[api.Status](t, out).Cluster; st.Removed || !strings.Contains(st.Notice, `"a"`) {
		t.Errorf("removed %v, notice %q; want advice to switch on a", st.Removed, st.Notice)
	}
}
