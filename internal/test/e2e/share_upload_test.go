package e2e

import (
	"bytes"
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// The only member that a guest reaches does not sync the folder, and dies at each step of taking a save. It
// must commit each save once, and keep the content for the keeper.
func TestGuestSavesThroughAMemberThatCrashes(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 8*time.Minute)
	c := newCluster(t, withoutProxies)
	carrier, err := c.Add(ctx, "a")
	must(t, err)
	keeper, err := c.Add(ctx, "b")
	must(t, err)
	lockstep(t, ctx, keeper, 0, "folder", "add", keeper.Tree, "--name", "photos")
	token := strings.TrimSpace(lockstep(t, ctx, keeper, 0, "share", "add", "photos", "friend", "--write").Stdout)
	guest := startCluster(t, ctx, 1, withoutProxies).Nodes[0]
	dir := guest.Tree + "-shared"
	lockstep(t, ctx, guest, 0, "share", "accept", token, dir)
	lockstep(t, ctx, guest, 0, "wait", "photos")
	must(t, keeper.Stop(ctx))

	saved := map[string][]byte{}
	for _, step := range []string{"stored", "proposed"} {
		must(t, carrier.Stop(ctx))
		must(t, carrier.Start(ctx, "LOCKSTEP_FAILPOINTS=share/"+step+"=kill"))
		saved[step] = make([]byte, 1<<20)
		_, _ = rand.Read(saved[step])
		staged := filepath.Join(filepath.Dir(dir), step)
		must(t, os.WriteFile(staged, saved[step], 0o644))
		must(t, os.Rename(staged, filepath.Join(dir, step)))
		must(t, waitExit(ctx, carrier))
		must(t, carrier.Kill())
		must(t, carrier.Start(ctx))
		lockstep(t, ctx, guest, 0, "wait", "photos", "--timeout", "2m")
	}
	must(t, guest.Stop(ctx))
	lockstep(t, ctx, carrier, 0, "history", "gc")

	must(t, keeper.Start(ctx))
	for name, want := range saved {
		must(t, harness.Until(ctx, name+" to reach the keeper", func() error {
			got, err := os.ReadFile(treePath(keeper, name))
			if err == nil && !bytes.Equal(got, want) {
				t.Fatalf("%s differs from the guest's file", name)
			}
			return err
		}))
	}
	if log := lockstep(t, ctx, keeper, 0, "log", "photos:").Stdout; strings.Count(log, "friend") != len(saved) {
		t.Errorf("each save should have one revision:\n%s", log)
	}
}
