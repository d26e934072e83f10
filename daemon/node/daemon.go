package node

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/server"
	"github.com/lockstep-sync/lockstep/daemon/api/wire"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/rejoin"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/daemon/home/diskguard"
	"github.com/lockstep-sync/lockstep/daemon/home/pause"
	"github.com/lockstep-sync/lockstep/daemon/home/quarantine"
	"github.com/lockstep-sync/lockstep/daemon/node/admin"
	"github.com/lockstep-sync/lockstep/daemon/share/accepted"
	"github.com/lockstep-sync/lockstep/daemon/status"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/recovery"
	"github.com/lockstep-sync/lockstep/daemon/web/ui"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
)

// RunOptions configures Run.
type RunOptions struct {
	Home string
	Log  *slog.Logger // nil discards the log
	// Ready, if set, is called once, when the daemon first accepts commands.
	// addr is its listen address, or "" if it is waiting to be set up.
	Ready func(addr string)
	// Stop, if set, is called when a client asks the daemon to exit. It should cancel the
	// context of Run, and may be called concurrently.
	Stop func()
	// Restart, if set, is like Stop, and has the daemon started again after Run returns. If it fails, the daemon
	// keeps running.
	Restart func(context.Context) error
	// UIPort is the port that the web UI prefers if ui_listen is not set. Zero means any free port.
	UIPort uint16
	// AdminListen, if set, is the address for ui_listen = "network", and makes that the default.
	AdminListen string
	// Files is the directory that the web UI proposes for folders. It is set only in a container.
	Files string
	// Welcome, if set, is called once at the start if the web UI is on the local network.
	Welcome func(Welcome)
	// Desktop allows notifications on the user's desktop, if there is one and the settings agree.
	Desktop bool
	// CheckpointsOnly leaves the node stopped and serves its checkpoints, until it joins a cluster. That
	// works even if a hostile member has left the metadata in a state from which the node cannot start.
	CheckpointsOnly bool
	// AwaitSetUp accepts a home directory from CreateHome that has no node yet. The daemon then
	// waits for api.OpSetUp, as it also does after its node has left the cluster.
	AwaitSetUp bool
	// ShareCommand returns the program and arguments of a process that calls ServeShare for the given home
	// directory. If it is nil, accepted shares run in this process, which is then not protected from them.
	ShareCommand func(home string) []string
	// Autostart handles api.OpAutostart. If it is nil, starting the daemon is left to the caller.
	Autostart func(context.Context, api.AutostartRequest) (api.Autostart, error)
	// FollowMetered lets the daemon ask the system whether its connection is metered.
	FollowMetered bool

	// Test hooks.
	beforeRun func(*node)      // called before each run
	now       func() time.Time // the clock that peers see
}

// Welcome says how to sign in from the local network.
type Welcome = ui.Welcome

// Run runs the node in o.Home until ctx is done or an unrecoverable error occurs.
// While the disk is full, the node is stopped and only its status is served.
// A clean shutdown transfers leadership and waits for all components. The process
// should then exit, because a failed or blocked store may still be open.
func Run(ctx context.Context, o RunOptions) error {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.now == nil {
		o.now = time.Now
	}
	if err := failpoint.Check(); err != nil {
		return err
	}
	h := home.Dir(o.Home)
	if err := h.CheckFormat(); err != nil {
		return err
	}
	lock := h.LockExisting
	if o.AwaitSetUp {
		lock = h.Lock
	}
	release, err := lock()
	if err != nil {
		return err
	}
	defer release()
	watch, err := h.Watch()
	if err != nil {
		return err
	}
	defer watch.Close()
	if err := recovery.ClearScratch(h); err != nil {
		return err
	}
	settings, err := loadSettings(h)
	if err != nil {
		return err
	}

	d := &daemon{opts: o, home: h, started: time.Now(), record: status.NewRunRecord(o.Home), diskErrors: &status.DiskErrors{}}
	d.watch = watch
	d.live = config.NewLive(settings)
	d.log = slog.New(d.diskErrors.Handler(o.Log.Handler()))
	defer context.AfterFunc(ctx, func() { _ = d.closeControl() })() // New clients then fail fast.
	stopPause := d.startPause(ctx)
	defer stopPause()
	d.shares = d.startShares()
	defer d.shares.Close()
	defer context.AfterFunc(ctx, d.shares.Close)() // They stop while the node does.
	guard := &diskguard.Guard{Home: h, Log: d.log, WhileFull: d.serveWhileFull}
	err = d.monitor(ctx, func(ctx context.Context) error { return guard.Run(ctx, d.run) })
	err = errors.Join(err, d.closeControl())
	d.record.Stop(err)
	return err
}

// daemon holds the state that survives restarts of the node within one process.
type daemon struct {
	opts       RunOptions
	home       home.Dir
	watch      *home.Watch
	log        *slog.Logger
	record     *status.RunRecord
	diskErrors *status.DiskErrors
	started    time.Time
	readyOnce  sync.Once
	ui         *ui.Server // nil if the web UI is off
	uiNode     uiNode
	uiCache    uiCache
	pause      *pause.Switch
	metered    *meteredRule
	shares     *accepted.Set
	fromBackup backupRecovery
	observer   atomic.Pointer[status.Observer] // of the latest node
	listening  atomic.Pointer[string]          // the address of the latest node

	settingsMu sync.Mutex // held while config.toml is changed and applied
	live       *config.Live

	socketMu sync.Mutex
	socket   *server.SharedListener // nil until listenControl is called
}

