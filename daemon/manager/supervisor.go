package manager

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/content"
	"github.com/lockstep-sync/lockstep/daemon/folder/rootdir"
	"github.com/lockstep-sync/lockstep/daemon/home/diskguard"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/retry"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// runner holds a folder's current engine and controls the goroutine that runs it.
type runner struct {
	id      id.Folder
	options folder.Options
	engine  *folder.Engine // guarded by Registry.mu
	root    string
	cancel  context.CancelFunc
	ctx     context.Context
	done    chan struct{}
	retry   chan struct{} // ends the backoff of a halted engine
}

// supervisor runs the engines in a Registry, each on its own goroutine, and replaces those that halt.
// The caller of open, close and restart must keep them from running concurrently.
type supervisor struct {
	opts    Options
	folders *Registry

	initial []*runner // registered by preload, started by run
	start   chan *runner
	stopped chan struct{} // closed when run stops receiving from start
}

func newSupervisor(folders *Registry, opts Options) *supervisor {
	return &supervisor{opts: opts, folders: folders, start: make(chan *runner), stopped: make(chan struct{})}
}

// preload registers a folder's engine for run to start. It must not be called after run.
func (s *supervisor) preload(f id.Folder, root string) error {
	r, err := s.register(f, root)
	if err != nil {
		return err
	}
	s.initial = append(s.initial, r)
	return nil
}

// run runs the engines until ctx is done. A halted folder does not affect the others.
func (s *supervisor) run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.followLeader(ctx) })
	spawn := func(r *runner) {
		g.Go(func() error {
			defer close(r.done)
			ectx, cancel := context.WithCancel(ctx)
			defer cancel()
			defer context.AfterFunc(r.ctx, cancel)()
			s.supervise(ectx, r)
			return nil
		})
	}
	for _, r := range s.initial {
		spawn(r)
	}
	g.Go(func() error {
		defer close(s.stopped)
		for {
			select {
			case <-ctx.Done():
				return nil
			case r := <-s.start:
				spawn(r)
			}
		}
	})
	return g.Wait()
}

// Backoff limits for restarting a halted folder, whose disk may be remounted or have space
// again.
const (
	minRetry = 2 * time.Second
	maxRetry = time.Minute
)

// supervise runs a folder's engine. If the engine halts, supervise starts a new one as soon as
// the root and disk space are available.
func (s *supervisor) supervise(ctx context.Context, r *runner) {
	pauses := retry.Doubling(minRetry, maxRetry)
	for {
		engine := s.folders.Engine(r.id)
		if engine == nil {
			return // it was removed
		}
		started := time.Now()
		_ = engine.Run(ctx) // the engine logs the error and reports it in the status
		s.opts.Changed()
		if time.Since(started) > maxRetry {
			pauses.Reset() // It had been healthy.
		}
		pause := pauses.NextBackOff()
		// The halted engine stays registered meanwhile, so that the status can say what is wrong.
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(pause):
			case <-r.retry:
			}
			if err := engine.CheckRoot(); err != nil {
				engine.StillHalted(err)
				continue
			}
			isFree := mappings.InUse(s.opts.Home, r.root) == nil
			if isFree && !engine.RestoreGuard().AwaitsChoice() && diskguard.CheckSpace(s.opts.Home) == nil {
				break
			}
		}
		s.folders.renewEngine(r)
		s.opts.Changed()
	}
}

// claim is folder.Options.Claim. It also hides the .lockstep directory. A folder can sync even if nothing is written.
func (s *supervisor) claim(f id.Folder, root string) *reason.Reason {
	if inUse := mappings.InUse(s.opts.Home, root); inUse != nil {
		return inUse
	}
	own := rootdir.Find(s.opts.Home, root).Own()
	if folder.CheckRoot(own, f) == nil { // never write into an unmounted root
		if err := mappings.Claim(s.opts.Home, root); err != nil {
			s.opts.Log.Warn("cannot write .lockstep/home", "folder", f, "root", root, "error", err)
		}
	}
	if err := hideFromExplorer(own, f); err != nil {
		s.opts.Log.Warn("cannot hide .lockstep", "folder", f, "root", root, "error", err)
	}
	if err := hideFromGit(own, f); err != nil {
		s.opts.Log.Warn("cannot write .lockstep/.gitignore", "folder", f, "root", root, "error", err)
	}
	return nil
}

