package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// Killing the daemon at any step of garbage collection loses no version, and the next
// collection finishes the work. The test creates garbage by reverting a local-only change on a
// receive-only node.
func TestKillDuringGC(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	points := []string{"chunks.gc.marked", "chunks.gc.swept", "chunks.gc.copied", "chunks.gc.moved", "chunks.gc.condemned", "chunks.gc.removed"}
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 1)
	n := c.Nodes[0]
	var versions [][]byte
	random := rand.NewChaCha8([32]byte{7})
	bytesOf := func(size int) []byte {
		b := make([]byte, size)
		random.Read(b)
		return b
	}
	for _, point := range points {
		versions = append(versions, bytesOf(300_000))
		writeFile(t, n, "file", versions[len(versions)-1])
		lockstep(t, ctx, n, 0, "wait")

		lockstep(t, ctx, n, 0, "folder", "set", folderName, "mode=receive")
		const junk = 900_000
		writeFile(t, n, "junk", bytesOf(junk))
		must(t, harness.Until(ctx, "the local-only change to be ingested", func() error {
			f, err := n.Folder(ctx, folderName)
			if err == nil && len(f.LocalOnly) == 0 {
				err = errors.New("no local-only changes")
			}
			return err
		}))
		must(t, os.Remove(treePath(n, "junk"))) // `folder revert` would add it to history.
		lockstep(t, ctx, n, 0, "folder", "set", folderName, "mode=both")
		lockstep(t, ctx, n, 0, "wait")

		must(t, n.Kill())
		must(t, n.Start(ctx, failpoint.Env+"="+point+"=kill"))
		_, _ = n.Run(ctx, "history", "gc") // The daemon dies before it replies.
		must(t, harness.Until(ctx, "the daemon to be killed at "+point, func() error {
			if n.Running() {
				return errors.New("still running")
			}
			return nil
		}))
		must(t, n.Kill())
		must(t, n.Start(ctx))
		res := decode[api.GCResult](t, lockstep(t, ctx, n, 0, "history", "gc", "--json").Stdout)
		if need := int64(len(versions)) * 300_000; res.Needed < need || res.Needed > need+junk/2 {
			t.Errorf("after a kill at %s: %d live bytes, want about %d", point, res.Needed, need)
		}
		if res = decode[api.GCResult](t, lockstep(t, ctx, n, 0, "history", "gc", "--json").Stdout); res.Freed != 0 || res.Kept > junk/10 {
			t.Errorf("after a kill at %s: a second gc still found garbage: %+v", point, res)
		}
		log := decode[[]api.LogVersion](t, lockstep(t, ctx, n, 0, "log", folderName+":file", "--json").Stdout)
		if len(log) != len(versions) {
			t.Fatalf("%d versions, want %d", len(log), len(versions))
		}
		for i, v := range log { // newest first
			got := lockstep(t, ctx, n, 0, "history", "cat", fmt.Sprintf("%s:file@%d", folderName, v.Revision)).Stdout
			if !bytes.Equal([]byte(got), versions[len(versions)-1-i]) {
				t.Errorf("after a kill at %s: revision %d has wrong content", point, v.Revision)
			}
		}
	}
}

// After a kill, a daemon becomes ready before it has reapplied the latest revisions. It must
// catch up before gc applies the retention policy.
func TestGCImmediatelyAfterRestart(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "retention=last=2")
	for i := range 5 {
		for k, n := range []*harness.Node{b, a, b} {
			writeFile(t, n, "f.txt", fmt.Appendf(nil, "version %d of %d", k, i))
			lockstep(t, ctx, n, 0, "wait", folderName, "--all")
		}
		head := waitIdle(t, ctx, c).HeadRevision
		must(t, b.Kill())
		must(t, b.Start(ctx))
		got, err := api.OpGC.Call(ctx, b.Client(), api.GCRequest{})
		must(t, err)
		if len(got.Retention) != 1 || got.Retention[0].Head != head || got.Retention[0].Kept != 2 {
			t.Errorf("round %d: %+v; want 2 revisions kept, up to %d", i, got, head)
		}
	}
}

// gcLoop prunes and collects garbage on one node continuously until it is stopped.
type gcLoop struct {
	freed atomic.Int64 // number of collections that freed space
	stop  func()
}

