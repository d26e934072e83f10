package e2e

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// onXFS returns an option that puts each named node on its own XFS filesystem with reflinks. It
// skips the test if that is not possible.
func onXFS(t *testing.T, size string, names ...string) func(*harness.Options) {
	t.Helper()
	requireRoot(t)
	requirePrograms(t, "mkfs.xfs")
	base, err := os.MkdirTemp("", "lockstep-thin-")
	must(t, err)
	t.Cleanup(func() { // runs after the cluster has been closed
		for _, name := range names {
			if err := syscall.Unmount(filepath.Join(base, "nodes", name), 0); err != nil && !errors.Is(err, syscall.ENOENT) && !errors.Is(err, syscall.EINVAL) {
				t.Errorf("unmount the disk of %s: %v", name, err)
				return
			}
		}
		if err := os.RemoveAll(base); err != nil {
			t.Error(err)
		}
	})
	for _, name := range names {
		image, dir := filepath.Join(base, name+".img"), filepath.Join(base, "nodes", name)
		must(t, os.MkdirAll(dir, 0o755))
		mustRun(t, "truncate", "-s", size, image)
		mustRun(t, "mkfs.xfs", "-q", "-m", "reflink=1", image)
		mustRun(t, "mount", "-o", "loop,discard", image, dir)
	}
	return func(o *harness.Options) { o.Dir = filepath.Join(base, "nodes") }
}

// diskUsage returns the bytes used on n's filesystem. It excludes the stores' write-ahead logs,
// which are preallocated and vary in number.
func diskUsage(t *testing.T, n *harness.Node) int64 {
	t.Helper()
	dir, err := os.Open(n.Home)
	must(t, err)
	defer dir.Close()
	must(t, unix.Syncfs(int(dir.Fd()))) // Flush delayed allocations.
	var st unix.Statfs_t
	must(t, unix.Fstatfs(int(dir.Fd()), &st))
	logs := int64(0)
	must(t, filepath.WalkDir(n.Home, func(p string, _ os.DirEntry, err error) error {
		var st unix.Stat_t
		if err != nil || filepath.Ext(p) != ".log" || unix.Stat(p, &st) != nil { // The file may have just been removed.
			return nil
		}
		logs += st.Blocks * 512
		return nil
	}))
	return int64(st.Blocks-st.Bfree)*st.Bsize - logs
}

