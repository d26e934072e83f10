// Package harness runs clusters of real Lockstep processes on one machine and injects faults
// into them. It can stop or kill a node, partition it from the network and limit its bandwidth.
// The end-to-end tests, the benchmark and `lockstep demo` use it.
//
// The harness never trusts a daemon's account of its files. [Snapshot] reads every byte of a
// tree, [Diff] compares two snapshots, and [Journal] keeps an independent record of what a test
// wrote. Use [Until] instead of sleeping to wait for a condition.
//
// Each node advertises the address of a TCP proxy, so a connection from a to b passes through
// b's proxy. The proxy identifies a by looking up the socket's owner in /proc. This allows
// partitions in both directions without root, but only on Linux.
//
// All files are created under [Options.Dir]. The harness only signals processes that it
// started.
package harness

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// ErrUnsupported is returned by operations that need Linux's /proc, such as partitioning a
// node.
var ErrUnsupported = errors.ErrUnsupported

// Options configures a Cluster.
type Options struct {
	// Binary is the path of the lockstep executable.
	Binary string
	// Dir is the absolute path of an existing, empty directory for home directories, logs and
	// trees.
	Dir string
	// Direct disables the proxies so that they do not distort measurements. Nodes then cannot
	// be partitioned or rate-limited.
	Direct bool
	// LogLevel is the daemons' log level. The default is "info".
	LogLevel string
	// Settings, if set, is the content of each node's config.toml.
	Settings string
	// Env is added to each process's environment.
	Env []string
	// Wrap, if set, returns Node.Wrap for a new node with the given tree.
	Wrap func(tree string) []string
	// UID, if nonzero, is the user to run the processes as. It requires root, and that user
	// must be able to execute Binary.
	UID uint32
	// StartTimeout limits how long a daemon may take to become ready. The default is 90
	// seconds.
	StartTimeout time.Duration
}

// Cluster is a set of nodes. Once the nodes have been added, the cluster and its nodes are safe
// for concurrent use, except that only one goroutine at a time may start, stop or kill a given
// node.
type Cluster struct {
	opts Options
	net  *network
	// Nodes lists the nodes in the order they were added.
	Nodes []*Node
}

// New returns an empty cluster. The caller must close it.
func New(o Options) (*Cluster, error) {
	if o.Binary == "" || !filepath.IsAbs(o.Dir) {
		return nil, fmt.Errorf("harness: need a binary and an absolute directory, got %q and %q", o.Binary, o.Dir)
	}
	if o.StartTimeout == 0 {
		o.StartTimeout = 90 * time.Second
	}
	if o.LogLevel == "" {
		o.LogLevel = "info"
	}
	if o.UID != 0 {
		if err := os.Chown(o.Dir, int(o.UID), -1); err != nil {
			return nil, err
		}
	}
	return &Cluster{opts: o, net: newNetwork()}, nil
}

// Close kills any running daemons and closes the proxies. It does not remove Options.Dir.
func (c *Cluster) Close() error {
	var errs []error
	for _, n := range c.Nodes {
		errs = append(errs, n.Kill())
	}
	errs = append(errs, c.net.close())
	return errors.Join(errs...)
}

// Stop shuts down the running nodes gracefully, in reverse order of creation.
func (c *Cluster) Stop(ctx context.Context) error {
	var errs []error
	for i := len(c.Nodes) - 1; i >= 0; i-- {
		errs = append(errs, c.Nodes[i].Stop(ctx))
	}
	return errors.Join(errs...)
}

// Add creates and starts a node. The node joins through the first running node, or initializes
// a new cluster if none is running.
func (c *Cluster) Add(ctx context.Context, name string) (*Node, error) {
	n, err := c.NewNode(name)
	if err != nil {
		return nil, err
	}
	args := []string{"init"}
	if via := c.firstRunning(); via != nil {
		inv, err := api.OpInvite.Call(ctx, via.Client(), api.InviteRequest{Role: "auto", TTL: time.Hour})
		if err != nil {
			return nil, fmt.Errorf("invite node %s: %w", name, err)
		}
		args = []string{"join", inv.Token}
	}
	if err := n.Init(ctx, args...); err != nil {
		return nil, err
	}
	return n, n.Start(ctx)
}

