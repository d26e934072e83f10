package folder

import (
	"errors"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/internal/vfs/vfstest"
)

// writing are the ways of having a file that end with a write to it.
var writing = []string{"writing", "mapped"}

// A program that gets hold of a file as revert moves it goes on with it where it went.
func TestB03RevertWindowInUse(t *testing.T) {
	for _, how := range slices.Sorted(maps.Keys(vfstest.OpenModes)) {
		t.Run(how, func(t *testing.T) {
			var last func(string, int64)
			_, b := revertsDuring(t, func(b *node) {
				var err error
				last, err = vfstest.OpenModes[how](b.path("d/f"))
				b.c.ok(err)
			})
			eventually(t, "the committed version", b.eventuallyHas("d/f", "0"))
			last("last", 0)
			want := "mine"
			if slices.Contains(writing, how) {
				want = "last"
			}
			if got := b.reverted()["d/f"]; got != want {
				t.Errorf("set aside is %q, want %q", got, want)
			}
			b.has("d/f", "0")
		})
	}
}

// A program that gets hold of a torn file as it is moved, and writes to it later, has not lost what it writes.
func TestB03TornWindowInUse(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	for _, how := range []string{"mapped", "write lease"} { // TestWrittenAfterItWasTorn has it open
		t.Run(how, func(t *testing.T) {
			c, a, b := startTorn(t)
			needsLeases(t)
			before := c.head().Revision
			var last func(string, int64)
			onceAt(t, "folder/before-torn", func() {
				var err error
				last, err = vfstest.OpenModes[how](b.path("d/f"))
				c.ok(err)
			})
			b.start()
			eventually(t, "the committed version", func() error {
				if text, err := os.ReadFile(b.path("d/f")); err != nil || string(text) != "committed" {
					return errors.New(string(text) + b.state())
				}
				return nil
			})
			last("last", 0)
			b.looksAtTorn()
			c.done()
			if slices.Contains(writing, how) {
				c.inHistory("last")
			} else if now := c.head().Revision; now != before {
				t.Errorf("what nobody wrote to was committed:\n%s", c.story())
			}
			a.has("d/g", "beside it")
		})
	}
}