func startGCLoop(t *testing.T, ctx context.Context, n *harness.Node) *gcLoop {
	t.Helper()
	done := make(chan struct{})
	var wg sync.WaitGroup
	c := &gcLoop{stop: sync.OnceFunc(func() { close(done); wg.Wait() })}
	wg.Go(func() {
		for {
			select {
			case <-done:
				return
			default:
			}
			if _, err := api.OpRetention.Call(ctx, n.Client(), api.RetentionRequest{Folder: folderName, Apply: true}, nil); err != nil {
				t.Errorf("apply the policy on %s: %v", n.Name, err)
				return
			}
			res, err := api.OpGC.Call(ctx, n.Client(), api.GCRequest{})
			if err != nil {
				t.Errorf("gc on %s: %v", n.Name, err)
				return
			}
			if res.Freed > 0 {
				c.freed.Add(1)
			}
		}
	})
	return c
}

// isPulling reports whether n has files left to pull.
func isPulling(t *testing.T, ctx context.Context, n *harness.Node) bool {
	t.Helper()
	f, err := n.Folder(ctx, folderName)
	must(t, err)
	return f.PendingFiles > 0
}

// Files are replaced continuously under retention=last=1, so the source prunes and frees
// versions while an existing member, and then a new one, is pulling them. The existing member
// collects garbage too. The trees must converge, and every node must pass verify and restore
// each retained revision.
//
// LOCKSTEP_COLLECTIONS sets how many collections must free space during each of the two pulls.
func TestGCDuringPulls(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	wantOverlaps := envInt(t, "LOCKSTEP_COLLECTIONS", scaleLong(4, 100))
	ctx := testContext(t, 4*time.Minute+time.Duration(wantOverlaps)*4*time.Second)
	c := startCluster(t, ctx, 2, withoutCheckpoints)
	a, b := c.Nodes[0], c.Nodes[1]
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "retention=last=1")
	seed := 0
	replace := func() {
		for i := range 8 {
			seed++
			writeFile(t, a, fmt.Sprintf("d%d/f%d", i%3, i), append(randomBytes(byte(seed), 50_000*(i+1)), fmt.Sprint(seed)...))
		}
		lockstep(t, ctx, a, 0, "wait", folderName)
	}
	trees := make(map[uint64]harness.Tree) // expected tree of each retained revision
	tag := func() {
		f, err := a.Folder(ctx, folderName)
		must(t, err)
		lockstep(t, ctx, a, 0, "history", "tag", fmt.Sprint("t", len(trees)), folderName)
		trees[f.HeadRevision] = snapshot(t, a)
	}
	replace()
	waitSynced(t, ctx, c, a)
	must(t, b.Stop(ctx))
	replace()
	tag()

	const rate = 2 << 20 // per connection, so that a pull outlasts a collection
	must(t, b.Limit(rate))
	must(t, b.Start(ctx))
	source, puller := startGCLoop(t, ctx, a), startGCLoop(t, ctx, b)
	defer source.stop()
	defer puller.stop()
	overlaps := make(map[*harness.Node]int64) // collections that freed space at the source while the node was pulling
	race := func(n *harness.Node) {
		for overlaps[n] < int64(wantOverlaps) && !t.Failed() {
			before, pulled := source.freed.Load(), isPulling(t, ctx, n)
			replace()
			if pulled && isPulling(t, ctx, n) {
				overlaps[n] += source.freed.Load() - before
			}
		}
	}
	race(b)
	tag()
	joiner, err := c.Add(ctx, "c")
	must(t, err)
	must(t, joiner.Limit(rate))
	lockstep(t, ctx, joiner, 0, "folder", "add", joiner.Tree, "--name", folderName)
	race(joiner)
	waitSynced(t, ctx, c, a)
	source.stop()
	puller.stop()
	t.Logf("collections that freed space: %d on a, %d on b; %d overlapped b's pulls, %d overlapped c's",
		source.freed.Load(), puller.freed.Load(), overlaps[b], overlaps[joiner])

	trees[waitIdle(t, ctx, c).HeadRevision] = snapshot(t, a)
	lockstep(t, ctx, a, 0, "folder", "retention", folderName, "--apply")
	waitIdle(t, ctx, c)
	for _, n := range c.Nodes {
		must(t, n.Limit(0))
		lockstep(t, ctx, n, 0, "history", "verify")
		checkRetained(t, ctx, n, trees)
	}
}

