package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// A cluster has one voter until its third node joins, and three from then on. A fourth node
// adds no voter, pulls the existing files and can commit its own.
func TestClusterGrowth(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := newCluster(t)
	roles := func(want map[string]string) {
		t.Helper()
		must(t, harness.Until(ctx, fmt.Sprint("roles ", want), func() error {
			for _, n := range c.Nodes {
				nodes, err := api.OpNodes.Call(ctx, n.Client(), api.NodesRequest{})
				if err != nil {
					return err
				}
				got := map[string]string{}
				for _, m := range nodes {
					if m.Online {
						got[m.Name] = m.Role
					}
				}
				if fmt.Sprint(got) != fmt.Sprint(want) {
					return fmt.Errorf("%s sees %v", n.Name, got)
				}
			}
			return nil
		}))
	}
	for i, want := range []map[string]string{
		{"a": "voter"},
		{"a": "voter", "b": "learner"}, // With two voters, losing either one would stop commits.
		{"a": "voter", "b": "voter", "c": "voter"},
	} {
		if _, err := c.Add(ctx, string(rune('a'+i))); err != nil {
			t.Fatal(err)
		}
		roles(want)
	}
	must(t, c.WaitVoters(ctx, 3))
	var ids []string
	for _, n := range c.Nodes {
		st, err := api.OpStatus.Call(ctx, n.Client(), api.StatusRequest{})
		must(t, err)
		ids = append(ids, st.Cluster.ID)
	}
	if ids[0] == "" || ids[1] != ids[0] || ids[2] != ids[0] {
		t.Errorf("cluster IDs = %q, want all equal and non-empty", ids)
	}

	must(t, c.Share(ctx, folderName))
	writeFile(t, c.Nodes[0], "before", []byte("written before d joined"))
	waitSynced(t, ctx, c, c.Nodes[0])
	d, err := c.Add(ctx, "d")
	must(t, err)
	lockstep(t, ctx, d, 0, "folder", "add", ".", "--name", folderName)
	waitSynced(t, ctx, c, c.Nodes[0])
	writeFile(t, d, "from d", []byte("a learner's edit"))
	waitSynced(t, ctx, c, d)
	must(t, c.WaitVoters(ctx, 3))
}

func TestRestartKeepsAddressAndState(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 90*time.Second)
	c := startCluster(t, ctx, 3)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "kept", []byte("over a restart"))
	waitSynced(t, ctx, c, a)
	before, err := api.OpStatus.Call(ctx, a.Client(), api.StatusRequest{})
	must(t, err)
	must(t, c.Stop(ctx))

	// Edit files while all daemons are stopped.
	writeFile(t, a, "new/from a", []byte("1"))
	must(t, os.Remove(treePath(a, "kept")))
	writeFile(t, b, "new/from b", []byte("2"))
	for _, n := range c.Nodes {
		must(t, n.Start(ctx))
	}
	must(t, c.WaitVoters(ctx, 3))
	after, err := api.OpStatus.Call(ctx, a.Client(), api.StatusRequest{})
	must(t, err)
	if after.Node.Listen != before.Node.Listen || after.Node.ID != before.Node.ID {
		t.Errorf("node %s on %s became %s on %s", before.Node.ID, before.Node.Listen, after.Node.ID, after.Node.Listen)
	}
	must(t, harness.Until(ctx, "the changes from both nodes to sync", func() error {
		want := snapshot(t, a)
		if _, ok := want["new/from a"]; !ok {
			return fmt.Errorf("a's file is missing")
		}
		if _, ok := want["new/from b"]; !ok {
			return fmt.Errorf("b's file is missing")
		}
		if _, ok := want["kept"]; ok {
			return fmt.Errorf("the removed file is still there")
		}
		for _, n := range c.Nodes {
			if d := harness.Diff(want, snapshot(t, n)); len(d) > 0 {
				return fmt.Errorf("%s: %s", n.Name, harness.Summary(d))
			}
		}
		return nil
	}))
	if got := conflicts(t, ctx, a, "--all"); len(got) > 0 {
		t.Errorf("independent edits caused conflicts: %+v", got)
	}
}

