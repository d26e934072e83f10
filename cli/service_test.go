package cli

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/node"
)

// The units are well formed and, if systemd-analyze is installed, pass its verification.
func TestSystemdUnits(t *testing.T) {
	t.Parallel()
	analyze, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Logf("systemd-analyze is not installed; checking syntax only")
	}
	for _, kind := range []string{"--user", "--system"} {
		w := newFixture(t)
		w.env["LOCKSTEP_HOME"] = filepath.Join(t.TempDir(), `a "home" of 100% $SHELL`)
		text := w.run(t, 0, "service", "print", kind)
		checkUnit(t, text)
		if !strings.Contains(text, `a \"home\" of 100%% $$SHELL" daemon`) {
			t.Errorf("%s: the home is not quoted: %s", kind, text)
		}
		if analyze == "" {
			continue
		}
		path := filepath.Join(t.TempDir(), "lockstep.service")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(analyze, "verify", "--man=no", kind, path)
		cmd.Env = append(os.Environ(), "XDG_RUNTIME_DIR="+t.TempDir())
		if out, err := cmd.CombinedOutput(); err != nil || strings.Contains(string(out), "lockstep.service") {
			t.Errorf("systemd-analyze verify %s: %v\n%s", kind, err, out)
		}
	}
}

// unitKeys lists the expected keys by section. systemd would ignore a misspelled key.
var unitKeys = map[string]string{
	"Unit": "Description Documentation Wants After",
	"Service": "Type ExecStart User Restart RestartSec OOMPolicy TimeoutStartSec TimeoutStopSec WatchdogSec LimitNOFILE NoNewPrivileges " +
		"LockPersonality MemoryDenyWriteExecute RestrictRealtime RestrictNamespaces RestrictAddressFamilies SystemCallArchitectures",
	"Install": "WantedBy",
}

func checkUnit(t *testing.T, text string) {
	t.Helper()
	section := ""
	seen := map[string]string{}
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		key, value, isKey := strings.Cut(line, "=")
		switch {
		case line == "" || strings.HasPrefix(line, "#"):
		case strings.HasPrefix(line, "["):
			section = strings.Trim(line, "[]")
		case !isKey || value == "" || !strings.Contains(" "+unitKeys[section]+" ", " "+key+" "):
			t.Errorf("[%s] %s", section, line)
		default:
			seen[key] = value
		}
	}
	if seen["Type"] != "notify" || seen["WatchdogSec"] == "" || !strings.HasSuffix(seen["ExecStart"], " daemon") {
		t.Errorf("the unit has %v", seen)
	}
}

// Keep-alives are sent only while the daemon answers status requests.
func TestWatchdog(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	l, sock := notifySocket(t)
	w.env["NOTIFY_SOCKET"], w.env["WATCHDOG_USEC"] = sock, "30000"
	if err := os.WriteFile(filepath.Join(w.env["LOCKSTEP_HOME"], "node.json"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	probed := make(chan struct{})
	answer := make(chan error)
	api.OpStatus.Handle(w.fake, func(context.Context, api.StatusRequest) (api.Status, error) {
		probed <- struct{}{}
		return api.Status{}, <-answer
	})
	w.Node.Run = func(ctx context.Context, o node.RunOptions) error {
		o.Ready("192.0.2.1:1")
		<-ctx.Done()
		return nil
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan int, 1)
	go func() { done <- Main(ctx, w.Deps, []string{"daemon"}) }()
	receive := func() string {
		buf := make([]byte, 64)
		if err := l.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
			t.Fatal(err)
		}
		n, err := l.Read(buf)
		if err != nil {
			t.Fatal(err)
		}
		return string(buf[:n])
	}
	if got := receive(); got != "READY=1" {
		t.Errorf("first notification = %q, want READY=1", got)
	}
	for range 2 {
		<-probed
		answer <- nil
		if got := receive(); got != "WATCHDOG=1" {
			t.Errorf("healthy node sent %q, want WATCHDOG=1", got)
		}
	}
	for range 3 { // failed probes must not send keep-alives
		<-probed
		answer <- errors.New("hangs")
	}
	<-probed
	cancel()
	answer <- errors.New("hangs")
	if got := receive(); got != "STOPPING=1" {
		t.Errorf("hung node sent %q, want STOPPING=1", got)
	}
	if code := <-done; code != 0 || !strings.Contains(w.err.String(), "missed a systemd watchdog keep-alive") {
		t.Errorf("exit %d, stderr %s", code, w.err.String())
	}
}

// notifySocket returns a stand-in for systemd's notification socket, and its path.
func notifySocket(t *testing.T) (*net.UnixConn, string) {
	t.Helper()
	dir, err := os.MkdirTemp("", "ls") // t.TempDir may exceed the limit on socket paths
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	sock := filepath.Join(dir, "notify")
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: sock, Net: "unixgram"})
	if err != nil {
		t.Skipf("SKIPPED: no Unix datagram sockets on this system: %v", err)
	}
	t.Cleanup(func() { l.Close() })
	return l, sock
}
