package raftnode

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftnet"
	"github.com/lockstep-sync/lockstep/meta/raftnode/snapshots"
	"github.com/lockstep-sync/lockstep/meta/store"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// memLog is an in-memory raftlog.Backend. It outlives the node, so its writes count as durable.
type memLog struct {
	*raft.InmemStore
	// dead simulates a power loss by failing writes.
	dead *atomic.Bool
}

func newMemLog() memLog { return memLog{raft.NewInmemStore(), new(atomic.Bool)} }

func (memLog) Close() error { return nil }

var errPowerOff = errors.New("the power is off")

// StoreLogs implements raft.LogStore.
func (m memLog) StoreLogs(l []*raft.Log) error {
	if m.dead.Load() {
		return errPowerOff
	}
	return m.InmemStore.StoreLogs(l)
}

// DeleteRange implements raft.LogStore.
func (m memLog) DeleteRange(lo, hi uint64) error {
	if m.dead.Load() {
		return errPowerOff
	}
	if lo == 0 { // The library found the log empty. InmemStore would set its last index to 0 - 1.
		return nil
	}
	return m.InmemStore.DeleteRange(lo, hi)
}

// GetUint64 reports a missing key as the log on disk does.
func (m memLog) GetUint64(k []byte) (uint64, error) {
	v, err := m.InmemStore.GetUint64(k)
	if err == nil && v == 0 {
		return 0, errors.New("not found")
	}
	return v, err
}

// host is a simulated machine. Its disk survives restarts of its node.
type host struct {
	id  id.Node
	fs  *vfs.MemFS
	log memLog
	// wrapped, if set, replaces fs for the Raft directory so that tests can inject faults.
	wrapped vfs.FS

	store  *store.Store
	m      *fakeMachine       // set unless cluster.real
	real   *meta.StateMachine // set if cluster.real
	node   *Node
	trans  *raft.InmemTransport
	runErr chan error
	// cancel stops Node.Run.
	cancel context.CancelFunc
	// committed is passed as Options.Committed.
	committed uint64
}

// cluster is a set of hosts. Most tests create one with runCluster, which uses virtual time.
type cluster struct {
	t       *testing.T
	timings Timings
	real    bool
	hosts   []*host
	// transport, if set, wraps each host's transport.
	transport func(*host) raftnet.Transport
	// quiet gives each host an Options.PeerView. viewReads counts its calls.
	quiet     bool
	viewReads atomic.Int64
	// uptime is passed as Options.Uptime.
	uptime func(id.Node) int

	mu sync.Mutex
	up map[id.Node]bool
	// staleOnline holds hosts that are reported as online even while they are down.
	staleOnline map[id.Node]bool
	cut         map[[2]id.Node]bool
	nodes       sync.Map // id.Node -> *Node, the latest of each host
}

// runCluster runs f in a synctest bubble with a cluster of n hosts that have not been started.
func runCluster(t *testing.T, n int, timings Timings, f func(t *testing.T, c *cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, timings: timings, up: map[id.Node]bool{}, cut: map[[2]id.Node]bool{}}
		for i := range n {
			fs := vfs.NewCrashableMem()
			fs.MkdirAll("home", 0o700)
			if err := snapshots.SyncDir(fs, ""); err != nil {
				t.Fatal(err)
			}
			c.hosts = append(c.hosts, &host{id: id.Node{byte(i + 1)}, fs: fs, log: newMemLog()})
		}
		defer func() {
			for _, h := range c.hosts {
				if h.node != nil {
					c.kill(h)
				}
			}
		}()
		f(t, c)
	})
}

func testLog() *slog.Logger {
	if os.Getenv("LOCKSTEP_TEST_LOG") != "" {
		return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	return nil
}

func (c *cluster) online(n id.Node) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.up[n] || c.staleOnline[n]
}

// peersChanged tells all nodes that Online or PeerView may have changed.
func (c *cluster) peersChanged() {
	for _, n := range c.nodes.Range {
		n.(*Node).PeersChanged()
	}
}

func (c *cluster) peerView(from *host, of id.Node) View {
	c.viewReads.Add(1)
	n, ok := c.nodes.Load(of)
	if !ok || !c.online(of) || !c.online(from.id) || !c.linked(from.id, of) {
		return View{}
	}
	return n.(*Node).View()
}

// reportViews calls peersChanged whenever n's leader changes, until ctx is done.
func (c *cluster) reportViews(ctx context.Context, n *Node) {
	changed, stop := n.WatchLeader()
	defer stop()
	for {
		c.peersChanged()
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

func (c *cluster) ping(_ context.Context, n id.Node) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.up[n]
}

func (c *cluster) linked(a, b id.Node) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.cut[[2]id.Node{a, b}]
}

