package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster/rejoin"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

const alertRules = "../../../packaging/prometheus/lockstep.rules.yml"

// enableMonitoring configures n for its next start, and returns the base URL of its metrics. The
// notify_command appends its input to a file named after the event, and then runs script.
func enableMonitoring(t *testing.T, n *harness.Node, script string) string {
	t.Helper()
	addr := freeAddress(t)
	settings := fmt.Appendf(nil, "metrics_listen = %q\nnotify_command = ['sh', '-c', %q]\nnotify_timeout = '1h'\n",
		addr, `cat >>"../$LOCKSTEP_EVENT.json"; `+script)
	must(t, os.WriteFile(home.Dir(n.Home).SettingsFile(), settings, 0o600))
	return "http://" + addr
}

// notified returns the notifications of one kind that n has sent, one per line.
func notified(n *harness.Node, event string) string {
	data, _ := os.ReadFile(filepath.Join(n.Home, "..", event+".json"))
	return string(data[:strings.LastIndexByte(string(data), '\n')+1])
}

func waitNotified(t *testing.T, ctx context.Context, n *harness.Node, event, text string) {
	t.Helper()
	must(t, harness.Until(ctx, "a notification with "+text, func() error {
		if got := notified(n, event); !strings.Contains(got, text) {
			return fmt.Errorf("got %q", got)
		}
		return nil
	}))
}

// waitScrape waits until url returns the given status code and lines, and returns the body.
func waitScrape(t *testing.T, ctx context.Context, url string, code int, lines ...string) (body string) {
	t.Helper()
	must(t, harness.Until(ctx, url, func() error {
		resp, err := (&http.Client{Timeout: time.Minute}).Get(url)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		data, err := io.ReadAll(resp.Body)
		body = string(data)
		for _, line := range lines {
			if resp.StatusCode != code || !strings.Contains("\n"+body, "\n"+line+"\n") {
				return fmt.Errorf("want %d and %q, got %s:\n%s", code, line, resp.Status, body)
			}
		}
		return err
	}))
	return body
}

func TestMonitorMetrics(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, time.Minute)
	c := startCluster(t, ctx, 1)
	a := c.Nodes[0]
	url := enableMonitoring(t, a, "")
	writeFile(t, a, "secret-name", []byte("12345"))
	restartAll(t, ctx, c)
	waitScrape(t, ctx, url+"/healthz", 200, "ok")
	waitScrape(t, ctx, url+"/v1/status", 404, "404 page not found")
	body := waitScrape(t, ctx, url+"/metrics", 200, "lockstep_healthy 1", "lockstep_is_leader 1",
		`lockstep_member_online{member="a"} 1`, `lockstep_folder_in_sync{folder="docs"} 1`, `lockstep_folder_size_bytes{folder="docs"} 5`)
	if strings.Contains(body, "secret-name") || strings.Contains(body, filepath.Dir(a.Home)) {
		t.Errorf("the metrics reveal a path:\n%s", body)
	}

	rules, err := os.ReadFile(alertRules)
	must(t, err)
	guide, err := os.ReadFile("../../../docs/reference/monitoring.md")
	must(t, err)
	metric := regexp.MustCompile(`\blockstep_\w+`)
	for _, name := range metric.FindAllString(string(rules), -1) {
		if !strings.Contains(body, "# TYPE "+name+" ") {
			t.Errorf("the alert rules use %s, which does not exist", name)
		}
	}
	for _, name := range metric.FindAllString(body, -1) {
		if !strings.Contains(string(guide), "`"+strings.TrimPrefix(name, "lockstep_")+"`") {
			t.Errorf("%s is not documented", name)
		}
	}
	t.Run("promtool", func(t *testing.T) {
		requirePrograms(t, "promtool")
		for _, args := range [][]string{{"check", "metrics"}, {"check", "rules", alertRules}} {
			cmd := exec.CommandContext(ctx, "promtool", args...)
			cmd.Stdin = strings.NewReader(body)
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%s: %v\n%s", cmd, err, out)
			}
		}
	})
}

