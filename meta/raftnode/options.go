package raftnode

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftnet"
	"github.com/lockstep-sync/lockstep/meta/store"
)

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

func (t Timings) withDefaults() Timings {
	d := DefaultTimings()
	return Timings{
		Heartbeat:     cmp.Or(t.Heartbeat, d.Heartbeat),
		Commit:        cmp.Or(t.Commit, d.Commit),
		Nudge:         cmp.Or(t.Nudge, d.Nudge),
		Stable:        cmp.Or(t.Stable, d.Stable),
		Replace:       cmp.Or(t.Replace, d.Replace),
		Manage:        cmp.Or(t.Manage, d.Manage),
		LogWrite:      cmp.Or(t.LogWrite, d.LogWrite),
		SnapshotBytes: cmp.Or(t.SnapshotBytes, d.SnapshotBytes),
		SnapshotAge:   cmp.Or(t.SnapshotAge, d.SnapshotAge),
		TrailingBytes: cmp.Or(t.TrailingBytes, d.TrailingBytes),
		MinTrailing:   cmp.Or(t.MinTrailing, d.MinTrailing),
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
	Machine *meta.StateMachine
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

func (o Options) withDefaults() Options {
	o.Timings = o.Timings.withDefaults()
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.machine == nil {
		o.machine = machineAdapter{o.Machine}
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.PeerView == nil {
		o.PeerView = func(id.Node) View { return View{} }
	}
	if o.Name == nil {
		o.Name = id.Node.Short
	}
	if o.FS == nil {
		o.FS = kv.RealFS()
	}
	return o
}
