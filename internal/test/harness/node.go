package harness

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// stopTimeout is how long Stop waits after SIGTERM before it kills the daemon and fails.
const stopTimeout = time.Minute

// Node is a member of a Cluster. It has a home directory, a synced tree and, while it runs, a
// daemon process.
type Node struct {
	Name string
	Home string
	// Tree is the root directory of the synced folder on this node.
	Tree string
	// Wrap is a command prefix used by Init and Start, for example to enter a namespace. The
	// wrapper must exec its arguments so that the process ID stays the same.
	Wrap []string
	// Binary replaces Options.Binary for this node, from its next command or start.
	Binary string
	// Listen is the address to listen on. The default is an unused loopback address.
	Listen string

	cluster *Cluster
	proxy   *proxy // nil if Options.Direct is set
	pid     atomic.Int64

	mu   sync.Mutex // guards proc
	proc *process
	// exitedCPU is the CPU time used by this node's earlier daemon processes.
	exitedCPU time.Duration
}

type process struct {
	cmd    *exec.Cmd
	exited chan struct{} // closed when Wait has returned
	err    error         // result of Wait; valid once exited is closed
	log    *os.File
}

// Client returns a control API client for the node's daemon.
func (n *Node) Client() *api.Client { return api.NewClient(n.Home) }

// Run runs a lockstep command against this node. The working directory is n.Tree, if it exists.
func (n *Node) Run(ctx context.Context, args ...string) (Result, error) {
	dir := n.Tree
	if _, err := os.Stat(dir); err != nil {
		dir = ""
	}
	binary := cmp.Or(n.Binary, n.cluster.opts.Binary)
	return n.cluster.run(ctx, dir, append([]string{binary, "--home", n.Home}, args...))
}

// command returns the command line for running lockstep on this node, including n.Wrap.
func (n *Node) command(args ...string) []string {
	return slices.Concat(n.Wrap, []string{cmp.Or(n.Binary, n.cluster.opts.Binary), "--home", n.Home}, args)
}

// LogPath returns the path of the file that collects the daemon's output across restarts.
func (n *Node) LogPath() string { return filepath.Join(filepath.Dir(n.Home), "log") }

// Init creates the node's identity by running the `machine` subcommand `init` or `join TOKEN`, or another command
// such as `backup recover`. It appends the flags for the node's name and addresses to args.
func (n *Node) Init(ctx context.Context, args ...string) error {
	args = append(slices.Clone(args), "--name", n.Name, "--listen", cmp.Or(n.Listen, loopback()))
	if n.proxy != nil {
		args = append(args, "--advertise", n.proxy.addr())
	}
	command := args
	if args[0] == "init" || args[0] == "join" {
		command = append([]string{"machine"}, args...)
	}
	r, err := n.cluster.run(ctx, "", n.command(command...))
	if err != nil {
		return err
	}
	if strings.Contains(r.Stderr, "unknown flag: --name") { // Release 0.5.0 has `init` only at the top level.
		r, err = n.cluster.run(ctx, "", n.command(args...))
		if err != nil {
			return err
		}
	}
	if r.Code != 0 {
		return fmt.Errorf("lockstep %s: exit %d: %s", strings.Join(command[:2], " "), r.Code, strings.TrimSpace(r.Stderr))
	}
	if settings := n.cluster.opts.Settings; settings != "" {
		return os.WriteFile(filepath.Join(n.Home, "config.toml"), []byte(settings), 0o600)
	}
	return nil
}

