package e2e

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// The tests in this file measure single cases outside the benchmark. They print a table and
// JSON lines, and fail if a target is missed. Set LOCKSTEP_MEASURE to append the JSON lines to
// a file.

// Performance targets.
const (
	maxRSS        = 250 << 20             // peak for each daemon
	maxInsertPart = 0.01                  // fraction of a file transferred after a one-byte insertion
	maxLatency    = 60 * time.Millisecond // median, one new 4 KiB file
)

// report collects the results of a measurement.
type report struct {
	t    *testing.T
	rows [][2]string
}

func (f *report) add(name, unit string, value float64) {
	f.t.Helper()
	f.rows = append(f.rows, [2]string{name, fmt.Sprintf("%.6g %s", value, unit)})
	line, err := json.Marshal(map[string]any{
		"test": f.t.Name(), "name": name, "unit": unit, "value": value, "time": time.Now().UTC().Format(time.RFC3339),
		"cpus": runtime.NumCPU(), "go": runtime.Version(),
	})
	must(f.t, err)
	fmt.Println(string(line))
	if path := os.Getenv("LOCKSTEP_MEASURE"); path != "" {
		out, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		must(f.t, err)
		defer out.Close()
		_, err = fmt.Fprintln(out, string(line))
		must(f.t, err)
	}
}

func (f *report) print() {
	f.t.Helper()
	var sb strings.Builder
	for _, r := range f.rows {
		fmt.Fprintf(&sb, "  %-52s %s\n", r[0], r[1])
	}
	f.t.Logf("\n%s", sb.String())
}

// addPeakRSS records each daemon's peak RSS and checks it against maxRSS.
func (f *report) addPeakRSS(c *harness.Cluster) {
	f.t.Helper()
	for _, n := range c.Nodes {
		u, err := n.Usage()
		must(f.t, err)
		f.add("peak RSS of "+n.Name, "MiB", float64(u.PeakRSS)/(1<<20))
		if u.PeakRSS > maxRSS {
			f.t.Errorf("peak RSS of %s: %d MiB, bound %d", n.Name, u.PeakRSS>>20, maxRSS>>20)
		}
	}
}

func median[T int64 | float64 | time.Duration](v []T) T {
	s := slices.Clone(v)
	slices.Sort(s)
	if len(s)%2 == 1 {
		return s[len(s)/2]
	}
	return (s[len(s)/2-1] + s[len(s)/2]) / 2
}

// clusterCPU returns the total CPU time used by the daemons of c.
func clusterCPU(t *testing.T, c *harness.Cluster) (sum time.Duration) {
	t.Helper()
	for _, n := range c.Nodes {
		u, err := n.Usage()
		must(t, err)
		sum += u.CPU
	}
	return sum
}

// waitFileCount waits until every node reports that it is idle with the given number of files.
// It polls status, because walking the trees would distort the measurement.
func waitFileCount(ctx context.Context, c *harness.Cluster, files uint64) error {
	for _, n := range c.Nodes {
		for {
			f, err := n.Folder(ctx, folderName)
			if err == nil && f.Files == files && f.AppliedRevision == f.HeadRevision && f.LocalChanges+f.PendingFiles == 0 {
				break
			}
			select {
			case <-ctx.Done():
				return fmt.Errorf("node %s: %+v, %w", n.Name, f, context.Cause(ctx))
			case <-time.After(10 * time.Millisecond):
			}
		}
	}
	return nil
}

// sourceTree returns the path of $GOROOT/src.
func sourceTree(t *testing.T) string {
	t.Helper()
	out, err := exec.Command("go", "env", "GOROOT").Output()
	must(t, err)
	return filepath.Join(strings.TrimSpace(string(out)), "src")
}

