package folder

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/vfs/vfstest"
)

// revertsDuring has a node that only receives revert its user's d/f, who does something to it between the last
// look and the move.
func revertsDuring(t *testing.T, deed func(b *node)) (c *cluster, b *node) {
	t.Helper()
	c = startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	a.write("d/f", "0")
	c.settled()
	b.setMode(ModeReceive)
	b.write("d/f", "mine")
	b.blockedAt("d/f: changed")
	hit := false
	onceAt(t, "folder/before-aside", func() { hit = true; deed(b) })
	within(t, "revert", func(ctx context.Context) error { _, err := b.engine.Revert(ctx, false); return err })
	if !hit {
		t.Fatal("nothing was moved aside")
	}
	return c, b
}

// What the user does between revert's look at a path and its move is not lost, and nothing
// outside the folder is moved.
func TestB03RevertWindow(t *testing.T) {
	for _, k := range vfstest.UserActions {
		t.Run(k.Name, func(t *testing.T) {
			outside := t.TempDir()
			if err := os.WriteFile(filepath.Join(outside, "f"), []byte("outside"), 0o600); err != nil {
				t.Fatal(err)
			}
			c, b := revertsDuring(t, func(b *node) { b.c.ok(k.Do(b.root, b.path("d/f"), outside, "newest")) })
			if text, err := os.ReadFile(filepath.Join(outside, "f")); err != nil || string(text) != "outside" {
				t.Errorf("outside: %q, %v", text, err)
			}
			eventually(t, "the newest to be somewhere, or the committed version", func() error {
				if k.Removes {
					return b.eventuallyHas("d/f", "0")()
				}
				if all := vfstest.ReadAllFiles(t, b.root); !strings.Contains(all, "newest") {
					return errors.New(all)
				}
				return nil
			})
			if h := c.head(); h.Node != c.nodes[0].id {
				t.Errorf("committed by n%d", h.Node[0])
			}
		})
	}
}