// NewNode creates the directories and proxy for a node. Call Node.Init and Node.Start to run
// it.
func (c *Cluster) NewNode(name string) (*Node, error) {
	dir := filepath.Join(c.opts.Dir, name)
	n := &Node{Name: name, Home: filepath.Join(dir, "home"), Tree: filepath.Join(dir, "tree"), cluster: c}
	if c.opts.Wrap != nil {
		n.Wrap = c.opts.Wrap(n.Tree)
	}
	if err := os.MkdirAll(n.Tree, 0o755); err != nil {
		return nil, err
	}
	if err := c.Chown(dir); err != nil {
		return nil, err
	}
	if !c.opts.Direct {
		var err error
		if n.proxy, err = c.net.listen(name); err != nil {
			return nil, err
		}
	}
	c.Nodes = append(c.Nodes, n)
	return n, nil
}

func (c *Cluster) firstRunning() *Node {
	for _, n := range c.Nodes {
		if n.Running() {
			return n
		}
	}
	return nil
}

// Share syncs every node's tree as the named folder. The first node creates the folder and the
// others join it.
func (c *Cluster) Share(ctx context.Context, name string) error {
	for _, n := range c.Nodes {
		if _, err := api.OpFolderAdd.Call(ctx, n.Client(), api.FolderAddRequest{Path: api.RawPath(n.Tree), Name: name}); err != nil {
			return fmt.Errorf("node %s: %w", n.Name, err)
		}
	}
	return nil
}

// PartitionBetween blocks traffic between a and b in both directions. Both can still reach
// other nodes.
func (c *Cluster) PartitionBetween(a, b *Node, m PartitionMode) error {
	return c.net.partitionBetween(a.Name, b.Name, m)
}

// RefuseOutsiders resets the connections to n from processes that are not the cluster's daemons, such
// as guests, until Heal is called.
func (c *Cluster) RefuseOutsiders(n *Node) error { return c.net.partitionBetween("", n.Name, Reset) }

// Heal removes all partitions.
func (c *Cluster) Heal() { c.net.healAll() }

// Leader returns a running node that some node reports as the leader, or nil if there is none.
func (c *Cluster) Leader(ctx context.Context) *Node {
	for _, n := range c.Nodes {
		if !n.Running() {
			continue
		}
		st, err := api.OpStatus.Call(ctx, n.Client(), api.StatusRequest{})
		if err != nil {
			continue
		}
		for _, m := range c.Nodes {
			if m.Name == st.Cluster.Leader && m.Running() {
				return m
			}
		}
	}
	return nil
}

// WaitVoters waits until every running node sees n voters online and a quorum.
func (c *Cluster) WaitVoters(ctx context.Context, n int) error {
	return Until(ctx, fmt.Sprintf("%d voters", n), func() error {
		for _, node := range c.Nodes {
			if !node.Running() {
				continue
			}
			st, err := api.OpStatus.Call(ctx, node.Client(), api.StatusRequest{})
			if err != nil {
				return err
			}
			have := 0
			for _, m := range st.Cluster.Nodes {
				if m.Role == "voter" && m.Online {
					have++
				}
			}
			if have != n || !st.Cluster.HasQuorum || st.Cluster.Leader == "" {
				return fmt.Errorf("node %s sees %d voters online, quorum %v, leader %q", node.Name, have, st.Cluster.HasQuorum, st.Cluster.Leader)
			}
		}
		return nil
	})
}

