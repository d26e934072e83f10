package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// folderName is the folder that test clusters share.
const folderName = "docs"

// binary is the path of the lockstep executable under test.
var binary string

func TestMain(m *testing.M) {
	flag.Parse()
	if f := flag.Lookup("test.parallel"); f.Value.String() == f.DefValue {
		// The tests spend much of their time waiting for elections and timeouts.
		if err := flag.Set(f.Name, strconv.Itoa(2*runtime.GOMAXPROCS(0))); err != nil {
			panic(err)
		}
	}
	os.Exit(func() int {
		if binary = os.Getenv("LOCKSTEP_BINARY"); binary != "" {
			return m.Run()
		}
		dir, err := os.MkdirTemp("", "lockstep-e2e-")
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		defer os.RemoveAll(dir)
		binary = filepath.Join(dir, "lockstep")
		build := exec.Command("go", "build", "-o", binary, "../../cli/lockstep")
		build.Env = append(os.Environ(), "CGO_ENABLED=0") // Link statically so that injected read errors cannot hit the dynamic loader.
		if out, err := build.CombinedOutput(); err != nil {
			fmt.Fprintf(os.Stderr, "build lockstep: %v\n%s", err, out)
			return 1
		}
		return m.Run()
	}())
}

func long(t *testing.T) {
	t.Helper()
	if os.Getenv("LOCKSTEP_LONG") == "" {
		t.Skip("SKIPPED: a long test; set LOCKSTEP_LONG=1 to run it")
	}
}

// envInt returns the positive integer in an environment variable, or def if it is unset.
func envInt(t *testing.T, name string, def int) int {
	t.Helper()
	s := os.Getenv(name)
	if s == "" {
		return def
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 1 {
		t.Fatalf("%s=%q: want a positive integer", name, s)
	}
	return n
}

// testContext returns a context that is cancelled after d or when the test finishes.
func within(t *testing.T, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// newCluster returns an empty cluster that is removed when the test finishes. If the test
// fails, it prints the end of each node's log.
func newCluster(t *testing.T, change ...func(*harness.Options)) *harness.Cluster {
	t.Helper()
	dir, err := os.MkdirTemp("", "lockstep-e2e-")
	if err != nil {
		t.Fatal(err)
	}
	o := harness.Options{Binary: binary, Dir: dir, LogLevel: os.Getenv("LOCKSTEP_LOG")}
	for _, f := range change {
		f(&o)
	}
	c, err := harness.New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Errorf("close the cluster: %v", err)
		}
		if t.Failed() {
			for _, n := range c.Nodes {
				t.Logf("log tail of %s:\n%s", n.Name, n.Tail(30))
			}
			if keep := os.Getenv("LOCKSTEP_KEEP"); keep != "" {
				to := filepath.Join(keep, strings.ReplaceAll(t.Name(), "/", "_"))
				if err := os.Rename(dir, to); err == nil {
					t.Logf("cluster directory saved as %s", to)
					return
				}
			}
		}
		if err := exec.Command("chmod", "-R", "u+rwX", dir).Run(); err != nil {
			t.Logf("chmod %s: %v", dir, err)
		}
		if err := os.RemoveAll(dir); err != nil {
			t.Errorf("clean up: %v", err)
		}
	})
	return c
}

