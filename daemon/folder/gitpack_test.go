package folder

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/testutil"
)

// git runs git in the node's directory "code".
func (n *node) git(args ...string) {
	n.c.t.Helper()
	cmd := exec.Command("git", args...)
	cmd.Dir = n.path("code")
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_CONFIG_NOSYSTEM=1",
		"GIT_AUTHOR_NAME=a", "GIT_AUTHOR_EMAIL=a@example.org", "GIT_COMMITTER_NAME=a", "GIT_COMMITTER_EMAIL=a@example.org")
	if out, err := cmd.CombinedOutput(); err != nil {
		n.c.t.Fatalf("git %q: %v\n%s", args, err, out)
	}
}

// What `git gc` packs is not deleted, though its files are most of the folder's. Objects that
// go with their repository are.
func TestGarbageCollectionIsNotHeld(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("SKIPPED: there is no git here")
	}
	t.Parallel()
	for _, format := range []string{"sha1", "sha256"} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, 2)
			a, b := c.nodes[0], c.nodes[1]
			a.mkdir("code")
			a.git("init", "-q", "-b", "main", "--object-format="+format)
			commit := func(of string) {
				for i := range 60 {
					a.write(fmt.Sprintf("code/%d", i), fmt.Sprint(of, i))
				}
				a.git("add", "-A")
				a.git("commit", "-q", "-m", of)
			}
			commit("first")
			commit("second")
			c.settled()
			a.git("gc", "-q")
			c.settled()
			b.git("fsck", "--strict")

			commit("third")
			c.settled()
			c.ok(os.Rename(a.path("code"), a.path("../away"))) // at once, however busy the disk is
			within(t, "the rest to be held", func(ctx context.Context) error {
				_, err := a.engine.Wait(ctx)
				var held *HeldError
				if !errors.As(err, &held) || held.Held.Deletes < 100 {
					return fmt.Errorf("not held: %w", err)
				}
				return nil
			})
			b.git("fsck", "--strict")
		})
	}
}
