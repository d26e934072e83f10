package e2e

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// At the queue's limit exchanging stops, and both machines say so. They keep their own saves, all of which
// reach history, and they exchange again in the next outage.
func TestExchangeStopsAtQueueLimit(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	const fiveChanges = "LOCKSTEP_FAILPOINTS=manager/short-queue=error"
	ctx := testContext(t, 4*time.Minute)
	cluster := startWithOneVoter(t, ctx, "b", "c")
	a, b, c := cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]
	must(t, cluster.Stop(ctx))
	must(t, b.Start(ctx, fiveChanges))
	save := func(n *harness.Node, path, text string) {
		began := time.Now()
		writeFile(t, n, path, []byte(text))
		waitQueued(t, n, path, began)
	}
	var drafts []string // newest first
	for i := 1; i <= 8; i++ {
		drafts = slices.Insert(drafts, 0, strconv.Itoa(i))
		save(b, "f", drafts[0])
	}
	checkStopped := func() {
		t.Helper()
		waitOnlyOnline(t, ctx, b, "c")
		waitContent(t, ctx, treePath(c, "f"), "5")
		waitOutput(t, ctx, c, 0, `(?is)exchanging\s+saves\s+has\s+stopped.*nothing\s+is\s+lost`, "status")
		waitOutput(t, ctx, b, 0, `"peer_queue_full"`, "status", "--json")
		checkFails(t, ctx, b, 1, []string{`too many saves are waiting to be added to history on "c"`}, "wait", "--peers")
		for _, n := range []*harness.Node{b, c} {
			f, err := n.Folder(ctx, folderName)
			must(t, err)
			if len(f.Tentative.SyncedWith) > 0 {
				t.Errorf("%s claims to be synced with %q", n.Name, f.Tentative.SyncedWith)
			}
		}
	}
	must(t, c.Start(ctx, fiveChanges))
	checkStopped()

	t.Log("a full queue takes the machine's own saves, and survives a restart")
	save(c, "notes", "from c")
	must(t, c.Stop(ctx))
	must(t, c.Start(ctx, fiveChanges))
	checkStopped()
	checkFile(t, b, "f", "8")
	checkFile(t, c, "notes", "from c")

	t.Log("the queues drain")
	must(t, a.Start(ctx))
	lockstep(t, ctx, b, 0, "wait")
	lockstep(t, ctx, c, 0, "wait")
	waitIdle(t, ctx, cluster)
	for _, n := range cluster.Nodes {
		checkFile(t, n, "f", "8")
		checkFile(t, n, "notes", "from c")
	}
	checkVersions(t, ctx, a, "f", drafts...)
	checkVersions(t, ctx, a, "notes", "from c")
	if all := conflicts(t, ctx, a); len(all) > 0 {
		t.Errorf("conflicts: %+v", all)
	}

	t.Log("there is room in the next outage")
	must(t, a.Stop(ctx))
	waitOnlyOnline(t, ctx, c, "b")
	writeFile(t, b, "f", []byte("9"))
	handOver(t, ctx, b, c)
	checkFile(t, c, "f", "9")
	waitOutput(t, ctx, c, 0, `"synced_with":\["b"\]`, "status", "--json")
}

// Without a quorum, two machines catch up and sync through a third. That one does not have the folder, so it
// cannot carry their saves.
func TestExchangeThroughRelay(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 4*time.Minute)
	cluster := startWithOneVoter(t, ctx, "b", "c")
	a, b, c := cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]
	relay := addNonVoter(t, ctx, cluster, a, "relay")
	for _, n := range cluster.Nodes {
		must(t, harness.Until(ctx, "all machines to be online", func() error { return checkOnline(ctx, n, len(cluster.Nodes)) }))
	}
	must(t, c.Stop(ctx))
	writeFile(t, b, "missed", []byte("committed"))
	lockstep(t, ctx, b, 0, "wait", "--all")
	must(t, a.Stop(ctx))
	waitOnlyOnline(t, ctx, b, "relay")
	must(t, cluster.PartitionBetween(b, c, harness.Reset))
	send := func(from, to *harness.Node, content []byte) {
		t.Helper()
		waitOnlyOnline(t, ctx, from, to.Name, relay.Name)
		writeFile(t, from, "f", content)
		lockstep(t, ctx, from, 0, "wait", "--peers")
		checkFile(t, to, "f", string(content))
		waitOutput(t, ctx, from, 0, `"route":"relayed","via":"relay"`, "machine", "ls", "--json")
		waitOutput(t, ctx, from, 0, `"synced_with":\["`+to.Name+`"\]`, "status", "--json")
	}
	must(t, c.Start(ctx))
	large := randomBytes(1, 3<<20)
	send(b, c, large)
	checkFile(t, c, "missed", "committed")
	send(c, b, []byte("reply"))

	t.Log("the exchange continues after the relay crashes")
	must(t, relay.Kill())
	waitOnlyOnline(t, ctx, b)
	writeFile(t, b, "meanwhile", []byte("queued"))
	must(t, relay.Start(ctx))
	send(b, c, []byte("last"))
	checkFile(t, c, "meanwhile", "queued")

	must(t, a.Start(ctx))
	lockstep(t, ctx, c, 0, "wait")
	lockstep(t, ctx, b, 0, "wait", "--all")
	lockstep(t, ctx, a, 0, "wait")
	checkVersions(t, ctx, a, "f", "last", "reply", string(large))
	checkAuthors(t, ctx, a, "f", "b", "c", "b")
	if all := conflicts(t, ctx, a); len(all) > 0 {
		t.Errorf("conflicts: %+v", all)
	}
}
