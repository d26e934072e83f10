package accepted

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/share/guest"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/retry"
)

const (
	// The pause before a restart doubles from minBackoff to maxBackoff. It starts over once the node has
	// run for steadyAfter.
	minBackoff  = 250 * time.Millisecond
	maxBackoff  = 5 * time.Minute
	steadyAfter = 10 * time.Minute
	// startTimeout limits how long a call waits for a node that is starting.
	startTimeout = 20 * time.Second
	// hangTimeout is how long a node may fail to answer before it is restarted.
	hangTimeout = 2 * time.Minute
	// retryInterval separates attempts to reach a node.
	retryInterval = 100 * time.Millisecond
	// eventRate, per second, and eventBurst limit the events forwarded from one share. Otherwise a flood from one
	// share could quickly push the events of other folders out of the daemon's buffer.
	eventRate  = 100
	eventBurst = 1000
)

var errHung = errors.New("its process did not answer")

// phase is the condition of a share's node.
type phase int

const (
	starting phase = iota
	running
	stalled // the node is running, but has failed to report its status in time
	down    // the node keeps failing and awaits its next restart, or was stopped
)

// state is the phase that a share's node is in, with when and why it entered that phase.
type state struct {
	phase phase
	since time.Time
	err   error // why the phase is down
	// over is closed when the next state begins.
	over chan struct{}
}

// share supervises the node of one accepted share. It is safe for concurrent use.
type share struct {
	home   home.Dir
	name   string
	folder id.Folder
	node   api.Service
	run    RunFunc
	event  func(api.Event)
	log    *slog.Logger

	pauseChanged func() <-chan struct{}
	phaseChanged func()
	cancel       context.CancelFunc
	stopped      chan struct{}

	mu    sync.Mutex // guards the fields below
	root  string
	state state
}

func newShare(dir home.Dir, o Options, phaseChanged func()) *share {
	s := &share{
		home: dir, name: filepath.Base(string(dir)), node: o.Connect(string(dir)), run: o.Run, event: o.Event,
		pauseChanged: o.PauseChanged, phaseChanged: phaseChanged, stopped: make(chan struct{}),
		state: state{phase: starting, since: time.Now(), over: make(chan struct{})},
	}
	// If the settings are unreadable, the node says so when it fails to start.
	if settings, err := guest.LoadSettings(string(dir)); err == nil {
		s.name = settings.Name
		s.folder = settings.Folder
		s.root = settings.Path
	}
	// Prefer the node's folder mapping to the settings. When the folder is moved, the mapping is updated first, so the
	// settings may still have the old path.
	for _, m := range mappings.List(dir) {
		s.folder = m.ID
		s.root = m.Root
	}
	s.log = o.Log.With("share", s.name)
	return s
}

// path returns the folder's directory.
func (s *share) path() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.root
}

func (s *share) setPath(root string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.root = root
}

func (s *share) current() state {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

func (s *share) enter(next phase, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.enterLocked(next, err)
}

// advance enters the phase next, but only if the state is still the one that the caller has seen. This keeps an
// outdated observation from overwriting a newer phase.
func (s *share) advance(seen state, next phase) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state.over == seen.over {
		s.enterLocked(next, nil)
	}
}

func (s *share) enterLocked(next phase, err error) {
	close(s.state.over)
	s.state = state{phase: next, since: time.Now(), err: err, over: make(chan struct{})}
	s.phaseChanged()
}

// stop stops the node for good, and waits for that.
func (s *share) stop() {
	s.cancel()
	<-s.stopped
}

// supervise keeps the node running until ctx is done.
func (s *share) supervise(ctx context.Context) {
	defer close(s.stopped)
	defer s.enter(down, errors.New("it was stopped"))
	pauses := retry.Doubling(minBackoff, maxBackoff)
	for ctx.Err() == nil {
		began := time.Now()
		err := s.runOnce(ctx)
		if ctx.Err() != nil {
			return
		}
		if time.Since(began) >= steadyAfter {
			pauses.Reset()
		}
		backoff := pauses.NextBackOff()
		s.log.Error("the process of a shared folder has stopped", "error", err, "restart_in", backoff)
		// Show a first failure as "starting" and not as "down", so that the user is not alarmed by something that a
		// quick restart fixes.
		if backoff == minBackoff {
			s.enter(starting, nil)
		} else {
			s.enter(down, err)
		}
		if ctxutil.Sleep(ctx, backoff) != nil {
			return
		}
	}
}

