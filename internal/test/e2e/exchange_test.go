package e2e

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// startWithOneVoter is like startCluster, but only the first node votes, so the others have no quorum
// without it.
func startWithOneVoter(t *testing.T, ctx context.Context, others ...string) *harness.Cluster {
	t.Helper()
	c := newCluster(t, withoutCheckpoints)
	voter, err := c.Add(ctx, "a")
	must(t, err)
	for _, name := range others {
		addNonVoter(t, ctx, c, voter, name)
	}
	must(t, c.Share(ctx, folderName))
	for _, n := range c.Nodes {
		must(t, harness.Until(ctx, "all machines to be online", func() error { return checkOnline(ctx, n, len(c.Nodes)) }))
	}
	return c
}

// addNonVoter starts a node that never votes, and has no folder yet.
func addNonVoter(t *testing.T, ctx context.Context, c *harness.Cluster, inviter *harness.Node, name string) *harness.Node {
	t.Helper()
	invite, err := api.OpInvite.Call(ctx, inviter.Client(), api.InviteRequest{Role: "learner", TTL: time.Hour})
	must(t, err)
	n, err := c.NewNode(name)
	must(t, err)
	must(t, n.Init(ctx, "join", invite.Token))
	must(t, n.Start(ctx))
	return n
}

// waitOnlyOnline waits until n has no quorum, and the named nodes are its only online peers.
func waitOnlyOnline(t *testing.T, ctx context.Context, n *harness.Node, want ...string) {
	t.Helper()
	must(t, harness.Until(ctx, fmt.Sprintf("the peers of %s to be %q", n.Name, want), func() error {
		st, err := api.OpStatus.Call(ctx, n.Client(), api.StatusRequest{})
		if err != nil {
			return err
		}
		var online []string
		for _, m := range st.Cluster.Nodes {
			if m.Online && m.Name != n.Name {
				online = append(online, m.Name)
			}
		}
		if st.Cluster.HasQuorum || !slices.Equal(online, want) {
			return fmt.Errorf("peers %q, quorum %v", online, st.Cluster.HasQuorum)
		}
		return nil
	}))
}

// handOver waits until from is connected to exactly one other node, and that has its saves.
func handOver(t *testing.T, ctx context.Context, from, to *harness.Node) {
	t.Helper()
	waitOnlyOnline(t, ctx, from, to.Name)
	res := decode[api.WaitResult](t, lockstep(t, ctx, from, 0, "wait", folderName, "--peers", "--json").Stdout)
	if f := res.Folders[0]; !slices.Equal(f.Peers, []string{to.Name}) || f.InSync {
		t.Errorf("wait --peers on %s: peers %q, in sync %v", from.Name, f.Peers, f.InSync)
	}
}

func checkFile(t *testing.T, n *harness.Node, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(treePath(n, path)); err != nil || string(got) != want {
		t.Errorf("%s on %s has %d bytes, %.20q, %v; want %.20q", path, n.Name, len(got), got, err, want)
	}
}

// checkAuthors checks who saved the versions of path, newest first.
func checkAuthors(t *testing.T, ctx context.Context, n *harness.Node, path string, want ...string) {
	t.Helper()
	var got []string
	for _, v := range versions(t, ctx, n, path) {
		got = append(got, v.Node)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the versions of %s were saved by %q, want %q", path, got, want)
	}
}

// Two machines take turns at a file without a quorum. Each save is later committed once.
func TestSyncWithoutQuorum(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	cluster := startWithOneVoter(t, ctx, "b", "c")
	a, b, c := cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]
	writeFile(t, b, "f", []byte("0"))
	res := decode[api.WaitResult](t, lockstep(t, ctx, b, 0, "wait", "--peers", "--json").Stdout)
	if got := res.Folders[0].Peers; !slices.Equal(got, []string{"a", "c"}) {
		t.Errorf("with a quorum, the save reached %q", got)
	}
	checkFile(t, c, "f", "0")

	t.Log("c misses a commit")
	must(t, c.Stop(ctx))
	writeFile(t, b, "f", []byte("1"))
	lockstep(t, ctx, b, 0, "wait", "--all")
	must(t, a.Stop(ctx))
	waitOnlyOnline(t, ctx, b)
	writeFile(t, b, "f", []byte("2"))
	checkFails(t, ctx, b, 1, []string{"no other machine that syncs it is reachable"}, "wait", "--peers")

	must(t, c.Start(ctx))
	handOver(t, ctx, b, c)
	checkFile(t, c, "f", "2")
	writeFile(t, c, "f", []byte("3"))
	handOver(t, ctx, c, b)
	checkFile(t, b, "f", "3")

	t.Log("the exchange continues after a crash")
	must(t, c.Kill())
	must(t, c.Start(ctx))
	writeFile(t, b, "f", []byte("4"))
	handOver(t, ctx, c, b)
	handOver(t, ctx, b, c)
	checkFile(t, c, "f", "4")

	must(t, a.Start(ctx))
	lockstep(t, ctx, b, 0, "wait")
	lockstep(t, ctx, c, 0, "wait")
	waitIdle(t, ctx, cluster)
	checkVersions(t, ctx, a, "f", "4", "3", "2", "1", "0")
	checkAuthors(t, ctx, a, "f", "b", "c", "b", "b", "b")
	if all := conflicts(t, ctx, a); len(all) > 0 {
		t.Errorf("conflicts: %+v", all)
	}
}