// writeAt overwrites part of a file in place.
func writeAt(t *testing.T, n *harness.Node, path string, off int64, b []byte) {
	t.Helper()
	f, err := os.OpenFile(treePath(n, path), os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteAt(b, off)
	must(t, errors.Join(err, f.Close()))
}

// With history=thin and reflinks, current versions use disk space only once. Every version
// stays readable on both nodes after edits on either, and each node can read its own versions
// while the other is offline.
func TestThinWithReflinks(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	disks := onXFS(t, "400M", "a", "b")
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 2, disks, withoutCheckpoints)
	a, b := c.Nodes[0], c.Nodes[1]
	random := rand.NewChaCha8([32]byte{3})
	noise := func(size int) []byte {
		x := make([]byte, size)
		random.Read(x)
		return x
	}
	const large = 12 << 20
	before := diskUsage(t, a)
	files := map[string][][]byte{"photo": {noise(3 << 20)}, "image": {noise(large)}, "note": {[]byte("small")}}
	for name, v := range files {
		writeFile(t, a, name, v[0])
	}
	lockstep(t, ctx, a, 0, "wait", folderName, "--all")
	full := diskUsage(t, a) - before

	for _, n := range c.Nodes {
		lockstep(t, ctx, n, 0, "folder", "set", folderName, "history=thin")
		lockstep(t, ctx, n, 0, "history", "gc")
	}
	thin := diskUsage(t, a) - before
	t.Logf("%d bytes of files take %d, thin %d", 15<<20, full, thin)
	// A keeper uses reflinks too, so there may have been nothing left to save.
	if packed := bytesBelow(filepath.Join(a.Home, "packs")); packed > 1<<20 || thin > 15<<20+large {
		t.Errorf("%d bytes of files take %d, of which %d are packs", 15<<20, thin, packed)
	}

	edit := func(n *harness.Node, name string, inPlace bool) {
		t.Helper()
		v := files[name]
		next := bytes.Clone(v[len(v)-1])
		off := len(next) / 3
		copy(next[off:], noise(1000))
		if inPlace {
			writeAt(t, n, name, int64(off), next[off:off+1000])
		} else {
			must(t, os.WriteFile(treePath(n, name)+".new", next, 0o644))
			must(t, os.Rename(treePath(n, name)+".new", treePath(n, name)))
		}
		files[name] = append(v, next)
		lockstep(t, ctx, n, 0, "wait", folderName, "--all")
	}
	check := func(n *harness.Node) {
		t.Helper()
		for name, v := range files {
			log := versions(t, ctx, n, name)
			if len(log) != len(v) {
				t.Fatalf("%s has %d versions on %s, want %d", name, len(log), n.Name, len(v))
			}
			for i, x := range log { // newest first
				got := lockstep(t, ctx, n, 0, "history", "cat", fmt.Sprintf("%s:%s@%d", folderName, name, x.Revision)).Stdout
				if got != string(v[len(v)-1-i]) {
					t.Errorf("%s@%d has wrong content on %s", name, x.Revision, n.Name)
				}
			}
		}
	}
	for i, n := range []*harness.Node{a, b, a, b} {
		edit(n, "image", true)
		edit(n, "photo", i%2 == 0)
		lockstep(t, ctx, n, 0, "history", "gc")
	}
	check(a)
	check(b)
	for _, n := range c.Nodes {
		waitDisplacedPacked(t, ctx, n) // Displaced files use space for a few more seconds.
		lockstep(t, ctx, n, 0, "history", "gc")
		r := lockstep(t, ctx, n, 0, "history", "verify", "--json")
		if v := decode[api.VerifyResult](t, lastLine(r.Stdout)); v.Problems != 0 {
			t.Errorf("verify on %s: %+v", n.Name, v)
		}
	}
	if more := diskUsage(t, a) - before - thin; more > 6<<20 {
		t.Errorf("8 edits of 1000 bytes take %d more", more)
	}
	check(a)

	// Each node can read its own versions without the peer or the tree.
	for i, n := range c.Nodes {
		other := c.Nodes[1-i]
		must(t, other.Stop(ctx))
		must(t, os.Rename(n.Tree, n.Tree+"-away"))
		for name, v := range files {
			for j, x := range versions(t, ctx, n, name) {
				if x.Node != n.Name {
					continue
				}
				if got := lockstep(t, ctx, n, 0, "history", "cat", fmt.Sprintf("%s:%s@%d", folderName, name, x.Revision)).Stdout; got != string(v[len(v)-1-j]) {
					t.Errorf("%s@%d has wrong content on %s with its peer offline", name, x.Revision, n.Name)
				}
			}
		}
		must(t, os.Rename(n.Tree+"-away", n.Tree))
		must(t, other.Start(ctx))
	}
}

// Small files also use disk space only once, and their overwritten versions stay in history.
func TestThinClonesSmallFiles(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	disk := onXFS(t, "400M", "a")
	ctx := testContext(t, 3*time.Minute)
	n := startCluster(t, ctx, 1, disk).Nodes[0]
	testThinSmallFiles(t, ctx, n, 12_000)
	if clones, err := os.ReadDir(filepath.Join(n.Home, "clones")); err != nil || len(clones) != smallFiles {
		t.Errorf("%d clones for %d files: %v", len(clones), smallFiles, err)
	}
}

// A corrupt clone is detected and repaired, and a backup of a thin node contains all versions.
func TestThinCorruptClone(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	disks := onXFS(t, "400M", "a", "b")
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 2, disks, withoutCheckpoints)
	a := c.Nodes[0]
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "history=thin")
	random := rand.NewChaCha8([32]byte{17})
	first := make([]byte, 2<<20)
	random.Read(first)
	writeFile(t, a, "file", first)
	lockstep(t, ctx, a, 0, "wait", "--all")
	lockstep(t, ctx, a, 0, "history", "gc")
	names, err := os.ReadDir(filepath.Join(a.Home, "clones"))
	must(t, err)
	if len(names) != 1 {
		t.Fatalf("%d clones", len(names))
	}
	clone, err := os.OpenFile(filepath.Join(a.Home, "clones", names[0].Name()), os.O_WRONLY, 0)
	must(t, err)
	_, err = clone.WriteAt([]byte("damaged"), 1<<20)
	must(t, errors.Join(err, clone.Close()))
	r := lockstep(t, ctx, a, 0, "history", "verify", "--repair", "--json")
	if v := decode[api.VerifyResult](t, lastLine(r.Stdout)); v.Problems != 1 || v.Unrepaired != 0 {
		t.Errorf("verify --repair printed %s, want one repaired problem", r.Stdout)
	}
	r = lockstep(t, ctx, a, 0, "history", "verify", "--json")
	if v := decode[api.VerifyResult](t, lastLine(r.Stdout)); v.Problems != 0 {
		t.Errorf("verify found problems after the repair: %s", r.Stdout)
	}
	second := bytes.Clone(first)
	random.Read(second[1<<20:][:500])
	writeAt(t, a, "file", 1<<20, second[1<<20:][:500])
	lockstep(t, ctx, a, 0, "wait", "--all")
	must(t, c.Nodes[1].Stop(ctx)) // Without a keeper, gc must retain the old version.
	lockstep(t, ctx, a, 0, "history", "gc")

	checkBackupIsComplete(t, ctx, a)
	for i, want := range [][]byte{second, first} {
		x := versions(t, ctx, a, "file")[i]
		if got := lockstep(t, ctx, a, 0, "history", "cat", fmt.Sprintf("%s:file@%d", folderName, x.Revision)).Stdout; got != string(want) {
			t.Errorf("revision %d has wrong content", x.Revision)
		}
	}
}