// TestMeasureSourceTree measures syncing $GOROOT/src to two peers. Runs alternate with `cp -a`
// and `sync` of the same tree as a baseline.
func TestMeasureSourceTree(t *testing.T) {
	testutil.SkipUnlessLong(t)
	src := sourceTree(t)
	tree, err := harness.Snapshot(src)
	must(t, err)
	files := uint64(len(tree.Find(func(_ string, e harness.Entry) bool { return e.Kind == "file" })))
	rep := &report{t: t}
	rep.add("files of the tree", "files", float64(files))
	rep.add("bytes of the tree", "bytes", float64(tree.Bytes()))
	var cpWall, cpCPU, wall, cpuTime, wire []float64
	for run := range envInt(t, "LOCKSTEP_RUNS", 5) {
		w, u := copyWithCP(t, src)
		cpWall, cpCPU = append(cpWall, w), append(cpCPU, u)
		t.Run(fmt.Sprint("run ", run+1), func(t *testing.T) {
			ctx := testContext(t, 10*time.Minute)
			c := startCluster(t, ctx, 3, withoutProxies)
			// Move the tree into the folder with one rename, so that copying it is not
			// measured.
			staged := filepath.Join(filepath.Dir(c.Nodes[0].Tree), "staged")
			out, err := exec.Command("cp", "-a", src, staged).CombinedOutput()
			if err != nil {
				t.Fatalf("cp: %v: %s", err, out)
			}
			must(t, exec.Command("sync").Run())
			before, start := clusterCPU(t, c), time.Now()
			must(t, os.Rename(staged, treePath(c.Nodes[0], "src")))
			must(t, waitFileCount(ctx, c, files))
			wall = append(wall, time.Since(start).Seconds())
			cpuTime = append(cpuTime, (clusterCPU(t, c) - before).Seconds())
			var sent float64
			for _, n := range c.Nodes {
				f, err := n.Folder(ctx, folderName)
				must(t, err)
				sent += float64(f.WireBytesSent)
			}
			wire = append(wire, sent)
			// Verify the contents, modes and modification times.
			want := harness.Tree{"src": {Kind: "dir", Mode: snapshot(t, c.Nodes[0])["src"].Mode}}
			for p, e := range tree {
				want["src/"+p] = e
			}
			must(t, harness.WaitTree(ctx, want, c.Nodes...))
			rep.addPeakRSS(c)
		})
		if t.Failed() {
			return
		}
	}
	rep.add("cp -a and sync, wall, median", "s", median(cpWall))
	rep.add("cp -a and sync, CPU, median", "s", median(cpCPU))
	rep.add("Lockstep to two others, wall, median", "s", median(wall))
	rep.add("Lockstep, CPU of three daemons, median", "s", median(cpuTime))
	rep.add("Lockstep, bytes sent, median", "bytes", median(wire))
	rep.add("wall, times cp -a and sync", "x", median(wall)/median(cpWall))
	rep.print()
}