// run restarts the node for as long as it stops for a reason that can be repaired.
// It is a diskguard.Work.
func (d *daemon) run(ctx context.Context, fatal func(error)) error {
	if d.opts.CheckpointsOnly {
		cause := &cluster.FatalError{Remedy: cluster.Suspend, Reason: "its daemon was started only to read checkpoints"}
		if err := d.serveStopped(ctx, fatal, cause); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return nil
		}
		d.opts.CheckpointsOnly = false
	}
	for {
		restart, err := d.runOnce(ctx, fatal)
		if lost := d.watch.Check(); lost != nil { // A repair would change a directory that this daemon has not locked.
			return lost
		}
		quarantined, qerr := quarantine.MoveIfCorrupt(d.home, err, d.log)
		switch {
		case qerr != nil:
			return errors.Join(err, qerr)
		case !restart && !quarantined:
			return err
		case ctx.Err() != nil:
			return nil
		}
	}
}

// runOnce runs the node and then repairs its cluster state if necessary. If a
// repair is already pending, it only finishes that.
func (d *daemon) runOnce(ctx context.Context, fatal func(error)) (restart bool, err error) {
	if err := rejoin.FinishSwitch(d.home); err != nil {
		return false, err
	}
	previous, _ := d.home.LoadConfig() // The next call reports a failure.
	if err := rejoin.FinishLeave(d.home); err != nil {
		return false, err
	}
	if _, err := d.home.LoadConfig(); errors.Is(err, home.ErrNoNode) {
		if d.continueAlone(previous) {
			return true, nil
		}
		err := d.awaitSetUp(ctx)
		return err == nil, err
	}
	cause := rejoin.Pending(d.home)
	if cause == nil {
		err := d.runNode(ctx, fatal)
		if _, corrupt := errors.AsType[*quarantine.CorruptError](err); corrupt || ctx.Err() != nil {
			return false, err
		}
		if errors.Is(err, propose.ErrDelayedSession) {
			d.log.Warn("restarting the node", "reason", err)
			return true, nil
		}
		cause = cluster.AsFatal(err)
		if cause == nil {
			return false, err
		}
		if cause.Remedy == cluster.Restart {
			d.log.Info("restarting the node", "reason", cause.Reason)
			return true, nil
		}
	}
	d.log.Error("node cannot continue with its current cluster state", "reason", cause.Reason, "error", cause.Err)
	err = d.serveStopped(ctx, fatal, cause)
	return err == nil, err
}

// serveStopped applies the remedy of cause, and serves the node's status and history meanwhile.
func (d *daemon) serveStopped(ctx context.Context, fatal func(error), cause *cluster.FatalError) error {
	stopped := &stoppedHistory{
		newEnvironment:  func() (*environment, error) { return d.newEnvironment(fatal) },
		log:             d.log,
		checkpointsOnly: d.opts.CheckpointsOnly,
	}
	defer stopped.close()
	ctx, restart := context.WithCancel(ctx)
	defer restart()
	return rejoin.Run(ctx, d.home, rejoin.Options{
		Log: d.log, Fatal: fatal, Ready: d.ready, ReleaseStores: stopped.close, RelayAdvice: admin.StoppedRelayAdvice,
		Serve: func(ctx context.Context, l net.Listener, handlers api.Handlers) error {
			stopped.handle(handlers)
			api.OpLeave.Handle(handlers, func(ctx context.Context, r api.LeaveRequest) (api.LeaveResult, error) {
				st, err := api.OpStatus.Call(ctx, handlers, api.StatusRequest{})
				if err != nil {
					return api.LeaveResult{}, err
				}
				return d.leaveStopped(r, st, restart)
			})
			return d.serveAPI(ctx, l, handlers)
		},
		Listen: d.listenControl,
	}, cause)
}

// newEnvironment reads the current configuration. The result has no identity and no role yet.
func (d *daemon) newEnvironment(fatal func(error)) (*environment, error) {
	cfg, err := d.home.LoadConfig()
	if err != nil {
		return nil, err
	}
	settings, err := loadSettings(d.home)
	if err != nil {
		return nil, err
	}
	env := &environment{
		home: d.home, cfg: cfg.WithSettings(settings), settings: settings, live: d.live,
		log: d.log, now: d.opts.now, started: time.Now(), changes: status.NewNotifier(),
		failed: make(signal[error], 1), corrupt: make(signal[*quarantine.CorruptError], 1), fatal: fatal,
		pause: d.pause, metered: d.metered, watch: d.watch,
	}
	return env, nil
}

// runNode runs a new node with the current configuration.
func (d *daemon) runNode(ctx context.Context, fatal func(error)) error {
	env, err := d.newEnvironment(fatal)
	if err != nil {
		return err
	}
	n := &node{environment: env}
	if d.opts.beforeRun != nil {
		d.opts.beforeRun(n)
	}
	err = n.run(ctx, d)
	select {
	case corrupt := <-n.corrupt: // the corruption may have surfaced as another error first
		corrupt.Err = errors.Join(corrupt.Err, err)
		return corrupt
	default:
		return err
	}
}

// listenControl returns a listener for the control socket. The socket stays open
// across restarts.
func (d *daemon) listenControl() (net.Listener, error) {
	d.socketMu.Lock()
	defer d.socketMu.Unlock()
	if d.socket == nil {
		l, err := wire.Listen(string(d.home))
		if err != nil {
			return nil, err
		}
		d.socket = server.NewSharedListener(l)
	}
	return d.socket.Listener(), nil
}

// closeControl closes the control socket, if it is open.
func (d *daemon) closeControl() error {
	d.socketMu.Lock()
	defer d.socketMu.Unlock()
	if d.socket == nil {
		return nil
	}
	return d.socket.Close()
}

func (d *daemon) ready(addr string) {
	d.listening.Store(&addr)
	if d.opts.Ready != nil {
		d.readyOnce.Do(func() { d.opts.Ready(addr) })
	}
}
