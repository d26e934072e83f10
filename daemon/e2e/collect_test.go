package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// Killing the daemon at any step of garbage collection loses no version, and the next
// collection finishes the work. The test creates garbage by reverting a local-only change on a
// receive-only node.
func TestCollectKilled(t *testing.T) {
	t.Parallel()
	points := []string{"chunks.gc.marked", "chunks.gc.swept", "chunks.gc.copied", "chunks.gc.moved", "chunks.gc.condemned", "chunks.gc.removed"}
	ctx := within(t, 4*time.Minute)
	c := shared(t, ctx, 1)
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
			if err == nil && len(f.Kept) == 0 {
				err = errors.New("no local-only changes")
			}
			return err
		}))
		lockstep(t, ctx, n, 0, "folder", "revert", folderName)
		lockstep(t, ctx, n, 0, "folder", "set", folderName, "mode=both")
		lockstep(t, ctx, n, 0, "wait")

		must(t, n.Kill())
		must(t, n.Start(ctx, failpoint.Env+"="+point+"=kill"))
		_, _ = n.Run(ctx, "gc") // The daemon dies before it replies.
		must(t, harness.Until(ctx, "the daemon to be killed at "+point, func() error {
			if n.Running() {
				return errors.New("still running")
			}
			return nil
		}))
		must(t, n.Kill())
		must(t, n.Start(ctx))
		res := decode[control.GCResult](t, lockstep(t, ctx, n, 0, "gc", "--json").Stdout)
		if need := int64(len(versions)) * 300_000; res.Needed < need || res.Needed > need+junk/2 {
			t.Errorf("after a kill at %s: %d live bytes, want about %d", point, res.Needed, need)
		}
		if res = decode[control.GCResult](t, lockstep(t, ctx, n, 0, "gc", "--json").Stdout); res.Freed != 0 || res.Kept > junk/10 {
			t.Errorf("after a kill at %s: a second gc still found garbage: %+v", point, res)
		}
		log := decode[[]control.LogVersion](t, lockstep(t, ctx, n, 0, "log", folderName+":file", "--json").Stdout)
		if len(log) != len(versions) {
			t.Fatalf("%d versions, want %d", len(log), len(versions))
		}
		for i, v := range log { // newest first
			got := lockstep(t, ctx, n, 0, "cat", fmt.Sprintf("%s:file@%d", folderName, v.Revision)).Stdout
			if !bytes.Equal([]byte(got), versions[len(versions)-1-i]) {
				t.Errorf("after a kill at %s: revision %d has wrong content", point, v.Revision)
			}
		}
	}
}