// WaitEqual waits until the given nodes, or all nodes by default, have identical trees. It
// rereads the first tree afterwards so that a tree that is still changing does not pass.
func (c *Cluster) WaitEqual(ctx context.Context, nodes ...*Node) error {
	if len(nodes) == 0 {
		nodes = c.Nodes
	}
	return Until(ctx, "identical trees", func() error {
		first, err := Snapshot(nodes[0].Tree)
		if err != nil {
			return err
		}
		for _, n := range nodes[1:] {
			t, err := Snapshot(n.Tree)
			if err != nil {
				return err
			}
			if d := Diff(first, t); len(d) > 0 {
				return fmt.Errorf("%s and %s differ: %s", nodes[0].Name, n.Name, Summary(d))
			}
		}
		again, err := Snapshot(nodes[0].Tree)
		if err != nil {
			return err
		}
		if d := Diff(first, again); len(d) > 0 {
			return fmt.Errorf("%s changed while it was read: %s", nodes[0].Name, Summary(d))
		}
		return nil
	})
}

// WaitTree waits until each node's tree equals want. It checks the nodes one at a time, so the
// caller must not modify the trees during the call.
func WaitTree(ctx context.Context, want Tree, nodes ...*Node) error {
	for _, n := range nodes {
		err := Until(ctx, "the expected tree on "+n.Name, func() error {
			t, err := Snapshot(n.Tree)
			if err != nil {
				return err
			}
			if d := Diff(want, t); len(d) > 0 {
				return errors.New(Summary(d))
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Until polls f with exponential backoff until it returns nil. If ctx is done first, Until
// returns an error that includes the description what and the last error from f.
func Until(ctx context.Context, what string, f func() error) error {
	pause := 5 * time.Millisecond
	for {
		err := f()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait for %s: %w; last error: %w", what, context.Cause(ctx), err)
		case <-time.After(pause):
			pause = min(2*pause, 200*time.Millisecond)
		}
	}
}

// Result holds the output and exit code of a command.
type Result struct {
	Stdout, Stderr string
	Code           int
}

// Run runs the lockstep binary in dir, or in Options.Dir if dir is empty. A nonzero exit code
// is reported in the Result and is not an error.
func (c *Cluster) Run(ctx context.Context, dir string, args ...string) (Result, error) {
	return c.run(ctx, dir, append([]string{c.opts.Binary}, args...))
}

func (c *Cluster) run(ctx context.Context, dir string, argv []string) (Result, error) {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Dir = dir
	if dir == "" {
		cmd.Dir = c.opts.Dir
	}
	cmd.Env = c.env()
	cmd.SysProcAttr = procAttr(c.opts.UID)
	var out, errOut bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &errOut
	err := cmd.Run()
	r := Result{Stdout: out.String(), Stderr: errOut.String()}
	if ee, ok := errors.AsType[*exec.ExitError](err); ok && ctx.Err() == nil {
		r.Code = ee.ExitCode()
		return r, nil
	}
	return r, err
}

// Chown recursively changes the owner of dir to Options.UID, if that is set.
func (c *Cluster) Chown(dir string) error {
	if c.opts.UID == 0 {
		return nil
	}
	return filepath.WalkDir(dir, func(p string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Lchown(p, int(c.opts.UID), -1)
	})
}

// env returns the environment for child processes. It omits the variables that would connect
// them to the user's own home directory, service manager or proxy.
func (c *Cluster) env() []string {
	var env []string
	for _, kv := range os.Environ() {
		name, _, _ := splitEnv(kv)
		isProxy := strings.HasSuffix(strings.ToUpper(name), "_PROXY")
		if isProxy || name == "LOCKSTEP_HOME" || name == "NOTIFY_SOCKET" {
			continue
		}
		env = append(env, kv)
	}
	env = append(env, "LOCKSTEP_AUTOSTART=external")
	env = append(env, "LOCKSTEP_UI_PORT=0") // leave the default port to the user's own node
	// A developer's metered connection must not pause the nodes.
	env = append(env, "DBUS_SYSTEM_BUS_ADDRESS=unix:path="+os.DevNull)
	env = append(env, "LOCKSTEP_NOTIFICATIONS=off")
	return append(env, c.opts.Env...)
}

func splitEnv(kv string) (name, value string, ok bool) {
	for i := 1; i < len(kv); i++ { // Windows variable names can start with "=".
		if kv[i] == '=' {
			return kv[:i], kv[i+1:], true
		}
	}
	return kv, "", false
}