// copyWithCP measures `cp -a` and `sync` of src.
func copyWithCP(t *testing.T, src string) (wall, cpu float64) {
	t.Helper()
	dir, err := os.MkdirTemp("", "lockstep-cp-")
	must(t, err)
	defer os.RemoveAll(dir)
	must(t, exec.Command("sync").Run())
	start := time.Now()
	cmd := exec.Command("sh", "-c", `cp -a "$1" "$2" && sync`, "sh", src, dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("cp: %v: %s", err, out)
	}
	return time.Since(start).Seconds(), (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
}

// TestMeasureText measures the traffic and CPU time needed to sync a tar archive of $GOROOT/src
// to three peers, both unthrottled and at 512 KiB/s per connection.
func TestMeasureText(t *testing.T) {
	testutil.SkipUnlessLong(t)
	t.Run("fast links", func(t *testing.T) { measureText(t, 0, withoutProxies) })
	t.Run("slow links", func(t *testing.T) { measureText(t, 512<<10) })
}

func measureText(t *testing.T, limit int64, opts ...func(*harness.Options)) {
	ctx := testContext(t, 10*time.Minute)
	c := startCluster(t, ctx, 4, opts...)
	a := c.Nodes[0]
	for _, n := range c.Nodes {
		if limit > 0 {
			must(t, n.Limit(limit))
		}
	}
	staged := filepath.Join(filepath.Dir(a.Tree), "staged")
	out, err := os.Create(staged)
	must(t, err)
	tar := exec.Command("tar", "-cf", "-", "-C", filepath.Dir(sourceTree(t)), "src")
	tar.Stdout = out
	must(t, tar.Run())
	must(t, out.Sync())
	st, err := out.Stat()
	must(t, err)
	must(t, out.Close())
	rep := &report{t: t}
	rep.add("one file of text", "bytes", float64(st.Size()))
	start, used := time.Now(), clusterCPU(t, c)
	must(t, os.Rename(staged, treePath(a, "src.tar")))
	must(t, waitFileCount(ctx, c, 1))
	rep.add("text to three readers, wall", "s", time.Since(start).Seconds())
	rep.add("text to three readers, CPU of four daemons", "s", (clusterCPU(t, c) - used).Seconds())
	var sent float64
	for _, n := range c.Nodes {
		f, err := n.Folder(ctx, folderName)
		must(t, err)
		sent += float64(f.WireBytesSent)
	}
	rep.add("text to three readers, bytes sent by all four", "bytes", sent)
	must(t, harness.WaitTree(ctx, snapshot(t, a), c.Nodes...))
	rep.addPeakRSS(c)
	rep.print()
}

// TestMeasureInsertion measures syncing a 1 GiB random file and then a one-byte insertion at
// its start.
func TestMeasureInsertion(t *testing.T) {
	testutil.SkipUnlessLong(t)
	const size = 1 << 30
	ctx := testContext(t, 20*time.Minute)
	c := startCluster(t, ctx, 3, withoutProxies)
	a := c.Nodes[0]
	rep := &report{t: t}
	received := func() (n int64) {
		for _, m := range c.Nodes[1:] {
			f, err := m.Folder(ctx, folderName)
			must(t, err)
			n += f.WireBytesReceived
		}
		return n
	}
	staged := filepath.Join(filepath.Dir(a.Tree), "staged")
	must(t, writeRandom(staged, nil, size))
	start, used := time.Now(), clusterCPU(t, c)
	must(t, os.Rename(staged, treePath(a, "big")))
	must(t, waitFileCount(ctx, c, 1))
	rep.add("1 GiB random to two others, wall", "s", time.Since(start).Seconds())
	rep.add("1 GiB random, CPU of three daemons", "s", (clusterCPU(t, c) - used).Seconds())
	first := received()
	rep.add("1 GiB random, bytes received by both", "bytes", float64(first))
	must(t, harness.WaitTree(ctx, snapshot(t, a), c.Nodes...))

	f, err := os.Open(treePath(a, "big"))
	must(t, err)
	must(t, writeRandom(staged, io.MultiReader(strings.NewReader("x"), f), size+1))
	must(t, f.Close())
	rev := waitIdle(t, ctx, c).HeadRevision
	start, used = time.Now(), clusterCPU(t, c)
	must(t, os.Rename(staged, treePath(a, "big")))
	for _, n := range c.Nodes { // A node that has not seen the new revision yet would report itself idle.
		must(t, harness.Until(ctx, "the next revision", func() error {
			f, err := n.Folder(ctx, folderName)
			if err == nil && f.HeadRevision <= rev {
				err = fmt.Errorf("head %d", f.HeadRevision)
			}
			return err
		}))
	}
	must(t, waitFileCount(ctx, c, 1))
	rep.add("one byte inserted, wall", "s", time.Since(start).Seconds())
	rep.add("one byte inserted, CPU of three daemons", "s", (clusterCPU(t, c) - used).Seconds())
	second := received() - first
	rep.add("one byte inserted, bytes received by both", "bytes", float64(second))
	if second == 0 {
		t.Error("one byte inserted: nothing was received, so this measured nothing")
	}
	part := float64(second) / 2 / size
	rep.add("one byte inserted, part of the file for each", "", part)
	if part >= maxInsertPart {
		t.Errorf("one byte inserted: %.4f of the file on the wire, bound %.2f", part, maxInsertPart)
	}
	must(t, harness.WaitTree(ctx, snapshot(t, a), c.Nodes...))
	rep.addPeakRSS(c)
	rep.print()
}

// TestMeasureLargeFile measures peak RSS while syncing a sparse 12 GiB file.
func TestMeasureLargeFile(t *testing.T) {
	testutil.SkipUnlessLong(t)
	const (
		size = 12 << 30
		data = 2 << 30 // random, spread over the file in 64 MiB pieces
		unit = 64 << 20
	)
	ctx := testContext(t, 60*time.Minute)
	c := startCluster(t, ctx, 2, withoutProxies)
	a := c.Nodes[0]
	staged := filepath.Join(filepath.Dir(a.Tree), "staged")
	f, err := os.Create(staged)
	must(t, err)
	must(t, f.Truncate(size))
	for i := range int64(data / unit) {
		_, err := io.CopyN(io.NewOffsetWriter(f, i*(size/(data/unit))+12345), rand.Reader, unit)
		must(t, err)
	}
	must(t, f.Sync())
	must(t, f.Close())
	rep := &report{t: t}
	start, used := time.Now(), clusterCPU(t, c)
	must(t, os.Rename(staged, treePath(a, "large")))
	must(t, waitFileCount(ctx, c, 1))
	rep.add("12 GiB, 2 of them data, to one other, wall", "s", time.Since(start).Seconds())
	rep.add("12 GiB, CPU of two daemons", "s", (clusterCPU(t, c) - used).Seconds())
	b, err := c.Nodes[1].Folder(ctx, folderName)
	must(t, err)
	rep.add("12 GiB, bytes received", "bytes", float64(b.WireBytesReceived))
	rep.addPeakRSS(c)
	must(t, harness.WaitTree(ctx, snapshot(t, a), c.Nodes[1]))
	rep.addPeakRSS(c)
	rep.print()
}

// TestMeasureLatency measures how long a new 4 KiB file in a large folder takes to appear on a
// follower.
func TestMeasureLatency(t *testing.T) {
	testutil.SkipUnlessLong(t)
	const trials = 20
	ctx := testContext(t, 20*time.Minute)
	c := startCluster(t, ctx, 3, withoutProxies)
	src := sourceTree(t)
	tree, err := harness.Snapshot(src)
	must(t, err)
	files := uint64(len(tree.Find(func(_ string, e harness.Entry) bool { return e.Kind == "file" })))
	if _, err := harness.CopyTree(c.Nodes[0].Tree, src); err != nil {
		t.Fatal(err)
	}
	must(t, waitFileCount(ctx, c, files))
	must(t, c.WaitVoters(ctx, 3))
	leader := c.Leader(ctx)
	var reader, author *harness.Node // the two followers
	for _, n := range c.Nodes {
		if n != leader {
			author, reader = reader, n
		}
	}
	rep := &report{t: t}
	for _, w := range []struct {
		name string
		n    *harness.Node
	}{{"written on the other follower", author}, {"written on the leader", leader}} {
		var took []time.Duration
		for i := range trials {
			content := make([]byte, 4096)
			if _, err := rand.Read(content); err != nil {
				t.Fatal(err)
			}
			name := fmt.Sprintf("net/trial-%s-%d", w.n.Name, i)
			start := time.Now()
			must(t, os.WriteFile(treePath(w.n, name), content, 0o644))
			for {
				if got, err := os.ReadFile(treePath(reader, name)); err == nil && string(got) == string(content) {
					break
				}
				if time.Since(start) > 30*time.Second {
					t.Fatalf("trial %d: file still missing after %s", i, time.Since(start))
				}
				time.Sleep(200 * time.Microsecond) // the resolution of the measurement
			}
			took = append(took, time.Since(start))
			waitIdle(t, ctx, c) // trials do not overlap
		}
		slices.Sort(took)
		ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
		rep.add("one new 4 KiB file, "+w.name+", median", "ms", ms(median(took)))
		rep.add("one new 4 KiB file, "+w.name+", p95", "ms", ms(took[trials*95/100-1]))
		if m := median(took); m > maxLatency {
			t.Errorf("%s: median %s, bound %s", w.name, m, maxLatency)
		}
	}
	rep.addPeakRSS(c)
	rep.print()
}
