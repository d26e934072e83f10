package e2e

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// A proposal whose leader died before answering is applied once.
func TestProposalIsAppliedOnceWhenTheLeaderDies(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 3)
	var written []string
	for round := range 3 {
		leader := waitLeader(t, ctx, c)
		author := c.Nodes[0]
		if author == leader {
			author = c.Nodes[1]
		}
		// Each round kills the leader at a different stage of the proposals.
		for i := range 10 {
			p := fmt.Sprintf("round %d/%d", round, i)
			writeFile(t, author, p, []byte(p))
			written = append(written, p)
			time.Sleep(time.Duration(round) * 3 * time.Millisecond)
		}
		must(t, leader.Kill())
		must(t, harness.Until(ctx, "the remaining nodes to commit", func() error {
			f, err := author.Folder(ctx, folderName)
			if err == nil && (f.LocalChanges > 0 || f.HeadRevision != f.AppliedRevision) {
				err = fmt.Errorf("%d local changes, head %d, on disk %d", f.LocalChanges, f.HeadRevision, f.AppliedRevision)
			}
			return err
		}))
		must(t, leader.Start(ctx))
		waitSynced(t, ctx, c, author)
	}
	waitIdle(t, ctx, c)
	for _, p := range written {
		if v := versions(t, ctx, c.Nodes[2], p); len(v) != 1 || v[0].Action != "create" || v[0].Content != hexSum([]byte(p)) {
			t.Errorf("%s has versions %+v, want a single create", p, v)
		}
	}
	if got := conflicts(t, ctx, c.Nodes[0], "--all"); len(got) > 0 {
		t.Errorf("a single writer caused conflicts: %+v", got)
	}
}

// runPrivateWriter makes random changes in n's private directory until stop is closed.
func runPrivateWriter(j *harness.Journal, n *harness.Node, seed uint64, stop <-chan struct{}) error {
	rnd := rand.New(rand.NewPCG(seed, 1))
	for i := 0; ; i++ {
		select {
		case <-stop:
			return nil
		case <-time.After(time.Duration(rnd.IntN(30)) * time.Millisecond):
		}
		if err := privateStep(j, n, rnd); err != nil {
			return fmt.Errorf("write %d on %s: %w", i, n.Name, err)
		}
	}
}

// privateStep makes one random change in n's private directory, which no other node writes to.
func privateStep(j *harness.Journal, n *harness.Node, rnd *rand.Rand) error {
	content := func() []byte {
		size := rnd.IntN(20_000)
		if rnd.IntN(40) == 0 {
			size = 1 << 20
		}
		b := make([]byte, size+8)
		for i := range b {
			b[i] = byte(rnd.Uint32())
		}
		return b
	}
	dir := func() string { return fmt.Sprintf("%s/%d", n.Name, rnd.IntN(12)) }
	file := func() string { return fmt.Sprintf("%s/%d", dir(), rnd.IntN(25)) }
	path := file()
	switch k := rnd.IntN(14); {
	case k == 0:
		return j.Remove(n.Tree, path)
	case k == 1 || k == 2:
		return j.Chmod(n.Tree, path, []fs.FileMode{0o600, 0o640, 0o644, 0o755}[rnd.IntN(4)])
	case k == 3:
		return j.Rename(n.Tree, path, file())
	case k == 4:
		return j.Rename(n.Tree, dir(), dir()) // does nothing if the target exists
	default:
		return j.Write(n.Tree, path, content(), k%2 == 0)
	}
}

