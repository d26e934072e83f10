package rejoin

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/diskguard"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/internal/version"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// Options configures Run.
type Options struct {
	Log *slog.Logger
	// Fatal is called when a store can be neither written nor closed.
	Fatal func(error)
	// Listen returns a listener for the control socket.
	Listen func() (net.Listener, error)
	// Ready is called with the node's listen address once the socket is served.
	Ready func(addr string)
	// Serve serves the handlers on l until ctx is done.
	Serve func(ctx context.Context, l net.Listener, handlers api.Handlers) error
	// ReleaseStores, if set, is called before a remedy opens or moves the stores. Until then, Serve may use them.
	ReleaseStores func()
	// RelayAdvice is admin.StoppedRelayAdvice.
	RelayAdvice func(h home.Dir, self id.Node) []*reason.Reason
}

// Pending returns the halt of a copy, the rejoin or recovery that a crash interrupted, or nil.
func Pending(h home.Dir) *cluster.FatalError {
	if r, ok := haltedCopy(h); ok {
		return &cluster.FatalError{Remedy: cluster.Halt, Reason: r.Reason}
	}
	if detail, ok := pendingRejoin(h); ok {
		return &cluster.FatalError{Remedy: cluster.Rejoin, Reason: cmp.Or(detail, "an earlier rejoin was interrupted")}
	}
	if detail, ok := pendingRecover(h); ok {
		detail, removeOthers := strings.CutSuffix(detail, removeOthersLine)
		detail = cmp.Or(detail, cluster.RecoverRequested)
		return &cluster.FatalError{Remedy: cluster.Recover, Reason: detail, RemoveOthers: removeOthers}
	}
	return nil
}

// Resume carries out a pending rejoin or recovery without serving the control
// socket. If ctx is done first, it returns nil and the work stays pending.
func Resume(ctx context.Context, h home.Dir) error {
	c := Pending(h)
	if c == nil {
		return nil
	}
	return diskguard.Run(h, func(fatal func(error)) error {
		n, err := newStoppedNode(h, Options{Log: slog.New(slog.DiscardHandler), Fatal: fatal}, c)
		if err != nil {
			return err
		}
		return n.apply(ctx, c)
	})
}

// Run applies the remedy of c to a stopped node and returns when that is finished or ctx is
// done. Meanwhile it serves status and recover requests on the control socket. The caller must
// hold the home directory's lock.
func Run(ctx context.Context, h home.Dir, o Options, c *cluster.FatalError) error {
	n, err := newStoppedNode(h, o, c)
	if err != nil {
		return errors.Join(c, err)
	}
	n.relayAdvice = o.RelayAdvice(h, n.self)
	ctl, err := o.Listen()
	if err != nil {
		return errors.Join(c, err)
	}
	serving, stop := context.WithCancel(ctx)
	served := make(chan error, 1)
	go func() { served <- o.Serve(serving, ctl, n.handlers()) }()
	o.Ready(n.cfg.Listen)
	err = n.run(ctx, c)
	stop()
	return errors.Join(err, <-served)
}

// stoppedNode applies remedies while the node is not running.
type stoppedNode struct {
	clusterState
	home          home.Dir
	cfg           home.Config
	self          id.Node
	log           *slog.Logger
	fatal         func(error)    // see Options.Fatal
	releaseStores func()         // see Options.ReleaseStores
	remedy        cluster.Remedy // the initial remedy
	started       time.Time
	addresses     *addrbook.Book
	relayAdvice   []*reason.Reason
	joiner        *Joiner
	folders       []api.FolderStatus
	requested     chan *cluster.FatalError // a remedy requested by the user; capacity 1

	mu     sync.Mutex
	status *reason.Reason // guarded by mu
}

