package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// releaseTest runs the real last release together with this build. `.ci/soak upgrade` builds that release, and
// runs the tests whose names start with TestOldRelease.
type releaseTest struct {
	t   *testing.T
	ctx context.Context
	old string // the program of the earlier release
}

func oldBinary(t *testing.T) string {
	t.Helper()
	testutil.SkipUnlessExtended(t)
	path := os.Getenv("LOCKSTEP_OLD_BINARY")
	if path == "" {
		t.Skip("needs an earlier release; run `.ci/soak upgrade`, or set LOCKSTEP_OLD_BINARY")
	}
	return path
}

func newReleaseTest(t *testing.T, timeout time.Duration) releaseTest {
	t.Helper()
	old := oldBinary(t)
	t.Parallel()
	return releaseTest{t: t, ctx: testContext(t, timeout), old: old}
}

// eitherWay runs a test twice, with each release as the program of the given role.
func eitherWay(t *testing.T, role string, test func(r releaseTest, program, other string)) {
	old := oldBinary(t)
	t.Parallel()
	t.Run("old "+role, func(t *testing.T) { test(newReleaseTest(t, 3*time.Minute), old, binary) })
	t.Run("new "+role, func(t *testing.T) { test(newReleaseTest(t, 3*time.Minute), binary, old) })
}

func (r releaseTest) run(n *harness.Node, args ...string) string {
	r.t.Helper()
	return strings.TrimSpace(lockstep(r.t, r.ctx, n, 0, args...).Stdout)
}

func (r releaseTest) status(n *harness.Node) api.Status {
	r.t.Helper()
	st, err := api.OpStatus.Call(r.ctx, n.Client(), api.StatusRequest{})
	must(r.t, err)
	return st
}

// start sets up a cluster with the old release, and then gives each node one of the programs.
func (r releaseTest) start(programs ...string) *harness.Cluster {
	r.t.Helper()
	c := startCluster(r.t, r.ctx, len(programs), func(o *harness.Options) { o.Binary = r.old })
	for i, program := range programs {
		if program != r.old {
			r.install(c.Nodes[i], program)
		}
	}
	return c
}

// install restarts n with another program.
func (r releaseTest) install(n *harness.Node, program string) {
	r.t.Helper()
	must(r.t, n.Stop(r.ctx))
	n.Binary = program
	must(r.t, n.Start(r.ctx))
}

// newNode returns a node of c that is not set up yet.
func (r releaseTest) newNode(c *harness.Cluster, name, program string) *harness.Node {
	r.t.Helper()
	n, err := c.NewNode(name)
	must(r.t, err)
	n.Binary = program
	return n
}

// join has the first node invite one that never votes, and waits until all are connected.
func (r releaseTest) join(c *harness.Cluster, name, program string) *harness.Node {
	r.t.Helper()
	n := r.newNode(c, name, program)
	must(r.t, n.Init(r.ctx, "join", r.run(c.Nodes[0], "invite", "--role", "learner")))
	must(r.t, n.Start(r.ctx))
	r.waitConnected(c)
	return n
}

func (r releaseTest) waitConnected(c *harness.Cluster) {
	r.t.Helper()
	for _, n := range c.Nodes {
		must(r.t, harness.Until(r.ctx, "all machines to be online", func() error {
			return checkOnline(r.ctx, n, len(c.Nodes))
		}))
	}
}

// addGuest starts a machine of another cluster, whose tree is a writable share of the owner's test folder.
func (r releaseTest) addGuest(owner *harness.Node, name, program string) *harness.Node {
	r.t.Helper()
	guest := r.newNode(newCluster(r.t), name, program)
	must(r.t, guest.Init(r.ctx, "init"))
	must(r.t, guest.Start(r.ctx))
	token := r.run(owner, "share", "add", folderName, name, "--write", "--quota", "1GiB")
	r.run(guest, "share", "accept", token, guest.Tree)
	return guest
}

// lead makes n the leader.
func (r releaseTest) lead(c *harness.Cluster, n *harness.Node) {
	r.t.Helper()
	must(r.t, c.WaitVoters(r.ctx, len(c.Nodes)))
	must(r.t, harness.Until(r.ctx, n.Name+" to lead", func() error {
		if r.status(n).Cluster.Leader == n.Name {
			return nil
		}
		leader := waitLeader(r.t, r.ctx, c)
		res, err := leader.Run(r.ctx, "machine", "transfer-leadership", n.Name)
		must(r.t, err)
		return fmt.Errorf("%s was leading: %s", leader.Name, res.Stderr)
	}))
}

