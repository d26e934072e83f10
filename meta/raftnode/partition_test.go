package raftnode

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta"
)

// Every node that believes it leads reads and appends, while partitions and changing uptimes move
// the votes. Each read must include all writes acknowledged before it began, and must be a prefix
// of the final log.
func TestLinearizableWhileVotersChange(t *testing.T) { testLinearizable(t, false) }

// The same holds if nodes without a leader catch up from each other, through entries and snapshots.
func TestLinearizableWhileCatchingUp(t *testing.T) {
	t.Parallel()
	testLinearizable(t, true)
}

func testLinearizable(t *testing.T, catchUp bool) {
	timings := Timings{Replace: 5 * time.Second}
	if catchUp {
		timings.SnapshotBytes = 8 << 10
		timings.TrailingBytes = 1
		timings.MinTrailing = 2
	}
	for seed := range testutil.Scale[uint64](1, 12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			runCluster(t, 4+int(seed%3), timings, func(t *testing.T, c *cluster) {
				uptimes := make([]atomic.Int64, len(c.hosts))
				c.uptime = func(n id.Node) int { return int(uptimes[n[0]-1].Load()) }
				a := formCluster(t, c)
				ctx, cancel := context.WithCancel(t.Context())
				var history appendHistory
				var clients sync.WaitGroup
				defer clients.Wait()
				defer cancel()
				for _, h := range c.hosts {
					writer := c.author(100 + h.id[0])
					clients.Go(func() { history.runClient(ctx, t, h, writer) })
				}

				var caughtUp atomic.Int64
				if catchUp {
					for _, h := range c.hosts {
						clients.Go(func() { caughtUp.Add(int64(c.followPeers(ctx, h))) })
					}
				}

				rng := rand.New(rand.NewPCG(seed, 0))
				voterSets := make(map[string]bool)
				for range 10 {
					for i := range uptimes {
						uptimes[i].Store(min(100, 40+rng.Int64N(120)))
					}
					for range 2 {
						c.partition(c.hosts[rng.IntN(len(c.hosts))], c.hosts[rng.IntN(len(c.hosts))])
						time.Sleep(time.Duration(rng.Int64N(int64(15 * time.Second))))
					}
					c.partition()
					time.Sleep(time.Duration(rng.Int64N(int64(15 * time.Second))))
					voters, _ := c.voters()
					voterSets[fmt.Sprint(voters)] = true
				}
				cancel()
				clients.Wait()

				c.propose(a, textBody("last", 1))
				final := content(c.leader())
				c.waitForContent(final)
				checkIncludes(t, final, history.acknowledged)
				for _, read := range history.reads {
					if len(read) > len(final) || !slices.Equal(read, final[:len(read)]) {
						t.Fatalf("read %q, which is not a prefix of %q", read, final)
					}
				}
				if catchUp && caughtUp.Load() == 0 {
					t.Error("no node caught up without a leader")
				}
				if len(voterSets) < 2 || len(history.acknowledged) < 20 {
					t.Errorf("only %d voter sets and %d writes were tested", len(voterSets), len(history.acknowledged))
				}
			})
		})
	}
}

// appendHistory records the operations of concurrent clients.
type appendHistory struct {
	mu           sync.Mutex
	acknowledged []string
	reads        [][]string
}

// runClient alternately reads and appends on h until ctx is done.
func (l *appendHistory) runClient(ctx context.Context, t *testing.T, h *host, a *author) {
	for ; ctx.Err() == nil; time.Sleep(time.Second) {
		l.mu.Lock()
		before := l.acknowledged
		l.mu.Unlock()
		if h.node.Barrier(ctx) != nil {
			continue
		}
		read := content(h)
		checkIncludes(t, read, before)
		time.Sleep(time.Second) // a partition may begin here
		text := fmt.Sprint(h.id[0], "/", a.last)
		out, err := h.node.Propose(ctx, a.env(a.last+1), textBody(text, 1))
		l.mu.Lock()
		l.reads = append(l.reads, read)
		if err == nil && out.Kind == meta.Accepted {
			l.acknowledged = append(l.acknowledged, text)
			a.last++
		}
		l.mu.Unlock()
	}
}

func checkIncludes(t *testing.T, read, acknowledged []string) {
	t.Helper()
	for _, text := range acknowledged {
		if !slices.Contains(read, text) {
			t.Errorf("a read is missing the acknowledged write %q", text)
		}
	}
}
