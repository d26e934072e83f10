package raftnode

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftnet"
	"github.com/lockstep-sync/lockstep/meta/raftnode/snapshots"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// ErrStopped is returned by operations on a node that has been shut down.
var ErrStopped = raftnet.ErrStopped

// Timings holds a node's intervals and thresholds. Zero fields take their value from
// DefaultTimings.
type Timings struct {
	// Heartbeat is the heartbeat, election and leader lease timeout. The leader sends a
	// heartbeat every 0.1 to 0.2 times this interval, unless they are redundant; see View.
	Heartbeat time.Duration
	// Commit is Raft's CommitTimeout, the interval at which followers are sent the commit
	// index until they have reported it.
	Commit time.Duration
	// Nudge is how long the leader waits for further entries after a commit before it sends
	// followers the new commit index. A negative value disables nudging.
	Nudge time.Duration
	// Stable is how long a node must be continuously online before it can become a voter.
	Stable time.Duration
	// Replace is how long a voter must be offline before a learner replaces it.
	Replace time.Duration
	// Manage is the interval between the leader's membership checks while a node is becoming
	// stable. Otherwise it checks when something changes.
	Manage time.Duration
	// LogWrite is the timeout for one write to the log.
	LogWrite time.Duration
	// A snapshot is taken when the log has grown by SnapshotBytes, or after SnapshotAge if it
	// has grown at all.
	SnapshotBytes int64
	SnapshotAge   time.Duration
	// After a snapshot the log retains about TrailingBytes, and at least MinTrailing entries,
	// so that slightly lagging followers can catch up without a snapshot.
	TrailingBytes int64
	MinTrailing   uint64
}

// DefaultTimings returns the timings for real networks.
func DefaultTimings() Timings {
	return Timings{
		Heartbeat:     2 * time.Second,
		Commit:        time.Second,
		Nudge:         time.Microsecond, // A longer timer takes at least a millisecond.
		Stable:        3 * time.Second,
		Replace:       time.Minute,
		Manage:        500 * time.Millisecond,
		LogWrite:      10 * time.Second, // allows failover from a hung disk within 20 s
		SnapshotBytes: 64 << 20,
		SnapshotAge:   24 * time.Hour,
		TrailingBytes: 64 << 20,
		MinTrailing:   256,
	}
}

// Options configures a Node.
type Options struct {
	// Dir holds the log and the snapshots. It must be on the filesystem of the
	// store's directory, else snapshots are copied instead of linked.
	Dir string
	// Self is this node's ID, which serves as its Raft server ID and address.
	Self id.Node
	// Machine is the state machine. It must be backed by Store.
	Machine *meta.Machine
	// Store holds the state machine's data. The caller closes it after closing the node.
	Store *store.Store
	// Stream connects the members; its addresses are node IDs in hex. The node
	// closes it.
	Stream raft.StreamLayer
	// Transport replaces Stream, for tests.
	Transport raftnet.Transport
	// Bootstrap creates a new cluster with this node as the only voter. It is ignored if any
	// state exists.
	Bootstrap bool
	// Online reports whether a member is believed to be online. It is required. Call
	// Node.PeersChanged when its result or that of PeerView changes.
	Online func(id.Node) bool
	// Ping actively checks that a member responds before ctx is done. Online can remain true
	// for several seconds after a crash. If Ping is nil, Online is trusted.
	Ping func(ctx context.Context, node id.Node) bool
	// PeerView returns the View that a member last reported, or the zero View unless the member is
	// responsive now. Members must report changes within about a second. If PeerView is nil, which
	// it must then be on all members, idle nodes keep exchanging Raft heartbeats.
	PeerView func(id.Node) View
	// Committed is the highest index that the node knew to be committed before it stopped, or
	// 0. Open applies the log up to this index without waiting for a leader.
	Committed uint64
	// BeforeRecover, if set, is called by Recover once the log is applied. What it writes to the store
	// becomes part of the recovered state.
	BeforeRecover func() error
	// Applied, if set, returns the applied index that a member last reported. A member then
	// becomes a voter only when it has nearly caught up.
	Applied func(id.Node) uint64
	// Uptime, if set, returns the voters.Uptime of this node or another member, in percent.
	Uptime func(id.Node) int
	// Name returns a node's name for logs and errors. It defaults to the abbreviated ID.
	Name    func(id.Node) string
	Log     *slog.Logger
	Timings Timings
	// Now returns the timestamp for entries that this node appends as leader. It defaults to
	// time.Now.
	Now func() time.Time

	// FS and Logs, if set, replace the real filesystem and log in simulations.
	FS   vfs.FS
	Logs func() (raftlog.Backend, error)

	// machine replaces the real one in tests.
	machine machine
}