// newStoppedNode reads the node's configuration and as much as possible from its stores.
func newStoppedNode(h home.Dir, o Options, c *cluster.FatalError) (*stoppedNode, error) {
	cfg, err := effectiveConfig(h)
	if err != nil {
		return nil, err
	}
	ident, err := transport.LoadIdentity(h.IdentityDir())
	if err != nil {
		return nil, err
	}
	n := &stoppedNode{
		remedy: c.Remedy, home: h, cfg: cfg, self: ident.ID(), clusterState: clusterState{nodes: cfg.Members}, addresses: h.Addresses(),
		log: o.Log, fatal: o.Fatal, started: time.Now(), requested: make(chan *cluster.FatalError, 1),
	}
	n.releaseStores = o.ReleaseStores
	if n.releaseStores == nil {
		n.releaseStores = func() {}
	}
	n.status = reason.StoppedRejoining(c.Reason, reason.Saying("It is preparing to repair its state"))
	if err = n.load(); err != nil {
		o.Log.Warn("cannot read the stores of the stopped node", "error", err)
	}
	n.joiner = &Joiner{home: h, addresses: n.addresses, restart: n.request, state: func() (clusterState, error) { return n.clusterState, err }}
	return n, nil
}

// load reads the members and folders. If the metadata store is unreadable, folders get the names
// that were last saved.
func (n *stoppedNode) load() (err error) {
	l, err := local.Open(n.home.LocalDir(), local.Options{Log: n.log, Fatal: n.fatal})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	data, err := l.Members()
	if err != nil {
		return err
	}
	if len(data) > 0 {
		var k cluster.SavedMembers
		if err := local.DecodeNote(data, &k); err != nil {
			return err
		}
		n.nodes = k.Nodes
	}
	n.savedTo, err = l.SavedTo()
	if err != nil {
		return err
	}
	maps, err := l.Folders()
	if err != nil {
		return err
	}
	err = n.readMetadata()
	savedNames := make(map[id.Folder]string)
	for _, f := range mappings.List(n.home) {
		savedNames[f.ID] = f.Name
	}
	for _, f := range maps {
		st := api.FolderStatus{Name: n.folderNames[f.ID], ID: f.ID.String(), Path: f.Root, State: api.StateHalted}
		st.Name = cmp.Or(st.Name, savedNames[f.ID], st.ID)
		n.folders = append(n.folders, st)
	}
	slices.SortFunc(n.folders, func(a, b api.FolderStatus) int { return strings.Compare(a.Name, b.Name) })
	return err
}

// readMetadata fills in n.clusterState from the metadata store.
func (n *stoppedNode) readMetadata() error {
	return n.withMachine(func(m *meta.StateMachine, _ *store.Store) error { return n.read(m) })
}

// run applies a remedy, switching to another if the user requests one.
func (n *stoppedNode) run(ctx context.Context, c *cluster.FatalError) error {
	for {
		attemptCtx, cancel := context.WithCancel(ctx)
		done := make(chan error, 1)
		go func() { done <- n.apply(attemptCtx, c) }()
		select {
		case err := <-done:
			cancel()
			return err
		case next := <-n.requested:
			cancel()
			<-done // Only waits for the goroutine to exit.
			c = next
		}
	}
}

func (n *stoppedNode) apply(ctx context.Context, c *cluster.FatalError) error {
	switch c.Remedy {
	case cluster.Rejoin:
		if cluster.IsLogLost(c.Err) && n.canResume() {
			return n.resumeWithOwnState(ctx, c)
		}
		return n.rejoin(ctx, c)
	case cluster.GiveWay:
		return n.giveWay(c)
	case cluster.Restart:
		return nil
	case cluster.Recover:
		return n.recoverAlone(ctx, c)
	case cluster.Suspend:
		outlook := reason.Saying("Your files are untouched, and its history and checkpoints can still be read. Install the version of " +
			"Lockstep that the other machines run, and restart it").
			WithActions(action.JoinAgain().If("if they run this version, a machine is faulty or hostile; after setting up a new cluster"))
		n.setStatus(reason.Stopped(c.Reason, outlook))
		<-ctx.Done()
		return nil
	}
	return n.haltAsCopy(ctx, c)
}

// setStatus records why the node stopped and what happens next.
func (n *stoppedNode) setStatus(status *reason.Reason) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if status.String() != n.status.String() {
		n.log.Info("the node is not running", "status", status)
	}
	n.status = status
}

func (n *stoppedNode) notice() *reason.Reason {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.status
}

