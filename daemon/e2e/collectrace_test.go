package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// gcLoop prunes and collects garbage on one node continuously until it is stopped.
type collections struct {
	freed atomic.Int64 // number of collections that freed space
	stop  func()
}

func beginCollections(t *testing.T, ctx context.Context, n *harness.Node) *collections {
	t.Helper()
	done := make(chan struct{})
	var wg sync.WaitGroup
	c := &collections{stop: sync.OnceFunc(func() { close(done); wg.Wait() })}
	wg.Go(func() {
		for {
			select {
			case <-done:
				return
			default:
			}
			if _, err := n.Client().Retention(ctx, control.RetentionRequest{Folder: folderName, Apply: true}, nil); err != nil {
				t.Errorf("apply the policy on %s: %v", n.Name, err)
				return
			}
			res, err := n.Client().GC(ctx, control.GCRequest{})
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
func pulls(t *testing.T, ctx context.Context, n *harness.Node) bool {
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
func TestCollectionsBesidePulls(t *testing.T) {
	t.Parallel()
	enough := 4
	if os.Getenv("LOCKSTEP_LONG") != "" {
		enough = 100
	}
	enough = envInt(t, "LOCKSTEP_COLLECTIONS", enough)
	ctx := within(t, 4*time.Minute+time.Duration(enough)*4*time.Second)
	c := shared(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "retention=last=1")
	seed := 0
	replace := func() {
		for i := range 8 {
			seed++
			writeFile(t, a, fmt.Sprintf("d%d/f%d", i%3, i), append(noise(byte(seed), 50_000*(i+1)), fmt.Sprint(seed)...))
		}
		lockstep(t, ctx, a, 0, "wait", folderName)
	}
	then := make(map[uint64]harness.Tree) // expected tree of each retained revision
	tag := func() {
		f, err := a.Folder(ctx, folderName)
		must(t, err)
		lockstep(t, ctx, a, 0, "tag", fmt.Sprint("t", len(then)), folderName)
		then[f.HeadRevision] = snapshot(t, a)
	}
	replace()
	everywhere(t, ctx, c, a)
	must(t, b.Stop(ctx))
	replace()
	tag()

	const rate = 2 << 20 // per connection, so that a pull outlasts a collection
	must(t, b.Limit(rate))
	must(t, b.Start(ctx))
	source, puller := beginCollections(t, ctx, a), beginCollections(t, ctx, b)
	defer source.stop()
	defer puller.stop()
	beside := make(map[*harness.Node]int64) // collections that freed space at the source while the node was pulling
	race := func(n *harness.Node) {
		for beside[n] < int64(enough) && !t.Failed() {
			before, pulled := source.freed.Load(), pulls(t, ctx, n)
			replace()
			if pulled && pulls(t, ctx, n) {
				beside[n] += source.freed.Load() - before
			}
		}
	}
	race(b)
	tag()
	joins, err := c.Add(ctx, "c")
	must(t, err)
	must(t, joins.Limit(rate))
	lockstep(t, ctx, joins, 0, "folder", "add", joins.Tree, "--name", folderName)
	race(joins)
	everywhere(t, ctx, c, a)
	source.stop()
	puller.stop()
	t.Logf("collections that freed space: %d on a, %d on b; %d overlapped b's pulls, %d overlapped c's",
		source.freed.Load(), puller.freed.Load(), beside[b], beside[joins])

	then[settled(t, ctx, c).HeadRevision] = snapshot(t, a)
	lockstep(t, ctx, a, 0, "folder", "retention", folderName, "--apply")
	settled(t, ctx, c)
	for _, n := range c.Nodes {
		must(t, n.Limit(0))
		lockstep(t, ctx, n, 0, "verify")
		readsKept(t, ctx, n, then)
	}
}

// checkRetained checks that n has exactly the given revisions and that each restores to the
// expected tree.
func readsKept(t *testing.T, ctx context.Context, n *harness.Node, then map[uint64]harness.Tree) {
	t.Helper()
	var all []control.RevisionFate
	must(t, harness.Until(ctx, n.Name+" to prune the other revisions", func() error {
		all = decode[fates](t, lockstep(t, ctx, n, 0, "folder", "retention", folderName, "--json").Stdout).Revisions
		if len(all) != len(then) {
			return fmt.Errorf("got %d revisions, want %d", len(all), len(then))
		}
		return nil
	}))
	for _, x := range all {
		dir := filepath.Join(t.TempDir(), n.Name)
		lockstep(t, ctx, n, 0, "restore", fmt.Sprintf("%s@%d", folderName, x.Revision), "--to", dir)
		got, err := harness.Snapshot(dir)
		must(t, err)
		if d := harness.Diff(then[x.Revision], got); len(d) > 0 {
			t.Errorf("revision %d on %s: %s", x.Revision, n.Name, harness.Summary(d))
		}
	}
}