// Saves pass through a machine that does not install them, with all their versions, although their author
// is never seen again.
func TestSavesOutliveTheirAuthor(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	cluster := startWithOneVoter(t, ctx, "author", "courier", "reader")
	a, author, courier, reader := cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2], cluster.Nodes[3]
	lockstep(t, ctx, courier, 0, "folder", "set", folderName, "only=other")
	must(t, reader.Stop(ctx))
	must(t, courier.Stop(ctx))
	must(t, a.Stop(ctx))
	var drafts []string // newest first
	for i := range 3 {
		draft := randomBytes(byte(i), 3<<20)
		began := time.Now()
		writeFile(t, author, "thesis", draft)
		waitQueued(t, author, "thesis", began)
		drafts = slices.Insert(drafts, 0, string(draft))
	}
	must(t, courier.Start(ctx))
	handOver(t, ctx, author, courier)
	must(t, author.Kill())
	if _, err := os.Stat(treePath(courier, "thesis")); err == nil {
		t.Error("the courier installed a path that it does not sync")
	}
	must(t, courier.Kill())
	must(t, courier.Start(ctx))
	runGC(t, ctx, courier)

	must(t, reader.Start(ctx))
	handOver(t, ctx, courier, reader)
	checkFile(t, reader, "thesis", drafts[0])
	must(t, courier.Kill())

	must(t, a.Start(ctx))
	lockstep(t, ctx, reader, 0, "wait", "--all")
	checkVersions(t, ctx, reader, "thesis", drafts...)
	checkAuthors(t, ctx, reader, "thesis", "author", "author", "author")
}

// A large file is passed on before it is packed, and a version that was overwritten too early holds up nothing.
func TestExchangeOfUnpackedVersions(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	cluster := startWithOneVoter(t, ctx, "b", "c")
	b, c := cluster.Nodes[1], cluster.Nodes[2]
	must(t, cluster.Stop(ctx))
	must(t, b.Start(ctx, "LOCKSTEP_FAILPOINTS=packer/store=error"))
	var film []byte
	for i := range 2 {
		film = randomBytes(byte(i), 65<<20)
		began := time.Now()
		writeFile(t, b, "film", film)
		waitQueued(t, b, "film", began)
		writeFile(t, b, "notes", []byte(strconv.Itoa(i)))
	}
	must(t, c.Start(ctx))
	handOver(t, ctx, b, c)
	checkFile(t, c, "film", string(film))
	checkFile(t, c, "notes", "1")
}

// A send-only machine installs nothing, so saves have not reached it.
func TestSavesDoNotReachSendOnlyPeer(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	cluster := startWithOneVoter(t, ctx, "b", "c")
	a, b, c := cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]
	lockstep(t, ctx, b, 0, "folder", "set", folderName, "mode=send")
	must(t, c.Stop(ctx))
	writeFile(t, a, "report", []byte("0"))
	checkFails(t, ctx, a, 1, []string{`"b" is send-only`, `"c" is offline`}, "wait", "--peers")
}

// Neither status nor wait --peers hides what the other machine has not installed.
func TestPeerThatLeavesSavesOut(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	cluster := startWithOneVoter(t, ctx, "b", "c")
	a, b, c := cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]
	writeFile(t, b, "report", []byte("0"))
	lockstep(t, ctx, b, 0, "wait", "--all")
	lockstep(t, ctx, c, 0, "folder", "set", folderName, "mode=receive")
	must(t, a.Stop(ctx))
	waitOnlyOnline(t, ctx, b, "c")

	must(t, os.MkdirAll(treePath(b, "repo/.git"), 0o755))
	writeFile(t, b, "repo/.git/HEAD", []byte("ref: refs/heads/main\n"))
	failure := lockstep(t, ctx, b, 1, "wait", "--peers").Stderr
	for _, want := range []string{`1 path is not updated on "c"`, "repo/.git: ", `when "a" is back`} {
		if !strings.Contains(failure, want) {
			t.Errorf("wait --peers printed %q, without %q", failure, want)
		}
	}
	st, err := api.OpStatus.Call(ctx, b.Client(), api.StatusRequest{})
	must(t, err)
	if got := st.Folders[0].Tentative; len(got.SyncedWith) > 0 || got.Peers[0].Waiting != 1 {
		t.Errorf("status: %+v", got)
	}

	writeFile(t, c, "report", []byte("in the way"))
	writeFile(t, b, "report", []byte("1"))
	r := lockstep(t, ctx, b, 1, "wait", "--peers")
	if !strings.Contains(r.Stderr, "report") || !strings.Contains(r.Stderr, `"c"`) {
		t.Errorf("wait --peers printed %q", r.Stderr)
	}
}