// finish raises the level on n, as soon as it has heard of enough upgraded voters.
func (r releaseTest) finish(n *harness.Node) {
	r.t.Helper()
	r.checkLevel(level.Floor, n)
	waitOutput(r.t, r.ctx, n, 0, "finishing would", "machine", "upgrade", "finish", "--dry-run")
	r.run(n, "machine", "upgrade", "finish", "--yes")
	r.checkLevel(level.Latest, n)
}

// checkLevel checks the level that is stored in each node's home directory.
func (r releaseTest) checkLevel(want level.Level, nodes ...*harness.Node) {
	r.t.Helper()
	for _, n := range nodes {
		config, err := home.Dir(n.Home).LoadConfig()
		must(r.t, err)
		if config.Level != want {
			r.t.Fatalf("%s is at level %d, want %d", n.Name, config.Level, want)
		}
	}
}

// checkSyncs sends a new file of several chunks from each node to all the others.
func (r releaseTest) checkSyncs(label string, nodes ...*harness.Node) {
	r.t.Helper()
	for _, from := range nodes {
		path := label + " from " + from.Name
		content := append(randomBytes(harness.Sum([]byte(path))[0], 1<<20), path...)
		writeFile(r.t, from, path, content)
		for _, to := range nodes {
			waitContent(r.t, r.ctx, treePath(to, path), string(content))
		}
	}
}

// queue saves a file on a node that has no quorum, and waits until the save is durably queued.
func (r releaseTest) queue(n *harness.Node, path, content string) {
	r.t.Helper()
	before := time.Now()
	writeFile(r.t, n, path, []byte(content))
	waitQueued(r.t, n, path, before)
}

func TestOldReleaseJoin(t *testing.T) {
	eitherWay(t, "inviter", func(r releaseTest, program, other string) {
		c := r.start(program)
		addFolder(r.t, r.ctx, r.join(c, "b", other))
		r.checkSyncs("joined", c.Nodes...)
		r.checkLevel(level.Floor, c.Nodes...)
		for _, n := range c.Nodes {
			r.run(n, "wait", "--copies", "2")
			r.run(n, "status", "--check")
		}
	})
}

func TestOldReleaseCannotJoinAfterFinish(t *testing.T) {
	r := newReleaseTest(t, 3*time.Minute)
	c := r.start(binary)
	r.finish(c.Nodes[0])
	token := newToken(t, r.ctx, c.Nodes[0])
	b := r.newNode(c, "b", r.old)
	err := b.Init(r.ctx, "join", token)
	if err == nil || !containsWords(err.Error(), "upgrade Lockstep on this machine") {
		t.Fatalf("join: got %v, want advice to upgrade", err)
	}

	b.Binary = binary
	must(t, b.Init(r.ctx, "join", token))
	must(t, b.Start(r.ctx))
	addFolder(t, r.ctx, b)
	r.checkLevel(level.Latest, b)
}

func TestOldReleaseWithoutQuorum(t *testing.T) {
	eitherWay(t, "voter", func(r releaseTest, program, _ string) {
		t, ctx := r.t, r.ctx
		c := r.start(program)
		voter := c.Nodes[0]
		older := r.join(c, "older", r.old)
		newer := r.join(c, "newer", binary)
		addFolder(t, ctx, older)
		addFolder(t, ctx, newer)
		r.checkSyncs("with a quorum", older, newer)
		must(t, voter.Stop(ctx))

		send := func(from, to *harness.Node, content string) {
			writeFile(t, from, "f", []byte(content))
			handOver(t, ctx, from, to)
			checkFile(t, to, "f", content)
		}
		send(older, newer, "1")
		send(newer, older, "2")
		send(older, newer, "3")

		must(t, voter.Start(ctx))
		r.run(newer, "wait")
		r.run(older, "wait")
		waitIdle(t, ctx, c)
		checkVersions(t, ctx, voter, "f", "3", "2", "1")
		checkAuthors(t, ctx, voter, "f", "older", "newer", "older")
		r.checkSameRows(c)
	})
}