// Killing the daemon while it creates or removes clones loses no version, and the next gc
// finishes the work.
func TestThinKillDuringGC(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	disk := onXFS(t, "400M", "a")
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 1, disk, withoutCheckpoints)
	n := c.Nodes[0]
	lockstep(t, ctx, n, 0, "folder", "set", folderName, "history=thin")
	const size = 2 << 20
	random := rand.NewChaCha8([32]byte{11})
	now := make([]byte, size)
	random.Read(now)
	writeFile(t, n, "file", now)
	lockstep(t, ctx, n, 0, "wait")
	lockstep(t, ctx, n, 0, "history", "gc")
	all := [][]byte{now}
	for _, point := range []string{
		"chunks.clone.made", "chunks.clone.packed", "chunks.clone.forgotten",
		"chunks.gc.marked", "chunks.gc.swept", "chunks.gc.copied", "chunks.gc.moved", "chunks.gc.condemned", "chunks.gc.removed",
	} {
		now = bytes.Clone(now)
		random.Read(now[size/2:][:1000])
		writeAt(t, n, "file", size/2, now[size/2:][:1000])
		all = append(all, now)
		lockstep(t, ctx, n, 0, "wait")
		must(t, n.Kill())
		must(t, n.Start(ctx, failpoint.Env+"="+point+"=kill"))
		_, _ = n.Run(ctx, "history", "gc") // The daemon dies before it replies.
		must(t, harness.Until(ctx, "the daemon to be killed at "+point, func() error {
			if n.Running() {
				return errors.New("still running")
			}
			return nil
		}))
		must(t, n.Kill())
		must(t, n.Start(ctx))
		log := versions(t, ctx, n, "file")
		if len(log) != len(all) {
			t.Fatalf("%d versions, want %d", len(log), len(all))
		}
		for i, v := range log { // newest first
			if got := lockstep(t, ctx, n, 0, "history", "cat", fmt.Sprintf("%s:file@%d", folderName, v.Revision)).Stdout; got != string(all[len(all)-1-i]) {
				t.Errorf("after a kill at %s: revision %d has wrong content", point, v.Revision)
			}
		}
	}
	lockstep(t, ctx, n, 0, "history", "gc")
	res := decode[api.GCResult](t, lockstep(t, ctx, n, 0, "history", "gc", "--json").Stdout)
	if res.Needed+res.Kept > size {
		t.Errorf("packs still hold %d bytes", res.Needed+res.Kept)
	}
	clones, err := os.ReadDir(filepath.Join(n.Home, "clones"))
	must(t, err)
	if len(clones) != 1 {
		t.Errorf("got %d clones, want 1", len(clones))
	}
}

// TestRetainedVersionsThinWithReflinks runs TestRetainedVersions on XFS with two thin nodes.
func TestRetainedVersionsThinWithReflinks(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	disks := onXFS(t, "400M", "a", "b", "c")
	testRetainedVersions(t, 2, disks)
}

