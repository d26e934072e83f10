package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Limits for TestMeasureHistory.
const (
	maxHistoryStart = 3 * time.Second
	maxHistoryRSS   = 300 << 20
	// maxGrowth is the allowed slowdown of a query on a history ten times as large.
	maxGrowth = 2.0
)

// historyVersions is how many versions each path has.
const historyVersions = 10

// staticDir is a directory that only the first revision changes.
const staticDir = "still"

// historyNode is a node with a large synthetic history. Each revision changes 1,000 files in
// ten directories.
type historyNode struct {
	*harness.Node
	dirs int
	head uint64
	mid  api.LogCommit // revision head/2
	last api.LogCommit // the fifth newest revision
}

// TestMeasureHistory checks that the time of a history query depends on the size of its result
// rather than of the history. It compares folders of 10,000 and 100,000 paths.
func TestMeasureHistory(t *testing.T) {
	testutil.SkipUnlessLong(t)
	binary := os.Getenv("LOCKSTEP_BINARY")
	if binary == "" {
		binary = filepath.Join(t.TempDir(), "lockstep")
		if out, err := exec.Command("go", "build", "-o", binary, "../../cli/lockstep").CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	small, large := newHistoryNode(t, binary, 100), newHistoryNode(t, binary, 1000)
	for _, x := range []*historyNode{small, large} {
		x.subscribe(t)
		x.measureStartup(t)
	}
	// Interleave the queries, so that background load affects them equally.
	const rounds = 41
	times := make(map[string]*[2][]time.Duration)
	for round := range rounds {
		for _, q := range historyQueries {
			if q.items == 0 && round%8 != 0 {
				continue // this query is about 100 times slower
			}
			if times[q.name] == nil {
				times[q.name] = new([2][]time.Duration)
			}
			for i, x := range []*historyNode{small, large} {
				start := time.Now()
				n, err := q.run(t.Context(), x)
				times[q.name][i] = append(times[q.name][i], time.Since(start))
				if want := cmp.Or(q.items, x.dirs*101+1); err != nil || n != want {
					t.Fatalf("%s: %d items, want %d: %v", q.name, n, want, err)
				}
			}
		}
	}
	t.Logf("%-40s %10s %10s", fmt.Sprint("median of ", rounds), "10,000", "100,000 paths")
	for _, q := range historyQueries {
		both := times[q.name]
		slices.Sort(both[0])
		slices.Sort(both[1])
		a, b := both[0][len(both[0])/2], both[1][len(both[1])/2]
		t.Logf("%-40s %10s %10s", q.name, a.Round(time.Microsecond), b.Round(time.Microsecond))
		if q.items == 0 {
			a *= time.Duration(large.dirs / small.dirs) // compare the time per path
		}
		if float64(b) > maxGrowth*float64(a) {
			t.Errorf("%s takes %.1f times as long with ten times the history", q.name, float64(b)/float64(a))
		}
	}
}

// subscribe writes the latest versions to disk and starts syncing the folder.
func (x *historyNode) subscribe(t *testing.T) {
	t.Helper()
	if err := os.MkdirAll(filepath.Join(x.Tree, staticDir), 0o755); err != nil {
		t.Fatal(err)
	}
	for d := range x.dirs {
		if err := os.MkdirAll(filepath.Join(x.Tree, string(historyDir(d))), 0o755); err != nil {
			t.Fatal(err)
		}
		for k := range 100 {
			p, e, text := historyFile(d, k, historyVersions-1)
			name := filepath.Join(x.Tree, string(p))
			if err := errors.Join(os.WriteFile(name, text, 0o644), os.Chtimes(name, time.Time{}, e.ModTime.Time())); err != nil {
				t.Fatal(err)
			}
		}
	}
	if _, err := api.OpFolderAdd.Call(t.Context(), x.Client(), api.FolderAddRequest{Path: api.RawPath(x.Tree), Name: "docs"}); err != nil {
		t.Fatal(err)
	}
	r, err := api.OpWait.Call(t.Context(), x.Client(), api.WaitRequest{Folder: "docs", Timeout: 5 * time.Minute})
	if err != nil || len(r.Folders) != 1 || r.Folders[0].Revision != x.head {
		t.Fatalf("%+v, %v: want the head unchanged at revision %d", r, err, x.head)
	}
}

// measureStartup restarts the daemon and checks its startup time and memory use.
func (x *historyNode) measureStartup(t *testing.T) {
	var starts, cpu []time.Duration
	var peak int64
	for range 5 {
		if err := x.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		before, err := x.Usage()
		if err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		if err := x.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		starts = append(starts, time.Since(start))
		u, err := x.Usage()
		if err != nil {
			t.Fatal(err)
		}
		cpu = append(cpu, u.CPU-before.CPU)
		// Include the initial scan in the peak memory.
		if _, err := api.OpWait.Call(t.Context(), x.Client(), api.WaitRequest{Folder: "docs", Timeout: 5 * time.Minute}); err != nil {
			t.Fatal(err)
		}
		if u, err = x.Usage(); err != nil {
			t.Fatal(err)
		}
		peak = max(peak, u.PeakRSS)
	}
	slices.Sort(starts)
	slices.Sort(cpu)
	t.Logf("%d files, %d revisions: start %s (CPU %s; medians of 5), peak RSS until in sync %d MiB", x.dirs*100, x.head,
		starts[2].Round(time.Millisecond), cpu[2].Round(time.Millisecond), peak>>20)
	if starts[2] > maxHistoryStart || peak > maxHistoryRSS {
		t.Errorf("want a start in %s and at most %d MiB", maxHistoryStart, maxHistoryRSS>>20)
	}
}

var historyQueries = []struct {
	name  string
	items int // 0: all paths of the folder
	run   func(context.Context, *historyNode) (int, error)
}{
	{"log of a path", historyVersions, func(ctx context.Context, x *historyNode) (int, error) {
		return x.log(ctx, api.LogRequest{Target: docs("d0042/f07")})
	}},
	{"log of the folder, 20 newest", 20, func(ctx context.Context, x *historyNode) (int, error) {
		return x.log(ctx, api.LogRequest{Target: docs(""), Limit: 20})
	}},
	{"log of the folder since the 5th newest", 5, func(ctx context.Context, x *historyNode) (int, error) {
		return x.log(ctx, api.LogRequest{Target: docs(""), Since: x.last.Time})
	}},
	{"log of a directory, 20 newest", 20, func(ctx context.Context, x *historyNode) (int, error) {
		return x.log(ctx, api.LogRequest{Target: docs("d0042"), Limit: 20})
	}},
	{"log of a directory of the first revision", 1, func(ctx context.Context, x *historyNode) (int, error) {
		return x.log(ctx, api.LogRequest{Target: docs(staticDir)})
	}},
	{"a directory of 100 at a revision", 101, func(ctx context.Context, x *historyNode) (int, error) {
		return x.tree(ctx, "d0042", number(x.head/2))
	}},
	{"the whole folder at a revision", 0, func(ctx context.Context, x *historyNode) (int, error) {
		return x.tree(ctx, "", number(x.head/2))
	}},
	{"diff of two neighbours, 1,000 paths", 1000, func(ctx context.Context, x *historyNode) (int, error) {
		return x.diff(ctx, "", x.head/2, x.head/2+1)
	}},
	{"diff of a directory of 100, first to last", 100, func(ctx context.Context, x *historyNode) (int, error) {
		return x.diff(ctx, "d0042", x.head/historyVersions+1, x.head) // the first revision with all files
	}},
	{"a file at a tag", 1, func(ctx context.Context, x *historyNode) (int, error) {
		return x.tree(ctx, "d0042/f07", api.Rev{Kind: api.RevTag, Text: "t5"})
	}},
	{"a file at a time", 1, func(ctx context.Context, x *historyNode) (int, error) {
		return x.tree(ctx, "d0042/f07", api.Rev{Kind: api.RevTime, Time: x.mid.Time})
	}},
}

func (x *historyNode) log(ctx context.Context, r api.LogRequest) (n int, err error) {
	_, err = api.OpLog.Call(ctx, x.Client(), r, func(api.LogEntry) error { n++; return nil })
	return n, err
}

func (x *historyNode) tree(ctx context.Context, path string, r api.Rev) (n int, err error) {
	err = api.OpTree.Call(ctx, x.Client(), api.TreeRequest{Target: docs(path), Rev: r}, func(it api.TreeItem) error {
		if it.Info == nil {
			n++
		}
		return nil
	})
	return n, err
}

func (x *historyNode) diff(ctx context.Context, path string, old, next uint64) (n int, err error) {
	r := api.DiffRequest{Old: docs(path), New: docs(path), OldRev: number(old), NewRev: number(next)}
	err = api.OpDiff.Call(ctx, x.Client(), r, func(it api.DiffItem) error {
		if it.Change != nil {
			n++
		}
		return nil
	})
	return n, err
}

// newHistoryNode creates a node whose folder "docs" has dirs directories of 100 files. Each
// revision that creates files is tagged.
func newHistoryNode(t *testing.T, binary string, dirs int) *historyNode {
	t.Helper()
	c, err := harness.New(harness.Options{Binary: binary, Dir: t.TempDir(), Direct: true, LogLevel: "warn"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	x := &historyNode{dirs: dirs}
	if x.Node, err = c.Add(t.Context(), "a"); err == nil {
		err = x.Stop(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	x.write(t)
	t.Logf("%d paths: %d revisions written in %s", dirs*100, x.head, time.Since(start).Round(time.Second))
	if err := x.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	for r, to := range map[uint64]*api.LogCommit{x.head / 2: &x.mid, x.head - 4: &x.last} {
		err := api.OpShow.Call(t.Context(), x.Client(), api.ShowRequest{Target: docs(""), Rev: number(r)}, func(it api.ShowItem) error {
			if it.Commit != nil {
				*to = it.Commit.LogCommit
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return x
}

// write runs the node in this process and proposes the whole history.
func (x *historyNode) write(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	created, ready, results := make(chan *node, 1), make(chan string, 1), make(chan error, 1)
	go func() {
		results <- Run(ctx, RunOptions{Home: x.Home, beforeRun: func(n *node) { created <- n }, Ready: func(a string) { ready <- a }})
	}()
	defer func() {
		cancel()
		if err := <-results; err != nil {
			t.Error(err)
		}
	}()
	select {
	case <-ready:
	case err := <-results:
		t.Fatal(err)
	}
	n, f := <-created, id.NewFolder()
	if out, err := n.proposer.Do(ctx, command.FolderCmd{Op: command.FolderCreate, ID: f, Name: "docs"}); err != nil || out.Kind != meta.Accepted {
		t.Fatal(out, err)
	}
	propose := func(count int, nth func(i int, acked id.Sequence) command.Command) {
		v := n.machine.View()
		lane, err := v.Lane(n.self, f)
		v.Close()
		if err != nil {
			t.Fatal(err)
		}
		outs, err := n.proposer.Series(ctx, f, count, func(i int, _ id.Sequence) command.Command { return nth(i, lane.Last) })
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range outs {
			if o.Kind == meta.Refused {
				t.Fatal(o.Reason)
			}
			x.head = max(x.head, uint64(o.Revision))
		}
	}
	propose(1, func(_ int, acked id.Sequence) command.Command {
		edit, dir := pathedit.New(nil, "directories"), entry.Entry{Kind: entry.Dir, Attributes: entry.Attributes{Mode: 0o755}}
		edit.Put(staticDir, dir)
		for d := range x.dirs {
			edit.Put(historyDir(d), dir)
		}
		return command.CommitCmd{Folder: f, Origin: command.OriginEdit, Acked: acked, Changes: edit.Changes()}
	})
	for version := range historyVersions {
		for d := 0; d < x.dirs; d += 100 {
			propose(10, func(i int, acked id.Sequence) command.Command {
				v := n.machine.View()
				defer v.Close()
				edit := pathedit.New(v.In(f).Entries(), fmt.Sprint(version, d, i))
				for k := range 1000 {
					p, e, _ := historyFile(d+10*i+k/100, k%100, version)
					edit.Put(p, e.At(entry.Location{}))
				}
				return command.CommitCmd{Folder: f, Origin: command.OriginEdit, Acked: acked, Changes: edit.Changes()}
			})
		}
	}
	propose(x.dirs/10, func(i int, _ id.Sequence) command.Command {
		return command.TagCmd{Folder: f, Name: fmt.Sprint("t", i), Revision: id.Revision(i + 2)}
	})
}

func historyDir(d int) id.Path { return id.Path(fmt.Sprintf("d%04d", d)) }

// historyFile returns the path, entry and content of one version of a file.
func historyFile(dir, file, version int) (id.Path, entry.Entry, []byte) {
	p := historyDir(dir).Join(fmt.Sprintf("f%02d", file))
	text := fmt.Appendf(nil, "%s %d\n", p, version)
	return p, entry.Entry{
		Kind:       entry.File,
		Content:    entry.Content{Size: int64(len(text)), Hash: id.Sum(text)},
		Attributes: entry.Attributes{Mode: 0o644, ModTime: filetime.Unix(0, 1_700_000_000_000_000_000+int64(version))},
	}, text
}
