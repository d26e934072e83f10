package e2e

import (
	"bytes"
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

func TestCommonEditPatterns(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 90*time.Second)
	c := startCluster(t, ctx, 3)
	a, b := c.Nodes[0], c.Nodes[1]
	for i := range 20 {
		writeFile(t, a, fmt.Sprintf("d/%02d", i), fmt.Appendf(nil, "file %d\n", i))
	}
	waitSynced(t, ctx, c, a)

	steps := []struct {
		name string
		do   func(n *harness.Node) error
	}{
		{"append", func(n *harness.Node) error {
			f, err := os.OpenFile(treePath(n, "d/00"), os.O_APPEND|os.O_WRONLY, 0)
			if err != nil {
				return err
			}
			defer f.Close()
			_, err = f.WriteString("more\n")
			return err
		}},
		{"write a temporary file and rename it", func(n *harness.Node) error {
			if err := os.WriteFile(treePath(n, "d/.01.swp"), []byte("new 1"), 0o644); err != nil {
				return err
			}
			return os.Rename(treePath(n, "d/.01.swp"), treePath(n, "d/01"))
		}},
		{"move the old aside, write the new, remove the old", func(n *harness.Node) error {
			if err := os.Rename(treePath(n, "d/02"), treePath(n, "d/02~")); err != nil {
				return err
			}
			if err := os.WriteFile(treePath(n, "d/02"), []byte("new 2"), 0o644); err != nil {
				return err
			}
			return os.Remove(treePath(n, "d/02~"))
		}},
		{"truncate", func(n *harness.Node) error { return os.Truncate(treePath(n, "d/03"), 2) }},
		{"swap two names", func(n *harness.Node) error {
			if err := os.Rename(treePath(n, "d/04"), treePath(n, "t")); err != nil {
				return err
			}
			if err := os.Rename(treePath(n, "d/05"), treePath(n, "d/04")); err != nil {
				return err
			}
			return os.Rename(treePath(n, "t"), treePath(n, "d/05"))
		}},
		{"rename a directory and edit in it at once", func(n *harness.Node) error {
			if err := os.Rename(treePath(n, "d"), treePath(n, "e")); err != nil {
				return err
			}
			return os.WriteFile(treePath(n, "e/06"), []byte("edited after the rename"), 0o644)
		}},
		{"remove and edit in a directory and rename it at once", func(n *harness.Node) error {
			if err := os.Remove(treePath(n, "e/08")); err != nil {
				return err
			}
			if err := os.WriteFile(treePath(n, "e/09"), []byte("edited before the rename"), 0o644); err != nil {
				return err
			}
			if err := os.Rename(treePath(n, "e"), treePath(n, "g")); err != nil {
				return err
			}
			return os.WriteFile(treePath(n, "g/new"), []byte("made after it"), 0o644)
		}},
		{"rename the directory back", func(n *harness.Node) error { return os.Rename(treePath(n, "g"), treePath(n, "e")) }},
		{"same size and mtime, other content", func(n *harness.Node) error {
			st, err := os.Lstat(treePath(n, "e/07"))
			if err != nil {
				return err
			}
			if err := os.WriteFile(treePath(n, "e/07"), bytes.Repeat([]byte("z"), int(st.Size())), 0o644); err != nil {
				return err
			}
			return os.Chtimes(treePath(n, "e/07"), st.ModTime(), st.ModTime())
		}},
		{"case of a name", func(n *harness.Node) error {
			if err := os.WriteFile(treePath(n, "e/lower"), []byte("l"), 0o644); err != nil {
				return err
			}
			return os.Rename(treePath(n, "e/lower"), treePath(n, "e/LOWER"))
		}},
		{"a fresh tree at once", func(n *harness.Node) error {
			for i := range 200 {
				p := treePath(n, fmt.Sprintf("fresh/%d/%d/f", i%7, i))
				if err := os.MkdirAll(filepath.Dir(p), 0o755); err != nil {
					return err
				}
				if err := os.WriteFile(p, fmt.Append(nil, i), 0o644); err != nil {
					return err
				}
			}
			return nil
		}},
		{"remove a tree", func(n *harness.Node) error {
			if err := os.RemoveAll(treePath(n, "fresh")); err != nil {
				return err
			}
			// Deleting most of the folder triggers the mass-delete guard.
			lockstep(t, ctx, n, 1, "wait", folderName)
			lockstep(t, ctx, n, 0, "folder", "allow", folderName)
			return nil
		}},
	}
	for i, s := range steps {
		n := []*harness.Node{a, b}[i%2]
		must(t, s.do(n))
		want := snapshot(t, n)
		if err := harness.WaitTree(ctx, want, c.Nodes...); err != nil {
			t.Fatalf("%s: %v", s.name, err)
		}
	}
	waitIdle(t, ctx, c)
	if got := conflicts(t, ctx, a, "--all"); len(got) > 0 {
		t.Errorf("sequential edits caused conflicts: %+v", got)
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
