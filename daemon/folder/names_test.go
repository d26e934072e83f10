package folder

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/daemon/control/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/internal/vfs/vfstest"
	"github.com/lockstep-sync/lockstep/meta"
)

// foldingDisk opens a root as a disk that takes names which differ in case, or in how their
// letters are composed, for one: macOS and Windows have such.
func foldingDisk(dir string) (vfs.FS, error) {
	f, err := vfs.OpenReal(dir)
	if err != nil {
		return nil, err
	}
	return vfstest.Folding(f), nil
}

// startFolding starts two nodes, the second of which has such a disk.
func startFolding(t *testing.T) (c *cluster, a, b *node) {
	t.Helper()
	c = newCluster(t, t.TempDir(), 2)
	t.Cleanup(c.close)
	c.nodes[1].openRoot = foldingDisk
	c.start()
	return c, c.nodes[0], c.nodes[1]
}

// moved fails unless the newest version of a path came from another one.
func (c *cluster) moved(from, to string) {
	c.t.Helper()
	v := c.leader.View()
	defer v.Close()
	found := errors.New("found")
	err := v.History(c.folder, id.Path(to), func(ver meta.Version) error {
		if string(ver.From) == from {
			return found
		}
		return nil
	})
	if !errors.Is(err, found) {
		c.t.Fatalf("%s did not come from %s (%v)\n%s", to, from, err, c.story())
	}
}

// TestB21CaseOnlyRename: a rename that changes no more than the case of a name is that
// rename on all disks, also on those that know no difference, and deletes nothing.
func TestB21CaseOnlyRename(t *testing.T) {
	t.Parallel()
	for _, who := range []string{"on a disk that tells them apart", "on one that does not"} {
		for _, how := range []string{"running", "down"} {
			t.Run(who+"/"+how, func(t *testing.T) {
				t.Parallel()
				c, a, b := startFolding(t)
				a.write("readme", "text")
				a.write("Docs/Sub/x", "x")
				a.write("Docs/y", "y")
				c.settled()
				n := a
				if who == "on one that does not" {
					n = b
				}
				if how == "down" {
					n.end()
				}
				n.rename("readme", "README")
				n.rename("Docs", "docs")
				if how == "down" {
					n.start()
				}
				c.settled()
				n.rename("docs/Sub", "docs/sub") // alone, and below a name that has changed
				c.done()
				for _, n := range c.nodes {
					n.has("README", "text")
					n.has("docs/sub/x", "x")
					n.has("docs/y", "y")
				}
				c.moved("readme", "README")
				c.moved("Docs", "docs")
				c.noRecords()
				b.write("README", "edited") // it is the same file still
				c.done()
				a.has("README", "edited")
				c.noRecords()
			})
		}
	}
}

// TestB21EditedWhileRenamedByCase: what somebody who is cut off edits meanwhile is under the new names.
func TestB21EditedWhileRenamedByCase(t *testing.T) {
	t.Parallel()
	for _, who := range []string{"on a disk that tells them apart", "on one that does not"} {
		t.Run("renamed "+who, func(t *testing.T) {
			t.Parallel()
			c, a, b := startFolding(t)
			if who == "on one that does not" {
				a, b = b, a
			}
			a.write("readme", "text")
			a.write("Docs/y", "y")
			c.settled()
			b.set(true, false)
			b.write("readme", "edited")
			b.write("Docs/y", "y, edited")
			b.captured()
			a.rename("readme", "README")
			a.rename("Docs", "docs")
			a.committed()
			c.done()
			for _, n := range c.nodes {
				n.has("README", "edited")
				n.has("docs/y", "y, edited")
				n.gone("readme")
				n.gone("Docs")
			}
			c.moved("readme", "README")
			c.moved("Docs", "docs")
			c.noRecords()
		})
	}
}

// twins are two names that some disks take for one.
var twins = []struct{ fault, one, two string }{
	{"B21", "readme", "README"},
	{"B22", "caf\u00e9", "cafe\u0301"},
}

// TestB21B22NamesThatAreOneElsewhere: where the disk tells two names apart both are there;
// where it does not the second is blocked, with the reason, and never over the first.
func TestB21B22NamesThatAreOneElsewhere(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for _, k := range twins {
		for _, how := range []string{"one after the other", "at once", "in a new directory"} {
			t.Run(k.fault+"/"+how, func(t *testing.T) {
				t.Parallel()
				c, a, b := startFolding(t)
				dir := ""
				if how == "in a new directory" {
					dir = "d/"
				}
				one, two := dir+k.one, dir+k.two
				b.set(true, false)
				a.write(one, "first")
				a.write(one+".d/x", "x")
				if how == "one after the other" {
					a.committed()
					b.set(false, false)
					b.follows()
				}
				a.write(two, "second")
				a.write(two+".d/x", "other x")
				a.write(two+".d/y", "y")
				a.committed()
				b.set(false, false)
				b.caught()
				eventually(t, "the second names to be blocked", b.oneOf(one, two, "first", "second"))
				eventually(t, "the second directory to be blocked", b.oneOf(one+".d/x", two+".d/x", "x", "other x"))
				a.committed()
				a.has(one, "first")
				a.has(two, "second")
				a.has(one+".d/x", "x")
				a.has(two+".d/x", "other x")
				c.noRecords()

				there, text := one, "first" // which of them came first is the disk's matter
				if _, err := os.Lstat(b.path(one)); err != nil {
					there, text = two, "second"
				}
				other := map[string]string{one: two, two: one}[there]
				b.write(there, text+", edited on the disk that has one")
				b.captured()
				eventually(t, "the edit on the other disk", a.eventuallyHas(there, text+", edited on the disk that has one"))
				a.remove(there)
				a.remove(there + ".d")
				a.committed()
				want, err := os.ReadFile(a.path(other))
				c.ok(err)
				eventually(t, "the other one, in its place", b.eventuallyHas(other, string(want)))
				c.done()
				c.noRecords()
			})
		}
	}
}

func (n *node) eventuallyHas(p, text string) func() error {
	return func() error {
		b, err := os.ReadFile(n.path(p))
		if err == nil && string(b) != text {
			err = fmt.Errorf("%s holds %q", p, b)
		}
		if err != nil {
			err = fmt.Errorf("%w; %s", err, n.state())
		}
		return err
	}
}

// oneOf says nil once one of two files is on the disk with its own text, and the other is
// blocked because of it.
func (n *node) oneOf(one, two, text1, text2 string) func() error {
	return func() error {
		in, err := n.engine.Info()
		if err != nil {
			return err
		}
		for _, k := range [][3]string{{one, two, text1}, {two, one, text2}} {
			if n.eventuallyHas(k[0], k[2])() != nil {
				continue
			}
			if _, err := os.Lstat(n.path(k[1])); !os.IsNotExist(err) {
				return fmt.Errorf("%s is there too: %v", k[1], err)
			}
			for _, b := range in.Blocked {
				if string(b.Path) == k[1] && b.Reason.Is(reason.NameCollision) {
					return nil
				}
			}
		}
		return fmt.Errorf("on disk:\n%s%s", renderTree(n.disk()), n.state())
	}
}
