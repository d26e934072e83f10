package folder

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// TestB23AnyName: any bytes are a name: line ends, what is no UTF-8, 255 bytes, for which
// no temporary name may be longer, and names that some systems take for one. They are made,
// edited, renamed, meet another version and go like any.
func TestB23AnyName(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	names := []string{
		"new\nline", "\xff\xfe\x80", "caf\u00e9", "cafe\u0301", "f", "F", "-rf *", " ", "~", "\\",
		strings.Repeat("n", 255), strings.Repeat("\u00fc", 127) + "x", strings.Repeat("s", 251) + ".txt",
	}
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	for _, n := range names {
		if err := os.WriteFile(a.path(n), []byte("1 "+n), 0o644); err != nil {
			t.Skipf("SKIPPED: this filesystem cannot hold %q: %v", n, err)
		}
		a.write("d/"+n+"/"+n, "in it")
	}
	c.settled()
	for _, n := range names {
		b.has(n, "1 "+n)
		b.has("d/"+n+"/"+n, "in it")
		b.write(n, "2 "+n)
	}
	c.settled()
	c.noRecords()
	b.set(true, false)
	for _, n := range names {
		a.has(n, "2 "+n)
		a.write(n, "by a "+n)
		b.write(n, "by b "+n)
	}
	a.committed()
	b.captured()
	c.done()
	c.conflicts(len(names))
	for _, n := range names {
		b.has(n, "by a "+n)
		c.inHistory("by b " + n)
		b.rename("d/"+n, "d/moved")
		b.rename("d/moved/"+n, "d/moved/x")
		b.remove(n)
		b.committed()
		b.remove("d/moved")
	}
	c.settled()
	for _, n := range names {
		a.gone(n)
	}
	c.done()
}

// TestB24Holes: sparse files and files of zeros arrive with their content, and take no
// more of the receiver's disk than they have to.
func TestB24Holes(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	const size = 24 << 20
	sparse := func(p string, texts ...int64) {
		f, err := os.Create(a.path(p))
		c.ok(err)
		c.ok(f.Truncate(size))
		for _, at := range texts {
			_, err := f.WriteAt([]byte("an island"), at)
			c.ok(err)
		}
		c.ok(f.Close())
	}
	sparse("hole")
	sparse("islands", 0, size/3+1, size-9)
	c.ok(os.WriteFile(a.path("zeros"), make([]byte, 1<<20), 0o644))
	c.settled()
	f, err := vfs.OpenReal(b.root)
	c.ok(err)
	defer f.Close()
	for _, p := range []id.Path{"hole", "islands", "zeros"} {
		st, err := f.Lstat(p)
		c.ok(err)
		if st.Allocated > 2<<20 {
			t.Errorf("%s takes %d bytes of %d on the receiver", p, st.Allocated, st.Size)
		}
	}
	sparse("hole", size/2) // one that was all hole, and one that becomes it
	sparse("islands")
	c.done() // compares all bytes
	c.noRecords()
}

// TestB24HardLinks: each name of a file is a path of its own. What is written by way of
// one is there under the others too, and history gets to know that soon.
func TestB24HardLinks(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	a.write("f", "one")
	a.mkdir("d")
	links := []string{"f", "g", "d/h"}
	for _, l := range links[1:] {
		c.ok(os.Link(a.path("f"), a.path(l)))
	}
	c.settled()
	for i, l := range links {
		text := fmt.Sprint("by way of ", l)
		h, err := os.OpenFile(a.path(l), os.O_WRONLY|os.O_TRUNC, 0)
		c.ok(err)
		_, err = h.WriteString(text)
		c.ok(err)
		c.ok(h.Close())
		for _, other := range links { // nobody asks for a scan
			has := b.eventuallyHas(other, text)
			eventually(t, fmt.Sprint(other, " after edit ", i), func() error {
				if a.engine.Watching().ScanTook > time.Second { // this machine stood still: the next scan is far away
					a.captured()
				}
				return has()
			})
		}
	}
	b.write("f", "from elsewhere") // the author's other names keep what they have
	c.settled()
	a.has("f", "from elsewhere")
	a.has("g", "by way of d/h")
	a.rename("g", "d/g")
	a.remove("f")
	c.done()
	c.noRecords()
}