// startCluster starts n nodes named a, b, c and so on that sync the test folder. With three or
// more nodes it waits for three voters. With fewer, a is the only voter.
func shared(t *testing.T, ctx context.Context, n int, change ...func(*harness.Options)) *harness.Cluster {
	t.Helper()
	c := newCluster(t, change...)
	for i := range n {
		if _, err := c.Add(ctx, string(rune('a'+i))); err != nil {
			t.Fatal(err)
		}
	}
	if n >= 3 {
		must(t, c.WaitVoters(ctx, 3))
	}
	must(t, c.Share(ctx, folderName))
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// writeFile writes a file in n's tree, creating parent directories as needed.
func writeFile(t *testing.T, n *harness.Node, path string, content []byte) {
	t.Helper()
	full := at(n, path)
	must(t, os.MkdirAll(filepath.Dir(full), 0o755))
	must(t, os.WriteFile(full, content, 0o644))
}

func at(n *harness.Node, path string) string { return filepath.Join(n.Tree, filepath.FromSlash(path)) }

// snapshot returns the current contents of n's tree.
func snapshot(t *testing.T, n *harness.Node) harness.Tree {
	t.Helper()
	tree, err := harness.Snapshot(n.Tree)
	must(t, err)
	return tree
}

// waitSynced waits until every node's tree equals the current tree of n.
func everywhere(t *testing.T, ctx context.Context, c *harness.Cluster, n *harness.Node) {
	t.Helper()
	must(t, harness.WaitTree(ctx, snapshot(t, n), c.Nodes...))
}

// waitIdle waits until all nodes report the same head and no pending work, and returns the
// first node's status. It does not compare the trees.
func settled(t *testing.T, ctx context.Context, c *harness.Cluster) (head control.FolderStatus) {
	t.Helper()
	must(t, harness.Until(ctx, "all nodes to be idle at the same head", func() (err error) {
		head, err = oneHead(ctx, c)
		return err
	}))
	return head
}

// waitLeader waits until the cluster has a leader and returns it.
func leads(t *testing.T, ctx context.Context, c *harness.Cluster) (leader *harness.Node) {
	t.Helper()
	must(t, harness.Until(ctx, "a leader", func() error {
		if leader = c.Leader(ctx); leader == nil {
			return errors.New("none")
		}
		return nil
	}))
	return leader
}

// commonHead returns the first node's folder status, or an error unless all nodes are idle at
// the same head.
func oneHead(ctx context.Context, c *harness.Cluster) (head control.FolderStatus, err error) {
	for _, n := range c.Nodes {
		f, err := n.Folder(ctx, folderName)
		if err != nil {
			return head, err
		}
		if head.Name == "" {
			head = f
		}
		if f.HeadRevision != head.HeadRevision || f.AppliedRevision != f.HeadRevision || f.LocalChanges+f.PendingFiles != 0 {
			return head, fmt.Errorf("%s: head %d, on disk %d, local %d, pending %d; %s's head is %d", n.Name, f.HeadRevision,
				f.AppliedRevision, f.LocalChanges, f.PendingFiles, c.Nodes[0].Name, head.HeadRevision)
		}
		if f.HistoryHash != head.HistoryHash {
			return head, fmt.Errorf("history hash %s on %s, %s on %s", head.HistoryHash, c.Nodes[0].Name, f.HistoryHash, n.Name)
		}
	}
	return head, nil
}

// lockstep runs a command on n and checks its exit code. It retries `wait` once if a peer
// appeared to go offline, which can happen when the test machine stalls.
func lockstep(t *testing.T, ctx context.Context, n *harness.Node, code int, args ...string) harness.Result {
	t.Helper()
	r, err := n.Run(ctx, args...)
	if err == nil && r.Code == 0 && args[0] == "wait" && strings.Contains(r.Stderr, "went offline meanwhile") {
		t.Logf("retrying after: %s", r.Stderr)
		r, err = n.Run(ctx, args...)
	}
	if err != nil {
		t.Fatalf("lockstep %q: %v", args, err)
	}
	if r.Code != code {
		t.Fatalf("lockstep %q: exit %d, want %d\nstdout: %s\nstderr: %s", args, r.Code, code, r.Stdout, r.Stderr)
	}
	return r
}

// conflicts lists a node's conflicts.
func conflicts(t *testing.T, ctx context.Context, n *harness.Node, args ...string) []control.Conflict {
	t.Helper()
	return decode[[]control.Conflict](t, lockstep(t, ctx, n, 0, append([]string{"conflicts", "ls", "--json"}, args...)...).Stdout)
}

// versions lists a path's versions, newest first.
func versions(t *testing.T, ctx context.Context, n *harness.Node, path string) []control.LogVersion {
	t.Helper()
	return decode[[]control.LogVersion](t, lockstep(t, ctx, n, 0, "log", folderName+":"+path, "--json").Stdout)
}

func decode[T any](t *testing.T, s string) (v T) {
	t.Helper()
	if err := json.Unmarshal([]byte(s), &v); err != nil {
		t.Fatalf("decode %q: %v", s, err)
	}
	return v
}

// hexSum returns the content hash in the form printed by `log --json`.
func hexSum(content []byte) string { return fmt.Sprintf("%x", harness.Sum(content)) }
