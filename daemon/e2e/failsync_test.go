package e2e

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// A daemon whose chunks could not be made durable keeps nothing new any more: it ends, and the next one has all.
func TestFailedSyncEndsTheDaemon(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	c := shared(t, ctx, 2)
	a := c.Nodes[0]
	must(t, a.Stop(ctx))
	must(t, a.Start(ctx, failpoint.Env+"=chunks.pack.written=error@1"))
	writeFile(t, a, "new", []byte("written while the disk fails"))
	ended := harness.Until(ctx, "the daemon to end", func() error {
		if a.Running() {
			return errors.New("it runs")
		}
		return nil
	})
	if ended != nil {
		t.Fatalf("%v\n%s", ended, a.Tail(10))
	}
	must(t, errors.Join(a.Kill(), a.Start(ctx)))                                       // collects it
	said := strings.Join(strings.Fields(lockstep(t, ctx, a, 0, "status").Stdout), " ") // lines are wrapped
	if !strings.Contains(said, "the daemon before ended by itself: chunk store is broken") {
		t.Errorf("the first status says %q", said)
	}
	everywhere(t, ctx, c, a)
}