// checkRetained checks that n has exactly the given revisions and that each restores to the
// expected tree.
func checkRetained(t *testing.T, ctx context.Context, n *harness.Node, trees map[uint64]harness.Tree) {
	t.Helper()
	var all []api.RevisionDecision
	must(t, harness.Until(ctx, n.Name+" to prune the other revisions", func() error {
		all = decode[retentionOutput](t, lockstep(t, ctx, n, 0, "folder", "retention", folderName, "--json").Stdout).Revisions
		if len(all) != len(trees) {
			return fmt.Errorf("got %d revisions, want %d", len(all), len(trees))
		}
		return nil
	}))
	for _, x := range all {
		dir := filepath.Join(t.TempDir(), n.Name)
		lockstep(t, ctx, n, 0, "restore", fmt.Sprintf("%s@%d", folderName, x.Revision), "--to", dir)
		got, err := harness.Snapshot(dir)
		must(t, err)
		if d := harness.Diff(trees[x.Revision], got); len(d) > 0 {
			t.Errorf("revision %d on %s: %s", x.Revision, n.Name, harness.Summary(d))
		}
	}
}

// hookWriter calls a function before each write.
type hookWriter struct {
	io.Writer
	beforeWrite func()
}

func (w hookWriter) Write(b []byte) (int, error) {
	w.beforeWrite()
	return w.Writer.Write(b)
}

// While a peer is reading an old version, garbage collection must not free it, even if its
// revision has been pruned. The gc command explains why it freed nothing.
func TestGCWhilePeerReadsPrunedVersion(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	old := randomBytes(1, 12<<20) // larger than the buffers between the daemon and its client
	file := api.Target{Folder: folderName, Rel: "file"}
	cat := func(ctx context.Context, c *api.Client, r api.CatRequest, hook func()) error {
		var got bytes.Buffer
		err := api.OpCat.Call(ctx, c, r, func(api.CatInfo) io.Writer { return hookWriter{&got, hook} })
		if err == nil && !bytes.Equal(got.Bytes(), old) {
			err = errors.New("read wrong content")
		}
		return err
	}
	for name, read := range map[string]func(context.Context, *api.Client, api.Rev, func()) error{
		"cat": func(ctx context.Context, c *api.Client, rev api.Rev, hook func()) error {
			return cat(ctx, c, api.CatRequest{Target: file, Rev: rev}, hook)
		},
		"restore": func(ctx context.Context, c *api.Client, rev api.Rev, hook func()) error {
			hold := ""
			return api.OpTree.Call(ctx, c, api.TreeRequest{Target: file, Rev: rev, Lease: true}, func(it api.TreeItem) error {
				if it.Info != nil {
					hold = it.Info.Lease
				}
				if !it.End {
					return nil
				}
				hook()
				return cat(ctx, c, api.CatRequest{Target: file, Rev: rev, Lease: hold}, func() {})
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx := testContext(t, 3*time.Minute)
			c := startCluster(t, ctx, 1, withoutCheckpoints)
			a := c.Nodes[0]
			writeFile(t, a, "file", old)
			lockstep(t, ctx, a, 0, "wait")
			rev := api.Rev{Kind: api.RevNumber, Number: waitIdle(t, ctx, c).HeadRevision}
			writeFile(t, a, "file", []byte("new"))
			lockstep(t, ctx, a, 0, "wait")
			b, err := c.Add(ctx, "b")
			must(t, err)
			addFolder(t, ctx, b)
			waitSynced(t, ctx, c, a)
			lockstep(t, ctx, a, 0, "folder", "set", folderName, "retention=last=1")

			must(t, read(ctx, b.Client(), rev, sync.OnceFunc(func() {
				r, err := a.Run(ctx, "history", "gc")
				if err != nil || r.Code != 1 || !strings.Contains(r.Stderr, "nothing was freed: b is still reading") {
					t.Errorf("gc: exit %d, %v: %s%s", r.Code, err, r.Stdout, r.Stderr)
				}
			})))
			if res := runGC(t, ctx, a); res.Freed < int64(len(old)) {
				t.Errorf("gc after the read freed too little: %+v", res)
			}
		})
	}
}