// Node is this daemon's member of the Raft group. All methods are safe for
// concurrent use.
type Node struct {
	intake raftnet.Intake

	self    id.Node
	opts    Options
	timings Timings
	log     *slog.Logger
	m       machine
	fsm     *fsm
	logs    *raftlog.Store
	disk    raftlog.Backend
	snaps   *snapshots.Store
	trans   *raftnet.Interceptor
	quiet   *quietTransport // wraps trans
	raft    *raft.Raft
	slots   chan struct{} // bounds proposals in flight
	large   chan struct{} // semaphore for validating large bodies
	nudges  chan uint64   // from onApplied to nudgeLoop

	// changed announces changes of Raft's roles, of the peers and of reconfiguring.
	changed       broadcast
	grew          broadcast
	peersChanged  chan struct{} // from PeersChanged to manage
	reconfiguring atomic.Bool   // see setReconfiguring

	renewals  leaseRenewals
	appending appending // see awaitPredecessor

	// started is set to raft once it exists. Request handlers use it because they can run
	// earlier.
	started atomic.Pointer[raft.Raft]

	// oldRulesIndex is the last entry that may have been applied under a different
	// meta.RulesVersion, or 0 if there is none. If it is set, startupIndex is the last log
	// index at startup.
	oldRulesIndex atomic.Uint64
	startupIndex  uint64

	// fatal is closed after failure has been set.
	fatal    chan struct{}
	failure  error
	failOnce sync.Once

	// stop is closed when shutdown starts, and stopped when it is complete.
	stop      chan struct{}
	stopOnce  sync.Once
	stopped   chan struct{}
	closeOnce sync.Once
	closeErr  error

	// change is a semaphore held during a membership change. leaving prevents manage from
	// starting another.
	change  chan struct{}
	leaving atomic.Bool

	// reloadMu serializes updates to Raft's reloadable configuration.
	reloadMu sync.Mutex

	// mu guards the fields below. The wait groups may be incremented only while draining is
	// false, so that Add never races with Wait.
	mu           sync.Mutex
	runDone      chan struct{} // set by Run and closed when it returns
	appliedCh    chan struct{} // closed and replaced when the applied index advances
	draining     bool
	inflight     sync.WaitGroup
	nudgePending map[id.Node]bool   // followers with an unanswered nudge
	transferTerm map[id.Node]uint64 // term of the last leadership transfer to each member
	snapshotErr  error              // see SnapshotError
	nudgeWG      sync.WaitGroup     // nudge requests in flight
}

// Open starts Raft from the state in o.Dir. It returns raftlog.ErrCorrupt if the log is corrupt, and
// ErrStateBehind or ErrLogGap if the log, snapshots and store are inconsistent. The caller must
// then call Run.
func Open(o Options) (*Node, error) {
	n, err := newNode(o)
	if err != nil {
		return nil, fmt.Errorf("open raft %q: %w", o.Dir, err)
	}
	if err := n.start(); err != nil {
		err = fmt.Errorf("open raft %q: %w", o.Dir, err)
		return nil, errors.Join(err, n.disk.Close(), n.trans.Close())
	}
	return n, nil
}

