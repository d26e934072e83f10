package raftnode

import (
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

func TestOvertakingProposalsAreAppendedOnceEach(t *testing.T) {
	runCluster(t, 1, Timings{}, func(t *testing.T, c *cluster) {
		a := formCluster(t, c)
		leader := c.leader().node
		want := texts("x", 8)
		var proposals sync.WaitGroup
		for _, i := range []int{2, 1, 0, 7, 3, 5, 4, 6} {
			proposals.Go(func() {
				out, err := leader.Propose(t.Context(), a.env(a.last+1+id.Sequence(i)), textBody(want[i], 1+i%2))
				if err != nil || out.Kind != meta.Accepted {
					t.Errorf("proposal %d has the outcome %+v and error %v, want it accepted", i, out, err)
				}
			})
			time.Sleep(10 * time.Millisecond)
		}
		proposals.Wait()
		if !t.Failed() {
			c.waitForContent(want)
		}
	})
}

func TestProposalWithoutPredecessorIsRefused(t *testing.T) {
	runCluster(t, 1, Timings{}, func(t *testing.T, c *cluster) {
		a := formCluster(t, c)
		out, err := c.leader().node.Propose(t.Context(), a.env(a.last+2), textBody("x", 1))
		if err != nil || out.Reason != meta.ReasonGap {
			t.Errorf("got the outcome %+v and error %v, want a gap", out, err)
		}
	})
}