// If the last two running voters shut down simultaneously, they can commit again after they
// restart.
func TestSimultaneousShutdownOfLastTwoVoters(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 3)
	must(t, c.Nodes[2].Stop(ctx))
	var wg sync.WaitGroup
	for _, n := range c.Nodes[:2] {
		wg.Go(func() {
			if err := n.Stop(ctx); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	for _, n := range c.Nodes[:2] {
		must(t, n.Start(ctx))
	}
	writeFile(t, c.Nodes[0], "after restart", []byte("1"))
	lockstep(t, ctx, c.Nodes[0], 0, "wait", folderName, "--timeout", "1m")
	must(t, c.Nodes[2].Start(ctx))
	waitSynced(t, ctx, c, c.Nodes[0])
}

// Without a quorum, commands that need a commit exit with code 4 and state correctly whether
// they may still take effect.
func TestCommandsWithoutQuorum(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 3)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "x", []byte("1"))
	lockstep(t, ctx, a, 0, "wait", folderName, "--all")
	token := func() string { return strings.TrimSpace(lockstep(t, ctx, a, 0, "invite").Stdout) }
	early, late := token(), token()
	d, err := c.NewNode("d")
	must(t, err)
	e, err := c.NewNode("e")
	must(t, err)
	must(t, b.Kill())
	must(t, c.Nodes[2].Kill())

	// The leader may not have noticed yet, in which case the join is proposed and stays
	// pending.
	r := lockstep(t, ctx, d, 4, "machine", "join", early, "--name", "d", "--listen", "127.0.0.1:0")
	if strings.Contains(r.Stderr, "nothing was changed") == strings.Contains(r.Stderr, "will be admitted") {
		t.Errorf("join does not say what will happen: %q", r.Stderr)
	}
	// By now the leader has stepped down, so nothing is proposed. Each command waits several
	// seconds for a leader, so run them concurrently.
	var all sync.WaitGroup
	all.Go(func() {
		checkFails(t, ctx, e, 4, []string{"too few machines are online", "still valid"}, "machine", "join", late, "--name", "e", "--listen", "127.0.0.1:0")
	})
	other := filepath.Join(filepath.Dir(a.Tree), "other")
	must(t, os.Mkdir(other, 0o755))
	for _, args := range [][]string{
		{"folder", "add", other, "--mode", "receive"}, {"invite"}, {"folder", "rm", folderName, "--everywhere"},
		{"history", "tag", "v1", folderName + "@1"}, {"status", "--linearizable"},
	} {
		words := []string{`switch on or reconnect "b" or "c"`, "nothing was changed"}
		all.Go(func() { checkFails(t, ctx, a, 4, words, args...) })
	}
	all.Wait()

	must(t, b.Start(ctx))
	lockstep(t, ctx, a, 0, "wait", folderName, "--timeout", "30s")
	lockstep(t, ctx, a, 0, "status", "--linearizable") // Any pending proposal has now been committed.
	list, err := api.OpFolders.Call(ctx, a.Client(), api.FoldersRequest{})
	must(t, err)
	if len(list) != 1 || list[0].Name != folderName {
		t.Errorf("folders %+v: a refused command was carried out", list)
	}
	names := func() (out []string) {
		nodes, err := api.OpNodes.Call(ctx, a.Client(), api.NodesRequest{})
		must(t, err)
		for _, n := range nodes {
			out = append(out, n.Name)
		}
		return out
	}
	for _, n := range names() {
		if n == "e" {
			t.Error("a refused join was carried out")
		}
	}
	// Both nodes can retry with their original tokens.
	for n, tok := range map[*harness.Node]string{d: early, e: late} {
		lockstep(t, ctx, n, 0, "machine", "join", tok, "--name", n.Name, "--listen", testutil.PrivateLoopback())
		must(t, n.Start(ctx))
		lockstep(t, ctx, n, 0, "status", "--linearizable")
	}
	if got := strings.Join(names(), " "); got != "a b c d e" {
		t.Errorf("members %s", got)
	}
}
