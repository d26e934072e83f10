package e2e

import (
	"crypto/rand"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func TestSyncFileTypesAndAttributes(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 90*time.Second)
	c := newCluster(t)
	a, err := c.Add(ctx, "a")
	must(t, err)
	old := time.Date(1999, 12, 31, 23, 59, 59, 123456789, time.UTC)
	file := func(name string, mode fs.FileMode, content []byte) {
		writeFile(t, a, name, content)
		must(t, os.Chmod(treePath(a, name), mode))
		must(t, os.Chtimes(treePath(a, name), old, old))
	}
	big := make([]byte, 5<<20+333)
	if _, err := rand.Read(big); err != nil {
		t.Fatal(err)
	}
	file("empty file", 0o644, nil)
	file("one byte", 0o600, []byte("x"))
	file("many chunks", 0o644, big)
	file("zeros", 0o644, make([]byte, 3<<20))
	file("script.sh", 0o755, []byte("#!/bin/sh\n"))
	file("read only", 0o444, []byte("do not write"))
	file("deep/er/and/deeper/file", 0o640, []byte("down here"))
	file("names/new\nline", 0o644, []byte("n"))
	file("names/\xff\xfe not UTF-8", 0o644, []byte("bytes"))
	file("names/"+strings.Repeat("ü", 127), 0o644, []byte("255 bytes less one"))
	file("names/ä日本 -", 0o644, []byte("unicode"))
	file("twice/1", 0o644, []byte("the same content"))
	file("twice/2", 0o644, []byte("the same content"))
	must(t, os.MkdirAll(treePath(a, "empty/dir/s"), 0o755))
	must(t, os.Mkdir(treePath(a, "private"), 0o700))
	for name, target := range map[string]string{
		"to file": "script.sh", "to dir": "deep/er", "dangling": "no/such/thing", "outside": "/etc/passwd", "up": "../../..",
	} {
		must(t, os.Symlink(target, treePath(a, "links-"+name)))
	}
	must(t, os.Chmod(treePath(a, "deep/er/and"), 0o555)) // Peers must be able to populate a read-only directory.
	want := snapshot(t, a)

	for _, name := range []string{"b", "c"} {
		_, err := c.Add(ctx, name)
		must(t, err)
	}
	must(t, c.Share(ctx, folderName))
	must(t, harness.WaitTree(ctx, want, c.Nodes...))

	t.Run("changes of kind and attributes", func(t *testing.T) {
		b := c.Nodes[1]
		must(t, os.Chmod(treePath(b, "one byte"), 0o755))
		must(t, os.Chtimes(treePath(b, "zeros"), old.Add(1), old.Add(1))) // one nanosecond
		must(t, os.Chmod(treePath(b, "private"), 0o750))
		must(t, os.Remove(treePath(b, "empty file")))
		must(t, os.Mkdir(treePath(b, "empty file"), 0o755)) // file to directory
		must(t, os.Remove(treePath(b, "links-up")))
		writeFile(t, b, "links-up", []byte("symlink to file"))
		must(t, os.RemoveAll(treePath(b, "twice")))
		must(t, os.Symlink("names", treePath(b, "twice"))) // directory with files to symlink
		must(t, os.Rename(treePath(b, "names"), treePath(b, "renamed")))
		must(t, os.RemoveAll(treePath(b, "empty")))
		waitSynced(t, ctx, c, b)
	})
	if _, err := os.Lstat(filepath.Join(a.Tree, "..", "..", "passwd")); err == nil {
		t.Error("something was written outside the root")
	}
	waitIdle(t, ctx, c)
	if got := conflicts(t, ctx, a, "--all"); len(got) > 0 {
		t.Errorf("sequential edits caused conflicts: %+v", got)
	}
}

// A small edit to a large file transfers only a small part of it.
func TestEditsSendDeltas(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 90*time.Second)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	const size = 32 << 20
	content := make([]byte, size)
	if _, err := rand.Read(content); err != nil {
		t.Fatal(err)
	}
	writeFile(t, a, "big", content)
	waitSynced(t, ctx, c, a)
	before, err := b.Folder(ctx, folderName)
	must(t, err)
	if before.WireBytesReceived < size {
		t.Errorf("received %d bytes, want at least %d", before.WireBytesReceived, size)
	}
	forwarded := b.BytesReceived()
	writeFile(t, a, "big", append([]byte{42}, content...))
	waitSynced(t, ctx, c, a)
	if sent := b.BytesReceived() - forwarded; sent > size/20 {
		t.Errorf("inserting one byte into a %d-byte file transferred %d bytes", size, sent)
	}
}

// Nodes that pull the same file share its chunks, so the author uploads it about once. A node
// killed partway resumes without fetching the same chunks again.
func TestPullersShareChunksAndResume(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	size, rate := int64(64<<20), int64(2<<20)
	if os.Getenv("LOCKSTEP_LONG") != "" {
		size, rate = 1<<30, 40<<20
	} else {
		t.Parallel()
	}
	ctx := testContext(t, 2*time.Minute+time.Duration(size>>20)*500*time.Millisecond)
	c := startCluster(t, ctx, 4)
	a, d := c.Nodes[0], c.Nodes[3]
	must(t, a.Limit(rate)) // Slow the transfer enough to interrupt it.
	staged := filepath.Join(filepath.Dir(a.Tree), "big")
	must(t, writeRandom(staged, nil, size))
	must(t, os.Rename(staged, treePath(a, "big")))
	before, beforeKill := d.BytesReceived(), int64(0)
	must(t, harness.Until(ctx, "a part of the file on d", func() error {
		f, err := d.Folder(ctx, folderName)
		if beforeKill = int64(f.WireBytesReceived); err == nil && beforeKill < size/4 {
			err = fmt.Errorf("%d of %d bytes", beforeKill, size)
		}
		return err
	}))
	must(t, d.Kill())
	if beforeKill > size*9/10 {
		t.Fatalf("d was killed too late: it had %d of %d bytes", beforeKill, size)
	}
	must(t, d.Start(ctx))
	must(t, harness.Until(ctx, "the file to reach all nodes", func() error {
		for _, n := range c.Nodes {
			if st, err := os.Stat(treePath(n, "big")); err != nil || st.Size() != size {
				return fmt.Errorf("not on %s", n.Name)
			}
		}
		return nil
	}))
	waitSynced(t, ctx, c, a)
	f, err := a.Folder(ctx, folderName)
	must(t, err)
	resumed, err := d.Folder(ctx, folderName)
	must(t, err)
	got, forwarded := beforeKill+int64(resumed.WireBytesReceived), d.BytesReceived()-before
	part := func(n int64) float64 { return float64(n) / float64(size) }
	t.Logf("relative to the file size: a sent %.2f; d received %.3f (%.3f before the kill); the proxies forwarded %.3f to d",
		part(int64(f.WireBytesSent)), part(got), part(beforeKill), part(forwarded))
	if int64(f.WireBytesSent) > 2*size {
		t.Errorf("the writer sent %d bytes of a file of %d to three readers", f.WireBytesSent, size)
	}
	// The proxies also count data that was lost in the killed process's socket buffers.
	if got > size+size/10 || forwarded > size+size/4 {
		t.Errorf("the killed node received %d bytes for a %d-byte file; the proxies forwarded %d", got, size, forwarded)
	}
}
