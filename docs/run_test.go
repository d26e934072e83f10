package docs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/lockstep-sync/lockstep/cli"
)

// commandTimeout limits the wait for a background command's output or exit.
const commandTimeout = time.Minute

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"lockstep": func() {
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
		defer stop()
		os.Exit(cli.Main(ctx, cli.System(), os.Args[1:]))
	}})
}

// TestPages runs each page's console blocks as one script.
func TestPages(t *testing.T) {
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("sh is not installed")
	}
	pages, err := filepath.Glob("*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	dir, all, scripts := t.TempDir(), map[string][]step{}, 0
	for _, page := range append(pages, "../README.md") {
		name := strings.TrimSuffix(filepath.Base(page), ".md")
		steps := readPage(t, page)
		var script strings.Builder
		for i, s := range steps {
			fmt.Fprintf(&script, "# %s:%d: %s$ %s\nstep %s %d\n", page, s.line, s.machine, s.command, name, i)
		}
		if all[name] = steps; len(steps) == 0 {
			continue
		}
		if err := os.WriteFile(filepath.Join(dir, name+".txtar"), []byte(script.String()), 0o600); err != nil {
			t.Fatal(err)
		}
		scripts++
	}
	if scripts == 0 {
		t.Skip("no page shows commands")
	}
	testscript.Run(t, testscript.Params{
		Dir: dir,
		Setup: func(e *testscript.Env) error {
			m := &machines{work: e.WorkDir, path: e.Getenv("PATH")}
			e.Values["machines"] = m
			e.Defer(m.stop)
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"step": func(ts *testscript.TestScript, _ bool, args []string) {
				i, err := strconv.Atoi(args[1])
				ts.Check(err)
				_, err = ts.Value("machines").(*machines).do(all[args[0]][i])
				ts.Check(err)
			},
		},
	})
}

// machines runs the commands of one page.
type machines struct {
	work, path string
	terminal   bool   // commands run at a terminal of 80 columns
	token      string // the most recently printed invite token
	checkpoint string // the first one that was listed
	running    []*background
	detached   []string // machines that may have a detached daemon
}

// background is a running background command.
type background struct {
	step step
	cmd  *exec.Cmd
	done chan struct{}

	mu  sync.Mutex
	out []byte
}

func (b *background) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.out = append(b.out, p...)
	return len(p), nil
}

func (b *background) output() []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	return append([]byte(nil), b.out...)
}

var (
	token          = regexp.MustCompile(`\blockstep(-share)?1-[A-Za-z0-9_-]+`)
	checkpointName = regexp.MustCompile(`\b\d{8}-\d{6}\b`)
	// makesNode matches commands that would name the node after the host.
	makesNode = regexp.MustCompile(`\blockstep (up|init|join|share accept)\b`)
	listen    = regexp.MustCompile(` --listen \S+`)
)

// command returns the shell command of a step on its machine.
func (m *machines) command(s step) (*exec.Cmd, error) {
	home := filepath.Join(m.work, s.machine)
	if err := os.MkdirAll(home, 0o755); err != nil {
		return nil, err
	}
	line := s.command
	if strings.Contains(line, "TOKEN") {
		if m.token == "" {
			return nil, errors.New("no token was printed yet")
		}
		line = strings.ReplaceAll(line, "TOKEN", m.token)
	}
	line = strings.ReplaceAll(line, "CHECKPOINT", m.checkpoint)
	line = makesNode.ReplaceAllStringFunc(listen.ReplaceAllString(line, ""), func(c string) string {
		name := "--name"
		if strings.HasSuffix(c, "up") || strings.HasSuffix(c, "accept") {
			name = "--node-name"
		}
		return fmt.Sprintf("%s --listen :0 %s %s", c, name, s.machine)
	})
	data := filepath.Join(home, ".local", "share")
	if makesNode.MatchString(line) {
		if err := disableMDNS(filepath.Join(data, "lockstep")); err != nil {
			return nil, err
		}
	}
	if s.background {
		line = "exec " + line
	}
	cmd := exec.Command("sh", "-c", line)
	cmd.Dir = home
	cmd.Env = []string{"HOME=" + home, "XDG_DATA_HOME=" + data, "PATH=" + m.path, "TMPDIR=" + os.TempDir(), "LC_ALL=C.UTF-8", "TZ=UTC", "LOCKSTEP_UI_PORT=0"}
	cmd.Env = append(cmd.Env, "LOCKSTEP_AUTOSTART=external", "LOCKSTEP_NOTIFICATIONS=off")
	cmd.Env = append(cmd.Env, "DBUS_SYSTEM_BUS_ADDRESS=unix:path="+os.DevNull) // A metered connection must not pause it.
	return cmd, nil
}