// partition cuts the links between side and the other hosts, and restores all other links.
func (c *cluster) partition(side ...*host) {
	defer c.peersChanged()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range c.hosts {
		for _, b := range c.hosts {
			cut := slices.Contains(side, a) != slices.Contains(side, b)
			c.cut[[2]id.Node{a.id, b.id}] = cut
			if a.trans == nil || b.trans == nil { // It has never run. See start.
				continue
			}
			if cut {
				a.trans.Disconnect(serverAddress(b.id))
			} else {
				a.trans.Connect(serverAddress(b.id), b.trans)
			}
		}
	}
}

// setStaleOnline sets whether n is still reported as online after it goes down.
func (c *cluster) setStaleOnline(n id.Node, stale bool) {
	defer c.peersChanged()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.staleOnline = map[id.Node]bool{n: stale}
}

func (c *cluster) setUp(n id.Node, up bool) {
	c.mu.Lock()
	c.up[n] = up
	c.mu.Unlock()
	c.peersChanged()
}

// options opens a host's store and returns the options of its node.
func (c *cluster) options(h *host) (Options, error) {
	st, err := store.Open("home/meta", store.Options{FS: h.fs, MemtableBytes: 256 << 10, CacheBytes: 1 << 20})
	if err != nil {
		return Options{}, err
	}
	_, trans := raft.NewInmemTransport(serverAddress(h.id))
	o := Options{
		Dir: "home/raft", Self: h.id, Store: st, Transport: trans, Bootstrap: h == c.hosts[0], Committed: h.committed,
		Online: func(n id.Node) bool { return c.linked(h.id, n) && c.online(n) },
		Ping:   c.ping, Uptime: c.uptime, Timings: c.timings, Log: testLog(),
		FS: h.fs, Logs: func() (raftlog.Backend, error) { return h.log, nil },
	}
	if c.quiet {
		o.PeerView = func(n id.Node) View { return c.peerView(h, n) }
	}
	if h.wrapped != nil {
		o.FS = h.wrapped
	}
	h.store, h.trans = st, trans
	if c.transport != nil {
		o.Transport = c.transport(h)
	}
	if c.real {
		h.real, err = meta.NewStateMachine(st, nil)
		o.Machine = h.real
	} else {
		h.m, err = newFake(st)
		o.machine = h.m
	}
	return o, err
}

// open opens a host's store and node without running it.
func (c *cluster) open(h *host) error {
	o, err := c.options(h)
	if err != nil {
		return err
	}
	if h.node, err = Open(o); err != nil {
		return errors.Join(err, h.store.Close())
	}
	return nil
}

// start opens and runs a host, and connects it to those on its side of any partition.
func (c *cluster) start(h *host) {
	c.t.Helper()
	if err := c.open(h); err != nil {
		c.t.Fatal(err)
	}
	for _, o := range c.hosts {
		if o != h && o.node != nil && c.linked(h.id, o.id) {
			o.trans.Connect(serverAddress(h.id), h.trans)
			h.trans.Connect(serverAddress(o.id), o.trans)
		}
	}
	var ctx context.Context
	ctx, h.cancel = context.WithCancel(context.Background())
	h.runErr = make(chan error, 1)
	go func(n *Node, ran chan error) { ran <- n.Run(ctx) }(h.node, h.runErr)
	c.nodes.Store(h.id, h.node)
	if c.quiet {
		go c.reportViews(ctx, h.node)
	}
	c.setUp(h.id, true)
}

func (c *cluster) startAll() {
	c.t.Helper()
	for _, h := range c.hosts {
		c.start(h)
	}
}

func (c *cluster) disconnect(h *host) {
	c.setUp(h.id, false)
	for _, o := range c.hosts {
		if o != h && o.node != nil {
			o.trans.Disconnect(serverAddress(h.id))
			h.trans.Disconnect(serverAddress(o.id))
		}
	}
}

func (c *cluster) reconnect(h *host) {
	for _, o := range c.hosts {
		if o != h && o.node != nil {
			o.trans.Connect(serverAddress(h.id), h.trans)
			h.trans.Connect(serverAddress(o.id), o.trans)
		}
	}
	c.setUp(h.id, true)
}

// kill stops a host's node as a crash would, except that the store is flushed.
func (c *cluster) kill(h *host) {
	c.t.Helper()
	c.disconnect(h)
	if err := h.node.Close(); err != nil {
		c.t.Error(err)
	}
	if h.runErr != nil {
		h.cancel()
		<-h.runErr
		h.runErr = nil
	}
	if err := h.store.Close(); err != nil {
		c.t.Error(err)
	}
	h.node = nil
}

