package e2e

import (
	"sync"
	"testing"
	"time"
)

// If the last two running voters shut down simultaneously, they can commit again after they
// restart.
func TestLastTwoSwitchedOffTogether(t *testing.T) {
	t.Parallel()
	ctx := within(t, 3*time.Minute)
	c := shared(t, ctx, 3)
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
	everywhere(t, ctx, c, c.Nodes[0])
}