// disableMDNS keeps the node in dir from multicasting on the real network.
func disableMDNS(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "config.toml"), []byte("mdns = false\n"), 0o600)
}

// do runs a step, checks its output and exit code, and returns the output.
func (m *machines) do(s step) ([]string, error) {
	cmd, err := m.command(s)
	if err != nil {
		return nil, fmt.Errorf("line %d: %w", s.line, err)
	}
	if s.background {
		return m.start(s, cmd)
	}
	if strings.Contains(s.command, "share accept") || strings.Contains(s.command, "--detach") {
		m.detached = append(m.detached, s.machine)
	}
	out, err := m.output(cmd)
	exit := 0
	if ee, ok := errors.AsType[*exec.ExitError](err); ok {
		exit = ee.ExitCode()
	} else if err != nil {
		return nil, err
	}
	m.captureToken(out)
	if m.checkpoint == "" {
		m.checkpoint = string(checkpointName.Find(out))
	}
	got := outputLines(out)
	if exit != s.exit || !m.terminal && !matches(s.want, got) {
		return got, fmt.Errorf("line %d: %s$ %s\nexit code %d, want %d\ngot:\n%s\nthe page says:\n%s\n%s", s.line, s.machine, s.command,
			exit, s.exit, strings.Join(got, "\n"), strings.Join(s.want, "\n"), m.logs())
	}
	return got, nil
}

// output runs cmd and returns all that it prints.
func (m *machines) output(cmd *exec.Cmd) ([]byte, error) {
	if m.terminal {
		return terminalOutput(cmd)
	}
	return cmd.CombinedOutput()
}

// start starts a background command and waits for its expected output.
func (m *machines) start(s step, cmd *exec.Cmd) ([]string, error) {
	b := &background{step: s, cmd: cmd, done: make(chan struct{})}
	cmd.Stdout, cmd.Stderr = b, b
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		_ = cmd.Wait() // failures show up in the output
		close(b.done)
	}()
	m.running = append(m.running, b)
	deadline := time.Now().Add(commandTimeout)
	for exited := false; ; {
		got := outputLines(b.output())
		if lines, ok := matchPrefix(s.want, got); ok {
			m.captureToken(b.output())
			return lines, nil
		}
		if exited || time.Now().After(deadline) {
			return got, fmt.Errorf("line %d: %s$ %s & (ended: %v)\ngot:\n%s\nthe page says:\n%s", s.line, s.machine, s.command,
				exited, strings.Join(got, "\n"), strings.Join(s.want, "\n"))
		}
		select {
		case <-b.done:
			exited = true
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// captureToken remembers the last invite token in out.
func (m *machines) captureToken(out []byte) {
	if all := token.FindAll(out, -1); len(all) > 0 {
		m.token = string(all[len(all)-1])
	}
}

// logs returns what the background commands have printed.
func (m *machines) logs() string {
	var out strings.Builder
	for _, b := range m.running {
		fmt.Fprintf(&out, "--- %s$ %s &\n%s", b.step.machine, b.step.command, b.output())
	}
	return out.String()
}

// stop stops the daemons that commands have detached, and then the background commands in reverse order.
func (m *machines) stop() {
	for _, machine := range m.detached {
		if cmd, err := m.command(step{machine: machine, command: "lockstep stop"}); err == nil {
			_ = cmd.Run() // it may not have started
		}
	}
	for i := len(m.running) - 1; i >= 0; i-- {
		b := m.running[i]
		_ = b.cmd.Process.Signal(os.Interrupt) // it may already have exited
		select {
		case <-b.done:
		case <-time.After(commandTimeout):
			_ = b.cmd.Process.Kill()
			<-b.done
		}
	}
}