// newRunner creates an engine with the folder's current local settings.
func (s *supervisor) newRunner(f id.Folder, root string) (*runner, error) {
	lane, err := s.opts.Proposer.Lane(f)
	if err != nil {
		return nil, err
	}
	set, err := s.opts.Local.Settings(f)
	if err != nil {
		return nil, err
	}
	only, err := ignore.ParseOnly(set.Only)
	if err != nil {
		return nil, fmt.Errorf("parse the \"only\" setting of the folder at %q: %w", root, err)
	}
	shared, err := s.folders.sharedAttrs(f)
	if err != nil {
		return nil, err
	}
	paused := s.folders.pauseWith(f, set).PausedBy != ""
	s.opts.Pauses.SetPaused(f, paused)
	wake, unwatch := s.opts.Peers.Watch()
	ctx, stop := context.WithCancel(context.Background())
	cancel := func() {
		unwatch()
		stop()
	}
	dir := rootdir.Find(s.opts.Home, root)
	o := folder.Options{
		FS: dir.Opener(s.opts.Local, f), ReadOnly: dir.IsReadOnly(),
		ID: f, Root: root, Self: s.opts.Self, Machine: s.opts.Machine, Local: s.opts.Local, Chunks: s.opts.Chunks,
		Lane: lane, Peers: s.opts.Objects, Share: s.opts.Share, Wake: wake, Caught: s.folders.WaitReady,
		Moved: s.opts.Peers.Kick,
		Claim: func() *reason.Reason { return s.claim(f, root) },
		Room:  func() error { return diskguard.CheckSpace(s.opts.Home) }, Reserve: s.opts.Reserve,
		ScanEvery: s.opts.ScanInterval, Log: s.opts.Log,
		Mode: folder.Mode(set.Mode), Only: only, Paused: paused, OnDisk: set.OnDisk,
		Thin:        set.History == HistoryThin,
		SharedAttrs: shared, Privileged: set.Privileged == "true" && os.Geteuid() == 0,
		LocalPermissions: set.Permissions == api.PermissionsLocal,
		CacheRoom:        s.opts.CacheRoom, Online: s.opts.Peers.Online,
		HeldBack:  func() bool { return s.opts.HeldBack != nil && s.opts.HeldBack(f) },
		HasLeader: s.hasLeader, CheckDatabase: s.opts.CheckDatabase,
		Lacking:    func() { s.opts.Peers.AwaitProgress(f) }, // Not every peer reports unasked that it has got further.
		Guest:      s.opts.Guest,
		AskKeepers: func(ctx context.Context) { s.opts.AskKeepers(ctx, f) },
		IsKeeper: func() bool {
			v := s.opts.Machine.View()
			defer v.Close()
			r, err := v.Keepers(f).Replication()
			k := r.Keeper(s.opts.Self)
			return err == nil && k.Active && k.Willing()
		},
		Upload: func() content.Upload {
			return content.Upload{Sent: s.opts.Objects.Traffic(f).Sent, Behind: s.opts.Peers.Behind(f)}
		},
	}
	if failpoint.Hit("manager/short-queue") != nil {
		o.QueueLimit = 5 // Tests cannot afford to fill a real one.
	}
	return &runner{
		id: f, options: o, engine: folder.New(o), root: root,
		cancel: cancel, ctx: ctx, done: make(chan struct{}), retry: make(chan struct{}),
	}, nil
}

// register creates a folder's engine and makes it visible without starting it.
func (s *supervisor) register(f id.Folder, root string) (*runner, error) {
	r, err := s.newRunner(f, root)
	if err != nil {
		return nil, err
	}
	if err := s.folders.insert(r); err != nil {
		r.cancel()
		return nil, err
	}
	return r, nil
}

// errStopping is returned for a folder that is added or restarted during shutdown.
var errStopping = errors.New("the machine is stopping; the folder will sync after the next start")

// open registers and starts a folder's engine.
func (s *supervisor) open(f id.Folder, root string) error {
	r, err := s.register(f, root)
	if err != nil {
		return err
	}
	return s.launch(r)
}

// launch passes a registered folder to run.
func (s *supervisor) launch(r *runner) error {
	s.opts.Peers.Kick() // announce the folder to peers
	s.opts.Changed()
	select {
	case s.start <- r:
		return nil
	case <-s.stopped:
		s.folders.remove(r.id)
		r.cancel()
		return errStopping
	}
}

// errRemoved is returned to callers that were waiting on a removed folder.
var errRemoved = errors.New("the folder was removed from this machine")

// close stops a folder's engine and waits for it.
func (s *supervisor) close(f id.Folder) {
	if r := s.folders.remove(f); r != nil {
		r.cancel()
		<-r.done
		r.engine.End(errRemoved)
		s.opts.Pauses.Forget(f) // Nothing could resume it any more.
		s.opts.Changed()
	}
}

// restart stops a folder's engine, calls update, and starts a new engine from the local store,
// which performs a full scan. The folder stays visible throughout. Callers waiting on the old
// engine receive cause.
func (s *supervisor) restart(f id.Folder, cause error, update func() error) error {
	r := s.folders.runner(f)
	if r == nil {
		return errNotLocal
	}
	s.folders.Engine(f).End(cause)
	r.cancel()
	select {
	case <-r.done:
	case <-s.stopped:
		return errStopping
	}
	s.folders.Engine(f).End(cause) // supervise may have replaced the engine since End
	updateErr := update()          // The folder must run again even if this fails.
	s.folders.saveMappings()
	mapping, ok, err := s.opts.Local.Folder(f)
	if err == nil && !ok {
		err = errNotLocal
	}
	if err != nil {
		if updateErr != nil {
			return updateErr
		}
		return err
	}
	next, err := s.newRunner(f, mapping.Root)
	if err != nil {
		return errors.Join(updateErr, err)
	}
	s.folders.replace(next)
	return errors.Join(updateErr, s.launch(next))
}
