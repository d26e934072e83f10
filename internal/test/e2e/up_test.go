package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// user simulates a user on a separate machine, with a private $HOME and a shell.
type user struct {
	dir string
	env []string
}

func newUser(t *testing.T, name string) *user {
	t.Helper()
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skipf("sh is not installed: %v", err)
	}
	top, err := os.MkdirTemp("", "ls-"+name+"-") // Keep the path short enough for a Unix socket.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(top); err != nil {
			t.Errorf("clean up: %v", err)
		}
	})
	bin := filepath.Join(top, "bin")
	u := &user{dir: filepath.Join(top, "u")}
	for _, d := range []string{bin, u.dir} {
		if err := os.Mkdir(d, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(binary, filepath.Join(bin, "lockstep")); err != nil {
		t.Fatal(err)
	}
	u.env = []string{"HOME=" + u.dir, "LOCKSTEP_UI_PORT=0", "PATH=" + bin + string(os.PathListSeparator) + os.Getenv("PATH")}
	u.env = append(u.env, "LOCKSTEP_NOTIFICATIONS=off")
	u.env = append(u.env, "LOCKSTEP_AUTOSTART=external")                   // As root, set-up would install a real service.
	u.env = append(u.env, "DBUS_SYSTEM_BUS_ADDRESS=unix:path="+os.DevNull) // A metered connection must not pause it.
	return u
}

func (u *user) shell(ctx context.Context, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "sh", "-c", "exec "+line)
	cmd.Dir, cmd.Env = u.dir, u.env
	return cmd
}

// run runs a command line, checks its exit code and returns its output.
func (u *user) run(t *testing.T, ctx context.Context, want int, line string) (stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	cmd := u.shell(ctx, line)
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	if cmd.ProcessState == nil || cmd.ProcessState.ExitCode() != want {
		t.Errorf("%s: %v, want exit %d\n%s%s", line, err, want, out.String(), errs.String())
	}
	return out.String(), errs.String()
}

// syncBuffer collects a command's output. It is safe for concurrent use.
type syncBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *syncBuffer) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(b)
}

func (o *syncBuffer) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// start runs a command line in the background until stop is called or the test finishes.
func (u *user) start(t *testing.T, ctx context.Context, line string) (out *syncBuffer, stop func()) {
	t.Helper()
	out, errs := new(syncBuffer), new(syncBuffer)
	// Detach from ctx so that cleanup can stop the command gracefully.
	cmd := u.shell(context.WithoutCancel(ctx), line)
	cmd.Stdout, cmd.Stderr = out, errs
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stop = sync.OnceFunc(func() {
		if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Errorf("stop %q: %v\n%s%s", line, err, out, errs)
		}
		if err := cmd.Wait(); err != nil {
			t.Errorf("%q exited: %v\n%s%s", line, err, out, errs)
		} else if t.Failed() {
			t.Logf("%q printed:\n%s%s", line, out, errs)
		}
	})
	t.Cleanup(stop)
	return out, stop
}

// waitLine waits for a complete line with the given prefix and returns it.
func waitLine(t *testing.T, ctx context.Context, out *syncBuffer, prefix string) string {
	t.Helper()
	found := ""
	eventually(t, ctx, "a line that begins with "+prefix, func() bool {
		for line := range strings.Lines(out.String()) {
			if strings.HasPrefix(line, prefix) && strings.HasSuffix(line, "\n") {
				found = strings.TrimSpace(line)
			}
		}
		return found != ""
	})
	return found
}

func eventually(t *testing.T, ctx context.Context, what string, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for !ok() {
		select {
		case <-ctx.Done():
			t.Fatalf("waited for %s: %v", what, context.Cause(ctx))
		case <-tick.C:
		}
	}
}