// A thin folder with 10 GiB of sparse files uses at most 1.1 times its data size on each node,
// and all versions stay readable. LOCKSTEP_MIB sets the amount of data.
func TestThinLarge(t *testing.T) {
	testutil.SkipUnlessLong(t)
	const size = 10 << 30
	data := int64(envInt(t, "LOCKSTEP_MIB", 2048)) << 20
	disks := onXFS(t, fmt.Sprint(3*data+(2<<30)), "a", "b")
	ctx := testContext(t, time.Hour)
	c := startCluster(t, ctx, 2, disks, withoutCheckpoints)
	a, b := c.Nodes[0], c.Nodes[1]
	for _, n := range c.Nodes {
		lockstep(t, ctx, n, 0, "folder", "set", folderName, "history=thin")
	}
	before := []int64{diskUsage(t, a), diskUsage(t, b)}
	const files = 10
	random := rand.NewChaCha8([32]byte{5})
	for i := range files { // Each file has a hole between two data regions.
		f, err := os.Create(treePath(a, fmt.Sprint("disk", i)))
		must(t, err)
		must(t, f.Truncate(size/files)) // Otherwise XFS preallocates blocks as the file grows, and keeps them in the hole.
		_, err = io.CopyN(f, random, data/files/2)
		must(t, err)
		_, err = f.Seek(size/files-data/files/2, io.SeekStart)
		must(t, err)
		_, err = io.CopyN(f, random, data/files/2)
		must(t, errors.Join(err, f.Close()))
	}
	checkUsage := func() {
		t.Helper()
		lockstep(t, ctx, a, 0, "wait", folderName, "--all", "--timeout", "30m")
		for i, n := range c.Nodes {
			must(t, harness.Until(ctx, "all data to be protected", func() error {
				f, err := n.Folder(ctx, folderName)
				if err == nil && f.UnprotectedBytes > 0 {
					err = fmt.Errorf("%d bytes are unprotected", f.UnprotectedBytes)
				}
				return err
			}))
			lockstep(t, ctx, n, 0, "history", "gc")
			used := diskUsage(t, n) - before[i]
			t.Logf("%s: %.3f times the data", n.Name, float64(used)/float64(data))
			if used > data+data/10 {
				t.Errorf("%s takes %d bytes for %d of data", n.Name, used, data)
			}
		}
	}
	checkUsage()
	sums := map[string][]string{}
	sum := func(n *harness.Node, name string) {
		f, err := os.Open(treePath(n, name))
		must(t, err)
		h := sha256.New()
		_, err = io.Copy(h, f)
		must(t, errors.Join(err, f.Close()))
		sums[name] = append(sums[name], hex.EncodeToString(h.Sum(nil)))
	}
	sum(a, "disk0")
	sum(a, "disk1")
	for i, n := range []*harness.Node{a, b, a, b} {
		for _, name := range []string{"disk0", "disk1"} {
			b := make([]byte, 1<<20)
			random.Read(b)
			writeAt(t, n, name, int64(i)*(3<<20)+777, b)
			lockstep(t, ctx, n, 0, "wait", folderName, "--all", "--timeout", "30m")
			sum(n, name)
		}
	}
	checkUsage()
	for _, n := range c.Nodes {
		checkSums(t, ctx, n, sums)
	}
}

// A thin folder reclaims duplicate space within minutes, without an explicit gc.
func TestThinReclaimsSpaceAutomatically(t *testing.T) {
	testutil.SkipUnlessLong(t)
	disk := onXFS(t, "2G", "a")
	ctx := testContext(t, 20*time.Minute)
	c := startCluster(t, ctx, 1, disk, withoutCheckpoints)
	n := c.Nodes[0]
	lockstep(t, ctx, n, 0, "folder", "set", folderName, "history=thin")
	before := diskUsage(t, n)
	const files, size = 40, 8 << 20
	random := rand.NewChaCha8([32]byte{13})
	b := make([]byte, size)
	for i := range files {
		random.Read(b)
		writeFile(t, n, fmt.Sprint("photo", i), b)
	}
	lockstep(t, ctx, n, 0, "wait", "--timeout", "5m")
	start := time.Now()
	t.Logf("%.3f times the data at first", float64(diskUsage(t, n)-before)/(files*size))
	must(t, harness.Until(ctx, "the folder to be thin", func() error {
		if used := diskUsage(t, n) - before; used > files*size*11/10 {
			return fmt.Errorf("%d bytes for %d of data", used, files*size)
		}
		return nil
	}))
	t.Logf("%.3f times the data after %v", float64(diskUsage(t, n)-before)/(files*size), time.Since(start).Round(time.Second))
}

// checkSums restores every version of the given files and compares their SHA-256 sums.
func checkSums(t *testing.T, ctx context.Context, n *harness.Node, sums map[string][]string) {
	t.Helper()
	to := filepath.Join(filepath.Dir(n.Home), "restored")
	for name, want := range sums {
		log := versions(t, ctx, n, name)
		if len(log) != len(want) {
			t.Fatalf("%s has %d versions on %s, want %d", name, len(log), n.Name, len(want))
		}
		for i, x := range log {
			lockstep(t, ctx, n, 0, "restore", fmt.Sprintf("%s:%s@%d", folderName, name, x.Revision), "--to", to)
			f, err := os.Open(to)
			must(t, err)
			h := sha256.New()
			_, err = io.Copy(h, f)
			must(t, errors.Join(err, f.Close(), os.Remove(to)))
			if got := hex.EncodeToString(h.Sum(nil)); got != want[len(want)-1-i] {
				t.Errorf("%s@%d has wrong content on %s", name, x.Revision, n.Name)
			}
		}
	}
}