// runOnce runs the node until it ends, and returns why it did.
func (s *share) runOnce(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var helpers sync.WaitGroup
	defer helpers.Wait()
	defer cancel(nil)

	s.awaitPredecessor(ctx)
	// Subscribe before starting the node. The node reads whether the machine is paused as it starts, and forwardPauses
	// must not miss a change after that.
	pauseChanged := s.pauseChanged()
	err := s.run(ctx, string(s.home), s.log, func() {
		s.enter(running, nil)
		helpers.Go(func() { s.forwardEvents(ctx) })
		helpers.Go(func() { s.forwardPauses(ctx, pauseChanged) })
		helpers.Go(func() { cancel(s.watch(ctx)) })
	})
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err == nil:
		return errors.New("its process was stopped")
	}
	return err
}

// awaitPredecessor waits, for a limited time, until no process holds the lock on the share's home directory. If the
// previous daemon was killed, its child may still be shutting down, and a new child would fail to get the lock.
func (s *share) awaitPredecessor(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*stopTimeout)
	defer cancel()
	for {
		locked, err := s.home.Locked()
		if !locked || err != nil {
			return
		}
		if ctxutil.Sleep(ctx, retryInterval) != nil {
			return
		}
	}
}

// watch polls the node whenever it is in the phase stalled, and returns it to running as soon as it answers. If the
// node does not answer within hangTimeout, watch returns errHung, which makes the caller restart the node. It
// otherwise runs until ctx is done.
func (s *share) watch(ctx context.Context) error {
	for {
		seen := s.current()
		if seen.phase == stalled {
			if !s.answersAgain(ctx) {
				return errHung
			}
			s.advance(seen, running)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-seen.over:
		}
	}
}

func (s *share) answersAgain(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, hangTimeout)
	defer cancel()
	for ctxutil.Sleep(ctx, retryInterval) == nil {
		if _, err := api.OpStatus.Call(ctx, s.node, api.StatusRequest{}); err == nil {
			return true
		}
	}
	return false
}

// forwardEvents passes the events of the share's folder on to the daemon, until ctx is done. It also passes on "gap"
// events, which say that events were lost. The node's other events are dropped, because they concern only the
// one-machine cluster that the node runs internally.
func (s *share) forwardEvents(ctx context.Context) {
	limiter := rate.NewLimiter(eventRate, eventBurst)
	next := api.EventsRequest{Since: new(uint64)}
	pauses := retry.Doubling(retryInterval, maxBackoff)
	for {
		// Ignore the error and subscribe again. The stream ends whenever the node restarts, and is refused while the
		// node is halted.
		_ = api.OpEvents.Call(ctx, s.node, next, func(e api.Event) error {
			pauses.Reset()
			next = api.EventsRequest{Since: &e.Seq, Epoch: e.Epoch}
			if e.Folder != s.name && e.Kind != "gap" {
				return nil
			}
			e.Folder = s.name
			s.event(e)
			return limiter.Wait(ctx)
		})
		if ctxutil.Sleep(ctx, pauses.NextBackOff()) != nil {
			return
		}
	}
}

// Do implements api.Service. It waits for a node that is starting.
func (s *share) Do(ctx context.Context, c *api.Call) error {
	if err := s.awaitStart(ctx); err != nil {
		return err
	}
	err := s.node.Do(ctx, c)
	// Replace this error, because the client would take "not running" to mean the machine's daemon, and not the
	// process of one share.
	if api.CodeOf(err) == api.CodeNotRunning {
		return s.failure(reason.ShareUnresponsive())
	}
	return err
}

func (s *share) awaitStart(ctx context.Context) error {
	timeout := time.NewTimer(startTimeout)
	defer timeout.Stop()
	for {
		seen := s.current()
		if seen.phase == down {
			return s.failure(seen.cause())
		}
		if seen.phase != starting {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-timeout.C:
			return s.failure(reason.ShareUnresponsive())
		case <-seen.over:
		}
	}
}

// failure returns the error for a call that the node cannot answer.
func (s *share) failure(cause *reason.Reason) error {
	return api.NewError(reason.FolderProblem(s.name, cause))
}

// cause explains why a node in this state has not answered. It returns nil if the node is still starting, and has not
// yet taken too long to do so.
func (st state) cause() *reason.Reason {
	switch {
	case st.phase == down:
		return reason.ShareProcessFailed(api.ErrorText(st.err))
	case st.phase == starting && time.Since(st.since) < hangTimeout:
		return nil
	}
	return reason.ShareUnresponsive()
}