func TestMonitorRejoiningNode(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	requirePrograms(t, "sh")
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	must(t, c.Stop(ctx))
	url := enableMonitoring(t, b, "")
	must(t, b.Start(ctx))
	waitScrape(t, ctx, url+"/healthz", 503, "no_quorum")

	must(t, b.Stop(ctx))
	_, err := rejoin.Begin(home.Dir(b.Home), "its Raft log was corrupt")
	must(t, errors.Join(err, b.Start(ctx)))
	waitScrape(t, ctx, url+"/healthz", 503, "halted")
	loginWebAPI(t, ctx, b).call(200, "status", "{}", `"halted":true`)
	body := waitScrape(t, ctx, url+"/metrics", 200, "lockstep_healthy 0", "lockstep_halted 1", `lockstep_folder_in_sync{folder="docs"} 0`)
	if strings.Contains(body, "lockstep_folder_open_conflicts") {
		t.Error("a halted node reports a number of conflicts, which it cannot know")
	}
	waitNotified(t, ctx, b, "error", "its Raft log was corrupt")

	must(t, a.Start(ctx))
	waitScrape(t, ctx, url+"/metrics", 200, "lockstep_healthy 1", "lockstep_halted 0", `lockstep_folder_in_sync{folder="docs"} 1`)
}

// Conflicts are combined into few notifications, and are not repeated after a restart.
func TestMonitorConflicts(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	requirePrograms(t, "sh")
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	enableMonitoring(t, b, "")
	total := 0
	for _, count := range []int{1000, 1} {
		lockstep(t, ctx, b, 0, "wait", "--timeout", "2m")
		must(t, b.Stop(ctx))
		for range count {
			total++
			writeFile(t, a, fmt.Sprint("file", total), []byte("a"))
			writeFile(t, b, fmt.Sprint("file", total), []byte("b"))
		}
		lockstep(t, ctx, a, 0, "wait", "--timeout", "2m")
		must(t, b.Start(ctx))
		must(t, harness.Until(ctx, "the conflicts to be recorded as reported", func() error {
			saved, err := os.ReadFile(home.Dir(b.Home).Path(home.NotifiedFile))
			if err == nil && !strings.Contains(string(saved), fmt.Sprintf(`"number": %d,`, total)) {
				err = fmt.Errorf("got %s", saved)
			}
			return err
		}))
		runs, reported := 0, 0
		for line := range strings.Lines(notified(b, "conflict")) {
			runs++
			reported += decode[struct{ Count int }](t, line).Count
		}
		t.Logf("%d runs reported %d conflicts", runs, reported)
		if reported != total || runs > 20 { // the test's time limit allows no more runs
			t.Fatalf("want %d conflicts in at most 20 runs", total)
		}
	}
	waitNotified(t, ctx, b, "conflict", `"path":"file1001"`)
}

// A held deletion is reported. A command that hangs blocks neither syncing nor shutdown.
func TestMonitorHeldDeletion(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	requirePrograms(t, "sh")
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	a := c.Nodes[0]
	for i := range 60 {
		writeFile(t, a, fmt.Sprint("dir/", i), []byte("text"))
	}
	waitSynced(t, ctx, c, a)
	must(t, a.Stop(ctx))
	url := enableMonitoring(t, a, "sleep 600")
	must(t, errors.Join(os.RemoveAll(treePath(a, "dir")), a.Start(ctx)))
	waitNotified(t, ctx, a, "held", `"count":60`)
	waitScrape(t, ctx, url+"/metrics", 200, "lockstep_healthy 1",
		`lockstep_folder_held_deletions{folder="docs"} 60`, `lockstep_folder_in_sync{folder="docs"} 0`)
	lockstep(t, ctx, a, 0, "folder", "allow", folderName)
	waitSynced(t, ctx, c, a)

	must(t, a.Stop(ctx))
	root := treePath(a, "")
	must(t, errors.Join(os.Rename(root, root+".moved"), a.Start(ctx)))
	waitScrape(t, ctx, url+"/healthz", 503, "folder_halted")
	waitNotified(t, ctx, a, "error", "docs: halted")
	must(t, a.Stop(ctx))
}

func TestMonitorStartupFailures(t *testing.T) {
	requirePrograms(t, "sh")
	t.Parallel()
	ctx := testContext(t, time.Minute)
	a, err := newCluster(t).NewNode("a")
	must(t, err)
	must(t, a.Init(ctx, "init"))
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer busy.Close()
	for _, key := range []string{"metrics_listen", "listen", "listen"} {
		settings := fmt.Appendf(nil, "%s = %q\nnotify_command = ['sh', '-c', 'cat >>../error.json']\n", key, busy.Addr())
		must(t, os.WriteFile(home.Dir(a.Home).SettingsFile(), settings, 0o600))
		checkFails(t, ctx, a, 1, []string{key, "config.toml"}, "daemon")
	}
	if got := notified(a, "error"); strings.Count(got, "\n") != 2 || !strings.Contains(got, "the daemon has stopped") {
		t.Errorf("want one notification for each distinct error, got:\n%s", got)
	}
}
