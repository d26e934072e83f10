package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta/raftnode/voters"
)

// The first two nodes to be shut down can sync again without the third. Node a is the leader.
func TestTwoNodesSyncAfterShutdownInAnyOrder(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for _, order := range []string{"ab", "ba", "abc", "bac", "bca"} {
		t.Run(order, func(t *testing.T) {
			t.Parallel()
			ctx := testContext(t, 2*time.Minute)
			c := startCluster(t, ctx, len(order))
			for _, name := range order {
				must(t, c.Nodes[name-'a'].Stop(ctx))
			}
			first, second := c.Nodes[order[0]-'a'], c.Nodes[order[1]-'a']
			must(t, first.Start(ctx))
			must(t, second.Start(ctx))
			writeFile(t, first, "x", []byte("1"))
			must(t, harness.WaitTree(ctx, snapshot(t, first), second))
		})
	}
}

// A server takes the only vote when asked to, and then commits without the laptop. Without the
// server, the laptop can set an address but not a vote.
func TestNodeSet(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	laptop, server := c.Nodes[0], c.Nodes[1]
	lockstep(t, ctx, laptop, 0, "machine", "set", "b", "vote=always")
	for _, n := range c.Nodes {
		waitRoles(t, ctx, n, map[string]string{"a": "learner", "b": "voter"})
	}
	must(t, laptop.Kill())
	lockstep(t, ctx, server, 0, "machine", "set", "b", "vote=auto")
	must(t, server.Stop(ctx))

	must(t, laptop.Start(ctx))
	lockstep(t, ctx, laptop, 0, "machine", "set", "b", "address=127.0.0.1:1")
	checkFails(t, ctx, laptop, 4, []string{"nothing was changed"}, "machine", "set", "a", "vote=always")
	must(t, laptop.Kill())
	must(t, laptop.Start(ctx))

	// The address survives a restart, and does no harm although it is wrong.
	must(t, server.Start(ctx))
	writeFile(t, laptop, "x", []byte("1"))
	waitSynced(t, ctx, c, laptop)
	got := strings.Split(lockstep(t, ctx, laptop, 0, "machine", "set", "b").Stdout, "\n")
	if want := []string{"vote=auto", "server=false", "address=127.0.0.1:1", "b is a voter", ""}; !slices.Equal(got, want) {
		t.Errorf("node set printed %q, want %q", got, want)
	}
}

// When a third node is removed, the vote stays with the node that reports the higher uptime.
func TestLastVoteGoesToBestUptime(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 3)
	a, b := c.Nodes[0], c.Nodes[1]
	must(t, b.Stop(ctx))
	saved, err := json.Marshal(voters.Uptime{Up: 1, Sampled: time.Now()})
	must(t, err)
	must(t, os.WriteFile(filepath.Join(b.Home, "uptime.json"), saved, 0o600))
	must(t, b.Start(ctx))
	writeFile(t, b, "x", []byte("1"))
	waitSynced(t, ctx, c, b)
	lockstep(t, ctx, a, 0, "machine", "rm", "c")
	waitRoles(t, ctx, a, map[string]string{"a": "learner", "b": "voter"})
}
