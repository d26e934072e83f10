package e2e

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// A daemon that cannot make chunks durable exits. After a restart it reports the reason and
// syncs the affected file.
func TestFailedSyncEndsTheDaemon(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	c := shared(t, ctx, 2)
	a := c.Nodes[0]
	must(t, a.Stop(ctx))
	must(t, a.Start(ctx, failpoint.Env+"=chunks.pack.written=error@1"))
	writeFile(t, a, "new", []byte("written while the disk fails"))
	ended := harness.Until(ctx, "the daemon to exit", func() error {
		if a.Running() {
			return errors.New("still running")
		}
		return nil
	})
	if ended != nil {
		t.Fatalf("%v\n%s", ended, a.Tail(10))
	}
	must(t, errors.Join(a.Kill(), a.Start(ctx)))                                       // Kill reaps the exited process.
	said := strings.Join(strings.Fields(lockstep(t, ctx, a, 0, "status").Stdout), " ") // Undo line wrapping.
	if !strings.Contains(said, "the daemon before ended by itself: chunk store is broken") {
		t.Errorf("status does not explain the exit: %q", said)
	}
	everywhere(t, ctx, c, a)
}