// Start starts the daemon with the additional environment variables env and waits until it
// answers on its control socket. If the previous daemon exited on its own, call Kill first.
func (n *Node) Start(ctx context.Context, env ...string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.proc != nil {
		return fmt.Errorf("start node %s: already started", n.Name)
	}
	log, err := os.OpenFile(n.LogPath(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	argv := n.command("daemon", "--log-level", n.cluster.opts.LogLevel)
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Dir = n.cluster.opts.Dir
	cmd.Env = append(n.cluster.env(), env...)
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = procAttr(n.cluster.opts.UID) // A separate process group keeps Ctrl-C from reaching the daemon.
	if err := cmd.Start(); err != nil {
		log.Close()
		return err
	}
	p := &process{cmd: cmd, exited: make(chan struct{}), log: log}
	go func() {
		p.err = cmd.Wait()
		log.Close()
		close(p.exited)
	}()
	n.proc = p
	n.pid.Store(int64(cmd.Process.Pid))
	n.cluster.net.setPID(n.Name, cmd.Process.Pid)

	ctx, cancel := context.WithTimeout(ctx, n.cluster.opts.StartTimeout)
	defer cancel()
	err = n.awaitReady(ctx, p)
	if err != nil {
		n.reap(p, os.Kill)
		return fmt.Errorf("start node %s: %w\n%s", n.Name, err, n.Tail(15))
	}
	return nil
}

func (n *Node) awaitReady(ctx context.Context, p *process) error {
	errExited := errors.New("the daemon exited")
	err := Until(ctx, "the control socket", func() error {
		select {
		case <-p.exited:
			return nil
		default:
		}
		attemptCtx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		st, err := api.OpStatus.Call(attemptCtx, n.Client(), api.StatusRequest{})
		if err != nil {
			return err
		}
		if st.Node.PID != 0 && st.Node.PID != p.cmd.Process.Pid {
			return fmt.Errorf("the socket belongs to another process (PID %d)", st.Node.PID)
		}
		if n.proxy != nil {
			n.proxy.setTarget(st.Node.Listen)
		}
		return nil
	})
	select {
	case <-p.exited:
		return fmt.Errorf("%w: %v", errExited, p.err)
	default:
		return err
	}
}

// Running reports whether the daemon process is alive.
func (n *Node) Running() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.alive()
}

func (n *Node) alive() bool {
	if n.proc == nil {
		return false
	}
	select {
	case <-n.proc.exited:
		return false
	default:
		return true
	}
}

// Stop sends SIGTERM to the daemon and waits for it. It returns an error unless the daemon
// exits cleanly within a minute and before ctx is done.
func (n *Node) Stop(ctx context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := n.proc
	if p == nil {
		return nil
	}
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("stop node %s: %w", n.Name, err)
	}
	t := time.NewTimer(stopTimeout)
	defer t.Stop()
	select {
	case <-p.exited:
		n.reap(p, nil)
		if p.err != nil {
			return fmt.Errorf("stop node %s: %w\n%s", n.Name, p.err, n.Tail(15))
		}
		return nil
	case <-ctx.Done():
	case <-t.C:
	}
	n.reap(p, os.Kill)
	return fmt.Errorf("stop node %s: did not exit within %s of SIGTERM\n%s", n.Name, stopTimeout, n.Tail(15))
}

// Kill sends SIGKILL to the daemon and waits for it. It also reaps a daemon that has already
// exited.
func (n *Node) Kill() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.proc != nil {
		n.reap(n.proc, os.Kill)
	}
	return nil
}

// reap sends sig to p unless sig is nil, waits for p to exit and records its CPU time. The
// caller must hold n.mu.
func (n *Node) reap(p *process, sig os.Signal) {
	if sig != nil {
		_ = p.cmd.Process.Signal(sig) // The process may have exited already.
	}
	<-p.exited
	if st := p.cmd.ProcessState; st != nil {
		n.exitedCPU += st.UserTime() + st.SystemTime()
	}
	n.proc = nil
	n.pid.Store(0)
	n.cluster.net.setPID(n.Name, 0)
}

// PID returns the daemon's process ID, or 0 if it is stopped.
func (n *Node) PID() int { return int(n.pid.Load()) }

// Tail returns the last lines of the node's log.
func (n *Node) Tail(lines int) string {
	b, err := os.ReadFile(n.LogPath())
	if err != nil {
		return ""
	}
	all := bytes.Split(bytes.TrimRight(b, "\n"), []byte("\n"))
	return string(bytes.Join(all[max(0, len(all)-lines):], []byte("\n")))
}

// Usage describes a node's resource usage.
type Usage struct {
	RSS, PeakRSS int64         // in bytes, for the current process
	CPU          time.Duration // total across restarts
}

// Usage returns the node's resource usage. Outside Linux it returns ErrUnsupported for a
// running node.
func (n *Node) Usage() (Usage, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.alive() {
		return Usage{CPU: n.exitedCPU}, nil
	}
	u, err := processUsage(n.proc.cmd.Process.Pid)
	u.CPU += n.exitedCPU
	return u, err
}

// RunQueueDelay returns the total time that the daemon's threads have spent waiting for a CPU.
// Tests subtract it from elapsed time to allow for a busy machine. It is zero outside Linux.
func (n *Node) RunQueueDelay() time.Duration { return runQueueDelay(n.PID()) }

// Folder returns one folder's status.
func (n *Node) Folder(ctx context.Context, name string) (api.FolderStatus, error) {
	st, err := api.OpStatus.Call(ctx, n.Client(), api.StatusRequest{})
	if err != nil {
		return api.FolderStatus{}, err
	}
	for _, f := range st.Folders {
		if f.Name == name {
			return f, nil
		}
	}
	return api.FolderStatus{}, fmt.Errorf("node %s does not sync folder %q", n.Name, name)
}

// Partition isolates the node in both directions. It affects existing and future connections.
func (n *Node) Partition(m PartitionMode) error {
	if n.proxy == nil {
		return fmt.Errorf("partition node %s: the cluster has no proxies: %w", n.Name, ErrUnsupported)
	}
	return n.cluster.net.partition(n.Name, m)
}

// Heal undoes Partition.
func (n *Node) Heal() { n.cluster.net.heal(n.Name) }

// Limit sets the rate limit for each connection to or from the node. Zero removes the limit.
func (n *Node) Limit(bytesPerSecond int64) error { return n.cluster.net.limit(n.Name, bytesPerSecond) }

// BytesReceived returns the number of bytes that the proxies have forwarded to the node.
func (n *Node) BytesReceived() int64 { return n.cluster.net.bytesReceived(n.Name) }