// Running `lockstep up` on one machine and the command it prints on another syncs a folder.
// Both commands can be repeated. Changes to the name and address in config.toml apply at the
// next start.
func TestUpAndJoin(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	desk, laptop := newUser(t, "a"), newUser(t, "b")
	folder := filepath.Join(desk.dir, "My Files")
	if err := os.Mkdir(folder, 0o755); err != nil {
		t.Fatal(err)
	}
	write := func(path, text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write(filepath.Join(folder, "a.txt"), "hello")
	out, stop := desk.start(t, ctx, "lockstep up 'My Files' --node-name desk --listen 127.0.0.1:0")
	line := waitLine(t, ctx, out, "lockstep up --join ")
	if !strings.HasSuffix(line, " --name my-files ~/'My Files'") {
		t.Errorf("unexpected join command: %s", line)
	}
	waitLine(t, ctx, out, "My Files: in sync at revision 1: 1 file, 5 B")

	got, stopLaptop := laptop.start(t, ctx, line+" --node-name laptop --listen 127.0.0.1:0")
	waitLine(t, ctx, got, "My Files: in sync at revision 1: 1 file, 5 B")
	if b, err := os.ReadFile(filepath.Join(laptop.dir, "My Files", "a.txt")); err != nil || string(b) != "hello" {
		t.Errorf("synced file = %q, %v; want hello", b, err)
	}
	laptop.run(t, ctx, 0, line) // Running the join command twice is harmless.
	again, _ := desk.run(t, ctx, 0, "lockstep up 'My Files'")
	if strings.Contains(again, "lockstep up --join") {
		t.Errorf("repeating up printed another invite: %s", again)
	}
	_, errs := newUser(t, "c").run(t, ctx, 1, line)
	if !strings.Contains(errs, "already been used") || !strings.Contains(errs, "lockstep invite") {
		t.Errorf("unexpected error for a used token: %s", errs)
	}
	checkDoctor(t, ctx, desk, "laptop")
	checkDoctor(t, ctx, laptop, "desk")

	// Restart the learner at a new address, which it must announce before the leader can reach
	// it. Then restart the leader with a new name.
	stopLaptop()
	write(filepath.Join(laptop.dir, ".local/share/lockstep/config.toml"), "listen = \""+freeAddress(t)+"\"\n")
	write(filepath.Join(folder, "b.txt"), "more")
	laptop.start(t, ctx, "lockstep up")
	eventually(t, ctx, "a file at the node that has moved", func() bool {
		b, err := os.ReadFile(filepath.Join(laptop.dir, "My Files", "b.txt"))
		return err == nil && string(b) == "more"
	})
	stop()
	write(filepath.Join(desk.dir, ".local/share/lockstep/config.toml"), "name = \"table\"\n")
	desk.start(t, ctx, "lockstep up --log-level warn")
	eventually(t, ctx, "the new name at the other node", func() bool {
		text, _ := laptop.run(t, ctx, 0, "lockstep machine ls --json")
		return strings.Contains(text, `"table"`)
	})
}

// portsTried keeps parallel tests from choosing the same port.
var portsTried atomic.Int32

// freeAddress returns a loopback address that is currently unused. Its port is below the ephemeral
// range, so that no outgoing connection takes it before a daemon listens there.
func freeAddress(t *testing.T) string {
	t.Helper()
	const firstPort, ports = 30_000, 2_700 // above those of the packages harness and s3test
	for range ports {
		offset := os.Getpid()*101 + int(portsTried.Add(1))
		address := fmt.Sprintf("127.0.0.1:%d", firstPort+offset%ports)
		if l, err := net.Listen("tcp", address); err == nil {
			must(t, l.Close())
			return address
		}
	}
	t.Fatal("no port is free")
	return ""
}

// checkDoctor checks that `lockstep doctor` succeeds and finds the other node reachable.
func checkDoctor(t *testing.T, ctx context.Context, u *user, other string) {
	t.Helper()
	text, _ := u.run(t, ctx, 0, "lockstep doctor --json")
	var rep api.DoctorReport
	if err := json.Unmarshal([]byte(text), &rep); err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for _, f := range rep.Findings {
		seen[f.Check+" "+f.Subject] = f.Level == api.LevelOK
	}
	if !rep.Running || !seen["reachability "+other] || !seen["clock "] || !seen["watching "] {
		t.Errorf("unexpected doctor report: %s", text)
	}
}