// handlers returns the part of the API that works while the node is stopped. All other operations
// fail with the error from Why.
func (n *stoppedNode) handlers() api.Handlers {
	h := api.Handlers{}
	for _, op := range api.Operations() {
		h[op] = func(context.Context, *api.Call) error { return n.Why() }
	}
	api.OpStatus.Handle(h, n.Status)
	api.OpRecover.Handle(h, n.Recover)
	api.OpJoin.Handle(h, n.Join)
	api.OpRejoin.Handle(h, n.Rejoin)
	api.OpNodeSet.Handle(h, n.NodeSet)
	return h
}

// Status handles api.OpStatus.
func (n *stoppedNode) Status(context.Context, api.StatusRequest) (api.Status, error) {
	st := api.Status{
		Node: api.NodeStatus{
			ID: n.self.String(), Name: n.cfg.Name, Version: version.Version, Address: n.cfg.Advertise, Listen: n.cfg.Listen,
			UptimeS: time.Since(n.started).Seconds(), PID: os.Getpid(),
		},
		Cluster:   api.ClusterStatus{ID: n.cfg.Cluster.String(), Halted: true, Reasons: []*reason.Reason{n.notice()}},
		Freshness: api.Freshness{LeaderContactS: -1},
	}
	for _, f := range n.folders {
		f.Error = "this machine has stopped syncing"
		st.Folders = append(st.Folders, f)
	}
	summary.CompleteStatus(&st, time.Now())
	return st, nil
}

// Why returns the error for unavailable commands. Its code marks the failure as temporary
// unless the node is halted.
func (n *stoppedNode) Why() error {
	if n.remedy == cluster.Halt || n.isBeyondRecovery() {
		return reason.Explain(n.notice())
	}
	repairing := api.NewError(n.notice()).WithActions(action.ShowStatus().If("for progress"))
	repairing.Code = api.CodeNoQuorum
	return repairing
}

// isBeyondRecovery reports whether a recovery would fail, because it would have to apply an entry that this version
// cannot read, or has no history to continue.
func (n *stoppedNode) isBeyondRecovery() bool {
	return n.remedy == cluster.Suspend || n.notice().Is(reason.StoppedHistoryLost)
}

// Recover handles api.OpRecover.
func (n *stoppedNode) Recover(_ context.Context, r api.RecoverRequest) (api.RecoverResult, error) {
	if n.isBeyondRecovery() {
		return api.RecoverResult{}, n.Why()
	}
	res := api.RecoverResult{DryRun: r.DryRun, Others: n.peerNames(n.self)}
	// A node that waits to rejoin has an outdated state, such as a backup's, which may lack a removal.
	res.OthersRemoved = r.RemoveOthers || n.remedy == cluster.Rejoin || n.notice().Is(reason.StoppedRemoved)
	if res.OthersRemoved {
		res.Relay = n.relayAdvice
	}
	if r.DryRun {
		return res, nil
	}
	n.request(&cluster.FatalError{Remedy: cluster.Recover, Reason: cluster.RecoverRequested, RemoveOthers: res.OthersRemoved})
	return res, nil
}

// Join handles api.OpJoin.
func (n *stoppedNode) Join(ctx context.Context, r api.JoinRequest) (api.JoinResult, error) {
	return n.joiner.Join(ctx, r)
}

// NodeSet handles api.OpNodeSet. It can only set addresses, which a rejoin may need.
func (n *stoppedNode) NodeSet(_ context.Context, r api.NodeSetRequest) (none api.NodeSetResult, _ error) {
	if r.Vote != "" || r.Server != "" || r.Addresses == nil {
		return none, n.Why()
	}
	for _, rec := range n.nodes {
		if rec.Name == spelling.MachineName(r.Name) {
			res := api.NodeSetResult{Name: rec.Name, ID: rec.ID.String(), Vote: rec.Role.Vote(), Addresses: *r.Addresses, Voters: []string{}}
			return res, cluster.SetAddresses(n.addresses, rec.ID, *r.Addresses)
		}
	}
	return none, api.Failf("configure machine: no member is named %q", r.Name).
		WithHint("the other members are %s", strings.Join(n.peerNames(n.self), ", "))
}

// request switches to another remedy, unless one has already been requested.
func (n *stoppedNode) request(c *cluster.FatalError) {
	select {
	case n.requested <- c:
	default:
	}
}
