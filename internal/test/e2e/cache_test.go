package e2e

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// bytesBelow returns the size of the files in some directories, which may change meanwhile.
func bytesBelow(dirs ...string) (n int64) {
	for _, dir := range dirs {
		filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
			if err == nil && !info.IsDir() {
				n += info.Size()
			}
			return nil
		})
	}
	return n
}

func waitUnprotected(t *testing.T, ctx context.Context, n *harness.Node, want bool) {
	t.Helper()
	must(t, harness.Until(ctx, fmt.Sprint("unprotected content to be ", want), func() error {
		f, err := n.Folder(ctx, folderName)
		if err == nil && f.UnprotectedBytes > 0 != want {
			err = fmt.Errorf("%d bytes are unprotected", f.UnprotectedBytes)
		}
		return err
	}))
}

// A node that is not a keeper stays within 1.1 times the folder plus its cache, even as the author
// of a first sync. It evicts by itself, and its files remain the base of delta transfers.
func TestCacheBoundsDiskUse(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 5*time.Minute)
	c := startCluster(t, ctx, 3, withoutCheckpoints)
	a, b := c.Nodes[0], c.Nodes[1]
	const cache, photo, photos, video = 8 << 20, 1 << 20, 130, 70 << 20
	const folder = photos*photo + video
	h := home.Dir(a.Home)
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "history=thin")
	must(t, errors.Join(a.Stop(ctx), os.WriteFile(h.SettingsFile(), fmt.Append(nil, eraseAtOnce, "cache_size = ", cache), 0o600), a.Start(ctx)))
	writeFile(t, a, "note", []byte("evicted once the other two nodes are the keepers"))
	waitSynced(t, ctx, c, a)
	waitEvicted(t, ctx, a, 0)

	sampling, stop := context.WithCancel(ctx)
	defer stop()
	peak := make(chan int64, 1)
	go func() {
		var most int64
		for ; sampling.Err() == nil; time.Sleep(50 * time.Millisecond) {
			most = max(most, bytesBelow(a.Home, a.Tree))
		}
		peak <- most
	}()
	writeFile(t, a, "video", randomBytes(255, video))
	for i := range photos {
		writeFile(t, a, fmt.Sprint("photos/", i), randomBytes(byte(i), photo))
	}
	waitSynced(t, ctx, c, a)
	waitUnprotected(t, ctx, a, false)
	must(t, harness.Until(ctx, "the cache to be evicted", func() error {
		if n := bytesBelow(h.PacksDir()); n > cache/4*3+photo {
			return fmt.Errorf("the packs take %d bytes", n)
		}
		return nil
	}))
	stop()
	most := <-peak
	t.Logf("disk use relative to the folder: peak %.3f, final %.3f", float64(most)/folder, float64(bytesBelow(a.Home, a.Tree))/folder)
	if most > folder*11/10+cache {
		t.Errorf("a folder of %d bytes took %d", folder, most)
	}

	waitEvicted(t, ctx, a, photo/2)
	received := func() (n int64) {
		for _, node := range c.Nodes {
			n += node.BytesReceived()
		}
		return n
	}
	lockstep(t, ctx, a, 0, "history", "tag", "first", folderName)
	before := received()
	for i := range 8 {
		writeFile(t, b, fmt.Sprint("photos/", i), append(randomBytes(byte(i), photo), "a caption"...))
	}
	waitSynced(t, ctx, c, b)
	if n := received() - before; n > 4*photo {
		t.Errorf("small edits of evicted files transferred %d bytes", n)
	}
	must(t, errors.Join(b.Stop(ctx), c.Nodes[2].Stop(ctx)))
	for i := 8; i < 12; i++ {
		if lockstep(t, ctx, a, 0, "history", "cat", fmt.Sprintf("%s:photos/%d@first", folderName, i)).Stdout != string(randomBytes(byte(i), photo)) {
			t.Errorf("photo %d has wrong content", i)
		}
	}
}

// waitEvicted collects garbage until n needs at most the given number of bytes.
func waitEvicted(t *testing.T, ctx context.Context, n *harness.Node, bytes int64) {
	t.Helper()
	must(t, harness.Until(ctx, "an eviction", func() error {
		r, err := api.OpGC.Call(ctx, n.Client(), api.GCRequest{})
		if err == nil && r.Needed > bytes {
			err = fmt.Errorf("%s needs %d bytes", n.Name, r.Needed)
		}
		return err
	}))
}