// crash stops a host's node and discards its unsynced writes.
func (c *cluster) crash(h *host) {
	c.t.Helper()
	h.log.dead.Store(true)
	after := h.fs.CrashClone(vfs.CrashCloneCfg{})
	c.kill(h)
	h.log.dead.Store(false)
	h.fs = after
}

// shutdown stops a host's node gracefully.
func (c *cluster) shutdown(h *host) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := h.node.Shutdown(ctx); err != nil {
		c.t.Error(err)
	}
	c.kill(h)
}

// eventually polls until ok returns true, and fails the test after two minutes.
func (c *cluster) eventually(what string, ok func() bool) {
	c.t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for !ok() {
		if time.Now().After(deadline) {
			c.t.Fatalf("timed out waiting for: %s", what)
		}
		time.Sleep(testutil.Scale(50*time.Millisecond, 5*time.Millisecond))
	}
}

func (c *cluster) leader() *host {
	c.t.Helper()
	var l *host
	c.eventually("a leader that can commit", func() bool {
		for _, h := range c.hosts {
			if h.node != nil && h.node.IsLeader() && c.online(h.id) {
				ctx, cancel := context.WithTimeout(context.Background(), time.Second)
				err := h.node.Barrier(ctx)
				cancel()
				if err == nil {
					l = h
					return true
				}
			}
		}
		return false
	})
	return l
}

// author is a proposing node with one session and consecutive sequence numbers.
type author struct {
	node    id.Node
	session id.Session
	lane    id.Folder
	last    id.Sequence
}

func (c *cluster) author(n byte) *author {
	c.t.Helper()
	a := &author{node: id.Node{n}, session: id.NewSession()}
	c.eventually("session", func() bool {
		_, err := c.leader().node.Propose(context.Background(), a.env(0), textBody("", 1))
		return err == nil
	})
	return a
}

func (a *author) env(seq id.Sequence) meta.Envelope {
	return meta.Envelope{Node: a.node, Session: a.session, Lane: a.lane, Sequence: seq}
}

// propose submits the author's next proposal and retries until its outcome is known.
func (c *cluster) propose(a *author, body command.Body) meta.Outcome {
	c.t.Helper()
	var out meta.Outcome
	c.eventually("proposal", func() bool {
		l := c.leader()
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		var err error
		out, err = l.node.Propose(ctx, a.env(a.last+1), body)
		var notLeader *NotLeaderError
		if err != nil && !errors.Is(err, ErrUnknown) && !errors.As(err, &notLeader) {
			c.t.Fatal(err)
		}
		return err == nil
	})
	a.last++
	return out
}

func (c *cluster) admit(a *author, hosts ...*host) {
	c.t.Helper()
	for _, h := range hosts {
		c.propose(a, memberBody(h.id, command.RoleAuto, false))
	}
}

// voters returns the voters and learners in the leader's configuration.
func (c *cluster) voters() (voters, learners []id.Node) {
	for _, s := range c.leader().node.Status().Servers {
		if s.Voter {
			voters = append(voters, s.Node)
		} else {
			learners = append(learners, s.Node)
		}
	}
	slices.SortFunc(voters, func(a, b id.Node) int { return slices.Compare(a[:], b[:]) })
	return voters, learners
}

func (c *cluster) wantVoters(n int) {
	c.t.Helper()
	c.eventually(fmt.Sprint(n, " voters"), func() bool { v, _ := c.voters(); return len(v) == n })
}

func texts(prefix string, n int) (out []string) {
	for i := range n {
		out = append(out, fmt.Sprintf("%s%d", prefix, i))
	}
	return out
}

// formCluster starts and admits all hosts, waits for their promotion, and returns an author.
func formCluster(t *testing.T, c *cluster) *author {
	t.Helper()
	c.startAll()
	a := c.author(1)
	c.admit(a, c.hosts...)
	if len(c.hosts) >= 3 {
		c.wantVoters(3)
	}
	return a
}

// content returns the texts that h has applied, without the empty ones from membership changes.
func content(h *host) (out []string) {
	for _, s := range h.m.texts() {
		if s != "" {
			out = append(out, s)
		}
	}
	return out
}

func (c *cluster) waitForContent(want []string) {
	c.t.Helper()
	c.eventually("all nodes agree", func() bool {
		for _, h := range c.hosts {
			if h.node != nil && !slices.Equal(content(h), want) {
				return false
			}
		}
		return true
	})
}