func newNode(o Options) (*Node, error) {
	n := &Node{
		self: o.Self, opts: o, timings: o.Timings.withDefaults(), log: o.Log, m: o.machine,
		slots:        make(chan struct{}, maxInFlight),
		large:        make(chan struct{}, 1),
		nudges:       make(chan uint64, 1),
		peersChanged: make(chan struct{}, 1),
		change:       make(chan struct{}, 1),
		fatal:        make(chan struct{}),
		stop:         make(chan struct{}),
		stopped:      make(chan struct{}),
		appliedCh:    make(chan struct{}),
		nudgePending: make(map[id.Node]bool),
		transferTerm: make(map[id.Node]uint64),
	}
	if n.log == nil {
		n.log = slog.New(slog.DiscardHandler)
	}
	if n.m == nil {
		n.m = machineAdapter{o.Machine}
	}
	if n.opts.Now == nil {
		n.opts.Now = time.Now
	}
	if n.opts.PeerView == nil {
		n.opts.PeerView = func(id.Node) View { return View{} }
	}
	if n.opts.Name == nil {
		n.opts.Name = id.Node.Short
	}
	if n.opts.FS == nil {
		n.opts.FS = vfs.Default
	}
	if n.opts.Online == nil {
		return nil, errors.New("Options.Online is required")
	}
	if err := n.opts.FS.MkdirAll(o.Dir, 0o700); err != nil {
		return nil, err
	}
	var err error
	n.snaps, err = snapshots.Open(n.opts.FS, filepath.Join(o.Dir, "snapshots"), n.log)
	if err != nil {
		return nil, err
	}
	open := o.Logs
	if open == nil {
		open = func() (raftlog.Backend, error) {
			return raftlog.Open(filepath.Join(o.Dir, "log"), n.snaps.Newest(), n.log)
		}
	}
	if n.disk, err = open(); err != nil {
		return nil, fmt.Errorf("open raft log: %w", err)
	}
	if err := n.syncDirs(); err != nil {
		return nil, errors.Join(err, n.disk.Close())
	}
	n.logs = raftlog.NewStore(n.disk, n.timings.LogWrite, n.timings.SnapshotBytes)
	n.logs.OnBroken = n.fail
	n.logs.OnGrow = n.grew.notify
	n.fsm = &fsm{
		m: n.m, store: o.Store, snaps: n.snaps, log: n.log,
		fail: n.fail, applied: n.onApplied, dropSuperseded: n.logs.DropSuperseded,
	}
	n.logs.Durable = n.fsm.durable.Load
	n.logs.Restored = n.fsm.restored.Load
	t := o.Transport
	if t == nil {
		t = raftnet.NewTransport(o.Stream, &n.intake, newRaftLogger(n.log))
	}
	n.trans = raftnet.NewInterceptor(t, n.filterRequest, n.alreadyApplied)
	n.quiet = &quietTransport{Transport: n.trans, node: n}
	return n, nil
}

// syncDirs makes the directory entries of the Raft directory, the log file and the snapshot
// directory durable.
func (n *Node) syncDirs() error {
	for _, dir := range []string{n.opts.Dir, filepath.Dir(n.opts.Dir)} {
		if err := snapshots.SyncDir(n.opts.FS, dir); err != nil {
			return fmt.Errorf("sync %q: %w", dir, err)
		}
	}
	return nil
}

// start reconciles the state on disk and starts Raft.
func (n *Node) start() error {
	if err := n.readRules(); err != nil {
		return err
	}
	if n.opts.Bootstrap {
		if err := n.bootstrap(); err != nil {
			return err
		}
	}
	if err := n.reconcileState(); err != nil {
		return err
	}
	n.logs.SetCountReads(true)
	r, err := raft.NewRaft(n.config(), n.fsm, n.logs, n.disk, n.snaps, n.quiet)
	n.logs.SetCountReads(false)
	if err != nil {
		return err
	}
	n.raft = r
	n.observeRoles()
	n.started.Store(r)
	n.campaignIfSoleVoter()
	return nil
}

// fail records the first fatal error and makes Run return it.
func (n *Node) fail(err error) {
	n.failOnce.Do(func() {
		n.failure = err
		close(n.fatal)
	})
}

// Run sends nudges, takes snapshots and manages membership. It blocks until ctx is done, the
// node is closed or a fatal error occurs, and stops Raft before it returns. It must be called
// at most once.
func (n *Node) Run(ctx context.Context) error {
	runDone := make(chan struct{})
	defer close(runDone)
	n.mu.Lock()
	n.runDone = runDone
	n.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return n.suspendTimeouts(ctx) })
	g.Go(func() error { return n.nudgeLoop(ctx) })
	g.Go(func() error { return n.snapshotLoop(ctx) })
	g.Go(func() error { return n.manage(ctx) })
	g.Go(func() error { return n.rescueLoop(ctx) })
	g.Go(func() error {
		select {
		case <-ctx.Done():
			return nil
		case <-n.stop:
			cancel()
			return nil
		case <-n.fatal:
			return n.failure
		}
	})
	err := g.Wait()
	return errors.Join(err, n.close())
}

// Close stops the node and waits for Run to return. Unlike Shutdown, it does not transfer
// leadership, so to peers it looks like a crash.
func (n *Node) Close() error {
	n.stopOnce.Do(func() { close(n.stop) })
	n.mu.Lock()
	runDone := n.runDone
	n.mu.Unlock()
	if runDone != nil {
		<-runDone
	}
	return n.close()
}

// close stops Raft and closes its transport and log.
func (n *Node) close() error {
	n.closeOnce.Do(func() {
		n.stopOnce.Do(func() { close(n.stop) })
		n.drain()
		stopping := n.raft.Shutdown()
		_ = n.trans.Close() // interrupts requests to unresponsive peers, which Raft waits for
		err := stopping.Error()
		n.nudgeWG.Wait()
		n.closeErr = errors.Join(err, n.disk.Close())
		close(n.stopped)
	})
	<-n.stopped
	return n.closeErr
}