// Random nodes, including the leader, are killed under write load. Without manual repair, all
// nodes must converge on one history and on a tree that matches the journal. LOCKSTEP_KILLS
// sets the number of kills.
func TestKillLoop(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	kills := envInt(t, "LOCKSTEP_KILLS", scaleLong(5, 50))
	ctx := testContext(t, time.Minute+time.Duration(kills)*20*time.Second)
	c := startCluster(t, ctx, 3)
	j := harness.NewJournal()
	stop := make(chan struct{})
	var wg sync.WaitGroup
	writers := make([]error, len(c.Nodes))
	for i, n := range c.Nodes {
		wg.Go(func() { writers[i] = runPrivateWriter(j, n, uint64(i), stop) })
	}
	defer wg.Wait()
	stopWriters := sync.OnceFunc(func() { close(stop) })
	defer stopWriters()

	rnd := rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), 2))
	leaders := 0
	for i := range kills {
		select {
		case <-ctx.Done():
			t.Fatal(context.Cause(ctx))
		case <-time.After(time.Duration(rnd.IntN(1500)) * time.Millisecond): // Randomize when the fault occurs.
		}
		victim := c.Nodes[rnd.IntN(len(c.Nodes))]
		if leader := c.Leader(ctx); leader != nil && i%3 == 0 {
			victim = leader
			leaders++
		}
		must(t, victim.Kill())
		time.Sleep(time.Duration(rnd.IntN(500)) * time.Millisecond) // downtime
		must(t, victim.Start(ctx))
		t.Logf("kill %d of %d: %s", i+1, kills, victim.Name)
	}
	stopWriters()
	wg.Wait()
	must(t, errors.Join(writers...))

	must(t, c.WaitEqual(ctx))
	head := waitIdle(t, ctx, c)
	must(t, c.WaitEqual(ctx)) // The trees must still match once the nodes are idle.
	for _, n := range c.Nodes {
		if bad := j.Check(snapshot(t, n)); len(bad) > 0 {
			t.Errorf("%s differs from the journal: %s", n.Name, harness.Summary(bad))
		}
	}
	for _, n := range c.Nodes {
		if got := conflicts(t, ctx, n, "--all"); len(got) > 0 {
			t.Errorf("%s: conflicts on paths with a single writer: %+v", n.Name, got)
		}
	}
	copies := snapshot(t, c.Nodes[0]).Find(func(p string, _ harness.Entry) bool { return strings.Contains(p, "(conflict ") })
	if len(copies) > 0 {
		t.Errorf("conflict copies: %q", copies)
	}
	t.Logf("%d kills (%d of the leader), %d files in the journal, head %d, history hash %s",
		kills, leaders, j.Len(), head.HeadRevision, head.HistoryHash)
}

// A node killed during a transfer exposes no partial file and finishes the transfer after a
// restart.
func TestKillDuringTransfer(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	writeFile(t, a, "first", []byte("1"))
	waitSynced(t, ctx, c, a)
	if err := b.Limit(512 << 10); err != nil { // Slow the transfer enough to interrupt it.
		t.Skipf("cannot control the network: %v", err)
	}
	big := make([]byte, 24<<20)
	rnd := rand.NewChaCha8([32]byte{7})
	if _, err := rnd.Read(big); err != nil {
		t.Fatal(err)
	}
	before := b.BytesReceived()
	writeFile(t, a, "big", big)
	must(t, harness.Until(ctx, "the middle of the transfer", func() error {
		if got := b.BytesReceived() - before; got < 4<<20 {
			return fmt.Errorf("%d bytes", got)
		}
		return nil
	}))
	must(t, b.Kill())
	if _, err := os.Lstat(treePath(b, "big")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the incomplete file is visible on the killed node: %v", err)
	}
	must(t, b.Limit(0))
	must(t, b.Start(ctx))
	waitSynced(t, ctx, c, a)
}

// A daemon that cannot make chunks durable exits. After a restart it reports the reason and
// syncs the affected file.
func TestDaemonExitsAfterFailedFsync(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	a := c.Nodes[0]
	must(t, a.Stop(ctx))
	must(t, a.Start(ctx, failpoint.Env+"=chunks.pack.written=error@1"))
	writeFile(t, a, "new", []byte("written while the disk fails"))
	must(t, waitExit(ctx, a))
	must(t, errors.Join(a.Kill(), a.Start(ctx)))                                         // Kill reaps the exited process.
	status := strings.Join(strings.Fields(lockstep(t, ctx, a, 0, "status").Stdout), " ") // Undo line wrapping.
	if !strings.Contains(status, "the previous daemon stopped with an error: chunk store is read-only") {
		t.Errorf("status does not explain the exit: %q", status)
	}
	waitSynced(t, ctx, c, a)
}
