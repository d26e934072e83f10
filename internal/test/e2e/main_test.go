package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// folderName is the folder that test clusters share.
const folderName = "docs"

// binary is the path of the lockstep executable under test.
var binary string

func TestMain(m *testing.M) {
	testutil.DefaultToSmokeTests("^(TestUpAndJoin|TestSyncFileTypesAndAttributes|TestResolveConflicts|TestUndo)$")
	os.Setenv("LOCKSTEP_NOTIFICATIONS", "off") // for daemons that the harness does not start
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
		build := exec.Command("go", "build", "-ldflags=-s -w", "-o", binary, "../../../cli/lockstep")
		build.Env = append(os.Environ(), "CGO_ENABLED=0") // Link statically so that injected read errors cannot hit the dynamic loader.
		if out, err := build.CombinedOutput(); err != nil {
			fmt.Fprintf(os.Stderr, "build lockstep: %v\n%s", err, out)
			return 1
		}
		return m.Run()
	}())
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
func testContext(t *testing.T, d time.Duration) context.Context {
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
		if err := waitSharesExit(c); err != nil {
			t.Error(err)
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

// waitSharesExit waits for the processes of accepted shares, which still write to their homes after their
// daemon has been killed.
func waitSharesExit(c *harness.Cluster) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return harness.Until(ctx, "the processes of shares to exit", func() error {
		for _, n := range c.Nodes {
			dir := filepath.Join(n.Home, home.SharesDir)
			shares, _ := os.ReadDir(dir) // Most nodes have none.
			for _, share := range shares {
				if locked, _ := home.Dir(filepath.Join(dir, share.Name())).Locked(); locked {
					return fmt.Errorf("share %s on %s is running", share.Name(), n.Name)
				}
			}
		}
		return nil
	})
}

// startCluster starts n nodes named a, b, c and so on that sync the test folder. With three or
// more nodes it waits for three voters. With fewer, a is the only voter.
func startCluster(t *testing.T, ctx context.Context, n int, change ...func(*harness.Options)) *harness.Cluster {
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

func requireRoot(t *testing.T) {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("needs root to mount filesystems")
	}
}

// requirePrograms skips the test unless all the programs are installed.
func requirePrograms(t *testing.T, programs ...string) {
	t.Helper()
	for _, p := range programs {
		if _, err := exec.LookPath(p); err != nil {
			t.Skipf("%s is not installed", p)
		}
	}
}

// scaleLong returns full if LOCKSTEP_LONG is set, and short otherwise.
func scaleLong(short, full int) int {
	if os.Getenv("LOCKSTEP_LONG") != "" {
		return full
	}
	return short
}

// withoutProxies disables the proxies and most logging, which would distort measurements.
func withoutProxies(o *harness.Options) { o.Direct, o.LogLevel = true, "warn" }