// The relay does not have the folder, so the content can only pass through it.
func TestOldReleaseRelay(t *testing.T) {
	eitherWay(t, "relay", func(r releaseTest, program, other string) {
		c := r.start(other)
		a := c.Nodes[0]
		r.join(c, "relay", program)
		b := r.join(c, "b", other)
		addFolder(r.t, r.ctx, b)
		must(r.t, c.PartitionBetween(a, b, harness.Reset))
		check := func(label string) {
			r.checkSyncs(label, a, b)
			waitOutput(r.t, r.ctx, b, 0, `"route":"relayed","via":"relay"`, "machine", "ls", "--json")
		}
		check("equal ends")
		r.install(b, program)
		check("different ends")
	})
}

func TestOldReleaseSnapshot(t *testing.T) {
	eitherWay(t, "sender", func(r releaseTest, program, other string) {
		t, ctx := r.t, r.ctx
		c := r.start(program)
		a := c.Nodes[0]
		saved := make(versionSet)
		saved.fill(t, ctx, a)
		must(t, createFirstSnapshot(ctx, a))

		b := r.join(c, "b", other)
		addFolder(t, ctx, b)
		if found, _ := filepath.Glob(filepath.Join(b.Home, "raft/snapshots/snap-*")); len(found) == 0 {
			t.Error("b caught up without a snapshot")
		}
		saved.check(t, ctx, b)
		r.checkSyncs("after the snapshot", a, b)
		r.checkSameRows(c)
	})
}

func TestOldReleaseAsGuest(t *testing.T) {
	r := newReleaseTest(t, 3*time.Minute)
	owner := r.start(binary).Nodes[0]
	early := r.addGuest(owner, "early", r.old)
	r.checkSyncs("before", owner, early)
	r.finish(owner)
	late := r.addGuest(owner, "late", r.old)
	r.checkSyncs("after", owner, early, late)
	r.install(early, r.old) // It needs a new connection.
	r.checkSyncs("reconnected", owner, early)
}

func TestOldReleaseAsOwner(t *testing.T) {
	r := newReleaseTest(t, 3*time.Minute)
	owner := r.start(r.old).Nodes[0]
	guest := r.addGuest(owner, "guest", binary)
	r.checkLevel(level.Latest, guest)
	r.checkSyncs("shared", owner, guest)
}

// Each release commits the saves that the other has queued, as a member and as a guest.
func TestOldReleaseReinstalled(t *testing.T) {
	r := newReleaseTest(t, 3*time.Minute)
	c := r.start(binary, r.old)
	a, b := c.Nodes[0], c.Nodes[1]
	guest := r.addGuest(a, "guest", r.old)
	for i, program := range []string{binary, r.old} {
		r.checkSyncs(fmt.Sprint("round ", i), a, b, guest)
		must(t, a.Stop(r.ctx))
		a.Binary = program
		for _, n := range []*harness.Node{b, guest} {
			path := fmt.Sprint(n.Name, i)
			r.queue(n, path, "first")
			r.queue(n, path, "second")
			r.install(n, program)
		}

		must(t, a.Start(r.ctx))
		for _, n := range []*harness.Node{b, guest} {
			path := fmt.Sprint(n.Name, i)
			waitContent(t, r.ctx, treePath(a, path), "second")
			r.run(n, "wait")
			checkVersions(t, r.ctx, a, path, "second", "first")
		}
	}
	r.checkSyncs("back", a, b, guest)
	r.run(a, "history", "verify")
	r.run(b, "history", "verify")
	r.checkSameRows(c)
}

func TestOldReleaseLeadsAtFinish(t *testing.T) {
	r := newReleaseTest(t, 4*time.Minute)
	cluster := r.start(r.old, binary, binary)
	old, b, c := cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]
	r.checkSyncs("before", old, b, c)
	r.lead(cluster, old)
	r.finish(b)
	r.checkSyncs("after", b, c)
	r.run(b, "wait")
	r.checkLevel(level.Latest, b, c)

	waitOnlyOnline(t, r.ctx, old)
	r.queue(old, "kept", "first")
	r.queue(old, "kept", "second")
	checkUpgradeAdvice(t, r.ctx, old, "upgrade Lockstep on this machine")
	if contents(t, old)["after from b"] != nil || contents(t, b)["kept"] != nil {
		t.Error("files were exchanged with the old release")
	}

	r.install(old, binary)
	r.run(old, "wait")
	must(t, cluster.WaitEqual(r.ctx))
	waitIdle(t, r.ctx, cluster)
	checkVersions(t, r.ctx, b, "kept", "second", "first")
	r.checkLevel(level.Latest, old)
	r.checkSameRows(cluster)
}
