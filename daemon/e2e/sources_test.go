package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// Nodes that pull the same file share its chunks, so the author uploads it about once. A node
// killed partway resumes without fetching the same chunks again.
func TestReadersShareAndResume(t *testing.T) {
	size, rate := int64(64<<20), int64(2<<20)
	if os.Getenv("LOCKSTEP_LONG") != "" {
		size, rate = 1<<30, 40<<20
	} else {
		t.Parallel()
	}
	ctx := within(t, 2*time.Minute+time.Duration(size>>20)*500*time.Millisecond)
	c := shared(t, ctx, 4)
	a, d := c.Nodes[0], c.Nodes[3]
	must(t, a.Limit(rate)) // Slow the transfer enough to interrupt it.
	beside := filepath.Join(filepath.Dir(a.Tree), "big")
	must(t, writeRandom(beside, nil, size))
	must(t, os.Rename(beside, at(a, "big")))
	before, had := d.WireIn(), int64(0)
	must(t, harness.Until(ctx, "a part of the file on d", func() error {
		f, err := d.Folder(ctx, folderName)
		if had = int64(f.WireBytesReceived); err == nil && had < size/4 {
			err = fmt.Errorf("%d of %d bytes", had, size)
		}
		return err
	}))
	must(t, d.Kill())
	if had > size*9/10 {
		t.Fatalf("d was killed too late: it had %d of %d bytes", had, size)
	}
	must(t, d.Start(ctx))
	must(t, harness.Until(ctx, "the file to reach all nodes", func() error {
		for _, n := range c.Nodes {
			if st, err := os.Stat(at(n, "big")); err != nil || st.Size() != size {
				return fmt.Errorf("not on %s", n.Name)
			}
		}
		return nil
	}))
	everywhere(t, ctx, c, a)
	f, err := a.Folder(ctx, folderName)
	must(t, err)
	again, err := d.Folder(ctx, folderName)
	must(t, err)
	got, carried := had+int64(again.WireBytesReceived), d.WireIn()-before
	part := func(n int64) float64 { return float64(n) / float64(size) }
	t.Logf("relative to the file size: a sent %.2f; d received %.3f (%.3f before the kill); the proxies forwarded %.3f to d",
		part(int64(f.WireBytesSent)), part(got), part(had), part(carried))
	if int64(f.WireBytesSent) > 2*size {
		t.Errorf("the writer sent %d bytes of a file of %d to three readers", f.WireBytesSent, size)
	}
	// The proxies also count data that was lost in the killed process's socket buffers.
	if got > size+size/10 || carried > size+size/4 {
		t.Errorf("the killed node received %d bytes for a %d-byte file; the proxies forwarded %d", got, size, carried)
	}
}
